//! The result of an exploration, as text and as JSON.

use crate::documents::run_json::Env;
use crate::encoding::exemptions::WaiverJson;
use crate::encoding::tagged::{TaggedDocument, TaggedLine, document, json_line};
use crate::sections::exemptions::waiver_note;
use crate::sections::headline::heading;
use crate::subject::quoted;
use crate::text::format::{pluralize, printable};
use crate::text::styled::{Style, StyledText, Wrap};
use serde::Serialize;
use std::collections::BTreeMap;
use whitewater_campaign::explore::{EndReason, ExploreResult, Outcome};
use whitewater_check::exemptions::{Exemptions, Waiver};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_sim::explore::{Bounds, Granularity, ScheduleProgress};

#[doc(hidden)]
pub use crate::compat::explore::*;

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/explored";

/// The version of this format.
const VERSION: u32 = 1;

/// The behaviours that exploration never models.
const NOT_MODELLED: [&str; 7] = [
    "reads, client retries, and requests to followers",
    "slow or faulty disks, and unsynced writes that survive a crash",
    "crashes during a restart or while handling a finished async sync",
    "clock drift, and time passing other than before a timeout or heartbeat",
    "numbered timers, ticks beyond --heartbeats, and reconnections",
    "membership changes and leadership transfers",
    "liveness and protocol invariants other than log_order",
];

/// A schedule that violates a property.
#[derive(Clone, Debug)]
pub struct Counterexample {
    /// The violated property.
    pub property: Property,
    /// The step at which the violation occurs.
    pub step: u64,
    /// The path of the capsule that contains the schedule.
    pub capsule: String,
}

impl Counterexample {
    /// The facts of the violation and the command that reproduces it. `program` is the name of this tool.
    #[must_use]
    pub fn render(&self, violation: &Finding, program: &str) -> StyledText {
        let mut text = StyledText::new();
        text.add(Style::Bad, format!("FAIL {} at step {}", heading(self.property), self.step)).end_line();
        for line in violation.facts.iter().flat_map(|fact| fact.text.lines()) {
            text.plain(format!("  | {}", printable(line))).end_line();
        }
        let command = format!("{program} replay {}", quoted(&self.capsule));
        text.plain("  ").add_with_wrap(Style::Strong, Wrap::Whole, command).end_line();
        text
    }
}

/// The result of an exploration.
#[derive(Clone, Copy, Debug)]
pub struct Report<'a> {
    /// The plan of the explored cluster.
    pub plan: &'a Plan,
    /// The maximum number of timeouts, heartbeats, requests, crashes and duplicates per schedule.
    pub bounds: Bounds,
    /// The granularity of the search: which events count towards the length of a schedule.
    pub grain: Granularity,
    /// The search results.
    pub explored: &'a ExploreResult,
    /// The counterexamples found.
    pub shown: &'a [Counterexample],
    /// The values that depend on the machine and the time.
    pub env: &'a Env,
}

/// A [`Report`] with the coverage of the search and the external program that it tested.
#[derive(Clone, Copy, Debug)]
pub struct FullReport<'a> {
    report: Report<'a>,
    coverage: Option<ScheduleProgress>,
    is_vacuous: bool,
    program: Option<&'a str>,
    resumed: bool,
    waivers: &'a [Waiver],
}

#[derive(Serialize)]
struct ReachedJson {
    elections: u64,
    commits: u64,
    acknowledged: u64,
}

#[derive(Serialize)]
struct ExplorationJson {
    system: String,
    bug: Option<String>,
    program: Option<String>,
    options: BTreeMap<String, u64>,
    nodes: u8,
    bounds: BoundsJson,
    outcome: &'static str,
    text: String,
    reached: Option<ReachedJson>,
    not_modelled: Vec<&'static str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    waivers: Vec<WaiverJson>,
    resumed: bool,
    states: u64,
    steps: u64,
    length: usize,
    levels: Vec<u64>,
    violations: Vec<CounterexampleJson>,
    exit: u8,
    env: Env,
}

#[derive(Serialize)]
struct BoundsJson {
    timeouts: u8,
    heartbeats: u8,
    requests: u8,
    crashes: u8,
    copies: Option<u8>,
}

#[derive(Serialize)]
struct CounterexampleJson {
    property: &'static str,
    step: u64,
    capsule: String,
}

impl<'a> Report<'a> {
    /// Adds the coverage of the search. `program` is the command of an external program; `resumed` says
    /// whether part of the result comes from a checkpoint.
    #[must_use]
    pub fn full(self, outcome: &Outcome, program: Option<&'a str>, resumed: bool) -> FullReport<'a> {
        FullReport {
            report: self,
            coverage: Some(outcome.reached),
            is_vacuous: outcome.is_vacuous,
            program,
            resumed,
            waivers: &[],
        }
    }

    fn without_details(self) -> FullReport<'a> {
        FullReport {
            report: self,
            coverage: None,
            is_vacuous: false,
            program: None,
            resumed: false,
            waivers: &[],
        }
    }

    /// The result as text.
    #[must_use]
    pub fn render(&self) -> StyledText {
        self.without_details().render()
    }

    /// The result as one sentence or two.
    #[must_use]
    pub fn text(&self) -> String {
        self.without_details().text()
    }

    /// The result as one JSON document, with the exit code of the command.
    #[must_use]
    pub fn document(&self, exit: u8) -> String {
        self.without_details().document(exit)
    }

    /// The result as one line of JSON.
    #[must_use]
    pub fn line(&self, exit: u8) -> String {
        self.without_details().line(exit)
    }

    /// Describes the cluster size and the bounds: "3 nodes with at most 2 crashes".
    fn describe_cluster(&self) -> String {
        let Bounds { timeouts, heartbeats, requests, crashes, copies } = self.bounds;
        let limits = [
            (timeouts, "election timeout"),
            (heartbeats, "heartbeat"),
            (requests, "request"),
            (crashes, "crash"),
            (copies.unwrap_or(0), "duplicate message"),
        ];
        let nonzero: Vec<String> = limits
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, noun)| pluralize_es(*count, noun))
            .collect();
        let nodes = pluralize(self.plan.nodes, "node");
        match nonzero.split_last() {
            None => nodes,
            Some((last, [])) => format!("{nodes} with at most {last}"),
            Some((last, others)) => format!("{nodes} with at most {} and {last}", others.join(", ")),
        }
    }

    fn not_modelled(&self) -> Vec<&'static str> {
        let Self { plan, bounds, explored, .. } = self;
        let is_scripted = !(plan.timeline.is_empty()
            && plan.chaos.is_empty()
            && plan.clients.is_empty()
            && plan.expect.is_empty());
        let conditional = [
            (!explored.repeats && bounds.copies.unwrap_or(0) == 0, "duplicate messages (see --copies)"),
            (bounds.heartbeats == 0, "heartbeats (see --heartbeats)"),
            (is_scripted, "the timeline, chaos, clients and expectations of the scenario"),
        ];
        conditional
            .into_iter()
            .filter_map(|(applies, feature)| applies.then_some(feature))
            .chain(NOT_MODELLED)
            .collect()
    }

    /// Formats a schedule length in the unit that the search granularity counts.
    fn format_event_count(&self, choices: usize) -> String {
        let counts_changes = self.grain == Granularity::Changes && self.explored.repeats;
        pluralize(choices as u64, if counts_changes { "state-changing event" } else { "event" })
    }

    /// A lower bound on the remaining work: the states that were found and not yet visited.
    fn remaining_work(&self) -> String {
        let ExploreResult { states, levels, visited, .. } = self.explored;
        let visited = levels.iter().rev().skip(1).sum::<u64>() + visited;
        match states.saturating_sub(visited) {
            0 => String::new(),
            unvisited => format!("; at least {} left to visit", pluralize(unvisited, "state")),
        }
    }
}

impl<'a> FullReport<'a> {
    /// Adds the waivers of the search.
    #[must_use]
    pub fn with_waivers(self, exemptions: &'a Exemptions) -> Self {
        Self { waivers: exemptions.waivers(), ..self }
    }

    /// The result as text.
    #[must_use]
    pub fn render(&self) -> StyledText {
        let (mut text, end) = (StyledText::new(), self.report.explored.end);
        text.plain(self.describe_subject()).end_line();
        for waiver in self.waivers {
            text.add(Style::Notice, "note: ").plain(waiver_note(waiver)).end_line();
        }
        if let Some(ScheduleProgress { elections, commits, acknowledged, .. }) = self.coverage {
            let (elections_won, writes) =
                (pluralize(elections, "election"), pluralize(acknowledged, "write"));
            text.plain(format!(
                "Reached (max per schedule): {elections_won} won, commit index {commits}, {writes} acknowledged."
            ))
            .end_line();
        }
        if end != EndReason::Violated {
            text.plain("Not modelled:").end_line();
            for feature in self.report.not_modelled() {
                text.add(Style::Dim, format!("  {feature}")).end_line();
            }
        }
        let style = match end {
            EndReason::Complete | EndReason::Longest if !self.is_vacuous => Style::Good,
            EndReason::Violated => Style::Bad,
            EndReason::Complete | EndReason::Longest | EndReason::Memory | EndReason::Stopped => {
                Style::Notice
            }
        };
        text.add(style, self.describe_verdict()).end_line();
        text
    }

    fn text(&self) -> String {
        format!("{} {}", self.describe_subject(), self.describe_verdict())
    }

    /// Describes the explored system and the bounds.
    fn describe_subject(&self) -> String {
        let system = &self.report.plan.system;
        let name = match self.program {
            Some(command) => format!("program `{command}`"),
            None if system.name == "whitewater" => "built-in Raft".to_owned(),
            None => system.name.clone(),
        };
        let bug = system.bug.iter().map(|bug| format!("bug: {bug}"));
        let options = system.options.iter().map(|(name, value)| format!("{name}={value}"));
        let details = bug.chain(options).collect::<Vec<_>>().join(", ");
        let details = if details.is_empty() { details } else { format!(" ({details})") };
        let resumed = if self.resumed { ", resumed from a checkpoint" } else { "" };
        printable(&format!("Explored {name}{details}: {}{resumed}.", self.report.describe_cluster()))
    }

    fn describe_verdict(&self) -> String {
        let Self { report, .. } = self;
        let ExploreResult { end, steps, .. } = *report.explored;
        let (states, length) = (pluralize(report.explored.states, "state"), report.explored.depth());
        let is_leaderless = self.coverage.is_some_and(|coverage| coverage.elections == 0);
        let note = if is_leaderless { " These bounds allow no leader to be elected." } else { "" };
        match end {
            _ if self.is_vacuous => format!(
                "Inconclusive: no leader was elected in any schedule ({states}). Check that an election \
                 timeout starts an election, or raise --timeouts and --heartbeats."
            ),
            EndReason::Complete => {
                format!("Passed: every schedule is safe ({states}, {}).{note}", pluralize(steps, "step"))
            }
            EndReason::Longest => {
                format!(
                    "Passed: every schedule of at most {} is safe ({states}).{note}",
                    report.format_event_count(length)
                )
            }
            EndReason::Violated => {
                format!("Counterexample found after {} ({states}).", report.format_event_count(length))
            }
            EndReason::Memory | EndReason::Stopped => format!(
                "Incomplete: {} after {states}. No violation within {}{}.",
                if end == EndReason::Memory { "reached the --memory limit" } else { "stopped" },
                report.format_event_count(length.saturating_sub(1)),
                report.remaining_work()
            ),
        }
    }

    /// The result as one JSON document, with the exit code of the command.
    #[must_use]
    pub fn document(&self, exit: u8) -> String {
        document(&TaggedDocument { format: FORMAT, version: VERSION, rest: self.json_document(exit) })
    }

    /// The result as one line of JSON.
    #[must_use]
    pub fn line(&self, exit: u8) -> String {
        json_line(&TaggedLine {
            format: FORMAT,
            version: VERSION,
            line: "explored",
            rest: self.json_document(exit),
        })
    }

    fn json_document(&self, exit: u8) -> ExplorationJson {
        let Report { plan, bounds, explored, env, .. } = self.report;
        let Bounds { timeouts, heartbeats, requests, crashes, copies } = bounds;
        let outcome = match explored.end {
            _ if self.is_vacuous => "no_leader",
            EndReason::Complete => "complete",
            EndReason::Longest => "up_to_length",
            EndReason::Violated => "violated",
            EndReason::Memory => "out_of_memory",
            EndReason::Stopped => "stopped",
        };
        let counterexample_json = |Counterexample { property, step, capsule }: &Counterexample| {
            CounterexampleJson { property: property.name(), step: *step, capsule: capsule.clone() }
        };
        ExplorationJson {
            system: plan.system.name.clone(),
            bug: plan.system.bug.clone(),
            program: self.program.map(str::to_owned),
            options: plan.system.options.clone(),
            nodes: plan.nodes,
            bounds: BoundsJson { timeouts, heartbeats, requests, crashes, copies },
            outcome,
            text: self.text(),
            reached: self.coverage.map(|ScheduleProgress { elections, commits, acknowledged, .. }| {
                ReachedJson { elections, commits, acknowledged }
            }),
            not_modelled: self.report.not_modelled(),
            resumed: self.resumed,
            waivers: self.waivers.iter().map(WaiverJson::from_waiver).collect(),
            states: explored.states,
            steps: explored.steps,
            length: explored.depth(),
            levels: explored.levels.clone(),
            violations: self.report.shown.iter().map(counterexample_json).collect(),
            exit,
            env: env.clone(),
        }
    }
}

/// Formats a count with its noun, such as `2 crashes`.
fn pluralize_es(count: u8, noun: &str) -> String {
    match (count, noun.ends_with("sh")) {
        (1, _) => format!("1 {noun}"),
        (_, true) => format!("{count} {noun}es"),
        (_, false) => format!("{count} {noun}s"),
    }
}
