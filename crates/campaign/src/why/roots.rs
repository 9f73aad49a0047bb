//! Chooses where an explanation starts: at the contradictory events that the checker reported for a
//! violation.

use crate::recording::FrameIndex;
use crate::recording::indexed_trace::is_sent;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::{format_admin_request, format_entry_with_command};
use crate::why::priority::Priority;
use crate::why::window::has_start;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::statement::{Effect, Evidence, Statement};
use whitewater_check::types::{Command, Entry, Index, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::{Outcome, RecoveryOutcome};

/// If a step has no more specific explanation, the explanation shows at most this many of the
/// messages that led to the step.
const MAX_CAUSAL_MESSAGES: usize = 2;

impl Explainer<'_> {
    /// Starts the explanation at the run's first violation. If there is no violation, starts at the
    /// liveness stall or the unmet expectations.
    pub(super) fn explain_primary_failure(&mut self) {
        if self.recording.frames().is_empty() {
            return;
        }
        let verdict = self.verdict;
        match verdict.violations().next() {
            Some(violation) => self.explain_violation(violation),
            // The scenario or the user has accepted the stall, so it is not what fails the run.
            None if verdict.settling == RecoveryOutcome::Stalled
                && verdict.outcome() == Outcome::Unmet
                && verdict.unexpected_stall().is_none() =>
            {
                self.explain_unmet_expectations();
            }
            None if verdict.stalled.is_some() => self.explain_stall(),
            // The check went on after its excuse, so the final state is not the one in which the expectation was missed.
            None if verdict.outcome() == Outcome::Unmet
                && verdict.settling == RecoveryOutcome::Impossible
                && self.last_recovery_check_crash().is_some() =>
            {
                self.explain_unmet_expectations();
            }
            None if verdict.outcome() == Outcome::Unmet => {
                if verdict.settling != RecoveryOutcome::Settled {
                    self.explain_stall();
                }
                // If the search for the cause of the stall found a step that broke a Raft rule, that step also
                // explains the scenario's unmet expectations, so add nothing more.
                if !self.has_blamed_step() {
                    self.explain_unmet_expectations();
                }
            }
            None => {}
        }
    }

    /// Completes the explanation once all queued events have been explained. Adds the protocol
    /// invariant violations that no line mentions yet. If the explanation still has fewer than two
    /// lines, adds the messages that led to the violating step.
    pub(super) fn finish_explanation(&mut self) {
        if self.recording.frames().is_empty() {
            return;
        }
        let verdict = self.verdict;
        let first_violation = verdict.violations().next();
        let end_time = first_violation.map_or(u64::MAX, |violation| violation.at.time);
        for violation in verdict
            .invariant_violations
            .iter()
            .map(|violation| &violation.finding)
            .filter(|violation| violation.at.time <= end_time)
        {
            self.explain_invariant(violation, first_violation == Some(violation));
        }
        self.run_explain_tasks();
        // The entry that holds a configuration is usually much older than a window.
        if has_start(self.recording) {
            self.check_configurations();
        }
        self.blame_first_mismatched_ack();
        let lacks_lines = self.lines.len() < 2;
        self.failing_nodes |= first_violation.map_or(0, |violation| violation.at.node.bit());
        if first_violation.is_some() || verdict.stalled.is_some() {
            self.show_last_writes(
                self.recording.trace().records().partition_point(|record| record.time <= end_time),
            );
        }
        // The stacks are from the end of the run, which can be long after a violation.
        if first_violation.is_none() {
            self.show_stacks();
            if verdict.outcome() != Outcome::Held && !self.has_blamed_step() {
                self.show_departures();
            }
            if let Some(stall) = verdict.unexpected_stall() {
                self.advise_longer_deadline(stall);
            }
        }
        if let Some(first_violation) =
            first_violation.filter(|_| self.lines.len() < 2 || lacks_lines && !self.has_blamed_step())
        {
            self.explain_failing_step(first_violation);
        }
    }

    /// Shows what the failing nodes last did to their disks before trace position `end_pos`.
    fn show_last_writes(&mut self, end_pos: usize) {
        self.check_snapshot_writes(end_pos);
        for node in nodes_in_mask(self.failing_nodes) {
            self.show_last_snapshot_write(node, end_pos);
            self.show_last_interrupted_step(node, end_pos);
            self.show_config_rollback(node, end_pos);
        }
    }

    fn explain_violation(&mut self, violation: &Finding) {
        if self.explain_raft_feature_violation(violation) {
            return;
        }
        let evidence = self.recording.evidence(violation.property);
        match violation.property {
            Property::LeaderCompleteness => self.explain_leader_completeness(evidence),
            Property::StateMachineSafety => self.explain_state_machine_safety(evidence),
            Property::LogMatching => self.explain_log_matching(evidence),
            Property::AcknowledgedMeansKept | Property::CommitDurability => {
                self.explain_non_durable_commit(violation, evidence)
            }
            Property::Linearizability | Property::LogOrder => self.explain_client_responses(evidence),
            Property::ExactlyOnce => self.explain_exactly_once(evidence),
            Property::OneVoteATerm | Property::PersistBeforeSend | Property::TermsGoUp => {
                self.explain_hard_state_violation(violation, evidence)
            }
            Property::Monotonicity => self.check_index_regression(
                violation.at.node,
                self.recording.step_end(violation.at.step, violation.at.node),
            ),
            Property::ElectionSafety
            | Property::ElectedByAQuorum
            | Property::LeaderAppendOnly
            | Property::CommittedByTheRule => {
                evidence.iter().for_each(|evidence_item| self.enqueue_task_for_evidence(evidence_item))
            }
            Property::FreshReads => {
                self.explain_client_responses(evidence);
                evidence.iter().for_each(|evidence_item| self.enqueue_task_for_evidence(evidence_item));
            }
            Property::PreVoteChangesNothing
            | Property::PreVoteByTheRule
            | Property::TransferByTheRule
            | Property::StaysWithLeader
            | Property::OneChangeAtATime
            | Property::ChangeAfterOwnCommit
            | Property::OnlyVotersLead
            | Property::MembersFromLog
            | Property::StepsDownInTime => self.explain_invariant(violation, true),
            Property::Progress => self.explain_stall(),
            Property::Panicked | Property::Audit => self.explain_failing_step(violation),
        }
    }

    /// If this piece of the checker's evidence for a violation describes an election, commit,
    /// truncation or snapshot, queues that event to be explained.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these statements are claims")]
    fn enqueue_task_for_evidence(&mut self, evidence_item: &Evidence) {
        let (node, frame) = (evidence_item.at.node, self.evidence_frame(evidence_item));
        match evidence_item.says {
            Statement::Leads { term }
            | Statement::GrantedBy { term, .. }
            | Statement::NeedsVotes { term, .. } => self.queue_explanation(ExplainTask::Election(node, term)),
            Statement::ChangedOwnLog { from: first_changed_index } => {
                self.queue_explanation(ExplainTask::EntryLoss(
                    node,
                    first_changed_index,
                    frame.saturating_sub(1),
                ));
            }
            Statement::LeaderCommitted { index, .. } | Statement::CommittedBefore { index, .. } => {
                self.queue_explanation(ExplainTask::Commit(node, index, frame))
            }
            Statement::WritesSnapshot { index } => {
                self.queue_explanation(ExplainTask::SnapshotWrite(node, index, frame))
            }
            Statement::RestoresSnapshot { index } => {
                self.queue_explanation(ExplainTask::SnapshotRestore(node, index, frame))
            }
            _ => {}
        }
    }

    /// Returns the frame at which the step cited by this piece of the checker's evidence ended.
    fn evidence_frame(&self, evidence_item: &Evidence) -> FrameIndex {
        self.recording.step_end(evidence_item.at.step, evidence_item.at.node)
    }

    /// Selects `node`'s entry at `index` as the entry under investigation, whose commit and loss the
    /// explanation traces. Returns the entry, or `None` if the node has no entry there.
    pub(super) fn set_investigated_entry(
        &mut self,
        node: NodeId,
        index: Index,
        frame: FrameIndex,
    ) -> Option<(Index, Entry)> {
        let log_entry = self.recording.entry(node, index, frame)?;
        self.disputed_entry = Some((index, log_entry));
        self.disputed_entry
    }

    /// Explains a leader that lacks an entry that another node had committed.
    #[expect(clippy::wildcard_enum_match_arm, reason = "this finding only has these two statements")]
    fn explain_leader_completeness(&mut self, evidence: &[Evidence]) {
        let mut leader = None;
        for evidence_item in evidence {
            let (node, frame) = (evidence_item.at.node, self.evidence_frame(evidence_item));
            match evidence_item.says {
                Statement::CommittedIn { index, .. } => {
                    self.set_investigated_entry(node, index, frame);
                    self.queue_explanation(ExplainTask::Commit(node, index, frame));
                }
                Statement::LeadsWithout { term, .. } => leader = Some((node, term, frame)),
                _ => {}
            }
        }
        if let Some((node, term, frame)) = leader {
            self.queue_explanation(ExplainTask::Election(node, term));
            self.enqueue_if_entry_lost(node, frame);
        }
    }

    /// If `node` lacks the entry that the violation is about, in memory or on disk, queues an
    /// explanation of how the node lost the entry.
    pub(super) fn enqueue_if_entry_lost(&mut self, node: NodeId, frame: FrameIndex) {
        let Some((index, log_entry)) = self.disputed_entry else { return };
        let log_entry = Some(log_entry);
        if self.recording.entry(node, index, frame) != log_entry
            || self.recording.stored_entry(node, index, frame) != log_entry
        {
            self.queue_explanation(ExplainTask::EntryLoss(node, index, 0));
        }
    }

    /// Explains two nodes that applied different commands, or a snapshot with a wrong state.
    fn explain_state_machine_safety(&mut self, evidence: &[Evidence]) {
        evidence.iter().for_each(|evidence_item| self.enqueue_task_for_evidence(evidence_item));
        let applied_entries = evidence.iter().filter_map(|evidence_item| {
            let Statement::Applied { index, .. } = evidence_item.says else { return None };
            Some((evidence_item.at.node, index, self.evidence_frame(evidence_item)))
        });
        let applied_entries: Vec<(NodeId, Index, FrameIndex)> = applied_entries.collect();
        self.explain_dedup_mismatch(evidence);
        let applied_entry_of =
            |(node, index, frame): (NodeId, Index, FrameIndex)| self.recording.entry(node, index, frame);
        let entries: Vec<Option<Entry>> = applied_entries.iter().copied().map(applied_entry_of).collect();
        let entries_differ = entries.first() != entries.last();
        if let ([Some(_), Some(_)], true) = (&entries[..], entries_differ) {
            let (node, index, frame) = applied_entries[0];
            self.set_investigated_entry(node, index, frame);
        }
        applied_entries.iter().for_each(|(node, index, frame)| {
            self.queue_explanation(ExplainTask::EntryApply(*node, *index, *frame))
        });
        if let ([first_apply, second_apply], true) = (&applied_entries[..], entries_differ) {
            for (node, index, frame) in [first_apply, second_apply] {
                self.queue_explanation(ExplainTask::Commit(*node, *index, *frame));
            }
            self.queue_explanation(ExplainTask::EntryLoss(second_apply.0, second_apply.1, 0));
        }
    }

    /// Explains two nodes that applied the same retried command, where one node deduplicated the
    /// command and the other executed it again.
    fn explain_dedup_mismatch(&mut self, evidence: &[Evidence]) {
        let match_apply_effect = |evidence_item: &Evidence, predicate: fn(Effect) -> bool| {
            let Statement::Applied { index, command: Some(command), then: apply_effect } = evidence_item.says
            else {
                return None;
            };
            predicate(apply_effect).then_some((evidence_item.at.node, index, command))
        };
        let state_changing_apply = evidence.iter().find_map(|evidence_item| {
            match_apply_effect(evidence_item, |apply_effect| matches!(apply_effect, Effect::State(_)))
        });
        let was_deduplicated = evidence.iter().any(|evidence_item| {
            match_apply_effect(evidence_item, |apply_effect| matches!(apply_effect, Effect::SameState(_)))
                .is_some()
        });
        let Some((node, index, command)) = state_changing_apply.filter(|_| was_deduplicated) else { return };
        let is_earlier_apply = |record: &Record| {
            record.what == RecordKind::Applied
                && record.event().concerns_command(command)
                && record.event().log_index() < index
        };
        if let Some((_, record)) = self.records(0, usize::MAX).find(|(_, record)| is_earlier_apply(record)) {
            self.explain_duplicate_apply(
                command,
                (record.event().log_index(), record.node),
                (index, node),
                true,
            );
        }
    }

    /// Explains a Log Matching violation: two logs have the same term at some index, but their entries
    /// differ at or before that index.
    fn explain_log_matching(&mut self, evidence: &[Evidence]) {
        let [first_evidence, second_evidence] = evidence else { return };
        let Statement::Holds { index, .. } = first_evidence.says else { return };
        for evidence_item in evidence {
            self.check_unfinished_append(evidence_item.at.step);
        }
        let node_and_frame =
            |evidence_item: &Evidence| (evidence_item.at.node, self.evidence_frame(evidence_item));
        let (log_a, log_b) = (node_and_frame(first_evidence), node_and_frame(second_evidence));
        let entry_in_log = |(node, frame), index| self.recording.entry(node, index, frame);
        let entries_differ_at = |i: &Index| entry_in_log(log_a, *i) != entry_in_log(log_b, *i);
        let terms_match_at = |i: &Index| {
            entry_in_log(log_a, *i).map(|log_entry| log_entry.term)
                == entry_in_log(log_b, *i).map(|log_entry| log_entry.term)
        };
        let mut indexes_to_explain = vec![index];
        if let Some(mismatch_index) = (1..index).find(entries_differ_at) {
            indexes_to_explain
                .extend([(mismatch_index..=index).find(terms_match_at).unwrap_or(index), mismatch_index]);
        }
        let mismatch_index = indexes_to_explain[indexes_to_explain.len() - 1];
        if let (Some(entry_a), Some(entry_b)) =
            (entry_in_log(log_a, mismatch_index), entry_in_log(log_b, mismatch_index))
            && entry_b != entry_a
        {
            let other_log_text = if log_a.0 == log_b.0 {
                "the log that it had earlier".to_owned()
            } else {
                format!("{}'s", log_a.0)
            };
            let text = match mismatch_index < index {
                true => {
                    format!(
                        "{}'s log matches {other_log_text} at index {index} but differs at index {mismatch_index}",
                        log_b.0
                    )
                }
                false => format!(
                    "{}'s log has {} where {other_log_text} has {}",
                    log_b.0,
                    format_entry_with_command(mismatch_index, entry_b),
                    format_entry_with_command(mismatch_index, entry_a)
                ),
            };
            self.add_step_line(
                Priority::VIOLATION_SYMPTOM,
                log_b.0,
                log_b.1,
                "§5.3",
                (LineTopic::FinalState, text),
            );
        }
        for index in indexes_to_explain {
            self.queue_explanation(ExplainTask::EntryOrigin(log_b.0, index, log_b.1));
            self.queue_explanation(ExplainTask::EntryOrigin(log_a.0, index, log_a.1));
        }
    }

    fn explain_client_responses(&mut self, evidence: &[Evidence]) {
        let history = self.verdict.history.as_ref();
        let has_response = |command: &Command| {
            let client_operation = history.and_then(|history| history.get_retained(*command));
            client_operation.is_some_and(|client_operation| client_operation.answer.is_some())
        };
        let commands = evidence
            .iter()
            .rev()
            .filter_map(|evidence_item| evidence_item.says.command())
            .filter(has_response);
        commands.for_each(|command| self.queue_explanation(ExplainTask::ClientResponse(command)));
    }

    /// Explains a command that took effect at two indexes.
    fn explain_exactly_once(&mut self, evidence: &[Evidence]) {
        let [first_apply, second_apply] = evidence else { return };
        let Statement::Applied { index: first_index, command: Some(command), .. } = first_apply.says else {
            return;
        };
        let Statement::Applied { index: second_index, then: apply_effect, .. } = second_apply.says else {
            return;
        };
        let changed_state = matches!(apply_effect, Effect::ChangedAgain(_));
        self.explain_duplicate_apply(
            command,
            (first_index, first_apply.at.node),
            (second_index, second_apply.at.node),
            changed_state,
        );
        self.queue_explanation(ExplainTask::EntryOrigin(
            first_apply.at.node,
            first_index,
            self.evidence_frame(first_apply),
        ));
        self.queue_explanation(ExplainTask::EntryOrigin(
            second_apply.at.node,
            second_index,
            self.evidence_frame(second_apply),
        ));
    }

    /// Explains a node that lowered its term, changed its vote within a term, or sent a message before
    /// persisting its term, vote or entries.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "among the statements of these findings, only these name a term"
    )]
    fn explain_hard_state_violation(&mut self, violation: &Finding, evidence: &[Evidence]) {
        let node = violation.at.node;
        let term_in_evidence = |evidence_item: &Evidence| match evidence_item.says {
            Statement::Voted { term, .. }
            | Statement::DiskHolds { term, .. }
            | Statement::Sent { term, .. } => Some(term),
            _ => None,
        };
        let highest_term: Option<Term> = evidence.iter().filter_map(term_in_evidence).max();
        highest_term.into_iter().for_each(|term| self.queue_explanation(ExplainTask::Votes(node, term)));
        if violation.property == Property::OneVoteATerm
            && let Some(Statement::DiskHolds { term, .. }) =
                evidence.last().map(|evidence_item| evidence_item.says)
        {
            self.explain_erased_vote(node, term, self.recording.step_end(violation.at.step, node));
        }
        if violation.property == Property::PersistBeforeSend {
            self.explain_unpersisted_send(violation);
        }
        if violation.property == Property::TermsGoUp {
            let violation_frame = self.recording.step_end(violation.at.step, node);
            if !self.check_term_decrease(node, 0, violation_frame) {
                self.check_term_overwrite(node, self.recording.trace_len(violation_frame));
            }
        }
        let end_pos = self.recording.trace_len(self.recording.step_end(violation.at.step, node));
        let crash_pos = self.last_record_pos(node, RecordKind::Crashed, 0, end_pos);
        if let Some(crash_pos) = crash_pos.filter(|_| !self.has_blamed_step()) {
            self.add_crash_line(Priority::LAST_CRASH, crash_pos, None);
        }
    }

    /// Adds explanation lines for the event that triggered `step`, and for the messages that led to
    /// that event.
    pub(super) fn add_causal_chain_lines(&mut self, step: u32) {
        let trace = self.recording.trace();
        let is_step_explained = self.lines_of_step(step).next().is_some();
        for (pos, event) in trace.causes(step).take(if is_step_explained { 1 } else { MAX_CAUSAL_MESSAGES }) {
            let Some(send_pos) = trace.send_pos(pos).filter(|send_pos| is_sent(self.record_at(*send_pos)))
            else {
                break;
            };
            if self.lines_of_step(event.cause).next().is_none() {
                let cause_event =
                    trace.step_start(event.cause).filter(|(pos, _)| trace.send_pos(*pos).is_none());
                let trigger_text = cause_event
                    .map_or_else(String::new, |(_, cause_event)| self.fields.format_trigger(cause_event));
                self.add_line(
                    Priority::CAUSAL_CHAIN_MESSAGE,
                    send_pos,
                    "",
                    (
                        LineTopic::Network,
                        format!(
                            "{} sends {} to {}{trigger_text}",
                            event.peer,
                            self.fields.format_message(event),
                            event.node
                        ),
                    ),
                );
            }
        }
        let Some((pos, event)) =
            trace.step_start(step).filter(|_| !is_step_explained || self.lines.len() < 2)
        else {
            return;
        };
        let node = event.node;
        let text = match (format_admin_request(event), event.event().request(), event.what) {
            (Some(request), ..) => format!("{node} is {request}"),
            (_, Some(request), _) => format!("{node} receives client request {request}"),
            (.., RecordKind::Received(_)) => {
                format!("{node} receives {} from {}", self.fields.format_message(event), event.peer)
            }
            (.., RecordKind::Started) => self.describe_startup(pos),
            (.., RecordKind::ElectionTimeout) => format!("{node}'s election timer fires"),
            (.., RecordKind::Durable) => format!("{node}'s fsync completes"),
            (.., RecordKind::Failed) => format!("{node}'s disk write fails"),
            _ => format!("{node}'s timer fires"),
        };
        self.add_line(Priority::STEP_TRIGGER, pos, "", (LineTopic::StepStart, text));
    }

    /// Adds explanation lines for the event that triggered the violating step. This is the fallback for
    /// violations that no specific Raft rule explains.
    fn explain_failing_step(&mut self, violation: &Finding) {
        let node = violation.at.node;
        let frame = self.recording.step_end(violation.at.step, node);
        let blamed_step = self
            .lines
            .iter()
            .find(|ranked_line| ranked_line.line.broken)
            .map(|ranked_line| ranked_line.line.at.step);
        let reported_log_index = self
            .recording
            .evidence(violation.property)
            .iter()
            .find_map(|evidence_item| evidence_item.says.index())
            .filter(|_| blamed_step.is_none());
        let is_in_any_log =
            |index: &Index| self.node_ids().any(|node| self.recording.entry(node, *index, frame).is_some());
        if let Some(index) = reported_log_index.filter(is_in_any_log) {
            let text = format!("the logs or snapshots contain {}", self.describe_entries_at(index, frame));
            self.add_step_line(Priority::CLUSTER_STATE, node, frame, "", text);
        }
        self.add_causal_chain_lines(blamed_step.unwrap_or(violation.at.step));
        if let Some((pos, _)) = self.recording.trace().step_records(violation.at.step).last()
            && !self.check_ignored_disk_error(node, pos)
        {
            self.check_recovered_state(node, pos);
        }
        // A node that cannot start may reject the configuration that it recovers.
        if let Some((pos, _)) = self
            .recording
            .trace()
            .step_start(violation.at.step)
            .filter(|(_, event)| event.what == RecordKind::Started)
            && let Some(crash_pos) = self.last_record_pos(node, RecordKind::Crashed, 0, pos)
            && let before_crash = self.recording.frame_before(crash_pos)
            && let Some((index, _)) = self.latest_config(node, Index::MAX, before_crash)
        {
            self.queue_explanation(ExplainTask::EntryOrigin(node, index, before_crash));
        }
    }
}
