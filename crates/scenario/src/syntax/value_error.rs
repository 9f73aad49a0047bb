//! The error of a JSON value that does not fit its type. Error recovery acts on its kind, and its message uses the terms
//! of JSON instead of Rust's.

use crate::syntax::path::PathStep;
use serde::de::{self, Expected, Unexpected};
use std::fmt;

#[derive(Debug)]
pub(crate) struct ValueError<'a> {
    /// The path from the root to the value. For an unknown field, it ends at the object.
    pub(crate) path: Vec<PathStep<'a>>,
    pub(crate) kind: ValueErrorKind,
    pub(crate) message: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ValueErrorKind {
    MissingField(&'static str),
    /// A field or a string is none of the `known` names.
    UnknownName {
        name: String,
        known: Vec<String>,
    },
    /// A list has too few or too many elements.
    WrongLength,
    /// A variant that has arguments is written as a plain string.
    MissingArguments,
    Other,
}

impl<'a> ValueError<'a> {
    pub(super) fn new(kind: ValueErrorKind, message: impl Into<String>) -> Self {
        Self { path: Vec::new(), kind, message: message.into() }
    }

    pub(super) fn other(message: impl Into<String>) -> Self {
        Self::new(ValueErrorKind::Other, message)
    }

    /// Makes the path start at the enclosing object or list.
    pub(super) fn inside(mut self, step: PathStep<'a>) -> Self {
        self.path.insert(0, step);
        self
    }

    pub(crate) fn unknown_name(&self) -> Option<&str> {
        if let ValueErrorKind::UnknownName { name, .. } = &self.kind { Some(name) } else { None }
    }

    pub(crate) fn missing_field_name(&self) -> Option<&'static str> {
        if let ValueErrorKind::MissingField(name) = self.kind { Some(name) } else { None }
    }

    fn unknown(what: &str, name: &str, known: &[&str]) -> Self {
        let expected = match known {
            [] => format!("there are no {what}s"),
            [only] => format!("expected `{only}`"),
            [first, second] => format!("expected `{first}` or `{second}`"),
            _ => format!("expected one of `{}`", known.join("`, `")),
        };
        Self::new(unknown_name_kind(name, known), format!("unknown {what} `{name}`, {expected}"))
    }

    fn mismatch(what: &str, found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        let expected = expected.to_string();
        #[expect(clippy::wildcard_enum_match_arm, reason = "serde's own words suit the others")]
        let found = match found {
            // An integer that overflows is read as a float.
            Unexpected::Float(number) if expected == "u64" && number >= u64::MAX as f64 => {
                return Self::other(format!("expected a whole number up to {}", u64::MAX));
            }
            Unexpected::Float(number) => format!("floating point `{}`", serde_json::Value::from(number)),
            Unexpected::Unit => "null".to_owned(),
            Unexpected::Seq => "list".to_owned(),
            Unexpected::Map => "object".to_owned(),
            _ => found.to_string(),
        };
        let expected = match &*expected {
            "u64" => "a whole number",
            "a sequence" => "a list",
            other => other,
        };
        Self::other(format!("invalid {what}: {found}, expected {expected}"))
    }
}

fn unknown_name_kind(name: &str, known: &[&str]) -> ValueErrorKind {
    ValueErrorKind::UnknownName {
        name: name.to_owned(),
        known: known.iter().map(|&name| name.to_owned()).collect(),
    }
}

impl de::Error for ValueError<'_> {
    fn custom<T: fmt::Display>(message: T) -> Self {
        let message = message.to_string();
        // Serde's typed errors need a static list, so the visitors of properties, measures and nodes write this form.
        let kind = unknown_name(&message).map(|(name, known)| unknown_name_kind(name, &known));
        Self::new(kind.unwrap_or(ValueErrorKind::Other), message)
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        let kind = if found == Unexpected::UnitVariant {
            ValueErrorKind::MissingArguments
        } else {
            ValueErrorKind::Other
        };
        Self { kind, ..Self::mismatch("type", found, expected) }
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::mismatch("value", found, expected)
    }

    /// A pair checks its own length, so this is a list in the place of an object.
    fn invalid_length(_: usize, expected: &dyn Expected) -> Self {
        Self::invalid_type(Unexpected::Seq, expected)
    }

    fn unknown_variant(name: &str, known: &'static [&'static str]) -> Self {
        Self::unknown("name", name, known)
    }

    fn unknown_field(name: &str, known: &'static [&'static str]) -> Self {
        Self::unknown("field", name, known)
    }

    fn missing_field(name: &'static str) -> Self {
        Self::new(ValueErrorKind::MissingField(name), format!("missing field `{name}`"))
    }
}

impl fmt::Display for ValueError<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ValueError<'_> {}

/// Splits a message such as "unknown field `a`, expected one of `b`, `c`" into the unknown name and the known ones.
pub(crate) fn unknown_name(message: &str) -> Option<(&str, Vec<&str>)> {
    let mut words = message.strip_prefix("unknown ")?.split('`').skip(1).step_by(2);
    Some((words.next()?, words.collect()))
}
