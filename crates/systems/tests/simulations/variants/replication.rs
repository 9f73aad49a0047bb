//! How a leader replicates its log, and how nodes commit it.

use super::catalog::Variant;
use super::message::{Body, Message, SendTime};
use super::node::{Node, NodeEffects};
use super::timers;
use whitewater_check::types::{Command, Entry, Index, NodeId};

const MAX_ENTRIES_PER_APPEND: usize = 32;

impl Node {
    pub(super) fn append_entry(&mut self, command: Option<Command>, io: &mut NodeEffects<'_>) {
        self.wake(io);
        self.persist_entries(self.log.last_index() + 1, &[Entry { term: self.term, command }], io);
        self.update_configuration();
        self.sync(io);
        if self.members.has_quorum(self.id.bit()) && self.uses(Variant::CommitsBeforeSending) {
            self.commit_replicated_entries();
            self.update_commit_index(false, io);
        }
        self.peers().for_each(|peer| self.replicate_to(peer, io));
    }

    pub(super) fn on_heartbeat_timer(&mut self, io: &mut NodeEffects<'_>) {
        if !self.is_leader() {
            return;
        }
        if self.pending_transfer.is_some_and(|(_, deadline)| io.clock() >= deadline) {
            self.end_leader_transfer(None, io);
        }
        if self.options.check_quorum
            && io.clock().abs_diff(self.leader_state.last_quorum_check) >= self.election_timeout.1
        {
            self.leader_state.last_quorum_check = io.clock();
            if !self
                .members
                .has_quorum(std::mem::take(&mut self.leader_state.active_peers_mask) | self.id.bit())
            {
                self.step_down(io);
                if self.uses(Variant::CampaignsOnResigning) {
                    self.campaign(io);
                }
                return;
            }
        }
        io.set_interval_timer(self.heartbeat_interval);
        self.leader_state.heartbeat_count += 1;
        let is_idle = self.applied_index == self.log.last_index()
            && self.pending_transfer.is_none()
            && self.leader_state.pending_reads.is_empty();
        if is_idle && self.leader_state.heartbeat_count.is_multiple_of(5) && self.uses(Variant::PeriodicNoOps)
        {
            return self.append_entry(None, io);
        }
        if is_idle
            && self.leader_state.heartbeat_count.is_multiple_of(4)
            && self.peers().all(|peer| self.is_caught_up(peer))
            && self.uses(Variant::Quiesces)
        {
            self.fall_asleep(io);
            return self.peers().for_each(|peer| self.send_entries(peer, io));
        }
        for peer in self.peers() {
            let last_call = self.leader_state.peer_progress[peer.slot()].last_call;
            let is_recent =
                last_call.is_some_and(|call| io.clock() < call.clock + self.heartbeat_interval / 2);
            if !is_recent || !self.uses(Variant::SkipsHeartbeatAfterData) {
                self.send_heartbeat(peer, io);
            }
        }
    }

    pub(super) fn broadcast_heartbeat(&mut self, io: &mut NodeEffects<'_>) {
        self.peers().for_each(|peer| self.send_heartbeat(peer, io));
    }

    fn send_heartbeat(&mut self, to: NodeId, io: &mut NodeEffects<'_>) {
        if self.has_variant(Variant::BareHeartbeats) {
            let commit_index = self.commit_index.min(self.leader_state.peer_progress[to.slot()].match_index);
            self.send(to, Body::Heartbeat { commit_index }, io);
        } else {
            self.replicate_to(to, io);
        }
    }

    fn replicate_to(&mut self, to: NodeId, io: &mut NodeEffects<'_>) {
        let progress = self.leader_state.peer_progress[to.slot()];
        let is_recent = |time| io.clock() < time + self.election_timeout.1;
        let must_wait = !progress.is_call_answered
            && (progress.last_call.is_some_and(|call| is_recent(call.clock))
                && self.uses(Variant::BlockingCalls)
                || progress.heard_at.is_some_and(is_recent) && self.uses(Variant::FollowersPull));
        if !must_wait {
            self.send_entries(to, io);
        }
    }

    /// Asks a follower that has applied the leader's snapshot to send one. Returns false if the leader must do that.
    fn delegate_snapshot(&mut self, to: NodeId, io: &mut NodeEffects<'_>) -> bool {
        let delegate =
            self.peers().find(|peer| *peer != to && self.is_caught_up(*peer) && self.is_voter(*peer));
        let was_delegated = &mut self.leader_state.peer_progress[to.slot()].was_last_snapshot_delegated;
        *was_delegated = !*was_delegated;
        let is_due = *was_delegated;
        let Some(delegate) = delegate.filter(|_| is_due && self.uses(Variant::DelegatedSnapshots)) else {
            return false;
        };
        self.send(delegate, Body::Delegate(to), io);
        true
    }

    fn send_entries(&mut self, to: NodeId, io: &mut NodeEffects<'_>) {
        let progress = &mut self.leader_state.peer_progress[to.slot()];
        progress.last_call = Some(SendTime { step: io.step(), clock: io.clock() });
        progress.is_call_answered = false;
        let prev_index = progress.next_index - 1;
        let Some(prev_term) = self.log.term_at(prev_index) else {
            if self.delegate_snapshot(to, io) {
                return;
            }
            let snapshot = if self.has_variant(Variant::SnapshotOnDemand) {
                self.capture_snapshot(io)
            } else {
                self.snapshot
            };
            Variant::SnapshotOnDemand.record_deviation_if(snapshot.last_index > self.snapshot.last_index);
            return self.send(to, Body::InstallSnapshot(snapshot), io);
        };
        Variant::TrailingLog.record_deviation_if(prev_index < self.snapshot.last_index);
        let entries: Vec<_> =
            self.log.entries_after(prev_index).iter().take(MAX_ENTRIES_PER_APPEND).copied().collect();
        if self.has_variant(Variant::Pipelining) {
            let progress = &mut self.leader_state.peer_progress[to.slot()];
            Variant::Pipelining
                .record_deviation_if((1..prev_index).contains(&progress.match_index) && !entries.is_empty());
            progress.next_index += entries.len() as Index;
        }
        self.send(
            to,
            Body::AppendEntries {
                prev_entry: (prev_term, prev_index),
                entries,
                commit_index: self.commit_index,
                is_last: self.timers.is_asleep,
            },
            io,
        );
    }

    pub(super) fn handle_reply(&mut self, from: NodeId, reply: &Message, io: &mut NodeEffects<'_>) {
        if !self.is_leader() || reply.term != self.term || reply.sent_at.step == 0 {
            return;
        }
        self.leader_state.active_peers_mask |= from.bit();
        let last_index = self.log.last_index();
        let decrements = self.has_variant(Variant::DecrementsNextIndex);
        let ends_any_call =
            self.has_variant(Variant::FollowersPull) && !matches!(reply.body, Body::HeartbeatReply);
        let progress = &mut self.leader_state.peer_progress[from.slot()];
        progress.is_call_answered |= ends_any_call || progress.last_call == Some(reply.sent_at);
        progress.heard_at = progress.heard_at.max(ends_any_call.then(|| io.clock()));
        let is_latest_reply = progress.last_acked_send_time < Some(reply.sent_at);
        progress.last_acked_send_time = progress.last_acked_send_time.max(Some(reply.sent_at));
        let mut should_send = is_latest_reply && progress.match_index < last_index;
        if let Body::AppendAccepted { match_index, commit_index } = reply.body {
            progress.next_index = progress.next_index.max(match_index + 1);
            should_send = match_index > progress.match_index && progress.next_index <= last_index;
            progress.match_index = progress.match_index.max(match_index);
            if self.has_variant(Variant::CommitFromFollowers) {
                Variant::CommitFromFollowers.record_deviation_if(commit_index > self.known_commit_index);
                self.advance_known_commit_index(commit_index);
            }
        } else if let Body::AppendRejected { next_index } = reply.body {
            Variant::DecrementsNextIndex
                .record_deviation_if(decrements && progress.next_index == progress.match_index + 1);
            progress.next_index = if decrements {
                next_index.min(progress.next_index - 1).max(1)
            } else {
                next_index.max(progress.match_index + 1)
            };
        }
        if should_send {
            self.replicate_to(from, io);
        }
        if from == NodeId(0)
            && !self.timers.has_yielded
            && self.can_transfer_to(from)
            && self.is_caught_up(from)
            && self.uses(Variant::YieldsToPriority)
        {
            self.timers.has_yielded = true;
            self.send_timeout_now(from, io);
        }
        self.advance_leader_transfer(from, io);
    }

    pub(super) fn advance_known_commit_index(&mut self, index: Index) {
        self.known_commit_index = self.known_commit_index.max(index);
    }

    pub(super) fn commit_replicated_entries(&mut self) {
        if !self.is_leader() {
            return;
        }
        for index in (self.known_commit_index + 1..=self.log.last_index()).rev() {
            let self_bit =
                if self.storage.durable_position >= (self.term, index) { self.id.bit() } else { 0 };
            let nodes_storing_entry = self_bit | self.peers_mask_where(|peer| peer.match_index >= index);
            if self.log.contains((self.term, index)) && self.members.has_quorum(nodes_storing_entry) {
                return self.advance_known_commit_index(index);
            }
            if self.has_variant(Variant::CommitsWhenAllStore)
                && (self.members.voters | self.members.outgoing) & !nodes_storing_entry == 0
            {
                Variant::CommitsWhenAllStore.record_deviation_if(true);
                return self.advance_known_commit_index(index);
            }
        }
    }

    /// Raises the reported commit index to the highest index known to be committed, and applies the
    /// committed entries. Some variants defer either action to a background timer.
    pub(super) fn update_commit_index(&mut self, in_background: bool, io: &mut NodeEffects<'_>) {
        if in_background {
            self.apply_committed(io);
        }
        // A configuration that takes effect with its commit must not do so before that is reported.
        let is_config_due = self.has_variant(Variant::ConfigurationOnCommit)
            && self.log.configuration_at(self.known_commit_index).0 > self.commit_index;
        if self.commit_index < self.known_commit_index
            && (in_background
                || is_config_due
                || !self.is_leader()
                || !self.has_variant(Variant::DeferredCommit))
        {
            Variant::DeferredCommit.record_deviation_if(
                in_background && self.log.configuration_at(self.known_commit_index).1 != self.members,
            );
            self.commit_index = self.known_commit_index;
            self.update_configuration();
        }
        if !self.has_variant(Variant::BackgroundApply) {
            self.apply_committed(io);
        }
        if self.applied_index < self.known_commit_index
            && !std::mem::replace(&mut self.has_background_work, true)
        {
            io.set_timer(timers::BACKGROUND_WORK, self.heartbeat_interval / 3);
        }
    }
}
