//! The part of a test's result that concerns the user's state machine: what was tested, and whether that
//! is enough to pass.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::machine::{detail_lines, distinct_failures, rerun_command};
use crate::subject::{CommandOptions, with_project_flags};
use crate::text::format::{format_number, pluralize, printable};
use whitewater_campaign::internal::{MachineFailure, MachineResults, RunCounts};
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::Cause;
use whitewater_machine::internal::{Evidence, ScriptKind};

/// The max number of unchanged fields that are named.
const MAX_LISTED_FIELDS: usize = 8;

/// Access to the state machine's results for the `whitewater` command, kept out of the stable API.
pub trait MachineReportExt {
    /// The results of the state machine, if one was tested.
    fn machine(&self) -> Option<&MachineResults>;

    /// Replaces the path of each of the state machine's capsules.
    fn map_machine_capsules(&mut self, map: impl FnMut(&str) -> Option<String>);

    /// Adds the results of a state machine. `command_prefix` starts the commands that reproduce failures.
    fn set_machine(&mut self, results: MachineResults, command_prefix: &str);

    /// The step budget to which the number of runs with this cause relates, if the command has one.
    fn budget_of(&self, cause: &Cause) -> Option<u64>;
}

impl MachineReportExt for TestReport {
    fn machine(&self) -> Option<&MachineResults> {
        self.machine.as_ref()
    }

    fn map_machine_capsules(&mut self, map: impl FnMut(&str) -> Option<String>) {
        self.machine = self.machine.take().map(|machine| machine.map_capsules(map));
    }

    fn set_machine(&mut self, results: MachineResults, command_prefix: &str) {
        let flags = CommandOptions { program: command_prefix.to_owned(), ..CommandOptions::default() }
            .project_flags();
        self.machine =
            Some(MachineResults { command: with_project_flags(command_prefix, &flags), flags, ..results });
    }

    fn budget_of(&self, cause: &Cause) -> Option<u64> {
        match is_machine_cause(cause) {
            true => self
                .machine
                .as_ref()
                .filter(|machine| !machine.scenarios.is_empty())
                .map(|machine| machine.budget),
            false => self.suite.as_ref().map(|suite| suite.budget()),
        }
    }
}

pub(super) fn is_machine_cause(cause: &Cause) -> bool {
    cause.text().starts_with(whitewater_campaign::internal::MACHINE_CAUSE_PREFIX)
}

/// The name of the machine in the result line.
pub(crate) fn machine_label(machine: &MachineResults) -> String {
    format!("state machine {}", printable(&machine.declared.name)).trim_end().to_owned()
}

/// The failures for JUnit, GitHub and Markdown.
pub(super) fn machine_failure_items(results: &MachineResults) -> Vec<FailureItem> {
    let item = |failure: MachineFailure| FailureItem {
        status: Status::Violated,
        title: format!("state machine: {} ({})", failure.symptom, failure.property),
        causal_events: String::new(),
        failure_rate: format!(
            "{} of {}",
            format_number(failure.runs),
            pluralize(results.total_runs().wanted, "run")
        ),
        example_run: format!("seed {} of {}", failure.seed, failure.scenario.name()),
        details: detail_lines(&failure, false),
        replay_command: Some(rerun_command(&results.command, "replay", &failure)),
        capsule_path: failure.capsule,
    };
    distinct_failures(results).into_iter().map(item).collect()
}

fn runs_of(machine: &MachineResults, scenario: ScriptKind) -> Option<RunCounts> {
    machine.scenarios.iter().find(|results| results.scenario == scenario).map(|results| results.runs)
}

impl TestReport {
    /// Returns true if the command tested a state machine and no cluster scenario.
    pub(super) fn has_only_machine(&self) -> bool {
        self.record.subjects.is_empty() && self.machine.is_some()
    }

    pub(super) fn machine_runs(&self) -> RunCounts {
        self.machine.as_ref().map(MachineResults::total_runs).unwrap_or_default()
    }

    /// Returns why the state machine cannot pass, although it may have no failure.
    pub(super) fn machine_shortfall(&self) -> Option<String> {
        let machine = self.machine.as_ref().filter(|machine| !machine.scenarios.is_empty())?;
        let runs = machine.total_runs();
        if runs.unfinished() > 0 {
            let reason = machine.stop_reason.as_deref().unwrap_or("the state machine's runs did not finish");
            return Some(printable(reason));
        }
        // One shard may lack evidence that another has, so `merge` decides.
        (runs.failed == 0 && self.assigned_shard == Shard::WHOLE).then(|| missing_evidence(machine))?
    }

    /// The lines `tested`, `not reached` and `not tested` of the state machine, as pairs of label and text.
    pub(super) fn machine_coverage_lines(&self) -> Vec<(&'static str, String)> {
        // A failure must stay on the screen, and what is untested does not matter until it is fixed.
        let machine = self
            .machine
            .as_ref()
            .filter(|machine| !machine.scenarios.is_empty() && machine.failures.is_empty());
        let Some(machine) = machine else { return Vec::new() };
        let mut lines = vec![("tested", describe_evidence(machine))];
        let fields = machine.evidence.unchanged_fields.iter().flatten();
        let names = Vec::from_iter(fields.clone().take(MAX_LISTED_FIELDS).map(|field| printable(field)));
        if !names.is_empty() && self.assigned_shard == Shard::WHOLE {
            let ellipsis = if fields.count() > names.len() { ", ..." } else { "" };
            lines.push(("not reached", format!("no command changed {}{ellipsis}", names.join(", "))));
        }
        let omitted_fields = Vec::from_iter(
            machine.evidence.omitted_fields.iter().take(MAX_LISTED_FIELDS).map(|field| printable(field)),
        );
        if !omitted_fields.is_empty() {
            lines
                .push(("not tested", format!("fields that are not compared: {}", omitted_fields.join(", "))));
        }
        lines.extend(coverage_gaps(machine).into_iter().map(|gap| ("not tested", gap.to_owned())));
        lines
    }

    pub(super) fn machine_notes(&self) -> Vec<String> {
        let Some(machine) = &self.machine else { return Vec::new() };
        let skipped_note = machine.old_build_failure.as_ref().map(|failure| {
            let runs = pluralize(machine.total_runs().skipped, "upgrade run");
            format!("skipped {runs} in which the old build fails on its own: {}", printable(failure))
        });
        let ahead_note = (machine.evidence.runs_ahead > 0
            && !machine.declared.durable
            && machine.failures.is_empty())
        .then(|| {
            let runs = pluralize(machine.evidence.runs_ahead, "run");
            format!("in {runs} a snapshot contained later entries than its index; the replicas still agreed")
        });
        let declined_note =
            machine.evidence.declined_reason.as_ref().filter(|_| machine.failures.is_empty()).map(|reason| {
                let (declined, persisted) = (machine.evidence.declined_snapshots, machine.evidence.snapshots);
                let total = pluralize(declined.saturating_add(persisted), "snapshot");
                format!(
                    "the state machine declined {} of {total}: {}",
                    format_number(declined),
                    printable(reason)
                )
            });
        skipped_note.into_iter().chain(declined_note).chain(ahead_note).collect()
    }
}

fn missing_evidence(machine: &MachineResults) -> Option<String> {
    let (declared, evidence) = (&machine.declared, &machine.evidence);
    let has_replica_runs = runs_of(machine, ScriptKind::Replicas).is_some();
    let upgrade_runs = runs_of(machine, ScriptKind::Upgrade);
    let reason = if upgrade_runs.is_some_and(|runs| runs.passed == 0 && runs.skipped > 0) {
        "the old build fails in every upgrade run"
    } else if machine.total_runs().passed == 0 {
        "a known failure ended every run of the state machine"
    } else if evidence.commands > 0 && evidence.rejected_commands == evidence.commands {
        "every command was rejected; generate commands that the machine accepts"
    } else if evidence.runs_with_changes == 0 {
        "no command changed the state; check the generated commands, and what is compared as the state"
    } else if !has_replica_runs {
        return None;
    } else if let (Some(reason), 0) = (&evidence.declined_reason, evidence.nonempty_restores) {
        return Some(format!(
            "every snapshot with data was declined ({}); if there are none, declare that",
            printable(reason)
        ));
    } else if evidence.restarts == 0
        || (!declared.no_snapshots && evidence.nonempty_restores == 0)
        || (declared.deduplicates && evidence.retries == 0)
    {
        "too few runs to test restarts, snapshots and retries; raise the budget"
    } else if declared.durable && evidence.restarts_with_files == 0 {
        "the machine is declared durable, but wrote no file in the folder that it was given"
    } else {
        return None;
    };
    Some(reason.to_owned())
}

fn describe_evidence(machine: &MachineResults) -> String {
    let Evidence { commands, rejected_commands, retries, restores, restarts, crashes, upgrades, .. } =
        machine.evidence;
    let rejected =
        (rejected_commands > 0).then(|| format!(" ({} rejected)", format_number(rejected_commands)));
    let mut parts = vec![pluralize(commands, "command") + &rejected.unwrap_or_default()];
    for (count, noun) in [
        (restores, "restore"),
        (restarts, "restart"),
        (crashes, "crash point"),
        (retries, "retried command"),
        (upgrades, "upgrade"),
    ] {
        parts.extend((count > 0).then(|| pluralize(count, noun)));
    }
    let seed = (machine.first_seed != 1).then(|| format!(", --first-seed {}", machine.first_seed));
    format!(
        "state machine with {} (profile {}{})",
        parts.join(", "),
        printable(&machine.profile),
        seed.unwrap_or_default()
    )
}

fn coverage_gaps(machine: &MachineResults) -> Vec<&'static str> {
    let declared = &machine.declared;
    let gaps = [
        (machine.filtered, "other scenarios; run without --only and `skip`"),
        (
            declared.durable && machine.evidence.restarts_with_state == 0,
            "durable state; the compared state was empty after every restart, so add what is in the files",
        ),
        (declared.no_snapshots, "snapshots; the state machine declares that it has none"),
        (
            declared.durable && machine.evidence.crashes == 0,
            "crashes inside apply and restore; mark crash points between writes",
        ),
        (!declared.deduplicates, "retried commands; if they must take effect once, declare `deduplicates`"),
        (!machine.has_old_build, "upgrades of the state machine; set `old_machine` in whitewater.toml"),
    ];
    gaps.into_iter().filter_map(|(is_gap, text)| is_gap.then_some(text)).collect()
}
