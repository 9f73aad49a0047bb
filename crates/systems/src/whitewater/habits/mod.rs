//! Options that give the built-in Raft the timing of a production system. A scenario's `preset` sets them.
//!
//! Those that change the protocol are the node's (`whitewater_raft::features::Habits`). This module adds the driver's:
//! how it waits for the disk, how it runs the election timer, and what it does with a request that reaches a follower.

mod backend;
mod backoff;
mod election_timer;
mod forwarding;
mod options;
mod read_loop;
mod waiting;

pub(super) use options::{HABIT_NAMES, HabitOptions};
pub(super) use read_loop::BatchToken;

use crate::whitewater::{Server, Wire};
use backoff::Backoff;
use election_timer::ElectionTimer;
use forwarding::Forwarding;
use whitewater_check::types::{Command, Index, Nanos, NodeId};
use whitewater_raft::effects::Reason;
use whitewater_raft::types::Entry;
use whitewater_sim::contract_types::Timer;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, StartState};

/// With `blocking_sync`, fires once the node has handled the events that were waiting, so that one fsync covers them all.
const START_SYNC_TIMER: u8 = 0;
/// With `blocking_sync`, fires when that fsync has returned.
const END_SYNC_TIMER: u8 = 1;
/// Fires when a reply or a request's timeout is due.
const REQUEST_TIMER: u8 = 2;
/// With `tick_advance`, fires while a node that has just started waits for its peers.
const PEER_POLL_TIMER: u8 = 3;

/// The token of a background fsync that another one follows. No log is that long.
const EXTRA_SYNC_TOKEN: u64 = u64::MAX;

/// The driver's state for its habits.
#[derive(Debug)]
pub(super) struct Habits {
    options: HabitOptions,
    heartbeat: Nanos,
    election_timer: ElectionTimer,
    forwarding: Option<Forwarding>,
    pub(super) backoff: Option<Backoff>,
    /// When the blocking fsync in progress began, and the last index that it covers.
    blocking_sync: Option<(Nanos, Index)>,
    /// The time in which the process has counted no ticks, because it was blocked.
    lost_time: Nanos,
    /// Whether the node's clock must not lose time, because a lease relies on it.
    has_leases: bool,
}

impl Habits {
    /// Returns `None` if the driver has no habits.
    pub(super) fn new(
        options: HabitOptions,
        has_leases: bool,
        start_state: &StartState<'_>,
        effects: &mut Effects<'_, Server>,
    ) -> Option<Box<Self>> {
        options.concern_the_driver().then(|| {
            if let Some(transport) = options.transport() {
                effects.use_tcp(transport);
            }
            Box::new(Self {
                options,
                heartbeat: start_state.heartbeat,
                election_timer: ElectionTimer::new(&options, start_state, effects),
                forwarding: options.forward.then(|| Forwarding::new(&options, start_state)),
                backoff: options.replication_backoff.then(|| Backoff::new(start_state)),
                blocking_sync: None,
                lost_time: 0,
                has_leases,
            })
        })
    }

    #[inline(never)]
    pub(super) fn set_election_timer(&mut self, reason: Reason, effects: &mut Effects<'_, Server>) {
        self.election_timer.set(reason, effects);
    }

    #[inline(never)]
    pub(super) fn sync(&self, effects: &mut Effects<'_, Server>) {
        for _ in 0..self.options.fsyncs_per_write {
            effects.sync();
        }
    }

    #[inline(never)]
    pub(super) fn sync_async(&self, up_to: Index, effects: &mut Effects<'_, Server>) {
        if self.options.blocking_sync {
            return effects.set_timer(START_SYNC_TIMER, 0);
        }
        for _ in 1..self.options.fsyncs_per_write {
            effects.sync_async(EXTRA_SYNC_TOKEN);
        }
        effects.sync_async(up_to);
    }

    /// Returns true if the node that a client has asked replies to it, and not the leader.
    pub(super) fn forwards(&self) -> bool {
        self.forwarding.is_some()
    }

    #[inline(never)]
    pub(super) fn on_apply(
        &mut self,
        first_index: Index,
        entries: &[Entry<Command>],
        effects: &Effects<'_, Server>,
    ) {
        if let Some(forwarding) = &mut self.forwarding {
            forwarding.on_apply(first_index, entries, effects);
        }
    }
}

impl Server {
    fn habits(&mut self) -> &mut Habits {
        self.driver_state.habits.as_mut().expect("only a driver with habits gets here")
    }

    /// The time as the node counts it.
    pub(super) fn node_time(&self, effects: &Effects<'_, Self>) -> Nanos {
        effects.clock() - self.driver_state.habits.as_ref().map_or(0, |habits| habits.lost_time)
    }

    #[inline(never)]
    pub(super) fn handle_with_habits(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        // A blocking fsync that has failed has made nothing durable.
        if !matches!(event, Event::DiskFailed) {
            self.resume_after_sync(effects);
        }
        let role = self.node.role();
        match event {
            Event::Durable(EXTRA_SYNC_TOKEN) => {}
            Event::Timer(Timer::Election) => {
                if self.habits().election_timer.expire(role, effects) {
                    self.pass_to_node(event, effects);
                }
            }
            Event::Request { command, read_only } if self.habits().forwards() => {
                self.accept_request(command, read_only, effects)
            }
            Event::Message { from, message: &Wire { relayed: Some(relayed), .. } }
                if self.habits().forwards() =>
            {
                self.handle_relayed(from, relayed, effects)
            }
            Event::Timer(_)
            | Event::Message { .. }
            | Event::Request { .. }
            | Event::Durable(_)
            | Event::DiskFailed => self.pass_to_node(event, effects),
        }
        self.finish_step_with_habits(effects);
    }

    pub(super) fn handle_habit_timer(&mut self, timer_id: u8, effects: &mut Effects<'_, Self>) {
        self.resume_after_sync(effects);
        self.finish_step_with_habits(effects);
        if timer_id == PEER_POLL_TIMER {
            let members = &self.node.state().voters;
            let reachable_count = members.iter().filter(|node| effects.is_reachable(NodeId(node.0))).count();
            // etcd waits for two peers, unless it is the only member.
            let has_peers = reachable_count > 2 || members.len() == 1;
            self.habits().election_timer.advance_if(has_peers, effects);
        }
        // The fsync comes last, because the step's other effects would wait for it.
        if timer_id == START_SYNC_TIMER {
            let (last_index, role) = (self.node.log().last_index(), self.node.role());
            let habits = self.habits();
            habits.blocking_sync = Some((effects.clock(), last_index));
            habits.sync(effects);
            effects.set_timer(END_SYNC_TIMER, 0);
            habits.election_timer.restart_after_step(role, effects);
        }
    }

    /// Completes a blocking fsync. The first step after one runs at the moment when it returns.
    pub(super) fn resume_after_sync(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(habits) = &mut self.driver_state.habits else { return };
        let Some((started_at, last_index)) = habits.blocking_sync.take() else { return };
        if !habits.has_leases {
            // One tick waits for the blocked loop, and the later ones are dropped.
            habits.lost_time += (effects.clock() - started_at).saturating_sub(habits.heartbeat);
        }
        effects.stop_timer(END_SYNC_TIMER);
        self.pass_to_node(Event::Durable(last_index), effects);
    }

    fn pass_to_node(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        self.node.set_clock(self.node_time(effects));
        self.handle_event(event, effects);
    }

    pub(super) fn finish_step_with_habits(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(habits) = &self.driver_state.habits else { return };
        if habits.forwards() {
            self.serve_waiting_requests(effects);
        }
        let standing = (self.node.current_term(), self.node.role());
        self.habits().election_timer.finish_step(standing, effects);
    }
}
