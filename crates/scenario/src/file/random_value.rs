//! Scenario values that may be random: a constant, `{"between": [a, b]}` or `{"one_of": [...]}`.
//!
//! A random value is sampled once per run. Each sample depends only on the seed and the value's
//! path in the file, so replacing one random value with a constant does not change the others.

use crate::bytes::{ByteRate, Size};
use crate::duration::{DisplayDuration, DurationSpec, split_range};
use crate::file::probability::Probability;
use crate::file::rate::ClockRate;
use crate::random::draws::{Key, KeyPurpose, address_of, uniform_between};
use crate::syntax::path::JsonPath;
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, Deserializer, IntoDeserializer, MapAccess, Visitor};
use std::fmt;
use std::marker::PhantomData;

/// A type of scenario value that can be chosen at random. The sampler draws an integer and converts
/// it to the type.
pub(crate) trait Sampleable: Copy + fmt::Debug {
    /// Describes a valid constant of this type, for the "expected ..." part of an error message.
    const EXPECTED_DESCRIPTION: &'static str;

    /// Whether `"a-b"` stands for `{"between": ["a", "b"]}`.
    const HAS_TEXT_RANGES: bool = false;

    /// Converts an integer to a value.
    fn from_number(number: u64) -> Self;

    /// Converts the value to an integer.
    fn to_number(self) -> u64;

    /// Formats the value in scenario file syntax.
    fn to_scenario_text(self) -> String;
}

impl Sampleable for u64 {
    const EXPECTED_DESCRIPTION: &'static str = "a whole number";

    fn from_number(number: u64) -> Self {
        number
    }

    fn to_number(self) -> u64 {
        self
    }

    fn to_scenario_text(self) -> String {
        self.to_string()
    }
}

impl Sampleable for bool {
    const EXPECTED_DESCRIPTION: &'static str = "`true`, `false`";

    fn from_number(number: u64) -> Self {
        number != 0
    }

    fn to_number(self) -> u64 {
        self.into()
    }

    fn to_scenario_text(self) -> String {
        self.to_string()
    }
}

impl Sampleable for DurationSpec {
    const EXPECTED_DESCRIPTION: &'static str = "a duration such as \"150ms\"";
    const HAS_TEXT_RANGES: bool = true;

    fn from_number(number: u64) -> Self {
        Self(number)
    }

    fn to_number(self) -> u64 {
        self.0
    }

    fn to_scenario_text(self) -> String {
        DisplayDuration(self.0).to_string()
    }
}

impl Sampleable for Size {
    const EXPECTED_DESCRIPTION: &'static str = Self::EXPECTED;

    fn from_number(number: u64) -> Self {
        Self(number)
    }

    fn to_number(self) -> u64 {
        self.0
    }

    fn to_scenario_text(self) -> String {
        self.to_string()
    }
}

impl Sampleable for ByteRate {
    const EXPECTED_DESCRIPTION: &'static str = Self::EXPECTED;

    fn from_number(number: u64) -> Self {
        Self(number)
    }

    fn to_number(self) -> u64 {
        self.0
    }

    fn to_scenario_text(self) -> String {
        self.to_string()
    }
}

impl Sampleable for Probability {
    const EXPECTED_DESCRIPTION: &'static str = Self::EXPECTED_DESCRIPTION;

    fn from_number(number: u64) -> Self {
        Self::from_per_billion(number)
    }

    fn to_number(self) -> u64 {
        self.to_per_billion()
    }

    fn to_scenario_text(self) -> String {
        self.to_string()
    }
}

impl Sampleable for ClockRate {
    const EXPECTED_DESCRIPTION: &'static str = Self::EXPECTED_DESCRIPTION;

    fn from_number(number: u64) -> Self {
        Self::from_ppm(number)
    }

    fn to_number(self) -> u64 {
        self.to_ppm()
    }

    fn to_scenario_text(self) -> String {
        self.to_string()
    }
}

/// A constant, or a value that is sampled once per run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MaybeRandom<T> {
    /// A constant value, the same in every run.
    Constant(T),
    /// A random value in this inclusive range.
    Between(T, T),
    /// A value chosen uniformly from the list. A value that is listed twice is twice as likely.
    OneOf(Vec<T>),
}

impl<T: Sampleable> MaybeRandom<T> {
    /// The min and max possible value, or `None` if the range or list is empty.
    pub(crate) fn possible_range(&self) -> Option<(u64, u64)> {
        match self {
            Self::Constant(value) => Some((value.to_number(), value.to_number())),
            Self::Between(low, high) if low.to_number() > high.to_number() => None,
            Self::Between(low, high) => Some((low.to_number(), high.to_number())),
            Self::OneOf(values) => {
                let numbers = values.iter().map(|value| value.to_number());
                Some((numbers.clone().min()?, numbers.max()?))
            }
        }
    }
}

/// Chooses the values of a scenario file's `between` and `one_of` fields for one seed, and keeps a
/// list of the choices for reports.
#[derive(Debug)]
pub(crate) struct Sampler {
    random_key: Key,
    sampled_values: Vec<(String, String)>,
}

impl Sampler {
    /// Creates the sampler for the run with this seed.
    pub(crate) fn new(seed: u64) -> Self {
        Self { random_key: Key::new(seed, KeyPurpose::Scenario, 0), sampled_values: Vec::new() }
    }

    /// Samples and records the value at `path` in the scenario file. Returns 0 for an empty range or
    /// list, which validation reports as an error.
    pub(crate) fn sample<T: Sampleable>(&mut self, path: &JsonPath<'_>, value_spec: &MaybeRandom<T>) -> T {
        if value_spec.possible_range().is_none() {
            return T::from_number(0);
        }
        let random_bits = |path: &str| self.random_key.draw(address_of(path));
        let (path, value) = match value_spec {
            MaybeRandom::Constant(value) => return *value,
            MaybeRandom::Between(low, high) => {
                let path = path.text();
                let number = uniform_between(random_bits(&path), low.to_number(), high.to_number());
                (path, T::from_number(number))
            }
            MaybeRandom::OneOf(values) => {
                let path = path.text();
                let index = uniform_between(random_bits(&path), 0, values.len() as u64 - 1);
                (path, values[index as usize])
            }
        };
        self.sampled_values.push((path, value.to_scenario_text()));
        value
    }

    /// Samples an optional field of the object at `path`, as a number.
    pub(crate) fn sample_field<T: Sampleable>(
        &mut self,
        path: &JsonPath<'_>,
        name: &str,
        value_spec: &Option<MaybeRandom<T>>,
    ) -> Option<u64> {
        Some(self.sample(&path.field(name), value_spec.as_ref()?).to_number())
    }

    /// Returns true for about half of all seeds. Swarm testing uses this coin flip to decide whether the
    /// fault kind that `path` names is disabled in this run.
    pub(crate) fn is_disabled_for_seed(&self, path: &JsonPath<'_>) -> bool {
        self.random_key.draw(address_of(&path.text())) & 1 == 1
    }

    /// Adds a choice that the caller made, such as the fault kinds that swarm testing disabled, to the
    /// list of this run's sampled values.
    pub(crate) fn record_choice(&mut self, path: &JsonPath<'_>, value: String) {
        self.sampled_values.push((path.text(), value));
    }

    /// Returns the path and text of each sampled value, in sampling order.
    pub(crate) fn into_sampled_values(self) -> Vec<(String, String)> {
        self.sampled_values
    }
}

/// The JSON forms of a random value: `{"between": [a, b]}` or `{"one_of": [...]}`. The enum is
/// externally tagged, because serde would otherwise lose the positions of errors.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RandomValueForm<T> {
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
        write!(f, "{}, {{\"between\": [low, high]}} or {{\"one_of\": [...]}}", T::EXPECTED_DESCRIPTION)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<MaybeRandom<T>, E> {
        let read = |text: &str| T::deserialize(IntoDeserializer::<E>::into_deserializer(text));
        match split_range(text).filter(|_| T::HAS_TEXT_RANGES) {
            Some((low, high)) => Ok(MaybeRandom::Between(read(&low)?, read(high)?)),
            None => read(text).map(MaybeRandom::Constant),
        }
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<MaybeRandom<T>, E> {
        // Another type's own message would not mention the random forms.
        let unexpected = |_: E| E::invalid_type(de::Unexpected::Bool(value), &self);
        T::deserialize(value.into_deserializer()).map(MaybeRandom::Constant).map_err(unexpected)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<MaybeRandom<T>, E> {
        T::deserialize(number.into_deserializer()).map(MaybeRandom::Constant)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<MaybeRandom<T>, E> {
        T::deserialize(number.into_deserializer()).map(MaybeRandom::Constant)
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<MaybeRandom<T>, E> {
        T::deserialize(number.into_deserializer()).map(MaybeRandom::Constant)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<MaybeRandom<T>, A::Error> {
        Ok(match RandomValueForm::deserialize(MapAccessDeserializer::new(map))? {
            RandomValueForm::Between(low, high) => MaybeRandom::Between(low, high),
            RandomValueForm::OneOf(values) => MaybeRandom::OneOf(values),
        })
    }
}
