//! What the runs of a state machine have shown.

use crate::kind::ComponentKind;
use crate::kind::results::{ComponentResults, Details};
use crate::machine::MACHINE;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::any::Any;
use whitewater_campaign::internal::{format_number, pluralize, printable};
use whitewater_machine::internal::{Declarations, Evidence, ScriptKind};

/// The max number of unchanged fields that are named.
const MAX_LISTED_FIELDS: usize = 8;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct MachineDetails {
    /// What the machine declares, including its name.
    pub(super) declared: Declarations,
    pub(super) has_old_build: bool,
    /// What the runs exercised.
    pub(super) evidence: Evidence,
    /// How the old build failed in a run that was skipped for that reason.
    pub(super) old_build_failure: Option<String>,
}

impl Details for MachineDetails {
    fn kind(&self) -> ComponentKind {
        &MACHINE
    }

    fn name(&self) -> &str {
        &self.declared.name
    }

    fn settings(&self) -> Value {
        json!([self.declared, self.has_old_build])
    }

    fn merge(&mut self, other: Box<dyn Any>) {
        let other = other.downcast::<Self>().expect("both are a machine's");
        self.evidence.merge(other.evidence);
        self.old_build_failure =
            self.old_build_failure.take().into_iter().chain(other.old_build_failure).min();
    }

    fn coverage_lines(&self, _: &ComponentResults, is_whole: bool) -> Vec<(&'static str, String)> {
        let mut lines = Vec::new();
        let fields = self.evidence.unchanged_fields.iter().flatten();
        let names = Vec::from_iter(fields.clone().take(MAX_LISTED_FIELDS).map(|field| printable(field)));
        if !names.is_empty() && is_whole {
            let ellipsis = if fields.count() > names.len() { ", ..." } else { "" };
            lines.push(("not reached", format!("no command changed {}{ellipsis}", names.join(", "))));
        }
        let omitted_fields = Vec::from_iter(
            self.evidence.omitted_fields.iter().take(MAX_LISTED_FIELDS).map(|field| printable(field)),
        );
        if !omitted_fields.is_empty() {
            lines
                .push(("not tested", format!("fields that are not compared: {}", omitted_fields.join(", "))));
        }
        lines.extend(coverage_gaps(self).into_iter().map(|gap| ("not tested", gap.to_owned())));
        lines
    }

    fn notes(&self, results: &ComponentResults) -> Vec<String> {
        let skipped_note = self.old_build_failure.as_ref().map(|failure| {
            let runs = pluralize(results.total_runs().skipped, "upgrade run");
            format!("skipped {runs} in which the old build fails on its own: {}", printable(failure))
        });
        let ahead_note = (self.evidence.runs_ahead > 0
            && !self.declared.durable
            && results.failures.is_empty())
        .then(|| {
            let runs = pluralize(self.evidence.runs_ahead, "run");
            format!("in {runs} a snapshot contained later entries than its index; the replicas still agreed")
        });
        let declined_note =
            self.evidence.declined_reason.as_ref().filter(|_| results.failures.is_empty()).map(|reason| {
                let (declined, persisted) = (self.evidence.declined_snapshots, self.evidence.snapshots);
                let total = pluralize(declined.saturating_add(persisted), "snapshot");
                format!(
                    "the state machine declined {} of {total}: {}",
                    format_number(declined),
                    printable(reason)
                )
            });
        skipped_note.into_iter().chain(declined_note).chain(ahead_note).collect()
    }

    fn missing_evidence(&self, results: &ComponentResults) -> Option<String> {
        let (declared, evidence) = (&self.declared, &self.evidence);
        let has_replica_runs = results.runs_of(MACHINE.scenario(ScriptKind::Replicas as usize)).is_some();
        let upgrade_runs = results.runs_of(MACHINE.scenario(ScriptKind::Upgrade as usize));
        let reason = if upgrade_runs.is_some_and(|runs| runs.passed == 0 && runs.skipped > 0) {
            "the old build fails in every upgrade run"
        } else if results.total_runs().passed == 0 {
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
            "too few runs to test restarts, snapshots and retries; run more seeds, or raise the budget"
        } else if declared.durable && evidence.restarts_with_files == 0 {
            "the machine is declared durable, but wrote no file in the folder that it was given"
        } else {
            return None;
        };
        Some(reason.to_owned())
    }

    fn describe_evidence(&self) -> String {
        let Evidence { commands, rejected_commands, retries, restores, restarts, crashes, upgrades, .. } =
            self.evidence;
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
        parts.join(", ")
    }
}

fn coverage_gaps(machine: &MachineDetails) -> Vec<&'static str> {
    let declared = &machine.declared;
    let gaps = [
        (
            declared.durable && machine.evidence.restarts_with_state == 0,
            "durable state; the compared state was empty after every restart, so add what is in the files",
        ),
        (declared.no_snapshots, "snapshots; the state machine declares that it has none"),
        (
            declared.durable && machine.evidence.crashes == 0,
            "crashes inside apply and restore; mark crash points between writes",
        ),
        (
            !declared.deduplicates,
            "retried commands; if they must take effect once, declare `deduplicates` in your test",
        ),
        (!machine.has_old_build, "upgrades of the state machine; set `old_machine` in whitewater.toml"),
    ];
    gaps.into_iter().filter_map(|(is_gap, text)| is_gap.then_some(text)).collect()
}
