//! Deserializes the names of checked properties and of measures (metrics) in a scenario file.

use crate::model::measure::Measure;
use serde::de::{self, Deserialize, Deserializer, Visitor};
use std::fmt;
use whitewater_check::property::Property;

/// A checked property, such as election safety, deserialized from its name.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PropertyName(pub(crate) Property);

impl<'de> Deserialize<'de> for PropertyName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let valid_names = Property::ALL.iter().map(|property| property.name()).collect();
        let lookup = |name: &str| name.to_lowercase().replace([' ', '-'], "_").parse().ok();
        deserializer.deserialize_str(NameVisitor { name_category: "property", valid_names, lookup }).map(Self)
    }
}

impl<'de> Deserialize<'de> for Measure {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let valid_names = Self::ALL.into_iter().map(Self::name).collect();
        // Reports print the names with spaces.
        let lookup = |name: &str| Self::from_name(&name.replace(' ', "_"));
        deserializer.deserialize_str(NameVisitor { name_category: "measure", valid_names, lookup })
    }
}

/// A serde visitor that accepts one name from a fixed list and looks up its value.
struct NameVisitor<T> {
    name_category: &'static str,
    valid_names: Vec<&'static str>,
    lookup: fn(&str) -> Option<T>,
}

impl<T> Visitor<'_> for NameVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let example_name = self.valid_names.first().copied().unwrap_or_default();
        write!(f, "the name of a {} such as \"{example_name}\"", self.name_category)
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<T, E> {
        (self.lookup)(name).ok_or_else(|| {
            let quoted_names: Vec<String> =
                self.valid_names.iter().map(|valid_name| format!("`{valid_name}`")).collect();
            E::custom(format_args!(
                "unknown {} `{name}`, expected one of {}",
                self.name_category,
                quoted_names.join(", ")
            ))
        })
    }
}
