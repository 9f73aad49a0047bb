//! The failures of a scenario, one item for each kind. JUnit, GitHub and Markdown reports are all made from these
//! items.
//!
//! A campaign groups violations by their causal trails. Without these groups, there is one item for each violated
//! property.

use crate::outcome::status::Status;
use crate::sections::exemptions::{group_hint, waiver_hint};
use crate::sections::failure::divergence;
use crate::sections::headline::{UNMET, group_facts, short_heading};
use crate::subject::Subject;
use crate::text::format::{counted, grouped};
use whitewater_campaign::group::Group;
use whitewater_campaign::summary::{Found, Summary};
use whitewater_campaign::twice::Difference;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::Property;
use whitewater_sim::verdict::{Measured, Verdict};

/// A kind of failure of one scenario, or a problem of the whole command.
#[derive(Clone, Debug)]
pub(crate) struct Kind {
    /// The class of the failure.
    pub(crate) status: Status,
    /// What went wrong, in a few words.
    pub(crate) title: String,
    /// The causal trail, latest first. Empty if it is not known.
    pub(crate) trail: String,
    /// The number of failing runs, and of all runs. Empty for a problem of the whole command.
    pub(crate) rate: String,
    /// The seed and the step of the run that shows it best; in a campaign, the smallest one. Empty if no single run
    /// shows it.
    pub(crate) shown_by: String,
    /// The facts, as sentences.
    pub(crate) facts: Vec<String>,
    /// The path of its capsule.
    pub(crate) capsule: Option<String>,
    /// The command that runs it again.
    pub(crate) replay: Option<String>,
}

impl Kind {
    /// A failure that is not tied to a run.
    pub(crate) fn new(status: Status, title: String, fact: String) -> Self {
        let (trail, rate, shown_by) = Default::default();
        Self { status, title, trail, rate, shown_by, facts: vec![fact], capsule: None, replay: None }
    }

    /// What went wrong, and how often.
    pub(crate) fn headline(&self) -> String {
        if self.rate.is_empty() { self.title.clone() } else { format!("{}, {}", self.title, self.rate) }
    }

    /// A name that is unique within the scenario and the same in every campaign.
    pub(crate) fn name(&self) -> String {
        match self.trail.as_str() {
            "" => self.title.clone(),
            trail => format!("{} after {trail}", self.title),
        }
    }

    /// The facts and the command to repeat the failure, line by line.
    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        let shown_by = Some(&self.shown_by).filter(|run| !run.is_empty());
        let shown_by = shown_by.map(|run| format!("example: {run}"));
        self.facts
            .iter()
            .cloned()
            .chain(shown_by)
            .chain(self.replay.iter().map(|line| format!("replay: {line}")))
    }
}

/// Every kind of failure of a scenario. `groups` are the groups of the whole campaign, or empty.
pub(crate) fn kinds(subject: &Subject, summary: &Summary, groups: &[Group]) -> Vec<Kind> {
    let of = Of { subject, summary };
    let own = |group: &&Group| group.scenario == subject.name || group.scenario == subject.file;
    let mut kinds: Vec<Kind> =
        summary.difference.iter().map(|difference| of.difference(difference)).collect();
    let grouped: Vec<Kind> = groups.iter().filter(own).map(|group| of.group(group)).collect();
    match grouped.is_empty() {
        true => kinds.extend(summary.violation.iter().flat_map(|verdict| of.violations(verdict))),
        false => kinds.extend(grouped),
    }
    // A violation has no group if its second run, which writes the capsule, was interrupted or passed.
    if summary.violated > 0 && kinds.iter().all(|kind| kind.status != Status::Violated) {
        kinds.extend(summary.found.iter().map(|(property, found)| of.violation(*property, *found, None)));
    }
    let is_covered = |what: &str| groups.iter().filter(own).any(|group| group.covers(what));
    let missed = summary.missed.iter().filter(|verdict| !verdict.unmet().all(|one| is_covered(&one.what)));
    kinds.extend(missed.map(|verdict| of.missed(verdict)));
    let judged = summary.judged(&subject.scenario);
    kinds.extend(
        judged.never_met().map(|what| of.all(what.to_owned(), "no run met this expectation".to_owned())),
    );
    let bounds = judged.bounded().filter(|(_, bound)| !bound.held);
    kinds.extend(bounds.map(|(_, bound)| of.all(bound.what.clone(), bound.sentence())));
    kinds
}

/// The scenario and its results.
struct Of<'a> {
    subject: &'a Subject,
    summary: &'a Summary,
}

impl Of<'_> {
    fn rate(&self, runs: u64) -> String {
        format!("{} of {}", grouped(runs), counted(self.summary.totals.runs, "run"))
    }

    fn hint(&self, property: Property) -> Option<String> {
        waiver_hint(property, self.summary.found.keys().copied())
    }

    fn group(&self, group: &Group) -> Kind {
        let program = &self.subject.asked.program;
        let capsule = |capsule: &String| format!("{program} replay {}", crate::subject::quoted(capsule));
        let repeat = || self.subject.again(group.seed);
        Kind {
            status: Status::of_failure(group.property),
            title: if group.is_unmet_expectation() {
                UNMET.to_owned()
            } else {
                short_heading(group.property)
            },
            trail: group.trail.join(", "),
            rate: self.rate(group.runs),
            shown_by: seed_and_step(group.seed, group.step),
            facts: group_facts(group)
                .into_iter()
                .chain(group_hint(group, self.summary.found.keys().copied()))
                .collect(),
            capsule: group.capsule.clone(),
            replay: Some(group.capsule.as_ref().map_or_else(repeat, capsule)),
        }
    }

    /// One item for each violated outcome. Early properties lead to outcomes, so they only count if no outcome was
    /// violated. The facts come from the run of `verdict`.
    fn violations(&self, verdict: &Verdict) -> Vec<Kind> {
        let class = self.summary.found.keys().map(|property| property.class()).min();
        let found = |(&property, found): (&Property, &Found)| {
            let shown = verdict.found().find(|finding| finding.property == property);
            self.violation(property, *found, shown.map(|finding| (verdict.seed, finding)))
        };
        let worst = self.summary.found.iter().filter(|(property, _)| Some(property.class()) == class);
        let mut kinds: Vec<Kind> = worst.map(found).collect();
        let first = verdict.found().next().map(|first| short_heading(first.property));
        kinds.sort_by_key(|kind| Some(&kind.title) != first.as_ref());
        kinds
    }

    fn violation(&self, property: Property, found: Found, shown: Option<(u64, &Finding)>) -> Kind {
        let fact = |fact: &Fact| format!("{}, step {}", fact.text, grouped(fact.at.step));
        let facts = shown
            .iter()
            .flat_map(|(_, finding)| finding.facts.iter().map(fact))
            .chain(self.hint(property))
            .collect();
        let seed = shown.map_or(found.seed, |(seed, _)| seed);
        let kind = self.run(Status::Violated, found.runs, seed, self.subject.again(seed));
        let by_step = shown.map(|(seed, finding)| seed_and_step(seed, finding.at.step));
        Kind {
            title: short_heading(property),
            shown_by: by_step.unwrap_or_else(|| kind.shown_by.clone()),
            facts,
            ..kind
        }
    }

    fn missed(&self, verdict: &Verdict) -> Kind {
        Kind {
            title: UNMET.to_owned(),
            facts: verdict.unmet().map(Measured::sentence).collect(),
            ..self.run(Status::Unmet, self.summary.unmet, verdict.seed, self.subject.again(verdict.seed))
        }
    }

    fn difference(&self, difference: &Difference) -> Kind {
        let replay = self.subject.repeat(difference.seed, "--twice");
        Kind {
            title: "nondeterministic".to_owned(),
            facts: vec![divergence(difference)],
            ..self.run(Status::Nondeterministic, self.summary.differing, difference.seed, replay)
        }
    }

    /// The fields that every failure of a single run has.
    fn run(&self, status: Status, runs: u64, seed: u64, replay: String) -> Kind {
        Kind {
            status,
            title: String::new(),
            trail: String::new(),
            rate: self.rate(runs),
            shown_by: format!("seed {seed}"),
            facts: Vec::new(),
            capsule: None,
            replay: Some(replay),
        }
    }

    /// A failure that only shows over all runs together.
    fn all(&self, title: String, fact: String) -> Kind {
        let totals = &self.summary.totals;
        Kind {
            title,
            rate: format!("all {}", counted(totals.runs, "run")),
            shown_by: String::new(),
            facts: vec![fact],
            ..self.run(Status::Unmet, totals.runs, self.subject.seeds.first(), self.subject.repeat_all())
        }
    }
}

fn seed_and_step(seed: u64, step: u32) -> String {
    format!("seed {seed}, step {}", grouped(step))
}
