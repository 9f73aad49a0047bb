//! Finds out if a system accepts what a scenario asks of it: its options and its planted bug.
//!
//! A system refuses a choice as a whole, with its own message. The parts to blame are the fewest parts without which
//! the system accepts the choice.

use crate::jobs::batch::MakeRunner;
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::asked::Part;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;

/// The largest number of parts that are considered.
const MOST_PARTS: usize = 10;

/// Returns every part of the scenario's choice that this system refuses for at least one seed, with the reason.
#[must_use]
pub fn misfits(scenario: &Scenario, make: MakeRunner) -> Vec<(Part, String)> {
    let mut fitting = Fitting { runner: make(), plan: scenario.plan(0) };
    let mut misfits: Vec<(Part, String)> = Vec::new();
    let choices = scenario.choices();
    for choice in &choices {
        // Every later choice differs from the first one in a single option. If the first was accepted, that option is
        // to blame.
        let other = choice.options.iter().find(|(name, value)| choices[0].options[*name] != **value);
        let other = other.map(|(name, _)| Part::Option(name.clone()));
        if other.as_ref().is_some_and(|other| misfits.iter().any(|(part, _)| part == other)) {
            continue;
        }
        let choice = without(choice, misfits.iter().map(|(part, _)| part));
        let Some(why) = fitting.refusal(&choice) else { continue };
        let Some(parts) = other.map(|other| vec![other]).or_else(|| fitting.fewest(&choice)) else {
            misfits.push((Part::System, why));
            return misfits;
        };
        for part in &parts {
            let alone = without(&choice, parts.iter().filter(|other| *other != part));
            misfits.extend(fitting.refusal(&alone).map(|why| (part.clone(), why)));
        }
    }
    misfits
}

struct Fitting {
    runner: Box<dyn Runner>,
    plan: Plan,
}

impl Fitting {
    fn refusal(&mut self, choice: &SystemConfig) -> Option<String> {
        let plan = Plan { system: choice.clone(), ..self.plan.clone() };
        self.runner.refusal(&plan).map(|Unsupported(why)| why)
    }

    /// Returns the fewest parts of a choice without which the system accepts it. Options that the system requires are
    /// never among them.
    fn fewest(&mut self, choice: &SystemConfig) -> Option<Vec<Part>> {
        let parts: Vec<Part> = Part::all_of(choice).take(MOST_PARTS).collect();
        let mut sets: Vec<u32> = (1..1 << parts.len()).collect();
        sets.sort_by_key(|set| set.count_ones());
        let chosen = |set: u32| parts.iter().enumerate().filter(move |(n, _)| set & 1 << n != 0);
        let set = sets.into_iter().find(|set| {
            let less = without(choice, chosen(*set).map(|(_, part)| part));
            self.refusal(&less).is_none()
        });
        set.map(|set| chosen(set).map(|(_, part)| part.clone()).collect())
    }
}

/// Returns the choice without these parts.
fn without<'a>(choice: &SystemConfig, parts: impl Iterator<Item = &'a Part>) -> SystemConfig {
    let mut less = choice.clone();
    parts.for_each(|part| part.take_from(&mut less));
    less
}
