//! Tests an external program, written in any language, over a protocol of JSON lines.
//!
//! [`PAGE`] specifies the protocol, which mirrors [`Event`] and [`Effects`]. A node's log is reconstructed
//! from its writes unless the program reports it explicitly.
//!
//! [`Event`]: whitewater_sim::replica::Event

mod convert;
mod declarations;
mod errors;
mod interleave;
mod link;
mod no_ops;
mod offset;
mod protocol;
mod server;

use crate::Listed;
use crate::program::convert::{entry_shown, shown};
use crate::program::errors::unknown_option;
use crate::program::interleave::Slots;
use crate::program::link::{LAUNCH, Launch, Link, begin};
use crate::program::protocol::{Hello, Line, OwnTimer, Start};
use crate::program::server::Server;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::property::Property;
use whitewater_check::types::Index;
use whitewater_scenario::plan::{MEMBERS, PROGRAM, SystemConfig};
use whitewater_sim::effects::Effects;
use whitewater_sim::interleave::Interleaver;
use whitewater_sim::replica::{Ability, ElectionTimer, StartState, System, Unsupported};
use whitewater_sim::run::Simulation;
use whitewater_sim::words::Snapshot;

pub use crate::program::link::{Peer, Starter, declared_options, is_named, pause_at_next_event};
pub use crate::program::protocol::schema;

/// The name of the system in scenarios.
pub const NAME: &str = PROGRAM;

/// The line protocol reference, in Markdown.
pub const PAGE: &str = whitewater_clients::internal::PROTOCOL;

/// The Python starter files, as `(name, contents)`.
pub const PYTHON: &[(&str, &str)] = whitewater_clients::internal::PYTHON;

/// Starts a program, performs the `hello` handshake and returns it as a system. `typed` is its command line.
///
/// Only one program can be registered per process.
///
/// # Errors
///
/// If the program cannot be started or its `hello` response is invalid.
pub fn listed(typed: &str, start: Starter) -> Result<Listed, String> {
    let (_, hello) = Link::greeted(&start)?;
    let (waived, quorum_sizes) = (declarations::waived(&hello)?, declarations::quorum_sizes(&hello)?);
    let version: &str = format!("{} {}", hello.name, hello.version).trim_end().to_owned().leak();
    let launch =
        LAUNCH.get_or_init(|| Launch { typed: typed.to_owned(), start, hello, waived, quorum_sizes });
    if launch.typed != typed {
        return Err(format!("already testing `{}`; only one program can be tested at a time", launch.typed));
    }
    let runner = || -> Box<dyn whitewater_sim::run::Runner> { Box::new(Simulation::<Program>::new()) };
    Ok(Listed {
        name: NAME,
        about: "The external program given by `--program`.",
        version,
        supports: &[],
        runner,
    })
}

/// The program, with the options of a scenario.
#[derive(Clone, Debug)]
struct Program {
    options: BTreeMap<String, u64>,
    abilities: Vec<Ability>,
    hello: &'static Hello,
}

impl System for Program {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        let Launch { hello, typed, .. } =
            LAUNCH.get().ok_or_else(|| Unsupported("no program to test; pass --program".to_owned()))?;
        if let Some(bug) = &choice.bug {
            return Err(Unsupported(format!("{} has no bug `{bug}` to plant", hello.name)));
        }
        if let Some(unknown) = choice.options.keys().find(|name| !hello.options.contains(name)) {
            return Err(Unsupported(unknown_option(typed, unknown, &hello.options)));
        }
        begin();
        let changes = choice.options.get(MEMBERS).is_some_and(|members| *members > 0);
        let abilities = [
            (hello.transfer, Ability::Transfer),
            (hello.leases, Ability::Leases),
            (changes, Ability::Members),
        ];
        let abilities = abilities.into_iter().filter(|(has, _)| *has).map(|(_, ability)| ability).collect();
        Ok(Self { options: choice.options.clone(), abilities, hello })
    }

    fn waives() -> &'static [Property] {
        LAUNCH.get().map_or(&[], |launch| &launch.waived)
    }

    fn waiver_reason(property: Property) -> Option<&'static str> {
        LAUNCH.get()?.hello.waives.get(property.name()).map(String::as_str)
    }

    fn title(&self) -> Option<String> {
        LAUNCH.get().map(|launch| launch.typed.clone())
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let members = self.options.get(MEMBERS).map(|count| {
            let founders = *count as u32;
            if u32::from(boot.node.0) < founders {
                Membership::of_first(founders)
            } else {
                Membership::default()
            }
        });
        let mut server = Server::new(&boot, members, self.hello);
        let offset = Index::from(self.hello.index_offset);
        // The name was attached when the state was captured.
        let state = String::from_utf8_lossy(effects.attached(boot.snapshot.state)).into_owned();
        let kept = String::from_utf8_lossy(effects.kept()).into_owned();
        let Snapshot { last_index, last_term, .. } = boot.snapshot;
        let text =
            |(name, value): (&str, &[u8])| (name.to_owned(), String::from_utf8_lossy(value).into_owned());
        let snapshot = protocol::Snapshot {
            last_index: last_index.saturating_add(offset),
            last_term,
            state: state.as_str().into(),
        };
        let line = Line::Start(Start {
            node: shown(boot.node),
            now: effects.clock(),
            voters: boot.voters,
            heartbeat: boot.heartbeat,
            election_timeout: boot.election_timeout.into(),
            luck: boot.luck >> LUCK_BITS,
            options: &self.options,
            term: boot.hard_state.term,
            vote: boot.hard_state.vote.map(shown),
            snapshot: (last_index > 0).then_some(snapshot),
            log: boot.log.iter().map(entry_shown).collect(),
            kept: Some(kept.as_str()).filter(|kept| !kept.is_empty()),
            values: effects.stored_values().map(text).collect(),
            retained: effects
                .retained_entries()
                .iter()
                .map(|(index, it)| (*index, entry_shown(it)))
                .collect(),
            index_offset: (offset > 0).then_some(offset),
        });
        server.tell(&line, effects);
        server
    }

    fn abilities(&self) -> &[Ability] {
        &self.abilities
    }

    fn quorum_sizes(&self) -> QuorumSizes {
        LAUNCH.get().map(|launch| launch.quorum_sizes).unwrap_or_default()
    }

    fn election_timer(&self) -> ElectionTimer {
        match self.hello.election_timer {
            None => ElectionTimer::Simulated,
            Some(OwnTimer::Own) => ElectionTimer::Own,
            Some(OwnTimer::Unforceable) => ElectionTimer::Unforceable,
        }
    }

    fn interleaver() -> Option<&'static dyn Interleaver> {
        static SLOTS: OnceLock<Slots> = OnceLock::new();
        let slots = Some(LAUNCH.get()?.hello.slots).filter(|slots| *slots > 1)?;
        Some(SLOTS.get_or_init(|| Slots(slots)))
    }
}

/// Numbers with more than 53 bits do not survive in languages whose only numbers are floating.
const LUCK_BITS: u32 = 11;
