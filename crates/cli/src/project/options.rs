//! The values that a project allows for an option of its system.

use serde_json::{Value, json};
use whitewater_scenario::per_node::split_node_prefix;

/// The values of one key in `[options]`. There is at least one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AllowedValues {
    /// A list, or a single fixed value.
    OneOf(Vec<u64>),
    /// An inclusive range.
    Between(u64, u64),
}

impl AllowedValues {
    /// The same values in the syntax of scenarios.
    pub(crate) fn to_json(&self) -> Value {
        match self {
            Self::OneOf(values) if values.len() == 1 => json!(values[0]),
            Self::OneOf(values) => json!({ "one_of": values }),
            Self::Between(min, max) => json!({ "between": [min, max] }),
        }
    }

    /// The values to validate against the system: all of a list, and both ends of a range.
    pub(crate) fn samples(&self) -> Vec<u64> {
        match self {
            Self::OneOf(values) => values.clone(),
            Self::Between(min, max) => vec![*min, *max],
        }
    }

    /// The allowed value that is closest to `value`.
    pub(crate) fn nearest(&self, value: u64) -> u64 {
        match self {
            Self::OneOf(values) => {
                values.iter().copied().min_by_key(|allowed| allowed.abs_diff(value)).unwrap_or(value)
            }
            Self::Between(min, max) => value.clamp(*min, *max),
        }
    }

    /// The values that switch a feature on, if there are any.
    pub(crate) fn nonzero(&self) -> Option<Self> {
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
