//! Waivers and known failures: the violations that do not fail a run.
//!
//! A [`Waiver`] turns off a whole property. A [`KnownFailure`] accepts a single [`Cause`].

pub use crate::cause::Cause;

use crate::property::Property;
use std::fmt;

/// Who declared a waiver or a known failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Source {
    /// The project file.
    Project,
    /// A scenario or a capsule.
    Scenario,
    /// A command-line option.
    CommandLine,
    /// The system under test.
    System,
}

impl Source {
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

    /// The source with this identifier.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        [Self::Project, Self::Scenario, Self::CommandLine, Self::System]
            .into_iter()
            .find(|source| source.name() == name)
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Project => "whitewater.toml",
            Self::Scenario => "the scenario",
            Self::CommandLine => "the command line",
            Self::System => "the system",
        })
    }
}

/// A property that is not checked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Waiver {
    /// The property.
    pub property: Property,
    /// Who waived it.
    pub source: Source,
    /// The justification. Empty if none was given.
    pub reason: String,
}

impl Waiver {
    /// Waives the property with this name.
    ///
    /// # Errors
    ///
    /// If the property is unknown or is `panicked`, or if the project file gives no reason.
    pub fn new(property: &str, reason: &str, source: Source) -> Result<Self, InvalidExemption> {
        let property = property_named(property)?;
        if property == Property::Panicked {
            let message =
                "`panicked` cannot be waived, because the run cannot continue; list a known failure instead";
            return Err(InvalidExemption::new("property", message));
        }
        Ok(Self { property, source, reason: checked_reason(reason, source)? })
    }
}

/// A failure that is counted and reported, but does not fail a run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct KnownFailure {
    /// What identifies the failure.
    pub cause: Cause,
    /// Who listed it.
    pub source: Source,
    /// Why it is accepted. Empty if no reason was given.
    pub reason: String,
    /// How often it occurred when it was listed. Without this, it accepts any number of runs.
    pub recorded: Option<Frequency>,
}

/// How many runs of `whitewater test` had a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Frequency {
    /// The number of runs with the failure.
    pub runs: u64,
    /// The budget of that suite, in steps.
    pub budget: u64,
}

impl Frequency {
    /// Creates a frequency.
    #[must_use]
    pub fn new(runs: u64, budget: u64) -> Self {
        Self { runs, budget }
    }
}

impl KnownFailure {
    /// Accepts the violations of `property` that have exactly this cause.
    ///
    /// # Errors
    ///
    /// If [`Cause::parse`] fails, or if the project file gives no reason.
    pub fn new(property: &str, cause: &str, reason: &str, source: Source) -> Result<Self, InvalidExemption> {
        Ok(Self {
            cause: Cause::parse(property, cause)?,
            source,
            reason: checked_reason(reason, source)?,
            recorded: None,
        })
    }
}

impl Cause {
    /// Reads a cause as reports print it.
    ///
    /// # Errors
    ///
    /// If the property is unknown or the text is empty.
    pub fn parse(property: &str, text: &str) -> Result<Self, InvalidExemption> {
        let property = property_named(property)?;
        if text.trim().is_empty() {
            return Err(InvalidExemption::new(
                "cause",
                "the cause is empty; copy it from the failure's report",
            ));
        }
        Ok(Self::new(property, text))
    }
}

fn property_named(name: &str) -> Result<Property, InvalidExemption> {
    name.parse().map_err(|_| {
        InvalidExemption::new(
            "property",
            format!("unknown property `{name}`; see `whitewater list properties`"),
        )
    })
}

fn checked_reason(reason: &str, source: Source) -> Result<String, InvalidExemption> {
    let reason = crate::cause::one_line(reason);
    // The project file applies to every run, so its entries must be justified.
    if reason.is_empty() && source == Source::Project {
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

/// A set of waivers and known failures.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exemptions {
    waivers: Vec<Waiver>,
    known_failures: Vec<KnownFailure>,
    is_strict: bool,
    accepts_all: bool,
}

impl Exemptions {
    /// Creates a set. Of several entries for one property or cause, the first by [`Source`] is kept.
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
        Self { waivers, known_failures, is_strict: false, accepts_all: false }
    }

    /// The union of two sets.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        let merged = Self::new(
            self.waivers.iter().chain(&other.waivers).cloned(),
            self.known_failures.iter().chain(&other.known_failures).cloned(),
        );
        let accepts_all = self.accepts_all || other.accepts_all;
        if self.is_strict || other.is_strict { merged.strict() } else { Self { accepts_all, ..merged } }
    }

    /// The same set, in which every cause counts as known, so that a campaign can record them.
    #[doc(hidden)]
    #[must_use]
    pub fn accepting_all(self) -> Self {
        Self { accepts_all: !self.is_strict, ..self }
    }

    /// Returns true if every cause counts as known.
    #[doc(hidden)]
    #[must_use]
    pub fn accepts_all(&self) -> bool {
        self.accepts_all
    }

    /// The same waivers, with known failures disabled. They stay disabled in any union with this set.
    #[must_use]
    pub fn strict(&self) -> Self {
        Self { is_strict: true, ..Self::new(self.waivers.clone(), []) }
    }

    /// Returns true if known failures are turned off.
    #[must_use]
    pub fn is_strict(&self) -> bool {
        self.is_strict
    }

    /// The waivers, by property.
    #[must_use]
    pub fn waivers(&self) -> &[Waiver] {
        &self.waivers
    }

    /// The known failures, by property and cause.
    #[must_use]
    pub fn known_failures(&self) -> &[KnownFailure] {
        &self.known_failures
    }

    /// The waived properties.
    pub fn waived(&self) -> impl Iterator<Item = Property> {
        self.waivers.iter().map(|waiver| waiver.property)
    }

    /// Returns true if the property is waived.
    #[must_use]
    pub fn waives(&self, property: Property) -> bool {
        self.waived().any(|waived| waived == property)
    }

    /// Returns true if a failure with this cause is known.
    #[must_use]
    pub fn is_known(&self, cause: &Cause) -> bool {
        self.accepts_all || self.is_listed(cause)
    }

    /// Returns true if this cause has an entry.
    #[doc(hidden)]
    #[must_use]
    pub fn is_listed(&self, cause: &Cause) -> bool {
        self.known_failures.iter().any(|known| known.cause == *cause)
    }
}
