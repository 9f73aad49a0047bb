//! The result of an exploration, as text and as JSON.

use crate::documents::run::Env;
use crate::encoding::exemptions::WaiverJson;
use crate::encoding::tagged::{Tagged, Titled, document, json_line};
use crate::sections::exemptions::waiver_note;
use crate::sections::headline::heading;
use crate::subject::quoted;
use crate::text::format::{counted, printable};
use crate::text::styled::{Flow, Page, Style};
use serde::Serialize;
use std::collections::BTreeMap;
use whitewater_campaign::explore::{End, Explored, Outcome};
use whitewater_check::exemptions::{Exemptions, Waiver};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_sim::explore::{Bounds, Grain, Reached};

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/explored";

/// The version of this format.
const VERSION: u32 = 1;

/// What no search includes.
const NOT_MODELLED: [&str; 7] = [
    "reads, client retries, and requests to followers",
    "slow or faulty disks, and unsynced writes that survive a crash",
    "crashes during a restart or while handling a finished async sync",
    "clock drift, and time passing other than before a timeout or heartbeat",
    "numbered timers, ticks beyond --heartbeats, and reconnections",
    "membership changes and leadership transfers",
    "liveness and protocol invariants other than log_order",
];

/// A schedule that was found.
#[derive(Clone, Debug)]
pub struct Shown {
    /// The violated property.
    pub property: Property,
    /// The step of the run that shows the violation.
    pub step: u64,
    /// The file with the schedule.
    pub capsule: String,
}

impl Shown {
    /// The facts of the violation and the command that reproduces it. `program` is the name of this tool.
    #[must_use]
    pub fn page(&self, finding: &Finding, program: &str) -> Page {
        let mut page = Page::new();
        page.add(Style::Bad, format!("FAIL {} at step {}", heading(self.property), self.step)).end_line();
        for line in finding.facts.iter().flat_map(|fact| fact.text.lines()) {
            page.plain(format!("  | {}", printable(line))).end_line();
        }
        let command = format!("{program} replay {}", quoted(&self.capsule));
        page.plain("  ").flowing(Style::Strong, Flow::Whole, command).end_line();
        page
    }
}

/// The result of an exploration.
#[derive(Clone, Copy, Debug)]
pub struct Report<'a> {
    /// The cluster.
    pub plan: &'a Plan,
    /// How often things may happen.
    pub bounds: Bounds,
    /// What counted as a choice.
    pub grain: Grain,
    /// What was found.
    pub explored: &'a Explored,
    /// The schedules that violate something.
    pub shown: &'a [Shown],
    /// The values that depend on the machine and the time.
    pub env: &'a Env,
}

/// A [`Report`] that also says what the search reached, and which program it tested.
#[derive(Clone, Copy, Debug)]
pub struct FullReport<'a> {
    report: Report<'a>,
    reached: Option<Reached>,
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
struct Told {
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
    violations: Vec<ShownJson>,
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
struct ShownJson {
    property: &'static str,
    step: u64,
    capsule: String,
}

impl<'a> Report<'a> {
    /// Adds the evidence of the search. `program` is the command of an external program; `resumed` says
    /// whether part of the result comes from a checkpoint.
    #[must_use]
    pub fn full(self, outcome: &Outcome, program: Option<&'a str>, resumed: bool) -> FullReport<'a> {
        FullReport {
            report: self,
            reached: Some(outcome.reached),
            is_vacuous: outcome.is_vacuous,
            program,
            resumed,
            waivers: &[],
        }
    }

    fn without_details(self) -> FullReport<'a> {
        FullReport {
            report: self,
            reached: None,
            is_vacuous: false,
            program: None,
            resumed: false,
            waivers: &[],
        }
    }

    /// The result as text.
    #[must_use]
    pub fn page(&self) -> Page {
        self.without_details().page()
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

    /// The cluster and its bounds.
    fn cluster(&self) -> String {
        let Bounds { timeouts, heartbeats, requests, crashes, copies } = self.bounds;
        let all = [
            (timeouts, "election timeout"),
            (heartbeats, "heartbeat"),
            (requests, "request"),
            (crashes, "crash"),
            (copies.unwrap_or(0), "duplicate message"),
        ];
        let some: Vec<String> =
            all.iter().filter(|(count, _)| *count > 0).map(|(count, what)| many(*count, what)).collect();
        let nodes = counted(self.plan.nodes, "node");
        match some.split_last() {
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
        let own = [
            (!explored.repeats && bounds.copies.unwrap_or(0) == 0, "duplicate messages (see --copies)"),
            (bounds.heartbeats == 0, "heartbeats (see --heartbeats)"),
            (is_scripted, "the timeline, chaos, clients and expectations of the scenario"),
        ];
        own.into_iter().filter_map(|(applies, what)| applies.then_some(what)).chain(NOT_MODELLED).collect()
    }

    /// A number of choices, with what counts as one.
    fn events(&self, choices: usize) -> String {
        let counts_changes = self.grain == Grain::Changes && self.explored.repeats;
        counted(choices as u64, if counts_changes { "state-changing event" } else { "event" })
    }

    /// A lower bound on the remaining work: the states that were found and not yet visited.
    fn outlook(&self) -> String {
        let Explored { states, levels, visited, .. } = self.explored;
        let visited = levels.iter().rev().skip(1).sum::<u64>() + visited;
        match states.saturating_sub(visited) {
            0 => String::new(),
            waiting => format!("; at least {} left to visit", counted(waiting, "state")),
        }
    }
}

impl<'a> FullReport<'a> {
    /// Adds the waivers of the search.
    #[must_use]
    pub fn waiving(self, exemptions: &'a Exemptions) -> Self {
        Self { waivers: exemptions.waivers(), ..self }
    }

    /// The result as text.
    #[must_use]
    pub fn page(&self) -> Page {
        let (mut page, end) = (Page::new(), self.report.explored.end);
        page.plain(self.subject()).end_line();
        for waiver in self.waivers {
            page.add(Style::Notice, "note: ").plain(waiver_note(waiver)).end_line();
        }
        if let Some(Reached { elections, commits, acknowledged, .. }) = self.reached {
            let (won, writes) = (counted(elections, "election"), counted(acknowledged, "write"));
            page.plain(format!(
                "Reached (max per schedule): {won} won, commit index {commits}, {writes} acknowledged."
            ))
            .end_line();
        }
        if end != End::Violated {
            page.plain("Not modelled:").end_line();
            for what in self.report.not_modelled() {
                page.add(Style::Dim, format!("  {what}")).end_line();
            }
        }
        let style = match end {
            End::Complete | End::Longest if !self.is_vacuous => Style::Good,
            End::Violated => Style::Bad,
            End::Complete | End::Longest | End::Memory | End::Stopped => Style::Notice,
        };
        page.add(style, self.verdict()).end_line();
        page
    }

    fn text(&self) -> String {
        format!("{} {}", self.subject(), self.verdict())
    }

    /// The system and the bounds.
    fn subject(&self) -> String {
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
        printable(&format!("Explored {name}{details}: {}{resumed}.", self.report.cluster()))
    }

    fn verdict(&self) -> String {
        let Self { report, .. } = self;
        let Explored { end, steps, .. } = *report.explored;
        let (states, length) = (counted(report.explored.states, "state"), report.explored.length());
        let is_leaderless = self.reached.is_some_and(|reached| reached.elections == 0);
        let note = if is_leaderless { " These bounds allow no leader to be elected." } else { "" };
        match end {
            _ if self.is_vacuous => format!(
                "Inconclusive: no leader was elected in any schedule ({states}). Check that an election \
                 timeout starts an election, or raise --timeouts and --heartbeats."
            ),
            End::Complete => {
                format!("Passed: every schedule is safe ({states}, {}).{note}", counted(steps, "step"))
            }
            End::Longest => {
                format!(
                    "Passed: every schedule of at most {} is safe ({states}).{note}",
                    report.events(length)
                )
            }
            End::Violated => format!("Counterexample found after {} ({states}).", report.events(length)),
            End::Memory | End::Stopped => format!(
                "Incomplete: {} after {states}. No violation within {}{}.",
                if end == End::Memory { "reached the --memory limit" } else { "stopped" },
                report.events(length.saturating_sub(1)),
                report.outlook()
            ),
        }
    }

    /// The result as one JSON document, with the exit code of the command.
    #[must_use]
    pub fn document(&self, exit: u8) -> String {
        document(&Titled { format: FORMAT, version: VERSION, rest: self.told(exit) })
    }

    /// The result as one line of JSON.
    #[must_use]
    pub fn line(&self, exit: u8) -> String {
        json_line(&Tagged { format: FORMAT, version: VERSION, line: "explored", rest: self.told(exit) })
    }

    fn told(&self, exit: u8) -> Told {
        let Report { plan, bounds, explored, env, .. } = self.report;
        let Bounds { timeouts, heartbeats, requests, crashes, copies } = bounds;
        let outcome = match explored.end {
            _ if self.is_vacuous => "no_leader",
            End::Complete => "complete",
            End::Longest => "up_to_length",
            End::Violated => "violated",
            End::Memory => "out_of_memory",
            End::Stopped => "stopped",
        };
        let shown = |Shown { property, step, capsule }: &Shown| ShownJson {
            property: property.name(),
            step: *step,
            capsule: capsule.clone(),
        };
        Told {
            system: plan.system.name.clone(),
            bug: plan.system.bug.clone(),
            program: self.program.map(str::to_owned),
            options: plan.system.options.clone(),
            nodes: plan.nodes,
            bounds: BoundsJson { timeouts, heartbeats, requests, crashes, copies },
            outcome,
            text: self.text(),
            reached: self.reached.map(|Reached { elections, commits, acknowledged, .. }| ReachedJson {
                elections,
                commits,
                acknowledged,
            }),
            not_modelled: self.report.not_modelled(),
            resumed: self.resumed,
            waivers: self.waivers.iter().map(WaiverJson::of).collect(),
            states: explored.states,
            steps: explored.steps,
            length: explored.length(),
            levels: explored.levels.clone(),
            violations: self.report.shown.iter().map(shown).collect(),
            exit,
            env: env.clone(),
        }
    }
}

/// `2 crashes`.
fn many(count: u8, what: &str) -> String {
    match (count, what.ends_with("sh")) {
        (1, _) => format!("1 {what}"),
        (_, true) => format!("{count} {what}es"),
        (_, false) => format!("{count} {what}s"),
    }
}
