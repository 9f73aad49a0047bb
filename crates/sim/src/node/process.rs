//! A node's process: everything but its replica and state machine. It has an inbox, timers, a clock
//! and a disk, and tracks whether the node is running, paused or blocked on a sync.

use crate::clients::Request;
use crate::contract_types::{HardState, NotLeader, Snapshot, StateName, TimerId, Transferred};
use crate::node::clock::Clock;
use crate::node::disk::Disk;
use crate::node::disk::metadata::MetadataUpdate;
use crate::queue::fifo::Fifo;
use whitewater_check::checks::TransferClaim;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::draws::{Key, Keys, Purpose, between};
use whitewater_scenario::plan::Timing;

/// An event that waits in an inbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Input {
    /// A timer that expired at this time. Ignored if it has since been reset or cancelled.
    Timer(TimerId, Nanos),
    /// The message in this slot.
    Message(u32),
    /// A client's request.
    Request(Request),
    /// The asynchronous sync with this token has finished. It was started in this step.
    Durable(u64, u32),
    /// A write or a sync has failed.
    DiskFailed,
    /// The connection to this peer has been re-established.
    Connected(NodeId),
    /// An admin request to transfer leadership to this node.
    Transfer(NodeId),
    /// An admin request to change to the membership encoded in this command.
    Change(Command),
    /// An admin request to take a snapshot.
    Snapshot,
}

/// An effect deferred until a blocking sync earlier in the same step finishes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DeferredEffect {
    /// A write. It has its own copy of the entries, because the replica may have changed its log since.
    Write(Box<DeferredWrite>),
    /// Captures the state machine's state under this handle.
    Capture(StateName),
    /// A write with a snapshot.
    WriteSnapshot(Box<(Snapshot, DeferredWrite)>),
    /// The state machine is restored from a snapshot.
    Restore(Snapshot),
    /// A sync that blocks the process.
    Sync,
    /// A sync that does not block the process.
    SyncAsync(u64),
    /// The message in this slot is sent.
    Send(u32),
    /// The election timer is set.
    ElectionTimer,
    /// A timer other than the election timer is set.
    Timer(TimerId, Nanos),
    /// A timer is cancelled.
    Cancel(TimerId),
    /// Stages these metadata changes for the next record.
    Stage(Box<MetadataUpdate>),
    /// A command is applied.
    Apply(Index, Option<Command>),
    /// Applies a command without session deduplication.
    ApplyAlways(Index, Command),
    /// A client is answered.
    Reply(Command, Index),
    /// A client gets an answer that is read from the state machine.
    Answer(Command),
    /// A client's request is refused.
    Refuse(Command, NotLeader),
    /// The outcome of a transfer of leadership is reported.
    Transferred(NodeId, Transferred, TransferClaim),
    /// Reports the result of a membership change: the new membership, or `None` if rejected.
    Changed(Option<Membership>),
    /// The process stops.
    Halt,
}

/// The contents of a deferred write: the hard state and the log suffix.
pub(crate) type DeferredWrite = (Option<HardState>, Option<(Index, Vec<Entry>)>);

/// The state of one timer. At most one of its event queue entries is valid, and postponing the
/// timer adds no new entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimerState {
    /// When the timer is due; `NEVER` if it is not set.
    pub deadline: Nanos,
    /// When its entry in the queue is due; `NEVER` if it has none.
    pub queued_at: Nanos,
    /// The step that set it.
    pub set_in_step: u32,
}

const NEVER: Nanos = Nanos::MAX;

impl Default for TimerState {
    fn default() -> Self {
        Self { deadline: NEVER, queued_at: NEVER, set_in_step: 0 }
    }
}

/// The status of a timer when one of its queue entries is popped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimerStatus {
    Expired,
    /// The timer was set again and is due at this time.
    Postponed(Nanos),
    /// The entry is out of date, or the timer was cancelled.
    Stale,
}

impl TimerState {
    /// Sets the timer. Returns true if it needs a new entry in the queue.
    pub(crate) fn set(&mut self, deadline: Nanos, step: u32) -> bool {
        (self.deadline, self.set_in_step) = (deadline, step);
        // A later deadline reuses the queued entry. Followers reset the election timer on every
        // heartbeat, so this saves most timer events.
        let is_earlier = deadline < self.queued_at;
        if is_earlier {
            self.queued_at = deadline;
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

    /// Handles an entry of the timer in the queue, which is due at `now`.
    pub(crate) fn on_queue_event(&mut self, now: Nanos) -> TimerStatus {
        // This entry was superseded when the timer was set to an earlier deadline.
        if self.queued_at != now {
            return TimerStatus::Stale;
        }
        self.queued_at = NEVER;
        match self.deadline {
            NEVER => TimerStatus::Stale,
            later if later > now => {
                self.queued_at = later;
                TimerStatus::Postponed(later)
            }
            _ => TimerStatus::Expired,
        }
    }
}

/// How many election timeouts a node has drawn in one term and role.
#[derive(Clone, Copy, Debug, Default)]
struct ElectionDraws {
    term: Term,
    role: Role,
    count: u32,
}

/// One process.
#[derive(Debug)]
pub(crate) struct Process {
    pub up: bool,
    /// Whether a fault has paused it.
    pub paused: bool,
    /// Whether it waits for a sync before it carries out the remaining effects of its step.
    pub blocked: bool,
    /// Whether the blocking sync finished while the process was paused.
    pub sync_done_while_paused: bool,
    /// Whether its current step is the first one since its start.
    pub starting: bool,
    /// How many times the process has started.
    pub incarnation: u32,
    /// The current step, or the last one.
    pub step: u32,
    /// The remaining effects of the step while the process is blocked.
    pub deferred_effects: Fifo<DeferredEffect>,
    /// Events waiting to be handled.
    pub inbox: Fifo<Input>,
    /// Its election timer and its interval timer.
    pub timers: [TimerState; 2],
    /// Additional timers, indexed by their system-defined ID.
    pub custom_timers: Vec<TimerState>,
    /// Whether the step has asked for the election timer. It is set at the end of the step.
    pub election_timer_requested: bool,
    /// How many more effects the process carries out before it crashes, if a crash is planned.
    pub crash_after: Option<u32>,
    /// Whether a write or a sync of the step has failed, so that the remaining effects do not happen.
    pub disk_failed: bool,
    /// Whether the current step handles a disk failure event.
    pub handles_disk_failure: bool,
    /// Whether the process stops by itself at the end of the step.
    pub halting: bool,
    pub clock: Clock,
    pub disk: Disk,
    /// The key for the random draws of its disk.
    pub disk_key: Key,
    election_key: Key,
    election_draws: ElectionDraws,
}

/// Bitmask of the nodes whose processes are running.
pub(crate) fn running_nodes(processes: &[Process]) -> u64 {
    let up = processes.iter().enumerate().filter(|(_, process)| process.up);
    up.fold(0, |set, (slot, _)| set | 1 << slot)
}

impl Process {
    /// A process that has never run.
    pub(crate) fn new(node: NodeId, keys: &Keys) -> Self {
        Self {
            up: false,
            paused: false,
            blocked: false,
            sync_done_while_paused: false,
            starting: false,
            incarnation: 0,
            step: 0,
            deferred_effects: Fifo::default(),
            inbox: Fifo::default(),
            timers: Default::default(),
            custom_timers: Vec::new(),
            election_timer_requested: false,
            crash_after: None,
            disk_failed: false,
            handles_disk_failure: false,
            halting: false,
            clock: Clock::default(),
            disk: Disk::default(),
            disk_key: keys.key(Purpose::Disk, u64::from(node.0)),
            election_key: keys.key(Purpose::ElectionTimeout, u64::from(node.0)),
            election_draws: ElectionDraws::default(),
        }
    }

    /// Resets the process for another run. Keeps its memory.
    pub(crate) fn reset(&mut self, node: NodeId, keys: &Keys) {
        let mut old = std::mem::replace(self, Self::new(node, keys));
        old.deferred_effects.clear();
        old.inbox.clear();
        old.disk.reset();
        (self.deferred_effects, self.inbox, self.disk) = (old.deferred_effects, old.inbox, old.disk);
    }

    /// Returns true if each effect happens at once, and the step ends with the last one.
    #[inline]
    pub(crate) fn runs_effects_immediately(&self) -> bool {
        !(self.blocked | self.disk_failed | self.halting) && self.crash_after.is_none()
    }

    /// The state of a timer.
    #[inline]
    pub(crate) fn timer(&mut self, timer: TimerId) -> &mut TimerState {
        match timer.custom_id() {
            None => &mut self.timers[usize::from(timer.0)],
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
        self.up && !self.paused && !self.blocked
    }

    /// Draws the next election timeout. The draw is keyed by the term, the role and the number of
    /// timeouts that this node has already drawn in them.
    pub(crate) fn draw_election_timeout(&mut self, term: Term, role: Role, timing: &Timing) -> Nanos {
        // Restart the count, so that an extra reset in one term does not shift the timeouts of the next.
        if (self.election_draws.term, self.election_draws.role) != (term, role) {
            self.election_draws = ElectionDraws { term, role, count: 0 };
        }
        self.election_draws.count += 1;
        let draw_index = (term << 24 | u64::from(self.election_draws.count)) << 2 | role as u64;
        between(self.election_key.draw(draw_index), timing.election_timeout_min, timing.election_timeout_max)
    }

    /// Clears all volatile state except the inbox and the deferred effects, whose message slots the
    /// caller must release.
    pub(crate) fn clear_volatile_state(&mut self) {
        (self.up, self.paused, self.blocked, self.sync_done_while_paused) = (false, false, false, false);
        (self.crash_after, self.disk_failed, self.halting) = (None, false, false);
        self.election_timer_requested = false;
        for timer in self.timers.iter_mut().chain(&mut self.custom_timers) {
            timer.cancel();
        }
    }

    /// Counts an effect towards a planned crash. Returns true if the process carries it out.
    pub(crate) fn admit_effect(&mut self) -> bool {
        // A disk error or a halt discards the remaining effects of the step.
        if self.disk_failed || self.halting {
            return false;
        }
        match &mut self.crash_after {
            None => true,
            Some(0) => false,
            Some(remaining) => {
                *remaining -= 1;
                true
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn postponing_a_timer_reuses_its_queue_entry() {
        let mut timer = TimerState::default();
        assert!(timer.set(100, 1));
        assert!(!timer.set(250, 2));
        assert_eq!(timer.on_queue_event(100), TimerStatus::Postponed(250));
        assert_eq!(timer.on_queue_event(250), TimerStatus::Expired);
    }

    #[test]
    fn advancing_a_timer_makes_its_old_queue_entry_stale() {
        let mut timer = TimerState::default();
        timer.set(100, 1);
        assert!(timer.set(50, 2));
        assert_eq!(timer.on_queue_event(50), TimerStatus::Expired);
        assert_eq!(timer.on_queue_event(100), TimerStatus::Stale);
    }

    #[test]
    fn cancelled_timer_does_not_fire_and_can_be_set_again() {
        let mut timer = TimerState::default();
        timer.set(100, 1);
        timer.cancel();
        assert_eq!(timer.on_queue_event(100), TimerStatus::Stale);
        assert!(timer.set(180, 2));
    }

    #[test]
    fn election_timeouts_vary_and_stay_within_bounds() {
        let timing = Timing { election_timeout_min: 150, election_timeout_max: 300, heartbeat: 50 };
        let mut process = Process::new(NodeId(0), &Keys::new(3));
        let mut draw = |term, role| process.draw_election_timeout(term, role, &timing);
        let timeouts: Vec<Nanos> = (0..100).map(|_| draw(1, Role::Follower)).collect();
        assert!(timeouts.iter().all(|timeout| (150..=300).contains(timeout)));
        assert!(timeouts.iter().collect::<std::collections::BTreeSet<_>>().len() > 50);
        assert_ne!(draw(2, Role::Follower), draw(2, Role::Candidate));
    }

    #[test]
    fn crash_after_two_effects_admits_exactly_two() {
        let mut process = Process::new(NodeId(0), &Keys::new(3));
        process.crash_after = Some(2);
        let admitted: Vec<bool> = (0..4).map(|_| process.admit_effect()).collect();
        assert_eq!(admitted, [true, true, false, false]);
    }
}
