//! Waivers, known failures and the counts of causes as JSON, written and read.

use crate::encoding::big_numbers::Exact;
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
    pub(crate) fn of(Waiver { property, source, reason, .. }: &Waiver) -> Self {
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
    pub(crate) fn of(KnownFailure { cause, source, reason, recorded, .. }: &KnownFailure) -> Self {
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
    pub(crate) fn of(exemptions: &Exemptions) -> Option<Self> {
        (*exemptions != Exemptions::default()).then(|| Self {
            waivers: exemptions.waivers().iter().map(WaiverJson::of).collect(),
            known_failures: exemptions.known_failures().iter().map(KnownFailureJson::of).collect(),
            no_known_failures: exemptions.is_strict(),
        })
    }

    pub(crate) fn restored(self) -> Result<Exemptions, String> {
        let source =
            |name: &str| Source::from_name(name).ok_or_else(|| invalid(format!("unknown source `{name}`")));
        let waiver =
            |one: &WaiverJson| Waiver::new(&one.property, &one.reason, source(&one.source)?).map_err(invalid);
        let known = |one: &KnownFailureJson| {
            let mut known = KnownFailure::new(&one.property, &one.cause, &one.reason, source(&one.source)?)
                .map_err(invalid)?;
            known.recorded = one.recorded.map(|recorded| Frequency::new(recorded.runs, recorded.budget));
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
    seed: Option<Exact>,
    scenario: Option<String>,
}

impl CausesJson {
    pub(crate) fn of(counts: &CauseCounts) -> Option<Self> {
        let one = |(cause, count): (&Cause, &Occurrences)| {
            let (seed, scenario) = count.example.clone().unzip();
            let (property, cause) = (cause.property().name().to_owned(), cause.text().to_owned());
            CauseJson { property, cause, runs: count.runs, seed: seed.map(Exact), scenario }
        };
        (!counts.known.is_empty() || !counts.new.is_empty()).then(|| Self {
            known: counts.known.iter().map(one).collect(),
            new: counts.new.iter().map(one).collect(),
            known_runs: counts.known_runs,
        })
    }

    pub(crate) fn restored(self) -> Result<CauseCounts, String> {
        let one = |json: CauseJson| {
            let count = Occurrences::new(json.runs, json.seed.map(|seed| seed.0).zip(json.scenario));
            Ok((Cause::parse(&json.property, &json.cause).map_err(invalid)?, count))
        };
        let all =
            |list: Vec<CauseJson>| list.into_iter().map(one).collect::<Result<BTreeMap<_, _>, String>>();
        let mut counts = CauseCounts::default();
        (counts.known, counts.new, counts.known_runs) = (all(self.known)?, all(self.new)?, self.known_runs);
        Ok(counts)
    }
}

/// The runs that omitted a liveness stage or probe for one reason.
#[derive(Serialize, Deserialize)]
pub(crate) struct OmittedProbeJson {
    reason: String,
    runs: u64,
    seed: Option<Exact>,
    scenario: Option<String>,
}

impl OmittedProbeJson {
    pub(crate) fn of((reason, count): (&String, &Occurrences)) -> Self {
        let (seed, scenario) = count.example.clone().unzip();
        Self { reason: reason.clone(), runs: count.runs, seed: seed.map(Exact), scenario }
    }

    pub(crate) fn restored(self) -> (String, Occurrences) {
        (self.reason, Occurrences::new(self.runs, self.seed.map(|seed| seed.0).zip(self.scenario)))
    }
}

fn invalid(why: impl Display) -> String {
    format!("invalid report: {why}")
}
