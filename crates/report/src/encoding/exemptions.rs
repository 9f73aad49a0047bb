//! The JSON form of waivers (disabled property checks), known (tolerated) failures, and failure
//! counts by cause.

use crate::encoding::big_numbers::DecimalString;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Display;
use whitewater_campaign::fuzz::{CauseCounts, CauseOccurrences};
use whitewater_check::exemptions::{
    Cause, ExemptionSource, Exemptions, FailureFrequency, KnownFailure, Waiver,
};
use whitewater_check::types::NodeId;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct WaiverJson {
    property: String,
    source: String,
    reason: String,
}

impl WaiverJson {
    pub(crate) fn from_waiver(Waiver { property, source, reason, .. }: &Waiver) -> Self {
        Self {
            property: property.name().to_owned(),
            source: source.name().to_owned(),
            reason: reason.clone(),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct KnownFailureJson {
    property: String,
    cause: String,
    source: String,
    reason: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    recorded: Option<FailureFrequencyJson>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct FailureFrequencyJson {
    runs: u64,
    budget: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    suite: Option<u64>,
}

impl KnownFailureJson {
    pub(crate) fn from_known_failure(
        KnownFailure { cause, source, reason, recorded: recorded_frequency, .. }: &KnownFailure,
    ) -> Self {
        Self {
            property: cause.property().name().to_owned(),
            cause: cause.text().to_owned(),
            recorded: recorded_frequency.map(|FailureFrequency { runs, budget, suite_version, .. }| {
                FailureFrequencyJson { runs, budget, suite: suite_version }
            }),
            source: source.name().to_owned(),
            reason: reason.clone(),
        }
    }
}

/// The JSON form of one scenario's disabled property checks and known (tolerated) failures.
#[derive(Serialize, Deserialize)]
pub(crate) struct ExemptionsJson {
    waivers: Vec<WaiverJson>,
    known_failures: Vec<KnownFailureJson>,
    no_known_failures: bool,
}

impl ExemptionsJson {
    pub(crate) fn from_exemptions(exemptions: &Exemptions) -> Option<Self> {
        (*exemptions != Exemptions::default()).then(|| Self {
            waivers: exemptions.waivers().iter().map(WaiverJson::from_waiver).collect(),
            known_failures: exemptions
                .known_failures()
                .iter()
                .map(KnownFailureJson::from_known_failure)
                .collect(),
            no_known_failures: exemptions.is_strict(),
        })
    }

    pub(crate) fn restore(self) -> Result<Exemptions, String> {
        let parse_source = |name: &str| {
            ExemptionSource::from_name(name)
                .ok_or_else(|| invalid_report_error(format!("unknown source `{name}`")))
        };
        let restore_waiver = |json: &WaiverJson| {
            Waiver::new(&json.property, &json.reason, parse_source(&json.source)?)
                .map_err(invalid_report_error)
        };
        let restore_known_failure = |json: &KnownFailureJson| {
            let mut known_failure =
                KnownFailure::new(&json.property, &json.cause, &json.reason, parse_source(&json.source)?)
                    .map_err(invalid_report_error)?;
            known_failure.recorded = json.recorded.map(|frequency| {
                FailureFrequency::new(frequency.runs, frequency.budget).with_suite_version(frequency.suite)
            });
            Ok::<_, String>(known_failure)
        };
        let exemptions = Exemptions::new(
            self.waivers.iter().map(restore_waiver).collect::<Result<Vec<_>, _>>()?,
            self.known_failures.iter().map(restore_known_failure).collect::<Result<Vec<_>, _>>()?,
        );
        Ok(if self.no_known_failures { exemptions.without_known_failures() } else { exemptions })
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct CauseCountsJson {
    known: Vec<CauseCountJson>,
    new: Vec<CauseCountJson>,
    known_runs: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    old_release: Option<OldReleaseJson>,
}

#[derive(Default, Serialize, Deserialize)]
struct OldReleaseJson {
    causes: Vec<CauseCountJson>,
    ended_runs: u64,
}

#[derive(Serialize, Deserialize)]
struct CauseCountJson {
    property: String,
    cause: String,
    runs: u64,
    seed: Option<DecimalString>,
    scenario: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    runs_by_scenario: BTreeMap<String, u64>,
}

impl CauseCountsJson {
    pub(crate) fn from_counts(counts: &CauseCounts) -> Option<Self> {
        let to_json = |(cause, occurrences): (&Cause, &CauseOccurrences)| {
            let (seed, scenario) = occurrences.example.clone().unzip();
            let by_scenario = counts.by_scenario.iter().filter(|((_, other), _)| other == cause);
            let runs_by_scenario = by_scenario.map(|((name, _), runs)| (name.clone(), *runs)).collect();
            let (property, cause) = (cause.property().name().to_owned(), cause.text().to_owned());
            CauseCountJson {
                property,
                cause,
                runs: occurrences.runs,
                seed: seed.map(DecimalString),
                scenario,
                runs_by_scenario,
            }
        };
        let old_release = (!counts.old_release.is_empty()).then(|| OldReleaseJson {
            causes: counts.old_release.iter().map(to_json).collect(),
            ended_runs: counts.ended_by_old_release,
        });
        (!counts.known.is_empty() || !counts.new.is_empty() || old_release.is_some()).then(|| Self {
            known: counts.known.iter().map(to_json).collect(),
            new: counts.new.iter().map(to_json).collect(),
            known_runs: counts.known_runs,
            old_release,
        })
    }

    pub(crate) fn restore(self) -> Result<CauseCounts, String> {
        let mut counts = CauseCounts::default();
        counts.known_runs = self.known_runs;
        let old_release = self.old_release.unwrap_or_default();
        counts.ended_by_old_release = old_release.ended_runs;
        for (list, causes) in [
            (self.known, &mut counts.known),
            (self.new, &mut counts.new),
            (old_release.causes, &mut counts.old_release),
        ] {
            for json in list {
                let cause = Cause::parse(&json.property, &json.cause).map_err(invalid_report_error)?;
                let by_scenario = json.runs_by_scenario.into_iter();
                counts.by_scenario.extend(by_scenario.map(|(name, runs)| ((name, cause.clone()), runs)));
                let example = json.seed.map(|seed| seed.0).zip(json.scenario);
                causes.insert(cause, CauseOccurrences::new(json.runs, example));
            }
        }
        Ok(counts)
    }
}

/// The number of runs that skipped part of the liveness check for one reason, or showed one departure, with an example run.
#[derive(Serialize, Deserialize)]
pub(crate) struct RunsByReasonJson {
    reason: String,
    runs: u64,
    seed: Option<DecimalString>,
    scenario: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    node: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    step: Option<u32>,
}

impl RunsByReasonJson {
    pub(crate) fn from_reason_and_count((reason, occurrences): (&String, &CauseOccurrences)) -> Self {
        let (seed, scenario) = occurrences.example.clone().unzip();
        let (node, step) = occurrences.place.map(|(node, step)| (node.to_string(), step)).unzip();
        Self {
            reason: reason.clone(),
            runs: occurrences.runs,
            seed: seed.map(DecimalString),
            scenario,
            node,
            step,
        }
    }

    pub(crate) fn restore(self) -> (String, CauseOccurrences) {
        let mut occurrences =
            CauseOccurrences::new(self.runs, self.seed.map(|seed| seed.0).zip(self.scenario));
        let slot = self.node.and_then(|name| name.strip_prefix('n')?.parse::<u8>().ok()?.checked_sub(1));
        occurrences.place = slot.map(NodeId).zip(self.step);
        (self.reason, occurrences)
    }
}

fn invalid_report_error(reason: impl Display) -> String {
    format!("invalid report: {reason}")
}
