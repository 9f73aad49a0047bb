//! Tests an external program, written in any language, over a protocol of JSON lines.
//!
//! [`PROTOCOL_DOCS`] specifies the protocol, which mirrors [`Event`] and [`Effects`]. A node's log is reconstructed
//! from its writes unless the program reports it explicitly.
//!
//! [`Event`]: whitewater_sim::replica::Event

mod change_step;
mod convert;
mod declarations;
mod errors;
mod fast;
mod interleave;
mod link;
mod no_ops;
mod offset;
mod protocol;
mod server;
mod stored;
mod time_scale;

use crate::SystemEntry;
use crate::program::convert::{encode_entry, encode_node};
use crate::program::errors::unknown_option_error;
use crate::program::interleave::MaxConcurrentRuns;
use crate::program::link::{
    OLD_PROGRAM, Process, REGISTERED_PROGRAM, RegisteredProgram, begin_run, program_of, with_run_store,
};
use crate::program::protocol::{Hello, Line, OwnTimer, Sizes, Start};
use crate::program::server::ProgramNode;
use crate::program::stored::{EntryPlace, RunStore};
use crate::program::time_scale::{TimeScale, in_old_release};
use std::collections::BTreeMap;
use std::sync::OnceLock;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::property::Property;
use whitewater_check::types::Index;
use whitewater_scenario::plan::{EXTERNAL_SYSTEM, FIXED_OPTIONS, MEMBERS_OPTION, Release, SystemConfig};
use whitewater_sim::contract_types::Snapshot;
use whitewater_sim::effects::Effects;
use whitewater_sim::interleave::Interleaver;
use whitewater_sim::replica::{
    Ability, ElectionTimer, Limitation, StartState, System, Unsupported, UnsupportedChange,
};
use whitewater_sim::run::Simulation;

pub use crate::program::link::{
    Peer, Starter, declared_options, drawn_options, has_fast_steps, has_message_references, has_old_release,
    is_registered, kit_limits, pause_at_next_event,
};
pub use crate::program::protocol::schema;
pub use crate::program::time_scale::{own_max_election_timeout, scales_clock};

/// The system name by which scenario files refer to the external program.
pub const NAME: &str = EXTERNAL_SYSTEM;

/// The line protocol reference, in Markdown.
pub const PROTOCOL_DOCS: &str = whitewater_clients::PROTOCOL;

/// The Python starter files, as `(name, contents)`.
pub const PYTHON: &[(&str, &str)] = whitewater_clients::PYTHON;

/// Starts the program under test, performs the `hello` handshake, and returns the program as a
/// selectable system. `command_line` is the command as the user typed it.
///
/// Only one program can be registered per process.
///
/// # Errors
///
/// If the program cannot be started or its `hello` response is invalid.
pub fn register(command_line: &str, start_process: Starter) -> Result<SystemEntry, String> {
    let program = connect(command_line, start_process)?;
    let version: &str =
        format!("{} {}", program.hello.name, program.hello.version).trim_end().to_owned().leak();
    let program = REGISTERED_PROGRAM.get_or_init(|| program);
    if program.command_line != command_line {
        return Err(format!(
            "already testing `{}`; only one program can be tested at a time",
            program.command_line
        ));
    }
    let runner =
        || -> Box<dyn whitewater_sim::run::Runner> { Box::new(Simulation::<ExternalProgram>::new()) };
    Ok(SystemEntry {
        name: NAME,
        about: "The external program given by `--program`.",
        version,
        supports: &[],
        runner,
    })
}

/// Starts the previous release of the registered program, so that scenarios can upgrade from it.
///
/// # Errors
///
/// If it cannot be started, its `hello` response is invalid, or the two releases cannot be tested together.
///
/// # Panics
///
/// If no program is registered.
pub fn register_old(command_line: &str, start_process: Starter) -> Result<(), String> {
    let old = connect(command_line, start_process)?;
    declarations::validate_pair(
        &old,
        REGISTERED_PROGRAM.get().expect("the new release is registered first"),
    )?;
    OLD_PROGRAM.get_or_init(|| old);
    Ok(())
}

/// Starts a program, and checks what it declares.
fn connect(command_line: &str, start_process: Starter) -> Result<RegisteredProgram, String> {
    let (_, mut hello) = Process::connect(&start_process)?;
    hello.untested = hello.untested.iter().map(|omission| errors::sanitize_line(omission)).collect();
    declarations::validate_time_scale(&hello)?;
    Ok(RegisteredProgram {
        command_line: command_line.to_owned(),
        start_process,
        waived_properties: declarations::waived_properties(&hello)?,
        quorum_sizes: declarations::declared_quorum_sizes(&hello)?,
        unsupported_changes: declarations::unsupported_changes(&hello)?,
        limitations: declarations::limitations(&hello)?,
        hello,
    })
}

/// The external program as a system, configured with a scenario's options.
#[derive(Clone, Debug)]
struct ExternalProgram {
    options: BTreeMap<String, u64>,
    abilities: Vec<Ability>,
    /// `None` unless the run has two releases.
    release: Option<Release>,
    hello: &'static Hello,
}

impl ExternalProgram {
    fn with_config(config: &SystemConfig) -> Result<Self, Unsupported> {
        let RegisteredProgram { hello, command_line, .. } = REGISTERED_PROGRAM
            .get()
            .ok_or_else(|| Unsupported("no program to test; pass --program".to_owned()))?;
        if let Some(bug) = &config.bug {
            return Err(Unsupported(format!("{} has no bug `{bug}` to plant", hello.name)));
        }
        if let Some(unknown_name) = config.options.keys().find(|name| !hello.options.contains(name)) {
            return Err(Unsupported(unknown_option_error(command_line, unknown_name, &hello.options)));
        }
        Ok(Self::new(config.options.clone(), hello, None))
    }

    fn new(options: BTreeMap<String, u64>, hello: &'static Hello, release: Option<Release>) -> Self {
        let has_dynamic_membership = options.get(MEMBERS_OPTION).is_some_and(|members| *members > 0);
        // Only a lease obliges a restarted node to refuse votes, so a program must be able to turn that off.
        let lease_option = "lease_reads";
        let has_leases = hello.leases
            && (!hello.options.iter().any(|name| name == lease_option)
                || options.get(lease_option).is_some_and(|value| *value > 0));
        let abilities = [
            (hello.transfer, Ability::Transfer),
            (has_leases, Ability::Leases),
            (hello.hibernates, Ability::Hibernates),
            (hello.flow_control, Ability::FlowControl),
            (has_dynamic_membership, Ability::Members),
            (hello.snapshots, Ability::Snapshots),
            (hello.detects_empty_disk, Ability::DetectsEmptyDisk),
            (hello.detects_outdated_disk, Ability::DetectsOutdatedDisk),
            (hello.reuses_ids, Ability::ReusesIds),
        ];
        let abilities =
            abilities.into_iter().filter(|(is_enabled, _)| *is_enabled).map(|(_, ability)| ability).collect();
        Self { options, abilities, release, hello }
    }

    fn start_event<'a>(
        &'a self,
        start_state: &StartState<'_>,
        extra_durable_state: &'a str,
        store: &RunStore,
        effects: &Effects<'_, ProgramNode>,
    ) -> Start<'a> {
        let node = start_state.node;
        let time_scale = TimeScale::of(self.hello, effects.is_real_time());
        let is_old_and_scaled = self.release == Some(Release::Old) && !effects.is_real_time();
        let to_timeout =
            |time| time_scale.to_program(if is_old_and_scaled { in_old_release(time) } else { time });
        let index_offset = Index::from(self.hello.index_offset);
        let Snapshot { last_index, last_term, state } = start_state.snapshot;
        // The program refers to a snapshot by the name it chose in `capture`, which is stored with the snapshot.
        let state = String::from_utf8_lossy(effects.attached(state)).into_owned().into();
        let snapshot = protocol::Snapshot { last_index, last_term, state, members: None, payload: None };
        let snapshot = protocol::Snapshot {
            last_index: last_index.saturating_add(index_offset),
            ..store.complete_snapshot(node, snapshot)
        };
        let entry_at = |place, entry| store.complete_entry(node, place, encode_entry(entry));
        let to_strings =
            |(name, value): (&str, &[u8])| (name.to_owned(), String::from_utf8_lossy(value).into_owned());
        Start {
            node: encode_node(node),
            now: time_scale.to_program(effects.clock()),
            voters: start_state.voters,
            heartbeat: to_timeout(start_state.heartbeat),
            election_timeout: <[_; 2]>::from(start_state.election_timeout).map(to_timeout),
            real_time: self.hello.fits_clock && effects.is_real_time(),
            portable: self.hello.portable && self.release.is_some(),
            luck: start_state.luck >> SEED_DROPPED_BITS,
            options: &self.options,
            term: start_state.hard_state.term,
            vote: start_state.hard_state.vote.map(encode_node),
            snapshot: (last_index > 0).then_some(snapshot),
            log: (last_index + 1..)
                .zip(start_state.log)
                .map(|(index, entry)| entry_at(EntryPlace::Log(index), entry))
                .collect(),
            kept: Some(extra_durable_state).filter(|text| !text.is_empty()),
            values: effects.stored_values().map(to_strings).collect(),
            retained: effects
                .retained_entries()
                .iter()
                .map(|(index, entry)| (*index, entry_at(EntryPlace::Retained(*index), entry)))
                .collect(),
            index_offset: (index_offset > 0).then_some(index_offset),
            // Other programs may reject a field that they do not know.
            replacement_disk: effects.has_replacement_disk()
                && (self.hello.detects_empty_disk
                    || self.hello.detects_outdated_disk
                    || self.hello.reuses_ids),
            sizes: effects
                .sizes()
                .filter(|_| self.hello.flow_control)
                .map(|sizes| Sizes { entry: sizes.entry, state: sizes.state }),
        }
    }
}

impl System for ExternalProgram {
    type Replica = ProgramNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Self::with_config(config).inspect(|_| begin_run())
    }

    /// The program learns the new options from the node's next `start` event, within the same run.
    fn reconfigure(&self, config: &SystemConfig) -> Result<Self, Unsupported> {
        Self::with_config(config)
    }

    fn in_release(mut self, release: Release) -> Result<Self, Unsupported> {
        let program = program_of(release).ok_or_else(|| {
            Unsupported("it tests an upgrade; set `old_program`, or pass --old-program".to_owned())
        })?;
        // The options were checked against the new release, and the old one may lack some.
        let mut lacking = self.options.extract_if(.., |name, _| !program.hello.options.contains(name));
        if let Some((name, _)) =
            lacking.find(|(name, value)| *value > 0 && FIXED_OPTIONS.contains(&name.as_str()))
        {
            return Err(Unsupported(format!(
                "the old release has no option `{name}`, which all nodes must share"
            )));
        }
        Ok(Self::new(self.options, &program.hello, Some(release)))
    }

    fn waives() -> &'static [Property] {
        REGISTERED_PROGRAM.get().map_or(&[], |program| &program.waived_properties)
    }

    fn limitations() -> &'static [Limitation] {
        REGISTERED_PROGRAM.get().map_or(&[], |program| &program.limitations)
    }

    fn untested() -> Vec<&'static str> {
        let omissions = REGISTERED_PROGRAM.get().into_iter().flat_map(|program| &program.hello.untested);
        omissions.map(String::as_str).collect()
    }

    fn waiver_reason(property: Property) -> Option<&'static str> {
        REGISTERED_PROGRAM.get()?.hello.waives.get(property.name()).map(String::as_str)
    }

    fn title(&self) -> Option<String> {
        REGISTERED_PROGRAM.get().map(|program| program.command_line.clone())
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, ProgramNode>) -> ProgramNode {
        let members = self.options.get(MEMBERS_OPTION).map(|count| {
            let voter_count = *count as u32;
            if u32::from(start_state.node.0) < voter_count {
                Membership::with_first_voters(voter_count)
            } else {
                Membership::default()
            }
        });
        let time_scale = TimeScale::of(self.hello, effects.is_real_time());
        let mut server = ProgramNode::new(
            &start_state,
            members,
            self.release.unwrap_or(Release::New),
            self.hello,
            time_scale,
        );
        let extra_durable_state = String::from_utf8_lossy(effects.kept()).into_owned();
        let start_event =
            with_run_store(|store| self.start_event(&start_state, &extra_durable_state, store, effects));
        server.exchange_with_program(&Line::Start(start_event), effects);
        server
    }

    fn abilities(&self) -> &[Ability] {
        &self.abilities
    }

    fn unsupported_changes(&self) -> &[UnsupportedChange] {
        program_of(self.release.unwrap_or(Release::New)).map_or(&[], |program| &program.unsupported_changes)
    }

    fn quorum_sizes(&self) -> QuorumSizes {
        REGISTERED_PROGRAM.get().map(|program| program.quorum_sizes).unwrap_or_default()
    }

    fn election_timer(&self) -> ElectionTimer {
        match self.hello.election_timer {
            None => ElectionTimer::Simulated,
            Some(OwnTimer::Own) => ElectionTimer::Own,
            Some(OwnTimer::Unforceable) => ElectionTimer::Unforceable,
        }
    }

    fn interleaver() -> Option<&'static dyn Interleaver> {
        static MAX_CONCURRENT_RUNS: OnceLock<MaxConcurrentRuns> = OnceLock::new();
        // A run has the same slot in both releases.
        let slots = Release::ALL.into_iter().filter_map(program_of).map(|program| program.hello.slots);
        let max_runs = slots.min().filter(|count| *count > 1)?;
        Some(MAX_CONCURRENT_RUNS.get_or_init(|| MaxConcurrentRuns(max_runs)))
    }
}

/// Seeds are shifted right to 53 bits, so that they stay exact in languages whose only number type
/// is a 64-bit float.
const SEED_DROPPED_BITS: u32 = 11;
