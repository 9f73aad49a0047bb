//! Faults that affect a single node: crashes, pauses, disk faults and clock faults.
//!
//! Other modules decide which fault happens, when, and for how long.

use crate::action_reports::InboxObstacle;
use crate::active_faults::NodeFault;
use crate::contract_types::{LeaseStatus, TimerId};
use crate::environment::Environment;
use crate::environment::watched_messages::intercept_request;
use crate::node::disk::DiskCondition;
use crate::node::process::{DeferredEffect, InboxEvent, Shutdown, TimerState};
use crate::queue::event::ScheduledEvent;
use crate::record::periods::{FaultEffect, FaultKey};
use crate::record::trace::{DiskState, RecordDetail, RecordKind};
use crate::replica::{Ability, ElectionTimer, System, lacks_persistence};
use crate::view::faults::DiskWipe;
use crate::world::World;
use crate::world::faults::lifetime;
use whitewater_check::facts::SimulatorFacts;
use whitewater_check::markers::{Marker, RareEvent};
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{CrashMode, ScriptedRequest};
use whitewater_scenario::predicate::StateDependencies;

impl<S: System> World<S> {
    /// Re-establishes the connection between two nodes and notifies both. If the nodes cannot connect
    /// yet, schedules another attempt.
    pub(crate) fn reconnect(&mut self, a: NodeId, b: NodeId) {
        if self.environment.try_reconnect(a, b) {
            self.receive(a, InboxEvent::Connected(b));
            self.receive(b, InboxEvent::Connected(a));
        } else {
            self.environment.schedule(self.environment.timing.heartbeat, ScheduledEvent::Reconnect(a, b));
        }
    }

    /// Crashes a node. The node loses its memory, and its disk may lose unsynced records.
    pub(crate) fn crash(&mut self, node: NodeId) {
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        if !process.is_up {
            return;
        }
        if lacks_persistence::<S>() && !process.is_halting {
            self.faults.gone_nodes |= node.bit();
        }
        if process.effects_until_crash.is_some()
            && let Some(planned_crash) = self.faults.on_node(NodeFault::Down, node).next()
        {
            planned_crash.report_effect(&mut environment.action_reports);
        }
        let unsynced_count = process.disk.unsynced_record_count();
        let is_inside_step = process.is_blocked_on_sync || process.effects_until_crash == Some(0);
        // Neither a node that stops itself nor a crash of the recovery check is a fault of the scenario.
        // A `stop` or a `kill` has been noted as such.
        let has_exited = process.shutdown == Shutdown::Exited;
        if !has_exited {
            process.shutdown = Shutdown::None;
        }
        if !process.is_halting && !has_exited {
            if self.recovery.is_none() {
                environment.note_fault(FaultKey::Crash(node), node.bit(), FaultEffect::Crash);
            } else {
                environment.action_reports.recovery_crashes += 1;
            }
        }
        environment.note_fault_end(FaultKey::Pause(node));
        let surviving_count = if has_exited {
            // The operating system writes what the process has left behind.
            environment.make_durable(node, unsynced_count);
            unsynced_count
        } else {
            environment.persist_crash_survivors(node)
        };
        environment.processes[node.slot()].disk.discard_unsynced();
        self.check_unfinished_step(node);
        let environment = &mut self.environment;
        let at = environment.current_step_of(node);
        environment.metrics.on_crash(node, environment.now);
        if environment.checks_enabled {
            environment.checks.on_crash(at);
            if is_inside_step {
                environment.checks.on_rare_event(node, RareEvent::CrashInsideStep);
            }
        }
        if surviving_count < unsynced_count {
            environment.count_coverage_marker(Marker::WriteLost);
        }
        environment.digest.add_words(environment.now << 8 | u64::from(node.0), surviving_count as u64);
        let lost_count = (unsynced_count - surviving_count) as u64;
        environment.trace_node_event(
            node,
            RecordKind::Crashed,
            RecordDetail { a: surviving_count as u64, b: lost_count, ..RecordDetail::default() },
        );
        environment.disconnect_all(node);
        environment.discard_queues_of(node);
        self.discard_volatile_state(node);
        if self.faults.ends_together {
            lifetime::free(self, NodeFault::Pause, node.bit());
        }
    }

    /// Discards the effects that a node has queued behind a blocking sync.
    fn discard_deferred_effects(&mut self, node: NodeId) {
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        process.is_blocked_on_sync = false;
        if environment.capacity.is_modelled {
            environment.capacity.hosts[node.slot()].abort_step();
        }
        for effect in process.deferred_effects.drain() {
            // A deferred send has already reserved a slot in the message pool. Free the slot to avoid a leak.
            if let DeferredEffect::Send(message_slot) = effect {
                environment.messages.release(message_slot);
            }
        }
    }

    fn discard_volatile_state(&mut self, node: NodeId) {
        self.discard_deferred_effects(node);
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        for input in process.inbox.drain() {
            // A message in the inbox still occupies a slot in the message pool. Free the slot to avoid a leak.
            if let InboxEvent::Message(message_slot) = input {
                environment.messages.release(message_slot);
            }
        }
        process.clear_volatile_state();
        environment.action_reports.abandon_inbox_waits(node);
        environment.state_machines.reset_node(node);
        environment.changed_condition_inputs = StateDependencies::ALL;
        let log_entry_count = environment.observations[node.slot()].last_index;
        environment.stored_entry_count = environment.stored_entry_count.saturating_sub(log_entry_count);
        environment.observations[node.slot()] = Observation::default();
        self.replicas[node.slot()] = None;
    }

    /// Starts each node in the bitmask `nodes` that is down, and cancels any crash that is planned for
    /// a node in `nodes`.
    pub(crate) fn restart(&mut self, nodes: u64) {
        self.for_each_node(nodes, |world, node| {
            world.environment.processes[node.slot()].effects_until_crash = None;
            if world.environment.processes[node.slot()].shutdown == Shutdown::Stopping {
                world.exit(node);
            }
            if !world.environment.processes[node.slot()].is_up && !lacks_persistence::<S>() {
                // Some implementations remain leader across a restart. Such a leader could not hear from its
                // peers while it was down, so restart its CheckQuorum timeout.
                world.monitors.step_down.on_resume(world.environment.current_step_of(node));
                world.environment.discard_queues_of(node);
                world.environment.note_fault_end(FaultKey::Crash(node));
                lifetime::report_faults_at_start(world, node);
                world.start_node(node);
                // A pause that outlasts the crash applies to the new process.
                lifetime::update_nodes(world, NodeFault::Pause, node.bit());
                world.drain_inbox(node);
            }
        });
    }

    /// Pauses a process.
    pub(crate) fn pause(&mut self, node: NodeId) {
        let process = &mut self.environment.processes[node.slot()];
        if process.is_up && !process.is_paused {
            process.is_paused = true;
            self.environment.note_fault(FaultKey::Pause(node), node.bit(), FaultEffect::Pause);
            self.environment.metrics.on_pause(node, self.environment.now);
            self.environment.trace_node_event(node, RecordKind::Paused, RecordDetail::default());
        }
    }

    /// Resumes each node in the bitmask `nodes` that is paused.
    pub(crate) fn resume(&mut self, nodes: u64) {
        self.for_each_node(nodes, |world, node| {
            let process = &mut world.environment.processes[node.slot()];
            if !std::mem::take(&mut process.is_paused) {
                return;
            }
            let sync_completed = std::mem::take(&mut process.sync_done_while_paused);
            process.last_wait_ended_at = world.environment.now;
            world.environment.checks.on_wake_up(node);
            world.environment.note_fault_end(FaultKey::Pause(node));
            world.environment.metrics.on_resume(node);
            world.environment.action_reports.end_inbox_waits(node, InboxObstacle::Pause);
            world.environment.trace_node_event(node, RecordKind::Resumed, RecordDetail::default());
            // A paused leader could not hear from its peers, so its step-down timeout starts again.
            world.monitors.step_down.on_resume(world.environment.current_step_of(node));
            if sync_completed {
                // Finish the interrupted step before handling any queued event.
                world.resume_after_sync(node);
            } else {
                world.drain_inbox(node);
            }
        });
    }

    /// Fires a node's election timer immediately. Leaders and stopped nodes have no election timer. A
    /// tick-based node also gets the event, although it measures its own election timeout.
    pub(crate) fn force_election_timeout(&mut self, node: NodeId) {
        if self.can_force_election_timeout(node) {
            let now = self.environment.now;
            self.environment.checks.on_forced_timeout(node);
            // Set the timer's deadline to now, or the timer event would be discarded as stale.
            self.environment.processes[node.slot()].timer_state_mut(TimerId::ELECTION).deadline = now;
            self.receive(node, InboxEvent::Timer(TimerId::ELECTION, now));
        } else if self.systems.for_node(node).election_timer() == ElectionTimer::Unforceable {
            self.environment
                .record_node_log_line(node, "`timeout` has no effect: the election timer is unforceable");
        }
    }

    /// Returns true if [`World::force_election_timeout`] has an effect on this node.
    pub(crate) fn can_force_election_timeout(&self, node: NodeId) -> bool {
        let is_leader = self.environment.observations[node.slot()].role == Role::Leader;
        let process = &self.environment.processes[node.slot()];
        let [election_timer, interval_timer] = &process.builtin_timers;
        let has_other_timer_set =
            interval_timer.is_set() || process.custom_timers.iter().any(TimerState::is_set);
        match self.systems.for_node(node).election_timer() {
            // A tick-based system never sets the election timer. Assume that a non-leader with any other
            // running timer counts ticks toward an election.
            ElectionTimer::Simulated => election_timer.is_set() || has_other_timer_set && !is_leader,
            ElectionTimer::Own => process.is_up && !is_leader,
            ElectionTimer::Unforceable => false,
        }
    }

    /// Fires a node's interval timer now. Returns false if it is not set.
    pub(crate) fn force_heartbeat(&mut self, node: NodeId) -> bool {
        let now = self.environment.now;
        let [_, interval_timer] = &mut self.environment.processes[node.slot()].builtin_timers;
        let is_set = interval_timer.is_set();
        if is_set {
            interval_timer.deadline = now;
            self.receive(node, InboxEvent::Timer(TimerId::INTERVAL, now));
        }
        is_set
    }

    /// Sends a write to `node` for a scenario's `Action::Request`.
    pub(crate) fn send_scripted_write(&mut self, node: NodeId) {
        let environment = &mut self.environment;
        let operation =
            environment.clients.start_scripted_write(node, environment.now, &mut environment.keys);
        environment.record_invocation(&operation);
        self.expectation_watcher.completions.record_command_sent(operation.request.command);
        // A request to a crashed node is lost, but stays in the history as unanswered.
        if !intercept_request(environment, operation.request, Some(0))
            && environment.processes[node.slot()].is_up
        {
            self.log_client_request(node, operation.request.command);
            self.receive(node, InboxEvent::Request(operation.request));
        }
    }

    /// Sends a request to `node` from a numbered client, for a scenario's `Action::Ask`. Returns false if
    /// there is no request to repeat.
    pub(crate) fn send_scripted_request(
        &mut self,
        node: NodeId,
        client: u32,
        request: ScriptedRequest,
    ) -> bool {
        let environment = &mut self.environment;
        let new_operation = environment.clients.start_scripted_request(
            client,
            request,
            node,
            environment.now,
            &mut environment.keys,
        );
        let Some(operation) = new_operation else { return false };
        match request {
            ScriptedRequest::Again => {
                // Trace the retry, but do not add it to the client history, which has the original operation.
                environment.trace_client_event(RecordKind::AskedAgain, node, operation.request.command)
            }
            ScriptedRequest::Get(_)
            | ScriptedRequest::Put(_)
            | ScriptedRequest::Append(_)
            | ScriptedRequest::CompareAndSet(_) => environment.record_invocation(&operation),
        }
        self.expectation_watcher.completions.record_command_sent(operation.request.command);
        if !intercept_request(environment, operation.request, Some(0))
            && environment.processes[node.slot()].is_up
        {
            self.log_client_request(node, operation.request.command);
            self.receive(node, InboxEvent::Request(operation.request));
        }
        true
    }

    /// Reports a failed write or sync to a node. The remaining effects of the current step are
    /// discarded, and the disk failure is the next event that the node handles.
    pub(crate) fn deliver_disk_failure(&mut self, node: NodeId) {
        self.discard_deferred_effects(node);
        self.environment.lost_state.nodes_with_disk_errors |= node.bit();
        let process = &mut self.environment.processes[node.slot()];
        process.disk_failed_in_step = false;
        // Deliver the error before any queued event, as a failed system call would.
        process.inbox.push_front(InboxEvent::DiskFailed);
        self.drain_inbox(node);
    }

    /// Sets whether the disk of a node accepts writes and syncs.
    pub(crate) fn set_disk_condition(&mut self, node: NodeId, condition: DiskCondition) {
        let disk = &mut self.environment.processes[node.slot()].disk;
        if std::mem::replace(&mut disk.condition, condition) != condition {
            let disk_state = match condition {
                DiskCondition::Healthy => DiskState::Works,
                DiskCondition::Full => DiskState::Full,
                DiskCondition::Failing => DiskState::Failing,
            };
            let key = FaultKey::DiskErrors(node);
            if condition == DiskCondition::Healthy {
                self.environment.note_fault_end(key);
            } else {
                self.environment.note_fault(key, node.bit(), FaultEffect::Disk(disk_state));
            }
            self.environment.trace_disk_state(node, disk_state);
        }
    }

    pub(crate) fn stall_disk(&mut self, node: NodeId) {
        if std::mem::replace(&mut self.environment.processes[node.slot()].disk.is_stalled, true) {
            return;
        }
        self.environment.note_fault(
            FaultKey::DiskStall(node),
            node.bit(),
            FaultEffect::Disk(DiskState::Stalled),
        );
        self.environment.trace_node_event(
            node,
            RecordKind::Disk(DiskState::Stalled),
            RecordDetail::default(),
        );
    }

    /// Ends a disk stall. The delayed syncs complete in order.
    pub(crate) fn unstall_disk(&mut self, node: NodeId) {
        let process = &mut self.environment.processes[node.slot()];
        if !std::mem::take(&mut process.disk.is_stalled) {
            return;
        }
        let (stalled_syncs, incarnation) =
            (std::mem::take(&mut process.disk.stalled_sync_count), process.incarnation);
        self.environment.note_fault_end(FaultKey::DiskStall(node));
        self.environment.action_reports.end_inbox_waits(node, InboxObstacle::StalledDisk);
        self.environment.trace_disk_state(node, DiskState::Works);
        self.environment.checks.on_wake_up(node);
        for _ in 0..stalled_syncs {
            self.on_sync_done(node, incarnation);
        }
    }

    /// Corrupts the synced records on a node's disk. The node cannot start from that disk again.
    /// Returns false if they were corrupt already.
    pub(crate) fn corrupt_disk(&mut self, node: NodeId) -> bool {
        let disk = &mut self.environment.processes[node.slot()].disk;
        if disk.is_corrupted {
            return false;
        }
        (disk.is_corrupted, disk.ever_lost_data) = (true, true);
        self.environment.note_instant_fault(node.bit(), FaultEffect::Disk(DiskState::Damaged));
        self.environment.trace_node_event(
            node,
            RecordKind::Disk(DiskState::Damaged),
            RecordDetail::default(),
        );
        true
    }

    /// Crashes a node and erases its disk. A node that has left the cluster restarts as a new node.
    pub(crate) fn wipe_disk(&mut self, node: NodeId) {
        let member_nodes = self.membership.committed_configs.members().all_nodes()
            | self.view().current_members().all_nodes();
        let is_member = member_nodes & node.bit() != 0;
        self.crash(node);
        let is_detected = self.systems.nodes_with(Ability::DetectsEmptyDisk) & node.bit() != 0;
        self.track_wipe(node, is_detected);
        let environment = &mut self.environment;
        let disk = &mut environment.processes[node.slot()].disk;
        // Record the wipe only for a cluster member, because only then can it explain a later stall. A node
        // that detects the wipe counts as down instead, and must catch up once it has been replaced.
        if is_member && !is_detected {
            self.nemesis.disk_wipes.push(DiskWipe {
                node,
                term: disk.hard_state().term,
                last_index: disk.last_index(),
                is_restore: false,
            });
        }
        disk.wipe();
        environment.note_instant_fault(node.bit(), FaultEffect::Disk(DiskState::Wiped));
        environment.trace_node_event(node, RecordKind::Disk(DiskState::Wiped), RecordDetail::default());
        if environment.checks_enabled {
            let at = environment.current_step_of(node);
            environment.checks.on_wipe(at);
            if !is_member {
                environment.checks.on_node_replaced(node);
            }
        }
    }

    /// Sets the rate of a node's clock. `None` restores the node's original rate.
    pub(crate) fn set_clock_rate(&mut self, node: NodeId, clock_rate: Option<u32>) {
        let environment = &mut self.environment;
        match clock_rate {
            Some(rate) if environment.processes[node.slot()].clock.has_only_rate(rate) => {}
            Some(rate) => environment.note_fault(FaultKey::Drift(node), node.bit(), FaultEffect::Drift(rate)),
            None => environment.note_fault_end(FaultKey::Drift(node)),
        }
        let clock_rate = environment.processes[node.slot()].clock.set_rate(clock_rate, environment.now);
        let min_timeout = environment.processes[node.slot()]
            .clock
            .to_virtual_duration(environment.timing.election_timeout_min);
        // The node measures timeouts on its own clock, so update the checker's minimum election timeout.
        environment.checks.set_min_election_timeout(node, min_timeout);
        // Running timers keep the old clock rate, so a leader's CheckQuorum deadline can no longer be
        // computed. Stop checking that deadline.
        self.monitors.step_down.stop_tracking(node);
        environment.trace_node_event(
            node,
            RecordKind::ClockRate,
            RecordDetail { a: u64::from(clock_rate), ..RecordDetail::default() },
        );
        self.check_lease_drift(false);
    }

    /// Jumps a node's clock forward. The node's timeouts and leases then expire early, so the checks
    /// that rely on their duration are relaxed.
    pub(crate) fn jump_clock_forward(&mut self, node: NodeId, jump_duration: Nanos) {
        let environment = &mut self.environment;
        let clock = &mut environment.processes[node.slot()].clock;
        clock.jump_forward(jump_duration);
        let clock_rate = clock.rate_ppm();
        environment.note_instant_fault(node.bit(), FaultEffect::Jump(jump_duration));
        environment.checks.set_min_election_timeout(node, 0);
        self.monitors.step_down.stop_tracking(node);
        let detail = RecordDetail {
            a: u64::from(clock_rate),
            b: jump_duration / 1_000_000,
            ..RecordDetail::default()
        };
        environment.trace_node_event(node, RecordKind::ClockRate, detail);
        // Leases rely on bounded clock drift (thesis §6.4.1), which a jump violates.
        if environment.lease_status != LeaseStatus::Off {
            environment.lease_status = LeaseStatus::Outrun;
        }
    }

    /// Stops treating stale lease reads as bugs if clock rates differ by more than `lease_drift`. Called
    /// when a node with leases starts, and when a clock rate changes.
    pub(crate) fn check_lease_drift(&mut self, uses_lease_reads: bool) {
        let clock_rates =
            || self.environment.processes.iter().map(|process| u64::from(process.clock.rate_ppm()));
        let (slowest_rate, fastest_rate) =
            (clock_rates().min().unwrap_or(1), clock_rates().max().unwrap_or(1));
        let max_drift_percent = self.plan.system.options.get("lease_drift").copied().unwrap_or(0);
        let lease_status = &mut self.environment.lease_status;
        if uses_lease_reads || *lease_status != LeaseStatus::Off {
            let exceeds_max_drift = fastest_rate * 100 > slowest_rate * (100 + max_drift_percent);
            // Take the maximum, so that leases stay unsound once the drift bound has been exceeded.
            *lease_status =
                (*lease_status).max(if exceeds_max_drift { LeaseStatus::Outrun } else { LeaseStatus::Sound });
        }
    }
}

impl Environment {
    /// Traces a change of a disk. `Works` reads as the end of all its faults, so one that continues is traced again.
    fn trace_disk_state(&mut self, node: NodeId, state: DiskState) {
        let disk = &self.processes[node.slot()].disk;
        let continuing = match disk.condition {
            _ if state != DiskState::Works => None,
            DiskCondition::Healthy => disk.is_stalled.then_some(DiskState::Stalled),
            DiskCondition::Full => Some(DiskState::Full),
            DiskCondition::Failing => Some(DiskState::Failing),
        };
        for state in [state].into_iter().chain(continuing) {
            self.trace_node_event(node, RecordKind::Disk(state), RecordDetail::default());
        }
    }

    /// Makes durable what survives a crash of `node`. Returns the number of records that survive whole.
    fn persist_crash_survivors(&mut self, node: NodeId) -> usize {
        let process = &mut self.processes[node.slot()];
        let rng_key = process.disk_rng_key;
        let surviving_count = match self.crash_mode {
            CrashMode::Some => process.disk.draw_surviving_record_count(rng_key),
            CrashMode::Nothing => 0,
            CrashMode::All => process.disk.unsynced_record_count(),
            // Stop at the first lost record, because its part decides which later records leave a gap.
            CrashMode::Any if self.has_partial_writes => process.disk.count_survivors_in_order(rng_key),
            CrashMode::Any => process.disk.drop_random_unsynced(rng_key),
        };
        // Persist the surviving records first, because only the record that follows them can be partial or
        // torn.
        self.make_durable(node, surviving_count);
        let is_partial = self.has_partial_writes && self.maybe_inject_partial_write(node);
        match self.crash_mode {
            CrashMode::Some if !is_partial => self.maybe_inject_torn_write(node),
            CrashMode::Any if self.has_partial_writes => {
                let (disk, persisted_count) =
                    (&mut self.processes[node.slot()].disk, surviving_count + usize::from(is_partial));
                let later_count = disk.drop_random_unsynced_after(rng_key, persisted_count);
                self.make_durable(node, later_count);
                return surviving_count + later_count;
            }
            CrashMode::Some | CrashMode::Nothing | CrashMode::All | CrashMode::Any => {}
        }
        surviving_count
    }

    /// Decides at random whether a crash leaves part of the first lost record. If so, makes that part
    /// durable, like a record of its own, and returns true.
    fn maybe_inject_partial_write(&mut self, node: NodeId) -> bool {
        let process = &mut self.processes[node.slot()];
        let Some(part) = process.disk.draw_partial_write(process.disk_rng_key, process.incarnation) else {
            return false;
        };
        self.make_durable(node, 1);
        self.digest.add_words(u64::from(part.position) << 8 | u64::from(node.0), part.last_step as u64);
        self.trace_node_event(node, RecordKind::Torn, part.encode());
        true
    }

    /// Decides at random whether a crash leaves the first lost record partially written (a torn write).
    fn maybe_inject_torn_write(&mut self, node: NodeId) {
        let process = &mut self.processes[node.slot()];
        let Some(torn_write) = process.disk.draw_torn_write(process.disk_rng_key) else { return };
        let (readable_entry_count, entry_count) =
            (torn_write.suffix.as_ref().map_or(0, |(_, entries)| entries.len()), torn_write.entry_count);
        self.count_coverage_marker(Marker::WriteTorn);
        self.trace_node_event(
            node,
            RecordKind::Torn,
            RecordDetail { a: readable_entry_count as u64, b: entry_count as u64, ..RecordDetail::default() },
        );
    }
}
