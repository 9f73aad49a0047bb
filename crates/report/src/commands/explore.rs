//! Formats the result of `whitewater explore` (an exhaustive search of schedules) as text and JSON.

use crate::documents::run_json::Env;
use crate::encoding::exemptions::WaiverJson;
use crate::encoding::tagged::{TaggedDocument, TaggedLine, json_document, json_line};
use crate::sections::exemptions::waiver_note;
use crate::sections::headline::property_heading;
use crate::subject::shell_quote;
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

/// The value of the `format` field in the JSON output of `whitewater explore`.
const FORMAT_NAME: &str = "whitewater/explored";

/// The value of the `version` field in the JSON output of `whitewater explore`.
const FORMAT_VERSION: u32 = 1;

/// The behaviours that the exhaustive search never models. The report lists them as limitations.
const UNMODELLED_BEHAVIOURS: [&str; 7] = [
    "reads, client retries, and requests to followers",
    "slow or faulty disks, and unsynced writes that survive a crash",
    "crashes during a restart or while handling a finished async sync",
    "clock drift, and time passing other than before a timeout or heartbeat",
    "numbered timers, ticks beyond --heartbeats, and reconnections",
    "membership changes and leadership transfers",
    "liveness and protocol invariants other than log_order",
];

/// A schedule (sequence of events) that the exhaustive search found to violate a property.
#[derive(Clone, Debug)]
pub struct Counterexample {
    /// The violated property.
    pub property: Property,
    /// The step at which the violation occurs.
    pub step: u64,
    /// The path of the capsule (saved failing run) that contains the schedule.
    pub capsule: String,
}

impl Counterexample {
    /// Formats the details of the violation and the command that replays the counterexample.
    /// `program_name` is the executable name to print in that command.
    #[must_use]
    pub fn render(&self, violation: &Finding, program_name: &str) -> StyledText {
        let mut text = StyledText::new();
        text.add(Style::Bad, format!("FAIL {} at step {}", property_heading(self.property), self.step))
            .end_line();
        for line in violation.facts.iter().flat_map(|detail| detail.text.lines()) {
            text.plain(format!("  | {}", printable(line))).end_line();
        }
        let command = format!("{program_name} replay {}", shell_quote(&self.capsule));
        text.plain("  ").add_with_wrap(Style::Strong, Wrap::Whole, command).end_line();
        text
    }
}

/// The result of an exhaustive search of schedules, with the parameters of the search.
#[derive(Clone, Copy, Debug)]
pub struct Report<'a> {
    /// The resolved scenario, which specifies the system under test and the cluster size.
    pub plan: &'a Plan,
    /// The maximum number of timeouts, heartbeats, requests, crashes and duplicates per schedule.
    pub bounds: Bounds,
    /// The granularity of the search: which events count towards the length of a schedule.
    pub grain: Granularity,
    /// The search results.
    pub explored: &'a ExploreResult,
    /// The counterexamples found.
    pub shown: &'a [Counterexample],
    /// The environment of the search: Whitewater version, thread count and elapsed real time.
    pub env: &'a Env,
}

/// A [`Report`] that also says whether the explored schedules elected leaders and committed writes,
/// which properties were not checked, and which external program was tested, if any.
#[derive(Clone, Copy, Debug)]
pub struct FullReport<'a> {
    report: Report<'a>,
    schedule_progress: Option<ScheduleProgress>,
    is_inconclusive: bool,
    external_program: Option<&'a str>,
    is_resumed: bool,
    waivers: &'a [Waiver],
}

#[derive(Serialize)]
struct ScheduleProgressJson {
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
    reached: Option<ScheduleProgressJson>,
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
    /// The maximum number of duplicated messages.
    copies: Option<u8>,
}

#[derive(Serialize)]
struct CounterexampleJson {
    property: &'static str,
    step: u64,
    capsule: String,
}

impl<'a> Report<'a> {
    /// Extends the report with the progress that the schedules made (elections, commits).
    /// `external_program` is the command line of the external program under test, if any. `is_resumed`
    /// is true if the search was resumed from a checkpoint.
    #[must_use]
    pub fn with_outcome(
        self,
        outcome: &Outcome,
        external_program: Option<&'a str>,
        is_resumed: bool,
    ) -> FullReport<'a> {
        FullReport {
            report: self,
            schedule_progress: Some(outcome.reached),
            is_inconclusive: outcome.is_vacuous,
            external_program,
            is_resumed,
            waivers: &[],
        }
    }

    fn to_full_report(self) -> FullReport<'a> {
        FullReport {
            report: self,
            schedule_progress: None,
            is_inconclusive: false,
            external_program: None,
            is_resumed: false,
            waivers: &[],
        }
    }

    /// Formats the exploration result as styled text for the terminal.
    #[must_use]
    pub fn render(&self) -> StyledText {
        self.to_full_report().render()
    }

    /// Summarizes the explored system, the bounds and the verdict as plain text.
    #[must_use]
    pub fn text(&self) -> String {
        self.to_full_report().text()
    }

    /// Formats the exploration result and the process exit code as one JSON document.
    #[must_use]
    pub fn document(&self, exit_code: u8) -> String {
        self.to_full_report().document(exit_code)
    }

    /// Formats the exploration result and the process exit code as one line of JSON.
    #[must_use]
    pub fn line(&self, exit_code: u8) -> String {
        self.to_full_report().line(exit_code)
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
        let nonzero_limits: Vec<String> = limits
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, noun)| count_with_noun(*count, noun))
            .collect();
        let nodes = pluralize(self.plan.nodes, "node");
        match nonzero_limits.split_last() {
            None => nodes,
            Some((last_limit, [])) => format!("{nodes} with at most {last_limit}"),
            Some((last_limit, other_limits)) => {
                format!("{nodes} with at most {} and {last_limit}", other_limits.join(", "))
            }
        }
    }

    fn unmodelled_behaviours(&self) -> Vec<&'static str> {
        let Self { plan, bounds, explored: search_result, .. } = self;
        let has_unmodelled_sections = !(plan.timeline.is_empty()
            && plan.chaos.is_empty()
            && plan.clients.is_empty()
            && plan.expect.is_empty());
        let possibly_unmodelled = [
            (!search_result.repeats && bounds.copies.unwrap_or(0) == 0, "duplicate messages (see --copies)"),
            (bounds.heartbeats == 0, "heartbeats (see --heartbeats)"),
            (has_unmodelled_sections, "the timeline, chaos, clients and expectations of the scenario"),
        ];
        possibly_unmodelled
            .into_iter()
            .filter_map(|(applies, behaviour)| applies.then_some(behaviour))
            .chain(UNMODELLED_BEHAVIOURS)
            .collect()
    }

    /// Formats a schedule length as "N events", or as "N state-changing events" if the search counted
    /// only events that change a state.
    fn format_event_count(&self, event_count: usize) -> String {
        let counts_only_state_changes = self.grain == Granularity::Changes && self.explored.repeats;
        pluralize(
            event_count as u64,
            if counts_only_state_changes { "state-changing event" } else { "event" },
        )
    }

    /// Describes how many discovered states the search has not visited yet. Empty if there are none.
    fn describe_remaining_work(&self) -> String {
        let ExploreResult { states, levels: states_per_depth, visited, .. } = self.explored;
        let total_visited = states_per_depth.iter().rev().skip(1).sum::<u64>() + visited;
        match states.saturating_sub(total_visited) {
            0 => String::new(),
            unvisited_states => format!("; at least {} left to visit", pluralize(unvisited_states, "state")),
        }
    }
}

impl<'a> FullReport<'a> {
    /// Adds the waivers (properties that the search did not check) to the report.
    #[must_use]
    pub fn with_waivers(self, exemptions: &'a Exemptions) -> Self {
        Self { waivers: exemptions.waivers(), ..self }
    }

    /// Formats the exploration result as styled text for the terminal.
    #[must_use]
    pub fn render(&self) -> StyledText {
        let (mut text, end_reason) = (StyledText::new(), self.report.explored.end);
        text.plain(self.describe_system_and_bounds()).end_line();
        for waiver in self.waivers {
            text.add(Style::Notice, "note: ").plain(waiver_note(waiver)).end_line();
        }
        if let Some(ScheduleProgress { elections, commits, acknowledged, .. }) = self.schedule_progress {
            let (elections_won, acknowledged_writes) =
                (pluralize(elections, "election"), pluralize(acknowledged, "write"));
            text.plain(format!(
                "Reached (max per schedule): {elections_won} won, commit index {commits}, {acknowledged_writes} acknowledged."
            ))
            .end_line();
        }
        if end_reason != EndReason::Violated {
            text.plain("Not modelled:").end_line();
            for behaviour in self.report.unmodelled_behaviours() {
                text.add(Style::Dim, format!("  {behaviour}")).end_line();
            }
        }
        let style = match end_reason {
            EndReason::Complete | EndReason::Longest if !self.is_inconclusive => Style::Good,
            EndReason::Violated => Style::Bad,
            EndReason::Complete | EndReason::Longest | EndReason::Memory | EndReason::Stopped => {
                Style::Notice
            }
        };
        text.add(style, self.describe_verdict()).end_line();
        text
    }

    fn text(&self) -> String {
        format!("{} {}", self.describe_system_and_bounds(), self.describe_verdict())
    }

    /// Describes the explored system and the bounds.
    fn describe_system_and_bounds(&self) -> String {
        let system = &self.report.plan.system;
        let name = match self.external_program {
            Some(command) => format!("program `{command}`"),
            None if system.name == "whitewater" => "built-in Raft".to_owned(),
            None => system.name.clone(),
        };
        let bug = system.bug.iter().map(|bug| format!("bug: {bug}"));
        let options = system.options.iter().map(|(name, value)| format!("{name}={value}"));
        let details = bug.chain(options).collect::<Vec<_>>().join(", ");
        let details = if details.is_empty() { details } else { format!(" ({details})") };
        let resumed_suffix = if self.is_resumed { ", resumed from a checkpoint" } else { "" };
        printable(&format!("Explored {name}{details}: {}{resumed_suffix}.", self.report.describe_cluster()))
    }

    fn describe_verdict(&self) -> String {
        let Self { report, .. } = self;
        let ExploreResult { end, steps, .. } = *report.explored;
        let (states, schedule_length) = (pluralize(report.explored.states, "state"), report.explored.depth());
        let no_leader_elected = self.schedule_progress.is_some_and(|progress| progress.elections == 0);
        let no_leader_note =
            if no_leader_elected { " These bounds allow no leader to be elected." } else { "" };
        match end {
            _ if self.is_inconclusive => format!(
                "Inconclusive: no leader was elected in any schedule ({states}). Check that an election \
                 timeout starts an election, or raise --timeouts and --heartbeats."
            ),
            EndReason::Complete => {
                format!(
                    "Passed: every schedule is safe ({states}, {}).{no_leader_note}",
                    pluralize(steps, "step")
                )
            }
            EndReason::Longest => {
                format!(
                    "Passed: every schedule of at most {} is safe ({states}).{no_leader_note}",
                    report.format_event_count(schedule_length)
                )
            }
            EndReason::Violated => {
                format!(
                    "Counterexample found after {} ({states}).",
                    report.format_event_count(schedule_length)
                )
            }
            EndReason::Memory | EndReason::Stopped => format!(
                "Incomplete: {} after {states}. No violation within {}{}.",
                if end == EndReason::Memory { "reached the --memory limit" } else { "stopped" },
                report.format_event_count(schedule_length.saturating_sub(1)),
                report.describe_remaining_work()
            ),
        }
    }

    /// Formats the exploration result and the process exit code as one JSON document.
    #[must_use]
    pub fn document(&self, exit_code: u8) -> String {
        json_document(&TaggedDocument {
            format: FORMAT_NAME,
            version: FORMAT_VERSION,
            rest: self.json_fields(exit_code),
        })
    }

    /// Formats the exploration result and the process exit code as one line of JSON.
    #[must_use]
    pub fn line(&self, exit_code: u8) -> String {
        json_line(&TaggedLine {
            format: FORMAT_NAME,
            version: FORMAT_VERSION,
            line: "explored",
            rest: self.json_fields(exit_code),
        })
    }

    fn json_fields(&self, exit_code: u8) -> ExplorationJson {
        let Report { plan, bounds, explored: search_result, env, .. } = self.report;
        let Bounds { timeouts, heartbeats, requests, crashes, copies } = bounds;
        let outcome = match search_result.end {
            _ if self.is_inconclusive => "no_leader",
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
            program: self.external_program.map(str::to_owned),
            options: plan.system.options.clone(),
            nodes: plan.nodes,
            bounds: BoundsJson { timeouts, heartbeats, requests, crashes, copies },
            outcome,
            text: self.text(),
            reached: self.schedule_progress.map(
                |ScheduleProgress { elections, commits, acknowledged, .. }| ScheduleProgressJson {
                    elections,
                    commits,
                    acknowledged,
                },
            ),
            not_modelled: self.report.unmodelled_behaviours(),
            resumed: self.is_resumed,
            waivers: self.waivers.iter().map(WaiverJson::from_waiver).collect(),
            states: search_result.states,
            steps: search_result.steps,
            length: search_result.depth(),
            levels: search_result.levels.clone(),
            violations: self.report.shown.iter().map(counterexample_json).collect(),
            exit: exit_code,
            env: env.clone(),
        }
    }
}

/// Formats a count with its noun, such as `2 crashes`.
fn count_with_noun(count: u8, noun: &str) -> String {
    match (count, noun.ends_with("sh")) {
        (1, _) => format!("1 {noun}"),
        (_, true) => format!("{count} {noun}es"),
        (_, false) => format!("{count} {noun}s"),
    }
}
