//! Command-line options for exemptions: waivers, which turn off the check of a property, and known
//! failures, which are accepted.

use clap::{Args as ClapArgs, ValueHint};
use whitewater_check::exemptions::{ExemptionSource, Exemptions, InvalidExemption, KnownFailure, Waiver};
use whitewater_check::property::Property;
use whitewater_scenario::predicate::closest_match;
use whitewater_scenario::scenario::Scenario;

/// The waivers and known failures of a command.
#[derive(Clone, Debug, Default, ClapArgs)]
pub(crate) struct ExemptionArgs {
    /// Do not check these properties (see `list properties`); may be repeated
    #[arg(long, value_parser = parse_waiver, value_delimiter = ',')]
    #[arg(value_name = "PROPERTY", value_hint = ValueHint::Other)]
    waive: Vec<Waiver>,
    /// Accept a failure, given as 'PROPERTY: CAUSE' (-v prints both); may be repeated
    #[arg(long, value_parser = parse_known_failure, value_name = "FAILURE", value_hint = ValueHint::Other)]
    known_failure: Vec<KnownFailure>,
    /// Treat known failures like any other failure
    #[arg(long)]
    no_known_failures: bool,
    /// Those of the project file, if there is one.
    #[arg(skip)]
    pub(crate) project: Option<Exemptions>,
}

impl ExemptionArgs {
    /// Returns true if `--waive`, `--known-failure` or `--no-known-failures` was given.
    pub(crate) fn has_any_option(&self) -> bool {
        !self.waive.is_empty() || !self.known_failure.is_empty() || self.no_known_failures
    }

    /// Adds the waivers and known failures to a scenario. A capsule (saved failing run) does not get
    /// those of the project file, because they could stop its failure from reproducing.
    pub(crate) fn apply_to_scenario(&self, scenario: Scenario) -> Scenario {
        let exemptions = if scenario.recorded_failure().is_some() {
            self.command_line_exemptions()
        } else {
            self.effective_exemptions()
        };
        scenario.with_exemptions(&exemptions)
    }

    /// Returns the waivers and known failures of the command line and the project file combined.
    pub(crate) fn effective_exemptions(&self) -> Exemptions {
        self.command_line_exemptions().union(&self.project.clone().unwrap_or_default())
    }

    fn command_line_exemptions(&self) -> Exemptions {
        let exemptions = Exemptions::new(self.waive.clone(), self.known_failure.clone());
        if self.no_known_failures { exemptions.without_known_failures() } else { exemptions }
    }
}

fn parse_waiver(property: &str) -> Result<Waiver, String> {
    Waiver::new(property, "", ExemptionSource::CommandLine)
        .map_err(|error| exemption_error_message(&error, property))
}

fn parse_known_failure(text: &str) -> Result<KnownFailure, String> {
    let (property, cause) = text
        .split_once(':')
        .ok_or("expected 'PROPERTY: CAUSE'; run the failing command with -v to see both")?;
    KnownFailure::new(property, cause, "", ExemptionSource::CommandLine)
        .map_err(|error| exemption_error_message(&error, property))
}

fn exemption_error_message(error: &InvalidExemption, property: &str) -> String {
    match closest_match(property, Property::ALL.into_iter().map(Property::name)) {
        Some(suggestion) if property.parse::<Property>().is_err() => {
            format!("unknown property; did you mean `{suggestion}`?")
        }
        Some(_) | None => error.to_string(),
    }
}
