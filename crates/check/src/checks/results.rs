//! What the checks have recorded and found so far.

use crate::checkers::linearizability::call;
use crate::checkers::state_machine_safety::Applied;
use crate::checks::{Checks, FirstApplied};
use crate::finding::Findings;
use crate::history::History;
use crate::internal::exercised::{Check, Exercised};
use crate::linearize::{Judgement, judge};
use crate::markers::Markers;
use crate::operation::Operation;
use crate::property::Property;
use crate::types::{Command, Index};

impl Checks {
    /// The operation of a command; `None` if no client asked for it.
    #[must_use]
    #[inline]
    pub fn operation(&self, command: Command) -> Option<Operation> {
        self.history.operation(command)
    }

    /// The first application of `index` by any node; `None` if no node has applied it.
    #[must_use]
    #[inline]
    pub fn first_applied(&self, index: Index) -> Option<FirstApplied> {
        let &Applied { command, result, state_hash, .. } = self.state_machine_safety.first(index)?;
        Some(FirstApplied { command, result, state_hash })
    }

    /// The highest index that any node has applied.
    #[must_use]
    #[inline]
    pub fn last_applied(&self) -> Index {
        self.state_machine_safety.last_index()
    }

    /// Every operation that a client asked for, with its effect and its answer.
    #[must_use]
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Searches for a legal order of the history, without the log. `budget` limits the steps of search for each key.
    /// The positions in the result are positions in [`History::operations`].
    #[must_use]
    pub fn judge(&self, budget: u64) -> Judgement {
        let calls: Vec<_> = self.history.operations().map(call).collect();
        judge(&calls, budget)
    }

    /// The findings so far.
    #[must_use]
    pub fn findings(&self) -> &Findings {
        &self.findings
    }

    /// Returns true if the run gave the checks anything to judge this property by. "Not observed" does not mean "held".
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
        let whole = [PreVoteRequests, StepDown, LeaderStickiness, LocalReads, Configurations];
        whole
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

    /// The markers, so that the world can count those that only the world can see. [`crate::markers`] lists them.
    pub fn markers_mut(&mut self) -> &mut Markers {
        &mut self.coverage.markers
    }
}
