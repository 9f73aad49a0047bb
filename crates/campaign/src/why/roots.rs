//! Chooses the first claims to explain: the contradictory statements in a violation's evidence.

use crate::recording::Moment;
use crate::recording::indexed_trace::is_sent;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{format_admin_request, format_full_entry, format_message, format_trigger};
use crate::why::priority::Priority;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::statement::{Effect, Evidence, Statement};
use whitewater_check::types::{Command, Entry, Index, NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::{Outcome, RecoveryOutcome};

/// How many messages are followed back from a step that has no other explanation.
const MAX_CAUSES: usize = 2;

impl Explainer<'_> {
    /// Starts from the first violation. Without one, starts from the stall and the unmet expectations.
    pub(super) fn add_root_claims(&mut self) {
        if self.recording.moments().is_empty() {
            return;
        }
        let verdict = self.verdict;
        match verdict.violations().next() {
            Some(finding) => self.explain_violation(finding),
            None if verdict.stalled.is_some() => self.explain_stall(),
            None if verdict.outcome() == Outcome::Unmet => {
                if verdict.settling != RecoveryOutcome::Settled {
                    self.explain_stall();
                }
                // A step that broke a rule is the better explanation.
                if !self.has_blame() {
                    self.explain_unmet_expectations();
                }
            }
            None => {}
        }
    }

    /// Runs after all claims are explained. Adds the protocol invariant violations that no line
    /// mentions. If there are still fewer than two lines, adds the steps that led to the violation.
    pub(super) fn add_remaining_lines(&mut self) {
        if self.recording.moments().is_empty() {
            return;
        }
        let verdict = self.verdict;
        let first = verdict.violations().next();
        let until = first.map_or(u64::MAX, |finding| finding.at.time);
        for violation in verdict
            .early
            .iter()
            .map(|violation| &violation.finding)
            .filter(|violation| violation.at.time <= until)
        {
            self.explain_invariant(violation, first == Some(violation));
        }
        self.explain_claims();
        self.check_configurations();
        self.blame_false_ack();
        if let Some(first) = first.filter(|_| self.lines.len() < 2) {
            self.describe_failing_step(first);
        }
    }

    fn explain_violation(&mut self, finding: &Finding) {
        if self.explain_feature_violation(finding) {
            return;
        }
        let evidence = self.recording.evidence(finding.property);
        match finding.property {
            Property::LeaderCompleteness => self.explain_leader_completeness(evidence),
            Property::StateMachineSafety => self.explain_state_machine_safety(evidence),
            Property::LogMatching => self.explain_log_matching(evidence),
            Property::AcknowledgedMeansKept | Property::CommitDurability => {
                self.explain_not_durable(finding, evidence)
            }
            Property::Linearizability | Property::LogOrder => self.explain_responses(evidence),
            Property::ExactlyOnce => self.explain_exactly_once(evidence),
            Property::OneVoteATerm | Property::PersistBeforeSend | Property::TermsGoUp => {
                self.explain_hard_state_violation(finding, evidence)
            }
            Property::Monotonicity => self.check_index_regression(
                finding.at.node,
                self.recording.step_end(finding.at.step, finding.at.node),
            ),
            Property::ElectionSafety
            | Property::ElectedByAQuorum
            | Property::LeaderAppendOnly
            | Property::CommittedByTheRule => evidence.iter().for_each(|item| self.enqueue_statement(item)),
            Property::FreshReads => {
                self.explain_responses(evidence);
                evidence.iter().for_each(|item| self.enqueue_statement(item));
            }
            Property::PreVoteChangesNothing
            | Property::PreVoteByTheRule
            | Property::TransferByTheRule
            | Property::StaysWithLeader
            | Property::OneChangeAtATime
            | Property::ChangeAfterOwnCommit
            | Property::OnlyVotersLead
            | Property::MembersFromLog
            | Property::StepsDownInTime => self.explain_invariant(finding, true),
            Property::Progress => self.explain_stall(),
            Property::Panicked | Property::Audit => self.describe_failing_step(finding),
        }
    }

    /// Enqueues the claim that a statement makes, if it makes one.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these statements are claims")]
    fn enqueue_statement(&mut self, item: &Evidence) {
        let (node, moment) = (item.at.node, self.evidence_moment(item));
        match item.says {
            Statement::Leads { term }
            | Statement::GrantedBy { term, .. }
            | Statement::NeedsVotes { term, .. } => self.enqueue(Claim::Led(node, term)),
            Statement::ChangedOwnLog { from } => {
                self.enqueue(Claim::Lost(node, from, moment.saturating_sub(1)));
            }
            Statement::LeaderCommitted { index, .. } | Statement::CommittedBefore { index, .. } => {
                self.enqueue(Claim::Committed(node, index, moment))
            }
            Statement::WritesSnapshot { index } => self.enqueue(Claim::Wrote(node, index, moment)),
            Statement::RestoresSnapshot { index } => self.enqueue(Claim::Restored(node, index, moment)),
            _ => {}
        }
    }

    /// The moment at which a statement was true.
    fn evidence_moment(&self, item: &Evidence) -> Moment {
        self.recording.step_end(item.at.step, item.at.node)
    }

    /// Makes the entry of a node at an index the contested entry: the one that this explanation is about.
    pub(super) fn set_contested_entry(
        &mut self,
        node: NodeId,
        index: Index,
        moment: Moment,
    ) -> Option<(Index, Entry)> {
        let log_entry = self.recording.entry(node, index, moment)?;
        self.contested_entry = Some((index, log_entry));
        self.contested_entry
    }

    /// Explains a leader that lacks an entry that another node had committed.
    #[expect(clippy::wildcard_enum_match_arm, reason = "this finding only has these two statements")]
    fn explain_leader_completeness(&mut self, evidence: &[Evidence]) {
        let mut leader = None;
        for item in evidence {
            let (node, moment) = (item.at.node, self.evidence_moment(item));
            match item.says {
                Statement::CommittedIn { index, .. } => {
                    self.set_contested_entry(node, index, moment);
                    self.enqueue(Claim::Committed(node, index, moment));
                }
                Statement::LeadsWithout { term, .. } => leader = Some((node, term, moment)),
                _ => {}
            }
        }
        if let Some((node, term, moment)) = leader {
            self.enqueue(Claim::Led(node, term));
            self.enqueue_if_lost(node, moment);
        }
    }

    /// If a node does not hold the contested entry, explains how it lost the entry.
    pub(super) fn enqueue_if_lost(&mut self, node: NodeId, until: Moment) {
        let Some((index, log_entry)) = self.contested_entry else { return };
        let log_entry = Some(log_entry);
        if self.recording.entry(node, index, until) != log_entry
            || self.recording.stored_entry(node, index, until) != log_entry
        {
            self.enqueue(Claim::Lost(node, index, 0));
        }
    }

    /// Explains two nodes that applied different commands, or a snapshot with a wrong state.
    fn explain_state_machine_safety(&mut self, evidence: &[Evidence]) {
        evidence.iter().for_each(|item| self.enqueue_statement(item));
        let applied = evidence.iter().filter_map(|item| {
            let Statement::Applied { index, .. } = item.says else { return None };
            Some((item.at.node, index, self.evidence_moment(item)))
        });
        let applied: Vec<(NodeId, Index, Moment)> = applied.collect();
        self.explain_dedup_mismatch(evidence);
        let entry_of =
            |(node, index, moment): (NodeId, Index, Moment)| self.recording.entry(node, index, moment);
        let entries: Vec<Option<Entry>> = applied.iter().copied().map(entry_of).collect();
        let differ = entries.first() != entries.last();
        if let ([Some(_), Some(_)], true) = (&entries[..], differ) {
            let (node, index, moment) = applied[0];
            self.set_contested_entry(node, index, moment);
        }
        applied.iter().for_each(|(node, index, moment)| self.enqueue(Claim::Applied(*node, *index, *moment)));
        if let ([a, b], true) = (&applied[..], differ) {
            for (node, index, moment) in [a, b] {
                self.enqueue(Claim::Committed(*node, *index, *moment));
            }
            self.enqueue(Claim::Lost(b.0, b.1, 0));
        }
    }

    /// Explains two nodes that applied the same duplicate command, of which only one deduplicated it.
    fn explain_dedup_mismatch(&mut self, evidence: &[Evidence]) {
        let applied_with = |item: &Evidence, predicate: fn(Effect) -> bool| {
            let Statement::Applied { index, command: Some(command), then: effect } = item.says else {
                return None;
            };
            predicate(effect).then_some((item.at.node, index, command))
        };
        let effective_apply =
            evidence.iter().find_map(|item| applied_with(item, |effect| matches!(effect, Effect::State(_))));
        let was_deduplicated = evidence
            .iter()
            .any(|item| applied_with(item, |effect| matches!(effect, Effect::SameState(_))).is_some());
        let Some((node, index, command)) = effective_apply.filter(|_| was_deduplicated) else { return };
        let is_earlier_apply = |record: &Record| {
            record.what == RecordKind::Applied
                && record.event().is_about(command)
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

    /// Explains two logs that have the same term at an index but differ at or before it.
    fn explain_log_matching(&mut self, evidence: &[Evidence]) {
        let [a, b] = evidence else { return };
        let Statement::Holds { index, .. } = a.says else { return };
        let locate = |item: &Evidence| (item.at.node, self.evidence_moment(item));
        let (a, b) = (locate(a), locate(b));
        let entry = |(node, moment), index| self.recording.entry(node, index, moment);
        let differs = |i: &Index| entry(a, *i) != entry(b, *i);
        let same_term = |i: &Index| {
            entry(a, *i).map(|log_entry| log_entry.term) == entry(b, *i).map(|log_entry| log_entry.term)
        };
        let mut indexes = vec![index];
        if let Some(first_diff) = (1..index).find(differs) {
            indexes.extend([(first_diff..=index).find(same_term).unwrap_or(index), first_diff]);
        }
        let first_diff = indexes[indexes.len() - 1];
        if let (Some(entry_a), Some(entry_b)) = (entry(a, first_diff), entry(b, first_diff))
            && entry_b != entry_a
        {
            let other_log = if a.0 == b.0 { "its earlier log".to_owned() } else { format!("{}'s", a.0) };
            let text = match first_diff < index {
                true => {
                    format!(
                        "{}'s log matches {other_log} at index {index} but differs at index {first_diff}",
                        b.0
                    )
                }
                false => format!(
                    "{}'s log has {} where {other_log} has {}",
                    b.0,
                    format_full_entry(first_diff, entry_b),
                    format_full_entry(first_diff, entry_a)
                ),
            };
            self.add_step_line(Priority::SYMPTOM, b.0, b.1, "§5.3", (Topic::End, text));
        }
        for index in indexes {
            self.enqueue(Claim::Holds(b.0, index, b.1));
            self.enqueue(Claim::Holds(a.0, index, a.1));
        }
    }

    fn explain_responses(&mut self, evidence: &[Evidence]) {
        let history = self.verdict.history.as_ref();
        let has_response = |command: &Command| {
            let history_op = history.and_then(|history| history.get(*command));
            history_op.is_some_and(|history_op| history_op.answer.is_some())
        };
        let commands = evidence.iter().rev().filter_map(|item| item.says.command()).filter(has_response);
        commands.for_each(|command| self.enqueue(Claim::Answered(command)));
    }

    /// Explains a command that took effect at two indexes.
    fn explain_exactly_once(&mut self, evidence: &[Evidence]) {
        let [first, last] = evidence else { return };
        let Statement::Applied { index: first_index, command: Some(command), .. } = first.says else {
            return;
        };
        let Statement::Applied { index: second_index, then: effect, .. } = last.says else { return };
        let changed_state = matches!(effect, Effect::ChangedAgain(_));
        self.explain_duplicate_apply(
            command,
            (first_index, first.at.node),
            (second_index, last.at.node),
            changed_state,
        );
        self.enqueue(Claim::Holds(first.at.node, first_index, self.evidence_moment(first)));
        self.enqueue(Claim::Holds(last.at.node, second_index, self.evidence_moment(last)));
    }

    /// Explains a node that lowered its term, changed its vote, or sent a message before persisting
    /// them.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "among the statements of these findings, only these name a term"
    )]
    fn explain_hard_state_violation(&mut self, finding: &Finding, evidence: &[Evidence]) {
        let node = finding.at.node;
        let term_of = |item: &Evidence| match item.says {
            Statement::Voted { term, .. }
            | Statement::DiskHolds { term, .. }
            | Statement::Sent { term, .. } => Some(term),
            _ => None,
        };
        let highest_term: Option<Term> = evidence.iter().filter_map(term_of).max();
        highest_term.into_iter().for_each(|term| self.enqueue(Claim::Voted(node, term)));
        if finding.property == Property::OneVoteATerm
            && let Some(Statement::DiskHolds { term, .. }) = evidence.last().map(|item| item.says)
        {
            self.explain_erased_vote(node, term, self.recording.step_end(finding.at.step, node));
        }
        if finding.property == Property::PersistBeforeSend {
            self.explain_unpersisted_send(finding);
        }
        if finding.property == Property::TermsGoUp {
            let now = self.recording.step_end(finding.at.step, node);
            self.check_term_decrease(node, 0, now);
        }
        let until = self.recording.trace_len(self.recording.step_end(finding.at.step, node));
        let crash = self.last_record(node, RecordKind::Crashed, 0, until);
        if let Some(crash) = crash.filter(|_| !self.has_blame()) {
            self.add_crash(Priority::LAST_CRASH, crash, None);
        }
    }

    /// Adds the event that began a step, and the messages that led to it.
    pub(super) fn add_cause_chain(&mut self, step: u32) {
        let trace = self.recording.trace();
        let has_line = self.lines_of(step).next().is_some();
        for (pos, event) in trace.causes(step).take(if has_line { 1 } else { MAX_CAUSES }) {
            let Some(send_pos) = trace.send_pos(pos).filter(|send_pos| is_sent(self.record(*send_pos)))
            else {
                break;
            };
            if self.lines_of(event.cause).next().is_none() {
                let cause = trace.step_start(event.cause).filter(|(pos, _)| trace.send_pos(*pos).is_none());
                let cause = cause.map_or_else(String::new, |(_, cause)| format_trigger(cause));
                self.add_line(
                    Priority::CAUSAL_MESSAGE,
                    send_pos,
                    "",
                    (
                        Topic::Network,
                        format!("{} sends {} to {}{cause}", event.peer, format_message(event), event.node),
                    ),
                );
            }
        }
        let Some((pos, event)) = trace.step_start(step).filter(|_| !has_line || self.lines.len() < 2) else {
            return;
        };
        let node = event.node;
        let text = match (format_admin_request(event), event.event().request(), event.what) {
            (Some(request), ..) => format!("{node} is {request}"),
            (_, Some(request), _) => format!("{node} receives client request {request}"),
            (.., RecordKind::Received(_)) => {
                format!("{node} receives {} from {}", format_message(event), event.peer)
            }
            (.., RecordKind::Started) => self.describe_start(pos),
            (.., RecordKind::ElectionTimeout) => format!("{node}'s election timer fires"),
            (.., RecordKind::Durable) => format!("{node}'s fsync completes"),
            (.., RecordKind::Failed) => format!("{node}'s disk write fails"),
            _ => format!("{node}'s timer fires"),
        };
        self.add_line(Priority::TRIGGER, pos, "", (Topic::Start, text));
    }

    /// Describes the event that began the violating step. This is the fallback when no rule applies.
    fn describe_failing_step(&mut self, finding: &Finding) {
        let node = finding.at.node;
        let moment = self.recording.step_end(finding.at.step, node);
        let blamed = self.lines.iter().find(|ranked| ranked.line.broken).map(|ranked| ranked.line.at.step);
        let evidence_index = self
            .recording
            .evidence(finding.property)
            .iter()
            .find_map(|item| item.says.index())
            .filter(|_| blamed.is_none());
        let is_in_any_log =
            |index: &Index| self.node_ids().any(|node| self.recording.entry(node, *index, moment).is_some());
        if let Some(index) = evidence_index.filter(is_in_any_log) {
            let text = format!("the logs contain {}", self.describe_entries_at(index, moment));
            self.add_step_line(Priority::CLUSTER_STATE, node, moment, "", text);
        }
        self.add_cause_chain(blamed.unwrap_or(finding.at.step));
        if let Some((pos, _)) = self.recording.trace().step_records(finding.at.step).last()
            && !self.check_ignored_disk_error(node, pos)
        {
            self.check_recovered_state(node, pos);
        }
    }
}
