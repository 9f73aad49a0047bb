//! How a follower handles the messages of its leader.

use super::catalog::Variant;
use super::message::{Body, LogPosition, Message, SendTime};
use super::node::{Node, NodeEffects};
use super::timers;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Entry, Index, NodeId};

impl Node {
    pub(super) fn handle_leader_message(
        &mut self,
        from: NodeId,
        message: &Message,
        io: &mut NodeEffects<'_>,
    ) {
        if message.term < self.term {
            return self.send_with_time(
                from,
                SendTime::default(),
                Body::AppendRejected { next_index: Index::MAX },
                io,
            );
        }
        self.become_follower(from, io);
        let reply = if let Body::AppendEntries { prev_entry, ref entries, commit_index, .. } = message.body {
            self.handle_append(prev_entry, entries, commit_index, io)
        } else if let Body::InstallSnapshot(snapshot) = message.body {
            self.install_snapshot(snapshot, io)
        } else {
            let Body::Heartbeat { commit_index } = message.body else { unreachable!("a leader sent it") };
            Variant::BareHeartbeats.record_deviation_if(commit_index > self.known_commit_index);
            self.advance_known_commit_index(commit_index);
            Body::HeartbeatReply
        };
        if let Body::AppendAccepted { match_index, .. } = reply {
            self.on_accepted(from, message, match_index, io);
        }
        self.send_with_time(from, message.sent_at, reply, io);
    }

    fn on_accepted(
        &mut self,
        leader: NodeId,
        request: &Message,
        match_index: Index,
        io: &mut NodeEffects<'_>,
    ) {
        self.last_accepted = self.last_accepted.max(Some((request.sent_at, match_index)));
        let has_pending_writes = self.storage.has_unsynced_writes || !self.storage.pending_syncs.is_empty();
        if has_pending_writes
            && self.storage.durable_position.0 == self.term
            && self.uses(Variant::TwoAcknowledgements)
        {
            let body = Body::AppendAccepted { match_index: 0, commit_index: 0 };
            io.send(leader, &Message { body, ..*request });
        }
        if self.has_variant(Variant::FollowersPull) {
            io.set_timer(timers::FETCH, 2 * self.heartbeat_interval);
        }
        let has_caught_up = self.known_commit_index == self.log.last_index();
        if has_caught_up
            && self.has_variant(Variant::PriorityTakeover)
            && !std::mem::replace(&mut self.timers.plans_takeover, true)
        {
            io.set_timer(timers::TAKEOVER, (2 + u64::from(self.id.0)) * self.election_timeout.1);
        }
        if matches!(request.body, Body::AppendEntries { is_last: true, .. }) {
            self.fall_asleep(io);
        }
    }

    /// Repeats the last acknowledgement, which asks the leader for more.
    pub(super) fn fetch(&mut self, io: &mut NodeEffects<'_>) {
        if let Some((leader, (sent_at, match_index))) = self.leader.zip(self.last_accepted) {
            self.send_with_time(
                leader,
                sent_at,
                Body::AppendAccepted { match_index, commit_index: self.commit_index },
                io,
            );
            io.set_timer(timers::FETCH, 2 * self.heartbeat_interval);
        }
    }

    fn handle_append(
        &mut self,
        prev_entry: LogPosition,
        entries: &[Entry],
        commit_index: Index,
        io: &mut NodeEffects<'_>,
    ) -> Body {
        if prev_entry.1 > self.known_commit_index && !self.log.contains(prev_entry) {
            if prev_entry.1 <= self.log.last_index() && self.uses(Variant::TruncatesOnRejection) {
                self.persist_entries(prev_entry.1, &[], io);
                self.update_configuration();
            }
            return Body::AppendRejected { next_index: self.known_commit_index + 1 };
        }
        let is_missing_entry = |(index, entry): (Index, &Entry)| {
            index > self.known_commit_index && !self.log.contains((entry.term, index))
        };
        if let Some(offset) = (prev_entry.1 + 1..).zip(entries).position(is_missing_entry) {
            let first_new_index = prev_entry.1 + 1 + offset as Index;
            if self.has_variant(Variant::SeparateTruncation) && first_new_index <= self.log.last_index() {
                self.persist_entries(first_new_index, &[], io);
                Variant::SeparateTruncation
                    .record_deviation_if(self.log.configuration_at(first_new_index).1 != self.members);
                return Body::AppendRejected { next_index: first_new_index };
            }
            self.persist_entries(first_new_index, &entries[offset..], io);
        }
        self.update_configuration();
        let match_index = prev_entry.1 + entries.len() as Index;
        self.advance_known_commit_index(commit_index.min(match_index));
        let is_quorum_with_leader = self.membership().is_none() && self.node_count == 3;
        if is_quorum_with_leader
            && self.log.contains((self.term, match_index))
            && match_index > self.known_commit_index
            && self.uses(Variant::FollowerCommits)
        {
            self.advance_known_commit_index(match_index);
        }
        Body::AppendAccepted { match_index, commit_index: self.commit_index }
    }
}
