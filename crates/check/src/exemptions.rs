//! Waivers and known failures: the violations that do not fail a run.
//!
//! A [`Waiver`] turns off a whole property. A [`KnownFailure`] accepts a single failure signature,
//! a [`Cause`].

pub use crate::cause::{ADAPTER_ERROR, Cause};

use crate::finding::Finding;
use crate::property::Property;
use std::fmt;

/// Where a waiver or a known failure was declared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ExemptionSource {
    /// The project file.
    Project,
    /// A scenario file or a capsule (a saved failing run).
    Scenario,
    /// A command-line option.
    CommandLine,
    /// The system under test.
    System,
}

impl ExemptionSource {
    /// The identifier used in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Project => "project",
            Self::Scenario => "scenario",
            Self::CommandLine => "command_line",
            Self::System => "system",
        }
    }

    /// Parses the JSON identifier of an exemption source; `None` if it is unknown.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        [Self::Project, Self::Scenario, Self::CommandLine, Self::System]
            .into_iter()
            .find(|source| source.name() == name)
    }
}

impl fmt::Display for ExemptionSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Project => "whitewater.toml",
            Self::Scenario => "the scenario",
            Self::CommandLine => "the command line",
            Self::System => "the system",
        })
    }
}

/// A declaration that violations of one property are ignored.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Waiver {
    /// The waived property.
    pub property: Property,
    /// Where the waiver was declared.
    pub source: ExemptionSource,
    /// Why the property is waived. Empty if no reason was given.
    pub reason: String,
}

impl Waiver {
    /// Waives the property with this name.
    ///
    /// # Errors
    ///
    /// If the property is unknown or is `panicked`, or if the project file gives no reason.
    pub fn new(property: &str, reason: &str, source: ExemptionSource) -> Result<Self, InvalidExemption> {
        let property = parse_property(property)?;
        if property == Property::Panicked {
            let message =
                "`panicked` cannot be waived, because the run cannot continue; list a known failure instead";
            return Err(InvalidExemption::new("property", message));
        }
        Ok(Self { property, source, reason: validate_reason(reason, source)? })
    }
}

/// A failure that is counted and reported, but does not fail a run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct KnownFailure {
    /// The signature that identifies the failure.
    pub cause: Cause,
    /// Where the known failure was declared.
    pub source: ExemptionSource,
    /// Why the failure is accepted. Empty if no reason was given.
    pub reason: String,
    /// How often the failure occurred when it was listed. If `None`, any number of failing runs is
    /// accepted.
    pub recorded: Option<FailureFrequency>,
}

/// How many runs of `whitewater test` had a given failure, and the step budget of that test suite.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct FailureFrequency {
    /// The number of runs with the failure.
    pub runs: u64,
    /// The total number of simulation steps that the test suite was allowed when `runs` was counted.
    pub budget: u64,
    /// The version of the suite in which `runs` was counted; `None` for the first.
    pub suite_version: Option<u64>,
}

impl FailureFrequency {
    /// Creates a failure frequency from the number of failing runs and the suite's step budget.
    #[must_use]
    pub fn new(failing_runs: u64, step_budget: u64) -> Self {
        Self { runs: failing_runs, budget: step_budget, suite_version: None }
    }

    /// Also sets the version of the suite.
    #[must_use]
    pub fn with_suite_version(self, suite_version: Option<u64>) -> Self {
        Self { suite_version, ..self }
    }
}

impl KnownFailure {
    /// Creates a known failure that accepts the violations of `property` with exactly this failure
    /// signature.
    ///
    /// # Errors
    ///
    /// If [`Cause::parse`] fails, or if the project file gives no reason.
    pub fn new(
        property: &str,
        cause: &str,
        reason: &str,
        source: ExemptionSource,
    ) -> Result<Self, InvalidExemption> {
        Ok(Self {
            cause: Cause::parse(property, cause)?,
            source,
            reason: validate_reason(reason, source)?,
            recorded: None,
        })
    }
}

impl Cause {
    /// Parses a failure signature from a property name and the cause text that failure reports print.
    ///
    /// # Errors
    ///
    /// If the property is unknown or the text is empty.
    pub fn parse(property: &str, text: &str) -> Result<Self, InvalidExemption> {
        let property = parse_property(property)?;
        if text.trim().is_empty() {
            return Err(InvalidExemption::new(
                "cause",
                "the cause is empty; copy it from the failure's report",
            ));
        }
        Ok(Self::new(property, text))
    }
}

fn parse_property(name: &str) -> Result<Property, InvalidExemption> {
    name.parse().map_err(|_| {
        InvalidExemption::new(
            "property",
            format!("unknown property `{name}`; see `whitewater list properties`"),
        )
    })
}

fn validate_reason(reason: &str, source: ExemptionSource) -> Result<String, InvalidExemption> {
    let reason = crate::cause::to_single_line(reason);
    // The project file applies to every run, so each waiver or known failure in it needs a reason.
    if reason.is_empty() && source == ExemptionSource::Project {
        return Err(InvalidExemption::new("reason", "the reason is empty; say why this is acceptable"));
    }
    Ok(reason)
}

/// Why a waiver or a known failure was rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidExemption {
    field: &'static str,
    message: String,
}

impl InvalidExemption {
    fn new(field: &'static str, message: impl Into<String>) -> Self {
        Self { field, message: message.into() }
    }

    /// The invalid field: `property`, `cause` or `reason`.
    #[must_use]
    pub fn field(&self) -> &'static str {
        self.field
    }
}

impl fmt::Display for InvalidExemption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for InvalidExemption {}

/// The violations that do not fail a run: waived properties and known failures.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exemptions {
    waivers: Vec<Waiver>,
    known_failures: Vec<KnownFailure>,
    known_failures_disabled: bool,
    accepts_all_causes: bool,
    saved_stall: Option<Finding>,
    /// The failures that the old release of an upgrade test has alone. They are accepted like known failures.
    old_release_causes: Vec<Cause>,
}

impl Exemptions {
    /// Creates a set of exemptions. If a property is waived twice or a failure is listed twice, only
    /// the exemption whose [`ExemptionSource`] sorts first is kept.
    pub fn new(
        waivers: impl IntoIterator<Item = Waiver>,
        known_failures: impl IntoIterator<Item = KnownFailure>,
    ) -> Self {
        let (mut waivers, mut known_failures) = (Vec::from_iter(waivers), Vec::from_iter(known_failures));
        // Sorting puts duplicates next to each other, ordered by source, so that the first one is kept.
        waivers.sort();
        waivers.dedup_by_key(|waiver| waiver.property);
        known_failures.sort();
        known_failures.dedup_by(|a, b| a.cause == b.cause);
        Self { waivers, known_failures, ..Self::default() }
    }

    /// Returns the waivers and known failures of both `self` and `other`.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        let merged = Self::new(
            self.waivers.iter().chain(&other.waivers).cloned(),
            self.known_failures.iter().chain(&other.known_failures).cloned(),
        )
        .with_saved_stall(self.saved_stall().or(other.saved_stall()).cloned());
        let accepts_all_causes = self.accepts_all_causes || other.accepts_all_causes;
        if self.known_failures_disabled || other.known_failures_disabled {
            merged.without_known_failures()
        } else {
            Self { accepts_all_causes, ..merged }
        }
    }

    /// Returns these exemptions with every failure treated as known, so that a campaign can record all
    /// failure signatures. Has no effect if known failures are disabled.
    #[must_use]
    pub fn accepting_all_causes(self) -> Self {
        Self { accepts_all_causes: !self.known_failures_disabled, ..self }
    }

    /// Returns true if every failure is treated as a known failure.
    #[must_use]
    pub fn accepts_all_causes(&self) -> bool {
        self.accepts_all_causes
    }

    /// Returns the same waivers with known failures disabled. Known failures also stay disabled in any
    /// union with the result.
    #[must_use]
    pub fn without_known_failures(&self) -> Self {
        Self {
            known_failures: Vec::new(),
            known_failures_disabled: true,
            accepts_all_causes: false,
            ..self.clone()
        }
    }

    /// Also accepts these failures of the old release, even if known failures are disabled. A union drops them.
    #[must_use]
    pub fn with_old_release_causes(self, old_release_causes: Vec<Cause>) -> Self {
        Self { old_release_causes, ..self }
    }

    /// The causes of the known failures, and of the old release's.
    pub fn accepted_causes(&self) -> impl Iterator<Item = &Cause> {
        self.known_failures.iter().map(|known_failure| &known_failure.cause).chain(&self.old_release_causes)
    }

    /// Sets the stall that an earlier run has saved. If it recurs, no fault excuses it.
    #[must_use]
    pub fn with_saved_stall(self, saved_stall: Option<Finding>) -> Self {
        Self { saved_stall, ..self }
    }

    /// See [`Exemptions::with_saved_stall`].
    #[must_use]
    pub fn saved_stall(&self) -> Option<&Finding> {
        self.saved_stall.as_ref()
    }

    /// Returns true if known failures are turned off.
    #[must_use]
    pub fn is_strict(&self) -> bool {
        self.known_failures_disabled
    }

    /// The waivers, sorted by property.
    #[must_use]
    pub fn waivers(&self) -> &[Waiver] {
        &self.waivers
    }

    /// The known failures, sorted by property and failure signature.
    #[must_use]
    pub fn known_failures(&self) -> &[KnownFailure] {
        &self.known_failures
    }

    /// The waived properties.
    pub fn waived_properties(&self) -> impl Iterator<Item = Property> {
        self.waivers.iter().map(|waiver| waiver.property)
    }

    /// Returns true if the property is waived.
    #[must_use]
    pub fn waives(&self, property: Property) -> bool {
        self.waived_properties().any(|waived_property| waived_property == property)
    }

    /// Returns true if a failure with this signature is accepted as a known failure.
    #[must_use]
    pub fn is_known(&self, cause: &Cause) -> bool {
        self.accepts_all_causes || self.accepted_causes().any(|accepted| accepted == cause)
    }

    /// Returns true if this failure signature is explicitly listed as a known failure.
    #[must_use]
    pub fn is_listed(&self, cause: &Cause) -> bool {
        self.known_failures.iter().any(|known_failure| known_failure.cause == *cause)
    }
}
