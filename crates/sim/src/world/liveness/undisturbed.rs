//! The first two stages of the settle phase, in which the simulator only watches.
//!
//! Stopping the clients, sending a write or crashing a node can each repair a stuck cluster. So the cluster must
//! first commit under the scenario's own load, and then catch up while it is idle.
//!
//! A stage is left early if its failure could have an innocent cause. The stages that follow then decide.

use crate::clients::Request;
use crate::queue::event::Scheduled;
use crate::replica::System;
use crate::world::World;
use crate::world::liveness::exchanges::Topic;
use crate::world::liveness::settle::Settle;
use crate::world::liveness::stage::Stage;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, Nanos, Term};
use whitewater_scenario::text::nodes_of;

/// For how many maximum election timeouts the effects of the last faults may linger.
const GRACE: Nanos = 2;

/// After this many maximum election timeouts without a write, or without a message from the leader, the cluster
/// counts as idle, or the leader as hibernating.
const SILENCE: Nanos = 3;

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

/// What is remembered between the polls of a stage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Undisturbed {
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
    pub(super) undecided: Option<&'static str>,
}

impl<S: System> World<S> {
    /// Ends the wait for faults: the clients keep running, if there are any.
    pub(super) fn begin_loaded_stage(&mut self) {
        if self.plan.clients.is_empty() {
            return self.begin_idle_stage();
        }
        (self.undisturbed.events, self.undisturbed.last_write) =
            (self.environment.tally.events, self.environment.now);
        self.undisturbed.longest_log = self.longest_log();
        self.begin_stage(Stage::Loaded, None);
        self.poll_stage_after(self.plan.timing.heartbeat);
    }

    pub(super) fn begin_idle_stage(&mut self) {
        // Such a leader would handle thousands of stale replies at one instant, which looks like a message storm.
        if self.queued_work() > self.timeouts(LONG_QUEUE) {
            return self.skip_stage(TOO_BUSY);
        }
        self.environment.clients.close();
        self.begin_stage(Stage::Idle, None);
        self.poll_stage_after(self.plan.timing.election_timeout_max);
    }

    fn poll_stage_after(&mut self, delay: Nanos) {
        let left = self.settle.map_or(0, |settle| settle.deadline.saturating_sub(self.environment.now));
        let delay = delay.min(left).max(1);
        self.undisturbed.next_poll = self.environment.now.saturating_add(delay);
        self.environment.schedule(delay, Scheduled::End);
    }

    /// A request reaches a live node during the settle phase.
    #[cold]
    pub(crate) fn note_load(&mut self, request: Request) {
        // A client may keep asking the wrong node, which is no load on the leader.
        let counts =
            self.environment.looks[request.to.slot()].role == Role::Leader || self.leader().is_none();
        if counts && !request.read_only {
            self.undisturbed.has_writes = true;
            self.undisturbed.last_write = self.environment.now;
        }
    }

    /// Returns true if a command was committed under load.
    pub(super) fn has_committed_under_load(&self) -> bool {
        self.undisturbed.commits.is_some_and(|before| self.environment.tally.commits > before)
    }

    /// Returns true if the idle leader has committed all that it may, except for entries that it has just appended.
    pub(super) fn has_committed_while_idle(&self) -> bool {
        self.leader_and_term().is_some_and(|(leader, term)| {
            let look = &self.environment.looks[leader.slot()];
            look.commit_index >= look.last_index.min(self.undisturbed.leader_log)
                || self.lacks_own_entry(leader, term)
        })
    }

    /// Decides whether the stage continues, if a poll is due.
    pub(super) fn poll_stage(&mut self) {
        let Some(settle) = self.settle.filter(|_| self.environment.now >= self.undisturbed.next_poll) else {
            return;
        };
        self.undisturbed.commits.get_or_insert(self.environment.tally.commits);
        let is_late = self.environment.now >= self.extend_deadline();
        let is_calm = is_late || self.has_lasted(GRACE);
        if is_calm && self.find_excuse().is_some() {
            self.skip_stage("a fault kept the cluster from recovering before the simulator's write");
        } else if settle.stage == Stage::Loaded {
            self.poll_loaded_stage(is_calm, is_late);
        } else {
            self.poll_idle_stage(settle.began.time, is_late);
        }
    }

    fn poll_loaded_stage(&mut self, is_calm: bool, is_late: bool) {
        let queued = self.queued_work();
        let before = self.undisturbed.queued.replace(queued).unwrap_or(Nanos::MAX);
        self.undisturbed.was_overloaded |= is_calm && queued >= self.plan.timing.heartbeat;
        // A queue that a fault left behind drains. A long one that grows only adds to the work of the next stage.
        let is_hopeless = queued > before.max(self.timeouts(1)) || self.has_too_many_events();
        let has_no_load = self.environment.now - self.undisturbed.last_write > self.timeouts(SILENCE);
        if is_hopeless || is_late && self.undisturbed.was_overloaded {
            self.undisturbed.undecided = Some("the cluster was overloaded, and committed nothing under load");
            self.begin_idle_stage();
        } else if is_calm && self.catches_up_slowly() {
            self.undisturbed.undecided = Some("a quorum was too far behind to commit under load");
            self.begin_idle_stage();
        } else if is_calm && self.backlog_grows_too_fast() {
            self.undisturbed.undecided = Some("the load built a long backlog, and nothing was committed");
            self.begin_idle_stage();
        } else if has_no_load || is_late && !self.undisturbed.has_writes {
            self.replace_stage(Self::begin_idle_stage);
        } else {
            self.continue_stage(is_late);
        }
    }

    fn backlog_grows_too_fast(&self) -> bool {
        let (now, Some(settle)) = (self.environment.now, self.settle) else { return false };
        let growth = self.longest_log().saturating_sub(self.undisturbed.longest_log);
        let (elapsed, left) = (now - settle.began.time, settle.deadline.saturating_sub(now));
        growth >= MIN_GROWTH && growth.saturating_mul(left) > MAX_GROWTH.saturating_mul(elapsed)
    }

    /// Returns true if the followers that the next commit needs have gained entries since the last call, but too few.
    fn catches_up_slowly(&mut self) -> bool {
        let missing = self.missing_entries();
        let before = std::mem::replace(&mut self.undisturbed.missing, missing);
        missing.zip(before).is_some_and(|((term, left), (earlier_term, earlier))| {
            term == earlier_term && left < earlier && left / (earlier - left) > SLOW_CATCH_UP
        })
    }

    /// The leader's term, and how many entries its followers lack in all before the next one that it can commit.
    fn missing_entries(&self) -> Option<(Term, u64)> {
        let (leader, term) = self.leader_and_term()?;
        let (next, followers) = (self.next_to_commit(leader)?, self.commit_obstacle(leader).ok()?);
        let ends = nodes_of(followers).map(|node| self.environment.looks[node.slot()].last_index);
        Some((term, ends.map(|end| next.saturating_sub(end)).sum()))
    }

    fn poll_idle_stage(&mut self, began: Nanos, is_late: bool) {
        let live = self.live();
        let Some(leader) = self.leader() else {
            // A cluster that holds elections is not waiting for a request.
            let is_electing =
                self.exchanges.any_after(began, live, live, &[Topic::VoteRequest, Topic::PreVoteRequest]);
            return match is_late && !is_electing || !is_late && self.has_lasted(IDLE_ELECTION) {
                true => self.replace_stage(|world| world.begin_write_stage(Stage::Recovered)),
                false => self.continue_stage(is_late),
            };
        };
        let recently = self.environment.now.saturating_sub(self.timeouts(SILENCE));
        if self.has_lasted(SILENCE)
            && !self.exchanges.any_after(recently, leader.bit(), live, &Topic::OF_LEADER)
        {
            // A leader that is working through its queue is not hibernating.
            self.skip_stage(if self.queued_work() > 0 { TOO_BUSY } else { SILENT_LEADER });
        } else {
            self.continue_stage(is_late);
        }
    }

    fn timeouts(&self, count: Nanos) -> Nanos {
        self.plan.timing.election_timeout_max.saturating_mul(count)
    }

    fn has_lasted(&self, timeouts: Nanos) -> bool {
        self.settle.is_some_and(|settle| self.environment.now - settle.began.time >= self.timeouts(timeouts))
    }

    /// Begins the next stage in place of one that did not apply. The time so far counts, so that a cluster gets no
    /// longer to recover, but half of the limit always remains for what the next stage adds.
    fn replace_stage(&mut self, begin_next: impl FnOnce(&mut Self)) {
        let Some(Settle { began, .. }) = self.settle else { return };
        begin_next(self);
        let (now, Some(settle)) = (self.environment.now, &mut self.settle) else { return };
        let limit = settle.deadline - now;
        let left = limit.saturating_sub(now - began.time).max(limit / 2);
        (settle.began, settle.deadline) = (began, now + left);
        self.environment.schedule(left, Scheduled::End);
    }

    fn continue_stage(&mut self, is_late: bool) {
        if is_late {
            return self.fail_stage();
        }
        self.undisturbed.leader_log =
            self.leader().map_or(0, |leader| self.environment.looks[leader.slot()].last_index);
        // An overload should be noticed before it has built a long backlog.
        let is_early = self.stage() == Some(Stage::Loaded) && !self.has_lasted(GRACE);
        self.poll_stage_after(if is_early { self.plan.timing.heartbeat } else { self.timeouts(1) });
    }

    fn skip_stage(&mut self, reason: &'static str) {
        self.undisturbed.undecided = Some(reason);
        self.environment.clients.close();
        self.begin_write_stage(Stage::Recovered);
    }

    /// The deadline of the stage. Under load it moves with each new leader, which may have to replicate all that it
    /// inherited before it can commit.
    fn extend_deadline(&mut self) -> Nanos {
        let limit = self.limit_of(Stage::Loaded);
        let Some(settle) = &mut self.settle else { return 0 };
        if settle.stage == Stage::Loaded {
            settle.deadline = settle.deadline.max(settle.began.time.saturating_add(limit));
        }
        settle.deadline
    }

    /// How long the busiest node needs for its pending syncs, and for a sync after each event in its inbox.
    fn queued_work(&self) -> Nanos {
        let (environment, sync) = (&self.environment, self.environment.mean_sync());
        let work = nodes_of(self.healthy() & self.live()).map(|node| {
            let process = &environment.processes[node.slot()];
            sync.saturating_mul(process.inbox.len() as u64)
                .saturating_add(process.disk.busy_for(environment.now))
        });
        work.max().unwrap_or(0)
    }

    fn has_too_many_events(&self) -> bool {
        self.environment.tally.events - self.undisturbed.events > self.undisturbed.events.max(MAX_EVENTS)
    }
}
