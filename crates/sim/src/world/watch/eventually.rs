//! Settles `eventually` and `committed_at_least`: at the end of `run_for` if they are met by then, and otherwise just before
//! the recovery check first writes or crashes anything.

use crate::replica::System;
use crate::world::World;
use crate::world::watch::WatchedExpectation;
use whitewater_scenario::text::{format_duration, node_names};

/// Whether the expectations that `run_for` has left open are settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Settlement {
    Pending,
    /// They were settled when this many requests were committed.
    Done(u64),
    /// The check has kept nodes down from its start, so only a repetition of the run can settle them.
    NeedsRepeat,
}

impl<S: System> World<S> {
    /// Settles the `eventually` expectations that are met at the end of `run_for`.
    pub(crate) fn accept_eventual_conditions(&mut self) {
        let has_down_node = self.down_nodes() != 0;
        let has_fault = self.faults.iter().next().is_some();
        for expectation in
            self.expectation_watcher.expectations.iter_mut().filter(|it| it.awaits_settlement())
        {
            expectation.is_overdue = (has_fault || expectation.first_true_at.is_none())
                && expectation.result_before_recovery.as_ref().is_some_and(|result| !result.held);
            // Predicates skip the term and the log of a node that is down, which could hide a difference.
            if !has_down_node || !expectation.condition.reads_terms_or_logs() {
                expectation.settled_result =
                    expectation.result_before_recovery.clone().filter(|result| result.held);
            }
        }
    }

    /// Settles the open expectations, unless that has happened. Call it before the recovery check disturbs the cluster.
    pub(crate) fn settle_expectations(&mut self) {
        if self.expectation_watcher.settlement != Settlement::Pending {
            return;
        }
        self.expectation_watcher.settlement =
            Settlement::Done(self.environment.clients.committed_request_count);
        self.environment.action_reports.settled_at = Some(self.environment.now);
        for position in 0..self.expectation_watcher.expectations.len() {
            let expectation = &self.expectation_watcher.expectations[position];
            if expectation.awaits_settlement() {
                self.expectation_watcher.expectations[position].settled_result =
                    Some(self.evaluate_condition(expectation));
            }
        }
    }

    /// Returns whether the current state meets the expectation, and a description of that state.
    pub(crate) fn evaluate_eventual_condition(&self, expectation: &WatchedExpectation) -> (bool, String) {
        let WatchedExpectation { condition, first_true_at, is_overdue, .. } = expectation;
        let holds = condition.holds(&self.cluster_view());
        let mut text = self.describe_condition_now(condition);
        if holds && self.down_nodes() != 0 {
            text += &format!(", with {} down", node_names(self.down_nodes()));
        }
        if holds && *is_overdue {
            text += ", once faults ended";
        }
        // A condition that holds from the start would make a `sometimes` that cannot fail.
        if let (false, Some(time @ 1..)) = (holds, *first_true_at) {
            text +=
                &format!(". It was true at {}; if that is enough, use `sometimes`", format_duration(time));
        }
        (holds, text)
    }

    fn down_nodes(&self) -> u64 {
        self.view().nodes_where(|_| true) & !self.view().live_nodes()
    }
}
