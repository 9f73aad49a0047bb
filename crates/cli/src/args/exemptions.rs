//! The options that waive properties and accept known failures.

use clap::{Args as ClapArgs, ValueHint};
use whitewater_check::exemptions::{Exemptions, InvalidExemption, KnownFailure, Source, Waiver};
use whitewater_check::property::Property;
use whitewater_scenario::predicate::nearest;
use whitewater_scenario::scenario::Scenario;

/// The waivers and known failures of a command.
#[derive(Clone, Debug, Default, ClapArgs)]
pub(crate) struct ExemptionArgs {
    /// Do not check these properties (see `list properties`); may be repeated
    #[arg(long, value_parser = waiver, value_delimiter = ',')]
    #[arg(value_name = "PROPERTY", value_hint = ValueHint::Other)]
    waive: Vec<Waiver>,
    /// Accept a failure, given as 'PROPERTY: CAUSE' (-v prints both); may be repeated
    #[arg(long, value_parser = known_failure, value_name = "FAILURE", value_hint = ValueHint::Other)]
    known_failure: Vec<KnownFailure>,
    /// Treat known failures like any other failure
    #[arg(long)]
    no_known_failures: bool,
    /// Those of the project file, if there is one.
    #[arg(skip)]
    pub(crate) project: Option<Exemptions>,
}

impl ExemptionArgs {
    /// Returns true if one of the options was given.
    pub(crate) fn any(&self) -> bool {
        !self.waive.is_empty() || !self.known_failure.is_empty() || self.no_known_failures
    }

    /// Adds the exemptions to a scenario. A capsule keeps those that it was recorded with in place of the
    /// project's, so that it still reproduces.
    pub(crate) fn apply(&self, scenario: Scenario) -> Scenario {
        let exemptions = if scenario.found().is_some() { self.typed() } else { self.current() };
        scenario.with_exemptions(&exemptions)
    }

    /// The exemptions of the command line and the project file.
    pub(crate) fn current(&self) -> Exemptions {
        self.typed().with(&self.project.clone().unwrap_or_default())
    }

    fn typed(&self) -> Exemptions {
        let typed = Exemptions::new(self.waive.clone(), self.known_failure.clone());
        if self.no_known_failures { typed.strict() } else { typed }
    }
}

fn waiver(property: &str) -> Result<Waiver, String> {
    Waiver::new(property, "", Source::CommandLine).map_err(|error| explained(&error, property))
}

fn known_failure(text: &str) -> Result<KnownFailure, String> {
    let (property, cause) = text
        .split_once(':')
        .ok_or("expected 'PROPERTY: CAUSE'; run the failing command with -v to see both")?;
    KnownFailure::new(property, cause, "", Source::CommandLine).map_err(|error| explained(&error, property))
}

fn explained(error: &InvalidExemption, property: &str) -> String {
    match nearest(property, Property::ALL.into_iter().map(Property::name)) {
        Some(near) if property.parse::<Property>().is_err() => {
            format!("unknown property; did you mean `{near}`?")
        }
        Some(_) | None => error.to_string(),
    }
}
