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
use whitewater_check::property::{Class, Property};
use whitewater_sim::verdict::ExpectationResult;

#[doc(hidden)]
pub use crate::compat::zoo::*;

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
    /// The campaign that searched for it.
    pub campaign: &'static str,
    /// The detection results of all campaigns.
    pub bag: DetectionResults,
    /// The shrunk run that reproduces the bug. `None` if no single run shows it, or none was shrunk.
    pub smallest: Option<SmallestRun>,
    /// The duration of the search, in milliseconds of real time.
    pub hunt_ms: u64,
    /// The duration of shrinking, in milliseconds of real time.
    pub shrink_ms: u64,
}

/// A table row: the detection results for one bug and, optionally, its blame check.
pub trait Row {
    /// Returns the detection results.
    fn hunted(&self) -> &BugResult;

    /// Returns the blame check counts: how many explanations blame the right step. `None` if no
    /// explanation was checked.
    fn stories(&self) -> Option<BlameCheckTotals> {
        None
    }

    /// Returns the number of campaigns that missed the bug because it was never triggered.
    fn untried(&self) -> usize {
        0
    }
}

impl Row for BugResult {
    fn hunted(&self) -> &BugResult {
        self
    }
}

/// The detection results for one bug, with its blame check and trigger count.
#[derive(Clone, Debug)]
pub struct CheckedBugResult {
    /// The detection results.
    pub hunted: BugResult,
    /// The blame check counts, if any explanation was checked.
    pub stories: Option<BlameCheckTotals>,
    /// The number of campaigns that missed the bug because it was never triggered.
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

/// Formats the share of explanations that blame a decisive step, and the number of lines that blame
/// a correct step.
fn blame_cells(row: &impl Row) -> [String; 2] {
    let Some(BlameCheckTotals { told: explained, named: cause_found, false_accusations }) = row.stories()
    else {
        return ["-", "-"].map(str::to_owned);
    };
    let share = match row.hunted().bug {
        Some(_) => format!("{cause_found}/{explained}"),
        None => "-".to_owned(),
    };
    [share, format_number(false_accusations)]
}

impl BugResult {
    /// Returns true if at most 5% of the campaigns missed the bug or, for the correct Raft, if no
    /// campaign failed.
    #[must_use]
    pub fn is_passed(&self) -> bool {
        let (missed, campaigns) = (self.missed_campaigns(), self.bag.campaigns.len());
        match self.bug {
            Some(_) => missed * 20 <= campaigns,
            None => missed == campaigns,
        }
    }

    fn name(&self) -> &'static str {
        self.bug.unwrap_or("(no bug)")
    }

    fn missed_campaigns(&self) -> usize {
        self.bag.missed(CampaignResult::first)
    }

    fn expects_class(&self, class: Class) -> bool {
        self.properties.iter().any(|property| property.class() == class)
    }

    /// Formats the number of seeds within which `percent` percent of the campaigns detected the bug.
    fn seeds_quantile(&self, selector: DetectionSelector, percent: usize) -> String {
        self.bag.quantile(selector, percent).map_or("-".to_owned(), format_number)
    }

    /// Formats the median number of seeds until a safety or liveness violation. Empty if no such
    /// property detects this bug.
    fn median_seeds_to_property(&self) -> String {
        if self.expects_class(Class::Outcome) {
            self.seeds_quantile(property_detection, 50)
        } else {
            String::new()
        }
    }

    /// Returns the protocol invariant and the safety or liveness property that most campaigns violated.
    /// An entry is empty if no property of its class detects this bug.
    fn most_frequent_violations(&self) -> [String; 2] {
        [(invariant_detection as DetectionSelector, Class::Early), (property_detection, Class::Outcome)].map(
            |(selector, class)| match self.bag.most_common(selector) {
                Some(name) => ExpectationResult::title_of(name).to_owned(),
                None if self.expects_class(class) => "never".to_owned(),
                None => String::new(),
            },
        )
    }
}

fn invariant_detection(campaign: &CampaignResult) -> Option<&Detection> {
    campaign.early.as_ref()
}

fn property_detection(campaign: &CampaignResult) -> Option<&Detection> {
    campaign.outcome.as_ref()
}

/// The steps and faults of the smallest run, before and after shrinking.
fn shrink_cells(shrunk: &SmallestRun) -> [String; 2] {
    let SmallestRun { from, to, .. } = shrunk;
    let change = |from: u64, to: u64| format!("{} -> {}", format_number(from), format_number(to));
    [change(from.steps.into(), to.steps.into()), change(from.faults as u64, to.faults as u64)]
}
