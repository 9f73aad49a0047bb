//! Predicates in a scenario file. A predicate may name a coverage marker: an event of interest
//! that `whitewater_check` counts during a run.
//!
//! An invalid predicate is stored as its syntax error instead of failing deserialization. This lets
//! validation report the exact position inside the string, together with all other errors.

use crate::model::measure::{Measure, Quantity};
use crate::predicate::{self, SyntaxError};
use serde::de::{self, Deserialize, Deserializer, Visitor};
use std::fmt;
use whitewater_check::markers::all_markers;

/// The names of the coverage markers (events counted during a run) that predicates may use. A parsed
/// predicate refers to a marker by its position in this list.
#[must_use]
pub fn coverage_marker_names() -> Vec<&'static str> {
    all_markers().map(|(name, _)| name).collect()
}

/// A parsed predicate, or its syntax error.
#[derive(Clone, Debug)]
pub(crate) struct ConditionSpec(pub(crate) Result<predicate::Condition, SyntaxError>);

impl ConditionSpec {
    pub(crate) fn parsed_condition(&self) -> &predicate::Condition {
        self.0.as_ref().expect("a file with a wrong predicate does not become a scenario")
    }
}

impl<'de> Deserialize<'de> for ConditionSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(ConditionVisitor)
    }
}

struct ConditionVisitor;

impl Visitor<'_> for ConditionVisitor {
    type Value = ConditionSpec;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a predicate such as \"leader elected\"")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<ConditionSpec, E> {
        let parsed = predicate::Condition::parse(text, &coverage_marker_names());
        Ok(ConditionSpec(parsed.map_err(|error| {
            match text.get(error.at..error.at + error.width).and_then(Measure::from_name) {
                Some(measure) => {
                    SyntaxError { message: "a predicate cannot read a measure".to_owned(), ..error }
                        .with_help(for_bound(measure))
                }
                None => error,
            }
        })))
    }
}

/// The help for a measure that is written where an expectation or a predicate belongs.
pub(crate) fn for_bound(measure: Measure) -> String {
    let bound = match measure.quantity() {
        Quantity::Time => r#""percent": 100, "at_most": "1s""#,
        Quantity::Count => r#""percent": 100, "at_most": 1"#,
        Quantity::Ratio => r#""percent": 100, "at_most": 10"#,
        Quantity::Size => r#""percent": 100, "at_most": "1MiB""#,
        Quantity::PerSecond => r#""percent": 0, "at_least": 10"#,
    };
    format!(r#"expect {{ "measured": {{ "what": "{}", {bound} }} }}"#, measure.name())
}
