//! Draws a script from a seed.
//!
//! Each seed enables a random subset of the kinds of step (swarm testing), so that a bug in one kind
//! does not end every run before the others are reached.

use crate::engine::script::{Action, Commit, LAST_NODE, REFERENCE_NODE, Script, Step};
use crate::protocol::Declarations;
use crate::random::{Random, mix};
use serde::{Deserialize, Serialize};

/// The max number of entries in most logs.
const MAX_SHORT_LOG: u64 = 28;

/// The max number of entries in the few logs that look for bugs at size thresholds.
const MAX_LONG_LOG: u64 = 200;

/// One log in this many is long.
const LONG_LOG_ODDS: u64 = 32;

/// A retry repeats one of this many latest requests, so it may follow a later request of its client.
const RETRY_WINDOW: u64 = 6;

/// Waits on each side of common timeouts, from a millisecond to 40 days.
const WAITS_MS: [u64; 7] = [1, 1_000, 45_000, 600_000, 7_200_000, 172_800_000, 3_456_000_000];

/// A family of scripts, each with its own seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ScriptKind {
    /// All replicas run the build under test.
    Replicas,
    /// The log begins under the old build, and replicas are upgraded.
    Upgrade,
    /// A replica applies a long log one real second after the reference.
    Clock,
}

impl ScriptKind {
    /// Every kind.
    pub const ALL: [Self; 3] = [Self::Replicas, Self::Upgrade, Self::Clock];

    /// The name under which commands accept the kind in place of a scenario.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Replicas => "machine/replicas",
            Self::Upgrade => "machine/upgrade",
            Self::Clock => "machine/clock",
        }
    }
}

/// Identifies this version of the engine, including the scripts that it draws.
#[must_use]
pub fn engine_fingerprint() -> String {
    let declarations = Declarations { deduplicates: true, configurations: true, ..Declarations::default() };
    let scripts =
        (1..=4).map(|seed| format!("{:?}", generate(ScriptKind::Replicas, seed, &declarations, None)));
    let digest = scripts.flat_map(String::into_bytes).fold(0, |digest, byte| mix(digest, byte.into()));
    format!("{}+{digest:016x}", env!("CARGO_PKG_VERSION"))
}

/// Draws the steps of a run. The commands are generated when it runs.
#[must_use]
pub fn generate(kind: ScriptKind, seed: u64, new: &Declarations, old: Option<&Declarations>) -> Script {
    let mut random = Random::new(mix(seed, kind as u64));
    let old = old.filter(|_| kind == ScriptKind::Upgrade);
    let declared = |has: fn(&Declarations) -> bool| has(new) && old.is_none_or(has);
    let mut enabled = |is_possible: bool| !random.one_in(3) && is_possible;
    let mut features = Features {
        waits: enabled(kind != ScriptKind::Clock),
        retries: enabled(declared(|build| build.deduplicates)),
        configurations: enabled(declared(|build| build.configurations)),
        snapshots: (enabled(true) | enabled(true)) && !new.no_snapshots,
        late_snapshots: enabled(true),
        restarts: enabled(true),
        crashes: enabled(new.durable),
    };
    // After a crash, restoring a snapshot would overwrite the damage before it shows.
    features.snapshots &= !features.crashes || random.one_in(2);
    let mut generator = Generator { random, features, ..Generator::default() };
    generator.draw_script(kind, old.is_some());
    Script { seed: mix(seed, kind as u64), variation: 0, steps: generator.steps }
}

/// The kinds of step that one script may contain.
#[derive(Clone, Copy, Default)]
struct Features {
    waits: bool,
    retries: bool,
    configurations: bool,
    snapshots: bool,
    late_snapshots: bool,
    restarts: bool,
    crashes: bool,
}

/// A position is a number of entries from the start of the log.
#[derive(Default)]
struct Generator {
    random: Random,
    features: Features,
    steps: Vec<Step>,
    /// The index of each entry.
    indexes: Vec<u64>,
    /// The position at which the old build's entries end.
    old_log_end: u64,
    /// The position of each snapshot, by its number.
    snapshots: Vec<u64>,
    node: u8,
    /// The position that the current replica has reached.
    position: u64,
    is_old: bool,
}

impl Generator {
    fn draw_script(&mut self, kind: ScriptKind, has_old_build: bool) {
        let entry_count = match kind {
            ScriptKind::Clock => MAX_LONG_LOG,
            _ if self.random.one_in(LONG_LOG_ODDS) => self.between(MAX_SHORT_LOG, MAX_LONG_LOG),
            ScriptKind::Replicas | ScriptKind::Upgrade => self.between(2, MAX_SHORT_LOG),
        };
        if has_old_build {
            self.old_log_end = self.between(entry_count.div_ceil(2), entry_count);
        }
        self.node = REFERENCE_NODE;
        self.draw_log(entry_count);
        if kind == ScriptKind::Clock {
            self.node += 1;
            self.push(Action::Sleep);
            return self.push(Action::Apply { up_to: self.index_at(entry_count), batch: false, crash_at: 0 });
        }
        for node in REFERENCE_NODE + 1..=LAST_NODE {
            // The last replica sometimes joins with the new build, and installs an old snapshot.
            let is_old = has_old_build && (node < LAST_NODE || self.random.one_in(2));
            (self.node, self.position, self.is_old) = (node, 0, is_old);
            self.draw_path();
        }
    }

    fn draw_log(&mut self, entry_count: u64) {
        // Index 1 holds the first leader's no-op.
        let (mut index, mut term, mut request_count) = (1, 1, 0);
        for position in 0..entry_count {
            if self.random.one_in(5) {
                self.draw_wait();
            }
            let has_new_leader = u64::from(self.random.one_in(8));
            (index, term) = (index + 1 + has_new_leader, term + has_new_leader);
            let mut commit = Commit { index, term, old: position < self.old_log_end, ..Commit::default() };
            if self.features.configurations && self.random.one_in(10) {
                commit.voters = Some((1..=5).filter(|voter| *voter == 1 || !self.random.one_in(3)).collect());
            } else if self.features.retries && request_count > 0 && self.random.one_in(5) {
                commit.request = (request_count - self.random.below(request_count.min(RETRY_WINDOW))) as u32;
            } else {
                request_count += 1;
                commit.request = request_count as u32;
            }
            self.indexes.push(index);
            self.push(Action::Commit(commit));
        }
    }

    /// Draws the steps that take the current replica to the end of the log.
    fn draw_path(&mut self) {
        let foreign_snapshot_count = self.snapshots.len();
        if self.is_old {
            self.push(Action::RunOldBuild);
        }
        for _ in 0..self.between(2, 9) {
            match self.random.below(8) {
                0..=2 if self.node == LAST_NODE && self.draw_install(foreign_snapshot_count) => {}
                0..=3 if self.features.snapshots => self.draw_snapshot(foreign_snapshot_count),
                4 | 5 if self.features.restarts || self.is_old => {
                    let upgrade = self.is_old && self.random.one_in(2);
                    self.draw_restart(upgrade);
                }
                6 => self.draw_wait(),
                _ => self.draw_progress(),
            }
        }
        if self.is_old {
            self.draw_restart(true);
        }
        self.apply_up_to(self.indexes.len() as u64);
    }

    fn draw_wait(&mut self) {
        if self.features.waits {
            let ms = self.random.pick(&WAITS_MS);
            self.push(Action::Wait { ms });
        }
    }

    /// Applies some of the remaining entries, and may crash in the last few.
    fn draw_progress(&mut self) {
        let log_end = self.log_end();
        let distance = self.between(1, 1 + log_end.saturating_sub(self.position) / 2);
        let target = log_end.min(self.position + distance);
        let crash_at = self.draw_crash_point();
        if crash_at == 0 {
            return self.apply_up_to(target);
        }
        let crashing_entry_count = self.between(1, 2);
        self.apply_up_to(target.saturating_sub(crashing_entry_count));
        self.position = self.position.max(target);
        self.push(Action::Apply { up_to: self.index_at(target), batch: true, crash_at });
    }

    fn apply_up_to(&mut self, target: u64) {
        // A batch is compared once, and so is much cheaper than its entries one by one.
        let batch = !self.random.one_in(4);
        self.position = self.position.max(target);
        if target > 0 {
            self.push(Action::Apply { up_to: self.index_at(target), batch, crash_at: 0 });
        }
    }

    fn draw_snapshot(&mut self, foreign_snapshot_count: usize) {
        // Two snapshots of the same state catch a second one that relies on what changed since the first.
        if self.position == 0 || !self.random.one_in(8) {
            self.draw_progress();
        }
        let position = self.position;
        self.push(Action::Snapshot);
        let is_late = self.features.late_snapshots && self.random.one_in(2);
        if is_late {
            match self.random.below(4) {
                0 if self.draw_install(foreign_snapshot_count) => {}
                // Only a rare command may change something that the snapshot shares with the live state.
                1 => self.apply_up_to(self.log_end()),
                _ => self.draw_progress(),
            }
        } else if self.random.one_in(8) {
            // A library abandons a snapshot if, for example, it cannot create the file.
            return;
        }
        self.push(Action::Persist { snapshot: self.snapshots.len() as u32 });
        self.snapshots.push(position);
        // A snapshot is checked only when it is restored, and the next one would replace it.
        if is_late && self.random.one_in(2) {
            self.push(Action::Restart { clean: false, upgrade: false, crash_at: 0 });
            self.apply_up_to(self.position);
        }
    }

    /// Installs one of the first `snapshot_count` snapshots. Returns false if none is ahead of the replica.
    fn draw_install(&mut self, snapshot_count: usize) -> bool {
        let is_usable =
            |position: u64| position > self.position && (!self.is_old || position <= self.old_log_end);
        let usable: Vec<usize> =
            (0..snapshot_count).filter(|number| is_usable(self.snapshots[*number])).collect();
        if usable.is_empty() {
            return false;
        }
        let number = self.random.pick(&usable);
        // The restore must replace whatever the replica applied before it fell behind.
        let stale_position = self.between(self.position, self.snapshots[number] - 1);
        self.apply_up_to(stale_position);
        let crash_at = self.draw_crash_point();
        self.position = self.snapshots[number];
        self.push(Action::Install { snapshot: number as u32, crash_at });
        true
    }

    fn draw_restart(&mut self, upgrade: bool) {
        if self.position == 0 || self.random.one_in(2) {
            self.draw_progress();
        }
        let (clean, crash_at) = (self.random.one_in(3), self.draw_crash_point());
        self.is_old &= !upgrade;
        self.push(Action::Restart { clean, upgrade, crash_at });
        // Usually replay the log at once. Otherwise the next step meets a replica that is still behind.
        let replayed_position =
            if self.random.one_in(4) { self.between(0, self.position) } else { self.position };
        self.apply_up_to(replayed_position);
    }

    /// Returns 0 for no crash. The number of crash points in a call is unknown, but usually small.
    fn draw_crash_point(&mut self) -> u32 {
        let max_point = self.random.pick(&[2, 4, 4, 8, 32]);
        if self.features.crashes && self.random.one_in(2) { self.between(1, max_point) as u32 } else { 0 }
    }

    /// The last position that the current replica can reach with its build.
    fn log_end(&self) -> u64 {
        if self.is_old { self.old_log_end } else { self.indexes.len() as u64 }
    }

    fn index_at(&self, position: u64) -> u64 {
        self.indexes[position as usize - 1]
    }

    fn between(&mut self, min: u64, max: u64) -> u64 {
        min + self.random.below(max - min + 1)
    }

    fn push(&mut self, action: Action) {
        self.steps.push(Step { node: self.node, action });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_scripts_are_valid_and_survive_json() {
        let machine =
            Declarations { durable: true, deduplicates: true, configurations: true, ..Default::default() };
        for (kind, seed) in
            ScriptKind::ALL.into_iter().flat_map(|kind| (1..200).map(move |seed| (kind, seed)))
        {
            let script = generate(kind, seed, &machine, Some(&machine));
            assert_eq!(script.validate(), Ok(()), "{kind:?} {seed}");
            assert_eq!(script.needs_old_build(), kind == ScriptKind::Upgrade);
            assert_eq!(
                serde_json::from_str::<Script>(&serde_json::to_string(&script).unwrap()).unwrap(),
                script
            );
        }
    }

    #[test]
    fn scripts_use_only_what_the_machine_declares() {
        let machine = Declarations { no_snapshots: true, ..Declarations::default() };
        for seed in 1..200 {
            let script = generate(ScriptKind::Replicas, seed, &machine, None);
            let text = serde_json::to_string(&script).unwrap();
            assert!(
                ["snapshot", "crash_at", "voters", "old"].iter().all(|word| !text.contains(word)),
                "{text}"
            );
            let requests: Vec<u32> =
                script.steps.iter().filter_map(Step::commit).map(|commit| commit.request).collect();
            assert!(requests.is_sorted_by(|a, b| a < b), "a retry in {text}");
        }
    }
}
