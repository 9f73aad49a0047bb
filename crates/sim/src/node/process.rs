//! A node's process: all per-node simulator state except the replica and the state machine. A
//! process has an inbox, timers, a clock and a disk, and is running, paused or blocked on an fsync.

use crate::clients::Request;
use crate::contract_types::{HardState, NotLeader, Snapshot, StateName, TimerId, Transferred};
use crate::node::clock::Clock;
use crate::node::disk::Disk;
use crate::node::disk::metadata::MetadataUpdate;
use crate::queue::fifo::Fifo;
use whitewater_check::checks::ReportedTransferOutcome;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::draws::{Key, KeyGenerator, KeyPurpose, uniform_between};
use whitewater_scenario::plan::Timing;

/// An event that waits in a node's inbox until the node can handle it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InboxEvent {
    /// A timer expired at the given time. Ignored if the timer has since been reset or cancelled.
    Timer(TimerId, Nanos),
    /// A message has arrived. Holds the slot of the message's envelope.
    Message(u32),
    /// A client's request.
    Request(Request),
    /// An asynchronous fsync has finished. Holds the fsync's token and the number of the step that
    /// started the fsync.
    SyncCompleted(u64, u32),
    /// A write or a sync has failed.
    DiskFailed,
    /// The connection to the given peer has been re-established.
    Connected(NodeId),
    /// An admin request to transfer leadership to the given node.
    TransferLeadership(NodeId),
    /// An admin request to change the cluster membership. The command encodes the new membership.
    ChangeMembership(Command),
    /// An admin request to take a snapshot.
    TakeSnapshot,
}

/// An effect deferred until a blocking sync earlier in the same step finishes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DeferredEffect {
    /// Writes to disk. Holds a copy of the entries, because the replica may change its log before the
    /// write executes.
    Write(Box<DeferredWrite>),
    /// Saves a copy of the state machine's state under the given handle. The flag says whether that blocks the node.
    CaptureState(StateName, bool),
    /// Sets the size of the data in the next message.
    SetPayloadSize(u64),
    /// Writes a snapshot to disk, together with any hard state and entries.
    WriteSnapshot(Box<(Snapshot, DeferredWrite)>),
    /// Restores the state machine from a snapshot.
    RestoreSnapshot(Snapshot),
    /// Starts an fsync that blocks the process.
    Sync,
    /// Starts a background fsync. Holds the token that identifies its completion to the node.
    SyncAsync(u64),
    /// Sends the message whose envelope is in the given slot.
    Send(u32),
    /// Resets the election timer.
    SetElectionTimer,
    /// Sets a timer other than the election timer to fire after the given delay.
    SetTimer(TimerId, Nanos),
    /// Cancels a timer.
    CancelTimer(TimerId),
    /// Stages metadata changes, to be written with the next disk record.
    StageMetadata(Box<MetadataUpdate>),
    /// Applies the entry at the given index to the state machine.
    Apply(Index, Option<Command>),
    /// Applies a command without session deduplication.
    ApplyWithoutDedup(Index, Command),
    /// Replies to a client with the result of the command applied at the given index.
    Reply(Command, Index),
    /// Answers a client's read directly from the state machine.
    AnswerRead(Command),
    /// Rejects a client request because the node is not the leader.
    RejectRequest(Command, NotLeader),
    /// Reports the outcome of a leadership transfer to the given node.
    ReportTransfer(NodeId, Transferred, ReportedTransferOutcome),
    /// Reports the result of a membership change: the new membership, or `None` if rejected.
    ReportMembership(Option<Membership>),
    /// Stops the process at the node's own request.
    Halt,
}

/// The contents of a deferred write: the hard state and the log suffix.
pub(crate) type DeferredWrite = (Option<HardState>, Option<(Index, Vec<Entry>)>);

/// The state of one timer. At most one of the timer's events in the event queue is valid, and
/// postponing the timer queues no new event.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimerState {
    /// When the timer is due; `NEVER` if it is not set.
    pub deadline: Nanos,
    /// When the timer's event in the event queue is due; `NEVER` if no event is queued.
    pub queued_event_time: Nanos,
    /// The number of the step that last set the timer.
    pub set_in_step: u32,
}

const NEVER: Nanos = Nanos::MAX;

impl Default for TimerState {
    fn default() -> Self {
        Self { deadline: NEVER, queued_event_time: NEVER, set_in_step: 0 }
    }
}

/// The status of a timer when one of its events is popped from the event queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimerStatus {
    Expired,
    /// The timer was reset after the event was queued, and is due at the given later time.
    Postponed(Nanos),
    /// The popped event was superseded by an earlier deadline, or the timer was cancelled.
    Stale,
}

impl TimerState {
    /// Sets the timer's deadline. Returns true if the caller must push a new timer event onto the event
    /// queue.
    pub(crate) fn set(&mut self, deadline: Nanos, step: u32) -> bool {
        (self.deadline, self.set_in_step) = (deadline, step);
        // A later deadline reuses the event that is already queued. Followers reset the election timer on
        // every heartbeat, so reuse avoids most timer events.
        let is_earlier = deadline < self.queued_event_time;
        if is_earlier {
            self.queued_event_time = deadline;
        }
        is_earlier
    }

    /// Returns true if the timer is set.
    pub(crate) fn is_set(&self) -> bool {
        self.deadline != NEVER
    }

    /// Cancels the timer.
    pub(crate) fn cancel(&mut self) {
        self.deadline = NEVER;
    }

    /// Handles one of this timer's events, which was popped from the event queue at time `now`.
    pub(crate) fn on_event_popped(&mut self, now: Nanos) -> TimerStatus {
        // The popped event is stale if the timer was set to an earlier deadline after the event was queued.
        if self.queued_event_time != now {
            return TimerStatus::Stale;
        }
        self.queued_event_time = NEVER;
        match self.deadline {
            NEVER => TimerStatus::Stale,
            later_deadline if later_deadline > now => {
                self.queued_event_time = later_deadline;
                TimerStatus::Postponed(later_deadline)
            }
            _ => TimerStatus::Expired,
        }
    }
}

/// How a process ends while its machine stays up. The machine then refuses connections to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Shutdown {
    #[default]
    None,
    /// The process serves no more clients, and hands over leadership.
    Stopping,
    Exited,
}

/// How many election timeouts a node has drawn in one term and role.
#[derive(Clone, Copy, Debug, Default)]
struct ElectionTimeoutCounter {
    term: Term,
    role: Role,
    count: u32,
}

/// The simulated operating system process that runs one node.
#[derive(Debug)]
pub(crate) struct Process {
    pub is_up: bool,
    /// Whether a pause fault has suspended the process.
    pub is_paused: bool,
    /// Whether the process is waiting for a blocking fsync, or for work that takes time, before it
    /// executes the remaining effects of its step.
    pub is_blocked_on_sync: bool,
    /// Whether the blocking sync finished while the process was paused.
    pub sync_done_while_paused: bool,
    /// When an fsync, a blocking piece of work or a pause last ended.
    pub last_wait_ended_at: Nanos,
    /// Whether the process is in its first step after starting.
    pub is_starting: bool,
    /// How many times the process has started.
    pub incarnation: u32,
    /// The number of the step that the process is executing, or executed last.
    pub current_step: u32,
    /// The remaining effects of the step while the process is blocked.
    pub deferred_effects: Fifo<DeferredEffect>,
    /// Events waiting to be handled.
    pub inbox: Fifo<InboxEvent>,
    /// The election timer and the interval timer, indexed by `TimerId`.
    pub builtin_timers: [TimerState; 2],
    /// Additional timers, indexed by their system-defined ID.
    pub custom_timers: Vec<TimerState>,
    /// Whether the current step has requested an election timer reset. The reset happens at the end of
    /// the step.
    pub election_timer_requested: bool,
    /// How many more effects the process carries out before it crashes, if a crash is planned.
    pub effects_until_crash: Option<u32>,
    /// Whether a write or fsync has failed in the current step. If so, the step's remaining effects are
    /// discarded.
    pub disk_failed_in_step: bool,
    /// Whether the current step handles a disk failure event.
    pub is_handling_disk_failure: bool,
    /// Whether the process stops by itself at the end of the step.
    pub is_halting: bool,
    pub shutdown: Shutdown,
    /// The duration of the election timer, if the system has chosen one itself.
    pub chosen_election_timeout: Option<Nanos>,
    pub clock: Clock,
    pub disk: Disk,
    /// The key of the random stream for this node's disk latencies and crash outcomes.
    pub disk_rng_key: Key,
    election_rng_key: Key,
    election_timeout_counter: ElectionTimeoutCounter,
}

/// The live leader of the highest term.
#[inline]
pub(crate) fn current_leader(observations: &[Observation], processes: &[Process]) -> Option<NodeId> {
    let is_leader =
        |(observation, process): &(&Observation, &Process)| process.is_up && observation.role == Role::Leader;
    let leaders = observations
        .iter()
        .zip(processes)
        .zip((0..).map(NodeId))
        .filter(|(node_state, _)| is_leader(node_state));
    // A deposed leader may not know of its successor yet, so several nodes can claim the role.
    leaders.max_by_key(|((observation, _), _)| observation.term).map(|(_, node)| node)
}

/// Bitmask of the nodes whose processes are running.
pub(crate) fn running_nodes(processes: &[Process]) -> u64 {
    let running = processes.iter().enumerate().filter(|(_, process)| process.is_up);
    running.fold(0, |mask, (node_index, _)| mask | 1 << node_index)
}

impl Process {
    /// A process that has never run.
    pub(crate) fn new(node: NodeId, keys: &mut KeyGenerator) -> Self {
        Self {
            is_up: false,
            is_paused: false,
            is_blocked_on_sync: false,
            sync_done_while_paused: false,
            last_wait_ended_at: 0,
            is_starting: false,
            incarnation: 0,
            current_step: 0,
            deferred_effects: Fifo::default(),
            inbox: Fifo::default(),
            builtin_timers: Default::default(),
            custom_timers: Vec::new(),
            election_timer_requested: false,
            effects_until_crash: None,
            disk_failed_in_step: false,
            is_handling_disk_failure: false,
            is_halting: false,
            shutdown: Shutdown::None,
            chosen_election_timeout: None,
            clock: Clock::default(),
            disk: Disk::default(),
            disk_rng_key: keys.key(KeyPurpose::Disk, u64::from(node.0)),
            election_rng_key: keys.key(KeyPurpose::ElectionTimeout, u64::from(node.0)),
            election_timeout_counter: ElectionTimeoutCounter::default(),
        }
    }

    /// Resets the process for another run, reusing the existing allocations.
    pub(crate) fn reset(&mut self, node: NodeId, keys: &mut KeyGenerator) {
        let mut old_process = std::mem::replace(self, Self::new(node, keys));
        old_process.deferred_effects.clear();
        old_process.inbox.clear();
        old_process.disk.reset();
        (self.deferred_effects, self.inbox, self.disk) =
            (old_process.deferred_effects, old_process.inbox, old_process.disk);
    }

    /// Returns true if effects execute immediately: the process is not blocked or halting, no disk
    /// operation has failed, and no crash is planned.
    #[inline]
    pub(crate) fn runs_effects_immediately(&self) -> bool {
        !(self.is_blocked_on_sync | self.disk_failed_in_step | self.is_halting)
            && self.effects_until_crash.is_none()
    }

    /// Returns the state of `timer`, which may be a built-in or a custom timer.
    #[inline]
    pub(crate) fn timer_state_mut(&mut self, timer: TimerId) -> &mut TimerState {
        match timer.custom_id() {
            None => &mut self.builtin_timers[usize::from(timer.0)],
            Some(id) => self.custom_timer(usize::from(id)),
        }
    }

    #[cold]
    fn custom_timer(&mut self, id: usize) -> &mut TimerState {
        if id >= self.custom_timers.len() {
            self.custom_timers.resize(id + 1, TimerState::default());
        }
        &mut self.custom_timers[id]
    }

    /// Returns true if the process can handle an event now.
    pub(crate) fn is_ready(&self) -> bool {
        self.is_up && !self.is_paused && !self.is_blocked_on_sync
    }

    /// The last time at which a fault or its disk may have kept the process from sending.
    pub(crate) fn waited_until(&self, now: Nanos) -> Nanos {
        let is_waiting = !self.is_ready() || self.shutdown != Shutdown::None || self.disk.is_busy_or_faulty();
        if is_waiting { now } else { self.last_wait_ended_at }
    }

    /// Returns the next randomized election timeout. The value depends only on the seed, the node, the
    /// term, the role, and the number of timeouts already drawn for that term and role.
    pub(crate) fn draw_election_timeout(&mut self, term: Term, role: Role, timing: &Timing) -> Nanos {
        // Restart the count for each term and role, so that an extra timer reset in one term does not
        // change the timeouts of later terms.
        if (self.election_timeout_counter.term, self.election_timeout_counter.role) != (term, role) {
            self.election_timeout_counter = ElectionTimeoutCounter { term, role, count: 0 };
        }
        self.election_timeout_counter.count += 1;
        let draw_index = (term << 24 | u64::from(self.election_timeout_counter.count)) << 2 | role as u64;
        uniform_between(
            self.election_rng_key.draw(draw_index),
            timing.election_timeout_min,
            timing.election_timeout_max,
        )
    }

    /// Clears all volatile state except the inbox and the deferred effects, whose message slots the
    /// caller must release.
    pub(crate) fn clear_volatile_state(&mut self) {
        (self.is_up, self.is_paused, self.is_blocked_on_sync, self.sync_done_while_paused) =
            (false, false, false, false);
        (self.effects_until_crash, self.disk_failed_in_step, self.is_halting) = (None, false, false);
        self.election_timer_requested = false;
        self.chosen_election_timeout = None;
        for timer in self.builtin_timers.iter_mut().chain(&mut self.custom_timers) {
            timer.cancel();
        }
    }

    /// Returns true if the process may execute one more effect, and counts that effect toward a planned
    /// mid-step crash.
    pub(crate) fn try_begin_effect(&mut self) -> bool {
        // A disk error or a halt discards the remaining effects of the step.
        if self.disk_failed_in_step || self.is_halting {
            return false;
        }
        match &mut self.effects_until_crash {
            None => true,
            Some(0) => false,
            Some(effects_left) => {
                *effects_left -= 1;
                true
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn postponing_a_timer_reuses_its_queued_event() {
        let mut timer = TimerState::default();
        assert!(timer.set(100, 1));
        assert!(!timer.set(250, 2));
        assert_eq!(timer.on_event_popped(100), TimerStatus::Postponed(250));
        assert_eq!(timer.on_event_popped(250), TimerStatus::Expired);
    }

    #[test]
    fn setting_an_earlier_deadline_makes_the_queued_timer_event_stale() {
        let mut timer = TimerState::default();
        timer.set(100, 1);
        assert!(timer.set(50, 2));
        assert_eq!(timer.on_event_popped(50), TimerStatus::Expired);
        assert_eq!(timer.on_event_popped(100), TimerStatus::Stale);
    }

    #[test]
    fn cancelled_timer_does_not_fire_and_can_be_set_again() {
        let mut timer = TimerState::default();
        timer.set(100, 1);
        timer.cancel();
        assert_eq!(timer.on_event_popped(100), TimerStatus::Stale);
        assert!(timer.set(180, 2));
    }

    #[test]
    fn election_timeouts_vary_and_stay_within_bounds() {
        let timing = Timing { election_timeout_min: 150, election_timeout_max: 300, ..Timing::DEFAULT };
        let mut process = Process::new(NodeId(0), &mut KeyGenerator::new(3));
        let mut draw_timeout = |term, role| process.draw_election_timeout(term, role, &timing);
        let timeouts: Vec<Nanos> = (0..100).map(|_| draw_timeout(1, Role::Follower)).collect();
        assert!(timeouts.iter().all(|timeout| (150..=300).contains(timeout)));
        assert!(timeouts.iter().collect::<std::collections::BTreeSet<_>>().len() > 50);
        assert_ne!(draw_timeout(2, Role::Follower), draw_timeout(2, Role::Candidate));
    }

    #[test]
    fn process_set_to_crash_after_two_effects_executes_exactly_two() {
        let mut process = Process::new(NodeId(0), &mut KeyGenerator::new(3));
        process.effects_until_crash = Some(2);
        let executed: Vec<bool> = (0..4).map(|_| process.try_begin_effect()).collect();
        assert_eq!(executed, [true, true, false, false]);
    }
}
