//! The adapter's options, and the settings that both versions of openraft have.

use super::Habits;
use super::config::Features;
use super::openraft::{Config, SnapshotPolicy};
use super::snapshot::CHUNK_LEN;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::{MEMBERS_OPTION, SystemConfig, Timing};
use whitewater_sim::replica::{Ability, StartState, Unsupported};

/// The openraft system with its options. 0 switches an option off, or selects its default.
#[derive(Clone, Debug, Default)]
pub struct Openraft {
    entries_per_append: u64,
    snapshot_every: u64,
    pub(super) snapshot_pieces: u64,
    pub(super) has_read_index: bool,
    pub(super) recovers_wiped: bool,
    pub(super) initial_voter_count: u8,
    /// The options that only this version has.
    pub(super) features: Features,
    pub(super) abilities: Vec<Ability>,
}

impl Openraft {
    pub(super) fn parse(config: &SystemConfig) -> Result<Self, Unsupported> {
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
                "recover_wiped" => system.recovers_wiped = within(0, 1)? == 1,
                MEMBERS_OPTION => system.initial_voter_count = u8::try_from(value).unwrap_or(u8::MAX),
                _ => {
                    let Some((option, max)) = system.features.option(name) else {
                        return Err(Unsupported(format!(
                            "openraft has no option `{name}`; valid options: {}entries_per_append, snapshot_every, \
                             snapshot_pieces, read_index, recover_wiped and members",
                            Features::NAMES
                        )));
                    };
                    *option = within(0, max)?;
                }
            }
        }
        system.abilities = system.features.abilities();
        system.has_read_index |= system.abilities.contains(&Ability::Leases);
        system.abilities.extend([Ability::FlowControl, Ability::Snapshots]);
        system.abilities.extend((system.initial_voter_count > 0).then_some(Ability::Members));
        Ok(system)
    }

    pub(super) fn validate_timing(timing: Timing) -> Result<(), Unsupported> {
        let timeouts = (timing.election_timeout_min, timing.election_timeout_max);
        timed_config(timing.heartbeat, timeouts).validate().map(drop).map_err(|error| {
            Unsupported(format!(
                "openraft refuses these timeouts: {error}; change `heartbeat` or `election_timeout`"
            ))
        })
    }

    pub(super) fn shared_config(&self, start_state: &StartState<'_>, habits: &Habits) -> Config {
        let default = timed_config(start_state.heartbeat, start_state.election_timeout);
        Config {
            max_payload_entries: match self.entries_per_append {
                0 => default.max_payload_entries,
                count => count,
            },
            snapshot_policy: match self.snapshot_every {
                0 => SnapshotPolicy::Never,
                count => SnapshotPolicy::LogsSinceLast(count),
            },
            snapshot_max_chunk_size: CHUNK_LEN as u64,
            max_in_snapshot_log_to_keep: habits.kept_entry_count,
            purge_batch_size: habits.purge_batch_size,
            enable_heartbeat: !habits.triggers_heartbeats,
            ..default
        }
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
