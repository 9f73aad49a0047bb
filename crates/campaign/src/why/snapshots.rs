//! Explains snapshots (§7). A snapshot covers only entries that its node has applied, and replaces exactly these
//! entries in a log.

use crate::recording::Moment;
use crate::recording::tape::{arrived, is_sent, left};
use crate::why::format::{entry, list, place as in_place};
use crate::why::priority::Priority;
use crate::why::slice::{Claim, Slice, Topic};
use std::collections::BTreeSet;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::administered::Administered;
use whitewater_sim::decoded::{Payload, TraceEvent};
use whitewater_sim::trace::{Record, What};

/// Returns true if this message says how many pieces of a snapshot have arrived.
fn is_piece_reply(record: &Record) -> bool {
    left(record.what).is_some_and(|(kind, _)| kind.standard_name() == "PieceReply")
}

impl Slice<'_> {
    /// The node holds an entry because it installed the snapshot of another node.
    pub(super) fn covered(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment, place: usize) {
        let record = &self.film.tape().records()[place];
        let (leader, term, reaches) = (record.peer, Term::from(record.term), record.event().log_index());
        self.heeds(node, place, moment);
        if index > reaches {
            return self.keeps_behind(node, index, held, moment, place);
        }
        let text = (Topic::Snapshot, format!("{node} installs {leader}'s snapshot at index {reaches}"));
        self.tell(Priority::COVERING_SNAPSHOT, node, moment, "§7", text);
        self.ask(Claim::Led(leader, term));
        if let Some((_, sent)) = self.sent_at(place) {
            self.ask(Claim::Holds(leader, index, sent));
        }
        self.ask(Claim::Restored(node, reaches, moment));
    }

    /// A node must ignore a snapshot from an earlier term (§5.1). Reports a node that does not.
    fn heeds(&mut self, node: NodeId, place: usize, moment: Moment) {
        let record = &self.film.tape().records()[place];
        let own = self.film.frame(node, moment.saturating_sub(1)).term;
        if own > Term::from(record.term) {
            let text = (
                Topic::Snapshot,
                format!(
                    "{node} installs {}'s snapshot from term {}, although it is in term {own}",
                    record.peer, record.term
                ),
            );
            self.accuse(node, moment, "§5.1", text);
        }
    }

    /// Entries after a snapshot may stay only if the log contains the last entry of the snapshot.
    fn keeps_behind(&mut self, node: NodeId, index: Index, held: Entry, moment: Moment, place: usize) {
        let record = &self.film.tape().records()[place];
        let (leader, reaches) = (record.peer, record.event().log_index());
        let before = self.film.entry(node, reaches, moment.saturating_sub(1));
        let now = self.film.entry(node, reaches, moment);
        let text = (
            Topic::Snapshot,
            format!(
                "{node} installs {leader}'s snapshot and keeps {} after it, although the \
                 snapshot ends at {} and its log had {}",
                entry(index, held),
                in_place(reaches, now),
                in_place(reaches, before)
            ),
        );
        self.accuse(node, moment, "§7", text);
    }

    /// A snapshot from another node removed an entry.
    pub(super) fn uncovered(
        &mut self,
        node: NodeId,
        index: Index,
        held: Entry,
        moment: Moment,
        place: usize,
    ) {
        let film = self.film;
        let record = &film.tape().records()[place];
        let (leader, reaches) = (record.peer, record.event().log_index());
        self.heeds(node, place, moment);
        let before = moment.saturating_sub(1);
        let what = format!(
            "{node} installs {leader}'s snapshot at index {reaches} and deletes {}",
            entry(index, held)
        );
        let committed = film.frame(node, before).commit_index;
        let same = film.entry(node, reaches, before) == film.entry(node, reaches, moment);
        if reaches <= committed {
            let text = (Topic::Snapshot, format!("{what}, although its commitIndex is already {committed}"));
            self.accuse(node, moment, "§7", text);
        } else if index > reaches && same {
            let text =
                (Topic::Snapshot, format!("{what}, although its log matches the snapshot's last entry"));
            self.accuse(node, moment, "§7", text);
        } else {
            self.tell(Priority::LOST_ENTRY, node, moment, "§7", (Topic::Snapshot, what));
        }
    }

    /// The state machine of the node was restored from a snapshot up to the index.
    pub(super) fn restored(&mut self, node: NodeId, index: Index, until: Moment) {
        let is = |record: &Record| {
            record.node == node && record.what == What::Restored && record.event().log_index() == index
        };
        let end = self.film.noted(until).max(self.end_of_trace(until));
        let Some((place, record)) = self.records(0, end).rfind(|(_, record)| is(record)) else { return };
        let event = self.film.tape().event(record.step);
        let is_message = |event: &Record| arrived(event.what).is_some() && Administered::of(event).is_none();
        let from = event.filter(|(_, event)| is_message(event)).map(|(_, event)| event.peer);
        let whose = from.map_or("its own".to_owned(), |from| format!("{from}'s"));
        let state = state_index(record);
        let mut text = format!("{node} restores {whose} snapshot at index {index}");
        if state != index {
            text += &format!(", which contains the state at index {state}");
        }
        self.tell_of(Priority::SNAPSHOT_RESTORED, place, "§7", (Topic::Snapshot, text));
        self.taken_by(from.unwrap_or(node), index, place);
    }

    /// The node wrote a snapshot up to the index: its own, or one from another node. Checks if the state in it is
    /// right.
    pub(super) fn wrote(&mut self, node: NodeId, index: Index, until: Moment) {
        let end = self.film.noted(until).max(self.end_of_trace(until));
        self.taken_by(node, index, end);
    }

    fn taken_by(&mut self, node: NodeId, index: Index, until: usize) {
        let taken =
            |record: &Record| record.what == What::WroteSnapshot && record.event().log_index() == index;
        let own = |record: &Record| taken(record) && record.node == node;
        let wrong = |record: &Record| own(record) && state_index(record) != index;
        let last = |is: &dyn Fn(&Record) -> bool| self.records(0, until).rfind(|(_, record)| is(record));
        let Some((place, record)) = last(&wrong).or_else(|| last(&own)).or_else(|| last(&taken)) else {
            return;
        };
        let (node, state) = (record.node, state_index(record));
        let event = self.film.tape().event(record.step);
        let event = event.filter(|(_, event)| event.what == What::Received(Kind::InstallSnapshot));
        let (received, from) = event.unzip();
        let text = match from {
            Some(event) => format!("{node} installs {}'s snapshot at index {index}", event.peer),
            None => format!("{node} takes a snapshot at index {index}"),
        };
        if state == index {
            return self.tell_of(Priority::SNAPSHOT_ORIGIN, place, "§7", (Topic::Snapshot, text));
        }
        let text = format!("{text}, which contains the state at index {state}");
        let Some((event, sender)) = received.zip(from.map(|event| event.peer)) else {
            let text = match state < index && self.had_applied(node, place) >= index {
                true => format!(
                    "{node} compacts its log on disk up to index {index}, while its snapshot still \
                 has the old state at index {state}"
                ),
                false => text,
            };
            return self.accuse_at(place, "§7", (Topic::Snapshot, text));
        };
        if let Some((other, chunks)) = self.began_with(node, state, event) {
            let noun = if chunks.len() == 1 { "chunk" } else { "chunks" };
            let text = (
                Topic::Snapshot,
                format!(
                    "{text}: it had received {noun} {} of {other}'s snapshot at index {state}",
                    list(chunks)
                ),
            );
            return self.accuse_at(place, "figure 13", text);
        }
        self.tell_of(Priority::SNAPSHOT_CHUNK, place, "§7", (Topic::Snapshot, text));
        let wrong = |record: &Record| taken(record) && record.node == sender && state_index(record) != index;
        let sent = self.film.tape().sender(event);
        match (self.records(0, place).any(|(_, record)| wrong(record)), sent) {
            (true, _) => self.taken_by(sender, index, place),
            (false, Some(sent)) if self.had_applied(sender, sent) == state => {
                let text = format!(
                    "{sender} sends {node} a snapshot labelled index {index} that contains its \
                 current state, at index {state}"
                );
                self.accuse_at(sent, "§7", text);
            }
            (false, _) => {}
        }
    }

    /// Chunks of different snapshots do not fit together. Returns who had sent the node chunks of one up to
    /// `index` before this last chunk of another, and their numbers.
    fn began_with(&self, node: NodeId, index: Index, last_piece: usize) -> Option<(NodeId, BTreeSet<u32>)> {
        let own = |record: &Record| record.node == node;
        let chunk = |record: &Record| match (record.what, record.event().payload()) {
            (What::Received(_), Some(Payload::InstallSnapshot { piece: piece @ 1.., .. })) => Some(piece),
            _ => None,
        };
        chunk(self.record(last_piece))?;
        let started =
            self.records(0, last_piece).rfind(|(_, record)| own(record) && record.what == What::Started);
        let since = started.map_or(0, |(place, _)| place);
        let mut chunks = self
            .records(since, last_piece)
            .filter(|(_, record)| own(record) && record.event().log_index() == index)
            .filter_map(|(_, record)| Some((record.peer, chunk(record)?)))
            .peekable();
        let (sender, _) = *chunks.peek()?;
        Some((sender, chunks.filter(|(peer, _)| *peer == sender).map(|(_, chunk)| chunk).collect()))
    }

    /// A leader must start again if a follower has lost the first pieces of a snapshot. Reports the last snapshot that a leader
    /// has sent, if nothing follows it.
    pub(super) fn sends_snapshot(&mut self, leader: NodeId, peer: NodeId) {
        let way = |record: &Record, from, to| is_sent(record) && (record.node, record.peer) == (from, to);
        let last = self.records(0, usize::MAX).rfind(|(_, record)| way(record, leader, peer));
        let Some((place, sent)) = last else { return };
        let Some(Payload::InstallSnapshot { last_index, piece }) = sent.event().payload() else { return };
        let replies =
            self.records(0, place).filter(|(_, record)| way(record, peer, leader) && is_piece_reply(record));
        let held = replies.rev().find_map(|(_, reply)| match reply.event().payload() {
            Some(Payload::Other { index, count }) if index == last_index => Some(count),
            _ => None,
        });
        match held.filter(|held| held + 1 < piece) {
            Some(held) => {
                self.restart(peer, place);
                let text = format!(
                    "{leader} sends {peer} chunk {piece} of its snapshot at index {last_index}, \
                 although {peer} reported having {held} chunks"
                );
                self.accuse_at(place, "figure 13", text);
            }
            None => {
                self.tell_of(
                    Priority::SNAPSHOT_SENT,
                    place,
                    "§7",
                    format!("{leader} sends {peer} its snapshot at index {last_index}"),
                );
            }
        }
    }

    /// The last index that a node had applied when it sent a message.
    fn had_applied(&self, node: NodeId, sent: usize) -> Index {
        let applied = |record: &Record| record.node == node && record.what == What::Applied;
        let last = self.records(0, sent).rfind(|(_, record)| applied(record));
        last.map_or(0, |(_, record)| record.event().log_index())
    }

    /// The last index that a process restored from a snapshot, between its start at `since` and `place`.
    pub(super) fn restored_before(&self, node: NodeId, since: usize, place: usize) -> Index {
        let is = |record: &Record| record.node == node && record.what == What::Restored;
        let found = self.records(since, place).rfind(|(_, record)| is(record));
        found.map_or(0, |(_, record)| record.event().log_index())
    }
}

/// The last index in the state of a snapshot that was written or restored. 0 for other records.
fn state_index(record: &Record) -> Index {
    let (TraceEvent::WroteSnapshot { applied, .. } | TraceEvent::Restored { applied, .. }) = record.event()
    else {
        return 0;
    };
    applied.into()
}
