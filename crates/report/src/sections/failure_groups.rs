//! The results of a campaign as text: each scenario with its groups of failures, and the results for earlier failures.
//!
//! The text shows groups and no traces. Each group ends with a command that replays its smallest run.

use crate::sections::explanation::lines;
use crate::sections::failure::{nondeterminism, unmet_over_seeds};
use crate::sections::headline::{UNMET, group_title, replay, section};
use crate::sections::measures;
use crate::sections::scenario_line::Columns;
use crate::sections::shrunk::smaller;
use crate::subject::{Subject, quoted};
use crate::text::format::{counted, grouped};
use crate::text::styled::{Page, Style, listed};
use std::collections::BTreeMap;
use whitewater_campaign::group::Group;
use whitewater_campaign::summary::{Found, Standing, Summary};
use whitewater_check::property::Property;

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
    let mut page = Page::new();
    let failed = !matches!(summary.standing(), Standing::Held | Standing::Unfinished);
    if !brief || failed {
        page.append(columns.line(subject, summary));
    }
    if !brief {
        page.append(measures::lines(&summary.measures));
    }
    if let Some(difference) = &summary.difference {
        page.append(nondeterminism(subject, difference));
    }
    let own = || groups.iter().filter(|group| group.scenario == subject.file);
    own().for_each(|group| _ = page.append(kind(subject, summary, group)));
    // If there is a group for this failure, the group says more about it.
    let is_told = |what: &str| own().any(|group| group.covers(what));
    for (what, found) in summary.missed_by.iter().filter(|(what, _)| !is_told(what)) {
        page.append(missed(subject, summary, what, *found));
    }
    page.append(unmet_over_seeds(subject, summary));
    page.append(listed("    seeds  ", failing_seeds(summary)));
    page
}

/// The seeds that failed, and how many more there are.
fn failing_seeds(summary: &Summary) -> impl Iterator<Item = String> {
    let more = (summary.violated + summary.unmet).saturating_sub(summary.failing.len() as u64);
    let more = (more > 0).then(|| format!("and {} more (--keep-going)", grouped(more)));
    summary.failing.iter().map(u64::to_string).chain(more)
}

/// A group of failures, shown by its smallest run.
fn kind(subject: &Subject, summary: &Summary, group: &Group) -> Page {
    let Group { property, trail, runs, seed, step, facts, capsule, shrunk, story, .. } = group;
    let mut page = Page::new();
    page.plain("  ").add(Style::Bad, "x ").add(Style::Strong, group_title(group));
    page.plain(format!("   {}   seed {seed}  step {}", rate(*runs, summary), grouped(*step)));
    let is_violation = !group.is_unmet_expectation();
    if is_violation {
        page.append(section(*property));
    }
    page.end_line();
    facts.iter().for_each(|fact| _ = page.plain(format!("      {fact}")).end_line());
    page.append(listed("    trail  ", trail.iter().filter(|_| is_violation).map(|word| (*word).to_owned())));
    page.append(lines(story));
    shrunk.iter().for_each(|shrunk| _ = page.append(smaller(shrunk, *property)));
    let again = |capsule: &String| format!("{} replay {}", subject.asked.program, quoted(capsule));
    page.append(replay(&capsule.as_ref().map_or_else(|| subject.repeat(*seed, "--trace short"), again)));
    page
}

/// An expectation that some runs did not meet, with the lowest seed.
fn missed(subject: &Subject, summary: &Summary, what: &str, found: Found) -> Page {
    let mut page = Page::new();
    page.plain("  ").add(Style::Bad, "x ").add(Style::Strong, UNMET);
    page.plain(format!("   {}   seed {}", rate(found.runs, summary), found.seed)).end_line();
    page.plain(format!("      expected {what}")).end_line();
    page.append(replay(&subject.repeat(found.seed, "--trace short")));
    page
}

fn rate(runs: u64, summary: &Summary) -> String {
    format!("{} in {}", grouped(runs), counted(summary.totals.runs, "run"))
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
    if earlier.is_empty() {
        return page;
    }
    let failing = earlier.iter().filter(|one| one.fate == Fate::Fails).count();
    page.plain(format!("  {}, {failing} reproduced", counted(earlier.len() as u64, "saved failure")))
        .end_line();
    for Earlier { capsule, path, fate, .. } in earlier {
        let (style, sign, result) = match fate {
            Fate::Fails => (Style::Bad, "x   ", "still reproduces"),
            Fate::Fixed => (Style::Good, "ok  ", "no longer reproduces"),
            Fate::Refused(why) => (Style::Notice, "skip", why.as_str()),
        };
        let result = evidence.get(capsule).map_or(result, String::as_str);
        page.plain("  ").add(style, sign).plain(format!(" {capsule}: {result}")).end_line();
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
        page.plain("  ").add(Style::Bad, "x ").add(Style::Strong, "the system hung");
        page.plain(format!("   seed {seed} of {scenario}: a step did not return")).end_line();
        let seed = format!(" --seed {seed}");
        let again = file.as_ref().map_or((scenario, seed.as_str()), |file| (file, ""));
        page.append(replay(&format!("{program} run {}{}", quoted(again.0), again.1)));
    }
    page
}

/// Says how many runs were done twice, and whether any of them differed.
#[must_use]
pub fn repeated<'a>(summaries: impl IntoIterator<Item = &'a Summary>) -> Page {
    let count = |(runs, differing): (u64, u64), summary: &Summary| {
        (runs + summary.repeated, differing + summary.differing)
    };
    let (runs, differing) = summaries.into_iter().fold((0, 0), count);
    let mut page = Page::new();
    if runs > 0 {
        page.plain(format!("  {} done twice, ", counted(runs, "run")));
        match differing {
            0 => page.plain("no difference"),
            _ => page.add(Style::Bad, format!("{} not repeated", counted(differing, "run"))),
        };
        page.end_line();
    }
    page
}
