//! Reports how well planted bugs are detected, as terminal tables, as Markdown and as JSON.

mod json;
mod markdown;
mod table;

pub use json::{document, json_lines};
pub use markdown::markdown;
pub use table::table;

use crate::text::format::format_number;
use whitewater_campaign::blame_check::BlameCheckTotals;
use whitewater_campaign::smallest::SmallestRun;
use whitewater_campaign::zoo::{CampaignResult, Detection, DetectionResults, DetectionSelector};
use whitewater_check::property::{Property, PropertyClass};
use whitewater_sim::verdict::ExpectationKey;

/// A planted bug and the results of the campaigns that searched for it.
#[derive(Clone, Debug)]
pub struct BugResult {
    /// The name of the bug. `None` for the correct Raft, which must pass every campaign.
    pub bug: Option<&'static str>,
    /// A one-sentence description of the bug.
    pub about: &'static str,
    /// The section of the paper or thesis with the rule that the bug violates.
    pub section: &'static str,
    /// The properties that can detect the bug. A violation of any one counts as a detection.
    pub properties: Vec<Property>,
    /// Public reports of the same bug in real systems. Empty if none is known.
    pub seen: &'static [&'static str],
    /// The name of the scenario that the campaigns ran to search for the bug.
    pub campaign: &'static str,
    /// The detection results of all campaigns.
    pub bag: DetectionResults,
    /// The shrunk run that reproduces the bug. `None` if the bug shows only in statistics over many
    /// runs, or if shrinking was not done.
    pub smallest: Option<SmallestRun>,
    /// The duration of the search, in milliseconds of real time.
    pub hunt_ms: u64,
    /// The duration of shrinking, in milliseconds of real time.
    pub shrink_ms: u64,
}

/// One row of the planted-bug tables: the detection results for a bug and, optionally, how
/// accurately the failure explanations identified that bug.
pub trait Row {
    /// Returns the planted bug, and the results of the campaigns that searched for it.
    fn hunted(&self) -> &BugResult;

    /// Returns how many failure explanations blamed a step at which the planted bug caused the failure.
    /// `None` if no explanation was checked.
    fn stories(&self) -> Option<BlameCheckTotals> {
        None
    }

    /// Returns the number of campaigns in which the planted bug was never triggered.
    fn untried(&self) -> usize {
        0
    }
}

impl Row for BugResult {
    fn hunted(&self) -> &BugResult {
        self
    }
}

/// The detection results for one planted bug, with the accuracy of the failure explanations and the
/// number of campaigns that never triggered the bug.
#[derive(Clone, Debug)]
pub struct CheckedBugResult {
    /// The planted bug, and the results of the campaigns that searched for it.
    pub hunted: BugResult,
    /// The accuracy counts of the failure explanations, if any explanation was checked.
    pub stories: Option<BlameCheckTotals>,
    /// The number of campaigns in which the planted bug was never triggered.
    pub untried: usize,
}

impl Row for CheckedBugResult {
    fn hunted(&self) -> &BugResult {
        &self.hunted
    }

    fn stories(&self) -> Option<BlameCheckTotals> {
        self.stories.filter(|counts| counts.told > 0)
    }

    fn untried(&self) -> usize {
        self.untried
    }
}

/// Formats two table cells: the fraction of failure explanations that blame a step at which the
/// planted bug caused the failure, and the number of explanation lines that blame a correct step.
fn blame_accuracy_cells(row: &impl Row) -> [String; 2] {
    let Some(BlameCheckTotals { told: explained_runs, named: correctly_blamed_runs, false_accusations }) =
        row.stories()
    else {
        return ["-", "-"].map(str::to_owned);
    };
    let correct_blame_ratio = match row.hunted().bug {
        Some(_) => format!("{correctly_blamed_runs}/{explained_runs}"),
        None => "-".to_owned(),
    };
    [correct_blame_ratio, format_number(false_accusations)]
}

impl BugResult {
    /// Returns true if at most 5% of the campaigns missed the bug or, for the correct Raft, if no
    /// campaign failed.
    #[must_use]
    pub fn is_passed(&self) -> bool {
        let (missed_count, campaign_count) = (self.missed_campaign_count(), self.bag.campaigns.len());
        match self.bug {
            Some(_) => missed_count * 20 <= campaign_count,
            None => missed_count == campaign_count,
        }
    }

    fn name(&self) -> &'static str {
        self.bug.unwrap_or("(no bug)")
    }

    fn missed_campaign_count(&self) -> usize {
        self.bag.missed_campaign_count(CampaignResult::first)
    }

    /// Returns true if the properties that can detect this bug include one of `class`: a protocol
    /// invariant, or a safety or liveness property.
    fn has_detecting_property(&self, class: PropertyClass) -> bool {
        self.properties.iter().any(|property| property.class() == class)
    }

    /// Formats the number of seeds within which `percent` percent of the campaigns detected the bug.
    fn format_seed_quantile(&self, selector: DetectionSelector, percent: usize) -> String {
        self.bag.quantile(selector, percent).map_or("-".to_owned(), format_number)
    }

    /// Formats the median number of seeds until a safety or liveness violation. Empty if no such
    /// property detects this bug.
    fn median_seeds_to_violation(&self) -> String {
        if self.has_detecting_property(PropertyClass::Outcome) {
            self.format_seed_quantile(property_detection, 50)
        } else {
            String::new()
        }
    }

    /// Returns the names of the protocol invariant and of the safety or liveness property that the most
    /// campaigns violated. If none was violated, the name is `never`, or empty if no such check is
    /// expected to detect this bug.
    fn most_frequent_violations(&self) -> [String; 2] {
        [
            (invariant_detection as DetectionSelector, PropertyClass::Early),
            (property_detection, PropertyClass::Outcome),
        ]
        .map(|(selector, class)| match self.bag.most_common(selector) {
            Some(name) => ExpectationKey::from_stored(name).name().to_owned(),
            None if self.has_detecting_property(class) => "never".to_owned(),
            None => String::new(),
        })
    }
}

fn invariant_detection(campaign: &CampaignResult) -> Option<&Detection> {
    campaign.early.as_ref()
}

fn property_detection(campaign: &CampaignResult) -> Option<&Detection> {
    campaign.outcome.as_ref()
}

/// Formats the step count and the fault count of a shrunk run, each as `before -> after`.
fn shrink_result_cells(shrunk_run: &SmallestRun) -> [String; 2] {
    let SmallestRun { from: before, to: after, .. } = shrunk_run;
    let format_before_after =
        |before: u64, after: u64| format!("{} -> {}", format_number(before), format_number(after));
    [
        format_before_after(before.steps.into(), after.steps.into()),
        format_before_after(before.faults as u64, after.faults as u64),
    ]
}
