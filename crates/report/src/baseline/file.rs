//! Reads and writes `whitewater-baseline.json`. It has one line for each statistic, so a diff shows which have changed.

use crate::baseline::unique_keys::UniqueKeys;
use crate::baseline::{Baseline, MAX_TIME_SCALE};
use crate::encoding::tagged::json_document;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;

const FORMAT_NAME: &str = "whitewater/baseline";
const FORMAT_VERSION: u32 = 1;

/// The baselines of a project.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BaselineFile {
    format: String,
    version: u32,
    /// By the name of the system, or of the runner's test.
    pub systems: BTreeMap<String, Baseline>,
    /// The name of the project file with which each of `systems` was recorded, as far as that is known.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub projects: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with `format`, `version` and `systems`")]
struct Header {
    format: String,
    version: u32,
}

/// Why a text is no baseline that this release can read.
#[derive(Debug)]
pub enum BaselineError {
    /// It is not JSON, or does not have the format.
    Damaged(serde_json::Error),
    /// It has this version of the format.
    OtherVersion(u32),
}

impl Default for BaselineFile {
    fn default() -> Self {
        Self {
            format: FORMAT_NAME.to_owned(),
            version: FORMAT_VERSION,
            systems: BTreeMap::new(),
            projects: BTreeMap::new(),
        }
    }
}

impl BaselineFile {
    /// Reads the file's text.
    ///
    /// # Errors
    ///
    /// Returns the first error.
    pub fn parse(text: &str) -> Result<Self, BaselineError> {
        // Another version may have other fields, which must not be reported as damage.
        let header: Header = serde_json::from_str(text).map_err(BaselineError::Damaged)?;
        if header.format != FORMAT_NAME {
            return Err(BaselineError::Damaged(Error::custom(format!(
                "its `format` is not `{FORMAT_NAME}`"
            ))));
        }
        if header.version != FORMAT_VERSION {
            return Err(BaselineError::OtherVersion(header.version));
        }
        serde_json::from_str::<UniqueKeys>(text).map_err(BaselineError::Damaged)?;
        serde_json::from_str(text).map_err(BaselineError::Damaged)
    }

    /// The file's text.
    #[must_use]
    pub fn to_text(&self) -> String {
        json_document(self)
    }
}

pub(super) fn read_time_scale<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    let scale = Some(u64::deserialize(deserializer)?).filter(|scale| (1..=MAX_TIME_SCALE).contains(scale));
    scale.ok_or_else(|| Error::custom(format!("`time_scale` must be from 1 to {MAX_TIME_SCALE}")))
}

/// Each statistic's values are one string, such as `"151ms 163ms 1.02s"`.
pub(super) mod values {
    use crate::baseline::BASELINE_SEEDS;
    use crate::sections::measures::format_short;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use std::collections::BTreeMap;
    use whitewater_scenario::measure::Statistic;
    use whitewater_scenario::parse_measure_value;

    type Values = BTreeMap<Statistic, Vec<u64>>;

    pub(in crate::baseline) fn serialize<S: Serializer>(
        values: &Values,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_map(values.iter().map(|(statistic, values)| {
            let words = values.iter().map(|value| format_short(statistic.measure, *value as f64));
            (statistic.key(), Vec::from_iter(words).join(" "))
        }))
    }

    pub(in crate::baseline) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Values, D::Error> {
        let lines = BTreeMap::<String, String>::deserialize(deserializer)?;
        lines.iter().map(|(key, line)| parse_line(key, line).map_err(Error::custom)).collect()
    }

    fn parse_line(key: &str, line: &str) -> Result<(Statistic, Vec<u64>), String> {
        let statistic = Statistic::from_key(key).ok_or_else(|| format!("unknown measure `{key}`"))?;
        let parse = |word: &str| {
            parse_measure_value(statistic.measure, word)
                .map_err(|_| format!("`{word}` is no value of `{key}`"))
        };
        let mut values: Vec<u64> = line.split_whitespace().map(parse).collect::<Result<_, _>>()?;
        if values.len() as u64 > BASELINE_SEEDS {
            return Err(format!("`{key}` has more than {BASELINE_SEEDS} values"));
        }
        values.sort_unstable();
        Ok((statistic, values))
    }
}
