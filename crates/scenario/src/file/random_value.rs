//! Scenario values that may be random: a constant, `{"between": [a, b]}` or `{"one_of": [...]}`.
//!
//! A random value is sampled once per run. The sample is keyed by the value's path in the file, so
//! making one value constant does not change the others.

use crate::duration::{DisplayDuration, Time};
use crate::file::probability::Probability;
use crate::file::rate::Rate;
use crate::random::draws::{Key, Purpose, address_of, between};
use crate::syntax::path::Path;
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, Deserializer, IntoDeserializer, MapAccess, Visitor};
use std::fmt;
use std::marker::PhantomData;

/// A type that can be sampled, by mapping its values to integers.
pub(crate) trait Sampleable: Copy + fmt::Debug {
    /// Describes a valid constant in error messages.
    const EXPECTED: &'static str;

    /// Converts an integer to a value.
    fn from_number(number: u64) -> Self;

    /// Converts the value to an integer.
    fn to_number(self) -> u64;

    /// Formats the value in scenario file syntax.
    fn render(self) -> String;
}

impl Sampleable for u64 {
    const EXPECTED: &'static str = "a whole number";

    fn from_number(number: u64) -> Self {
        number
    }

    fn to_number(self) -> u64 {
        self
    }

    fn render(self) -> String {
        self.to_string()
    }
}

impl Sampleable for Time {
    const EXPECTED: &'static str = "a duration such as \"150ms\"";

    fn from_number(number: u64) -> Self {
        Self(number)
    }

    fn to_number(self) -> u64 {
        self.0
    }

    fn render(self) -> String {
        DisplayDuration(self.0).to_string()
    }
}

impl Sampleable for Probability {
    const EXPECTED: &'static str = Self::EXPECTED;

    fn from_number(number: u64) -> Self {
        Self::per_billion(number)
    }

    fn to_number(self) -> u64 {
        self.to_per_billion()
    }

    fn render(self) -> String {
        self.to_string()
    }
}

impl Sampleable for Rate {
    const EXPECTED: &'static str = Self::EXPECTED;

    fn from_number(number: u64) -> Self {
        Self::ppm(number)
    }

    fn to_number(self) -> u64 {
        self.to_ppm()
    }

    fn render(self) -> String {
        self.to_string()
    }
}

/// A constant, or a value that is sampled once per run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MaybeRandom<T> {
    /// Exactly this value.
    Plain(T),
    /// A random value in this inclusive range.
    Between(T, T),
    /// One of these, all equally likely. A value that is listed twice is twice as likely.
    OneOf(Vec<T>),
}

impl<T: Sampleable> MaybeRandom<T> {
    /// The min and max possible value, or `None` if the range or list is empty.
    pub(crate) fn range(&self) -> Option<(u64, u64)> {
        match self {
            Self::Plain(value) => Some((value.to_number(), value.to_number())),
            Self::Between(low, high) if low.to_number() > high.to_number() => None,
            Self::Between(low, high) => Some((low.to_number(), high.to_number())),
            Self::OneOf(values) => {
                let numbers = values.iter().map(|value| value.to_number());
                Some((numbers.clone().min()?, numbers.max()?))
            }
        }
    }
}

/// Samples and records the random values of one run.
#[derive(Debug)]
pub(crate) struct Sampler {
    key: Key,
    sampled: Vec<(String, String)>,
}

impl Sampler {
    /// Creates the sampler for the run with this seed.
    pub(crate) fn new(seed: u64) -> Self {
        Self { key: Key::new(seed, Purpose::Scenario, 0), sampled: Vec::new() }
    }

    /// Samples the value at `path`. An empty range or list, which is an error in the file, yields 0.
    pub(crate) fn sample<T: Sampleable>(&mut self, path: &Path<'_>, spec: &MaybeRandom<T>) -> T {
        if spec.range().is_none() {
            return T::from_number(0);
        }
        let random_bits = |path: &str| self.key.draw(address_of(path));
        let (path, value) = match spec {
            MaybeRandom::Plain(value) => return *value,
            MaybeRandom::Between(low, high) => {
                let path = path.to_string();
                let number = between(random_bits(&path), low.to_number(), high.to_number());
                (path, T::from_number(number))
            }
            MaybeRandom::OneOf(values) => {
                let path = path.to_string();
                let index = between(random_bits(&path), 0, values.len() as u64 - 1);
                (path, values[index as usize])
            }
        };
        self.sampled.push((path, value.render()));
        value
    }

    /// Flips a fair coin, keyed by `path`, to decide whether an option is disabled in this run.
    pub(crate) fn is_disabled(&self, path: &Path<'_>) -> bool {
        self.key.draw(address_of(&path.to_string())) & 1 == 1
    }

    /// Records a random choice that was not made by `sample`.
    pub(crate) fn record(&mut self, path: &Path<'_>, value: String) {
        self.sampled.push((path.to_string(), value));
    }

    /// Returns the path and text of each sampled value, in sampling order.
    pub(crate) fn into_sampled(self) -> Vec<(String, String)> {
        self.sampled
    }
}

/// The forms of a random value. Externally tagged, so that errors keep their positions.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Open<T> {
    Between(T, T),
    OneOf(Vec<T>),
}

impl<'de, T: Sampleable + Deserialize<'de>> Deserialize<'de> for MaybeRandom<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(MaybeRandomVisitor(PhantomData))
    }
}

struct MaybeRandomVisitor<T>(PhantomData<T>);

impl<'de, T: Sampleable + Deserialize<'de>> Visitor<'de> for MaybeRandomVisitor<T> {
    type Value = MaybeRandom<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {{\"between\": [low, high]}} or {{\"one_of\": [...]}}", T::EXPECTED)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<MaybeRandom<T>, E> {
        T::deserialize(text.into_deserializer()).map(MaybeRandom::Plain)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<MaybeRandom<T>, E> {
        T::deserialize(number.into_deserializer()).map(MaybeRandom::Plain)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<MaybeRandom<T>, E> {
        T::deserialize(number.into_deserializer()).map(MaybeRandom::Plain)
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<MaybeRandom<T>, E> {
        T::deserialize(number.into_deserializer()).map(MaybeRandom::Plain)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<MaybeRandom<T>, A::Error> {
        Ok(match Open::deserialize(MapAccessDeserializer::new(map))? {
            Open::Between(low, high) => MaybeRandom::Between(low, high),
            Open::OneOf(values) => MaybeRandom::OneOf(values),
        })
    }
}
