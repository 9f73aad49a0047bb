//! Systematic exploration of a small cluster: each event is an explicit choice, not a random draw.
//!
//! The cluster runs in the same simulator as any other run, with the same checks. All messages are
//! held, timers fire only when chosen, and disks have no latency. The result of a step depends only
//! on the node, the event, the time and the shared history, so each step is executed once in a real
//! cluster and then cached. States that look the same to the checker are built and checked once.
//!
//! An [`Explorer`] has a current state, lists the [`Choice`]s available in it, and moves on
//! request. The caller decides which states to visit.
//!
//! | Subject | Module |
//! |---|---|
//! | choices, bounds, and the explorer | this file |
//! | states and their enabled events | `state` |
//! | cached step results | `step_cache` |
//! | a real cluster that executes steps and checks states | `cluster` |
//! | fingerprints of nodes and messages | `observe` |
//! | the history that nodes share | `shared_history` |
//! | random schedules | `sample` |
//! | the environment, which has no spontaneous events | `model` |
//! | converting a schedule to a scenario | `to_plan` |

mod cluster;
mod fingerprint;
mod model;
mod observe;
mod sample;
mod shared_history;
mod state;
mod step_cache;
mod to_plan;

pub use fingerprint::{Fingerprint, Table, fingerprint};
pub use sample::Sample;
pub use shared_history::ScheduleProgress;

use crate::explore::state::State;
use crate::explore::step_cache::StepCache;
use crate::replica::{System, Unsupported};
use std::fmt;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Plan;

#[doc(hidden)]
pub use crate::compat::explore::*;

/// Limits on the events in one schedule. Any message may be delayed or lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Bounds {
    /// The maximum number of election timeouts.
    pub timeouts: u8,
    /// The maximum number of heartbeat timer events.
    pub heartbeats: u8,
    /// The maximum number of client requests to a leader.
    pub requests: u8,
    /// The maximum number of crashes, between steps or in mid-step. Crashed nodes may restart.
    pub crashes: u8,
    /// The maximum number of duplicate deliveries; `None` for no limit.
    pub copies: Option<u8>,
}

/// What counts as one choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Granularity {
    /// Every event. This finds the shortest schedules.
    Events,
    /// Every event that changes a node. Messages that only elicit a reply are delivered automatically.
    /// This gives the fewest states, but schedules may contain redundant events. It requires unlimited
    /// duplicate deliveries; otherwise every event counts.
    Changes,
}

/// An event that the explorer can choose as the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ExploreEvent {
    /// This node's election timer fires.
    Timeout(NodeId),
    /// This node's interval timer fires, which makes a leader send heartbeats.
    Heartbeat(NodeId),
    /// A client sends a write to this node.
    Request(NodeId),
    /// The message at this index, in send order, is delivered. If duplicates are unlimited, it stays
    /// in flight; otherwise it is removed and later indexes shift down.
    Arrives(u8),
    /// A duplicate of the message at this index is delivered, and the original stays in flight.
    CopyArrives(u8),
    /// This node crashes.
    Crash(NodeId),
    /// This crashed node restarts.
    Restart(NodeId),
}

/// The node or message that an event refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EventSubject {
    Node(NodeId),
    /// An index into the messages in flight.
    Message(usize),
}

impl ExploreEvent {
    fn subject(self) -> EventSubject {
        match self {
            Self::Timeout(node) | Self::Heartbeat(node) | Self::Request(node) => EventSubject::Node(node),
            Self::Crash(node) | Self::Restart(node) => EventSubject::Node(node),
            Self::Arrives(index) | Self::CopyArrives(index) => EventSubject::Message(usize::from(index)),
        }
    }
}

/// One step of a schedule: an event and an optional crash point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Choice {
    /// The event.
    pub happens: ExploreEvent,
    /// The node that handles the event crashes after this many of its effects. 0 if it does not crash.
    pub crash_after: u8,
}

/// The value of [`Choice::crash_after`] for a crash after the last effect.
pub const LAST_EFFECT: u8 = u8::MAX;

impl Choice {
    /// Serializes the choice into three bytes.
    #[must_use]
    pub fn to_bytes(self) -> [u8; 3] {
        let (kind, operand) = match self.happens {
            ExploreEvent::Timeout(node) => (0, node.0),
            ExploreEvent::Heartbeat(node) => (1, node.0),
            ExploreEvent::Request(node) => (2, node.0),
            ExploreEvent::Arrives(index) => (3, index),
            ExploreEvent::CopyArrives(index) => (4, index),
            ExploreEvent::Crash(node) => (5, node.0),
            ExploreEvent::Restart(node) => (6, node.0),
        };
        [kind, operand, self.crash_after]
    }

    /// Reverses [`Choice::to_bytes`]. `None` if no choice has these bytes.
    #[must_use]
    pub fn from_bytes([kind, operand, crash_after]: [u8; 3]) -> Option<Self> {
        let event = match kind {
            0 => ExploreEvent::Timeout(NodeId(operand)),
            1 => ExploreEvent::Heartbeat(NodeId(operand)),
            2 => ExploreEvent::Request(NodeId(operand)),
            3 => ExploreEvent::Arrives(operand),
            4 => ExploreEvent::CopyArrives(operand),
            5 => ExploreEvent::Crash(NodeId(operand)),
            6 => ExploreEvent::Restart(NodeId(operand)),
            _ => return None,
        };
        Some(Self { happens: event, crash_after })
    }
}

/// The maximum number of messages in flight, since a choice stores the index in one byte.
const MAX_IN_FLIGHT: usize = u8::MAX as usize + 1;

/// Navigates the state space of one cluster.
pub trait Explorer {
    /// Backtracks to the state after the first `prefix_len` choices of the current path, then applies
    /// `choices`.
    fn go(&mut self, prefix_len: usize, choices: &[Choice]);

    /// The fingerprint of the current state.
    fn fingerprint(&self) -> u64;

    /// The fingerprint of the part of the current state that the checker sees. States with equal
    /// values need to be checked only once.
    fn judged_by(&self) -> u64;

    /// Checks the current path by running it in a real cluster. Returns the first violation of a
    /// safety property or of `log_order`, if any.
    ///
    /// # Errors
    ///
    /// If the cluster reaches an unexpected state: either the system's fingerprints omit some state,
    /// or its nodes depend on more than their inputs.
    fn judge(&mut self) -> Result<Option<Finding>, Unsupported>;

    /// Returns true if messages may be delivered any number of times, which is the case unless the
    /// bounds limit duplicates or the system has no fingerprints.
    fn repeats_messages(&self) -> bool;

    /// Calls `visit` with every enabled choice that can lead to a new state, and the fingerprint of
    /// that successor state.
    ///
    /// # Errors
    ///
    /// If more messages are in flight than a choice can index, if the system is not deterministic, or
    /// after an [`Explorer::program_failure`].
    fn look_ahead(&mut self, visit: &mut dyn FnMut(Choice, u64)) -> Result<(), Unsupported>;

    /// The current schedule as a scripted scenario.
    fn scenario(&mut self) -> Plan;

    /// The progress of the last schedule checked; `None` if this explorer does not track it.
    fn reached(&self) -> Option<ScheduleProgress> {
        None
    }

    /// Runs one random schedule within the bounds in a real cluster, without changing the current
    /// state. The default implementation runs an empty schedule.
    ///
    /// # Errors
    ///
    /// If a step's result differs from that of the same step in an earlier sample, or after an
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
    cache: StepCache<S>,
    granularity: Granularity,
    /// The states along the current path, each with the number of events that lead to it.
    states: Vec<(State, usize)>,
    /// All events along the current path.
    path: Vec<Choice>,
    /// A reusable buffer for successor states.
    scratch: State,
    progress: ScheduleProgress,
    /// The results of the steps of all samples.
    sample_results: Table<u64>,
}

impl<S: System> fmt::Debug for Exploration<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Exploration").field("way", &self.path).finish_non_exhaustive()
    }
}

impl<S: System> Exploration<S> {
    /// Starts from a cluster whose nodes have just booted.
    pub(crate) fn new(
        plan: &Plan,
        bounds: Bounds,
        granularity: Granularity,
        waived: Vec<Property>,
    ) -> Result<Self, Unsupported> {
        let cache = StepCache::<S>::new(model::exploration_plan(plan), bounds, waived)?;
        let initial = cache.initial_state(bounds);
        // Automatic delivery is sound only if it does not consume the message.
        let granularity = if cache.redelivers_messages() { granularity } else { Granularity::Events };
        let (path, progress, sample_results) = Default::default();
        Ok(Self {
            cache,
            granularity,
            scratch: initial.clone(),
            states: vec![(initial, 0)],
            path,
            progress,
            sample_results,
        })
    }

    fn current_state(&self) -> &State {
        &self.states.last().expect("the first state is never left").0
    }
}

impl<S: System> Explorer for Exploration<S> {
    fn go(&mut self, prefix_len: usize, choices: &[Choice]) {
        self.states.truncate(prefix_len + 1);
        self.path.truncate(self.states[prefix_len].1);
        for choice in choices {
            let mut state = self.current_state().clone();
            if state.has_subject(choice.happens) {
                self.cache.advance(&mut state, &mut self.path, *choice, self.granularity);
            } else {
                // The choice was enabled when it was listed, so the same path has led to another state.
                self.cache.cluster.report_divergence();
            }
            self.states.push((state, self.path.len()));
        }
    }

    fn fingerprint(&self) -> u64 {
        self.current_state().fingerprint()
    }

    fn judged_by(&self) -> u64 {
        self.current_state().checker_fingerprint()
    }

    fn judge(&mut self) -> Result<Option<Finding>, Unsupported> {
        let Self { cache, states, path, .. } = self;
        let finding = cache.check_state(&states.last().expect("the first state is never left").0, path)?;
        self.progress = cache.cluster.progress();
        Ok(finding)
    }

    fn repeats_messages(&self) -> bool {
        self.cache.redelivers_messages()
    }

    fn look_ahead(&mut self, visit: &mut dyn FnMut(Choice, u64)) -> Result<(), Unsupported> {
        let Self { cache, granularity, states, path, scratch, .. } = self;
        let current = &states.last().expect("the first state is never left").0;
        if current.in_flight.len() > MAX_IN_FLIGHT {
            let reason =
                format!("more than {MAX_IN_FLIGHT} messages are in flight at once; choose smaller bounds");
            return Err(Unsupported(reason));
        }
        let path_len = path.len();
        for event in current.enabled_events() {
            cache.for_each_crash_variant(current, path, event, |cache, path, choice| {
                if cache.is_no_op(current, path, choice) {
                    return;
                }
                scratch.clone_from(current);
                if cache.advance(scratch, path, choice, *granularity) {
                    visit(choice, scratch.fingerprint());
                }
                path.truncate(path_len);
            });
        }
        cache.cluster.check_error()
    }

    fn scenario(&mut self) -> Plan {
        let reads_clock = self.current_state().shared.reads_clock;
        to_plan::scenario(&mut self.cache.cluster, &self.path, reads_clock)
    }

    fn reached(&self) -> Option<ScheduleProgress> {
        Some(self.progress)
    }

    fn sample(&mut self, seed: u64) -> Result<Sample, Unsupported> {
        sample::run(&mut self.cache.cluster, self.states[0].0.remaining, seed, &mut self.sample_results)
    }

    fn program_failure(&mut self) -> Option<(Finding, Plan, usize)> {
        let cluster = &mut self.cache.cluster;
        let (path, finding) = cluster.program_failure.take()?;
        // Building the scenario replays steps, which a pending error would block.
        let error = cluster.error.take();
        let plan = to_plan::scenario(cluster, &path, true);
        cluster.error = error;
        Some((finding, plan, path.len()))
    }
}
