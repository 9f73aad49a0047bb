//! The waivers and known failures of a scenario file. A capsule needs them to reproduce its run.

use crate::file::names::PropertyName;
use crate::syntax::json::Json;
use schemars::JsonSchema;
use serde::Deserialize;
use whitewater_check::exemptions::{self, Exemptions, InvalidExemption, Source};

/// A property that is not checked.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `property` and `reason`")]
pub(crate) struct Waiver {
    /// Any property except `panicked`.
    property: PropertyName,
    /// Why it is waived.
    reason: Option<String>,
}

/// A failure that is reported but does not fail the run.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `property`, `cause` and `reason`")]
pub(crate) struct KnownFailure {
    /// The violated property.
    property: PropertyName,
    /// The cause, exactly as the failure's report prints it.
    #[schemars(extend("pattern" = "\\S"))]
    cause: String,
    /// Why it is accepted.
    reason: Option<String>,
}

impl Waiver {
    pub(crate) fn resolve(&self) -> Result<exemptions::Waiver, InvalidExemption> {
        let reason = self.reason.as_deref().unwrap_or_default();
        exemptions::Waiver::new(self.property.0.name(), reason, Source::Scenario)
    }
}

impl KnownFailure {
    pub(crate) fn resolve(&self) -> Result<exemptions::KnownFailure, InvalidExemption> {
        let reason = self.reason.as_deref().unwrap_or_default();
        exemptions::KnownFailure::new(self.property.0.name(), &self.cause, reason, Source::Scenario)
    }
}

/// Replaces a file's exemptions. Omits the system's own waivers, which it declares on every run.
pub(crate) fn write_exemptions(file: &mut Json, exemptions: &Exemptions) {
    let entry_json = |values: [&str; 3]| {
        let fields =
            ["property", "cause", "reason"].into_iter().zip(values).filter(|(_, text)| !text.is_empty());
        Json::Object(fields.map(|(name, text)| (name.to_owned(), Json::string(text))).collect())
    };
    let waivers = exemptions.waivers().iter().filter(|waiver| waiver.source != Source::System);
    let waivers: Vec<Json> =
        waivers.map(|waiver| entry_json([waiver.property.name(), "", &waiver.reason])).collect();
    let known = exemptions.known_failures().iter();
    let known = known
        .map(|failure| entry_json([failure.cause.property().name(), failure.cause.text(), &failure.reason]))
        .collect();
    for (name, entries) in [("waivers", waivers), ("known_failures", known)] {
        file.remove(name);
        if !entries.is_empty() {
            file.push(name, Json::List(entries));
        }
    }
}
