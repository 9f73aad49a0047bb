//! Explains an unmet scenario expectation: finds the part of the run that failed the expectation,
//! and shows what happened during that time.
//!
//! An expectation is not a Raft rule, so these explanation lines blame no step.

use crate::recording::indexed_trace::{begins_step, is_sent};
use crate::recording::window::measure_behind;
use crate::recording::{ConditionHistory, Recording};
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::{format_admin_request, format_log_end, format_millis, format_ordinal};
use crate::why::liveness::outage::{describe_interference, describe_node_fault, describe_outage};
use crate::why::liveness::slow_request::SlowRequest;
use crate::why::liveness::traffic::{describe_activity, describe_traffic, is_about_traffic};
use crate::why::network::describe_partition;
use crate::why::priority::Priority;
use crate::why::window::{has_start, is_at_edge};
use std::cmp::Reverse;
use std::ops::Range;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::Quantifier;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::decoded::{LinkState, TraceEvent};
use whitewater_sim::trace::{DiskState, Record, RecordKind};
use whitewater_sim::verdict::ExpectationKind;

/// The maximum number of faults and elections that an explanation shows for one range of the trace.
const MAX_SHOWN_EVENTS: usize = 8;

/// The maximum number of nodes whose activity an explanation sums up.
const MAX_ACTIVE_NODES: usize = 3;

/// A range of the trace, as `(start position, end position)`.
type TraceRange = (usize, usize);

impl Explainer<'_> {
    pub(in crate::why) fn explain_unmet_expectations(&mut self) {
        let verdict = self.verdict;
        for unmet_expectation in verdict.unmet() {
            let kind = unmet_expectation.kind();
            let is_explained =
                if let Some(history) = self.recording.condition_history(&unmet_expectation.what) {
                    self.show_invariant_false_from_start(history) || self.show_unmet_condition(history)
                } else if let Some(period) =
                    self.recording.periods.actions.missed_deadline(&unmet_expectation.what)
                {
                    self.show_period(&period, || "the deadline counts from here".to_owned())
                } else if matches!(kind, ExpectationKind::LeaderWithin) {
                    has_start(self.recording) && self.show_late_first_election()
                } else {
                    measure_behind(kind).is_some_and(|measure| self.show_longest(measure))
                };
            // If the expected event never happened, there is no step to point at, so summarize the run instead.
            if !is_explained && self.lines.is_empty() {
                self.show_run_overview();
            }
            // A window has only a part of the messages.
            if let ExpectationKind::Percentile(measure) | ExpectationKind::CapacityBound(measure) = kind
                && is_about_traffic(measure)
                && self.recording.omitted.is_none()
            {
                let end_pos = self.measurement_end_pos();
                let text = describe_traffic(self.fields, &self.recording.trace().records()[..=end_pos]);
                self.add_line(Priority::UNMET_EXPECTATION, end_pos, "", (LineTopic::FinalState, text));
            }
        }
    }

    /// Returns the trace position up to which metrics and `sometimes` expectations are evaluated: where
    /// fault injection ends, or else the end of the trace.
    fn measurement_end_pos(&self) -> usize {
        self.recovery_phase_start().unwrap_or(self.recording.trace().records().len().saturating_sub(1))
    }

    fn show_run_overview(&mut self) {
        let end_pos = self.measurement_end_pos();
        self.show_events_in_range((0, end_pos));
        self.recovery_phase_start()
            .into_iter()
            .for_each(|recovery_start| self.add_recovery_start_line(recovery_start));
    }

    /// Shows that an `always` condition failed before any step could change it. Returns true if so.
    fn show_invariant_false_from_start(&mut self, history: &ConditionHistory) -> bool {
        let first_true_time =
            history.truth_changes.first().map(|(frame, _)| self.recording.frames()[*frame].time);
        let applies = history.quantifier == Quantifier::Always
            && first_true_time != Some(0)
            && has_start(self.recording);
        if applies {
            let text = format!("`{}` is false from the start", history.condition);
            self.add_line(Priority::UNMET_EXPECTATION, 0, "", (LineTopic::ExpectationOutcome, text));
        }
        applies
    }

    /// Shows the step or scenario action at which an expectation failed: the first one that made a
    /// `never` condition true or an `always` condition false, or the last one that made any other condition false.
    /// Returns true if anything was shown.
    fn show_unmet_condition(&mut self, history: &ConditionHistory) -> bool {
        let ConditionHistory { quantifier, condition, truth_changes: value_changes, .. } = history;
        let recovery_start = self.recovery_phase_start();
        let expects_never = *quantifier == Quantifier::Never;
        let expects_finally = *quantifier == Quantifier::Finally;
        let is_invariant = expects_never || *quantifier == Quantifier::Always;
        let records = self.recording.trace().records();
        let end_pos = if *quantifier == Quantifier::Eventually {
            let settled_at = self.recording.periods.actions.settled_at;
            settled_at.map(|time| records.partition_point(|record| record.time <= time))
        } else {
            recovery_start.filter(|_| !expects_finally)
        };
        let end_pos = end_pos.unwrap_or(records.len());
        let mut changes_to_failing = value_changes.iter().filter(|(frame, condition_holds)| {
            *condition_holds == expects_never
                && (expects_never || self.recording.trace_len(*frame) <= end_pos)
        });
        let Some(&(frame, _)) =
            (if is_invariant { changes_to_failing.next() } else { changes_to_failing.next_back() })
        else {
            if !expects_never {
                self.show_condition_not_reached(history, end_pos);
            }
            if expects_finally {
                self.show_recovery_check_crashes();
            }
            return !expects_never;
        };
        let (from_pos, to_pos) =
            (self.recording.trace_len(frame.saturating_sub(1)), self.recording.trace_len(frame));
        let mut text = format!("`{condition}` becomes {expects_never}");
        if let Some(recovery_start) = recovery_start
            .filter(|start| *start < to_pos && (expects_finally || *quantifier == Quantifier::Eventually))
        {
            let last_fault_frame = self.recording.frame_before(recovery_start);
            if value_changes
                .iter()
                .rfind(|(frame, _)| *frame <= last_fault_frame)
                .is_some_and(|(_, condition_holds)| *condition_holds)
            {
                text += "; it was true when fault injection ended";
            }
            self.add_recovery_start_line(recovery_start);
            if expects_finally {
                self.show_recovery_check_crashes();
            }
        }
        self.show_faults_and_elections(Priority::EVENT_AT_FAILED_EXPECTATION, (from_pos, to_pos));
        self.show_faults_and_elections(Priority::EVENT_BEFORE_FAILING_PERIOD, (0, from_pos));
        self.check_lost_transfers(0, to_pos);
        if !is_invariant {
            self.show_faults_and_elections(Priority::EVENT_IN_FAILING_PERIOD, (to_pos, end_pos));
        }
        let event = self.recording.frames()[frame]
            .ended
            .and_then(|(step, _)| self.recording.trace().step_start(step));
        if let Some((_, event)) = event {
            self.add_causal_chain_lines(event.step);
        }
        self.add_line(
            Priority::UNMET_EXPECTATION,
            event.map_or(to_pos.saturating_sub(1), |(pos, _)| pos),
            "",
            (LineTopic::ExpectationOutcome, text),
        );
        true
    }

    /// Shows that a condition did not become true in time, judging by the trace before `end_pos`.
    fn show_condition_not_reached(&mut self, history: &ConditionHistory, end_pos: usize) {
        self.show_run_overview();
        let times = if self.recording.omitted.is_some() { "recorded time" } else { "time so far" };
        let text = format!("`{}` was not true at any {times}", history.condition);
        self.add_line(
            Priority::UNMET_EXPECTATION,
            end_pos.saturating_sub(1),
            "",
            (LineTopic::FinalState, text),
        );
    }

    fn show_late_first_election(&mut self) -> bool {
        let first_election =
            self.records(0, usize::MAX).find(|(_, record)| record.what == RecordKind::Became(Role::Leader));
        let end_pos = first_election.map_or(self.measurement_end_pos(), |(pos, _)| pos);
        self.show_events_in_range((0, end_pos));
        self.show_candidacies((0, end_pos + 1));
        first_election.is_some()
    }

    /// Shows the longest sample of a measure, as the simulator took it. Returns false if there is none.
    fn show_longest(&mut self, measure: Measure) -> bool {
        let recording = self.recording;
        let Some(period) = recording.periods.longest.get(&measure) else { return false };
        let length = format_millis(period.end - period.start);
        let is_of_clients = matches!(
            measure,
            Measure::Unavailability
                | Measure::LongestOutage
                | Measure::CommitLatency
                | Measure::UnansweredRequests
        );
        let request = SlowRequest::during(recording, period).filter(|_| is_of_clients);
        let name = request.as_ref().map(|request| format!(", {}", request.describe(self.verdict)));
        let name = name.unwrap_or_default();
        let is_shown = self.show_period(period, || match measure {
            Measure::Unavailability | Measure::LongestOutage | Measure::Throughput => {
                format!(
                    "from here on, a client waits and no write is acknowledged for {length}: {}",
                    describe_outage(recording, period)
                )
            }
            Measure::CommitLatency => format!(
                "a client sends the slowest request{name}, and waits {length}: {}",
                describe_outage(recording, period)
            ),
            Measure::UnansweredRequests
                if request.as_ref().is_some_and(SlowRequest::was_refused_for_good) =>
            {
                format!("a client sends a request{name}, which is refused and not sent again")
            }
            Measure::UnansweredRequests => format!(
                "a client sends a request that gets no result in time{name}, and waits {length}: {}",
                describe_outage(recording, period)
            ),
            Measure::ApplyLag => {
                let node = last_to_apply(recording, period.end);
                format!("from here on, {node} has not applied an entry that another node has, for {length}")
            }
            Measure::ChangeTime => format!("the slowest membership change begins here, and takes {length}"),
            Measure::ElectionTime | Measure::FailoverTime | Measure::ReplacementTime => {
                format!("the longest wait for a new leader begins here, and takes {length}")
            }
            Measure::FailedTransfers => "the first transfer that fails begins here".to_owned(),
            Measure::Downtime
            | Measure::LeaderChanges
            | Measure::Terms
            | Measure::MessagesPerRequest
            | Measure::TransferTime
            | Measure::CatchUpTime
            | Measure::LinkBytes
            | Measure::LinkQueue => {
                format!("the longest {} begins here, and is {length}", measure.name().replace('_', " "))
            }
        });
        if is_shown {
            if let Some((pos, text)) = request.and_then(|request| request.describe_last_arrival()) {
                self.add_line(Priority::EVENT_AT_FAILED_EXPECTATION, pos, "", text);
            }
            self.show_activity(period);
        }
        is_shown
    }

    /// Sums up what the busiest nodes did in a period, and shows its snapshots.
    fn show_activity(&mut self, period: &Range<Nanos>) {
        let records = self.recording.trace().records();
        let start = records.partition_point(|record| record.time < period.start);
        let during = &records[start..records.partition_point(|record| record.time < period.end)];
        let is_snapshot =
            |record: &Record| is_sent(record) && record.what.message() == Some(Kind::InstallSnapshot);
        if let Some(offset) = during.iter().position(is_snapshot) {
            let Record { node, peer, .. } = during[offset];
            let text = format!("{node} begins to send {peer} a snapshot");
            self.add_line(Priority::CLUSTER_STATE, start + offset, "", text);
        }
        if let Some(offset) = during.iter().rposition(|record| record.what == RecordKind::WroteSnapshot) {
            let text = format!("{} writes a snapshot at index {}", during[offset].node, during[offset].a);
            self.add_line(Priority::CLUSTER_STATE, start + offset, "", text);
        }
        let mut nodes = Vec::from_iter(self.node_ids());
        nodes.sort_by_cached_key(|node| Reverse(during.iter().filter(|record| record.node == *node).count()));
        for node in nodes.into_iter().take(MAX_ACTIVE_NODES) {
            let last_step = during.iter().rposition(|record| record.node == node && begins_step(record.what));
            if let Some((offset, text)) = last_step.zip(describe_activity(self.fields, during, node)) {
                self.add_line(Priority::CLUSTER_STATE, start + offset, "", text);
            }
        }
    }

    /// Shows what happened in a period, below a line that describes it. Returns false if its start is not recorded.
    fn show_period(&mut self, period: &Range<Nanos>, describe: impl FnOnce() -> String) -> bool {
        if self.recording.omitted.as_ref().is_some_and(|omitted| !omitted.times.contains(&period.start)) {
            return false;
        }
        let (records, end_pos) = (self.recording.trace().records(), self.measurement_end_pos());
        let position = |time| records.partition_point(|record| record.time < time).min(end_pos);
        let range = (position(period.start), position(period.end));
        self.add_line(Priority::UNMET_EXPECTATION, range.0, "", (LineTopic::ExpectationOutcome, describe()));
        self.show_events_in_range(range);
        self.show_candidacies((range.0, range.1 + 1));
        let faults = self.recording.periods.faults.iter();
        for fault in faults.filter(|fault| fault.start < period.end && fault.end > period.start) {
            let pos = position(fault.start);
            // A window has no row for the start of an earlier fault.
            if is_at_edge(self.recording, pos) {
                if let Some(text) = describe_node_fault(fault)
                    .or_else(|| describe_interference(fault, self.recording.nodes()))
                {
                    let text = format!("since {}, {text}", format_millis(fault.start));
                    self.add_line(Priority::EVENT_AT_FAILED_EXPECTATION, range.0, "", text);
                }
            } else if let Some(text) = describe_interference(fault, self.recording.nodes()) {
                self.add_line(Priority::EVENT_AT_FAILED_EXPECTATION, pos, "", text);
            }
        }
        true
    }

    /// Shows the faults and elections in a range of the trace, including faults that were already
    /// active, and the cluster state at the end of the range.
    fn show_events_in_range(&mut self, (from_pos, to_pos): TraceRange) {
        let (recording, first_frame, last_frame) =
            (self.recording, self.recording.frame_before(from_pos), self.recording.frame_before(to_pos));
        for (pos, partition) in
            LinkState::after_records(&recording.trace().records()[..from_pos]).partitions()
        {
            self.add_line(Priority::EVENT_IN_FAILING_PERIOD, pos, "", describe_partition(partition));
        }
        self.show_faults_and_elections(Priority::EVENT_IN_FAILING_PERIOD, (from_pos, to_pos + 1));
        self.check_lost_transfers(from_pos, to_pos);
        for node in self.node_ids() {
            self.add_node_outage_line(node, first_frame);
            self.add_disk_stall_line(node, from_pos);
            self.report_inbox_backlog(node, last_frame);
        }
        let leaders = self.leaders_at(last_frame);
        if leaders.is_empty() {
            self.show_candidacies((from_pos, to_pos));
        }
        for (leader, term) in leaders {
            let Some(frame) = self.step_end_frames(leader).rev().find(|frame| *frame <= last_frame) else {
                continue;
            };
            let (log_end_text, commit_index) = (
                format_log_end(recording.last_log_id(leader, frame)),
                recording.state(leader, frame).commit_index,
            );
            let text = format!(
                "{leader} is leader of term {term}; its log {log_end_text}, commitIndex is {commit_index}"
            );
            self.add_step_line(Priority::CLUSTER_STATE, leader, frame, "", text);
            self.peers(leader, last_frame)
                .for_each(|peer| self.report_slow_follower(leader, peer, first_frame, last_frame));
        }
    }

    /// For each node, shows the last time that the node became candidate in a range of the trace, with
    /// the number of attempts.
    fn show_candidacies(&mut self, (from_pos, to_pos): TraceRange) {
        for node in self.node_ids() {
            let is_candidacy =
                |record: &Record| record.node == node && record.what == RecordKind::Became(Role::Candidate);
            let candidacies = self.records(from_pos, to_pos).filter(|(_, record)| is_candidacy(record));
            let Some((earlier_attempts, (pos, record))) = candidacies.enumerate().last() else { continue };
            let attempt_clause = if earlier_attempts == 0 {
                String::new()
            } else {
                format!(", its {} attempt", format_ordinal(earlier_attempts as u32 + 1))
            };
            let text = format!("{node} becomes candidate in term {}{attempt_clause}", record.term);
            self.add_line(Priority::EVENT_IN_FAILING_PERIOD, pos, "§5.2", (LineTopic::Vote, text));
        }
    }

    /// Shows the most recent faults, restarts, admin requests and newly elected leaders in a range of
    /// the trace.
    fn show_faults_and_elections(&mut self, priority: Priority, (from_pos, to_pos): TraceRange) {
        let mut shown_count = 0;
        for (pos, record) in self.records(from_pos, to_pos).rev() {
            let node = record.node;
            match (record.what, record.event()) {
                (RecordKind::Crashed, _) => self.add_crash_line(priority, pos, None),
                (RecordKind::Paused, _) => self.add_pause_line(pos),
                (RecordKind::Started, _) if record.time > 0 => {
                    self.add_line(priority, pos, "", (LineTopic::StepStart, self.describe_startup(pos)));
                }
                (RecordKind::Became(Role::Leader), _) => {
                    let text = format!("{node} becomes leader of term {}", record.term);
                    self.add_line(priority, pos, "§5.2", (LineTopic::Election, text));
                }
                (RecordKind::Disk(DiskState::Stalled), _) => {
                    self.add_fault_line(pos, format!("{node}'s disk stalls"))
                }
                (RecordKind::Disk(DiskState::Full), _) => {
                    self.add_fault_line(pos, format!("{node}'s disk is full"))
                }
                (RecordKind::Disk(DiskState::Failing), _) => {
                    self.add_fault_line(pos, format!("{node}'s disk starts failing"))
                }
                (RecordKind::Disk(DiskState::Wiped), _) => {
                    self.add_fault_line(pos, format!("{node}'s disk is {}", self.describe_disk_loss(pos)))
                }
                (_, TraceEvent::Partitioned { partition }) => {
                    self.add_line(priority, pos, "", describe_partition(partition))
                }
                (_, TraceEvent::Healed { remaining: 0, .. }) => {
                    self.add_line(priority, pos, "", "the network heals".to_owned());
                }
                (_, TraceEvent::TransferAsked { .. } | TraceEvent::ChangeAsked { .. }) => {
                    let text = format!("{node} is {}", format_admin_request(record).unwrap_or_default());
                    self.add_line(priority, pos, "", (LineTopic::StepStart, text));
                }
                _ => continue,
            }
            shown_count += 1;
            if shown_count == MAX_SHOWN_EVENTS {
                return;
            }
        }
    }
}

/// The running member that has applied least just before `time`.
fn last_to_apply(recording: &Recording, time: Nanos) -> NodeId {
    let frame = recording.frames().partition_point(|frame| frame.time < time).saturating_sub(1);
    let state = |node: &NodeId| recording.state(*node, frame);
    let newest =
        recording.node_ids().max_by_key(|node| state(node).last_applied).expect("a cluster has a node");
    let members = nodes_in_mask(state(&newest).members.all_nodes());
    members.filter(|node| state(node).up).min_by_key(|node| state(node).last_applied).unwrap_or(newest)
}
