//! Schedules made of choices: what happens next in a small cluster, instead of what luck brings.
//!
//! The cluster runs in the same world as any other run, with the same checks. Its messages are all held, its
//! timers fire only when chosen, and its disks need no time. The result of a step depends only on the node,
//! the event, the time and the history that nodes share. So a step is run once in a real cluster and then
//! cached. States that look the same to the checks are built and judged in a real cluster once.
//!
//! An [`Explorer`] stands in one state, lists the [`Choice`]s that it has there, and goes where it is told to. Whoever uses
//! it decides which states to visit.
//!
//! | what | file |
//! |---|---|
//! | choices, bounds, and the explorer | this file |
//! | states, and what may happen in them | `state` |
//! | the steps that nodes are known to do | `step_cache` |
//! | a real cluster, to try steps and to judge states | `trial` |
//! | fingerprints of nodes and messages | `observe` |
//! | the history that nodes share | `ledger` |
//! | random schedules | `sample` |
//! | the environment in which nothing happens by itself | `model` |
//! | a schedule as a scenario | `to_plan` |

mod fingerprint;
mod ledger;
mod model;
mod observe;
mod sample;
mod state;
mod step_cache;
mod to_plan;
mod trial;

pub use fingerprint::{Fingerprint, Table, fingerprint};
pub use ledger::Reached;
pub use sample::Sample;

use crate::explore::state::State;
use crate::explore::step_cache::Known;
use crate::replica::{System, Unsupported};
use std::fmt;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Plan;

/// How often things may happen in one schedule. Any message may come late or never.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Bounds {
    /// How many election timers run out.
    pub timeouts: u8,
    /// How often a leader sends heartbeats.
    pub heartbeats: u8,
    /// How many requests a client sends to a leader.
    pub requests: u8,
    /// How many processes crash, between two steps or in the middle of one. They may start again.
    pub crashes: u8,
    /// How many messages arrive once more. `None` if each may arrive any number of times.
    pub copies: Option<u8>,
}

/// What counts as one choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grain {
    /// Every event. This finds the shortest schedules.
    Events,
    /// Every event that changes a node. The answers of nodes that stay as they are come by themselves. This has the fewest
    /// states, but a schedule may have events that it does not need. It is possible only if messages may arrive any number
    /// of times; otherwise every event counts.
    Changes,
}

/// Something that may happen next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Happens {
    /// The election timer of this node runs out.
    Timeout(NodeId),
    /// The interval timer of this node runs out, so that a leader sends heartbeats.
    Heartbeat(NodeId),
    /// A client asks this node for a write.
    Request(NodeId),
    /// The message with this number arrives. They are numbered from 0 in the order in which they were sent. If each may
    /// arrive any number of times, it stays on its way; otherwise the numbers after it become smaller.
    Arrives(u8),
    /// A copy of the message with this number arrives, and the message stays on its way.
    CopyArrives(u8),
    /// This node crashes.
    Crash(NodeId),
    /// This node, which has crashed, starts again.
    Restart(NodeId),
}

/// What an event is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum About {
    /// This node.
    Node(NodeId),
    /// The message with this number.
    Message(usize),
}

impl Happens {
    fn about(self) -> About {
        match self {
            Self::Timeout(node) | Self::Heartbeat(node) | Self::Request(node) => About::Node(node),
            Self::Crash(node) | Self::Restart(node) => About::Node(node),
            Self::Arrives(number) | Self::CopyArrives(number) => About::Message(usize::from(number)),
        }
    }
}

/// One choice: what happens next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Choice {
    /// The event.
    pub happens: Happens,
    /// The node that handles the event crashes after this many of its effects. 0 if it does not crash.
    pub crash_after: u8,
}

/// The value of [`Choice::crash_after`] for a crash after the last effect.
pub const LAST_EFFECT: u8 = u8::MAX;

impl Choice {
    /// The choice in three bytes, for files.
    #[must_use]
    pub fn to_bytes(self) -> [u8; 3] {
        let (kind, what) = match self.happens {
            Happens::Timeout(node) => (0, node.0),
            Happens::Heartbeat(node) => (1, node.0),
            Happens::Request(node) => (2, node.0),
            Happens::Arrives(number) => (3, number),
            Happens::CopyArrives(number) => (4, number),
            Happens::Crash(node) => (5, node.0),
            Happens::Restart(node) => (6, node.0),
        };
        [kind, what, self.crash_after]
    }

    /// Reverses [`Choice::to_bytes`]. `None` if no choice has these bytes.
    #[must_use]
    pub fn from_bytes([kind, what, crash_after]: [u8; 3]) -> Option<Self> {
        let happens = match kind {
            0 => Happens::Timeout(NodeId(what)),
            1 => Happens::Heartbeat(NodeId(what)),
            2 => Happens::Request(NodeId(what)),
            3 => Happens::Arrives(what),
            4 => Happens::CopyArrives(what),
            5 => Happens::Crash(NodeId(what)),
            6 => Happens::Restart(NodeId(what)),
            _ => return None,
        };
        Some(Self { happens, crash_after })
    }
}

/// How many messages have a number.
const MOST_FLYING: usize = u8::MAX as usize + 1;

/// Goes from state to state in one cluster.
pub trait Explorer {
    /// Goes back to the state after the first `kept` choices on the way here, and makes these choices.
    fn go(&mut self, kept: usize, choices: &[Choice]);

    /// The fingerprint of the present state.
    fn fingerprint(&self) -> u64;

    /// The fingerprint of that part of the present state on which the judgement depends. States in which it is equal need
    /// to be judged only once.
    fn judged_by(&self) -> u64;

    /// The first violation of an outcome property or of `log_order` on the way to the present state, if there
    /// is one. A real cluster runs the schedule to find it.
    ///
    /// # Errors
    ///
    /// If that cluster gets into another state than the one that is expected. Then the fingerprints of the system leave out
    /// something, or its nodes depend on something besides what they handle.
    fn judge(&mut self) -> Result<Option<Finding>, Unsupported>;

    /// Returns true if messages may arrive any number of times. That is so unless the bounds limit it, or the system has no
    /// fingerprints.
    fn repeats_messages(&self) -> bool;

    /// Calls `each` with everything that may happen next and can lead to something new, and with the fingerprint of the
    /// state after it.
    ///
    /// # Errors
    ///
    /// If more messages are on their way than choices can tell apart, if the system does not behave
    /// the same twice, or after an [`Explorer::program_failure`].
    fn look_ahead(&mut self, each: &mut dyn FnMut(Choice, u64)) -> Result<(), Unsupported>;

    /// The way to the present state, as a scenario without any luck.
    fn scenario(&mut self) -> Plan;

    /// How far the schedule got that was judged last. `None` if this explorer does not keep track.
    fn reached(&self) -> Option<Reached> {
        None
    }

    /// Runs one random schedule within the bounds in a real cluster. The present state stays as it is. By
    /// default the schedule is empty.
    ///
    /// # Errors
    ///
    /// If a step has another result than the same step had before in a sample, or after an
    /// [`Explorer::program_failure`].
    fn sample(&mut self, seed: u64) -> Result<Sample, Unsupported> {
        let _ = seed;
        Ok(Sample::default())
    }

    /// After an error: the violation, its schedule and the number of events in it, if the cause is that an
    /// external program died, hung or broke the protocol. The explorer stops at the first such failure,
    /// because each one costs a new process or a timeout.
    fn program_failure(&mut self) -> Option<(Finding, Plan, usize)> {
        None
    }
}

/// Explores a cluster of one system.
pub(crate) struct Exploration<S: System> {
    known: Known<S>,
    grain: Grain,
    /// The states on the way to the present one, and how many events lead to each.
    states: Vec<(State, usize)>,
    /// All events on that way.
    way: Vec<Choice>,
    /// A state that is made and not kept.
    next: State,
    reached: Reached,
    /// The results of the steps of all samples.
    sampled: Table<u64>,
}

impl<S: System> fmt::Debug for Exploration<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Exploration").field("way", &self.way).finish_non_exhaustive()
    }
}

impl<S: System> Exploration<S> {
    /// Begins with a cluster whose nodes have just started.
    pub(crate) fn new(
        plan: &Plan,
        bounds: Bounds,
        grain: Grain,
        waived: Vec<Property>,
    ) -> Result<Self, Unsupported> {
        let known = Known::<S>::new(model::laboratory(plan), bounds, waived)?;
        let first = known.first(bounds);
        let grain = if known.keeps_messages() { grain } else { Grain::Events };
        let (way, reached, sampled) = Default::default();
        Ok(Self { known, grain, next: first.clone(), states: vec![(first, 0)], way, reached, sampled })
    }

    fn here(&self) -> &State {
        &self.states.last().expect("the first state is never left").0
    }
}

impl<S: System> Explorer for Exploration<S> {
    fn go(&mut self, kept: usize, choices: &[Choice]) {
        self.states.truncate(kept + 1);
        self.way.truncate(self.states[kept].1);
        for choice in choices {
            let mut state = self.here().clone();
            if state.has_subject(choice.happens) {
                self.known.follow(&mut state, &mut self.way, *choice, self.grain);
            } else {
                self.known.trial.diverged();
            }
            self.states.push((state, self.way.len()));
        }
    }

    fn fingerprint(&self) -> u64 {
        self.here().fingerprint()
    }

    fn judged_by(&self) -> u64 {
        self.here().judged_by()
    }

    fn judge(&mut self) -> Result<Option<Finding>, Unsupported> {
        let Self { known, states, way, .. } = self;
        let finding = known.judge(&states.last().expect("the first state is never left").0, way)?;
        self.reached = known.trial.reached();
        Ok(finding)
    }

    fn repeats_messages(&self) -> bool {
        self.known.keeps_messages()
    }

    fn look_ahead(&mut self, each: &mut dyn FnMut(Choice, u64)) -> Result<(), Unsupported> {
        let Self { known, grain, states, way, next, .. } = self;
        let here = &states.last().expect("the first state is never left").0;
        if here.flying.len() > MOST_FLYING {
            let why =
                format!("more than {MOST_FLYING} messages are in flight at once; choose smaller bounds");
            return Err(Unsupported(why));
        }
        let length = way.len();
        for happens in here.events() {
            known.with_crashes(here, way, happens, |known, way, choice| {
                if known.is_idle(here, way, choice) {
                    return;
                }
                next.clone_from(here);
                if known.follow(next, way, choice, *grain) {
                    each(choice, next.fingerprint());
                }
                way.truncate(length);
            });
        }
        known.trial.check()
    }

    fn scenario(&mut self) -> Plan {
        let reads_clock = self.here().shared.reads_clock;
        to_plan::scenario(&mut self.known.trial, &self.way, reads_clock)
    }

    fn reached(&self) -> Option<Reached> {
        Some(self.reached)
    }

    fn sample(&mut self, seed: u64) -> Result<Sample, Unsupported> {
        sample::run(&mut self.known.trial, self.states[0].0.left, seed, &mut self.sampled)
    }

    fn program_failure(&mut self) -> Option<(Finding, Plan, usize)> {
        let trial = &mut self.known.trial;
        let (way, finding) = trial.program_failure.take()?;
        let refusal = trial.refusal.take();
        let plan = to_plan::scenario(trial, &way, true);
        trial.refusal = refusal;
        Some((finding, plan, way.len()))
    }
}
