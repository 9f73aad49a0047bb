//! The adapter's options, and openraft's configuration for them.

use super::Server;
use super::state_machine::CHUNK_LEN;
use openraft::{Config, SnapshotPolicy};
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::{MEMBERS_OPTION, SystemConfig, Timing};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Limitation, StartState, System, Unsupported};

/// The openraft system with its options. 0 switches an option off, or selects its default.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ConfiguredOpenraft {
    entries_per_append: u64,
    snapshot_every: u64,
    pub(super) snapshot_pieces: u64,
    pub(super) has_read_index: bool,
    pub(super) initial_voter_count: u8,
}

impl System for ConfiguredOpenraft {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        if let Some(bug) = &config.bug {
            return Err(Unsupported(format!("openraft has no bug `{bug}` to plant")));
        }
        let mut system = Self::default();
        for (name, &value) in &config.options {
            let within = |min: u64, max: u64| {
                let error = || Unsupported(format!("`{name}` must be from {min} to {max}, not {value}"));
                (min..=max).contains(&value).then_some(value).ok_or_else(error)
            };
            match name.as_str() {
                "entries_per_append" => system.entries_per_append = within(1, 65_536)?,
                // openraft adds this to an index, which must not overflow.
                "snapshot_every" => system.snapshot_every = value.min(u32::MAX.into()),
                "snapshot_pieces" => system.snapshot_pieces = within(1, 1000)?,
                "read_index" => system.has_read_index = within(0, 1)? == 1,
                // `loosen-follower-log-revert` is a Cargo feature, so it is always on. The option holds the leader to it.
                "recover_wiped" => _ = within(0, 1)?,
                MEMBERS_OPTION => system.initial_voter_count = u8::try_from(value).unwrap_or(u8::MAX),
                _ => {
                    return Err(Unsupported(format!(
                        "openraft has no option `{name}`; valid options: entries_per_append, snapshot_every, \
                         snapshot_pieces, read_index, recover_wiped and members"
                    )));
                }
            }
        }
        Ok(system)
    }

    fn check_timing(timing: Timing) -> Result<(), Unsupported> {
        let timeouts = (timing.election_timeout_min, timing.election_timeout_max);
        timed_config(timing.heartbeat, timeouts).validate().map(drop).map_err(|error| {
            Unsupported(format!(
                "openraft refuses these timeouts: {error}; change `heartbeat` or `election_timeout`"
            ))
        })
    }

    /// A log must begin with the membership, and a term names its leader.
    fn limitations() -> &'static [Limitation] {
        &[Limitation::NoPreloading]
    }

    fn abilities(&self) -> &[Ability] {
        if self.initial_voter_count > 0 {
            &[Ability::FlowControl, Ability::Snapshots, Ability::Members]
        } else {
            &[Ability::FlowControl, Ability::Snapshots]
        }
    }

    fn untested() -> Vec<&'static str> {
        vec![
            "events during a write",
            "late applying",
            "a durable state machine",
            "entries kept behind a snapshot",
            "calls that fail before their timeout",
            "partly accepted batches",
        ]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        Server::start(*self, &start_state, effects)
    }
}

impl ConfiguredOpenraft {
    pub(super) fn raft_config(&self, start_state: &StartState<'_>) -> Config {
        let default = timed_config(start_state.heartbeat, start_state.election_timeout);
        let config = Config {
            max_payload_entries: match self.entries_per_append {
                0 => default.max_payload_entries,
                count => count,
            },
            snapshot_policy: match self.snapshot_every {
                0 => SnapshotPolicy::Never,
                count => SnapshotPolicy::LogsSinceLast(count),
            },
            snapshot_max_chunk_size: CHUNK_LEN as u64,
            // With the default of 1000, few runs would be long enough to purge an entry or send a snapshot.
            max_in_snapshot_log_to_keep: 0,
            ..default
        };
        config.validate().expect("the timeouts and the options have been checked")
    }
}

fn timed_config(heartbeat: Nanos, (min_timeout, max_timeout): (Nanos, Nanos)) -> Config {
    let to_millis = |time: Nanos| (time / 1_000_000).max(1);
    Config {
        heartbeat_interval: to_millis(heartbeat),
        election_timeout_min: to_millis(min_timeout),
        election_timeout_max: to_millis(max_timeout),
        ..Config::default()
    }
}
