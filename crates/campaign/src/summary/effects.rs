//! What the actions of a scenario did over many runs.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use whitewater_scenario::kind_in_scenario;
use whitewater_sim::verdict::Verdict;
use whitewater_sim::{ActionReport, NoEffect};

/// An entry of the timeline, or a chaos rule, that has had no effect in any run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdleAction {
    /// Where it is in the scenario.
    pub place: ActionPlace,
    /// The most telling reason of any run.
    pub reason: NoEffect,
    /// For a message filter: the kinds that were sent on its links.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub sent: BTreeSet<String>,
    /// For a `heal`: the actions that it did not end.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub continuing: BTreeSet<String>,
}

/// A position in one of the scenario's lists, counted from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ActionPlace {
    /// An entry of `timeline`.
    Timeline(usize),
    /// A rule of `chaos`.
    Chaos(usize),
}

/// The order in which runs are merged does not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionEffects {
    /// How many runs this covers. Those of earlier releases are not among them.
    pub runs: u64,
    /// How many of them reached the end of `run_for`.
    pub complete_runs: u64,
    /// How many nodes the recovery check crashed.
    pub recovery_crashes: u64,
    /// In how many runs a `committed_at_least` was met only during the recovery check.
    #[serde(default)]
    pub late_commit_runs: u64,
    /// In how many runs an `eventually` was met only after the faults had ended.
    #[serde(default)]
    pub late_condition_runs: u64,
    /// The entries of the timeline that did not wait in some run, because a marker was true already.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub stale_markers: BTreeSet<usize>,
    /// Ordered by place.
    pub no_effect: Vec<IdleAction>,
}

impl ActionEffects {
    /// The effects of one run.
    #[must_use]
    pub fn of_run(verdict: &Verdict) -> Self {
        let reports = &verdict.details.periods.actions;
        let timeline = (0..).map(ActionPlace::Timeline).zip(&reports.timeline);
        let chaos = (0..).map(ActionPlace::Chaos).zip(&reports.chaos);
        let to_idle_action = |(place, report): (ActionPlace, &ActionReport)| {
            Some(IdleAction {
                place,
                reason: report.no_effect?,
                sent: report.sent_kinds.iter().map(|kind| kind_in_scenario(*kind).to_owned()).collect(),
                continuing: report.continuing.iter().map(|name| (*name).to_owned()).collect(),
            })
        };
        Self {
            runs: 1,
            complete_runs: reports.is_complete.into(),
            recovery_crashes: reports.recovery_crashes,
            late_commit_runs: verdict.has_late_commits().into(),
            late_condition_runs: verdict.has_late_condition().into(),
            stale_markers: (0..reports.timeline.len())
                .filter(|index| reports.timeline[*index].has_stale_marker)
                .collect(),
            no_effect: timeline.chain(chaos).filter_map(to_idle_action).collect(),
        }
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        if self.runs == 0 {
            return self.clone_from(other);
        }
        self.runs = self.runs.saturating_add(other.runs);
        self.complete_runs = self.complete_runs.saturating_add(other.complete_runs);
        self.recovery_crashes = self.recovery_crashes.saturating_add(other.recovery_crashes);
        self.late_commit_runs = self.late_commit_runs.saturating_add(other.late_commit_runs);
        self.late_condition_runs = self.late_condition_runs.saturating_add(other.late_condition_runs);
        self.stale_markers.extend(&other.stale_markers);
        self.no_effect.retain_mut(|action| {
            let Ok(position) = other.no_effect.binary_search_by_key(&action.place, |other| other.place)
            else {
                return false;
            };
            let other = &other.no_effect[position];
            action.reason = action.reason.min(other.reason);
            action.sent.extend(other.sent.iter().cloned());
            action.continuing.extend(other.continuing.iter().cloned());
            true
        });
    }
}
