//! Predicates in a scenario file. They may name the markers of `whitewater_check`.
//!
//! An invalid predicate is stored with its syntax error, so that validation can report the exact
//! position inside the string along with all other errors.

use crate::predicate::{self, CompareOp, Group, Predicate, SyntaxError};
use serde::de::{self, Deserialize, Deserializer, Visitor};
use std::fmt;
use whitewater_check::markers::Marker;

/// The markers that predicates may name. A predicate refers to a marker by its position in this list.
#[must_use]
pub fn marker_names() -> Vec<&'static str> {
    Marker::ALL.iter().map(|marker| marker.name()).collect()
}

/// A parsed predicate, or its syntax error.
#[derive(Clone, Debug)]
pub(crate) struct Condition(pub(crate) Result<predicate::Condition, SyntaxError>);

impl Condition {
    pub(crate) fn parsed(&self) -> &predicate::Condition {
        self.0.as_ref().expect("a file with a wrong predicate does not become a scenario")
    }

    /// The condition, if a [`Predicate`] can represent it.
    pub(crate) fn as_predicate(&self) -> Option<Predicate> {
        self.parsed().as_predicate().cloned()
    }

    /// The condition, if a plan must carry it as an annotation.
    pub(crate) fn annotation(&self) -> Option<predicate::Condition> {
        Some(self.parsed()).filter(|parsed| parsed.as_predicate().is_none()).cloned()
    }

    /// The predicate for a trigger. It is always true if the real condition is in an annotation.
    pub(crate) fn trigger_predicate(&self) -> Predicate {
        self.as_predicate().unwrap_or(Predicate::Count(Group::Up, CompareOp::AtLeast, 0))
    }
}

impl<'de> Deserialize<'de> for Condition {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(ConditionVisitor)
    }
}

struct ConditionVisitor;

impl Visitor<'_> for ConditionVisitor {
    type Value = Condition;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a predicate such as \"leader elected\"")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Condition, E> {
        Ok(Condition(predicate::Condition::parse(text, &marker_names())))
    }
}
