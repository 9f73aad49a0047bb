//! A scenario file's waivers (properties that are not checked) and known failures (reported, but not
//! failing the run). A saved failing run includes both, so that its replay has the same result.

use crate::file::names::PropertyName;
use crate::syntax::json::Json;
use schemars::JsonSchema;
use serde::Deserialize;
use whitewater_check::exemptions::{self, ExemptionSource, Exemptions, InvalidExemption};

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
        exemptions::Waiver::new(self.property.0.name(), reason, ExemptionSource::Scenario)
    }
}

impl KnownFailure {
    pub(crate) fn resolve(&self) -> Result<exemptions::KnownFailure, InvalidExemption> {
        let reason = self.reason.as_deref().unwrap_or_default();
        exemptions::KnownFailure::new(self.property.0.name(), &self.cause, reason, ExemptionSource::Scenario)
    }
}

/// Replaces the waivers and known failures in a scenario file's JSON. Omits waivers that come from
/// the system under test, because that system declares them again on every run.
pub(crate) fn write_exemptions(file_json: &mut Json, exemptions: &Exemptions) {
    let exemption_to_json = |field_values: [&str; 3]| {
        let fields = ["property", "cause", "reason"]
            .into_iter()
            .zip(field_values)
            .filter(|(_, text)| !text.is_empty());
        Json::Object(fields.map(|(field_name, text)| (field_name.to_owned(), Json::string(text))).collect())
    };
    let waivers = exemptions.waivers().iter().filter(|waiver| waiver.source != ExemptionSource::System);
    let waivers: Vec<Json> =
        waivers.map(|waiver| exemption_to_json([waiver.property.name(), "", &waiver.reason])).collect();
    let known_failures = exemptions.known_failures().iter();
    let known_failures = known_failures
        .map(|failure| {
            exemption_to_json([failure.cause.property().name(), failure.cause.text(), &failure.reason])
        })
        .collect();
    for (field_name, exemption_list) in [("waivers", waivers), ("known_failures", known_failures)] {
        file_json.remove_field(field_name);
        if !exemption_list.is_empty() {
            file_json.push_field(field_name, Json::List(exemption_list));
        }
    }
}
