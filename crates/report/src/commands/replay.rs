//! Shows how the replay of a capsule compares with the recorded run, as text and as JSON.

use crate::documents::run::{Scenario, scenario};
use crate::encoding::big_numbers::Digest;
use crate::encoding::tagged::{Tagged, Titled, document, json_line};
use crate::sections::failure::Shown;
use crate::sections::headline::tested;
use crate::subject::Subject;
use crate::text::format::{counted, grouped, printable};
use crate::text::styled::{Page, Style};
use crate::timeline::text::{HEADINGS, line_at};
use serde::Serialize;
use std::borrow::Cow;
use whitewater_campaign::failure::counterpart;
use whitewater_campaign::replay::Replay;
use whitewater_campaign::summary::Summary;
use whitewater_check::finding::Finding;
use whitewater_scenario::ladder::Parting;
use whitewater_scenario::scenario::found::Found;

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/replay";

/// The version of this format.
const VERSION: u32 = 1;

/// How many lines are shown of the steps that may differ.
const LINES: usize = 20;

/// A capsule and its replay.
#[derive(Clone, Copy, Debug)]
pub struct Replayed<'a> {
    /// The capsule.
    pub subject: &'a Subject,
    /// The recorded result.
    pub found: &'a Found,
    /// The result of the replay.
    pub replay: &'a Replay,
    /// The version of Whitewater.
    pub version: &'static str,
}

/// The content of the JSON.
#[derive(Serialize)]
struct Told {
    same: bool,
    capsule: Side,
    now: Side,
    ladder: bool,
    parting: Option<PartingJson>,
    scenario: Scenario,
    exit: u8,
}

/// The result of one of the two runs.
#[derive(Serialize)]
struct Side {
    property: Option<&'static str>,
    step: Option<u64>,
    digest: Digest,
    whitewater: Option<String>,
    system: Option<String>,
}

#[derive(Serialize)]
struct PartingJson {
    first: Option<u32>,
    last: Option<u32>,
    ends_after: Option<usize>,
    trace: Vec<String>,
}

impl Replayed<'_> {
    /// The line that names the system.
    #[must_use]
    pub fn system(&self) -> Page {
        tested(self.subject)
    }

    /// The lines that say if both runs are the same.
    #[must_use]
    pub fn page(&self) -> Page {
        let mut page = Page::new();
        let Found { property, step, digest: recorded, version, .. } = self.found;
        let what = if self.found.is_unmet_expectation() { "unmet expectation" } else { property.name() };
        let finding = format!("{what} at step {}", grouped(*step));
        let writer = version
            .as_deref()
            .map_or("another version".to_owned(), |version| format!("whitewater {version}"));
        if self.replay.is_same() {
            page.add(Style::Good, "Reproduced");
            page.plain(format!(": {finding} (recorded by {})", printable(&writer))).end_line();
            return page;
        }
        page.add(Style::Bad, "Not reproduced").plain(": this run differs from the recorded one").end_line();
        page.append(row("recorded", &finding, *recorded, &writer));
        let this = format!("whitewater {}", self.version);
        page.append(row("now", &self.finding_now(), self.replay.verdict.digest, &this));
        page.append(self.parting());
        page
    }

    /// The comparison as one JSON document, with the exit code of the command.
    #[must_use]
    pub fn document(&self, summary: &Summary, shown: Shown, exit: u8) -> String {
        let rest = self.told(summary, shown, exit);
        document(&Titled { format: FORMAT, version: VERSION, rest })
    }

    /// The comparison as one line of JSON.
    #[must_use]
    pub fn line(&self, summary: &Summary, shown: Shown, exit: u8) -> String {
        let rest = self.told(summary, shown, exit);
        json_line(&Tagged { format: FORMAT, version: VERSION, line: "replay", rest })
    }

    /// The finding to compare with the capsule: the one about the same property, or else the first.
    fn finding(&self) -> Option<Cow<'_, Finding>> {
        let verdict = &self.replay.verdict;
        counterpart(verdict, self.found).or_else(|| verdict.failures().next().map(Cow::Borrowed))
    }

    fn finding_now(&self) -> String {
        let steps = || format!("no violation in {}", counted(self.replay.verdict.steps, "step"));
        let told =
            |finding: &Finding| format!("{} at step {}", finding.property.name(), grouped(finding.at.step));
        self.finding().as_deref().map_or_else(steps, told)
    }

    /// The step at which the runs start to differ, and what happens there now.
    fn parting(&self) -> Page {
        let mut page = Page::new();
        let said = match (self.replay.parting, self.replay.same_digest) {
            (Some(Parting::Among { first, last }), _) if first == last => {
                format!("The runs diverge at step {}. In this run:", grouped(first))
            }
            (Some(Parting::Among { first, last }), _) => {
                let (first, last) = (grouped(first), grouped(last));
                format!("The runs diverge between steps {first} and {last}. In this run:")
            }
            (Some(Parting::Ends { after, of }), _) => {
                let (after, of) = (grouped(after as u64), counted(of as u64, "step"));
                format!("This run ends after {after} of {of}, and is identical until then.")
            }
            (None, true) => "The events are identical, but the checks give a different result.".to_owned(),
            (None, false) if self.found.ladder.is_none() => {
                "The digests differ. The capsule has no per-step digests to locate the difference.".to_owned()
            }
            (None, false) => "Every step is identical, but the final digests differ.".to_owned(),
        };
        page.plain("  ").plain(said).end_line();
        let lines = self.lines();
        if !lines.is_empty() {
            page.add(Style::Dim, format!("  {HEADINGS}")).end_line();
        }
        lines.iter().take(LINES).for_each(|line| _ = page.plain(format!("  {line}")).end_line());
        if let Some(more) = lines.len().checked_sub(LINES).filter(|more| *more > 0) {
            page.plain(format!("  and {}", counted(more as u64, "more line"))).end_line();
        }
        page
    }

    /// The trace of the replay in the steps of which one is the first to differ.
    fn lines(&self) -> Vec<String> {
        let Some(Parting::Among { first, last }) = self.replay.parting else { return Vec::new() };
        let records = &self.replay.verdict.trace;
        let timeline = self.subject.timeline(self.replay.verdict.seed);
        let there = (0..records.len()).filter(|place| (first..=last).contains(&records[*place].step));
        there.map(|place| line_at(records, place, &timeline)).collect()
    }

    fn told(&self, summary: &Summary, shown: Shown, exit: u8) -> Told {
        let (found, verdict, now) = (self.found, &self.replay.verdict, self.finding());
        let parting = |parting| match parting {
            Parting::Among { first, last } => {
                PartingJson { first: Some(first), last: Some(last), ends_after: None, trace: self.lines() }
            }
            Parting::Ends { after, .. } => {
                PartingJson { first: None, last: None, ends_after: Some(after), trace: Vec::new() }
            }
        };
        Told {
            same: self.replay.is_same(),
            capsule: Side {
                property: Some(found.property.name()),
                step: Some(found.step),
                digest: Digest(found.digest),
                whitewater: found.version.clone(),
                system: found.system.clone(),
            },
            now: Side {
                property: now.as_ref().map(|finding| finding.property.name()),
                step: now.map(|finding| u64::from(finding.at.step)),
                digest: Digest(verdict.digest),
                whitewater: Some(self.version.to_owned()),
                system: Some(verdict.system.clone()),
            },
            ladder: found.ladder.is_some(),
            parting: self.replay.parting.map(parting),
            scenario: scenario(self.subject, summary, shown),
            exit,
        }
    }
}

/// A line with the result of one of the two runs.
fn row(label: &str, finding: &str, recorded: u64, writer: &str) -> Page {
    let mut page = Page::new();
    page.add(Style::Dim, format!("  {label:<10}")).plain(printable(finding));
    page.plain(format!("   digest {}   {}", Digest(recorded), printable(writer))).end_line();
    page
}
