//! Writes the whole trace of one run as lines of JSON, for programs that analyse it: a header, a line for each record,
//! and a short verdict.

use crate::encoding::big_numbers::{Digest, Exact};
use crate::encoding::tagged::{Tagged, json_line};
use crate::subject::Subject;
use crate::timeline::event_fields::{Details, of};
use crate::timeline::node_states::{Full, States};
use crate::timeline::text::{is_everywhere, text_at};
use serde::Serialize;
use whitewater_campaign::film::Film;
use whitewater_scenario::plan::TimelineAct;
use whitewater_sim::decoded::LinkState;
use whitewater_sim::trace::{Record, What};
use whitewater_sim::verdict::{Outcome, Verdict};

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/events";

/// The version of this format.
const VERSION: u32 = 1;

/// The fields that identify the run.
#[derive(Debug, Serialize)]
pub(crate) struct Header<'a> {
    scenario: &'a str,
    seed: Exact,
    system: &'a str,
    bug: Option<&'a str>,
    nodes: u8,
}

impl<'a> Header<'a> {
    pub(crate) fn of(verdict: &'a Verdict) -> Self {
        Self {
            scenario: &verdict.scenario,
            seed: Exact(verdict.seed),
            system: &verdict.system,
            bug: verdict.bug.as_deref(),
            nodes: verdict.nodes,
        }
    }
}

/// A record of the trace.
#[derive(Debug, Serialize)]
struct Event {
    line: &'static str,
    time_ns: u64,
    step: u32,
    cause: Option<u32>,
    node: Option<String>,
    what: &'static str,
    #[serde(flatten)]
    details: Details,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(flatten)]
    full: Full,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    log_lines: Vec<String>,
}

/// The first line of a run whose events say everything.
#[derive(Debug, Serialize)]
struct FullHeader<'a> {
    #[serde(flatten)]
    run: Header<'a>,
    /// What the system does not show, so that events do not have it.
    not_observed: Vec<&'static str>,
}

/// The short verdict in the last line.
#[derive(Debug, Serialize)]
pub(crate) struct Ending<'a> {
    line: &'static str,
    outcome: &'static str,
    violation: Option<&'a str>,
    early: Vec<&'a str>,
    steps: u32,
    events: u64,
    time_ns: u64,
    digest: Digest,
}

/// The lines of a run, each with its newline. The verdict must hold the whole trace.
pub fn lines<'a>(subject: &Subject, verdict: &'a Verdict) -> impl Iterator<Item = String> + use<'a> {
    let header = Tagged { format: FORMAT, version: VERSION, line: "header", rest: Header::of(verdict) };
    let timeline = subject.timeline(verdict.seed);
    let mut links = LinkState::default();
    let events = (0..verdict.trace.len())
        .map(move |place| json_line(&event(&verdict.trace, place, &timeline, &mut links)));
    std::iter::once(json_line(&header))
        .chain(events)
        .chain(std::iter::once_with(|| json_line(&Ending::of(verdict))))
}

/// The same lines, from which a program can also follow the term, the vote, the log, the commit index and the role of every
/// node. The film must come from `film_in_full`, with this verdict.
pub fn lines_in_full<'a>(
    subject: &Subject,
    verdict: &'a Verdict,
    film: &'a Film,
) -> impl Iterator<Item = String> + use<'a> {
    let states = States::of(film);
    let rest = FullHeader { run: Header::of(verdict), not_observed: states.not_observed() };
    let header = json_line(&Tagged { format: FORMAT, version: VERSION, line: "header", rest });
    let timeline = subject.timeline(verdict.seed);
    let mut links = LinkState::default();
    let events = (0..verdict.trace.len()).map(move |place| {
        let log_lines = film.log().after(place).map(|line| line.text.clone()).collect();
        let event = event(&verdict.trace, place, &timeline, &mut links);
        json_line(&Event { full: states.full(place), log_lines, ..event })
    });
    std::iter::once(header).chain(events).chain(std::iter::once_with(|| json_line(&Ending::of(verdict))))
}

/// The event at `place`. Advances `links` over it.
fn event(records: &[Record], place: usize, timeline: &[TimelineAct], links: &mut LinkState) -> Event {
    let record = &records[place];
    links.apply(place, record);
    let (what, details) = of(record, links);
    // For what a step does itself, the cause is the same step. That would say nothing, so it is left out.
    let cause = (record.cause != 0 && record.cause != record.step).then_some(record.cause);
    Event {
        line: "event",
        time_ns: record.time,
        step: record.step,
        cause,
        node: (!is_everywhere(record.what)).then(|| record.node.to_string()),
        what,
        details,
        text: (record.what == What::Act).then(|| text_at(records, place, timeline)),
        full: Full::default(),
        log_lines: Vec::new(),
    }
}

impl<'a> Ending<'a> {
    pub(crate) fn of(verdict: &'a Verdict) -> Self {
        Self {
            line: "verdict",
            outcome: match verdict.outcome() {
                Outcome::Held => "held",
                Outcome::Unmet => "unmet",
                Outcome::Violated => "violated",
            },
            violation: verdict.violation.as_ref().map(|finding| finding.property.name()),
            early: verdict.early.iter().map(|early| early.finding.property.name()).collect(),
            steps: verdict.steps,
            events: verdict.events,
            time_ns: verdict.time,
            digest: Digest(verdict.digest),
        }
    }
}
