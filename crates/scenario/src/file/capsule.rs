//! The failure recorded in a capsule (a saved failing run).

use crate::duration::{DisplayDuration, DurationSpec};
use crate::file::names::PropertyName;
use crate::syntax::json::Json;
use schemars::JsonSchema;
use serde::de::{self, Deserialize, Deserializer, Visitor};
use std::fmt;
use whitewater_check::finding::{Finding, Stall};
use whitewater_check::property::Property;
use whitewater_check::types::{At, Nanos};

/// The failure recorded in a capsule (a saved failing run).
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `property`, `step` and `digest`")]
#[schemars(rename = "Found")]
pub struct RecordedFailure {
    /// The property that was violated.
    #[serde(deserialize_with = "deserialize_property")]
    #[schemars(with = "PropertyName")]
    pub property: Property,
    /// The step at which the violation was detected, counted from 1.
    #[schemars(extend("minimum" = 1, "maximum" = u32::MAX))]
    pub step: u64,
    /// The virtual time of that step.
    #[serde(default, deserialize_with = "deserialize_time")]
    #[schemars(with = "Option<DurationSpec>")]
    pub time: Option<Nanos>,
    /// The digest of the run, in hexadecimal.
    #[serde(deserialize_with = "deserialize_digest")]
    #[schemars(with = "String", extend("pattern" = "^0x[0-9a-fA-F]{1,16}$"))]
    pub digest: u64,
    /// The version of Whitewater that recorded the failure.
    #[schemars(extend("pattern" = "^[0-9]+\\.[0-9]+\\.[0-9]+([-+][0-9A-Za-z.+-]+)?$"))]
    pub version: Option<String>,
    /// The system under test.
    #[schemars(extend("pattern" = "\\S"))]
    pub system: Option<String>,
    /// The evidence for the violation.
    #[serde(default)]
    pub facts: Vec<String>,
    /// Intermediate digests in base64, used to find the step at which a replay diverges.
    #[schemars(extend("pattern" = "^[A-Za-z0-9+/]*={0,2}$"))]
    pub ladder: Option<String>,
    /// The original run, before shrinking.
    pub shrunk_from: Option<ShrunkFrom>,
}

/// The original failing run from which a capsule was shrunk.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `scenario`, `seed`, `steps`, `faults` and `nodes`")]
pub struct ShrunkFrom {
    /// The scenario's name.
    pub scenario: String,
    /// The seed.
    pub seed: u64,
    /// The number of steps up to the violation.
    #[schemars(extend("maximum" = u32::MAX))]
    pub steps: u64,
    /// The number of faults injected before the violation.
    #[schemars(extend("maximum" = u32::MAX))]
    pub faults: u64,
    /// The number of nodes.
    #[schemars(extend("minimum" = 1, "maximum" = 63))]
    pub nodes: u64,
}

impl ShrunkFrom {
    fn to_json(&self) -> Json {
        let mut json = Json::Object(vec![("scenario".to_owned(), Json::string(&self.scenario))]);
        let numeric_fields =
            [("seed", self.seed), ("steps", self.steps), ("faults", self.faults), ("nodes", self.nodes)];
        numeric_fields
            .into_iter()
            .for_each(|(name, number)| json.push_field(name, Json::Scalar(number.to_string())));
        json
    }
}

impl RecordedFailure {
    /// The prefix of a failure detail (an element of `facts`) that describes an unmet expectation.
    pub const EXPECTATION_PREFIX: &str = "expected ";

    /// Returns true if the run failed because one of the scenario's `expect` assertions was not met.
    #[must_use]
    pub fn is_unmet_expectation(&self) -> bool {
        self.property == Property::Progress
            && self.facts.iter().any(|failure_detail| failure_detail.starts_with(Self::EXPECTATION_PREFIX))
    }

    /// The failure, if it is a stall.
    #[must_use]
    pub fn stall(&self) -> Option<Finding> {
        let step = self.step.try_into().unwrap_or(u32::MAX);
        let at = At { step, time: self.time.unwrap_or(0), ..At::default() };
        let text = self.facts.first().cloned().unwrap_or_default();
        let is_stall = self.property == Property::Progress && !self.is_unmet_expectation();
        is_stall.then(|| Finding::of_stall(Stall::from_stored(&text), at, text))
    }

    /// Serializes the failure as the `found` field of a capsule (a saved failing run).
    pub(crate) fn to_json(&self) -> Json {
        let mut json = Json::Object(Vec::new());
        json.push_field("property", Json::string(self.property.name()));
        json.push_field("step", Json::Scalar(self.step.to_string()));
        let optional_fields = [
            ("time", self.time.map(|time| DisplayDuration(time).to_string())),
            ("digest", Some(format!("{:#018x}", self.digest))),
            ("version", self.version.clone()),
            ("system", self.system.clone()),
        ];
        for (name, value) in optional_fields {
            value.iter().for_each(|value| json.push_field(name, Json::string(value)));
        }
        self.shrunk_from
            .iter()
            .for_each(|original_run| json.push_field("shrunk_from", original_run.to_json()));
        if !self.facts.is_empty() {
            json.push_field(
                "facts",
                Json::List(self.facts.iter().map(|failure_detail| Json::string(failure_detail)).collect()),
            );
        }
        self.ladder
            .iter()
            .for_each(|encoded_checkpoints| json.push_field("ladder", Json::string(encoded_checkpoints)));
        json
    }
}

/// Returns true if `text` is a version such as `1.2.3`, with an optional suffix.
pub(crate) fn is_valid_version(text: &str) -> bool {
    let (version_numbers, suffix) = text.split_at(text.find(['-', '+']).unwrap_or(text.len()));
    let is_number =
        |component: &str| !component.is_empty() && component.bytes().all(|byte| byte.is_ascii_digit());
    let is_suffix_byte = |byte: u8| byte.is_ascii_alphanumeric() || b".+-".contains(&byte);
    version_numbers.split('.').count() == 3
        && version_numbers.split('.').all(is_number)
        && suffix.len() != 1
        && suffix.bytes().all(is_suffix_byte)
}

fn deserialize_property<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Property, D::Error> {
    PropertyName::deserialize(deserializer).map(|name| name.0)
}

fn deserialize_time<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Nanos>, D::Error> {
    Option::<DurationSpec>::deserialize(deserializer).map(|time| time.map(|time| time.0))
}

fn deserialize_digest<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    deserializer.deserialize_str(DigestVisitor)
}

struct DigestVisitor;

impl Visitor<'_> for DigestVisitor {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a digest such as \"0x00c0ffee00c0ffee\"")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<u64, E> {
        let digits =
            text.strip_prefix("0x").filter(|digits| digits.bytes().all(|byte| byte.is_ascii_hexdigit()));
        let digest = digits.and_then(|digits| u64::from_str_radix(digits, 16).ok());
        let valid_digest = digest.filter(|_| text.len() <= "0x".len() + 16);
        valid_digest.ok_or_else(|| E::invalid_value(de::Unexpected::Str(text), &self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_requires_three_numeric_components() {
        for valid_version in ["0.1.0", "10.20.30", "1.0.0-rc.1", "1.0.0+a-b"] {
            assert!(is_valid_version(valid_version), "{valid_version}");
        }
        for invalid_version in
            ["", "1", "1.0", "1.0.0.0", "1..0", "v1.0.0", "1.0.0-", "1.0.0 ", "1.0.x", "1.0.0-é"]
        {
            assert!(!is_valid_version(invalid_version), "{invalid_version}");
        }
    }
}
