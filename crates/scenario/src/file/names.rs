//! Deserializes the names of properties and measures in a scenario file.

use crate::measure::Measure;
use serde::de::{self, Deserialize, Deserializer, Visitor};
use std::fmt;
use whitewater_check::property::Property;

/// A property, deserialized from its name.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PropertyName(pub(crate) Property);

/// A measure, deserialized from its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MeasureName(pub(crate) Measure);

impl<'de> Deserialize<'de> for PropertyName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let names = Property::ALL.iter().map(|property| property.name()).collect();
        let lookup = |name: &str| name.parse().ok();
        deserializer.deserialize_str(NameVisitor { category: "property", names, lookup }).map(Self)
    }
}

impl<'de> Deserialize<'de> for MeasureName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let names = Measure::ALL.iter().map(|measure| measure.name()).collect();
        deserializer
            .deserialize_str(NameVisitor { category: "measure", names, lookup: Measure::from_name })
            .map(Self)
    }
}

/// Accepts one of a fixed list of names.
struct NameVisitor<T> {
    category: &'static str,
    names: Vec<&'static str>,
    lookup: fn(&str) -> Option<T>,
}

impl<T> Visitor<'_> for NameVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first = self.names.first().copied().unwrap_or_default();
        write!(f, "the name of a {} such as \"{first}\"", self.category)
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<T, E> {
        (self.lookup)(name).ok_or_else(|| {
            let known: Vec<String> = self.names.iter().map(|known| format!("`{known}`")).collect();
            E::custom(format_args!(
                "unknown {} `{name}`, expected one of {}",
                self.category,
                known.join(", ")
            ))
        })
    }
}
