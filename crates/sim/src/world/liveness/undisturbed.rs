//! The first two stages of the settle phase, in which the simulator only watches.
//!
//! Stopping the clients, sending a write or crashing a node can each repair a stuck cluster. So the cluster must
//! first commit under the scenario's own load, and then catch up while it is idle.
//!
//! A stage is left early if its failure could have an innocent cause. The stages that follow then decide.

use crate::clients::Request;
use crate::queue::event::Scheduled;
use crate::replica::System;
use crate::text::nodes_of;
use crate::world::World;
use crate::world::liveness::exchanges::Topic;
use crate::world::liveness::settle::Stage;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, Nanos};

/// For how many maximum election timeouts the effects of the last faults may linger.
const GRACE: Nanos = 2;

/// After this many maximum election timeouts without a write, or without a message from the leader, the cluster
/// counts as idle, or the leader as hibernating.
const SILENCE: Nanos = 3;

/// For how many maximum election timeouts an idle cluster is given to elect a leader. One that hibernates does so
/// only after a request.
const IDLE_ELECTION: Nanos = 4;

/// A node is severely overloaded if it needs this many maximum election timeouts for the work that is queued.
const SEVERE_OVERLOAD: Nanos = 4;

/// The stage under load may have this many events, or as many as the run had before it.
const MAX_EVENTS: u64 = 200_000;

/// What is remembered between the polls of a stage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Undisturbed {
    next_poll: Nanos,
    /// The number of applied commands at the first poll. Those before it may have been in flight all along.
    commits: Option<u64>,
    /// The number of events before the stage.
    events: u64,
    /// How many writes reached a leader, or a cluster without one, and when the last one did.
    writes: u64,
    last_write: Nanos,
    /// Whether a node was found with a heartbeat interval or more of queued work.
    was_overloaded: bool,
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
        self.begin_stage(Stage::Loaded, None);
        self.poll_stage_after(self.plan.timing.heartbeat);
    }

    pub(super) fn begin_idle_stage(&mut self) {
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
            self.undisturbed.writes += 1;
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
        let (now, timeout) = (self.environment.now, self.plan.timing.election_timeout_max);
        let has_lasted = |timeouts: Nanos| now - settle.began.time >= timeout.saturating_mul(timeouts);
        let silent_since = now.saturating_sub(timeout.saturating_mul(SILENCE));
        self.undisturbed.commits.get_or_insert(self.environment.tally.commits);
        let is_late = now >= self.extend_deadline();
        if (is_late || has_lasted(GRACE)) && self.find_excuse().is_some() {
            self.skip_stage("a fault kept the cluster from recovering before the simulator's write");
        } else if settle.stage == Stage::Loaded {
            let queued = if is_late || has_lasted(GRACE) { self.queued_work() } else { 0 };
            self.undisturbed.was_overloaded |= queued >= self.plan.timing.heartbeat;
            // A mild overload may pass. A severe one only builds a backlog that the next stage must drain.
            let is_hopeless = queued >= timeout.saturating_mul(SEVERE_OVERLOAD) || self.has_too_many_events();
            if is_hopeless || is_late && self.undisturbed.was_overloaded {
                self.undisturbed.undecided =
                    Some("the cluster was overloaded, and committed nothing under load");
                self.begin_idle_stage();
            } else if self.undisturbed.last_write < silent_since || is_late && self.undisturbed.writes == 0 {
                self.begin_idle_stage();
            } else {
                self.continue_stage(is_late);
            }
        } else if let Some(leader) = self.leader() {
            if has_lasted(SILENCE)
                && !self.exchanges.any_after(silent_since, leader.bit(), self.live(), &Topic::OF_LEADER)
            {
                self.skip_stage("the idle leader fell silent before every node had caught up");
            } else {
                self.continue_stage(is_late);
            }
        } else if is_late || has_lasted(IDLE_ELECTION) {
            self.begin_write_stage(Stage::Recovered);
        } else {
            self.continue_stage(false);
        }
    }

    fn continue_stage(&mut self, is_late: bool) {
        if is_late {
            return self.fail_stage();
        }
        self.undisturbed.leader_log =
            self.leader().map_or(0, |leader| self.environment.looks[leader.slot()].last_index);
        self.poll_stage_after(self.plan.timing.election_timeout_max);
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
