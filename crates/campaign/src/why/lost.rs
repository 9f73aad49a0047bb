//! Explains why a log no longer holds an entry (§5.3, figure 2). A message of the leader may remove an entry only if it
//! conflicts with a new one. A crash may remove an entry only if the entry was not durable.

use crate::recording::Moment;
use crate::recording::tape::arrived;
use crate::why::format::{end, entry, occasion, place as in_place};
use crate::why::received::Received;
use crate::why::slice::{Claim, Slice};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_sim::administered::Administered;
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
            let text =
                format!("{node} leads term {term} and deletes {} from its own log", entry(index, held));
            return self.accuse(node, moment, "§5.3", text);
        }
        let broken = self.judge(&received);
        let from = format!("{leader}, leader of term {term}");
        // The same text as in the case where an entry is added, so that the explanation says it only once.
        let text = match self.film.entry(node, index, moment) {
            Some(now) => {
                format!("{node} replaces {} by {} from {from}", entry(index, held), entry(index, now))
            }
            None => format!("{node} deletes {}, as {from}, sends", entry(index, held)),
        };
        if !broken || self.film.entry(node, index, moment).is_some() {
            self.tell(112, node, moment, "§5.3", text);
        }
        self.ask(Claim::Led(leader, term));
        self.ask(Claim::Holds(leader, index, sent));
    }

    /// The process crashed and lost its memory. After a restart it has what its disk held.
    fn lost_in_crash(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment) {
        let film = self.film;
        let starts = film.reel(node).first(moment, |frame| frame.up);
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
            self.tell_of(112, place, "", format!("the disk of {node} is emptied, and {what} is gone"));
        } else if film.stored(node, index, back) == Some(held) {
            if let Some(start) = starts {
                let now = in_place(index, film.entry(node, index, start));
                self.accuse(
                    node,
                    start,
                    "figure 2",
                    format!("{node} starts with {now}, although its disk holds {what}"),
                );
            }
        } else if before == Some(held) {
            self.accuse(node, moment, "figure 2", format!("{node} crashes, and its disk has lost {what}"));
        } else {
            let text = format!(
                "{node} crashes before {what} is on its disk, which ends at {}",
                self.disk_end(node, back)
            );
            self.tell(112, node, moment, "figure 2", text);
        }
    }

    fn disk_end(&self, node: NodeId, moment: Moment) -> String {
        let disk = &self.film.reel(node).disk;
        let until = disk.changes.partition_point(|change| change.moment <= moment);
        let index =
            disk.changes[..until].last().map_or(0, |change| change.from + change.entries.len() as u64 - 1);
        end((index, disk.entry(index, moment).map_or(0, |entry| entry.term)))
    }

    /// The node deleted the entry itself.
    fn gave_up(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment) {
        let frame = self.film.frame(node, moment.saturating_sub(1));
        let event = self.film.event(node, moment);
        let cause = event.map_or_else(String::new, |(_, event)| match arrived(event.what) {
            Some(kind) if Administered::of(event).is_none() => format!(" at an {}", kind.name()),
            _ => occasion(event),
        });
        let who = match frame.role {
            Role::Leader => format!("{node}, leader of term {},", frame.term),
            Role::Follower | Role::Candidate => node.to_string(),
        };
        let text = format!("{who} deletes {} from its own log{cause}", entry(index, held));
        self.accuse(node, moment, "§5.3", text);
    }
}
