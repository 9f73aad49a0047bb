//! The values that a project allows for an option of its system.

use serde_json::{Value, json};
use whitewater_scenario::per_node::split_node_prefix;

/// The non-empty set of values that the project file's `[options]` table allows for one system
/// option.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AllowedValues {
    /// A list, or a single fixed value.
    OneOf(Vec<u64>),
    /// An inclusive range.
    Between(u64, u64),
}

impl AllowedValues {
    /// Converts the allowed values to the JSON syntax that scenario files use for a system option.
    pub(crate) fn to_json(&self) -> Value {
        match self {
            Self::OneOf(values) if values.len() == 1 => json!(values[0]),
            Self::OneOf(values) => json!({ "one_of": values }),
            Self::Between(min, max) => json!({ "between": [min, max] }),
        }
    }

    /// The values that the system is asked to accept when the project file is checked: every value of
    /// a list, or both ends of a range.
    pub(crate) fn values_to_validate(&self) -> Vec<u64> {
        match self {
            Self::OneOf(values) => values.clone(),
            Self::Between(min, max) => vec![*min, *max],
        }
    }

    /// The allowed value that is closest to `value`.
    pub(crate) fn nearest_allowed(&self, value: u64) -> u64 {
        match self {
            Self::OneOf(values) => values
                .iter()
                .copied()
                .min_by_key(|allowed_value| allowed_value.abs_diff(value))
                .unwrap_or(value),
            Self::Between(min, max) => value.clamp(*min, *max),
        }
    }

    /// Returns only the nonzero values, which enable a feature. `None` if zero is the only allowed
    /// value.
    pub(crate) fn nonzero_values(&self) -> Option<Self> {
        match self {
            Self::OneOf(values) => {
                let values: Vec<u64> = values.iter().copied().filter(|value| *value > 0).collect();
                (!values.is_empty()).then_some(Self::OneOf(values))
            }
            Self::Between(min, max) => (*max > 0).then_some(Self::Between(1.max(*min), *max)),
        }
    }
}

/// The name of an option without a prefix such as `n3.`.
pub(crate) fn strip_node_prefix(option: &str) -> &str {
    split_node_prefix(option).map_or(option, |(_, name)| name)
}
