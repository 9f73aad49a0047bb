//! The value of a system option in a scenario file: a whole number, or `true` and `false` for 1 and 0.

use crate::file::random_value::{MaybeRandom, Open};
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, Deserializer, IntoDeserializer, MapAccess, Visitor};
use std::fmt;

/// An option's value, which may be chosen at random.
pub(crate) struct OptionValue(pub(crate) MaybeRandom<u64>);

impl<'de> Deserialize<'de> for OptionValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(OptionVisitor).map(Self)
    }
}

/// An element of `between` or `one_of`.
struct Constant(u64);

impl<'de> Deserialize<'de> for Constant {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match deserializer.deserialize_any(OptionVisitor)? {
            MaybeRandom::Plain(number) => Ok(Self(number)),
            MaybeRandom::Between(..) | MaybeRandom::OneOf(_) => {
                Err(de::Error::custom("`between` and `one_of` cannot be nested"))
            }
        }
    }
}

struct OptionVisitor;

impl<'de> Visitor<'de> for OptionVisitor {
    type Value = MaybeRandom<u64>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a whole number, `true` or `false`")
    }

    fn visit_bool<E: de::Error>(self, enabled: bool) -> Result<MaybeRandom<u64>, E> {
        Ok(MaybeRandom::Plain(enabled.into()))
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<MaybeRandom<u64>, E> {
        Ok(MaybeRandom::Plain(number))
    }

    // An integer that overflows arrives as a float, and gets the same error as in any other field.
    fn visit_f64<E: de::Error>(self, number: f64) -> Result<MaybeRandom<u64>, E> {
        MaybeRandom::deserialize(number.into_deserializer())
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<MaybeRandom<u64>, A::Error> {
        Ok(match Open::deserialize(MapAccessDeserializer::new(map))? {
            Open::Between(Constant(low), Constant(high)) => MaybeRandom::Between(low, high),
            Open::OneOf(values) => MaybeRandom::OneOf(values.into_iter().map(|value| value.0).collect()),
        })
    }
}
