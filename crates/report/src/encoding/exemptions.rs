//! The JSON form of waivers, known failures and failure counts by cause.

use crate::encoding::big_numbers::DecimalString;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Display;
use whitewater_campaign::fuzz::{CauseCounts, Occurrences};
use whitewater_check::exemptions::{Cause, Exemptions, Frequency, KnownFailure, Source, Waiver};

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
    recorded: Option<FrequencyJson>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct FrequencyJson {
    runs: u64,
    budget: u64,
}

impl KnownFailureJson {
    pub(crate) fn from_known_failure(
        KnownFailure { cause, source, reason, recorded, .. }: &KnownFailure,
    ) -> Self {
        Self {
            property: cause.property().name().to_owned(),
            cause: cause.text().to_owned(),
            recorded: recorded.map(|Frequency { runs, budget, .. }| FrequencyJson { runs, budget }),
            source: source.name().to_owned(),
            reason: reason.clone(),
        }
    }
}

/// The exemptions of one scenario.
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
        let source = |name: &str| {
            Source::from_name(name).ok_or_else(|| invalid_report(format!("unknown source `{name}`")))
        };
        let waiver = |json: &WaiverJson| {
            Waiver::new(&json.property, &json.reason, source(&json.source)?).map_err(invalid_report)
        };
        let known = |json: &KnownFailureJson| {
            let mut known =
                KnownFailure::new(&json.property, &json.cause, &json.reason, source(&json.source)?)
                    .map_err(invalid_report)?;
            known.recorded = json.recorded.map(|recorded| Frequency::new(recorded.runs, recorded.budget));
            Ok::<_, String>(known)
        };
        let exemptions = Exemptions::new(
            self.waivers.iter().map(waiver).collect::<Result<Vec<_>, _>>()?,
            self.known_failures.iter().map(known).collect::<Result<Vec<_>, _>>()?,
        );
        Ok(if self.no_known_failures { exemptions.strict() } else { exemptions })
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct CausesJson {
    known: Vec<CauseJson>,
    new: Vec<CauseJson>,
    known_runs: u64,
}

#[derive(Serialize, Deserialize)]
struct CauseJson {
    property: String,
    cause: String,
    runs: u64,
    seed: Option<DecimalString>,
    scenario: Option<String>,
}

impl CausesJson {
    pub(crate) fn from_counts(counts: &CauseCounts) -> Option<Self> {
        let to_json = |(cause, count): (&Cause, &Occurrences)| {
            let (seed, scenario) = count.example.clone().unzip();
            let (property, cause) = (cause.property().name().to_owned(), cause.text().to_owned());
            CauseJson { property, cause, runs: count.runs, seed: seed.map(DecimalString), scenario }
        };
        (!counts.known.is_empty() || !counts.new.is_empty()).then(|| Self {
            known: counts.known.iter().map(to_json).collect(),
            new: counts.new.iter().map(to_json).collect(),
            known_runs: counts.known_runs,
        })
    }

    pub(crate) fn restore(self) -> Result<CauseCounts, String> {
        let restore_cause = |json: CauseJson| {
            let count = Occurrences::new(json.runs, json.seed.map(|seed| seed.0).zip(json.scenario));
            Ok((Cause::parse(&json.property, &json.cause).map_err(invalid_report)?, count))
        };
        let restore_all = |list: Vec<CauseJson>| {
            list.into_iter().map(restore_cause).collect::<Result<BTreeMap<_, _>, String>>()
        };
        let mut counts = CauseCounts::default();
        (counts.known, counts.new, counts.known_runs) =
            (restore_all(self.known)?, restore_all(self.new)?, self.known_runs);
        Ok(counts)
    }
}

/// The runs that omitted a liveness stage or probe for one reason.
#[derive(Serialize, Deserialize)]
pub(crate) struct OmittedProbeJson {
    reason: String,
    runs: u64,
    seed: Option<DecimalString>,
    scenario: Option<String>,
}

impl OmittedProbeJson {
    pub(crate) fn from_entry((reason, count): (&String, &Occurrences)) -> Self {
        let (seed, scenario) = count.example.clone().unzip();
        Self { reason: reason.clone(), runs: count.runs, seed: seed.map(DecimalString), scenario }
    }

    pub(crate) fn restore(self) -> (String, Occurrences) {
        (self.reason, Occurrences::new(self.runs, self.seed.map(|seed| seed.0).zip(self.scenario)))
    }
}

fn invalid_report(reason: impl Display) -> String {
    format!("invalid report: {reason}")
}
