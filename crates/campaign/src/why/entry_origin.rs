//! Explains how an entry came into a log (§5.3): from a message of the leader, from the node itself while it was
//! leader, or from its disk when it started.

use crate::recording::Moment;
use crate::why::format::{entry, named, occasion};
use crate::why::priority::Priority;
use crate::why::received::Received;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_sim::trace::What;

/// How many records before a crash are searched for the torn write that belongs to it.
const TORN_WRITE_LOOKBACK: usize = 4;

impl Slice<'_> {
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these events bring entries from elsewhere")]
    pub(super) fn holds(&mut self, node: NodeId, index: Index, until: Moment) {
        let film = self.film;
        let Some(held) = film.entry(node, index, until) else { return };
        let Some(change) = film.reel(node).memory.writer(index, until) else { return };
        let moment = change.moment;
        let Some((place, event)) = film.event(node, moment) else { return };
        match event.what {
            What::Started => self.recovered(node, index, held, moment, place),
            What::Received(Kind::AppendEntries) => self.taken(node, index, held, moment, place),
            What::Received(Kind::InstallSnapshot) => self.covered(node, index, held, moment, place),
            _ => self.put(node, index, held, moment),
        }
        // A node must replace an entry if the leader sends a different one.
        self.judge_first(node, index, (moment + 1, until));
    }

    /// The node added the entry itself.
    fn put(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment) {
        let frame = self.film.frame(node, moment);
        if frame.role != Role::Leader {
            let text = (
                Topic::Log,
                format!("{node} adds {} to its log{}", named(index, held), self.trigger(node, moment)),
            );
            return self.tell(Priority::UNEXPLAINED_APPEND, node, moment, "", text);
        }
        let text = (Topic::Log, format!("{node} appends {} as leader", named(index, held)));
        // A new leader's no-op is part of its election.
        if held.command.is_some() || self.film.frame(node, moment.saturating_sub(1)).role == Role::Leader {
            self.tell(Priority::LEADER_APPEND, node, moment, "§5.3", text);
        }
        self.ask(Claim::Led(node, frame.term));
    }

    /// The node read the entry from its disk.
    fn recovered(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment, place: usize) {
        let film = self.film;
        let covered = film.frame(node, moment).covered;
        let text = match index <= covered {
            true => format!("{} with a snapshot at index {covered}", self.starts(place)),
            false => format!("{} with {}", self.starts(place), named(index, held)),
        };
        let mut before = self
            .records(0, place)
            .rev()
            .take_while(|(_, record)| !(record.node == node && record.what == What::Started));
        let crash = before.find(|(_, record)| record.node == node && record.what == What::Crashed);
        let torn =
            self.records(crash.map_or(place, |(crash, _)| crash.saturating_sub(TORN_WRITE_LOOKBACK)), place);
        let torn = torn.into_iter().any(|(_, record)| record.node == node && record.what == What::Torn);
        if film.stored(node, index, moment) != Some(held) {
            let why = if torn { "recovered from the torn record" } else { "which is not on its disk" };
            let text = (Topic::Start, format!("{text}, {why}"));
            return self.accuse(node, moment, "figure 2", text);
        }
        let Some((crash, _)) = crash else {
            return self.tell(Priority::RECOVERED_ENTRY, node, moment, "", (Topic::Start, text));
        };
        let alive = film.before(crash);
        let text = text + &self.predecessor(node, index, (crash, moment));
        if index <= covered {
            self.tell(Priority::RECOVERED_ENTRY, node, moment, "§7", (Topic::Start, text));
            self.ask(Claim::Wrote(node, covered, alive));
        } else {
            if let Some(removed) = self.had_removed(node, index, held, alive) {
                let what = entry(index, held);
                let text = (Topic::Log, format!("{node} truncates {what} in memory but leaves it on disk"));
                self.accuse(node, removed, "§5.3", text);
            }
            self.tell(Priority::RECOVERED_ENTRY, node, moment, "", (Topic::Start, text));
        }
        let written = self.written_before(node, index, held, alive);
        let to_the_crash = film.entry(node, index, alive) == Some(held);
        let until = if to_the_crash { Some(alive) } else { written };
        until.into_iter().for_each(|moment| self.ask(Claim::Holds(node, index, moment)));
    }

    /// If logs do not match, names the entry before the one that a node recovered at this moment, and reports the
    /// AppendEntries that its crash interrupted.
    fn predecessor(&mut self, node: NodeId, index: Index, (crash, moment): (usize, Moment)) -> String {
        let film = self.film;
        let mismatch =
            self.verdict.found().next().is_some_and(|first| first.property == Property::LogMatching);
        if !mismatch || index <= film.frame(node, moment).covered.max(1) {
            return String::new();
        }
        let step = self.record(crash).step;
        if let Some((place, event)) = film.tape().event(step)
            && event.what == What::Received(Kind::AppendEntries)
            && film.event(node, film.end_of(step, node)).is_none()
            && self.first_record(node, What::Wrote, place, crash).is_some()
        {
            self.tell_of(
                Priority::INTERRUPTED_WRITE,
                place,
                "",
                (Topic::Log, format!("{node} starts a log write{}", occasion(event))),
            );
        }
        film.entry(node, index - 1, moment)
            .map_or_else(String::new, |before| format!(" right after {}", entry(index - 1, before)))
    }

    /// Returns the moment at which a node removed an entry from memory and accepted a message, while its disk kept the
    /// entry. The node may have received other entries for this index since.
    fn had_removed(&self, node: NodeId, index: Index, held: Entry, alive: Moment) -> Option<Moment> {
        let film = self.film;
        let memory = &film.reel(node).memory;
        if memory.entry(index, alive) == Some(held) || !film.frame(node, alive).up {
            return None;
        }
        let put = self.written_before(node, index, held, alive)?;
        let moment = memory.lost(index, held, put).filter(|moment| film.frame(node, *moment).up)?;
        let (step, _) = film.moments()[moment].ended?;
        let accepted = film.tape().of_step(step).any(|(_, record)| record.granted() == Some(true));
        (accepted && film.stored(node, index, moment) == Some(held)).then_some(moment)
    }

    /// The last moment, up to `until`, at which the node wrote this entry into its memory at the index.
    fn written_before(&self, node: NodeId, index: Index, held: Entry, until: Moment) -> Option<Moment> {
        let changes = &self.film.reel(node).memory.changes;
        let own = changes.iter().rev().filter(|change| change.moment <= until && change.from <= index);
        let mut own = own.filter(|change| change.entries.get((index - change.from) as usize) == Some(&held));
        own.next().map(|change| change.moment)
    }

    /// The node took the entry from a message of the leader.
    fn taken(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment, place: usize) {
        let Some(received) = self.received(place) else { return };
        self.judge(&received);
        let Received { leader, term, reaches, sent, .. } = received;
        let earlier = moment.saturating_sub(1);
        let before = self.film.entry(node, index, earlier);
        if index > reaches {
            return if before == Some(held) {
                self.ask(Claim::Holds(node, index, earlier))
            };
        }
        match before.filter(|before| *before != held) {
            Some(before) => {
                let text = (
                    Topic::Log,
                    format!(
                        "{node} replaces {} with {leader}'s entry from term {}",
                        entry(index, before),
                        held.term
                    ),
                );
                self.tell(Priority::REPLACED_ENTRY, node, moment, "§5.3", text);
            }
            None => self.tell(
                Priority::FOLLOWER_APPEND,
                node,
                moment,
                "§5.3",
                (Topic::Log, format!("{node} appends {} from {leader}", named(index, held))),
            ),
        }
        self.ask(Claim::Led(leader, term));
        self.ask(Claim::Holds(leader, index, sent));
    }
}
