//! Explains why a cluster makes no progress (§5.6): faults that last until the end, why no leader is elected, and why a
//! leader cannot commit.

use crate::recording::FrameIndex;
use crate::recording::indexed_trace::{is_positive_reply, is_receipt_of, received_kind, sent_kind};
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::facts::Fact::{After, AtEnd, Meanwhile, NeverSince};
use crate::why::facts::{Act, State, say};
use crate::why::format::{format_millis, format_nodes, join_list};
use crate::why::liveness::chain::{Chain, Detail, MissingLink};
use crate::why::liveness::duration::STALL_ELECTION_TIMEOUTS;
use crate::why::liveness::late_replies::{lateness, timeout_clause};
use crate::why::priority::Priority;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::finding::{OTHER_TIMEOUT_REMEDY, Stall};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::decoded::{LinkState, TraceEvent};
use whitewater_sim::trace::{DiskState, Record, RecordKind};
use whitewater_sim::verdict::RecoveryOutcome;

impl Explainer<'_> {
    /// Shows what was observed since the faults ended, and then looks for steps that broke a rule.
    pub(in crate::why) fn explain_stall(&mut self) {
        let last_frame = self.recording.frames().len().saturating_sub(1);
        let since_pos = self.recovery_phase_start().unwrap_or(0);
        self.report_lasting_faults(since_pos, last_frame);
        self.node_ids().for_each(|node| _ = self.check_configuration(node, last_frame));
        if let Some(stall) =
            self.verdict.stalled.as_ref().filter(|stall| stall.stall() != Some(Stall::Recovery))
        {
            self.failing_nodes |= stall.at.node.bit();
        }
        if self.check_stuck_request(last_frame) {
            return;
        }
        let stall_start_pos = self.last_recovery_check_crash().unwrap_or(since_pos);
        let election_start_pos =
            stall_start_pos.max(self.stable_leader_election_pos(last_frame).unwrap_or(0));
        let deposers = self.report_leaders(stall_start_pos).filter(|_| election_start_pos == stall_start_pos);
        let candidates = deposers.unwrap_or(u64::MAX);
        // A step that does something wrong comes before the steps that are missing because of it.
        self.check_elections(election_start_pos, candidates);
        for node in self.node_ids() {
            self.check_ignored_term(node, last_frame);
            self.check_skipped_applies_at_end(node, last_frame);
            self.report_inbox_backlog(node, last_frame);
        }
        self.check_append_rejections(stall_start_pos);
        for (leader, _) in self.leaders_at(last_frame) {
            self.check_followers(leader, last_frame);
            self.check_transfer_timeout(leader);
        }
        // A fault that rules out recovery explains any missing link.
        let is_explained = self.has_blamed_step() || self.verdict.settling == RecoveryOutcome::Impossible;
        match (!is_explained).then(|| Chain::new(self, since_pos).first_missing_link()).flatten() {
            Some(link) => self.show_missing_link(link),
            None => self.report_candidacies(election_start_pos, candidates),
        }
        for node in self.node_ids() {
            if self.is_healthy_at_end(node) && !self.has_blamed_step() {
                self.check_endless_snapshot(node, since_pos);
            }
        }
        self.report_members(stall_start_pos, last_frame);
        for (leader, term) in self.leaders_at(last_frame) {
            self.explain_stalled_leader(leader, term, stall_start_pos, last_frame);
            self.report_stuck_nodes(leader, since_pos, last_frame);
        }
    }

    /// Looks for a step from `since_pos` on that keeps a leader from replicating or committing. Returns true if it blames one.
    pub(super) fn check_replication_rules(&mut self, since_pos: usize) -> bool {
        let earlier_lines = self.lines.clone();
        self.check_append_rejections(since_pos);
        if !self.has_blamed_step()
            && let Some(link) = Chain::new(self, since_pos).first_missing_link()
        {
            self.show_missing_link(link);
        }
        // Rejections and late replies are normal on a full link.
        if !self.has_blamed_step() {
            self.lines = earlier_lines;
        }
        self.has_blamed_step()
    }

    fn show_missing_link(&mut self, MissingLink { pos, section, topic, text, detail }: MissingLink) {
        let node = self.record_at(pos).node;
        match detail {
            Detail::None => {}
            Detail::IgnoredReply => {
                if let Some(clause) = timeout_clause(self.recording, pos) {
                    let text = say!("{}; but {clause}", text);
                    return self.add_line(Priority::UNATTRIBUTED_VIOLATION, pos, section, (topic, text));
                }
            }
            Detail::Unattributed => {
                return self.add_line(Priority::UNATTRIBUTED_VIOLATION, pos, section, (topic, text));
            }
            Detail::Vote(decision) => return self.blame_response(pos, section, &decision, (topic, text)),
            Detail::AbandonedPeer(peer) => {
                self.add_message_loss_lines(
                    self.undelivered_positions(node.bit(), peer.bit(), pos).into_iter().collect(),
                );
                self.show_config_rollback(node, pos);
            }
            Detail::Earlier(pos, text) => self.add_line(Priority::MISSING_LINK_CONTEXT, pos, "", text),
        }
        self.blame_record(pos, section, (topic, text));
    }

    /// Shows the end of fault injection, the crashes of the recovery check, and the faults that remain.
    fn report_lasting_faults(&mut self, since_pos: usize, last_frame: FrameIndex) {
        self.recovery_phase_start().into_iter().for_each(|start_pos| self.add_recovery_start_line(start_pos));
        self.show_recovery_check_crashes();
        self.node_ids().for_each(|node| self.report_permanent_faults(node, last_frame));
        self.recovery_phase_start().into_iter().for_each(|start_pos| self.report_lasting_drops(start_pos));
        self.node_ids().for_each(|node| self.report_halt(node, since_pos, last_frame));
    }

    fn explain_stalled_leader(
        &mut self,
        leader: NodeId,
        term: Term,
        since_pos: usize,
        last_frame: FrameIndex,
    ) {
        let recording = self.recording;
        let text = say!(
            "{leader} is still {} of term {}; its log {}, commitIndex is {}",
            AtEnd(leader, State::Role(Role::Leader)),
            AtEnd(leader, State::Term(term)),
            AtEnd(leader, State::LogEnd(recording.last_log_id(leader, last_frame))),
            AtEnd(leader, State::CommitIndex(recording.state(leader, last_frame).commit_index))
        );
        self.add_step_line(
            Priority::STALLED_LEADER,
            leader,
            last_frame,
            "§5.3",
            (LineTopic::FinalState, text),
        );
        if self.has_blamed_step() {
            return;
        }
        for peer in self.peers(leader, last_frame) {
            if !recording.state(peer, last_frame).up {
                self.report_final_crash(peer);
            } else {
                self.show_last_append(leader, peer, last_frame);
                self.report_slow_follower(leader, peer, recording.frame_before(since_pos), last_frame);
            }
        }
    }

    /// Returns the trace position of the last election, if the winner is still leader and has been for
    /// many election timeouts. Elections before that position cannot be the cause of the stall.
    fn stable_leader_election_pos(&self, last_frame: FrameIndex) -> Option<usize> {
        let (pos, election_record) = self
            .records(0, usize::MAX)
            .rfind(|(_, record)| record.what == RecordKind::Became(Role::Leader))?;
        let has_led_long_enough = self.time_between(self.recording.frame_after(pos), last_frame)
            > STALL_ELECTION_TIMEOUTS * self.recording.election_timeout_min();
        (has_led_long_enough
            && self.leaders_at(last_frame).contains(&(election_record.node, election_record.term.into())))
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
            let target = request.peer;
            let elapsed = format_millis(transfer_duration);
            let text =
                format!("{leader} still rejects requests {elapsed} into its leadership transfer to {target}");
            self.add_line(Priority::ENDLESS_LEADER_TRANSFER, pos, "thesis §3.10", text);
            if let Some(timer_pos) = self.timer_after_deadline_pos(start_pos, pos) {
                let text = format!(
                    "{leader} does not abort the transfer to {target} when its timer fires {} after the request; \
                     the scenario's max election timeout is {}; {OTHER_TIMEOUT_REMEDY}",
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
    fn report_permanent_faults(&mut self, node: NodeId, last_frame: FrameIndex) {
        let Some(faults) =
            self.recording.final_faults(node).filter(|_| self.recording.state(node, last_frame).up)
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
        let mut links_by_filter: BTreeMap<String, BTreeSet<(NodeId, NodeId)>> = BTreeMap::new();
        for (_, record) in drops() {
            let messages = self.describe_filtered_messages(record);
            links_by_filter.entry(messages).or_default().insert((record.node, record.peer));
        }
        let parts = links_by_filter.into_iter().map(|(messages, links)| {
            let by_sender = Vec::from_iter(links);
            let by_sender = by_sender
                .chunk_by(|a, b| a.0 == b.0)
                .map(|links| format!("from {} to {}", links[0].0, join_list(links.iter().map(|(_, to)| to))));
            format!("{messages} {}", Vec::from_iter(by_sender).join(", "))
        });
        let text = format!("the scenario keeps dropping {}", Vec::from_iter(parts).join("; "));
        self.add_line(Priority::PERMANENT_FAULT, first_pos, "", text);
    }

    /// Adds an explanation line if `node` halted itself after fault injection ended and is still down
    /// at the end of the run.
    fn report_halt(&mut self, node: NodeId, since_pos: usize, last_frame: FrameIndex) {
        let is_halt = |record: &Record| record.node == node && record.what == RecordKind::Halted;
        let halt_record = self.records(since_pos, usize::MAX).rfind(|(_, record)| is_halt(record));
        if let Some((pos, _)) = halt_record.filter(|_| !self.recording.state(node, last_frame).up) {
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
    fn check_ignored_term(&mut self, node: NodeId, last_frame: FrameIndex) {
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
        // A node that has lost its disk may stay out of the cluster.
        if recording.state(node, last_frame).last_index == 0
            && self.first_record_pos(node, RecordKind::Disk(DiskState::Wiped), 0, usize::MAX).is_some()
        {
            return;
        }
        // A PreVoteReply may echo the proposed term of the PreVote. No node has entered that term, so the
        // receiver need not adopt it.
        let is_pre_vote_term = |pos: usize, event: &Record| {
            is_receipt_of(event, "PreVoteReply")
                && (is_positive_reply(event)
                    || recording.trace().send_pos(pos).is_some_and(|send_pos| {
                        let send_frame = recording.step_end(self.record_at(send_pos).step, event.peer);
                        recording.state(event.peer, send_frame).term < Term::from(event.term)
                    }))
        };
        let ignores_term = |frame: &FrameIndex| {
            let Some((pos, event)) = recording.step_event(node, *frame) else { return false };
            received_kind(event.what).is_some_and(must_update_term)
                && recording.state(node, *frame).up
                && highest_term < Term::from(event.term)
                && !is_pre_vote_term(pos, event)
        };
        let mut steps = (0..=last_frame)
            .rev()
            .filter(ignores_term)
            .filter_map(|frame| Some((frame, recording.step_event(node, frame)?)))
            .peekable();
        let Some(&last_step) = steps.peek() else { return };
        let (frame, (pos, event)) =
            steps.find(|(_, (pos, _))| lateness(recording, *pos).is_none()).unwrap_or(last_step);
        let state = recording.state(node, frame);
        let text = say!(
            "{node} remains {} in term {}{}",
            After(State::Role(state.role)),
            After(State::Term(state.term)),
            self.fields.format_trigger(event)
        );
        match timeout_clause(recording, pos) {
            Some(clause) => {
                self.add_line(Priority::UNATTRIBUTED_VIOLATION, pos, "§5.1", say!("{}; {clause}", text));
            }
            None => self.blame_step(node, frame, "§5.1", text),
        }
    }

    /// Returns true if a node might be waiting for an implementation-specific timer, other than its
    /// election and interval timers. The recording shows such a timer only when it fires. So one may be
    /// pending if any such timer fired in the run, or if the run ended less than an election timeout
    /// after `since_frame`.
    pub(in crate::why) fn may_await_custom_timer(&self, since_frame: FrameIndex) -> bool {
        let frames = self.recording.frames();
        let remaining_time = frames
            .last()
            .zip(frames.get(since_frame))
            .map_or(0, |(last_frame_info, since_frame_info)| last_frame_info.time - since_frame_info.time);
        let is_custom_timer =
            |record: &Record| matches!(record.event(), TraceEvent::Interval { timer: Some(_) });
        remaining_time < self.recording.election_timeout_min()
            || self.records(0, usize::MAX).any(|(_, record)| is_custom_timer(record))
    }

    /// Checks the last exchange of entries or a snapshot between `leader` and each follower.
    fn check_followers(&mut self, leader: NodeId, last_frame: FrameIndex) {
        for peer in self.peers(leader, last_frame) {
            if self.recording.state(peer, last_frame).up {
                self.explain_mismatched_ack(leader, peer, last_frame);
                self.check_unacked_match_index(leader, peer);
                if let Some((_, reply)) = self.last_send((peer, leader), Kind::AppendEntriesReply, usize::MAX)
                    && let Some((pos, _)) = self.recording.trace().step_start(reply.step)
                    && let Some(append) = self.append_received_at(pos)
                {
                    self.check_append_rules(&append);
                }
            }
            self.check_last_snapshot_send(leader, peer);
        }
    }

    fn last_send(&self, link: (NodeId, NodeId), kind: Kind, end_pos: usize) -> Option<(usize, Record)> {
        let is_send = |record: &Record| {
            (record.node, record.peer) == link && sent_kind(record.what).is_some_and(|(sent, _)| sent == kind)
        };
        self.records(0, end_pos).rfind(|(_, record)| is_send(record)).map(|(pos, record)| (pos, *record))
    }

    /// Shows the leader's last AppendEntries to a follower that has not caught up, and the follower's last ack.
    fn show_last_append(&mut self, leader: NodeId, peer: NodeId, last_frame: FrameIndex) {
        let Some((pos, record)) = self.last_send((leader, peer), Kind::AppendEntries, usize::MAX) else {
            let log_end = AtEnd(peer, State::LogEnd(self.recording.last_log_id(peer, last_frame)));
            let text = say!("{leader} has sent no AppendEntries to {peer}; {peer}'s log {}", log_end);
            return self.add_step_line(Priority::STALLED_REPLICATION, leader, last_frame, "§5.3", text);
        };
        let state = self.recording.state(leader, last_frame);
        if self.acked_indexes(leader, state.term, last_frame).contains(&(peer, state.last_index)) {
            return;
        }
        // The row describes the step that sends the request, so a later reply does not belong in it.
        let earlier_reply = self.last_send((peer, leader), Kind::AppendEntriesReply, pos);
        let last_ack = earlier_reply.filter(|(_, reply)| reply.granted() == Some(true));
        let last_ack_clause = match last_ack.and_then(|(_, ack)| self.fields.read(&ack).last_index()) {
            // A reply to a heartbeat may carry index 0, which acknowledges no entry.
            Some(index @ 1..) if self.are_acks_observable() => format!(" and it last acked index {index}"),
            Some(_) | None => String::new(),
        };
        let step_pos = self.recording.trace().step_start(record.step).map_or(pos, |(pos, _)| pos);
        let frame = self.recording.frame_before(step_pos);
        let message = self.fields.format_message(&record);
        let text = if self.recording.state(peer, frame).up {
            let log_end = Meanwhile(peer, State::LogEnd(self.recording.last_log_id(peer, frame)));
            say!("{leader} sends its last {message} to {peer}; {peer}'s log {}{last_ack_clause}", log_end)
        } else {
            say!("{leader} sends its last {message} to {peer}, which is down")
        };
        self.add_line(Priority::STALLED_REPLICATION, pos, "§5.3", text);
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
