//! What the runs of a state machine have shown.

use crate::kind::ComponentKind;
use crate::kind::results::{ComponentResults, Details};
use crate::machine::MACHINE;
use crate::machine::gaps::coverage_gaps;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::any::Any;
use std::collections::BTreeMap;
use whitewater_campaign::{format_number, pluralize, printable};
use whitewater_machine::internal::{Declarations, Evidence, ScriptKind};

/// The max number of unchanged fields that are named.
const MAX_LISTED_FIELDS: usize = 8;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct MachineDetails {
    /// What the machine declares, including its name.
    pub(super) declared: Declarations,
    pub(super) has_old_build: bool,
    /// Whether one command starts both builds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_equal_builds: bool,
    /// What the runs exercised.
    pub(super) evidence: Evidence,
    /// How the old build failed in a run that was skipped for that reason.
    pub(super) old_build_failure: Option<String>,
    /// The first seed and the symptom of a rolling upgrade that failed, for a machine without a version gate.
    #[serde(default)]
    pub(super) ungated_failure: Option<(u64, String)>,
    /// For each scenario, what one of its runs could not test.
    #[serde(default)]
    pub(super) skip_reasons: BTreeMap<ScriptKind, String>,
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
        self.ungated_failure = self.ungated_failure.take().into_iter().chain(other.ungated_failure).min();
        for (scenario, reason) in other.skip_reasons {
            if self.skip_reasons.get(&scenario).is_none_or(|kept| reason < *kept) {
                self.skip_reasons.insert(scenario, reason);
            }
        }
    }

    fn coverage_lines(&self, results: &ComponentResults, is_whole: bool) -> Vec<(&'static str, String)> {
        let mut lines =
            Vec::from_iter((self.evidence.longest_log > 0).then(|| ("tested", self.describe_sizes())));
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
            lines.push(("not tested", format!("left out of the comparisons: {}", omitted_fields.join(", "))));
        }
        let has_disk_runs = results.runs_of(MACHINE.scenario(ScriptKind::Disk as usize)).is_some();
        let gaps = coverage_gaps(&self.declared, &self.evidence, self.has_old_build, has_disk_runs);
        lines.extend(
            gaps.into_iter()
                .chain(self.skip_reasons.values().map(|reason| printable(reason)))
                .map(|gap| ("not tested", gap)),
        );
        lines.extend(self.live_snapshot_warning(results).map(|warning| ("warning", warning)));
        lines
    }

    fn notes(&self, results: &ComponentResults) -> Vec<String> {
        let skipped_note = self.old_build_failure.as_ref().map(|failure| {
            format!(
                "skipped the upgrade runs in which the old build fails on its own: {}",
                printable(failure)
            )
        });
        let reworded_note = self.evidence.reworded_result.as_ref().map(|example| {
            format!(
                "the new build rewords an error or adds to a result, which clients see: {}",
                printable(example)
            )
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
        skipped_note.into_iter().chain(declined_note).chain(reworded_note).collect()
    }

    fn missing_evidence(&self, results: &ComponentResults) -> Option<String> {
        let (declared, evidence) = (&self.declared, &self.evidence);
        let has_replica_runs = results.runs_of(MACHINE.scenario(ScriptKind::Replicas as usize)).is_some();
        let upgrade_runs = results.runs_of(MACHINE.scenario(ScriptKind::Upgrade as usize));
        if let Some(reason) = self.untested_request(results) {
            return Some(reason);
        }
        let reason = if upgrade_runs.is_some_and(|runs| runs.passed == 0 && runs.skipped > 0) {
            "the old build fails in every upgrade run"
        } else if let (Some(gap), 0) = (self.skip_reasons.values().next(), results.total_runs().passed) {
            return Some(format!("not tested: {}", printable(gap)));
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
            (self.evidence.rollbacks, "rollback"),
            (self.evidence.power_failures, "power failure"),
            (self.evidence.full_disks, "full disk"),
            (self.evidence.stream_errors, "stream error"),
            (self.evidence.interrupts, "interrupted call"),
            (self.evidence.leadership_changes, "leadership change"),
        ] {
            parts.extend((count > 0).then(|| pluralize(count, noun)));
        }
        parts.join(", ")
    }
}

impl MachineDetails {
    fn describe_sizes(&self) -> String {
        let Evidence { longest_log, highest_index, largest_command, largest_snapshot, .. } = self.evidence;
        let [entries, index] = [longest_log, highest_index].map(format_number);
        let [command, snapshot] = [largest_command, largest_snapshot].map(|size| pluralize(size, "byte"));
        let snapshot =
            if largest_snapshot > 0 { format!(", largest snapshot {snapshot}") } else { String::new() };
        let collection = self.evidence.largest_collection.filter(|items| *items > 0);
        let collection = collection
            .map(|items| format!(", largest collection {}", pluralize(items, "item")))
            .unwrap_or_default();
        format!(
            "longest log {entries} entries, highest index {index}, largest command {command}{snapshot}{collection}"
        )
    }

    fn live_snapshot_warning(&self, results: &ComponentResults) -> Option<String> {
        let is_ahead = self.evidence.runs_ahead > 0 && !self.declared.durable && results.failures.is_empty();
        is_ahead.then(|| {
            format!(
                "in {} a snapshot contained later entries than its index, so persist reads what apply changes; \
                 without a lock that is a data race, which this test cannot see",
                pluralize(self.evidence.runs_ahead, "run")
            )
        })
    }

    /// Returns what the runs leave undecided about an old build or durable files, which the user has asked to test.
    fn untested_request(&self, results: &ComponentResults) -> Option<String> {
        let runs_of = |kind: ScriptKind| results.runs_of(MACHINE.scenario(kind as usize));
        if self.has_equal_builds && runs_of(ScriptKind::Upgrade).or(runs_of(ScriptKind::Rolling)).is_some() {
            let reason = "`old_machine` is the same command as `machine`, so no upgrade is tested; name your previous release";
            return Some(reason.to_owned());
        }
        if let Some((seed, symptom)) = &self.ungated_failure {
            let scenario = ScriptKind::Rolling.name();
            return Some(format!(
                "the old build fails under a leader with the new one ({symptom}), as `{} why {scenario} --seed {seed}` \
                 shows; declare `rolling_upgrades` and your version gate, or add \"{scenario}\" to the profile's `skip`",
                results.command,
            ));
        }
        let disk_runs = runs_of(ScriptKind::Disk)?;
        let gap =
            self.skip_reasons.get(&ScriptKind::Disk).filter(|_| disk_runs.skipped == disk_runs.wanted)?;
        let scenario = ScriptKind::Disk.name();
        Some(format!(
            "not tested: {}; to accept that, add \"{scenario}\" to the profile's `skip`",
            printable(gap)
        ))
    }
}
