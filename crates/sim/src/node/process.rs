//! A process: the part of a node that is neither its replica nor its state machine. It has an inbox, timers, a clock
//! and a disk, and knows whether it runs and what it waits for.

use crate::clients::Request;
use crate::contract_types::{Alarm, HardState, NotLeader, Snapshot, StateName, Transferred};
use crate::node::clock::Clock;
use crate::node::disk::Disk;
use crate::node::disk::metadata::Update;
use crate::queue::fifo::Fifo;
use whitewater_check::checks::TransferClaim;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::chance::{Key, Keys, Purpose, between};
use whitewater_scenario::plan::Timing;

/// An event that waits in an inbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Input {
    /// A timer that was due at this time. It does not count if it was set again or cancelled since.
    Timer(Alarm, Nanos),
    /// The message in this slot.
    Message(u32),
    /// A client's request.
    Request(Request),
    /// The asynchronous sync with this token has finished. It was started in this step.
    Durable(u64, u32),
    /// A write or a sync has failed.
    DiskFailed,
    /// A connection to this node is back.
    Connected(NodeId),
    /// An administrator asks for a transfer of leadership to this node.
    Transfer(NodeId),
    /// An administrator asks for the members that this command stands for.
    Change(Command),
    /// An administrator asks for a snapshot.
    Snapshot,
}

/// An effect that waits for a sync earlier in the same step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// A write. It has its own copy of the entries, because the replica may have changed its log since.
    Write(Box<LateWrite>),
    /// The state of the state machine is captured under this name.
    Capture(StateName),
    /// A write with a snapshot.
    WriteSnapshot(Box<(Snapshot, LateWrite)>),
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
    Timer(Alarm, Nanos),
    /// A timer is cancelled.
    Cancel(Alarm),
    /// These metadata changes join the next record.
    Stage(Box<Update>),
    /// A command is applied.
    Apply(Index, Option<Command>),
    /// A command is applied, even if its session says that it took effect before.
    ApplyAlways(Index, Command),
    /// A client is answered.
    Reply(Command, Index),
    /// A client gets an answer that is read from the state machine.
    Answer(Command),
    /// A client's request is refused.
    Refuse(Command, NotLeader),
    /// The outcome of a transfer of leadership is reported.
    Transferred(NodeId, Transferred, TransferClaim),
    /// The outcome of a change of members is reported: the new ones, or none if the node refuses.
    Changed(Option<Membership>),
    /// The process stops.
    Halt,
}

/// The contents of a write that waits: the hard state, and the suffix of the log.
pub(crate) type LateWrite = (Option<HardState>, Option<(Index, Vec<Entry>)>);

/// One timer. At most one of its entries in the event queue counts. To set it to a later time costs no new entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimerState {
    /// When the timer is due; `NEVER` if it is not set.
    pub deadline: Nanos,
    /// When its entry in the queue is due; `NEVER` if it has none.
    pub queued: Nanos,
    /// The step that set it.
    pub set_in: u32,
}

const NEVER: Nanos = Nanos::MAX;

impl Default for TimerState {
    fn default() -> Self {
        Self { deadline: NEVER, queued: NEVER, set_in: 0 }
    }
}

/// What an entry in the queue means for its timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Due {
    /// The timer is due.
    Now,
    /// The timer was set again and is due at this time.
    Later(Nanos),
    /// The entry is out of date, or the timer was cancelled.
    No,
}

impl TimerState {
    /// Sets the timer. Returns true if it needs a new entry in the queue.
    pub(crate) fn set(&mut self, deadline: Nanos, step: u32) -> bool {
        (self.deadline, self.set_in) = (deadline, step);
        let earlier = deadline < self.queued;
        if earlier {
            self.queued = deadline;
        }
        earlier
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
    pub(crate) fn popped(&mut self, now: Nanos) -> Due {
        if self.queued != now {
            return Due::No;
        }
        self.queued = NEVER;
        match self.deadline {
            NEVER => Due::No,
            later if later > now => {
                self.queued = later;
                Due::Later(later)
            }
            _ => Due::Now,
        }
    }
}

/// How many election timeouts a node has drawn in one term and role.
#[derive(Clone, Copy, Debug, Default)]
struct ElectionDraws {
    term: Term,
    role: Role,
    drawn: u32,
}

/// One process.
#[derive(Debug)]
pub(crate) struct Process {
    /// Whether the process runs.
    pub up: bool,
    /// Whether a fault has paused it.
    pub paused: bool,
    /// Whether it waits for a sync before it carries out the remaining effects of its step.
    pub blocked: bool,
    /// Whether that sync finished while the process was paused.
    pub unblocked: bool,
    /// Whether its current step is the first one since its start.
    pub starting: bool,
    /// How often it has started.
    pub life: u32,
    /// The current step, or the last one.
    pub step: u32,
    /// The remaining effects of the step while the process is blocked.
    pub list: Fifo<Effect>,
    /// Events that wait for it.
    pub inbox: Fifo<Input>,
    /// Its election timer and its interval timer.
    pub timers: [TimerState; 2],
    /// The timers that the system numbers.
    pub numbered: Vec<TimerState>,
    /// Whether the step has asked for the election timer. It is set at the end of the step.
    pub wants_election_timer: bool,
    /// How many more effects the process carries out before it crashes, if a crash is planned.
    pub crash_after: Option<u32>,
    /// Whether a write or a sync of the step has failed, so that the remaining effects do not happen.
    pub failed: bool,
    /// Whether the current step handles such a failure.
    pub hears_failure: bool,
    /// Whether the process stops by itself at the end of the step.
    pub halts: bool,
    /// Its clock.
    pub clock: Clock,
    /// Its disk.
    pub disk: Disk,
    /// The key for the random draws of its disk.
    pub disk_key: Key,
    election_key: Key,
    election: ElectionDraws,
}

/// The nodes whose processes are up, as bits.
pub(crate) fn live(processes: &[Process]) -> u64 {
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
            unblocked: false,
            starting: false,
            life: 0,
            step: 0,
            list: Fifo::default(),
            inbox: Fifo::default(),
            timers: Default::default(),
            numbered: Vec::new(),
            wants_election_timer: false,
            crash_after: None,
            failed: false,
            hears_failure: false,
            halts: false,
            clock: Clock::default(),
            disk: Disk::default(),
            disk_key: keys.key(Purpose::Disk, u64::from(node.0)),
            election_key: keys.key(Purpose::ElectionTimeout, u64::from(node.0)),
            election: ElectionDraws::default(),
        }
    }

    /// Resets the process for another run. Keeps its memory.
    pub(crate) fn reset(&mut self, node: NodeId, keys: &Keys) {
        let mut old = std::mem::replace(self, Self::new(node, keys));
        old.list.clear();
        old.inbox.clear();
        old.disk.reset();
        (self.list, self.inbox, self.disk) = (old.list, old.inbox, old.disk);
    }

    /// Returns true if each effect happens at once, and the step ends with the last one.
    #[inline]
    pub(crate) fn is_undisturbed(&self) -> bool {
        !(self.blocked | self.failed | self.halts) && self.crash_after.is_none()
    }

    /// The state of a timer.
    #[inline]
    pub(crate) fn timer(&mut self, timer: Alarm) -> &mut TimerState {
        match timer.id() {
            None => &mut self.timers[usize::from(timer.0)],
            Some(id) => self.numbered_timer(usize::from(id)),
        }
    }

    #[cold]
    fn numbered_timer(&mut self, id: usize) -> &mut TimerState {
        if id >= self.numbered.len() {
            self.numbered.resize(id + 1, TimerState::default());
        }
        &mut self.numbered[id]
    }

    /// Returns true if the process can handle an event now.
    pub(crate) fn ready(&self) -> bool {
        self.up && !self.paused && !self.blocked
    }

    /// Draws the next election timeout. The address of the draw is made of the term, the role and the number of
    /// timeouts that this node has drawn in them.
    pub(crate) fn draw_election_timeout(&mut self, term: Term, role: Role, timing: &Timing) -> Nanos {
        if (self.election.term, self.election.role) != (term, role) {
            self.election = ElectionDraws { term, role, drawn: 0 };
        }
        self.election.drawn += 1;
        let address = (term << 24 | u64::from(self.election.drawn)) << 2 | role as u64;
        between(self.election_key.draw(address), timing.election_timeout_min, timing.election_timeout_max)
    }

    /// Loses everything in memory except the inbox and the effect list. The caller has to release the slots in these
    /// two.
    pub(crate) fn lose_memory(&mut self) {
        (self.up, self.paused, self.blocked, self.unblocked) = (false, false, false, false);
        (self.crash_after, self.failed, self.halts) = (None, false, false);
        self.wants_election_timer = false;
        for timer in self.timers.iter_mut().chain(&mut self.numbered) {
            timer.cancel();
        }
    }

    /// Counts an effect towards a planned crash. Returns true if the process carries it out.
    pub(crate) fn reaches_next_effect(&mut self) -> bool {
        if self.failed || self.halts {
            return false;
        }
        match &mut self.crash_after {
            None => true,
            Some(0) => false,
            Some(left) => {
                *left -= 1;
                true
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_a_timer_later_needs_no_new_entry() {
        let mut timer = TimerState::default();
        assert!(timer.set(100, 1));
        assert!(!timer.set(250, 2));
        assert_eq!(timer.popped(100), Due::Later(250));
        assert_eq!(timer.popped(250), Due::Now);
    }

    #[test]
    fn setting_a_timer_earlier_leaves_an_old_entry_that_does_not_count() {
        let mut timer = TimerState::default();
        timer.set(100, 1);
        assert!(timer.set(50, 2));
        assert_eq!(timer.popped(50), Due::Now);
        assert_eq!(timer.popped(100), Due::No);
    }

    #[test]
    fn a_cancelled_timer_is_not_due_and_can_be_set_again() {
        let mut timer = TimerState::default();
        timer.set(100, 1);
        timer.cancel();
        assert_eq!(timer.popped(100), Due::No);
        assert!(timer.set(180, 2));
    }

    #[test]
    fn an_election_timeout_is_drawn_anew_each_time_and_stays_within_its_bounds() {
        let timing = Timing { election_timeout_min: 150, election_timeout_max: 300, heartbeat: 50 };
        let mut process = Process::new(NodeId(0), &Keys::new(3));
        let mut draw = |term, role| process.draw_election_timeout(term, role, &timing);
        let drawn: Vec<Nanos> = (0..100).map(|_| draw(1, Role::Follower)).collect();
        assert!(drawn.iter().all(|timeout| (150..=300).contains(timeout)));
        assert!(drawn.iter().collect::<std::collections::BTreeSet<_>>().len() > 50);
        assert_ne!(draw(2, Role::Follower), draw(2, Role::Candidate));
    }

    #[test]
    fn a_crash_after_two_effects_lets_two_through() {
        let mut process = Process::new(NodeId(0), &Keys::new(3));
        process.crash_after = Some(2);
        let reached: Vec<bool> = (0..4).map(|_| process.reaches_next_effect()).collect();
        assert_eq!(reached, [true, true, false, false]);
    }
}
