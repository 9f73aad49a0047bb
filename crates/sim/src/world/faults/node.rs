//! Faults of single nodes: what happens to a process, its disk and its clock.
//!
//! Other modules decide which fault happens, when, and for how long.

use crate::contract_types::{Leases, TimerId};
use crate::environment::Environment;
use crate::node::disk::DiskCondition;
use crate::node::process::{DeferredEffect, Input, TimerState};
use crate::queue::event::ScheduledEvent;
use crate::record::trace::{Detail, DiskState, RecordKind};
use crate::replica::{ElectionTimer, System};
use crate::world::World;
use crate::world::faults::nemesis::Wipe;
use whitewater_check::markers::Marker;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{CrashMode, ScriptedRequest};
use whitewater_scenario::predicate::Aspects;

impl<S: System> World<S> {
    /// Reconnects two nodes and notifies both, or schedules another attempt.
    pub(crate) fn reconnect(&mut self, a: NodeId, b: NodeId) {
        if self.environment.connect(a, b) {
            self.receive(a, Input::Connected(b));
            self.receive(b, Input::Connected(a));
        } else {
            self.environment.schedule(self.environment.timing.heartbeat, ScheduledEvent::Connect(a, b));
        }
    }

    /// Crashes a process. It loses its memory, and its disk may lose unsynced records.
    pub(crate) fn crash(&mut self, node: NodeId) {
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        if !process.up {
            return;
        }
        let unsynced = process.disk.unsynced();
        let survivors = match environment.crash_survival {
            CrashMode::Some => process.disk.draw_surviving_prefix(process.disk_key),
            CrashMode::Nothing => 0,
            CrashMode::All => unsynced,
            CrashMode::Any => process.disk.lose_random_records(process.disk_key),
        };
        // Survivors go first: the torn record is the first one after them.
        environment.make_durable(node, survivors);
        if environment.crash_survival == CrashMode::Some {
            environment.maybe_tear_write(node);
        }
        environment.processes[node.slot()].disk.discard_unsynced();
        // Read the role now, because discarding the volatile state resets the observation.
        let (at, observation) = (environment.at(node), environment.observations[node.slot()]);
        if observation.role == Role::Leader {
            environment.gauges.on_leader_crash(observation.term, environment.now);
        }
        if environment.checks_enabled {
            environment.checks.crashed(at);
        }
        if survivors < unsynced {
            environment.mark(Marker::WriteLost);
        }
        environment.digest.absorb(environment.now << 8 | u64::from(node.0), survivors as u64);
        let lost = (unsynced - survivors) as u64;
        environment.record(
            node,
            RecordKind::Crashed,
            Detail { a: survivors as u64, b: lost, ..Detail::default() },
        );
        environment.disconnect_all(node);
        self.discard_volatile_state(node);
    }

    /// Drops the remaining effects of a process.
    fn discard_deferred_effects(&mut self, node: NodeId) {
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        process.blocked = false;
        for effect in process.deferred_effects.drain() {
            // A deferred send already owns a message slot, which would otherwise leak.
            if let DeferredEffect::Send(slot) = effect {
                environment.messages.release(slot);
            }
        }
    }

    fn discard_volatile_state(&mut self, node: NodeId) {
        self.discard_deferred_effects(node);
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        for input in process.inbox.drain() {
            // A queued message still owns its slot, which would otherwise leak.
            if let Input::Message(slot) = input {
                environment.messages.release(slot);
            }
        }
        process.clear_volatile_state();
        environment.states.reset_node(node);
        environment.changed_aspects = Aspects::ALL;
        let log_entries = environment.observations[node.slot()].last_index;
        environment.stored_entries = environment.stored_entries.saturating_sub(log_entries);
        environment.observations[node.slot()] = Observation::default();
        self.replicas[node.slot()] = None;
    }

    /// Starts those of the nodes that are down. Also cancels the crashes that are planned for any of them.
    pub(crate) fn restart(&mut self, nodes: u64) {
        self.for_each_node(nodes, |world, node| {
            world.environment.processes[node.slot()].crash_after = None;
            if !world.environment.processes[node.slot()].up {
                // Some implementations resume leadership after a restart, and heard from no peer while down.
                world.step_down.on_resume(world.environment.at(node));
                world.start_node(node);
                world.drain_inbox(node);
            }
        });
    }

    /// Pauses a process.
    pub(crate) fn pause(&mut self, node: NodeId) {
        let process = &mut self.environment.processes[node.slot()];
        if process.up {
            process.paused = true;
            self.environment.record(node, RecordKind::Paused, Detail::default());
        }
    }

    /// Resumes those of `nodes` that are paused.
    pub(crate) fn resume(&mut self, nodes: u64) {
        self.for_each_node(nodes, |world, node| {
            let process = &mut world.environment.processes[node.slot()];
            if !std::mem::take(&mut process.paused) {
                return;
            }
            let sync_done = std::mem::take(&mut process.sync_done_while_paused);
            world.environment.record(node, RecordKind::Resumed, Detail::default());
            // A paused leader could not hear from its peers, so its step-down timeout starts again.
            world.step_down.on_resume(world.environment.at(node));
            if sync_done {
                // Finish the interrupted step before handling any queued event.
                world.unblock(node);
            } else {
                world.drain_inbox(node);
            }
        });
    }

    /// Fires a node's election timer now. Leaders and stopped nodes have none. A tick-based node also
    /// gets the event, although it measures its own election timeout.
    pub(crate) fn force_election_timeout(&mut self, node: NodeId) {
        if self.can_time_out(node) {
            let now = self.environment.now;
            // Move the deadline too, or the event would be discarded as stale.
            self.environment.processes[node.slot()].timer(TimerId::ELECTION).deadline = now;
            self.receive(node, Input::Timer(TimerId::ELECTION, now));
        } else if self.systems.for_node(node).election_timer() == ElectionTimer::Unforceable {
            self.environment.record_log(node, "`timeout` has no effect: the election timer is unforceable");
        }
    }

    /// Returns true if [`World::force_election_timeout`] has an effect on this node.
    pub(crate) fn can_time_out(&self, node: NodeId) -> bool {
        let is_leader = self.environment.observations[node.slot()].role == Role::Leader;
        let process = &self.environment.processes[node.slot()];
        let [election, interval] = &process.timers;
        let counts_ticks = interval.is_set() || process.custom_timers.iter().any(TimerState::is_set);
        match self.systems.for_node(node).election_timer() {
            // A tick-based system never sets the election timer, so any other running timer stands in for it.
            ElectionTimer::Simulated => election.is_set() || counts_ticks && !is_leader,
            ElectionTimer::Own => process.up && !is_leader,
            ElectionTimer::Unforceable => false,
        }
    }

    /// Fires a node's interval timer now, if it is set.
    pub(crate) fn force_heartbeat(&mut self, node: NodeId) {
        let now = self.environment.now;
        let [_, interval] = &mut self.environment.processes[node.slot()].timers;
        if interval.is_set() {
            interval.deadline = now;
            self.receive(node, Input::Timer(TimerId::INTERVAL, now));
        }
    }

    /// Sends a write to `node` from the client of `Act::Request`.
    pub(crate) fn send_scripted_write(&mut self, node: NodeId) {
        let environment = &mut self.environment;
        let operation = environment.clients.scripted_write(node, environment.now, &environment.keys);
        environment.invoke(&operation);
        self.watch.completions.record_sent(operation.request.command);
        // A request to a crashed node is lost, but stays in the history as unanswered.
        if environment.processes[node.slot()].up {
            self.log_request(node, operation.request.command);
            self.receive(node, Input::Request(operation.request));
        }
    }

    /// Sends a request to `node` from a client of `Act::Ask`.
    pub(crate) fn send_scripted_request(&mut self, node: NodeId, client: u32, request: ScriptedRequest) {
        let environment = &mut self.environment;
        let started =
            environment.clients.scripted_request(client, request, node, environment.now, &environment.keys);
        let Some(operation) = started else { return };
        match request {
            ScriptedRequest::Again => {
                // A retry belongs to an operation that is already in the history.
                environment.record_client(RecordKind::AskedAgain, node, operation.request.command)
            }
            ScriptedRequest::Get(_)
            | ScriptedRequest::Put(_)
            | ScriptedRequest::Append(_)
            | ScriptedRequest::CompareAndSet(_) => environment.invoke(&operation),
        }
        self.watch.completions.record_sent(operation.request.command);
        if environment.processes[node.slot()].up {
            self.log_request(node, operation.request.command);
            self.receive(node, Input::Request(operation.request));
        }
    }

    /// Tells a process that a write or a sync has failed. The remaining effects of its step do not happen, and the
    /// failure is the next event that it handles.
    pub(crate) fn deliver_disk_failure(&mut self, node: NodeId) {
        self.discard_deferred_effects(node);
        let process = &mut self.environment.processes[node.slot()];
        process.disk_failed = false;
        // The error comes before any queued event, as it would from a failed system call.
        process.inbox.push_front(Input::DiskFailed);
        self.drain_inbox(node);
    }

    /// Sets whether the disk of a node accepts writes and syncs.
    pub(crate) fn set_disk_condition(&mut self, node: NodeId, condition: DiskCondition) {
        let disk = &mut self.environment.processes[node.slot()].disk;
        if std::mem::replace(&mut disk.condition, condition) != condition {
            let state = match condition {
                DiskCondition::Healthy => DiskState::Works,
                DiskCondition::Full => DiskState::Full,
                DiskCondition::Failing => DiskState::Failing,
            };
            self.environment.record(node, RecordKind::Disk(state), Detail::default());
        }
    }

    pub(crate) fn stall_disk(&mut self, node: NodeId) {
        self.environment.processes[node.slot()].disk.stalled = true;
        self.environment.record(node, RecordKind::Disk(DiskState::Stalled), Detail::default());
    }

    /// Ends a disk stall. The delayed syncs complete in order.
    pub(crate) fn unstall_disk(&mut self, node: NodeId) {
        let process = &mut self.environment.processes[node.slot()];
        if !std::mem::take(&mut process.disk.stalled) {
            return;
        }
        let (stalled_syncs, incarnation) =
            (std::mem::take(&mut process.disk.stalled_syncs), process.incarnation);
        self.environment.record(node, RecordKind::Disk(DiskState::Works), Detail::default());
        for _ in 0..stalled_syncs {
            self.on_sync_done(node, incarnation);
        }
    }

    /// Damages synced records of a node. The node will not start again.
    pub(crate) fn corrupt_disk(&mut self, node: NodeId) {
        let disk = &mut self.environment.processes[node.slot()].disk;
        (disk.damaged, disk.ever_lost_data) = (true, true);
        self.environment.record(node, RecordKind::Disk(DiskState::Damaged), Detail::default());
    }

    /// Crashes a node and empties its disk. If it has left the cluster, it comes back as a new node.
    pub(crate) fn wipe(&mut self, node: NodeId) {
        let members = self.membership.committed.members().all_nodes() | self.current_members().all_nodes();
        let is_member = members & node.bit() != 0;
        self.crash(node);
        let environment = &mut self.environment;
        let disk = &mut environment.processes[node.slot()].disk;
        // Only the wipe of a member can excuse a later stall.
        if is_member {
            self.nemesis.wipes.push(Wipe {
                node,
                term: disk.hard_state().term,
                last_index: disk.last_index(),
            });
        }
        disk.wipe();
        environment.record(node, RecordKind::Disk(DiskState::Wiped), Detail::default());
        if environment.checks_enabled {
            let at = environment.at(node);
            environment.checks.wiped(at);
            if !is_member {
                environment.checks.replaced(node);
            }
        }
    }

    /// Sets the rate of a node's clock; `None` restores its own rate.
    pub(crate) fn set_clock_rate(&mut self, node: NodeId, rate: Option<u32>) {
        let environment = &mut self.environment;
        let rate = environment.processes[node.slot()].clock.set_rate(rate, environment.now);
        let min_timeout = environment.processes[node.slot()]
            .clock
            .to_virtual_duration(environment.timing.election_timeout_min);
        // The node's timeouts follow its own clock, so the checker's bound changes with the rate.
        environment.checks.set_min_election_timeout(node, min_timeout);
        // Timers that are already set keep the old rate, so the step-down deadline is unknown.
        self.step_down.untrack(node);
        environment.record(node, RecordKind::ClockRate, Detail { a: u64::from(rate), ..Detail::default() });
        self.check_lease_drift(false);
    }

    /// Jumps a node's clock forward. Its time-based guarantees then expire early, so the checks that
    /// depend on them are relaxed.
    pub(crate) fn set_clock_ahead(&mut self, node: NodeId, delta: Nanos) {
        let environment = &mut self.environment;
        let clock = &mut environment.processes[node.slot()].clock;
        clock.jump_forward(delta);
        let rate = clock.rate();
        environment.checks.set_min_election_timeout(node, 0);
        self.step_down.untrack(node);
        let detail = Detail { a: u64::from(rate), b: delta / 1_000_000, ..Detail::default() };
        environment.record(node, RecordKind::ClockRate, detail);
        // Leases rely on bounded clock drift (thesis §6.4.1), which a jump violates.
        if environment.leases != Leases::Off {
            environment.leases = Leases::Outrun;
        }
    }

    /// Marks leases as unsound if clock rates differ by more than `lease_drift`. Called when a node
    /// with leases starts, and when a clock rate changes.
    pub(crate) fn check_lease_drift(&mut self, has_leases: bool) {
        let rates = || self.environment.processes.iter().map(|process| u64::from(process.clock.rate()));
        let (slowest, fastest) = (rates().min().unwrap_or(1), rates().max().unwrap_or(1));
        let max_drift_percent = self.plan.system.options.get("lease_drift").copied().unwrap_or(0);
        let leases = &mut self.environment.leases;
        if has_leases || *leases != Leases::Off {
            let exceeds_bound = fastest * 100 > slowest * (100 + max_drift_percent);
            // `max` makes the state sticky: leases never count as sound again once the bound was exceeded.
            *leases = (*leases).max(if exceeds_bound { Leases::Outrun } else { Leases::Sound });
        }
    }
}

impl Environment {
    /// Randomly tears the first record that a crash loses.
    fn maybe_tear_write(&mut self, node: NodeId) {
        let process = &mut self.processes[node.slot()];
        let Some(torn) = process.disk.draw_torn_write(process.disk_key) else { return };
        let (readable, entry_count) =
            (torn.suffix.as_ref().map_or(0, |(_, entries)| entries.len()), torn.entry_count);
        self.mark(Marker::WriteTorn);
        self.record(
            node,
            RecordKind::Torn,
            Detail { a: readable as u64, b: entry_count as u64, ..Detail::default() },
        );
    }
}
