//! Adapter for [`whitewater_raft::service`], the API for applications. The adapter uses only the
//! API's public methods and its own timers. This file chooses a node's settings and starts it.

mod bugs;
mod calls;
mod event_checks;
mod forced_recovery;
mod machine;
mod member_checks;
mod old_cluster;
mod replay;
mod server;
mod short_sessions;
mod storage;
mod workers;

use crate::whitewater::habits::HABIT_NAMES;
use crate::whitewater::options::{MIB, Options};
use crate::whitewater::service::bugs::Bug;
use crate::whitewater::service::calls::{Calls, Shared};
use crate::whitewater::service::forced_recovery::Survivor;
use crate::whitewater::service::machine::{MAX_COMMAND_BYTES, RecordingStateMachine, TYPICAL_SNAPSHOT_BYTES};
use crate::whitewater::service::old_cluster::OldLeader;
use crate::whitewater::service::replay::Replay;
use crate::whitewater::service::server::{ByteLimits, Server, node_clock};
use crate::whitewater::service::storage::{RecordingStorage, recover_from_disk};
use std::time::Duration;
use whitewater_raft::service::rules::ServiceRules;
use whitewater_raft::service::{self as raft, Builder, ClusterId, Members};
use whitewater_scenario::DISRUPTION_OPTION;
use whitewater_scenario::draws::mix;
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, ElectionTimer, StartState, System, Unsupported};

/// Stored scenarios and regressions may have this option. It has no effect.
const NO_IDENTITY_OPTION: &str = "no_identity";

/// The ID of a cluster with several founders, which the simulator creates ready-made.
const CLUSTER_ID: u64 = 1;

/// The default of `Builder::entries_in_flight`.
const DEFAULT_WINDOW_ENTRIES: usize = 4_096;

const STARTS_PER_FORCED_RECOVERY: u64 = 4;

/// The built-in Raft behind its service API.
#[derive(Clone, Debug)]
pub(crate) struct ServiceApiSystem {
    options: Options,
    bug: Option<Bug>,
    abilities: Vec<Ability>,
}

impl System for ServiceApiSystem {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let is_unsupported_option = |name: &&String| {
            ["single_changes", "recover_wiped", DISRUPTION_OPTION].contains(&name.as_str())
                || name.starts_with("honest_")
                || HABIT_NAMES.contains(&name.as_str()) && *name != "transfer_on_stop"
        };
        if let Some((name, _)) =
            config.options.iter().find(|(name, value)| is_unsupported_option(name) && **value > 0)
        {
            return Err(Unsupported(format!("whitewater-service has no option `{name}`")));
        }
        if config.options.get("flow_control") == Some(&0) {
            return Err(Unsupported(
                "whitewater-service always has flow control; remove `flow_control`".to_owned(),
            ));
        }
        let bugs = config.bugs().map(Bug::named).collect::<Result<Vec<_>, _>>()?;
        if bugs.len() > 1 {
            return Err(Unsupported("whitewater-service takes one planted bug at a time".to_owned()));
        }
        let mut config = config.clone();
        config.options.remove(NO_IDENTITY_OPTION);
        let options = Options::from_config(&config)?;
        let mut abilities = options.abilities().to_vec();

        // A node that has stopped can only be replaced by a membership change.
        if options.initial_voter_count > 0 {
            abilities.extend([Ability::DetectsEmptyDisk, Ability::DetectsOutdatedDisk, Ability::ReusesIds]);
        }
        Ok(Self { options, bug: bugs.first().copied(), abilities })
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let (calls, random) = (Calls::default(), mix(start_state.luck, effects.step().into()));
        let is_original = !effects.has_replacement_disk() || self.bug == Some(Bug::BootstrapsEmptyDisk);
        let voters = self.options.initial_voters(&start_state);
        let founders = if is_original { &voters[..] } else { &[] };
        // A sole founder starts as in production. Others get the disks of a cluster that predates its identity.
        let is_bootstrap = founders.len() == 1
            && recover_from_disk(&start_state, effects, Members::default()).snapshot.is_none();
        let saved =
            recover_from_disk(&start_state, effects, Members::of(if is_bootstrap { &[] } else { founders }));
        // A log that the scenario has prepared is from the founders' cluster, even on a node that joins later.
        let is_prepared =
            saved.metadata.is_empty() && (!saved.entries.is_empty() || start_state.snapshot.last_index > 0);
        let mut storage = RecordingStorage::new(calls.clone(), saved);
        let append_fault = Shared::default();
        // Three nodes in four keep their snapshots in files, so that most clusters mix both kinds.
        if !mix(start_state.luck, 0).is_multiple_of(4) {
            storage = storage.with_files(effects, append_fault.clone(), self.bug);
        }
        let survivor = mix(random, 0)
            .is_multiple_of(STARTS_PER_FORCED_RECOVERY)
            .then(|| Survivor::recover(raft::NodeId(start_state.node.0), &mut storage, mix(random, 1)))
            .and_then(|result| result.unwrap_or_else(|error| panic!("in a forced recovery: {error}")));
        let options = self.options.with_sizes(effects.sizes());
        let (limits, now) = (Self::byte_limits(&options), node_clock(effects));
        let machine = RecordingStateMachine::new(calls.clone(), random, self.bug);
        let mut builder = self.builder(&start_state, founders, random, (&options, limits));
        if is_prepared && self.options.initial_voter_count > 1 {
            builder = builder.cluster(ClusterId::from(CLUSTER_ID));
        }
        let result = builder.start(now, storage, machine);
        let mut raft = result.unwrap_or_else(|error| panic!("{error}"));
        // Every node bootstraps at every start. Once a disk has been replaced, the operator names all hosts as founders.
        let hosts = Vec::from_iter((0..start_state.voters).map(raft::NodeId));
        let named_founders = if is_original { founders } else { &hosts };
        // The checks follow a single cluster, so a node must not start over after the only disk is lost.
        if named_founders.len() > usize::from(!is_original) {
            raft.bootstrap(now, named_founders.iter().copied()).unwrap_or_else(|error| panic!("{error}"));
        }
        // Only a node that is configured with its cluster ID can tell an old cluster from a wrong storage.
        let old_leader =
            (founders.len() > 1).then(|| OldLeader::of(raft.id()).unwrap_or_else(|error| panic!("{error}")));
        Server::start(
            raft,
            Replay::new(calls, start_state.snapshot),
            (options, limits),
            (old_leader, survivor),
            append_fault,
            &start_state,
            effects,
        )
    }

    fn effective_option(&self, name: &str) -> Option<u64> {
        if name == "check_quorum" { Some(1) } else { self.options.effective_value(name) }
    }

    fn untested() -> Vec<&'static str> {
        // The library assembles chunks where the adapter cannot see them, and verifies the result by its checksum.
        vec!["several messages per poll", "snapshot chunks"]
    }

    fn abilities(&self) -> &[Ability] {
        &self.abilities
    }

    /// The service API always enables CheckQuorum, so a forced timeout starts no election while a
    /// leader is active. Only scenarios that enable CheckQuorum expect this behavior, so the others
    /// may not force timeouts.
    fn election_timer(&self) -> ElectionTimer {
        if self.options.check_quorum { ElectionTimer::Own } else { ElectionTimer::Unforceable }
    }
}

/// A scenario that narrows the window of entries narrows that of reads alike, so that a short run can fill it.
fn max_pending_reads(options: &Options) -> usize {
    match usize::try_from(options.max_entries_in_flight) {
        Ok(entries @ 1..DEFAULT_WINDOW_ENTRIES) => {
            entries * (ServiceRules::CORRECT.max_pending_reads / DEFAULT_WINDOW_ENTRIES)
        }
        Ok(_) | Err(_) => ServiceRules::CORRECT.max_pending_reads,
    }
}

impl ServiceApiSystem {
    /// Derives limits in bytes from the scenario's limits in entries, so that either can be reached first.
    fn byte_limits(options: &Options) -> ByteLimits {
        let for_entries = |count: u64| count.saturating_mul(MAX_COMMAND_BYTES / 2 + 16);
        let message = for_entries(options.entries_per_append as u64).max(TYPICAL_SNAPSHOT_BYTES as u64);
        // The node's commands keep their own sizes, so its limits must hold as many entries as the real ones would.
        if let Some(sizes) = options.sizes {
            let scaled = |bytes: u64| for_entries(bytes.div_ceil(sizes.entry));
            return ByteLimits {
                message,
                in_flight: scaled(4 * MIB),
                uncommitted: scaled(16 * MIB),
                log: scaled(options.max_log_bytes),
            };
        }
        let log = for_entries(options.snapshot_every.max(16)).saturating_mul(2);
        ByteLimits { message, in_flight: 2 * message, uncommitted: log / 4, log }
    }

    fn builder(
        &self,
        start_state: &StartState<'_>,
        founders: &[raft::NodeId],
        random: u64,
        (options, limits): (&Options, ByteLimits),
    ) -> Builder {
        let (id, to_duration) = (raft::NodeId(start_state.node.0), Duration::from_nanos);
        let mut builder = Builder::member(id, random);
        if founders.len() > 1 {
            builder = builder.cluster(ClusterId::from(CLUSTER_ID));
        }
        // Short runs would otherwise rarely need a snapshot.
        if options.sizes.is_none() && mix(start_state.luck, 1).is_multiple_of(2) {
            builder = builder.max_retained_bytes(0);
        }
        if options.lease_reads {
            builder = builder.lease_reads(options.lease_drift_percent);
        }
        if options.max_entries_in_flight > 0 {
            builder = builder.entries_in_flight(options.max_entries_in_flight);
        }
        if options.chunks_per_snapshot > 1 {
            builder = builder
                .snapshot_chunk_bytes(TYPICAL_SNAPSHOT_BYTES.div_ceil(options.chunks_per_snapshot as usize));
        }
        let mut rules = self.bug.map_or(ServiceRules::CORRECT, Bug::rules);
        // A scenario expects its first voter to lead from the start.
        rules.founds_at_once |= founders.len() == 1;
        rules.max_chunks_in_flight = options.chunks_in_flight();
        // Like a real snapshot, the small one here must take several appends.
        rules.write_buffer_bytes = TYPICAL_SNAPSHOT_BYTES / 3;
        if self.bug != Some(Bug::QueuesReadsWithoutLimit) {
            rules.max_pending_reads = max_pending_reads(options);
        }
        // Some scenarios deliberately use timings that the builder rejects. Use the nearest valid
        // heartbeat interval and election timeout range instead.
        let (min_timeout, max_timeout) = start_state.election_timeout;
        builder
            .rules(rules)
            .seed(start_state.luck)
            .heartbeat(to_duration(start_state.heartbeat.min(min_timeout / 2)))
            .election_timeout(to_duration(min_timeout)..=to_duration(max_timeout.max(min_timeout + 1)))
            .pre_vote(options.pre_vote)
            .entries_per_message(options.entries_per_append)
            .snapshot_every(options.snapshot_every)
            .max_message_bytes(limits.message)
            .max_bytes_in_flight(limits.in_flight)
            .max_uncommitted_bytes(limits.uncommitted)
            .max_log_bytes(limits.log)
    }
}
