//! Predicates in a scenario file. They may name the markers of `whitewater_check`.
//!
//! A wrong predicate is kept with its mistake. So `check` can report the mistake at its place in the string, together
//! with all other mistakes.

use crate::predicate::{self, Compare, Group, Mistake, Predicate};
use serde::de::{self, Deserialize, Deserializer, Visitor};
use std::fmt;
use whitewater_check::markers::Marker;

/// The markers that predicates may name. A predicate refers to a marker by its position in this list.
#[must_use]
pub fn marker_names() -> Vec<&'static str> {
    Marker::ALL.iter().map(|marker| marker.name()).collect()
}

/// A predicate, or what is wrong with its text.
#[derive(Clone, Debug)]
pub(crate) struct Condition(pub(crate) Result<predicate::Condition, Mistake>);

impl Condition {
    pub(crate) fn parsed(&self) -> &predicate::Condition {
        self.0.as_ref().expect("a file with a wrong predicate does not become a scenario")
    }

    /// The condition, if a [`Predicate`] can represent it.
    pub(crate) fn basic(&self) -> Option<Predicate> {
        self.parsed().as_predicate().cloned()
    }

    /// The condition, if a plan must carry it as an annotation.
    pub(crate) fn annotation(&self) -> Option<predicate::Condition> {
        Some(self.parsed()).filter(|parsed| parsed.as_predicate().is_none()).cloned()
    }

    /// The predicate of a trigger. If an annotation decides instead, it is always true.
    pub(crate) fn predicate(&self) -> Predicate {
        self.basic().unwrap_or(Predicate::Count(Group::Up, Compare::AtLeast, 0))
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
