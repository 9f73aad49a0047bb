//! Systematic exploration of a small cluster: each event is an explicit choice, not a random draw.
//!
//! The cluster runs in the same simulator as any other run, with the same checks. All messages are
//! held back, timers fire only when chosen, and disks have no latency. The result of a step depends
//! only on the node, the event, the time and the cluster-wide history, so each step is simulated
//! once and then cached. States that the checker cannot tell apart are checked only once.
//!
//! An [`Explorer`] has a current state, lists the [`Choice`]s available in that state, and moves to
//! another state on request. The caller decides which states to visit.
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

pub use fingerprint::{FingerprintHasher, FingerprintMap, fingerprint};
pub use sample::Sample;
pub use shared_history::ScheduleProgress;

use crate::explore::state::ExplorerState;
use crate::explore::step_cache::StepCache;
use crate::replica::{System, Unsupported};
use std::fmt;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Plan;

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

/// Which events the explorer treats as separate choices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Granularity {
    /// Every event is a choice. This granularity finds the shortest schedules.
    Events,
    /// Only events that change a node's state are choices. Messages that only elicit a reply are
    /// delivered automatically. This granularity gives the fewest states, but schedules may contain
    /// redundant events. Unless duplicate deliveries are unlimited, the explorer falls back to
    /// [`Granularity::Events`].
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
    /// The in-flight message with the given index (in send order) is delivered. If duplicates are
    /// unlimited, the message stays in flight. Otherwise the message is removed and later indexes shift
    /// down.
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
enum EventTarget {
    Node(NodeId),
    /// An index into the messages in flight.
    Message(usize),
}

impl ExploreEvent {
    fn target(self) -> EventTarget {
        match self {
            Self::Timeout(node) | Self::Heartbeat(node) | Self::Request(node) => EventTarget::Node(node),
            Self::Crash(node) | Self::Restart(node) => EventTarget::Node(node),
            Self::Arrives(index) | Self::CopyArrives(index) => EventTarget::Message(usize::from(index)),
        }
    }
}

/// One step of a schedule: an event and an optional crash point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Choice {
    /// The event that occurs in this step.
    pub happens: ExploreEvent,
    /// How many effects (sends, writes and so on) the node executes before it crashes; 0 for no crash.
    pub crash_after: u8,
}

/// The value of [`Choice::crash_after`] for a crash after the last effect.
pub const AFTER_LAST_EFFECT: u8 = u8::MAX;

impl Choice {
    /// Serializes the choice into three bytes.
    #[must_use]
    pub fn to_bytes(self) -> [u8; 3] {
        let (event_tag, node_or_message_index) = match self.happens {
            ExploreEvent::Timeout(node) => (0, node.0),
            ExploreEvent::Heartbeat(node) => (1, node.0),
            ExploreEvent::Request(node) => (2, node.0),
            ExploreEvent::Arrives(index) => (3, index),
            ExploreEvent::CopyArrives(index) => (4, index),
            ExploreEvent::Crash(node) => (5, node.0),
            ExploreEvent::Restart(node) => (6, node.0),
        };
        [event_tag, node_or_message_index, self.crash_after]
    }

    /// Reverses [`Choice::to_bytes`]. `None` if no choice has these bytes.
    #[must_use]
    pub fn from_bytes([event_tag, node_or_message_index, crash_after]: [u8; 3]) -> Option<Self> {
        let event = match event_tag {
            0 => ExploreEvent::Timeout(NodeId(node_or_message_index)),
            1 => ExploreEvent::Heartbeat(NodeId(node_or_message_index)),
            2 => ExploreEvent::Request(NodeId(node_or_message_index)),
            3 => ExploreEvent::Arrives(node_or_message_index),
            4 => ExploreEvent::CopyArrives(node_or_message_index),
            5 => ExploreEvent::Crash(NodeId(node_or_message_index)),
            6 => ExploreEvent::Restart(NodeId(node_or_message_index)),
            _ => return None,
        };
        Some(Self { happens: event, crash_after })
    }
}

/// The maximum number of messages in flight, since a choice stores the index in one byte.
const MAX_MESSAGES_IN_FLIGHT: usize = u8::MAX as usize + 1;

/// Moves through the reachable states of one cluster, on behalf of the model checker's search.
pub trait Explorer {
    /// Backtracks to the state after the first `prefix_len` choices of the current path, then applies
    /// `choices`.
    fn go(&mut self, prefix_len: usize, choices: &[Choice]);

    /// The fingerprint of the current state.
    fn fingerprint(&self) -> u64;

    /// A hash of the part of the current state that the safety checks read. States with equal hashes
    /// need to be checked only once.
    fn judged_by(&self) -> u64;

    /// Checks the current schedule by replaying it in the simulator. Returns the first violation of a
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

    /// The elections, commits and acknowledged writes of the last schedule checked. `None` if the
    /// explorer does not count them.
    fn reached(&self) -> Option<ScheduleProgress> {
        None
    }

    /// Simulates one random schedule within the bounds, without changing the explorer's current state.
    /// The default implementation runs an empty schedule.
    ///
    /// # Errors
    ///
    /// If a step's result differs from that of the same step in an earlier sample, or after an
    /// [`Explorer::program_failure`].
    fn sample(&mut self, seed: u64) -> Result<Sample, Unsupported> {
        let _ = seed;
        Ok(Sample::default())
    }

    /// Call after an error. If an external program exited, hung or violated the simulator's protocol,
    /// returns the failure, the schedule that caused it, and the number of events in the schedule. The
    /// explorer stops at the first such failure, because each failure costs a process restart or a
    /// timeout.
    fn program_failure(&mut self) -> Option<(Finding, Plan, usize)> {
        None
    }
}

/// The [`Explorer`] implementation for system under test `S`.
pub(crate) struct Exploration<S: System> {
    step_cache: StepCache<S>,
    granularity: Granularity,
    /// The states along the current schedule, each with the length of the prefix of `path` that leads
    /// to the state.
    path_states: Vec<(ExplorerState, usize)>,
    /// All events along the current path.
    path: Vec<Choice>,
    /// A reusable buffer for successor states.
    successor_buffer: ExplorerState,
    progress: ScheduleProgress,
    /// The hash of each step's result in the random schedules so far, keyed by the step's inputs. Used
    /// to detect nondeterminism.
    sampled_step_results: FingerprintMap<u64>,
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
        waived_properties: Vec<Property>,
    ) -> Result<Self, Unsupported> {
        let step_cache = StepCache::<S>::new(model::exploration_plan(plan), bounds, waived_properties)?;
        let initial_state = step_cache.initial_state(bounds);
        // Delivering reply-only messages automatically is sound only if delivered messages stay in flight.
        let granularity = if step_cache.redelivers_messages() { granularity } else { Granularity::Events };
        let (path, progress, sampled_step_results) = Default::default();
        Ok(Self {
            step_cache,
            granularity,
            successor_buffer: initial_state.clone(),
            path_states: vec![(initial_state, 0)],
            path,
            progress,
            sampled_step_results,
        })
    }

    fn current_state(&self) -> &ExplorerState {
        &self.path_states.last().expect("the first state is never left").0
    }
}

impl<S: System> Explorer for Exploration<S> {
    fn go(&mut self, prefix_len: usize, choices: &[Choice]) {
        self.path_states.truncate(prefix_len + 1);
        self.path.truncate(self.path_states[prefix_len].1);
        for choice in choices {
            let mut state = self.current_state().clone();
            if state.event_target_exists(choice.happens) {
                self.step_cache.advance(&mut state, &mut self.path, *choice, self.granularity);
            } else {
                // The choice was enabled when `look_ahead` listed it, so the same schedule has led to a different
                // state this time.
                self.step_cache.cluster.report_nondeterminism();
            }
            self.path_states.push((state, self.path.len()));
        }
    }

    fn fingerprint(&self) -> u64 {
        self.current_state().fingerprint()
    }

    fn judged_by(&self) -> u64 {
        self.current_state().checked_state_hash()
    }

    fn judge(&mut self) -> Result<Option<Finding>, Unsupported> {
        let Self { step_cache, path_states, path, .. } = self;
        let finding =
            step_cache.check_state(&path_states.last().expect("the first state is never left").0, path)?;
        self.progress = step_cache.cluster.progress();
        Ok(finding)
    }

    fn repeats_messages(&self) -> bool {
        self.step_cache.redelivers_messages()
    }

    fn look_ahead(&mut self, visit: &mut dyn FnMut(Choice, u64)) -> Result<(), Unsupported> {
        let Self { step_cache, granularity, path_states, path, successor_buffer, .. } = self;
        let current_state = &path_states.last().expect("the first state is never left").0;
        if current_state.in_flight.len() > MAX_MESSAGES_IN_FLIGHT {
            let reason = format!(
                "more than {MAX_MESSAGES_IN_FLIGHT} messages are in flight at once; choose smaller bounds"
            );
            return Err(Unsupported(reason));
        }
        let path_len = path.len();
        for event in current_state.enabled_events() {
            step_cache.for_each_crash_point(current_state, path, event, |step_cache, path, choice| {
                if step_cache.is_no_op(current_state, path, choice) {
                    return;
                }
                successor_buffer.clone_from(current_state);
                if step_cache.advance(successor_buffer, path, choice, *granularity) {
                    visit(choice, successor_buffer.fingerprint());
                }
                path.truncate(path_len);
            });
        }
        step_cache.cluster.ensure_no_error()
    }

    fn scenario(&mut self) -> Plan {
        let reads_clock = self.current_state().shared_state.reads_clock;
        to_plan::schedule_to_plan(&mut self.step_cache.cluster, &self.path, reads_clock)
    }

    fn reached(&self) -> Option<ScheduleProgress> {
        Some(self.progress)
    }

    fn sample(&mut self, seed: u64) -> Result<Sample, Unsupported> {
        sample::run_random_schedule(
            &mut self.step_cache.cluster,
            self.path_states[0].0.remaining_budget,
            seed,
            &mut self.sampled_step_results,
        )
    }

    fn program_failure(&mut self) -> Option<(Finding, Plan, usize)> {
        let cluster = &mut self.step_cache.cluster;
        let (path, finding) = cluster.program_failure.take()?;
        // Building the scenario replays steps, and the cluster runs no steps while `error` is set, so clear
        // the error temporarily.
        let error = cluster.error.take();
        let plan = to_plan::schedule_to_plan(cluster, &path, true);
        cluster.error = error;
        Some((finding, plan, path.len()))
    }
}
