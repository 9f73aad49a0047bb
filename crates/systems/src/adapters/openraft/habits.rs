//! The choices that openraft leaves to an application, drawn for each node from its seed.

use std::time::Duration;
use whitewater_scenario::draws;

/// Draws the settings that no scenario names. A node keeps its settings across restarts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Choices {
    /// `None` selects the first value of each setting.
    pub(super) seed: Option<u64>,
}

impl Choices {
    /// One of `values`, of which the first is openraft's default or the fastest. A repeated value is more likely.
    pub(super) fn pick<T: Copy, const N: usize>(self, setting: &str, values: [T; N]) -> T {
        let draw = self.seed.map_or(0, |seed| draws::mix(seed, draws::address_of(setting)));
        values[(draw % N as u64) as usize]
    }
}

/// How the application around a node behaves, in either version of openraft.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Habits {
    /// The time for which the state machine pauses before it applies entries.
    pub(super) apply_time: Duration,
    /// The max number of entries that a call carries. The transport reports a longer batch as partly accepted.
    pub(super) entries_per_call: usize,
    /// Whether the log store persists the commit index.
    pub(super) saves_commit: bool,
    /// Whether a call to a process that has exited fails at once.
    pub(super) sees_refused_connections: bool,
    /// Whether a follower serves a read itself, after asking its leader for the read index.
    pub(super) serves_follower_reads: bool,
    /// Whether the application's own timer triggers the heartbeats.
    pub(super) triggers_heartbeats: bool,
    /// Whether the application purges the log after each snapshot, whatever openraft would keep.
    pub(super) triggers_purges: bool,
    /// The number of entries that the log keeps behind a snapshot.
    pub(super) kept_entry_count: u64,
    /// The min number of entries that openraft purges at a time.
    pub(super) purge_batch_size: u64,
}

impl Habits {
    pub(super) fn draw(choices: Choices, heartbeat: Duration) -> Self {
        let zero = Duration::ZERO;
        Self {
            apply_time: choices.pick("apply_time", [zero, zero, zero, zero, heartbeat / 50, heartbeat / 5]),
            entries_per_call: choices.pick("entries_per_call", [usize::MAX, usize::MAX, usize::MAX, 12]),
            saves_commit: choices.pick("saves_commit", [false, true]),
            sees_refused_connections: choices.pick("sees_refused_connections", [false, true]),
            serves_follower_reads: choices.pick("serves_follower_reads", [false, true]),
            triggers_heartbeats: choices.pick("triggers_heartbeats", [false, false, false, false, true]),
            triggers_purges: choices.pick("triggers_purges", [false, false, true]),
            // With the default, few runs are long enough to purge an entry or send a snapshot.
            kept_entry_count: choices.pick("kept_entry_count", [1000, 0, 0, 0, 0, 1, 1, 5]),
            purge_batch_size: choices.pick("purge_batch_size", [1, 1, 3]),
        }
    }
}
