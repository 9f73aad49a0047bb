//! What the runs of a log store have shown, and what follows for the Raft on top of it.

use crate::kind::results::{ComponentResults, Details};
use crate::kind::{ClusterDisk, ComponentKind};
use crate::store::STORE;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::any::Any;
use whitewater_campaign::{format_number, pluralize, printable};
use whitewater_store::Part;
use whitewater_store::internal::{Declarations, Evidence, Scenario, Warning, untested_lines};

const PERMANENT_GAPS: [&str; 2] = [
    "overlapping requests, timers, files that disappear, and whether the store still works after an error",
    "compacted entries that stay or return, and leftover files of a crash; see \"Limits\" in store-checks.md",
];

const CLEANUP_GAP: &str =
    "deleting old files, because their number was still growing; retain fewer snapshots and segments";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct StoreDetails {
    /// What the store declares, including its name.
    pub(super) declared: Declarations,
    /// What the runs exercised.
    pub(super) evidence: Evidence,
    /// The disk with which the same command tested a Raft, if it did.
    pub(super) cluster_disk: Option<ClusterDisk>,
}

impl Details for StoreDetails {
    fn kind(&self) -> ComponentKind {
        &STORE
    }

    fn name(&self) -> &str {
        &self.declared.name
    }

    fn settings(&self) -> Value {
        json!([self.declared, self.cluster_disk])
    }

    fn merge(&mut self, other: Box<dyn Any>) {
        self.evidence.merge(other.downcast::<Self>().expect("both are a store's").evidence);
    }

    fn missing_evidence(&self, results: &ComponentResults) -> Option<String> {
        // A run continues after a known failure, unless that needs no fault. It has then opened one folder at most.
        let has_no_crashes = self.evidence.crash_states <= results.total_runs().known;
        if has_no_crashes {
            return Some(
                "a known failure ended every run of the log store before its first crash".to_owned(),
            );
        }
        let DiskMode { behaviour, setting, .. } =
            disk_modes(self).find(|mode| mode.was_tested == Some(false))?;
        Some(format!("the store can {behaviour}, but the Raft was not tested on such a disk; test {setting}"))
    }

    fn describe_evidence(&self) -> String {
        let evidence = &self.evidence;
        let mut parts = vec![pluralize(evidence.crash_states, "crash state")];
        for (count, noun) in [
            (evidence.second_crashes, "restart"),
            (evidence.failed_fsyncs, "failed fsync"),
            (evidence.full_disks, "full disk"),
            (evidence.failed_renames, "failed rename"),
            (evidence.flipped_bits, "flipped bit"),
        ] {
            parts.extend((count > 0).then(|| pluralize(count, noun)));
        }
        parts.join(", ")
    }

    fn coverage_lines(&self, results: &ComponentResults, is_whole: bool) -> Vec<(&'static str, String)> {
        let Self { declared, evidence, .. } = self;
        // An aborted test has too little evidence for any of these statements.
        if results.total_runs().unfinished() > 0 {
            return Vec::new();
        }
        let has_run = |scenario| results.runs_of(STORE.scenario(scenario as usize)).is_some();
        let mut lines = Vec::from_iter(size_text(evidence).map(|text| ("tested", text)));
        for (scenario, count, text) in [
            (Scenario::SecondCrash, evidence.second_crashes, "a second crash"),
            (Scenario::FailedFsync, evidence.failed_fsyncs, "a failed fsync; the store syncs no single file"),
            (Scenario::FullDisk, evidence.full_disks, "a full disk; the store allocates no space"),
        ] {
            lines.extend(
                (is_whole && has_run(scenario) && count == 0).then(|| ("not reached", text.to_owned())),
            );
        }
        let parts = [(Part::Vote, "the vote"), (Part::Log, "the log"), (Part::Snapshot, "snapshots")];
        let omitted = Vec::from_iter(
            parts.into_iter().filter(|(part, _)| !declared.keeps(*part)).map(|(_, name)| name),
        );
        if !omitted.is_empty() {
            lines.push(("not tested", format!("{}, which this store does not keep", omitted.join(" and "))));
        }
        if !declared.detects_corruption {
            lines.push((
                "not tested",
                "flipped bits; if the store must notice them, declare `detects_corruption`".to_owned(),
            ));
        }
        lines.extend(untested_lines(declared).iter().map(|text| ("not tested", printable(text).to_string())));
        lines.extend(evidence.denied.iter().map(|name| {
            (
                "not tested",
                format!("{}; the store asked for it, and was told that it is unsupported", printable(name)),
            )
        }));
        if evidence.mapped_writes > 0 {
            lines.push((
                "not tested",
                "a kill between two writes through mmap, except in a few requests".to_owned(),
            ));
        }
        let gaps = (evidence.skipped_cleanups > 0).then_some(CLEANUP_GAP).into_iter().chain(PERMANENT_GAPS);
        lines.extend(gaps.map(|gap| ("not tested", gap.to_owned())));
        lines.extend(disk_mode_lines(self, is_whole && has_run(Scenario::Crash)));
        lines.extend(evidence.warnings.iter().map(|(text, Warning { scenario, seed, .. })| {
            (
                "warning",
                format!(
                    "{}; see `{} why {} --seed {seed}`",
                    printable(text),
                    results.command,
                    scenario.name()
                ),
            )
        }));
        lines
    }
}

fn size_text(Evidence { longest_log, largest_value, .. }: &Evidence) -> Option<String> {
    let values = format!("values of up to {}", pluralize(*largest_value, "byte"));
    match longest_log {
        0 => (*largest_value > 0).then_some(values),
        _ => Some(format!("logs of up to {} entries, and {values}", format_number(*longest_log))),
    }
}

/// Something that the store has done, and that a simulated disk does only with a setting.
struct DiskMode {
    behaviour: &'static str,
    setting: &'static str,
    /// Whether the Raft ran with that setting. `None` if no Raft is tested.
    was_tested: Option<bool>,
}

fn disk_modes(StoreDetails { evidence, cluster_disk, .. }: &StoreDetails) -> impl Iterator<Item = DiskMode> {
    let partial = (evidence.partial_states > 0).then(|| DiskMode {
        behaviour: "keep part of a write",
        setting: "with `atomic_writes = false` under [assume]",
        was_tested: cluster_disk.map(|disk| disk.partial_writes),
    });
    let reordered = (evidence.reordered_states > 0).then(|| DiskMode {
        behaviour: "reorder unsynced writes",
        setting: "without `ordered_writes` under [assume]",
        was_tested: cluster_disk.map(|disk| disk.reordered_writes),
    });
    partial.into_iter().chain(reordered)
}

/// Says with which simulated disk a Raft must pass to be safe on this store.
fn disk_mode_lines(details: &StoreDetails, is_whole: bool) -> Vec<(&'static str, String)> {
    let line = |DiskMode { behaviour, setting, was_tested }| match was_tested {
        Some(true) => ("disk mode", format!("the store can {behaviour}, and the Raft ran {setting}")),
        Some(false) | None => {
            ("disk mode", format!("the store can {behaviour}, so your Raft must pass {setting}"))
        }
    };
    let mut lines = Vec::from_iter(disk_modes(details).map(line));
    if lines.is_empty() && is_whole {
        lines.push((
            "disk mode",
            "the store kept only whole writes, in order, so it needs no setting under [assume]".to_owned(),
        ));
    }
    lines
}
