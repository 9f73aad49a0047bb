//! The failures of a campaign as text: groups of failing runs, saved failures and hangs.
//!
//! By default, each violated property has one heading, and only the worst failure is explained.

use crate::sections::exemptions::{group_hint, hint_line};
use crate::sections::explanation::lines;
use crate::sections::failure::{Failures, Shown};
use crate::sections::headline::{
    Severity, UNMET, adds_to, detail, fail_line, group_facts, heading, replay, short_heading, worst_last,
};
use crate::sections::scenario::{Talk, result};
use crate::sections::scenario_line::Columns;
use crate::sections::shrunk::{origin, smaller};
use crate::sections::totals::determinism;
use crate::subject::{Subject, quoted};
use crate::text::format::{counted, grouped};
use crate::text::styled::{Page, Style, listed};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_campaign::group::Group;
use whitewater_campaign::summary::Summary;
use whitewater_check::property::Property;
use whitewater_sim::verdict::Measured;

/// An earlier failure that was replayed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Earlier {
    /// The file name of the capsule.
    pub capsule: String,
    /// The path of the capsule.
    pub path: String,
    /// The property that it violated.
    pub property: Property,
    /// The result of the replay.
    pub fate: Fate,
}

/// The result of replaying an earlier failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It still fails.
    Fails,
    /// The run no longer shows the failure.
    Fixed,
    /// The system refused the run, for this reason.
    Refused(String),
}

impl Fate {
    /// The name of this result.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Fails => "fails",
            Self::Fixed => "fixed",
            Self::Refused(_) => "refused",
        }
    }
}

/// A run with a step that did not return.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hung {
    /// The path of the scenario file.
    pub scenario: String,
    /// The seed.
    pub seed: u64,
    /// The path of a scenario file for this run alone, if it could be written.
    pub file: Option<String>,
}

/// The part of the report about one scenario.
#[must_use]
pub fn entry(subject: &Subject, summary: &Summary, groups: &[Group], columns: Columns, brief: bool) -> Page {
    let talk = if brief { Talk::Quiet } else { Talk::Normal };
    let mut page = result(subject, summary, columns, Shown::Nothing, talk);
    page.append(worst_last(failures(&[(subject, summary)], groups, &[], &BTreeMap::new(), !brief)));
    page
}

/// The failures of these scenarios. With `verbose`, every group is explained.
pub(crate) fn failures(
    results: &[(&Subject, &Summary)],
    groups: &[Group],
    saved: &[Earlier],
    capsule_seeds: &BTreeMap<String, u64>,
    verbose: bool,
) -> Vec<(Severity, Page)> {
    let (mut failures, mut all, is_named) = (Vec::new(), Vec::new(), results.len() > 1);
    for &(subject, summary) in results {
        let own: Vec<&Group> = groups.iter().filter(|group| group.scenario == subject.file).collect();
        let of = Failures { subject, summary, is_named };
        failures.extend(of.without_a_run().chain(ungrouped(&of, &own)));
        all.extend(own.into_iter().map(|group| Example {
            subject,
            group,
            capsule_seed: group.capsule.as_ref().and_then(|path| capsule_seeds.get(path)).copied(),
            is_named,
            similar: Vec::new(),
            also_violated: BTreeSet::new(),
        }));
    }
    all.sort_by_key(|one| (Reverse(one.severity()), one.group.story.lines.is_empty(), one.steps()));
    let mut examples: Vec<Example<'_>> = Vec::new();
    for one in all {
        match examples.iter_mut().find(|known| !verbose && known.stands_for(one.group)) {
            Some(known) => known.similar.push(one.group),
            None => examples.push(one),
        }
    }
    if let Some(worst) = examples.first_mut() {
        let failed = results.iter().filter(|(_, summary)| summary.violated > 0);
        worst.also_violated = failed.flat_map(|(_, summary)| summary.found.keys().copied()).collect();
    }
    for (rank, one) in examples.iter().enumerate().rev() {
        let is_brief = rank > 0 && !verbose && !one.group.is_unmet_expectation();
        failures.push((one.severity(), if is_brief { one.brief() } else { one.explained(saved, verbose) }));
    }
    failures
}

/// The failures that no group shows, each with its lowest seed.
fn ungrouped(of: &Failures<'_>, groups: &[&Group]) -> Vec<(Severity, Page)> {
    let mut failures = Vec::new();
    for (what, found) in
        of.summary.missed_by.iter().filter(|(what, _)| !groups.iter().any(|one| one.covers(what)))
    {
        let mut page = fail_line(UNMET, &of.scope(found.runs));
        page.append(detail(format!("expected: {}", Measured::title_of(what))));
        page.append(replay(&of.subject.repeat(found.seed, "")));
        failures.push((Severity::Expectation, page));
    }
    // A violation has no group if its second run, which writes the capsule, was interrupted or passed.
    if of.summary.violated > 0 && groups.iter().all(|group| group.property == Property::Progress) {
        for (property, found) in &of.summary.found {
            let mut page = fail_line(&heading(*property), &of.scope(found.runs));
            page.append(replay(&of.subject.repeat(found.seed, "")));
            failures.push((Severity::of(*property), page));
        }
    }
    failures
}

/// The seeds that failed, and how many more there are.
pub(crate) fn failing_seeds(summary: &Summary) -> Page {
    let more = (summary.violated + summary.unmet).saturating_sub(summary.failing.len() as u64);
    let more = (more > 0).then(|| format!("and {} more (see --keep-going)", grouped(more)));
    listed("     failing seeds: ", summary.failing.iter().map(u64::to_string).chain(more))
}

/// A group that is shown, and the larger ones that share its heading.
struct Example<'a> {
    subject: &'a Subject,
    group: &'a Group,
    /// The seed that found the failure in the group's capsule, if that is known.
    capsule_seed: Option<u64>,
    similar: Vec<&'a Group>,
    /// For the worst failure, every violated property, so that one suggested waiver covers them all.
    also_violated: BTreeSet<Property>,
    /// Whether the heading names the scenario.
    is_named: bool,
}

impl Example<'_> {
    fn severity(&self) -> Severity {
        if self.group.is_unmet_expectation() {
            Severity::Expectation
        } else {
            Severity::of(self.group.property)
        }
    }

    fn steps(&self) -> u32 {
        self.group.shrunk.as_ref().map_or(self.group.step, |shrunk| shrunk.to.steps)
    }

    fn stands_for(&self, other: &Group) -> bool {
        let own = self.group;
        (own.property, &own.system, &own.bug) == (other.property, &other.system, &other.bug)
            && !own.is_unmet_expectation()
            && !other.is_unmet_expectation()
    }

    fn scope(&self) -> String {
        let groups = || self.similar.iter().chain([&self.group]);
        let runs = counted(groups().map(|group| u128::from(group.runs)).sum::<u128>(), "run");
        match groups().map(|group| &group.scenario).collect::<BTreeSet<_>>().len() {
            _ if !self.is_named => runs,
            1 => format!("{runs} of {}", self.subject.name),
            scenarios => format!("{runs} of {scenarios} scenarios"),
        }
    }

    /// The command that runs the capsule with this subcommand, or else the seed.
    fn command(&self, subcommand: &str) -> Page {
        let open =
            |capsule: &String| format!("{} {subcommand} {}", self.subject.asked.program, quoted(capsule));
        let mut page = Page::new();
        if !self.similar.is_empty() {
            let count = counted(self.similar.len() as u64, "more variant");
            page.add(Style::Dim, format!("  ({count} of this failure: see -v)")).end_line();
        }
        let command =
            self.group.capsule.as_ref().map_or_else(|| self.subject.repeat(self.group.seed, ""), open);
        page.append(hint_line(group_hint(self.group, self.also_violated.iter().copied())));
        page.append(replay(&command));
        page
    }

    fn brief(&self) -> Page {
        let mut page = fail_line(&short_heading(self.group.property), &self.scope());
        page.append(self.command("why"));
        page
    }

    fn explained(&self, saved: &[Earlier], verbose: bool) -> Page {
        let Group { property, trail, seed, capsule, shrunk, story, .. } = self.group;
        let is_violation = !self.group.is_unmet_expectation();
        let title = if is_violation { heading(*property) } else { UNMET.to_owned() };
        let mut page = fail_line(&title, &self.scope());
        let facts =
            group_facts(self.group).into_iter().filter(|fact| verbose || adds_to(story, *property, fact));
        facts.for_each(|fact| _ = page.append(detail(fact)));
        // A smaller capsule from an earlier campaign takes the place of this run.
        let is_saved = saved.iter().any(|one| one.fate == Fate::Fails && Some(&one.path) == capsule.as_ref());
        let other_seed = self.capsule_seed.filter(|other| other != seed);
        page.append(match shrunk.as_ref().map(|shrunk| (shrunk.from.steps.into(), shrunk.to.steps.into())) {
            None if (is_saved || other_seed.is_some()) && !story.lines.is_empty() => {
                let origin = match (self.capsule_seed, other_seed) {
                    (_, Some(other)) => format!("Seed {other}, saved earlier, fails like seed {seed}. "),
                    (Some(_), None) => format!("Seed {seed}. "),
                    (None, None) => String::new(),
                };
                detail(format!("{origin}Steps of the saved capsule:"))
            }
            None if story.lines.is_empty() => {
                detail(format!("Seed {seed}. Failed at step {}.", grouped(self.group.step)))
            }
            steps => origin(*seed, steps, story),
        });
        page.append(lines(story));
        if verbose && is_violation {
            shrunk.iter().for_each(|shrunk| _ = page.append(smaller(shrunk, *property)));
            page.append(listed(
                "  Causal trail, latest first: ",
                trail.iter().map(|word| (*word).to_owned()),
            ));
        }
        page.append(self.command("replay"));
        page
    }
}

/// The results for earlier failures.
#[must_use]
pub fn earlier(program: &str, earlier: &[Earlier]) -> Page {
    saved_failures(program, earlier, &BTreeMap::new())
}

/// The same with the evidence for each result, by the file name of the capsule.
#[must_use]
pub fn saved_failures(program: &str, earlier: &[Earlier], evidence: &BTreeMap<String, String>) -> Page {
    let mut page = Page::new();
    for Earlier { capsule, path, fate, .. } in earlier {
        let (style, sign, result) = match fate {
            Fate::Fails => (Style::Bad, "FAIL", "still reproduces"),
            Fate::Fixed => (Style::Good, "PASS", "no longer reproduces"),
            Fate::Refused(why) => (Style::Notice, "SKIP", why.as_str()),
        };
        let result = evidence.get(capsule).map_or(result, String::as_str);
        page.add(style, sign).plain(format!(" saved failure {capsule}: {result}")).end_line();
        if *fate == Fate::Fails {
            page.append(replay(&format!("{program} replay {}", quoted(path))));
        }
    }
    page
}

/// The runs with a step that did not return.
#[must_use]
pub fn hung(program: &str, hung: &[Hung]) -> Page {
    let mut page = Page::new();
    for Hung { scenario, seed, file } in hung {
        page.append(fail_line("system hung", &format!("seed {seed} of {scenario}: a step did not return")));
        let seed = format!(" --seed {seed}");
        let again = file.as_ref().map_or((scenario, seed.as_str()), |file| (file, ""));
        page.append(replay(&format!("{program} run {}{}", quoted(again.0), again.1)));
    }
    page
}

/// The result of the determinism check on a sample of the runs.
#[must_use]
pub fn repeated<'a>(summaries: impl IntoIterator<Item = &'a Summary>) -> Page {
    let count = |(runs, differing): (u64, u64), summary: &Summary| {
        (runs + summary.repeated, differing + summary.differing)
    };
    let (runs, differing) = summaries.into_iter().fold((0, 0), count);
    determinism(runs, differing)
}
