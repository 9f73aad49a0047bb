//! Judges a step that crashes, halts or waits for its disk, by the effects that left the node.
//!
//! The state of such a node is not observed, because it may count on an fsync that never happens. It is read only to
//! learn what the step's messages and writes meant.

use crate::checkers::election_safety::LeaderMessage;
use crate::checkers::leader_append_only;
use crate::checks::Checks;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Observation, Observe, Role};
use crate::state::logs::LogChange;
use crate::types::At;

impl Checks {
    /// Judges the messages with which the node has acted as leader of a term that it was not known to lead.
    #[cold]
    pub(super) fn check_leader_messages(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        let state = replica.look();
        while let Some(LeaderMessage { at, to, kind, term }) =
            self.election_safety.take_unchecked_message(at.node)
        {
            let reports_leading = state.role == Role::Leader && state.term == term;
            let statement =
                if reports_leading { Statement::Leads { term } } else { Statement::Sent { kind, term, to } };
            self.election_safety.record_leader(term, Evidence::new(at, statement), &mut self.violations);
            let unelected_statement =
                (!reports_leading).then_some(Statement::SentWithoutLeading { kind, term, to });
            self.election_quorum.check_leader(
                at,
                term,
                (&self.quorums, replica.membership()),
                unelected_statement,
                &mut self.violations,
            );
        }
    }

    pub(super) fn check_unfinished_step(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        // A node that halts may be left half updated, so it is not read unless there is an effect to judge.
        if self.last_log_writes[at.node.slot()] != at.step
            && !self.persist_before_send.has_unchecked_acks(at.node)
            && !self.election_features.has_deferred_checks(at.node)
        {
            return;
        }
        let state = replica.look();
        let log = &self.logs[at.node.slot()];
        let reported_change = log.validate_reported_change(&state);
        // The tracked log cannot be compared with one that has just been recovered, or with another snapshot.
        if self.nodes.running_mask & at.node.bit() == 0
            || !log.has_snapshot(replica.snapshot())
            || !reported_change.has_plausible_size
        {
            return self.persist_before_send.check_missing_entries(at, replica, &mut self.violations);
        }
        let log = &mut self.logs[at.node.slot()];
        let change = log.read_changes(replica, reported_change.from_index, state.last_index, |_, _, _| ());
        if let Some(change) = change.filter(|_| self.last_log_writes[at.node.slot()] == at.step) {
            self.check_written_log(at, &state, change, replica);
        }
        let log = &self.logs[at.node.slot()];
        if self.has_led(at, &state) && self.nodes.leader_mask & at.node.bit() == 0 {
            self.leader_completeness.check_new_leader(at, state.term, log, &mut self.violations);
        }
        self.persist_before_send.on_step(at, (&self.nodes, &self.logs), replica, &mut self.violations);
        self.election_features.on_step(at, &state, replica, log, &mut self.violations);
        // These checks count quorums and compare commits, so they need the configuration and the commits that were observed.
        if replica.membership().is_none_or(|members| members == self.quorums.active_config(at.node))
            && (!self.quorums.has_dynamic_membership || state.commit_index <= self.commits.last_index())
        {
            self.run_deferred_checks(at.node, &state, replica);
        }
        // The entries that survive must appear as a change when the node starts again.
        if let Some(change) = change {
            self.logs[at.node.slot()].replace_memory_suffix(change.from_index - 1, &[]);
        }
    }

    fn check_written_log(
        &mut self,
        at: At,
        state: &Observation,
        change: LogChange,
        replica: &(impl Observe + ?Sized),
    ) {
        let before = self.nodes.last_observed[at.node.slot()];
        if self.has_led(at, state) && self.must_only_append(at.node, &before.state, state) {
            leader_append_only::check(at, state.term, &before, Some(change), &mut self.violations);
        }
        self.figure_2.stale_entries.on_log_change(at, change, replica, &mut self.violations);
        // An entry that did not reach the disk is in no log, so a leader that resumes its term may replace it.
        let log = &self.logs[at.node.slot()];
        for index in change.from_index..=log.shared_index() {
            let prefix_hash = log.in_memory.hash_at(index).expect("memory reaches up to where both agree");
            self.log_matching.on_entry(at, index, replica.entry(index), prefix_hash);
        }
        self.log_matching.on_step(at, &mut self.violations);
    }

    /// Returns true if the node is leader, and an earlier step or a message has shown that.
    fn has_led(&self, at: At, state: &Observation) -> bool {
        state.role == Role::Leader && self.election_safety.has_led(at.node, state.term)
    }
}
