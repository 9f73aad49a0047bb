//! Decides `eventually` expectations. The cluster may reach the state after the faults have ended, but the recovery
//! check's own writes and crashes must not be what gets it there.

use crate::replica::System;
use crate::world::World;
use crate::world::watch::{LiveClusterView, WatchedExpectation};
use whitewater_check::markers::Markers;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_scenario::internal::reads_terms_or_logs;
use whitewater_scenario::plan::Quantifier;
use whitewater_scenario::text::{format_duration, node_names};

/// The state in which the cluster recovered, before the recovery check crashed any node.
#[derive(Debug)]
pub(super) struct RecoveredState {
    pub leader: Option<(NodeId, Term)>,
    /// Where the longest log would end without the check's own writes.
    pub max_index: Index,
    pub markers: Markers,
}

impl<S: System> World<S> {
    /// Called whenever the cluster passes a stage of recovery. Only the first call has an effect.
    pub(crate) fn note_first_convergence(&mut self) {
        if self.expectation_watcher.recovered.is_none() {
            let last_index =
                self.environment.observations.iter().map(|state| state.last_index).max().unwrap_or(0);
            self.expectation_watcher.recovered = Some(RecoveredState {
                leader: self.view().leader_and_term(),
                max_index: last_index.saturating_sub(self.expectation_watcher.test_write_count),
                markers: *self.environment.checks.markers(),
            });
            self.accept_eventual_conditions();
        }
    }

    /// Records each open `eventually` expectation that is met now.
    pub(crate) fn accept_eventual_conditions(&mut self) {
        for position in 0..self.expectation_watcher.expectations.len() {
            let expectation = &self.expectation_watcher.expectations[position];
            if expectation.quantifier != Quantifier::Eventually || !expectation.depends_on_final_state() {
                continue;
            }
            // Predicates skip the term and log of a node that is down. During recovery, the simulator keeps it down.
            if self.down_nodes() == 0
                || !reads_terms_or_logs(&expectation.condition) && self.recovery.is_none()
            {
                self.expectation_watcher.expectations[position].result_before_recovery =
                    Some(self.evaluate_condition(expectation));
            }
        }
    }

    /// Returns whether the current state meets the expectation, and a description of that state.
    pub(crate) fn evaluate_eventual_condition(&self, expectation: &WatchedExpectation) -> (bool, String) {
        let WatchedExpectation { condition, first_true_at, .. } = expectation;
        let undisturbed =
            LiveClusterView { recovered: self.expectation_watcher.recovered.as_ref(), ..self.cluster_view() };
        let holds = condition.holds(&self.cluster_view());
        if holds && !condition.holds(&undisturbed) {
            return (false, "true only after the recovery check's own writes or crashes".to_owned());
        }
        let mut text = self.describe_condition_now(condition);
        text.extend((holds && self.recovery.is_some()).then_some(", once faults ended"));
        text.extend(
            (holds && self.down_nodes() != 0)
                .then(|| format!(", with {} down", node_names(self.down_nodes()))),
        );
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
