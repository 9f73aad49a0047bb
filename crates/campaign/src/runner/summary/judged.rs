//! Judges the expectations over all seeds, unless there were too few runs to tell a miss from chance.
//!
//! The summary itself is not changed, so a resumed or merged campaign is judged on all of its runs.

use crate::runner::summary::{Limit, Standing, Summary};
use whitewater_scenario::plan::Bound;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::verdict::Measured;

/// A summary, judged with the `min_runs` of its scenario.
#[derive(Clone, Copy, Debug)]
pub struct Judged<'a> {
    summary: &'a Summary,
    has_enough_runs: bool,
    judges_single_run: bool,
}

impl Summary {
    /// The result as commands report it: with too few runs, a statistical expectation cannot fail.
    #[must_use]
    pub fn judged(&self, scenario: &Scenario) -> Judged<'_> {
        Judged { judges_single_run: scenario.judges_single_run(), ..Judged::new(self, scenario.min_runs()) }
    }

    /// The result for a caller that cannot show notes: too few runs excuse no miss.
    pub(crate) fn judged_strictly(&self, scenario: &Scenario) -> Judged<'_> {
        Judged { has_enough_runs: true, ..self.judged(scenario) }
    }
}

impl<'a> Judged<'a> {
    pub(super) fn new(summary: &'a Summary, min_runs: u64) -> Self {
        Self { summary, has_enough_runs: summary.totals.runs >= min_runs, judges_single_run: false }
    }

    /// The `sometimes` expectations that fail the scenario.
    pub fn never_met(self) -> impl Iterator<Item = &'a str> {
        self.summary.not_yet_met().filter(move |_| self.judges_sometimes() && self.has_enough_runs)
    }

    /// The unmet `sometimes` expectations that are not judged: runs are missing, or there was only one.
    pub fn unjudged(self) -> impl Iterator<Item = &'a str> {
        self.summary.not_yet_met().filter(move |_| !self.judges_sometimes())
    }

    fn judges_sometimes(self) -> bool {
        self.summary.is_complete() && (self.summary.wanted > 1 || self.judges_single_run)
    }

    /// Those of [`Summary::bounded`] that are met, or fail the scenario.
    pub fn bounded(self) -> impl Iterator<Item = (usize, Measured)> {
        self.summary.bounded().filter(move |(place, bound)| bound.held || self.is_conclusive(*place))
    }

    /// The expectations that were missed in too few runs, each with what was measured.
    pub fn inconclusive(self) -> impl Iterator<Item = String> {
        let never = self.summary.never_met().filter(move |_| !self.has_enough_runs);
        let bounds =
            self.summary.bounded().filter(move |(place, one)| !one.held && !self.is_conclusive(*place));
        let bounds = bounds.map(|(_, bound)| format!("`{}`, so far {}", bound.what, bound.measured));
        never.map(|what| format!("`{what}`, so far never")).chain(bounds)
    }

    /// Whether a miss of this bound counts. More runs cannot lower a max or raise a min.
    fn is_conclusive(self, place: usize) -> bool {
        let Limit { measure, percent, bound } = self.summary.bounds[&place];
        let has_samples = self.summary.measures.get(&measure).is_some_and(|values| values.count() > 0);
        self.has_enough_runs
            || has_samples && matches!((percent, bound), (100, Bound::AtMost(_)) | (0, Bound::AtLeast(_)))
    }

    /// The result of the scenario.
    #[must_use]
    pub fn standing(self) -> Standing {
        let summary = self.summary;
        if summary.differing > 0 {
            Standing::Differs
        } else if summary.violated > 0 {
            Standing::Violated
        } else if summary.refused.is_some() && summary.totals.runs == 0 {
            Standing::Refused
        } else if summary.unmet > 0
            || self.never_met().next().is_some()
            || self.bounded().any(|(_, bound)| !bound.held)
        {
            Standing::Unmet
        } else if summary.is_complete() {
            Standing::Held
        } else {
            Standing::Unfinished
        }
    }
}
