//! Records the event that each simulation step handles, and the changes that the step makes to the
//! node's state.
//!
//! The recorded data goes to the run's digest, the trace, the checker and the run's metrics. The
//! latest observation of each node is stored in `observations`.

use crate::contract_types::{HardState, TimerId, Transferred};
use crate::environment::node_messages::{Envelope, message_trace_detail};
use crate::environment::watched_messages::sight;
use crate::environment::{Environment, command_trace_detail};
use crate::measures::Delivery;
use crate::node::process::running_nodes;
use crate::record::admin_requests::AdminEvent;
use crate::record::trace::{RecordDetail, RecordKind};
use crate::sightings::SeenMessage;
use whitewater_check::checks::ReportedTransferOutcome;
use whitewater_check::facts::SimulatorFacts;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageName, Observation, Role};
use whitewater_check::statement::Changed;
use whitewater_check::types::{At, Command, Nanos, NodeId};
use whitewater_scenario::plan::{ClientMessage, MessageStage};
use whitewater_scenario::predicate::StateDependencies;

/// Encodes a non-joint membership as a trace record's `RecordDetail`. [`AdminEvent::members`] is the
/// inverse.
fn membership_trace_detail(members: Membership) -> RecordDetail {
    RecordDetail { a: members.voters, b: members.learners, ..RecordDetail::default() }
}

/// Packs the time and the node ID into one `u64`, as input to the run's digest.
fn pack_time_and_node(at: At) -> u64 {
    at.time << 8 | u64::from(at.node.0)
}

impl Environment {
    /// Begins the next step, in which `node` handles an event.
    #[inline]
    pub(crate) fn begin_step(&mut self, node: NodeId, handles_disk_failure: bool) -> At {
        self.step_count += 1;
        if self.step_count == self.breakpoint.0 {
            self.call_breakpoint_hook(node);
        }
        let process = &mut self.processes[node.slot()];
        (process.current_step, process.is_handling_disk_failure) = (self.step_count, handles_disk_failure);
        At { time: self.now, step: self.step_count, node }
    }

    #[cold]
    #[inline(never)]
    fn call_breakpoint_hook(&self, node: NodeId) {
        (self.breakpoint.1)(At { time: self.now, step: self.step_count, node });
    }

    /// Records what a node logs in its current step.
    #[cold]
    pub(crate) fn record_node_log_line(&mut self, node: NodeId, text: &str) {
        let (at, record_index) = (self.current_step_of(node), self.trace.records().len().saturating_sub(1));
        self.node_log.iter_mut().for_each(|log| log.add_lines(at, record_index, text));
    }

    /// Handles a timer event that was queued for the deadline `deadline`. Returns false if the timer has
    /// since been reset or cancelled. Otherwise clears the timer and returns true.
    pub(crate) fn expire_timer(&mut self, node: NodeId, timer: TimerId, deadline: Nanos) -> bool {
        let timer_state = self.processes[node.slot()].timer_state_mut(timer);
        if timer_state.deadline != deadline {
            return false;
        }
        timer_state.cancel();
        if let (Some(action_log), TimerId::ELECTION) = (&mut self.action_log, timer) {
            action_log.record_timeout(deadline, node);
        }
        true
    }

    /// Records that a step handles a message. Returns the sender.
    #[inline(always)]
    pub(crate) fn record_message_received(&mut self, at: At, message_slot: u32) -> NodeId {
        let Envelope { from, sequence, sent_step, ref info, .. } = self.messages[message_slot];
        if self.metrics.is_collecting() {
            let sender_term = self.observations[from.slot()].term;
            let delivery = Delivery { from, to: at.node, kind: info.kind, sent_step, sender_term };
            self.metrics.on_message(delivery, self.now, || running_nodes(&self.processes));
        }
        if self.checks_enabled {
            self.checks.on_deliver(at, from, sent_step, info);
        }
        self.digest.add_words(pack_time_and_node(at), u64::from(sequence) << 16 | u64::from(from.0) << 8 | 3);
        self.trace.record(at, RecordKind::Received(info.kind), message_trace_detail(from, sent_step, info));
        if self.trace_contents.is_enabled() {
            let info = *info;
            self.trace_message_commit_index(&info);
        }
        if self.lost_state.is_tracking() {
            self.track_witnesses(at, message_slot);
        }
        if self.interceptor.is_watching {
            let info = self.messages[message_slot].info;
            sight(
                self,
                MessageStage::Delivered,
                SeenMessage::Peer { kind: info.kind, term: info.term, from, to: at.node },
            );
        }
        from
    }

    /// Records that a step handles a timer that has fired.
    pub(crate) fn record_timer_fired(&mut self, at: At, timer: TimerId) {
        let set_in_step = self.processes[at.node.slot()].timer_state_mut(timer).set_in_step;
        let (kind, custom_id_plus_one, digest_word) = match timer.custom_id() {
            None if timer == TimerId::ELECTION => (RecordKind::ElectionTimeout, 0, 0),
            None => (RecordKind::Interval, 0, 1),
            Some(id) => (RecordKind::Interval, u64::from(id) + 1, u64::from(id) << 4 | 4),
        };
        self.digest.add_words(pack_time_and_node(at), digest_word);
        self.trace.record(
            at,
            kind,
            RecordDetail { cause_step: set_in_step, a: custom_id_plus_one, ..RecordDetail::default() },
        );
    }

    /// Records in the trace and digest that the step `at` handles a client request.
    #[inline]
    pub(crate) fn record_client_request(&mut self, at: At, command: Command) {
        self.digest.add_words(pack_time_and_node(at), command.word());
        self.trace.record(at, RecordKind::Requested, command_trace_detail(Some(command), 0));
        if self.interceptor.is_watching {
            sight(self, MessageStage::Delivered, SeenMessage::Client(ClientMessage::Request, at.node));
        }
    }

    /// Records that a step handles the completion of an asynchronous fsync. `started_in_step` is the number of
    /// the step that started the fsync.
    #[inline]
    pub(crate) fn record_sync_completed(&mut self, at: At, sync_token: u64, started_in_step: u32) {
        self.digest.add_words(pack_time_and_node(at), sync_token << 4 | 2);
        self.trace.record(
            at,
            RecordKind::Durable,
            RecordDetail { cause_step: started_in_step, a: sync_token, ..RecordDetail::default() },
        );
    }

    /// Records that a step handles a failed write or sync.
    pub(crate) fn record_disk_failure(&mut self, at: At) {
        self.digest.add_words(pack_time_and_node(at), 5);
        self.trace.record(at, RecordKind::Failed, RecordDetail::default());
    }

    /// Records that a step handles a reconnection to `peer`.
    pub(crate) fn record_reconnection(&mut self, at: At, peer: NodeId) {
        self.digest.add_words(pack_time_and_node(at), u64::from(peer.0) << 4 | 6);
        self.checks.on_wake_up(at.node);
        let kind = MessageName::new("Connected").map_or(Kind::Other, Kind::Named);
        self.trace.record(at, RecordKind::Received(kind), RecordDetail { peer, ..RecordDetail::default() });
    }

    /// Records that a step handles the request to hand leadership over to `to`.
    pub(crate) fn record_transfer_request(&mut self, at: At, to: NodeId) {
        self.digest.add_words(pack_time_and_node(at), u64::from(to.0) << 4 | 7);
        if self.checks_enabled {
            self.checks.on_transfer_request(at, to);
            self.wake_up_unless_leader(at.node);
        }
        self.record_admin_event(
            at,
            AdminEvent::TransferAsked,
            RecordDetail { peer: to, ..RecordDetail::default() },
        );
    }

    /// An administrator's request may wake a follower that hibernates, as a client's may.
    fn wake_up_unless_leader(&mut self, node: NodeId) {
        if self.observations[node.slot()].role != Role::Leader {
            self.checks.on_wake_up(node);
        }
    }

    /// Records that a step handles the request to take a snapshot.
    pub(crate) fn record_snapshot_request(&mut self, at: At) {
        self.digest.add_words(pack_time_and_node(at), 9);
        self.record_admin_event(at, AdminEvent::SnapshotAsked, RecordDetail::default());
    }

    /// Records the outcome that a node reports for a leadership transfer.
    pub(crate) fn record_transfer_result(
        &mut self,
        node: NodeId,
        to: NodeId,
        outcome: Transferred,
        reported_outcome: ReportedTransferOutcome,
    ) {
        let at = self.current_step_of(node);
        if self.checks_enabled {
            self.checks.on_transfer_end(at, to, reported_outcome);
        }
        self.digest.add_words(pack_time_and_node(at), (outcome as u64) << 12 | u64::from(to.0) << 4 | 8);
        let detail = RecordDetail { peer: to, ..RecordDetail::default() };
        self.record_admin_event(at, AdminEvent::TransferEnded(outcome), detail);
    }

    /// Records that a step handles the membership change request encoded in `command`.
    pub(crate) fn record_membership_request(&mut self, at: At, command: Command) {
        self.digest.add_words(pack_time_and_node(at), command.word());
        let members = Membership::from_command(command).unwrap_or_default();
        if self.checks_enabled {
            self.checks.on_membership_request(at, members);
            self.wake_up_unless_leader(at.node);
        }
        self.record_admin_event(at, AdminEvent::ChangeAsked, membership_trace_detail(members));
    }

    /// Records the result of a membership change; `members` is `None` if the node rejected it.
    pub(crate) fn record_membership_result(&mut self, node: NodeId, members: Option<Membership>) {
        let at = self.current_step_of(node);
        if let Some(members) = members.filter(|_| self.checks_enabled) {
            self.checks.on_membership_ack(at, members);
        }
        let admin_event = if members.is_some() { AdminEvent::Changed } else { AdminEvent::ChangeRefused };
        self.committed_membership = members.or(self.committed_membership);
        let digest_word = members.and_then(Membership::to_command).map_or(0, Command::word);
        self.digest.add_words(pack_time_and_node(at), digest_word);
        self.record_admin_event(at, admin_event, membership_trace_detail(members.unwrap_or_default()));
    }

    fn record_admin_event(&mut self, at: At, event: AdminEvent, detail: RecordDetail) {
        self.counters.admin_request_counts.count_event(event);
        self.trace.record(at, event.record_kind(), detail);
    }

    pub(crate) fn arm_election_timer(&mut self, node: NodeId, observation: &Observation) {
        let process = &mut self.processes[node.slot()];
        process.election_timer_requested = false;
        let timeout = match process.chosen_election_timeout {
            None => process.draw_election_timeout(observation.term, observation.role, &self.timing),
            Some(timeout) => timeout,
        };
        self.before_election_timer_change(node);
        self.set_timer(node, TimerId::ELECTION, timeout);
        self.checks.on_election_timer_reset(self.current_step_of(node));
    }

    /// A pre-vote request must not postpone an election. It may start the timer of a node that hibernates.
    #[inline]
    pub(crate) fn before_election_timer_change(&mut self, node: NodeId) {
        if self.checks.may_be_handling_pre_vote(node)
            && self.processes[node.slot()].timer_state_mut(TimerId::ELECTION).is_set()
        {
            self.checks.on_pre_vote_side_effect(node, Changed::ElectionTimer);
        }
    }

    /// Called when a node writes its hard state while handling a pre-vote request. Tells the checker if
    /// the write changed the term or the vote.
    #[cold]
    pub(crate) fn check_pre_vote_write(&mut self, node: NodeId) {
        if let Some(HardState { term, vote }) = self.processes[node.slot()].disk.hard_state_if_changed() {
            self.checks.on_pre_vote_side_effect(node, Changed::HardState { term, vote });
        }
    }

    /// Adds a node's state after a step to the digest, and records any state changes in the trace and
    /// the counters. Returns true if the node's role or term has changed.
    #[inline(always)]
    pub(crate) fn record_node_state(&mut self, node: NodeId, observation: &Observation) -> bool {
        self.digest.add_words(
            observation.term << 2 | observation.role as u64,
            observation.commit_index << 32 ^ observation.last_index,
        );
        observation.has_changed(&self.observations[node.slot()])
            && self.record_state_change(node, observation)
    }

    /// Records the changes since the last observation. Returns true if the role or term changed.
    #[inline(never)]
    fn record_state_change(&mut self, node: NodeId, observation: &Observation) -> bool {
        let old_observation = std::mem::replace(&mut self.observations[node.slot()], *observation);
        self.changed_condition_inputs |= StateDependencies::TERMS_AND_LOGS;
        self.stored_entry_count = self
            .stored_entry_count
            .saturating_add(observation.last_index)
            .saturating_sub(old_observation.last_index);
        self.metrics.on_state(node, observation.last_applied, self.now);
        let detail = RecordDetail { term: observation.term, ..RecordDetail::default() };
        let role_or_term_changed =
            old_observation.role != observation.role || old_observation.term != observation.term;
        if role_or_term_changed {
            self.trace_node_event(
                node,
                RecordKind::Became(observation.role),
                RecordDetail { a: observation.last_index, ..detail },
            );
            if old_observation.role != observation.role {
                self.changed_condition_inputs |= StateDependencies::ROLES;
            }
            let at = self.current_step_of(node);
            self.metrics.on_role_change(at, old_observation.role, observation.role, observation.term);
            if observation.role == Role::Leader {
                self.counters.first_election_at.get_or_insert(self.now);
                let streak = self.counters.winning_streak.filter(|(winner, _)| *winner == node);
                self.counters.winning_streak = Some((node, streak.map_or(1, |(_, wins)| wins + 1)));
                self.counters.last_election_at = self.now;
                self.counters.longest_log_at_election =
                    self.counters.longest_log_at_election.max(observation.last_index);
            }
        }
        // A log change at or below the previous last index overwrote entries. A change above that index is
        // a plain append.
        if let Some(first_changed_index) = observation
            .changed_from
            .filter(|&first_changed_index| first_changed_index <= old_observation.last_index)
        {
            self.trace_node_event(
                node,
                RecordKind::Truncated,
                RecordDetail {
                    a: first_changed_index.saturating_sub(1),
                    b: old_observation.last_index,
                    ..detail
                },
            );
        }
        if observation.commit_index > old_observation.commit_index {
            let detail =
                RecordDetail { a: old_observation.commit_index, b: observation.commit_index, ..detail };
            self.trace_node_event(node, RecordKind::Committed, detail);
        }
        role_or_term_changed
    }
}
