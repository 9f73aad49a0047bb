//! The digest of a scenario's source. It tells a user's edit from a change of Whitewater's defaults or presets.

use crate::draws::mix;
use crate::file::write_resolved::parse_verbatim;
use crate::scenario::Scenario;
use crate::syntax::json::Json;

/// These do not affect a run.
const IGNORED_FIELDS: [&str; 3] = ["$schema", "about", "note"];

/// Gives the scenario the digest of its `--set` options, and of `user_text`, from which it was parsed. A built-in scenario
/// has no such text. A capsule keeps the digest that it records.
#[must_use]
pub fn with_source(mut scenario: Scenario, user_text: Option<&str>, settings: &[String]) -> Scenario {
    if scenario.file.found.is_none() {
        let file_digest = user_text.map_or(0, |text| digest_of(&parse_verbatim(text)));
        let digest = settings.iter().fold(file_digest, |digest, setting| add_text(digest, setting));
        scenario.file.scenario_digest = Some(format!("{digest:#018x}"));
    }
    scenario
}

/// The digest of the scenario's source or, for a capsule, of the source of the scenario that failed.
#[must_use]
pub fn source_digest(scenario: &Scenario) -> Option<&str> {
    scenario.file.scenario_digest.as_deref()
}

/// Adds the digest of `scenario`, if it has one, to the text of a capsule that [`Scenario::format_plan`] has written.
#[must_use]
pub fn add_source_digest(capsule_text: String, scenario: &Scenario) -> String {
    let Some(digest) = source_digest(scenario) else { return capsule_text };
    let mut json = parse_verbatim(&capsule_text);
    json.set_field("scenario_digest", Json::string(digest), "found");
    json.to_file_text()
}

fn add_text(digest: u64, text: &str) -> u64 {
    text.bytes().fold(mix(digest, 0), |digest, byte| mix(digest, byte.into()))
}

fn digest_of(json: &Json) -> u64 {
    match json {
        Json::Scalar(text) => add_text(0, text.trim_matches(['"', '\''])),
        Json::List(elements) => elements.iter().fold(1, |digest, element| mix(digest, digest_of(element))),
        // A sum does not depend on the order of the fields.
        Json::Object(fields) => fields
            .iter()
            .filter(|(name, _)| !IGNORED_FIELDS.contains(&name.as_str()))
            .fold(2, |sum, (name, value)| sum.wrapping_add(add_text(digest_of(value), name))),
    }
}
