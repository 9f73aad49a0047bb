//! Recognises JSON files that are not scenarios. Scenario folders often contain such files, and
//! users sometimes pass one by mistake.

use whitewater_components::kinds;
use whitewater_scenario::predicate::closest_match;
use whitewater_scenario::scenario::top_level_fields;

/// Every scenario has at least one of these fields, and other files rarely do.
const SCENARIO_FIELDS: [&str; 4] = ["nodes", "run_for", "timeline", "chaos"];

/// The JSON documents that Whitewater writes: the value of each one's `format` field, and a
/// description for error messages.
const KNOWN_DOCUMENT_FORMATS: [(&str, &str); 4] = [
    ("whitewater/campaign", "a campaign summary; pass its folder to `whitewater report`"),
    ("whitewater/zoo", "a zoo report; pass its folder to `whitewater report`"),
    ("whitewater/events", "the trace of a run"),
    ("whitewater/history", "a client history; check it with `whitewater judge`"),
];

/// Returns true if a text is probably a scenario: it has one of `SCENARIO_FIELDS`, possibly misspelt, or it
/// cannot be parsed.
pub(crate) fn is_scenario(text: &str) -> bool {
    let Ok(fields) = top_level_fields(text) else { return true };
    let has_field = |predicate: &dyn Fn(&str) -> bool| fields.iter().any(|field| predicate(&field.name));
    has_field(&|name| SCENARIO_FIELDS.contains(&name))
        || has_field(&|name| name == "version")
            && has_field(&|name| closest_match(name, SCENARIO_FIELDS).is_some())
}

/// Describes a text that is not a scenario, if its type is known.
pub(crate) fn describe_non_scenario(text: &str) -> Option<String> {
    let fields = top_level_fields(text).ok()?;
    let string_field = |name: &str| {
        let field = fields.iter().find(|field| field.name == name)?;
        serde_json::from_str::<String>(&text[field.value.clone()]).ok()
    };
    if string_field("$schema").is_some_and(|schema| schema.contains("json-schema.org")) {
        return Some(
            "this is a JSON Schema, not a scenario; refer to it in a scenario's `$schema` field".to_owned(),
        );
    }
    let format = string_field("format").filter(|format| format.starts_with("whitewater/"))?;
    if let Some(kind) = kinds().find(|kind| kind.capsule_format == format) {
        return Some(format!(
            "expected a scenario, found a run of a {}; pass it to `whitewater why` or `replay`",
            kind.noun
        ));
    }
    let description = KNOWN_DOCUMENT_FORMATS.iter().find(|(name, _)| *name == format);
    let description =
        description.map_or("a JSON result written by `whitewater`", |(_, description)| description);
    Some(format!("expected a scenario, found {description}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenario_is_recognised_by_its_fields_even_if_malformed() {
        let cases = [
            (r#"{ "name": "x", "nodes": 3 }"#, true),
            ("{ chaos: [] }", true),
            (r#"{ "version": 1, "nodez": 3 }"#, true),
            (r#"{ "notes": [] }"#, false),
            (r#"{ "version": 1, "#, true),
            ("", true),
            (r#"{ "compilerOptions": { "nodes": 3 } } // tsconfig.json"#, false),
            (
                r#"{ "name": "x", "version": "1.0.0", "scripts": {}, "dependencies": {}, "main": "index.js" }"#,
                false,
            ),
            (r#"[{ "nodes": 3 }]"#, false),
        ];
        cases.iter().for_each(|(text, expected)| assert_eq!(is_scenario(text), *expected, "{text}"));
    }

    #[test]
    fn json_schemas_and_result_files_are_recognised_as_not_scenarios() {
        let describe = |text: &str| describe_non_scenario(text).unwrap_or_default();
        assert!(describe(r#"{ "format": "whitewater/campaign" }"#).contains("a campaign summary"));
        assert!(describe(r#"{ "format": "whitewater/run" }"#).contains("result"));
        assert!(
            describe(r#"{ "$schema": "https://json-schema.org/draft/2020-12/schema" }"#)
                .contains("JSON Schema")
        );
        assert_eq!(describe_non_scenario(r#"{ "$schema": "scenario.schema.json", "nodes": 3 }"#), None);
    }
}
