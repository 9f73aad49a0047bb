//! Accessors for the recorded history, violations and coverage.

use crate::checkers::linearizability::to_call;
use crate::checkers::state_machine_safety::Application;
use crate::checks::{Checks, FirstApplied};
use crate::finding::Findings;
use crate::history::History;
use crate::internal::exercised::{Check, Exercised};
use crate::linearize::{HistoryVerdict, check_history};
use crate::markers::Markers;
use crate::operation::Operation;
use crate::property::Property;
use crate::types::{Command, Index};

impl Checks {
    /// The operation of a command; `None` if no client sent it.
    #[must_use]
    #[inline]
    pub fn operation(&self, command: Command) -> Option<Operation> {
        self.history.operation(command)
    }

    /// The first application of `index` by any node; `None` if no node has applied it.
    #[must_use]
    #[inline]
    pub fn first_applied(&self, index: Index) -> Option<FirstApplied> {
        let &Application { command, result, state_hash, .. } = self.state_machine_safety.first(index)?;
        Some(FirstApplied { command, result, state_hash })
    }

    /// The highest index that any node has applied.
    #[must_use]
    #[inline]
    pub fn last_applied(&self) -> Index {
        self.state_machine_safety.last_index()
    }

    /// Every client operation, with its effect and its response.
    #[must_use]
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Searches for a linearization of the history, without using the log. `budget` limits the search steps
    /// per key. The positions in the result refer to [`History::operations`].
    #[must_use]
    pub fn check_history(&self, budget: u64) -> HistoryVerdict {
        let calls: Vec<_> = self.history.operations().map(to_call).collect();
        check_history(&calls, budget)
    }

    /// The violations found so far.
    #[must_use]
    pub fn findings(&self) -> &Findings {
        &self.findings
    }

    /// Returns true if the run exercised this property at all. If not, it has not passed either.
    #[must_use]
    pub fn observed(&self, property: Property) -> bool {
        self.findings.observed(property)
    }

    /// The optional checks that got their input in this run.
    #[doc(hidden)]
    #[must_use]
    pub fn exercised(&self) -> Exercised {
        use Check::{Configurations, LeaderStickiness, LocalReads, PreVoteRequests, StepDown};
        let mut exercised = self.findings.exercised;
        // Each of these runs whenever its property is observed.
        let property_wide = [PreVoteRequests, StepDown, LeaderStickiness, LocalReads, Configurations];
        property_wide
            .into_iter()
            .filter(|check| self.observed(check.property()))
            .for_each(|check| exercised.insert(check));
        exercised
    }

    /// The markers that were counted so far.
    #[must_use]
    pub fn markers(&self) -> &Markers {
        &self.coverage.markers
    }

    /// The markers, for counting the events that only the simulator sees. [`crate::markers`] lists them.
    pub fn markers_mut(&mut self) -> &mut Markers {
        &mut self.coverage.markers
    }
}
