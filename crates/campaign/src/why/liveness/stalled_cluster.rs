//! Explains why a cluster makes no progress (§5.6): faults that last until the end, why no leader is elected, and why a
//! leader cannot commit.

use crate::recording::Moment;
use crate::recording::indexed_trace::{
    is_positive_reply, is_receipt_of, is_reply_kind, is_sent, received_kind, sent_kind,
};
use crate::recording::node_history::NodeState;
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::facts::Fact::{After, AtEnd, Meanwhile, NeverSince};
use crate::why::facts::{Act, State, say};
use crate::why::format::{format_message, format_millis, format_nodes, format_trigger, join_list};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use std::collections::BTreeSet;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::Interference;
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::decoded::{LinkState, TraceEvent};
use whitewater_sim::internal::{FaultEffect, FaultPeriod};
use whitewater_sim::stall::Stall;
use whitewater_sim::trace::{DiskState, Record, RecordKind};

const NANOS_PER_SECOND: Nanos = 1_000_000_000;

/// A duration, in multiples of the minimum election timeout. A leadership transfer that takes
/// longer counts as stuck, and a leader that lasts longer counts as stable.
pub(super) const STALL_ELECTION_TIMEOUTS: Nanos = 20;

impl Explainer<'_> {
    /// Shows what was observed since the faults ended, and then looks for steps that broke a rule.
    pub(in crate::why) fn explain_stall(&mut self) {
        let last_time_point = self.recording.moments().len().saturating_sub(1);
        let since_pos = self.recovery_phase_start().unwrap_or(0);
        self.report_lasting_faults(since_pos, last_time_point);
        self.node_ids().for_each(|node| _ = self.check_configuration(node, last_time_point));
        if let Some(stall) =
            self.verdict.stalled.as_ref().filter(|stall| Stall::from_finding(stall) != Stall::Recovery)
        {
            self.failing_nodes |= stall.at.node.bit();
        }
        if self.check_stuck_request(last_time_point) {
            return;
        }
        let stall_start_pos = self.last_recovery_check_crash().unwrap_or(since_pos);
        let election_start_pos =
            stall_start_pos.max(self.stable_leader_election_pos(last_time_point).unwrap_or(0));
        let deposers = self.report_leaders(stall_start_pos).filter(|_| election_start_pos == stall_start_pos);
        self.report_members(stall_start_pos, last_time_point);
        self.explain_no_leader(election_start_pos, deposers.unwrap_or(u64::MAX));
        self.node_ids().for_each(|node| self.check_ignored_term(node, last_time_point));
        self.node_ids().for_each(|node| self.check_apply_stall(node, last_time_point));
        self.node_ids().for_each(|node| self.check_skipped_applies_at_end(node, last_time_point));
        self.node_ids().for_each(|node| self.report_inbox_backlog(node, last_time_point));
        self.check_append_rejections(stall_start_pos);
        self.check_heartbeats(since_pos);
        for (leader, term) in self.leaders_at(last_time_point) {
            self.explain_stalled_leader(leader, term, stall_start_pos, last_time_point);
            self.report_stuck_nodes(leader, since_pos, last_time_point);
        }
        self.check_stuck_rpcs(since_pos);
    }

    /// Shows the end of fault injection, the crashes of the recovery check, and the faults that remain.
    fn report_lasting_faults(&mut self, since_pos: usize, last_time_point: Moment) {
        self.recovery_phase_start().into_iter().for_each(|start_pos| self.add_recovery_start_line(start_pos));
        self.show_recovery_check_crashes();
        self.node_ids().for_each(|node| self.report_permanent_faults(node, last_time_point));
        self.recovery_phase_start().into_iter().for_each(|start_pos| self.report_lasting_drops(start_pos));
        self.node_ids().for_each(|node| self.report_halt(node, since_pos, last_time_point));
    }

    fn explain_stalled_leader(
        &mut self,
        leader: NodeId,
        term: Term,
        since_pos: usize,
        last_time_point: Moment,
    ) {
        let recording = self.recording;
        let text = say!(
            "{leader} is still {} of term {}; its log {}, commitIndex is {}",
            AtEnd(leader, State::Role(Role::Leader)),
            AtEnd(leader, State::Term(term)),
            AtEnd(leader, State::LogEnd(recording.last_log_id(leader, last_time_point))),
            AtEnd(leader, State::CommitIndex(recording.state(leader, last_time_point).commit_index))
        );
        self.add_step_line(
            Priority::STALLED_LEADER,
            leader,
            last_time_point,
            "§5.3",
            (LineTopic::FinalState, text),
        );
        self.check_missed_commit(leader, last_time_point);
        self.report_unanswered_write(leader, since_pos);
        self.report_follower_progress(leader, last_time_point);
        for peer in self.peers(leader, last_time_point) {
            self.report_slow_follower(leader, peer, recording.moment_before(since_pos), last_time_point);
        }
        self.check_transfer_timeout(leader);
    }

    /// Returns the trace position of the last election, if the winner is still leader and has been for
    /// many election timeouts. Elections before that position cannot be the cause of the stall.
    fn stable_leader_election_pos(&self, last_time_point: Moment) -> Option<usize> {
        let (pos, election_record) = self
            .records(0, usize::MAX)
            .rfind(|(_, record)| record.what == RecordKind::Became(Role::Leader))?;
        let has_led_long_enough = self.time_between(self.recording.moment_after(pos), last_time_point)
            > STALL_ELECTION_TIMEOUTS * self.recording.election_timeout_min();
        (has_led_long_enough
            && self
                .leaders_at(last_time_point)
                .contains(&(election_record.node, election_record.term.into())))
        .then_some(pos)
    }

    /// Checks for a leader that is still rejecting client requests long after starting a leadership
    /// transfer. The leader must abort the transfer after the maximum election timeout (thesis §3.10).
    fn check_transfer_timeout(&mut self, leader: NodeId) {
        let is_on_leader = |record: &Record| record.node == leader;
        let refusal = self
            .records(0, usize::MAX)
            .rfind(|(_, record)| is_on_leader(record) && record.what == RecordKind::Refused);
        let Some((pos, refusal)) = refusal else { return };
        let ends_transfer = |record: &Record| {
            let transfer_end_events = [Transferred::Done, Transferred::GaveUp]
                .map(|outcome| Some(AdminEvent::TransferEnded(outcome)));
            is_on_leader(record)
                && (matches!(record.what, RecordKind::Became(_))
                    || transfer_end_events.contains(&AdminEvent::from_record(record)))
        };
        let begins_transfer = |record: &Record| {
            let refusal_event = Some(AdminEvent::TransferEnded(Transferred::Refused));
            let is_refused = || {
                self.recording
                    .trace()
                    .step_records(record.step)
                    .any(|(_, other_record)| AdminEvent::from_record(other_record) == refusal_event)
            };
            is_on_leader(record)
                && AdminEvent::from_record(record) == Some(AdminEvent::TransferAsked)
                && !is_refused()
        };
        let since_pos =
            self.records(0, pos).rfind(|(_, record)| ends_transfer(record)).map_or(0, |(pos, _)| pos);
        let transfer_requests: Vec<_> =
            self.records(since_pos, pos).filter(|(_, record)| begins_transfer(record)).collect();
        // An accepted request for another target starts a new transfer, with a new deadline.
        let is_replaced_by_later = |(start_pos, request): &(usize, &Record)| {
            let transfer_span = *start_pos..self.timer_after_deadline_pos(*start_pos, pos).unwrap_or(pos);
            transfer_requests
                .iter()
                .any(|(pos, other_record)| transfer_span.contains(pos) && other_record.peer != request.peer)
        };
        let Some(&(start_pos, request)) =
            transfer_requests.iter().find(|request| !is_replaced_by_later(request))
        else {
            return;
        };
        let transfer_duration = refusal.time - request.time;
        if transfer_duration > STALL_ELECTION_TIMEOUTS * self.recording.election_timeout_min() {
            let (target, elapsed_seconds) = (request.peer, transfer_duration / NANOS_PER_SECOND);
            let text = format!(
                "{leader} still rejects requests {elapsed_seconds}s into its leadership transfer to {target}"
            );
            self.add_line(Priority::ENDLESS_LEADER_TRANSFER, pos, "thesis §3.10", text);
            if let Some(timer_pos) = self.timer_after_deadline_pos(start_pos, pos) {
                let text = format!(
                    "{leader} does not abort the transfer to {target} when its timer fires {} after the request; \
                     the max election timeout is {}",
                    format_millis(self.record_at(timer_pos).time - request.time),
                    format_millis(self.recording.election_timeout_max)
                );
                self.blame_record(timer_pos, "thesis §3.10", text);
            }
            self.add_admin_request_line(start_pos);
            self.add_target_removal_line(start_pos);
        }
    }

    /// Returns the trace position of the leader's first timer that fires more than the maximum election
    /// timeout after position `start_pos`, measured on the leader's own clock. Searches up to position
    /// `end_pos`.
    fn timer_after_deadline_pos(&self, start_pos: usize, end_pos: usize) -> Option<usize> {
        let Record { node, step, .. } = *self.record_at(start_pos);
        let deadline = self
            .recording
            .leader_clock_reading(node, step)?
            .saturating_add(self.recording.election_timeout_max);
        let is_overdue = |record: &Record| {
            let is_timer = record.node == node
                && matches!(record.what, RecordKind::Interval | RecordKind::ElectionTimeout);
            is_timer
                && self
                    .recording
                    .leader_clock_reading(node, record.step)
                    .is_some_and(|clock| clock > deadline)
        };
        self.records(start_pos, end_pos).find(|(_, record)| is_overdue(record)).map(|(pos, _)| pos)
    }

    /// Reports the faults that last until the end of the run and keep a node from working.
    fn report_permanent_faults(&mut self, node: NodeId, last_time_point: Moment) {
        let Some(faults) =
            self.recording.final_faults(node).filter(|_| self.recording.state(node, last_time_point).up)
        else {
            return;
        };
        let has_record_kind =
            |kind: RecordKind| move |record: &Record| record.node == node && record.what == kind;
        let link_state = LinkState::after_records(self.recording.trace().records());
        let blocking_partitions = link_state
            .partitions()
            .filter(|(_, partition)| partition.cut_links().any(|(_, receiver)| receiver == node));
        if let Some((pos, _)) = blocking_partitions.last().filter(|_| faults.unheard != 0) {
            let text = format!("a partition blocks messages to {node} from {}", format_nodes(faults.unheard));
            self.add_line(Priority::PERMANENT_FAULT, pos, "", text);
        }
        if faults.paused {
            self.add_lasting_fault_line(
                has_record_kind(RecordKind::Paused),
                format!("{node} is paused for the rest of the run"),
            );
        }
        let disk_fault = match faults.disk {
            DiskState::Works | DiskState::Damaged | DiskState::Wiped => return,
            DiskState::Stalled => "stalls",
            DiskState::Failing => "fails",
            DiskState::Full => "is full",
        };
        self.add_lasting_fault_line(
            has_record_kind(RecordKind::Disk(faults.disk)),
            format!("{node}'s disk {disk_fault} for the rest of the run"),
        );
    }

    /// Reports the links on which the scenario still drops messages after the other faults have ended.
    fn report_lasting_drops(&mut self, since_pos: usize) {
        let drops = || {
            self.records(since_pos, usize::MAX)
                .filter(|(_, record)| matches!(record.what, RecordKind::Dropped(_)))
        };
        let Some((first_pos, _)) = drops().next() else { return };
        let links: BTreeSet<(NodeId, NodeId)> =
            drops().map(|(_, record)| (record.node, record.peer)).collect();
        let kinds =
            BTreeSet::from_iter(drops().filter_map(|(_, record)| Some(record.what.message()?.name())));
        // Without a filter by kind, the kinds only show what the nodes happened to send.
        let drops_every_kind = |fault: &FaultPeriod| {
            fault.end >= self.record_at(first_pos).time
                && matches!(&fault.effect, FaultEffect::Intercept(messages, Interference::Drop) if messages.kind.is_none())
        };
        let is_filtered = !self.recording.periods.faults.iter().any(drops_every_kind);
        let kinds = if is_filtered { format!("{} ", join_list(kinds)) } else { String::new() };
        let links = links.into_iter().map(|(from, to)| format!("from {from} to {to}"));
        let text = format!("the scenario keeps dropping {kinds}messages {}", join_list(links));
        self.add_line(Priority::PERMANENT_FAULT, first_pos, "", text);
    }

    /// Adds an explanation line if `node` halted itself after fault injection ended and is still down
    /// at the end of the run.
    fn report_halt(&mut self, node: NodeId, since_pos: usize, last_time_point: Moment) {
        let is_halt = |record: &Record| record.node == node && record.what == RecordKind::Halted;
        let halt_record = self.records(since_pos, usize::MAX).rfind(|(_, record)| is_halt(record));
        if let Some((pos, _)) = halt_record.filter(|_| !self.recording.state(node, last_time_point).up) {
            let crash_pos = self.first_record_pos(node, RecordKind::Crashed, pos, usize::MAX).unwrap_or(pos);
            self.add_line(
                Priority::PERMANENT_FAULT,
                crash_pos,
                "",
                (LineTopic::Crash, format!("{node} halts")),
            );
        }
    }

    /// Adds an explanation line for a fault that lasts until the end of the run. The line is placed
    /// where the fault began: at the last trace record that matches `predicate`.
    fn add_lasting_fault_line(&mut self, predicate: impl Fn(&Record) -> bool, text: String) {
        if let Some((pos, _)) = self.records(0, usize::MAX).rfind(|(_, record)| predicate(record)) {
            self.add_line(Priority::PERMANENT_FAULT, pos, "", text);
        }
    }

    /// Blames a node that received a message with a higher term and never adopted or persisted that
    /// term (§5.1). RequestVote is exempt, because a node may ignore it while hearing from a leader
    /// (thesis §4.2.3).
    fn check_ignored_term(&mut self, node: NodeId, last_time_point: Moment) {
        let recording = self.recording;
        let must_update_term = |kind: Kind| match kind {
            Kind::AppendEntries | Kind::AppendEntriesReply | Kind::RequestVoteReply => true,
            Kind::Named(_) => kind.standard_name().ends_with("Reply"),
            Kind::RequestVote | Kind::InstallSnapshot | Kind::Other => false,
        };
        let written_terms = self
            .records(0, usize::MAX)
            .filter(|(_, record)| record.node == node && record.what == RecordKind::Wrote)
            .map(|(_, record)| Term::from(record.term));
        let entered_terms = recording.history(node).frames.iter().map(|(_, state)| state.term);
        let highest_term = written_terms.chain(entered_terms).max().unwrap_or(0);
        // A PreVoteReply may echo the proposed term of the PreVote. No node has entered that term, so the
        // receiver need not adopt it.
        let is_pre_vote_term = |pos: usize, event: &Record| {
            is_receipt_of(event, "PreVoteReply")
                && (is_positive_reply(event)
                    || recording.trace().send_pos(pos).is_some_and(|send_pos| {
                        let send_time_point = recording.step_end(self.record_at(send_pos).step, event.peer);
                        recording.state(event.peer, send_time_point).term < Term::from(event.term)
                    }))
        };
        let ignores_term = |time_point: &Moment| {
            let Some((pos, event)) = recording.step_event(node, *time_point) else { return false };
            received_kind(event.what).is_some_and(must_update_term)
                && recording.state(node, *time_point).up
                && highest_term < Term::from(event.term)
                && !is_pre_vote_term(pos, event)
        };
        let Some(time_point) = (0..=last_time_point).rev().find(ignores_term) else { return };
        let Some((_, event)) = recording.step_event(node, time_point) else { return };
        let state = recording.state(node, time_point);
        let text = say!(
            "{node} remains {} in term {}{}",
            After(State::Role(state.role)),
            After(State::Term(state.term)),
            format_trigger(event)
        );
        self.blame_step(node, time_point, "§5.1", text);
    }

    /// Returns true if a node might be waiting for an implementation-specific timer, other than its
    /// election and interval timers. The recording shows such a timer only when it fires. So one may be
    /// pending if any such timer fired in the run, or if the run ended less than an election timeout
    /// after `since_time_point`.
    pub(in crate::why) fn may_await_custom_timer(&self, since_time_point: Moment) -> bool {
        let time_points = self.recording.moments();
        let remaining_time = time_points.last().zip(time_points.get(since_time_point)).map_or(
            0,
            |(last_time_point_info, since_time_point_info)| {
                last_time_point_info.time - since_time_point_info.time
            },
        );
        let is_custom_timer =
            |record: &Record| matches!(record.event(), TraceEvent::Interval { timer: Some(_) });
        remaining_time < self.recording.election_timeout_min()
            || self.records(0, usize::MAX).any(|(_, record)| is_custom_timer(record))
    }

    /// Among the leaders elected after trace position `since_pos`, blames the most recent one that failed
    /// to send heartbeats to every peer within an election timeout (§5.2, §5.6).
    fn check_heartbeats(&mut self, since_pos: usize) {
        let recording = self.recording;
        let end_time = recording.moments().last().map_or(0, |time_point_info| time_point_info.time);
        let is_election = |record: &Record| record.what == RecordKind::Became(Role::Leader);
        let (mut is_heartbeat_timer_blamed, mut is_missing_heartbeat_blamed) = (false, false);
        for (pos, record) in
            self.records(since_pos, usize::MAX).rev().filter(|(_, record)| is_election(record))
        {
            let (leader, term) = (record.node, record.term);
            let leadership_end = self.records(pos + 1, usize::MAX).find(|(_, event)| {
                let steps_down = matches!(event.what, RecordKind::Became(_) | RecordKind::Crashed);
                event.node == leader && steps_down
            });
            let time_as_leader = leadership_end.map_or(end_time, |(_, event)| event.time) - record.time;
            let election_time_point = recording.step_end(record.step, leader);
            let timers = recording.timers(leader, election_time_point);
            let heartbeat_delay = timers.interval.map_or(0, |deadline| deadline.saturating_sub(record.time));
            // Some leaders start the heartbeat timer only when a follower replies, so check the whole
            // leadership.
            let has_no_timer = (election_time_point..recording.moments().len())
                .take_while(|time_point| recording.state(leader, *time_point).role == Role::Leader)
                .map(|time_point| recording.timers(leader, time_point))
                .all(|timers| timers.interval.is_none() && timers.election.is_none());
            let is_leader = recording.state(leader, election_time_point).role == Role::Leader;
            // A node that uses a single timer for all its deadlines may reschedule the timer to fire earlier,
            // so check when it actually fired.
            let fires_in_time = self
                .records(pos, usize::MAX)
                .take_while(|(_, event)| event.time <= record.time + recording.election_timeout_min())
                .any(|(_, event)| event.node == leader && event.what == RecordKind::Interval);
            if has_no_timer
                && is_leader
                && !is_heartbeat_timer_blamed
                && !self.may_await_custom_timer(election_time_point)
            {
                let text = format!("{leader} never starts its heartbeat timer as leader in term {term}");
                self.blame_record(pos, "§5.2", (LineTopic::Election, text));
                is_heartbeat_timer_blamed = true;
            } else if heartbeat_delay > recording.election_timeout_min()
                && !fires_in_time
                && !is_heartbeat_timer_blamed
            {
                let text = format!(
                    "{leader} becomes leader of term {term} with no heartbeat due for {} (min \
                     election timeout {})",
                    format_millis(heartbeat_delay),
                    format_millis(recording.election_timeout_min())
                );
                self.blame_record(pos, "§5.6", (LineTopic::Election, text));
                is_heartbeat_timer_blamed = true;
            }
            let start_pos = recording.trace_len(election_time_point.saturating_sub(1));
            let leadership_records =
                || self.records(start_pos, leadership_end.map_or(usize::MAX, |(pos, _)| pos));
            let sends_to = |peer: NodeId| {
                let is_to_peer =
                    |(_, send): (usize, &Record)| (send.node, send.peer) == (leader, peer) && is_sent(send);
                leadership_records().any(is_to_peer)
            };
            let peers = self.peers(leader, self.recording.moment_before(pos));
            let uncontacted_peers: Vec<NodeId> = peers.filter(|peer| !sends_to(*peer)).collect();
            if time_as_leader > recording.election_timeout_min()
                && !uncontacted_peers.is_empty()
                && !is_missing_heartbeat_blamed
            {
                let text = format!(
                    "{leader} sends nothing to {} while leader of term {term}",
                    join_list(uncontacted_peers)
                );
                self.blame_record(pos, "§5.2", text);
                is_missing_heartbeat_blamed = true;
            }
        }
    }

    /// If a quorum holds an entry of the leader's term that the leader never commits (§5.3), blames the
    /// first step in which the leader could have committed the entry.
    fn check_missed_commit(&mut self, leader: NodeId, last_time_point: Moment) {
        let recording = self.recording;
        let state = recording.state(leader, last_time_point);
        // A leader with a backlog in its inbox may simply not have processed the acks yet.
        if !self.are_acks_observable() || self.backlogged_since(leader, last_time_point).is_some() {
            return;
        }
        let mut match_indexes = self.acked_indexes(leader, state.term, last_time_point);
        match_indexes
            .push((leader, recording.history(leader).disk.entries_at(last_time_point).len() as Index));
        match_indexes.sort_by_key(|(_, index)| std::cmp::Reverse(*index));
        let mut replica_mask = 0;
        let quorum_match_index = match_indexes.iter().find(|(node, _)| {
            replica_mask |= node.bit();
            self.is_quorum(QuorumKind::Commit, state.members, replica_mask)
        });
        let Some((_, index)) = quorum_match_index.copied() else { return };
        let is_current_term = recording.term_at(leader, index, last_time_point) == Some(state.term);
        if !is_current_term || index <= state.commit_index {
            return;
        }
        // Use the first entry that the leader could have committed rather than the latest one, because the
        // first entry shows when the stall began.
        let log = recording.history(leader).memory.entries_at(last_time_point);
        let is_from_leader_term = |entry_index: &Index| {
            log.get(*entry_index as usize - 1).is_some_and(|entry| entry.term == state.term)
        };
        let index = (state.commit_index + 1..index).find(is_from_leader_term).unwrap_or(index);
        let replica_mask_at = |time_point: Moment| {
            let match_indexes = self.acked_indexes(leader, state.term, time_point);
            let acked_mask = match_indexes
                .iter()
                .filter(|(_, acked_index)| *acked_index >= index)
                .fold(0, |node_mask, (node, _)| node_mask | node.bit());
            acked_mask | recording.stored_entry(leader, index, time_point).map_or(0, |_| leader.bit())
        };
        // The set of nodes that hold the entry only grows while this node leads, so a binary search finds
        // the first step at which they form a quorum.
        let config_adopted_at = recording
            .history(leader)
            .state_matches_since(last_time_point, |past_state| {
                (past_state.life, past_state.members) == (state.life, state.members)
            })
            .unwrap_or(0);
        let time_points: Vec<Moment> =
            self.step_end_time_points(leader).filter(|time_point| *time_point >= config_adopted_at).collect();
        let first_quorum_index = time_points.partition_point(|time_point| {
            !self.is_quorum(QuorumKind::Commit, state.members, replica_mask_at(*time_point))
        });
        let time_point = time_points.get(first_quorum_index).copied().unwrap_or(last_time_point);
        let text = format!(
            "{leader} leaves entry {index} from its term uncommitted, although a quorum ({}) has it from here on",
            format_nodes(replica_mask_at(time_point))
        );
        self.blame_step(leader, time_point, "§5.3", text);
    }

    /// Checks the replication from `leader` to each follower. For a follower that has not caught up,
    /// adds an explanation line with the leader's last AppendEntries and the follower's last ack.
    fn report_follower_progress(&mut self, leader: NodeId, last_time_point: Moment) {
        for peer in self.peers(leader, last_time_point) {
            let is_message = |record: &Record, sender: NodeId, receiver: NodeId, expected_kind: Kind| {
                let kind = sent_kind(record.what).map(|(kind, _)| kind);
                (record.node, record.peer, kind) == (sender, receiver, Some(expected_kind))
            };
            let records = || self.records(0, usize::MAX);
            let last_request =
                records().rfind(|(_, record)| is_message(record, leader, peer, Kind::AppendEntries));
            let reply =
                records().rfind(|(_, record)| is_message(record, peer, leader, Kind::AppendEntriesReply));
            let is_up = self.recording.state(peer, last_time_point).up;
            if is_up {
                self.explain_mismatched_ack(leader, peer, last_time_point);
                self.check_unacked_match_index(leader, peer);
                let answered_request =
                    reply.and_then(|(_, reply)| self.recording.trace().step_start(reply.step));
                let append = answered_request.and_then(|(pos, _)| self.append_received_at(pos));
                append.into_iter().for_each(|append_request| {
                    self.check_append_rules(&append_request);
                });
            } else {
                self.report_final_crash(peer);
            }
            let Some((pos, record)) = last_request else {
                let log_end = AtEnd(peer, State::LogEnd(self.recording.last_log_id(peer, last_time_point)));
                let peer_status =
                    if is_up { say!("{peer}'s log {}", log_end) } else { say!("{peer} is down") };
                let text = say!("{leader} has sent no AppendEntries to {peer}; {}", peer_status);
                self.add_step_line(Priority::STALLED_REPLICATION, leader, last_time_point, "§5.3", text);
                continue;
            };
            // A leader may stop sending to a follower that is down or has a backlog of unread messages, so
            // check only responsive followers.
            if is_up && self.backlogged_since(peer, last_time_point).is_none() {
                self.check_leader_skips_follower(leader, peer);
            }
            self.check_last_snapshot_send(leader, peer);
            // The row describes the step that sends the request, so a later reply does not belong in it.
            let earlier_reply = self
                .records(0, pos)
                .rfind(|(_, record)| is_message(record, peer, leader, Kind::AppendEntriesReply));
            let last_ack_clause = earlier_reply.map_or(String::new(), |(_, reply)| match reply.granted() {
                // A reply to a heartbeat may carry index 0, which acknowledges no entry.
                Some(true) if self.are_acks_observable() && reply.event().log_index() > 0 => {
                    format!(" and it last acked index {}", reply.event().log_index())
                }
                Some(_) | None => String::new(),
            });
            let acked_indexes = self.acked_indexes(
                leader,
                self.recording.state(leader, last_time_point).term,
                last_time_point,
            );
            if !is_up || self.has_blamed_step() {
                continue;
            }
            if acked_indexes.contains(&(peer, self.recording.state(leader, last_time_point).last_index)) {
                continue;
            }
            if reply.is_some_and(|(_, reply)| reply.granted() == Some(true))
                && self.check_only_heartbeats(leader, peer)
            {
                continue;
            }
            let step_pos = self.recording.trace().step_start(record.step).map_or(pos, |(pos, _)| pos);
            let (moment, message) = (self.recording.moment_before(step_pos), format_message(record));
            let text = if self.recording.state(peer, moment).up {
                let log_end = Meanwhile(peer, State::LogEnd(self.recording.last_log_id(peer, moment)));
                say!("{leader} sends its last {message} to {peer}; {peer}'s log {}{last_ack_clause}", log_end)
            } else {
                say!("{leader} sends its last {message} to {peer}, which is down")
            };
            self.add_line(Priority::STALLED_REPLICATION, pos, "§5.3", text);
        }
    }

    /// Checks for a leader that has sent no request to `peer` for longer than an election timeout, and blames the
    /// first heartbeat round that skipped the peer. A leader must retry until the follower replies (§5.3).
    fn check_leader_skips_follower(&mut self, leader: NodeId, peer: NodeId) {
        let (recording, last_time_point) = (self.recording, self.recording.moments().len() - 1);
        let is_to_peer =
            |record: &Record| (record.node, record.peer) == (leader, peer) && is_request_send(record);
        let leads_peer =
            |state: &NodeState| state.role == Role::Leader && state.members.all_nodes() & peer.bit() != 0;
        let Some(leads_since) = recording.history(leader).state_matches_since(last_time_point, leads_peer)
        else {
            return;
        };
        let last_send_pos =
            self.records(0, usize::MAX).rfind(|(_, record)| is_to_peer(record)).map(|(pos, _)| pos);
        let start_pos = recording.trace_len(leads_since.saturating_sub(1));
        let silent_since = last_send_pos.map_or(start_pos, |pos| start_pos.max(pos + 1));
        let is_heartbeat = |record: &Record| {
            let mut step_records = recording.trace().step_records(record.step);
            (record.node, record.what) == (leader, RecordKind::Interval)
                && step_records.any(|(_, record)| is_sent(record))
        };
        let Some((pos, _)) = self.records(silent_since, usize::MAX).find(|(_, record)| is_heartbeat(record))
        else {
            return;
        };
        if self.time_between(recording.moment_before(silent_since), last_time_point)
            <= recording.election_timeout_min()
        {
            return;
        }
        let text = if silent_since == start_pos {
            say!(
                "{leader} sends heartbeats to others, but no request to {peer} now or later, although {peer} is a member"
            )
        } else {
            let is_reply = |record: &Record| {
                (record.node, record.peer) == (leader, peer) && received_kind(record.what).is_some()
            };
            let records_since_reply =
                self.records(0, silent_since).rev().take_while(|(_, record)| !is_reply(record));
            let unanswered_clause = match records_since_reply.filter(|(_, record)| is_to_peer(record)).count()
            {
                0 | 1 => String::new(),
                unanswered_count => format!(" after {unanswered_count} unanswered messages"),
            };
            say!(
                "{leader} stops sending requests to {peer}{unanswered_clause}, but still sends heartbeats to others"
            )
        };
        self.blame_record(pos, "§5.3", text.stating(NeverSince(Act::SendsRequestTo(peer), pos)));
        self.add_message_loss_lines(
            self.undelivered_positions(leader.bit(), peer.bit(), pos).into_iter().collect(),
        );
        self.show_config_rollback(leader, pos);
    }

    /// Adds an explanation line for the last crash of a node that is still down at the end of the run.
    fn report_final_crash(&mut self, node: NodeId) {
        let is_crash = |record: &Record| record.node == node && record.what == RecordKind::Crashed;
        let last_crash = self.records(0, usize::MAX).rfind(|(_, record)| is_crash(record));
        if let Some((pos, _)) = last_crash.filter(|(pos, _)| !self.is_recovery_check_crash(*pos)) {
            self.add_line(
                Priority::PERMANENT_CRASH,
                pos,
                "",
                (
                    LineTopic::Crash,
                    say!("{node} crashes and never restarts")
                        .stating(NeverSince(Act::Record(RecordKind::Started), pos)),
                ),
            );
        }
    }
}

fn is_request_send(record: &Record) -> bool {
    is_sent(record) && record.what.message().is_some_and(|kind| !is_reply_kind(kind))
}
