//! Draws a script from a seed.
//!
//! Each seed enables a random subset of the kinds of step (swarm testing), so that a bug in one kind
//! does not end every run before the others are reached.

mod sizes;
mod surroundings;

use crate::declarations::{Declarations, Exclusion};
use crate::engine::script::{
    Action, Commit, LAST_NODE, MAX_DENSE_LOG, MAX_VALUE_SIZE, REFERENCE_NODE, Script, Step,
};
use crate::random::{Random, mix};
use serde::{Deserialize, Serialize};

/// A follower that keeps falling behind misses up to one of these numbers of entries each time.
const MAX_MISSED_ENTRIES: [u64; 3] = [4, 24, 64];

/// In between, it applies up to this many.
const MAX_ENTRIES_BETWEEN_INSTALLS: u64 = 24;

/// A retry repeats one of this many latest requests, so it may follow a later request of its client.
const RETRY_WINDOW: u64 = 6;

/// Waits on each side of common timeouts, from a millisecond to 40 days.
const WAITS_MS: [u64; 7] = [1, 1_000, 45_000, 600_000, 7_200_000, 172_800_000, 3_456_000_000];

/// 400 days, after which certificates and yearly retention periods have expired.
const LONGEST_WAIT_MS: u64 = 34_560_000_000;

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
    /// Like `Replicas`, with hundreds or thousands of entries.
    LongLog,
    /// Durable replicas get power failures and full disks.
    Disk,
    /// Like `Upgrade`, but the new build leads while the old one still follows.
    Rolling,
}

impl ScriptKind {
    /// Every kind.
    pub const ALL: [Self; 6] =
        [Self::Replicas, Self::Upgrade, Self::Clock, Self::LongLog, Self::Disk, Self::Rolling];

    /// Returns true if its scripts need an old build.
    #[must_use]
    pub fn is_upgrade(self) -> bool {
        matches!(self, Self::Upgrade | Self::Rolling)
    }

    /// The name under which commands accept the kind in place of a scenario.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Replicas => "machine/replicas",
            Self::Upgrade => "machine/upgrade",
            Self::Clock => "machine/clock",
            Self::LongLog => "machine/long-log",
            Self::Disk => "machine/disk",
            Self::Rolling => "machine/rolling",
        }
    }
}

/// Identifies this version of the engine, including the scripts that it draws.
#[must_use]
pub fn engine_fingerprint() -> String {
    let declarations = Declarations { deduplicates: true, configurations: true, ..Declarations::default() };
    let scripts =
        (1..=4).map(|seed| format!("{:?}", generate(ScriptKind::Replicas, seed, &declarations, None)));
    let digest = scripts
        .chain([format!("{:?}", sizes::LONG_LOGS)])
        .flat_map(String::into_bytes)
        .fold(0, |digest, byte| mix(digest, byte.into()));
    format!("{}+{digest:016x}", env!("CARGO_PKG_VERSION"))
}

/// Draws the steps of a run. The commands are generated when it runs.
#[must_use]
pub fn generate(kind: ScriptKind, seed: u64, new: &Declarations, old: Option<&Declarations>) -> Script {
    let mut random = Random::new(mix(seed, kind as u64));
    let old = old.filter(|_| kind.is_upgrade());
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
        rollbacks: kind == ScriptKind::Rolling && enabled(new.rollbacks),
        lagging_follower: false,
    };
    // After a crash, restoring a snapshot would overwrite the damage before it shows.
    features.snapshots &= !features.crashes || random.one_in(2);
    // The recorder has crash points of its own.
    features.crashes &= kind != ScriptKind::Disk;
    let value_size = sizes::value_size_of(kind, seed);
    // These runs are few, and most bugs that depend on a size are in snapshots.
    features.snapshots |=
        !new.no_snapshots && (value_size.is_some() || kind == ScriptKind::LongLog && !features.crashes);
    let mut generator = Generator { random, features, value_size, ..Generator::default() };
    let entry_count = sizes::draw_entry_count(kind, seed, &mut generator.random);
    // So many snapshots would be slow with a large state, or with the longest logs, whose seeds are even. A small
    // budget has only the first long log, which keeps its random paths.
    generator.features.lagging_follower = features.snapshots
        && value_size.is_none()
        && (kind == ScriptKind::Replicas && entry_count > sizes::MAX_SHORT_LOG
            || kind == ScriptKind::LongLog && seed > 1)
        && seed % 2 == 1;
    generator.draw_script(kind, entry_count, old.is_some());
    let Generator { mut random, mut steps, .. } = generator;
    // An adapter of the first revision may fill every gap with entries.
    let has_large_indexes = declared(|build| build.is_current() && build.allows(Exclusion::LargeIndexes));
    surroundings::shift_numbers(&mut steps, &mut random, has_large_indexes);
    let steps = match kind {
        ScriptKind::Replicas | ScriptKind::LongLog => {
            surroundings::add_events(steps, &mut random, new, features.crashes)
        }
        ScriptKind::Disk => surroundings::add_disk_faults(steps, &mut random, new),
        ScriptKind::Upgrade | ScriptKind::Rolling | ScriptKind::Clock => steps,
    };
    Script { seed: mix(seed, kind as u64), variation: 0, steps }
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
    rollbacks: bool,
    lagging_follower: bool,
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
    /// The position up to which some node runs the old build.
    upgrade_end: u64,
    value_size: Option<u32>,
    /// The position of each snapshot, by its number.
    snapshots: Vec<u64>,
    node: u8,
    /// The position that the current replica has reached.
    position: u64,
    is_old: bool,
}

impl Generator {
    fn draw_script(&mut self, kind: ScriptKind, entry_count: u64, has_old_build: bool) {
        if has_old_build && kind == ScriptKind::Rolling {
            self.upgrade_end = self.between(entry_count.div_ceil(2), entry_count);
            self.old_log_end = self.between(0, self.upgrade_end / 2);
        } else if has_old_build {
            self.old_log_end = self.between(entry_count.div_ceil(2), entry_count);
            self.upgrade_end = self.old_log_end;
        }
        self.node = REFERENCE_NODE;
        self.draw_log(entry_count);
        if kind == ScriptKind::Clock {
            self.node += 1;
            self.push(Action::Sleep);
            return self.push(Action::Apply { up_to: self.index_at(entry_count), batch: false, crash_at: 0 });
        }
        // Each call is slow with such a state, so one replica just carries it through a restart.
        if self.value_size == Some(MAX_VALUE_SIZE) {
            self.node += 1;
            return self.save_and_restart_at(entry_count);
        }
        // These runs are very few, and the next command may replace the value, so every state goes through a snapshot.
        if kind == ScriptKind::Replicas && self.value_size > Some(u16::MAX.into()) {
            self.node += 1;
            return (1..=entry_count).for_each(|position| self.save_and_restart_at(position));
        }
        if self.features.lagging_follower {
            return self.draw_lagging_follower(entry_count);
        }
        for node in REFERENCE_NODE + 1..=LAST_NODE {
            // The last replica installs the other's snapshots. Those of the new build can reach the old one only in a
            // rolling upgrade.
            let is_always_old = (node == LAST_NODE) == (kind == ScriptKind::Rolling);
            let is_old = has_old_build && (is_always_old || self.random.one_in(2));
            (self.node, self.position, self.is_old) = (node, 0, is_old);
            let foreign_snapshot_count = self.snapshots.len();
            if is_old {
                self.push(Action::RunOldBuild);
            }
            // A snapshot that succeeds shows that later ones should.
            if kind == ScriptKind::LongLog && node < LAST_NODE && self.features.snapshots {
                self.take_snapshot_at(1);
                self.take_snapshot_at(entry_count / 4);
            }
            if self.upgrade_end > self.old_log_end && !is_old {
                let position = self.between(1, self.upgrade_end);
                self.take_snapshot_at(position);
            } else if self.upgrade_end > self.old_log_end && self.random.one_in(2) {
                self.draw_install(foreign_snapshot_count);
            }
            // A migration must cope with all that the old build has stored, and a random path upgrades too early for that.
            if is_old && entry_count > MAX_DENSE_LOG {
                self.save_and_restart_at(self.old_log_end);
            }
            self.draw_path(foreign_snapshot_count);
            // The state is largest at the end, where a random path rarely saves it.
            if (kind == ScriptKind::LongLog || self.value_size.is_some()) && node < LAST_NODE {
                self.save_and_restart_at(entry_count);
            }
        }
    }

    /// One process installs many snapshots, and applies entries in between. Whatever a restore forgets to reset, such
    /// as a cache, then goes stale in a state that took many commands to reach.
    fn draw_lagging_follower(&mut self, entry_count: u64) {
        let mut stale_positions = Vec::new();
        self.node = REFERENCE_NODE + 1;
        while self.position + MAX_ENTRIES_BETWEEN_INSTALLS < entry_count {
            let stale_position = self.position + self.between(1, MAX_ENTRIES_BETWEEN_INSTALLS);
            let max_missed = self.random.pick(&MAX_MISSED_ENTRIES).min(entry_count - stale_position);
            let position = stale_position + self.between(1, max_missed);
            self.take_snapshot_at(position);
            stale_positions.push(stale_position);
        }
        self.save_and_restart_at(entry_count);
        (self.node, self.position) = (LAST_NODE, 0);
        for (snapshot, stale_position) in (0..).zip(stale_positions) {
            self.apply_up_to(stale_position);
            self.push(Action::Install { snapshot, crash_at: 0 });
        }
        self.save_and_restart_at(entry_count);
    }

    fn save_and_restart_at(&mut self, position: u64) {
        self.apply_up_to(position);
        self.take_snapshot_at(position);
        self.push(Action::Restart { clean: false, upgrade: false, crash_at: 0 });
        self.apply_up_to(position);
    }

    fn take_snapshot_at(&mut self, position: u64) {
        if self.features.snapshots {
            self.apply_up_to(position);
            self.push(Action::Snapshot);
            self.push(Action::Persist { snapshot: self.snapshots.len() as u32 });
            self.snapshots.push(position);
        }
    }

    fn draw_log(&mut self, entry_count: u64) {
        // Index 1 holds the first leader's no-op.
        let (mut index, mut term, mut request_count) = (1, 1, 0);
        for position in 0..entry_count {
            // Frequent waits would let expiry keep the state of a long log small.
            if self.random.one_in(if entry_count > MAX_DENSE_LOG { entry_count / 4 } else { 5 }) {
                self.draw_wait();
            }
            let has_new_leader = u64::from(self.random.one_in(8));
            (index, term) = (index + 1 + has_new_leader, term + has_new_leader);
            let mut commit = Commit { index, term, old: position < self.old_log_end, ..Commit::default() };
            commit.mixed = !commit.old && position < self.upgrade_end;
            commit.value_size = self.value_size;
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
    fn draw_path(&mut self, foreign_snapshot_count: usize) {
        for _ in 0..self.between(2, 9) {
            match self.random.below(8) {
                0..=2 if self.node == LAST_NODE && self.draw_install(foreign_snapshot_count) => {}
                0..=3 if self.features.snapshots => self.draw_snapshot(foreign_snapshot_count),
                4..=6 if self.features.rollbacks && !self.is_old && self.position <= self.upgrade_end => {
                    self.draw_rollback()
                }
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

    fn draw_rollback(&mut self) {
        let (position, clean) = (self.between(self.position, self.upgrade_end), self.random.one_in(2));
        self.apply_up_to(position);
        self.is_old = true;
        self.push(Action::Rollback { clean });
        self.apply_up_to(position);
    }

    fn draw_wait(&mut self) {
        if self.features.waits {
            let mut ms = self.random.pick(&WAITS_MS);
            // Only one replica waits so long, because the reference waits often, and would leave plausible dates.
            if self.node == LAST_NODE && Some(&ms) == WAITS_MS.last() {
                ms = LONGEST_WAIT_MS;
            }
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
        let batch = !self.random.one_in(4) || self.indexes.len() as u64 > MAX_DENSE_LOG;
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
            |position: u64| position > self.position && (!self.is_old || position <= self.upgrade_end);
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
        if self.is_old { self.upgrade_end } else { self.indexes.len() as u64 }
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
        let machine = Declarations {
            durable: true,
            deduplicates: true,
            configurations: true,
            streams: true,
            leadership: true,
            interruptible: true,
            rollbacks: true,
            ..Default::default()
        };
        for (kind, seed) in ScriptKind::ALL.into_iter().flat_map(|kind| {
            (1..if kind == ScriptKind::LongLog { 4 } else { 200 }).map(move |seed| (kind, seed))
        }) {
            let script = generate(kind, seed, &machine, Some(&machine));
            assert_eq!(script.validate(), Ok(()), "{kind:?} {seed}");
            assert_eq!(script.needs_old_build(), kind.is_upgrade());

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
                ["snapshot", "crash", "voters", "old", "stream", "interrupt", "leader"]
                    .iter()
                    .all(|word| !text.contains(word)),
                "{text}"
            );
            let requests: Vec<u32> =
                script.steps.iter().filter_map(Step::commit).map(|commit| commit.request).collect();
            assert!(requests.is_sorted_by(|a, b| a < b), "a retry in {text}");
        }
    }
}
