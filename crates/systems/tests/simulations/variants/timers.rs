//! The election timer in its variants, and the sleep of an idle cluster.

use super::catalog::Variant;
use super::node::{Node, NodeEffects};
use whitewater_check::types::Nanos;
use whitewater_scenario::draws::{mix, uniform_between};
use whitewater_sim::contract_types::Timer;

pub(super) const BACKGROUND_WORK: u8 = 0;
pub(super) const OWN_ELECTION: u8 = 1;
pub(super) const RESEND_VOTE_REQUESTS: u8 = 2;
pub(super) const FETCH: u8 = 3;
pub(super) const TAKEOVER: u8 = 4;

#[derive(Debug, Default)]
pub(super) struct Timers {
    luck: u64,
    /// When the election timer expires, if it runs. Only a node with its own timer knows the time.
    deadline: Option<Nanos>,
    /// The election timeouts since the node last heard from a leader.
    pub(super) timeout_count: u32,
    pub(super) is_asleep: bool,
    pub(super) plans_takeover: bool,
    /// A node yields once, because a standing fault may keep the preferred one from leading.
    pub(super) has_yielded: bool,
}

impl Timers {
    pub(super) fn new(luck: u64) -> Self {
        Self { luck, ..Self::default() }
    }
}

impl Node {
    pub(super) fn reset_election_timer(&mut self, io: &mut NodeEffects<'_>) {
        let (min, max) = self.election_timeout;
        let timeout = uniform_between(mix(self.timers.luck, io.step().into()), min, max);
        let was_running = self.timers.deadline.replace(io.clock() + timeout).is_some();
        self.timers.is_asleep = false;
        if !self.uses(Variant::OwnTimer) {
            io.set_election_timer();
        } else if !was_running {
            io.set_timer(OWN_ELECTION, min);
        }
    }

    pub(super) fn stop_election_timer(&mut self, io: &mut NodeEffects<'_>) {
        self.timers.deadline = None;
        io.cancel_timer(Timer::Election);
        io.stop_timer(OWN_ELECTION);
    }

    pub(super) fn on_own_election_timer(&mut self, io: &mut NodeEffects<'_>) {
        let Some(deadline) = self.timers.deadline else { return };
        match deadline.saturating_sub(io.clock()) {
            0 => {
                self.timers.deadline = None;
                self.on_election_timeout(io);
            }
            // No deadline that is set meanwhile can be sooner than the min timeout.
            time_left => io.set_timer(OWN_ELECTION, time_left.clamp(1_000, self.election_timeout.0)),
        }
    }

    pub(super) fn on_leader_contact(&mut self, io: &mut NodeEffects<'_>) {
        self.timers.timeout_count = 0;
        if self.timers.deadline.is_none() || !self.uses(Variant::SampledTimer) {
            self.reset_election_timer(io);
        }
    }

    pub(super) fn fall_asleep(&mut self, io: &mut NodeEffects<'_>) {
        self.stop_election_timer(io);
        io.stop_timer(FETCH);
        io.cancel_timer(Timer::Interval);
        self.timers.is_asleep = true;
    }

    pub(super) fn wake(&mut self, io: &mut NodeEffects<'_>) {
        if !std::mem::take(&mut self.timers.is_asleep) {
            return;
        }
        if self.is_leader() {
            self.leader_state.last_quorum_check = io.clock();
            io.set_interval_timer(self.heartbeat_interval);
            self.broadcast_heartbeat(io);
        } else {
            self.reset_election_timer(io);
        }
    }
}
