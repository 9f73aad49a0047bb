//! The first two stages of the recovery phase, in which the simulator only observes.
//!
//! Stopping the clients, sending a write or crashing a node can each repair a stuck cluster. So the cluster must
//! first commit under the scenario's own load, and then catch up while it is idle.
//!
//! A stage is left early if its failure could have an innocent cause. The stages that follow then decide.

use crate::clients::Request;
use crate::queue::event::ScheduledEvent;
use crate::replica::System;
use crate::world::World;
use crate::world::liveness::exchanges::MessageClass;
use crate::world::liveness::recovery::RecoveryState;
use crate::world::liveness::stage::Stage;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, Nanos, Term};
use whitewater_scenario::text::nodes_in_mask;

/// For how many maximum election timeouts the effects of the last faults may linger.
const GRACE_TIMEOUTS: Nanos = 2;

/// After this many maximum election timeouts without a write, or without a message from the leader, the cluster
/// counts as idle, or the leader as hibernating.
const SILENCE_TIMEOUTS: Nanos = 3;

/// For how many maximum election timeouts an idle cluster is given to elect a leader. One that hibernates does so
/// only after a request.
const IDLE_ELECTION: Nanos = 4;

/// The load ends if a quorum needs more than this many maximum election timeouts for the entries that precede the
/// next commit. Each entry that the clients add meanwhile would take as long again.
const SLOW_CATCH_UP: u64 = 8;

/// The idle stage is omitted if a node needs more than this many maximum election timeouts for its queued work.
const LONG_QUEUE: Nanos = 40;

/// The load ends if it has added this many entries without a commit, and at that rate would add `MAX_GROWTH` more
/// before the deadline. A stuck leader may resend its whole backlog with every heartbeat.
const MIN_GROWTH: u64 = 1_000;
const MAX_GROWTH: u64 = 10_000;

/// The stage under load may have this many events, or as many as the run had before it.
const MAX_EVENTS: u64 = 200_000;

const TOO_BUSY: &str = "the cluster was too overloaded to become idle";

/// The only reason for an omitted stage that comes from the system's own behaviour, not from the scenario.
pub const SILENT_LEADER: &str = "the idle leader fell silent before every node had caught up";

/// The state carried between the polls of a stage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PassiveStageState {
    next_poll: Nanos,
    /// The number of applied commands at the first poll. Those before it may have been in flight all along.
    commits: Option<u64>,
    /// The number of events before the stage.
    events: u64,
    /// The last index of the longest log before the stage.
    longest_log: Index,
    /// Whether a write has reached a leader, or a cluster without one, and when the last one did.
    has_writes: bool,
    last_write: Nanos,
    /// The result of `queued_work` at the previous poll.
    queued: Option<Nanos>,
    /// Whether a node was found with a heartbeat interval or more of queued work.
    was_overloaded: bool,
    /// The result of `missing_entries` at the previous poll.
    missing: Option<(Term, u64)>,
    /// The leader's last index at the previous poll.
    leader_log: Index,
    /// Why a stage could not be decided.
    pub(super) undecided_reason: Option<&'static str>,
}

impl<S: System> World<S> {
    /// Begins the first stage, in which the scenario's clients keep running, if it has any.
    pub(super) fn begin_loaded_stage(&mut self) {
        // Without clients there is no load to commit.
        if self.plan.clients.is_empty() {
            return self.begin_idle_stage();
        }
        (self.passive_stages.events, self.passive_stages.last_write) =
            (self.environment.counters.events, self.environment.now);
        self.passive_stages.longest_log = self.longest_log();
        self.begin_stage(Stage::Loaded, None);
        self.poll_stage_after(self.plan.timing.heartbeat);
    }

    pub(super) fn begin_idle_stage(&mut self) {
        // A leader with such a queue would handle thousands of stale replies at one instant, which looks
        // like a message storm.
        if self.queued_work() > self.timeouts(LONG_QUEUE) {
            return self.skip_stage(TOO_BUSY);
        }
        self.environment.clients.close();
        self.begin_stage(Stage::Idle, None);
        self.poll_stage_after(self.plan.timing.election_timeout_max);
    }

    fn poll_stage_after(&mut self, delay: Nanos) {
        let remaining =
            self.recovery.map_or(0, |recovery| recovery.deadline.saturating_sub(self.environment.now));
        // The last poll falls on the deadline, and time must advance between polls.
        let delay = delay.min(remaining).max(1);
        self.passive_stages.next_poll = self.environment.now.saturating_add(delay);
        self.environment.schedule(delay, ScheduledEvent::PhaseEnd);
    }

    /// Records a client request that reaches a live node during the recovery phase.
    #[cold]
    pub(crate) fn record_load(&mut self, request: Request) {
        // A client may keep asking the wrong node, which is no load on the leader.
        let is_load =
            self.environment.observations[request.to.slot()].role == Role::Leader || self.leader().is_none();
        if is_load && !request.read_only {
            self.passive_stages.has_writes = true;
            self.passive_stages.last_write = self.environment.now;
        }
    }

    /// Returns true if a command was committed under load.
    pub(super) fn has_committed_under_load(&self) -> bool {
        self.passive_stages.commits.is_some_and(|before| self.environment.counters.commits > before)
    }

    /// Returns true if the idle leader has committed all that it may, except for entries that it has just appended.
    pub(super) fn has_committed_while_idle(&self) -> bool {
        self.leader_and_term().is_some_and(|(leader, term)| {
            let observation = &self.environment.observations[leader.slot()];
            observation.commit_index >= observation.last_index.min(self.passive_stages.leader_log)
                || self.lacks_own_entry(leader, term)
        })
    }

    /// Decides whether the stage continues, if a poll is due.
    pub(super) fn poll_stage(&mut self) {
        // Earlier stages may have left `PhaseEnd` events in the queue, which are not polls of this one.
        let Some(recovery) = self.recovery.filter(|_| self.environment.now >= self.passive_stages.next_poll)
        else {
            return;
        };
        // The baseline is taken at the first poll, because earlier commits may have been in flight.
        self.passive_stages.commits.get_or_insert(self.environment.counters.commits);
        let is_past_deadline = self.environment.now >= self.extend_deadline();
        let is_past_grace = is_past_deadline || self.has_lasted(GRACE_TIMEOUTS);
        // Right after the faults end, an excuse may be transient, so it must outlast the grace period.
        if is_past_grace && self.find_skip_reason().is_some() {
            self.skip_stage("a fault kept the cluster from recovering before the simulator's write");
        } else if recovery.stage == Stage::Loaded {
            self.poll_loaded_stage(is_past_grace, is_past_deadline);
        } else {
            self.poll_idle_stage(recovery.stage_start.time, is_past_deadline);
        }
    }

    fn poll_loaded_stage(&mut self, is_past_grace: bool, is_past_deadline: bool) {
        let queued = self.queued_work();
        let before = self.passive_stages.queued.replace(queued).unwrap_or(Nanos::MAX);
        self.passive_stages.was_overloaded |= is_past_grace && queued >= self.plan.timing.heartbeat;
        // A queue that a fault left behind drains. A long one that grows only adds to the work of the next stage.
        let is_overloaded = queued > before.max(self.timeouts(1)) || self.has_too_many_events();
        let has_no_load =
            self.environment.now - self.passive_stages.last_write > self.timeouts(SILENCE_TIMEOUTS);
        if is_overloaded || is_past_deadline && self.passive_stages.was_overloaded {
            self.passive_stages.undecided_reason =
                Some("the cluster was overloaded, and committed nothing under load");
            self.begin_idle_stage();
        } else if is_past_grace && self.catches_up_slowly() {
            self.passive_stages.undecided_reason = Some("a quorum was too far behind to commit under load");
            self.begin_idle_stage();
        } else if is_past_grace && self.backlog_grows_too_fast() {
            self.passive_stages.undecided_reason =
                Some("the load built a long backlog, and nothing was committed");
            self.begin_idle_stage();
        } else if has_no_load || is_past_deadline && !self.passive_stages.has_writes {
            // No writes reach the leader, so the lack of commits proves nothing.
            self.replace_stage(Self::begin_idle_stage);
        } else {
            self.continue_stage(is_past_deadline);
        }
    }

    fn backlog_grows_too_fast(&self) -> bool {
        let (now, Some(recovery)) = (self.environment.now, self.recovery) else { return false };
        let growth = self.longest_log().saturating_sub(self.passive_stages.longest_log);
        let (elapsed, remaining) = (now - recovery.stage_start.time, recovery.deadline.saturating_sub(now));
        // Extrapolates the growth so far to the deadline, cross-multiplied to avoid a division.
        growth >= MIN_GROWTH && growth.saturating_mul(remaining) > MAX_GROWTH.saturating_mul(elapsed)
    }

    /// Returns true if the followers that the next commit needs have gained entries since the last call, but too few.
    fn catches_up_slowly(&mut self) -> bool {
        let missing = self.missing_entries();
        let before = std::mem::replace(&mut self.passive_stages.missing, missing);
        missing.zip(before).is_some_and(|((term, remaining), (earlier_term, earlier))| {
            // Polls are one election timeout apart, so the quotient is the remaining time in timeouts.
            term == earlier_term && remaining < earlier && remaining / (earlier - remaining) > SLOW_CATCH_UP
        })
    }

    /// The leader's term, and how many entries its followers lack in all before the next one that it can commit.
    fn missing_entries(&self) -> Option<(Term, u64)> {
        let (leader, term) = self.leader_and_term()?;
        let (next, followers) = (self.next_to_commit(leader)?, self.commit_obstacle(leader).ok()?);
        let last_indexes =
            nodes_in_mask(followers).map(|node| self.environment.observations[node.slot()].last_index);
        Some((term, last_indexes.map(|last_index| next.saturating_sub(last_index)).sum()))
    }

    fn poll_idle_stage(&mut self, began: Nanos, is_past_deadline: bool) {
        let live = self.live_nodes();
        let Some(leader) = self.leader() else {
            // A cluster that holds elections is not waiting for a request.
            let is_electing = self.deliveries.any_after(
                began,
                live,
                live,
                &[MessageClass::VoteRequest, MessageClass::PreVoteRequest],
            );
            return match is_past_deadline && !is_electing
                || !is_past_deadline && self.has_lasted(IDLE_ELECTION)
            {
                true => self.replace_stage(|world| world.begin_write_stage(Stage::Recovered)),
                false => self.continue_stage(is_past_deadline),
            };
        };
        let recently = self.environment.now.saturating_sub(self.timeouts(SILENCE_TIMEOUTS));
        // A silent leader may be hibernating by design, so let a write wake it instead of failing.
        if self.has_lasted(SILENCE_TIMEOUTS)
            && !self.deliveries.any_after(recently, leader.bit(), live, &MessageClass::SENT_BY_LEADER)
        {
            // A leader that is working through its queue is not hibernating.
            self.skip_stage(if self.queued_work() > 0 { TOO_BUSY } else { SILENT_LEADER });
        } else {
            self.continue_stage(is_past_deadline);
        }
    }

    fn timeouts(&self, count: Nanos) -> Nanos {
        self.plan.timing.election_timeout_max.saturating_mul(count)
    }

    fn has_lasted(&self, timeouts: Nanos) -> bool {
        self.recovery.is_some_and(|recovery| {
            self.environment.now - recovery.stage_start.time >= self.timeouts(timeouts)
        })
    }

    /// Begins the next stage in place of one that did not apply. The time so far counts, so that a cluster gets no
    /// longer to recover, but half of the limit always remains for what the next stage adds.
    fn replace_stage(&mut self, begin_next: impl FnOnce(&mut Self)) {
        let Some(RecoveryState { stage_start: began, .. }) = self.recovery else { return };
        begin_next(self);
        let (now, Some(recovery)) = (self.environment.now, &mut self.recovery) else { return };
        let limit = recovery.deadline - now;
        let remaining = limit.saturating_sub(now - began.time).max(limit / 2);
        (recovery.stage_start, recovery.deadline) = (began, now + remaining);
        self.environment.schedule(remaining, ScheduledEvent::PhaseEnd);
    }

    fn continue_stage(&mut self, is_past_deadline: bool) {
        // No innocent explanation applied before the deadline, so the stage has failed.
        if is_past_deadline {
            return self.fail_stage();
        }
        self.passive_stages.leader_log =
            self.leader().map_or(0, |leader| self.environment.observations[leader.slot()].last_index);
        // An overload should be noticed before it has built a long backlog.
        let is_early = self.stage() == Some(Stage::Loaded) && !self.has_lasted(GRACE_TIMEOUTS);
        self.poll_stage_after(if is_early { self.plan.timing.heartbeat } else { self.timeouts(1) });
    }

    fn skip_stage(&mut self, reason: &'static str) {
        self.passive_stages.undecided_reason = Some(reason);
        self.environment.clients.close();
        self.begin_write_stage(Stage::Recovered);
    }

    /// The deadline of the stage. Under load it moves with each new leader, which may have to replicate all that it
    /// inherited before it can commit.
    fn extend_deadline(&mut self) -> Nanos {
        let limit = self.stage_timeout(Stage::Loaded);
        let Some(recovery) = &mut self.recovery else { return 0 };
        if recovery.stage == Stage::Loaded {
            recovery.deadline = recovery.deadline.max(recovery.stage_start.time.saturating_add(limit));
        }
        recovery.deadline
    }

    /// How long the busiest node needs for its pending syncs, and for a sync after each event in its inbox.
    fn queued_work(&self) -> Nanos {
        let (environment, sync) = (&self.environment, self.environment.mean_sync());
        let work = nodes_in_mask(self.healthy_nodes() & self.live_nodes()).map(|node| {
            let process = &environment.processes[node.slot()];
            sync.saturating_mul(process.inbox.len() as u64)
                .saturating_add(process.disk.busy_for(environment.now))
        });
        work.max().unwrap_or(0)
    }

    fn has_too_many_events(&self) -> bool {
        self.environment.counters.events - self.passive_stages.events
            > self.passive_stages.events.max(MAX_EVENTS)
    }
}
