//! Shows the explanation of a failing run, as text and as JSON.

use crate::encoding::big_numbers::{Digest, Exact};
use crate::encoding::tagged::{Tagged, Titled, document, json_line};
use crate::sections::headline::{fact_line, headline, replay, tested};
use crate::sections::shrunk::{needed, smaller_than};
use crate::subject::Subject;
use crate::text::format::{counted, grouped, printable};
use crate::text::styled::{Page, Style};
use serde::{Deserialize, Serialize};
use whitewater_campaign::why::{Line, Story};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId};
use whitewater_sim::verdict::Verdict;

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/why";

/// The version of this format.
const VERSION: u32 = 1;

/// A run and its explanation.
#[derive(Clone, Copy, Debug)]
pub struct Why<'a> {
    /// The scenario or capsule.
    pub subject: &'a Subject,
    /// The verdict on the run.
    pub verdict: &'a Verdict,
    /// The explanation.
    pub story: &'a Story,
}

#[derive(Serialize)]
struct Told {
    name: String,
    file: String,
    system: String,
    bug: Option<String>,
    seed: Exact,
    digest: Digest,
    property: Option<&'static str>,
    facts: Vec<String>,
    why: Vec<LineJson>,
    needs: Option<Vec<String>>,
    replay: String,
    exit: u8,
}

/// A line of an explanation, in JSON.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LineJson {
    text: String,
    section: Option<String>,
    broken: bool,
    node: String,
    step: u32,
    time_ns: u64,
}

impl Why<'_> {
    /// The result and the explanation as text, with the command that runs it again.
    #[must_use]
    pub fn page(&self) -> Page {
        let mut page = tested(self.subject);
        page.append(told(self.verdict, self.story));
        if is_well(self.verdict) {
            return page;
        }
        page.append(smaller_than(&self.subject.scenario, self.verdict.seed));
        page.append(replay(&self.subject.again(self.verdict.seed)));
        page
    }

    /// The explanation as one JSON document, with the exit code of the command.
    #[must_use]
    pub fn document(&self, exit: u8) -> String {
        document(&Titled { format: FORMAT, version: VERSION, rest: self.told(exit) })
    }

    /// The explanation as one line of JSON.
    #[must_use]
    pub fn line(&self, exit: u8) -> String {
        json_line(&Tagged { format: FORMAT, version: VERSION, line: "why", rest: self.told(exit) })
    }

    fn told(&self, exit: u8) -> Told {
        let found = finding(self.verdict);
        let facts = found.into_iter().flat_map(|finding| finding.facts.iter().map(|fact| fact.text.clone()));
        Told {
            name: self.subject.name.clone(),
            file: self.subject.file.clone(),
            system: self.verdict.system.clone(),
            bug: self.verdict.bug.clone(),
            seed: Exact(self.verdict.seed),
            digest: Digest(self.verdict.digest),
            property: found.map(|finding| finding.property.name()),
            facts: facts.collect(),
            why: lines_json(self.story),
            needs: self.story.needs.clone(),
            replay: self.subject.again(self.verdict.seed),
            exit,
        }
    }
}

/// The result of a run and its explanation, without the command that runs it again.
pub(crate) fn told(verdict: &Verdict, story: &Story) -> Page {
    let mut page = Page::new();
    let found = finding(verdict);
    if is_well(verdict) {
        let steps = counted(verdict.steps, "step");
        page.plain(format!("  seed {}: no violation in {steps}", verdict.seed)).end_line();
        return page;
    }
    match found {
        Some(finding) => {
            page.append(headline(finding, verdict.seed));
            finding.facts.iter().for_each(|fact| _ = page.append(fact_line(fact)));
        }
        None => _ = page.append(missed(verdict)),
    }
    page.append(lines(story));
    if story.lines.is_empty() {
        page.plain("    nothing that was observed tells why").end_line();
    }
    found.iter().for_each(|finding| _ = page.append(needs(story, finding.property)));
    page
}

/// The lines about the faults that the violation needs. Empty if this was not tested.
pub(crate) fn needs(story: &Story, property: Property) -> Page {
    needed(story.needs.as_deref().unwrap_or_default(), property)
}

/// The finding to explain. A stall is one only if the scenario expects it; otherwise it is an unmet expectation.
fn finding(verdict: &Verdict) -> Option<&Finding> {
    let expected = || verdict.stalled.as_ref().filter(|_| verdict.unmet().next().is_none());
    verdict.found().next().or_else(expected)
}

/// Returns true if there is nothing to explain.
fn is_well(verdict: &Verdict) -> bool {
    finding(verdict).is_none() && verdict.unmet().next().is_none()
}

/// The expectations that were not met, one on each line.
fn missed(verdict: &Verdict) -> Page {
    let mut page = Page::new();
    for expected in verdict.unmet() {
        page.plain("  ").add(Style::Bad, "x ").add(Style::Strong, printable(&expected.what));
        page.plain(format!("   measured {}   seed {}", expected.measured, verdict.seed)).end_line();
    }
    page
}

/// The lines of an explanation, after a label. Empty if there are none.
pub(crate) fn lines(story: &Story) -> Page {
    let mut page = Page::new();
    for (number, Line { at, text, section, broken }) in story.lines.iter().enumerate() {
        page.add(Style::Dim, if number == 0 { "    why    " } else { "           " });
        page.add(Style::Dim, format!("{:>9}  {:>6}  ", time(at.time), grouped(at.step)));
        page.add(if *broken { Style::Strong } else { Style::Plain }, printable(text));
        match (section.is_empty(), broken) {
            (true, _) => &mut page,
            (false, true) => page.add(Style::Bad, format!("   <- breaks {section}")),
            (false, false) => page.add(Style::Dim, format!("   <- {section}")),
        };
        page.end_line();
    }
    page
}

/// A time for the start of a line, in seconds with three decimals.
fn time(nanos: u64) -> String {
    format!("{}.{:03}s", nanos / 1_000_000_000, nanos / 1_000_000 % 1_000)
}

/// The lines of an explanation, for JSON.
pub(crate) fn lines_json(story: &Story) -> Vec<LineJson> {
    let line = |line: &Line| LineJson {
        text: line.text.clone(),
        section: Some(line.section.to_string()).filter(|section| !section.is_empty()),
        broken: line.broken,
        node: line.at.node.to_string(),
        step: line.at.step,
        time_ns: line.at.time,
    };
    story.lines.iter().map(line).collect()
}

/// Reads a line of an explanation from JSON. Returns `None` if its node is not valid.
pub(crate) fn line_of(json: LineJson) -> Option<Line> {
    let number: u8 = json.node.strip_prefix('n')?.parse().ok()?;
    let at = At { time: json.time_ns, step: json.step, node: NodeId(number.checked_sub(1)?) };
    let section = json.section.unwrap_or_default().into();
    Some(Line { at, text: json.text, section, broken: json.broken })
}
