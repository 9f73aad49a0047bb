//! Writes the JSON document of a campaign.
//!
//! Equal results give equal bytes, for any number of threads, and also if they were merged from shards. The document
//! contains the scenarios, so that results of different campaigns are not merged by mistake. `restore` reads it back.

use crate::documents::campaign_lines::{FORMAT, KindJson, VERSION, kind};
use crate::documents::histograms::{HistogramJson, PerRunJson};
use crate::documents::run::{End, Env, Scenario, scenario};
use crate::encoding::big_numbers::Exact;
use crate::encoding::checksum::checksum;
use crate::encoding::exemptions::{CausesJson, ExemptionsJson, OmittedProbeJson};
use crate::encoding::tagged::document;
use crate::outcome::identity::Identity;
use crate::outcome::record::{Record, Shards};
use crate::outcome::test_report::{Regressions, Status, Suite, TestReport};
use crate::sections::failure::Shown;
use crate::sections::failure_groups::{Earlier, Fate, Hung};
use crate::subject::Subject;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use whitewater_campaign::group::Group;
use whitewater_campaign::summary::{Limit, Summary};
use whitewater_scenario::plan::Bound;

/// The document of a campaign. `restore` checks its format and version before it reads the rest.
#[derive(Serialize, Deserialize)]
pub(crate) struct DocumentJson {
    #[serde(skip_deserializing)]
    format: &'static str,
    #[serde(skip_deserializing)]
    version: u32,
    pub(crate) asked: AskedJson,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) shards: Option<Shards>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) identity: Option<Identity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) suite: Option<Suite>,
    pub(crate) scenarios: Vec<ScenarioJson>,
    pub(crate) kinds: Vec<KindJson>,
    pub(crate) earlier: Vec<EarlierJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) regressions: Option<Regressions>,
    pub(crate) hung: Vec<HungJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) causes: Option<CausesJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) checks_run: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) omitted_probes: Vec<OmittedProbeJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) exemptions: Option<ExemptionsJson>,
    #[serde(flatten, skip_deserializing)]
    end: Option<End>,
    #[serde(skip_deserializing)]
    checksum: String,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct AskedJson {
    pub(crate) system: Option<String>,
    pub(crate) program: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) program_from_project: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) project_flags: Vec<String>,
    pub(crate) bug: Option<String>,
    pub(crate) settings: Vec<String>,
    pub(crate) stop_early: bool,
    pub(crate) keep_going: usize,
    pub(crate) timed: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ScenarioJson {
    pub(crate) shown: String,
    #[serde(flatten)]
    pub(crate) scenario: Scenario,
    pub(crate) wanted: Exact<u128>,
    /// Absent in documents of releases that did not count them.
    pub(crate) skipped_runs: Option<Exact<u128>>,
    pub(crate) repeated: u64,
    pub(crate) failing: Vec<Exact>,
    pub(crate) missed: Vec<MissedJson>,
    pub(crate) bounds: Vec<BoundJson>,
    pub(crate) histograms: BTreeMap<String, HistogramJson>,
    pub(crate) per_run: PerRunJson,
    pub(crate) text: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) exemptions: Option<ExemptionsJson>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct MissedJson {
    pub(crate) what: String,
    pub(crate) runs: u64,
    pub(crate) first: Exact,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct BoundJson {
    pub(crate) place: usize,
    pub(crate) measure: String,
    pub(crate) percent: u8,
    pub(crate) at_most: Option<u64>,
    pub(crate) at_least: Option<u64>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct EarlierJson {
    pub(crate) capsule: String,
    pub(crate) property: String,
    pub(crate) fate: String,
    pub(crate) why: Option<String>,
    pub(crate) evidence: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct HungJson {
    pub(crate) scenario: String,
    pub(crate) seed: Exact,
}

impl Record {
    /// The JSON document, with the exit code of the command. `env` adds the values that depend on the machine.
    #[must_use]
    pub fn text(&self, exit: u8, env: Option<Env>) -> String {
        let interrupted = exit == Status::Interrupted.exit_code();
        TestReport { interrupted, ..self.clone().into() }.document(exit, env)
    }

    fn asked(&self) -> AskedJson {
        let asked = self.subjects.first().map(|subject| &subject.asked);
        AskedJson {
            system: asked.and_then(|asked| asked.overrides.system.clone()),
            program: self.subjects.first().and_then(|subject| subject.external()),
            program_from_project: self.subjects.iter().any(|one| one.scenario.project_program().is_some()),
            project_flags: asked.map_or_else(Vec::new, |asked| asked.project_flags()),
            bug: asked.and_then(|asked| asked.overrides.bug.clone()),
            settings: asked.map_or_else(Vec::new, |asked| asked.settings.clone()),
            stop_early: asked.is_some_and(|asked| asked.stop_early),
            keep_going: self.named,
            timed: self.timed,
        }
    }
}

impl TestReport {
    /// The JSON document of a campaign, with the exit code of the command. `env` adds the values that depend on the
    /// machine.
    #[must_use]
    pub fn document(&self, exit: u8, env: Option<Env>) -> String {
        let record = &self.record;
        let hung = |hung: &Hung| HungJson { scenario: hung.scenario.clone(), seed: Exact(hung.seed) };
        let mut json = DocumentJson {
            format: FORMAT,
            version: VERSION,
            asked: record.asked(),
            shards: (!record.shards.are_complete()).then(|| record.shards.clone()),
            identity: self.identity.clone(),
            suite: self.suite.clone(),
            regressions: self.regressions.as_ref().map(Regressions::stored),
            scenarios: record.results().into_iter().zip(&self.skipped).map(one).collect(),
            kinds: record.groups.iter().map(kind_by_name).collect(),
            earlier: record.earlier.iter().map(|one| earlier(one, self.evidence.get(&one.capsule))).collect(),
            hung: record.hung.iter().map(hung).collect(),
            causes: CausesJson::of(&self.causes),
            checks_run: self.causes.exercised.map(|all| all.names().map(str::to_owned).collect()),
            omitted_probes: self.causes.omitted_probes.iter().map(OmittedProbeJson::of).collect(),
            exemptions: ExemptionsJson::of(&self.exemptions),
            end: Some(End::of(self, false, exit, env)),
            checksum: String::new(),
        };
        json.checksum = checksum(&serde_json::to_value(&json).expect("keys are strings"));
        document(&json)
    }
}

fn one(((subject, summary), &skipped): ((&Subject, &Summary), &u128)) -> ScenarioJson {
    let missed = summary.missed_by.iter();
    let missed = missed.map(|(what, found)| MissedJson {
        what: what.clone(),
        runs: found.runs,
        first: Exact(found.seed),
    });
    let histograms = summary.measures.iter();
    let histograms =
        histograms.map(|(measure, values)| (measure.name().to_owned(), HistogramJson::of(values)));
    ScenarioJson {
        shown: subject.name.clone(),
        scenario: scenario(subject, summary, Shown::Nothing),
        wanted: Exact(summary.wanted.saturating_add(skipped)),
        skipped_runs: Some(Exact(skipped)),
        repeated: summary.repeated,
        failing: summary.failing.iter().copied().map(Exact).collect(),
        missed: missed.collect(),
        bounds: bounds(summary),
        histograms: histograms.collect(),
        per_run: PerRunJson::of(&summary.per_run),
        text: subject.scenario.text().to_owned(),
        exemptions: ExemptionsJson::of(subject.scenario.exemptions()),
    }
}

fn bounds(summary: &Summary) -> Vec<BoundJson> {
    let bound = |(&place, limit): (&usize, &Limit)| {
        let (at_most, at_least) = match limit.bound {
            Bound::AtMost(most) => (Some(most), None),
            Bound::AtLeast(least) => (None, Some(least)),
        };
        BoundJson {
            place,
            measure: limit.measure.name().to_owned(),
            percent: limit.percent,
            at_most,
            at_least,
        }
    };
    summary.bounds.iter().map(bound).collect()
}

/// A group of failures whose capsule is named relative to the folder of the document.
fn kind_by_name(group: &Group) -> KindJson {
    let name = |path: &'_ str| path.rfind(['/', '\\']).map_or(0, |slash| slash + 1);
    kind(group, group.capsule.as_deref().map(|path| &path[name(path)..]))
}

fn earlier(earlier: &Earlier, evidence: Option<&String>) -> EarlierJson {
    let why = match &earlier.fate {
        Fate::Refused(why) => Some(why.clone()),
        Fate::Fails | Fate::Fixed => None,
    };
    EarlierJson {
        capsule: earlier.capsule.clone(),
        property: earlier.property.name().to_owned(),
        fate: earlier.fate.name().to_owned(),
        why,
        evidence: evidence.cloned(),
    }
}
