//! Records what each step handles and what it changes.
//!
//! These records feed the digest, the trace, the checker and the gauges. The latest observation of
//! each node is stored in `observations`.

use crate::contract_types::{HardState, TimerId, Transferred};
use crate::environment::node_messages::{Envelope, message_detail};
use crate::environment::{Environment, command_detail};
use crate::node::process::running_nodes;
use crate::record::admin_requests::AdminEvent;
use crate::record::trace::{Detail, RecordKind};
use whitewater_check::checks::TransferClaim;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageName, Observation, Role};
use whitewater_check::statement::Changed;
use whitewater_check::types::{At, Command, Nanos, NodeId};
use whitewater_scenario::predicate::Aspects;

/// Encodes a non-joint membership for the trace. [`AdminEvent::members`] decodes it.
fn members_detail(members: Membership) -> Detail {
    Detail { a: members.voters, b: members.learners, ..Detail::default() }
}

/// Packs the time and the node into one word for the digest.
fn pack_time_and_node(at: At) -> u64 {
    at.time << 8 | u64::from(at.node.0)
}

impl Environment {
    /// Begins the next step, in which `node` handles an event.
    #[inline]
    pub(crate) fn begin_step(&mut self, node: NodeId, handles_disk_failure: bool) -> At {
        self.steps += 1;
        if self.steps == self.breakpoint.0 {
            self.hit_breakpoint(node);
        }
        let process = &mut self.processes[node.slot()];
        (process.step, process.handles_disk_failure) = (self.steps, handles_disk_failure);
        At { time: self.now, step: self.steps, node }
    }

    #[cold]
    #[inline(never)]
    fn hit_breakpoint(&self, node: NodeId) {
        (self.breakpoint.1)(At { time: self.now, step: self.steps, node });
    }

    /// Records what a node logs in its current step.
    #[cold]
    pub(crate) fn record_log(&mut self, node: NodeId, text: &str) {
        let (at, record) = (self.at(node), self.trace.records().len().saturating_sub(1));
        self.log.iter_mut().for_each(|log| log.add(at, record, text));
    }

    /// Clears the timer and returns true if it is still set for `due`, that is, it was neither reset
    /// nor cancelled.
    pub(crate) fn expire_timer(&mut self, node: NodeId, timer: TimerId, due: Nanos) -> bool {
        let state = self.processes[node.slot()].timer(timer);
        if state.deadline != due {
            return false;
        }
        state.cancel();
        if let (Some(action_log), TimerId::ELECTION) = (&mut self.action_log, timer) {
            action_log.record_timeout(due, node);
        }
        true
    }

    /// Records that a step handles a message. Returns the sender.
    #[inline(always)]
    pub(crate) fn record_received(&mut self, at: At, slot: u32) -> NodeId {
        let Envelope { from, sequence, sent_step, ref info, .. } = self.messages[slot];
        let processes = &self.processes;
        self.gauges.on_message(info, (from, at.node), self.now, || running_nodes(processes));
        if self.checks_enabled {
            self.checks.delivered(at, from, sent_step, info);
        }
        self.digest.absorb(pack_time_and_node(at), u64::from(sequence) << 16 | u64::from(from.0) << 8 | 3);
        self.trace.record(at, RecordKind::Received(info.kind), message_detail(from, sent_step, info));
        if self.contents.is_enabled() {
            let info = *info;
            self.record_message_content(&info);
        }
        from
    }

    /// Records that a step handles a timer that has fired.
    pub(crate) fn record_timer(&mut self, at: At, timer: TimerId) {
        let cause = self.processes[at.node.slot()].timer(timer).set_in_step;
        let (kind, a, digest_word) = match timer.custom_id() {
            None if timer == TimerId::ELECTION => (RecordKind::ElectionTimeout, 0, 0),
            None => (RecordKind::Interval, 0, 1),
            Some(id) => (RecordKind::Interval, u64::from(id) + 1, u64::from(id) << 4 | 4),
        };
        self.digest.absorb(pack_time_and_node(at), digest_word);
        self.trace.record(at, kind, Detail { cause, a, ..Detail::default() });
    }

    /// Records that a step handles a client's request.
    pub(crate) fn record_request(&mut self, at: At, command: Command) {
        self.digest.absorb(pack_time_and_node(at), command.word());
        self.trace.record(at, RecordKind::Requested, command_detail(Some(command), 0));
    }

    /// Records that a step handles the end of an asynchronous sync, which was started in the step `cause`.
    pub(crate) fn record_durable(&mut self, at: At, token: u64, cause: u32) {
        self.digest.absorb(pack_time_and_node(at), token << 4 | 2);
        self.trace.record(at, RecordKind::Durable, Detail { cause, a: token, ..Detail::default() });
    }

    /// Records that a step handles a failed write or sync.
    pub(crate) fn record_disk_failure(&mut self, at: At) {
        self.digest.absorb(pack_time_and_node(at), 5);
        self.trace.record(at, RecordKind::Failed, Detail::default());
    }

    /// Records that a step handles a reconnection to `peer`.
    pub(crate) fn record_connected(&mut self, at: At, peer: NodeId) {
        self.digest.absorb(pack_time_and_node(at), u64::from(peer.0) << 4 | 6);
        let kind = MessageName::new("Connected").map_or(Kind::Other, Kind::Named);
        self.trace.record(at, RecordKind::Received(kind), Detail { peer, ..Detail::default() });
    }

    /// Records that a step handles the request to hand leadership over to `to`.
    pub(crate) fn record_transfer_request(&mut self, at: At, to: NodeId) {
        self.digest.absorb(pack_time_and_node(at), u64::from(to.0) << 4 | 7);
        if self.checks_enabled {
            self.checks.transfer_requested(at, to);
        }
        self.record_admin_event(at, AdminEvent::TransferAsked, Detail { peer: to, ..Detail::default() });
    }

    /// Records that a step handles the request to take a snapshot.
    pub(crate) fn record_snapshot_request(&mut self, at: At) {
        self.digest.absorb(pack_time_and_node(at), 9);
        self.record_admin_event(at, AdminEvent::SnapshotAsked, Detail::default());
    }

    /// Records how a transfer of leadership has ended.
    pub(crate) fn record_transfer_result(
        &mut self,
        node: NodeId,
        to: NodeId,
        outcome: Transferred,
        claim: TransferClaim,
    ) {
        let at = self.at(node);
        if self.checks_enabled {
            self.checks.transfer_ended(at, to, claim);
        }
        self.digest.absorb(pack_time_and_node(at), (outcome as u64) << 12 | u64::from(to.0) << 4 | 8);
        let detail = Detail { peer: to, ..Detail::default() };
        self.record_admin_event(at, AdminEvent::TransferEnded(outcome), detail);
    }

    /// Records that a step handles the membership change request encoded in `command`.
    pub(crate) fn record_change_request(&mut self, at: At, command: Command) {
        self.digest.absorb(pack_time_and_node(at), command.word());
        let members = Membership::from_command(command).unwrap_or_default();
        if self.checks_enabled {
            self.checks.change_requested(at, members);
        }
        self.record_admin_event(at, AdminEvent::ChangeAsked, members_detail(members));
    }

    /// Records the result of a membership change; `members` is `None` if the node rejected it.
    pub(crate) fn record_change_result(&mut self, node: NodeId, members: Option<Membership>) {
        let at = self.at(node);
        if let Some(members) = members.filter(|_| self.checks_enabled) {
            self.checks.change_acknowledged(at, members);
        }
        let outcome = if members.is_some() { AdminEvent::Changed } else { AdminEvent::ChangeRefused };
        self.committed_membership = members.or(self.committed_membership);
        let digest_word = members.and_then(Membership::to_command).map_or(0, Command::word);
        self.digest.absorb(pack_time_and_node(at), digest_word);
        self.record_admin_event(at, outcome, members_detail(members.unwrap_or_default()));
    }

    fn record_admin_event(&mut self, at: At, event: AdminEvent, detail: Detail) {
        self.counters.admin_counts.add(event);
        self.trace.record(at, event.record_kind(), detail);
    }

    pub(crate) fn arm_election_timer(&mut self, node: NodeId, observation: &Observation) {
        let process = &mut self.processes[node.slot()];
        process.election_timer_requested = false;
        let timeout = process.draw_election_timeout(observation.term, observation.role, &self.timing);
        self.set_timer(node, TimerId::ELECTION, timeout);
        // Handling a pre-vote request must not change the receiver's state, including its timer.
        if self.checks.handles_pre_vote(node) {
            self.checks.changed_in_pre_vote(node, Changed::ElectionTimer);
        }
    }

    /// Handles a hard state write during a pre-vote request: tells the checker if the state changed.
    #[cold]
    pub(crate) fn check_pre_vote_write(&mut self, node: NodeId) {
        if let Some(HardState { term, vote }) = self.processes[node.slot()].disk.changed_hard_state() {
            self.checks.changed_in_pre_vote(node, Changed::HardState { term, vote });
        }
    }

    /// Adds a node's state after a step to the digest, and its changes to the trace and the counters.
    /// Returns true if its role or term has changed.
    #[inline(always)]
    pub(crate) fn record_observation(&mut self, node: NodeId, observation: &Observation) -> bool {
        self.digest.absorb(
            observation.term << 2 | observation.role as u64,
            observation.commit_index << 32 ^ observation.last_index,
        );
        observation.has_changed(&self.observations[node.slot()])
            && self.record_state_change(node, observation)
    }

    /// Records the changes since the last observation. Returns true if the role or term changed.
    #[inline(never)]
    fn record_state_change(&mut self, node: NodeId, observation: &Observation) -> bool {
        let old = std::mem::replace(&mut self.observations[node.slot()], *observation);
        self.changed_aspects |= Aspects::NUMBERS;
        self.stored_entries =
            self.stored_entries.saturating_add(observation.last_index).saturating_sub(old.last_index);
        let detail = Detail { term: observation.term, ..Detail::default() };
        let role_or_term_changed = old.role != observation.role || old.term != observation.term;
        if role_or_term_changed {
            self.record(
                node,
                RecordKind::Became(observation.role),
                Detail { a: observation.last_index, ..detail },
            );
            if old.role != observation.role {
                self.changed_aspects |= Aspects::ROLES;
                self.gauges.on_role_change(observation.role, self.now);
            }
            if observation.role == Role::Leader {
                self.counters.first_election_at.get_or_insert(self.now);
                self.counters.last_election_at = self.now;
                self.counters.longest_inherited_log =
                    self.counters.longest_inherited_log.max(observation.last_index);
            }
        }
        // A change at or below the old last index overwrote entries; anything later is an append.
        if let Some(from) = observation.changed_from.filter(|&from| from <= old.last_index) {
            self.record(
                node,
                RecordKind::Truncated,
                Detail { a: from.saturating_sub(1), b: old.last_index, ..detail },
            );
        }
        if observation.commit_index > old.commit_index {
            let detail = Detail { a: old.commit_index, b: observation.commit_index, ..detail };
            self.record(node, RecordKind::Committed, detail);
        }
        role_or_term_changed
    }
}
