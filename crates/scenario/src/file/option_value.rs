//! The value of a system option in a scenario file: a whole number, or `true` and `false` for 1 and 0.

use crate::file::random_value::{MaybeRandom, RandomValueForm};
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, Deserializer, IntoDeserializer, MapAccess, Visitor};
use std::fmt;

/// The value of an option of the system under test: a constant, or a value sampled once per run.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct OptionValue(pub(crate) MaybeRandom<u64>);

impl<'de> Deserialize<'de> for OptionValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(OptionValueVisitor).map(Self)
    }
}

/// A non-random option value, as required inside `between` or `one_of`.
struct ConstantOptionValue(u64);

impl<'de> Deserialize<'de> for ConstantOptionValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match deserializer.deserialize_any(OptionValueVisitor)? {
            MaybeRandom::Constant(number) => Ok(Self(number)),
            MaybeRandom::Between(..) | MaybeRandom::OneOf(_) => {
                Err(de::Error::custom("`between` and `one_of` cannot be nested"))
            }
        }
    }
}

struct OptionValueVisitor;

impl<'de> Visitor<'de> for OptionValueVisitor {
    type Value = MaybeRandom<u64>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a whole number, `true` or `false`")
    }

    fn visit_bool<E: de::Error>(self, enabled: bool) -> Result<MaybeRandom<u64>, E> {
        Ok(MaybeRandom::Constant(enabled.into()))
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<MaybeRandom<u64>, E> {
        Ok(MaybeRandom::Constant(number))
    }

    // The JSON parser passes an integer that overflows `u64` as a float. Delegate, so that the error
    // message is the same as for any other integer field.
    fn visit_f64<E: de::Error>(self, number: f64) -> Result<MaybeRandom<u64>, E> {
        MaybeRandom::deserialize(number.into_deserializer())
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<MaybeRandom<u64>, A::Error> {
        Ok(match RandomValueForm::deserialize(MapAccessDeserializer::new(map))? {
            RandomValueForm::Between(ConstantOptionValue(low), ConstantOptionValue(high)) => {
                MaybeRandom::Between(low, high)
            }
            RandomValueForm::OneOf(values) => {
                MaybeRandom::OneOf(values.into_iter().map(|value| value.0).collect())
            }
        })
    }
}
