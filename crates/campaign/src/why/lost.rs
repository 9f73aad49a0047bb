//! Explains why a log no longer holds an entry (§5.3, figure 2). A message of the leader may remove an entry only if it
//! conflicts with a new one. A crash may remove an entry only if the entry was not durable.

use crate::recording::Moment;
use crate::why::format::{entry, place as in_place};
use crate::why::priority::Priority;
use crate::why::received::Received;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_sim::trace::{DiskState, What};

impl Slice<'_> {
    /// Explains how a node lost the contested entry at this index or, if the contested entry is at another index, what
    /// the node held here at the moment `after`.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these events may remove entries")]
    pub(super) fn lost(&mut self, node: NodeId, index: Index, after: Moment) {
        let film = self.film;
        let contested = self.contested.filter(|(at, _)| *at == index).map(|(_, held)| held);
        let held = film.entry(node, index, after);
        let Some(held) = contested.or(held) else { return };
        let memory = &film.reel(node).memory;
        let Some(after) = self.first_held(node, index, held, after) else { return };
        let Some(moment) = memory.lost(index, held, after) else { return };
        if !film.frame(node, moment).up {
            return self.lost_in_crash(node, index, held, moment);
        }
        let Some((place, event)) = film.event(node, moment) else { return };
        match event.what {
            What::Received(Kind::AppendEntries) => self.overwritten(node, index, held, moment, place),
            What::Received(Kind::InstallSnapshot) => self.uncovered(node, index, held, moment, place),
            What::Started => self.lost_in_crash(node, index, held, moment),
            _ => self.gave_up(node, index, held, moment),
        }
    }

    /// The first moment, from `after` on, at which the node held this entry at the index.
    fn first_held(&self, node: NodeId, index: Index, held: Entry, after: Moment) -> Option<Moment> {
        let memory = &self.film.reel(node).memory;
        if memory.entry(index, after) == Some(held) {
            return Some(after);
        }
        let puts = memory.changes.iter().filter(|change| change.moment > after && change.from <= index);
        let mut puts =
            puts.filter(|change| change.entries.get((index - change.from) as usize) == Some(&held));
        puts.next().map(|change| change.moment)
    }

    /// A message of the leader removed the entry.
    fn overwritten(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment, place: usize) {
        let Some(received) = self.received(place) else { return };
        let Received { leader, term, sent, .. } = received;
        let before = self.film.frame(node, moment.saturating_sub(1));
        if before.role == Role::Leader && before.term == term {
            let text = (
                Topic::Log,
                format!("{node} deletes {} from its own log while leader of term {term}", entry(index, held)),
            );
            return self.accuse(node, moment, "§5.3", text);
        }
        self.judge(&received);
        let text = match self.film.entry(node, index, moment) {
            Some(now) => {
                format!("{node} replaces {} with {leader}'s entry from term {}", entry(index, held), now.term)
            }
            None => format!("{node} deletes {}{}", entry(index, held), self.trigger(node, moment)),
        };
        self.tell(Priority::LOST_ENTRY, node, moment, "§5.3", (Topic::Log, text));
        self.ask(Claim::Led(leader, term));
        self.ask(Claim::Holds(leader, index, sent));
    }

    /// The process crashed and lost its memory. After a restart it has what its disk held.
    fn lost_in_crash(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment) {
        let film = self.film;
        // A start step may wait for an fsync, and the log shows only when it has ended.
        let starts = film.reel(node).first(moment, |frame| frame.up);
        let starts = starts.map(|start| start.max(film.end_of(film.at(node, start).step, node)));
        let back = starts.unwrap_or(film.moments().len().saturating_sub(1));
        if starts.is_some_and(|start| film.entry(node, index, start) == Some(held)) {
            return self.ask(Claim::Lost(node, index, back));
        }
        let what = entry(index, held);
        let wiped = What::Disk(DiskState::Wiped);
        let until = film.noted(back);
        let wiped = self
            .records(film.noted(moment.saturating_sub(1)), until)
            .find(|(_, record)| record.node == node && record.what == wiped);
        let before = film.stored(node, index, moment.saturating_sub(1));
        if let Some((place, _)) = wiped {
            self.disk_loss(node, place, until, &what);
        } else if film.stored(node, index, back) == Some(held) {
            if let Some(start) = starts.filter(|start| film.event(node, *start).is_some()) {
                let now = in_place(index, film.entry(node, index, start));
                self.accuse(
                    node,
                    start,
                    "figure 2",
                    (Topic::Start, format!("{node} restarts with {now}, although {what} is on disk")),
                );
            }
        } else if let Some(crash) = self.last_record(node, What::Crashed, 0, film.noted(moment)) {
            if before == Some(held) {
                let text = format!(
                    "{node} crashes{}; {what} was durable but is no longer on disk",
                    self.unsynced(crash)
                );
                self.accuse_at(crash, "figure 2", (Topic::Crash, text));
            } else {
                self.crash(Priority::LOST_ENTRY, crash, Some(&format!("{what}, which is not durable")));
            }
        }
    }

    /// The node deleted the entry itself.
    fn gave_up(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment) {
        let frame = self.film.frame(node, moment.saturating_sub(1));
        let leading = if frame.role == Role::Leader { " while leader" } else { "" };
        let text = (
            Topic::Log,
            format!(
                "{node} deletes {} from its own log{leading}{}",
                entry(index, held),
                self.trigger(node, moment)
            ),
        );
        self.accuse(node, moment, "§5.3", text);
    }
}
