//! Accessors for the recorded history, violations and coverage.

use crate::checkers::linearizability::to_call;
use crate::checkers::state_machine_safety::AppliedEntry;
use crate::checks::{Checks, FirstApplied};
use crate::exercised::{ExercisedChecks, OptionalCheck};
use crate::finding::Findings;
use crate::history::History;
use crate::linearize::{HistoryVerdict, check_history};
use crate::markers::{Markers, RareEvent};
use crate::observe::Kind;
use crate::operation::Operation;
use crate::property::Property;
use crate::types::{Command, Index, NodeId};

impl Checks {
    /// The operation of a command; `None` if no client sent it.
    #[must_use]
    #[inline]
    pub fn operation(&self, command: Command) -> Option<Operation> {
        self.history.operation(command)
    }

    /// The command, result and state on the first node that applied `index`; `None` if no node has.
    #[must_use]
    #[inline]
    pub fn first_applied(&self, index: Index) -> Option<FirstApplied> {
        let &AppliedEntry { command, result, state_hash, .. } =
            self.state_machine_safety.first_application(index)?;
        Some(FirstApplied { command, result, state_hash })
    }

    /// The highest index that any node has applied.
    #[must_use]
    #[inline]
    pub fn last_applied(&self) -> Index {
        self.state_machine_safety.last_applied_index()
    }

    /// Every client operation, with its effect and its response.
    #[must_use]
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Searches for a linearization of the history, without using the log. `step_budget` limits the search steps
    /// per key. The positions in the result refer to [`History::operations`].
    #[must_use]
    pub fn check_history(&self, step_budget: u64) -> HistoryVerdict {
        let calls: Vec<_> = self.history.operations().map(to_call).collect();
        check_history(&calls, step_budget)
    }

    /// The violations found so far.
    #[must_use]
    pub fn findings(&self) -> &Findings {
        &self.violations
    }

    /// Returns true if the run checked this property at least once. An unchecked property does not
    /// count as passed.
    #[must_use]
    pub fn was_checked(&self, property: Property) -> bool {
        self.violations.was_checked(property)
    }

    /// The optional checks that ran at least once in this run.
    #[must_use]
    pub fn exercised_checks(&self) -> ExercisedChecks {
        use OptionalCheck::{Configurations, LocalReads, PreVoteRequests, StepDown};
        let mut exercised_checks = self.violations.exercised_checks;
        // These checks run whenever their property is checked, so they are not recorded separately.
        let checks_implied_by_property = [PreVoteRequests, StepDown, LocalReads, Configurations];
        checks_implied_by_property
            .into_iter()
            .filter(|check| self.was_checked(check.property()))
            .for_each(|check| exercised_checks.insert(check));
        exercised_checks
    }

    /// The counts of coverage markers (notable events, such as split votes) in the run so far.
    #[must_use]
    pub fn markers(&self) -> &Markers {
        &self.coverage.markers
    }

    /// Mutable access to the coverage marker counts, for events that only the simulator sees.
    /// [`crate::markers`] lists those events.
    pub fn markers_mut(&mut self) -> &mut Markers {
        &mut self.coverage.markers
    }

    /// Records that the network delivers a message for the second time.
    pub fn on_duplicate(&mut self, from: NodeId, to: NodeId, kind: Kind) {
        self.figure_2.on_duplicate(from, to, kind);
        self.violations.cause_tracker.has_duplicates = true;
    }

    /// Counts a rare event that only the simulator sees.
    pub fn on_rare_event(&mut self, node: NodeId, event: RareEvent) {
        self.coverage.on_rare_event(node, event);
    }

    /// A bitmask of the nodes that have had a rare event since [`Checks::forget_rare_events`].
    #[must_use]
    pub fn rare_event_nodes(&self) -> u64 {
        self.coverage.rare_event_nodes
    }

    /// Removes `node` from [`Checks::rare_event_nodes`].
    pub fn forget_rare_events(&mut self, node: NodeId) {
        self.coverage.rare_event_nodes &= !node.bit();
    }
}
