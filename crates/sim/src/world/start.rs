//! Starts the cluster, and starts or restarts a node from the contents of its disk.

use crate::node::disk::TornWrite;
use crate::node::process::Shutdown;
use crate::queue::event::ScheduledEvent;
use crate::record::decoded::encode_release;
use crate::record::trace::{RecordDetail, RecordKind};
use crate::replica::effects::Effects;
use crate::replica::{Ability, StartState, System};
use crate::view::Declarations;
use crate::world::World;
use whitewater_check::facts::SimulatorFacts;
use whitewater_check::observe::Observe;
use whitewater_check::types::NodeId;
use whitewater_scenario::draws::KeyPurpose;
use whitewater_scenario::plan::InitialState;
use whitewater_scenario::predicate::StateDependencies;

impl<S: System> World<S> {
    /// Starts every node, and schedules the plan's timeline actions, random faults and client requests.
    pub(crate) fn start(&mut self) {
        self.write_initial_states();
        // Mark all processes as up before starting any, so that no first step sees other nodes as down.
        self.environment.processes.iter_mut().for_each(|process| process.is_up = true);
        for node in self.nodes() {
            self.start_node(node);
        }
        for (action_index, time) in self.timeline.fixed_time_actions(&self.plan) {
            self.environment.schedule(time, ScheduledEvent::TimelineAction(action_index));
        }
        self.schedule_random_faults();
        self.monitors.capacity.schedule_sample(&mut self.environment);
        for client in 0..self.environment.clients.count() {
            let first_request_delay = self.environment.clients.first_request_delay(client);
            self.environment.schedule(first_request_delay, ScheduledEvent::NextClientRequest(client));
        }
        self.environment.schedule(self.plan.run_for, ScheduledEvent::PhaseEnd);
        self.after_event();
    }

    /// Writes the scenario's initial term and log to the disk of each node that has an initial state.
    fn write_initial_states(&mut self) {
        for node in self.nodes() {
            let applies_to_node = |initial_state: &&InitialState| initial_state.nodes & node.bit() != 0;
            // If several initial states name the node, the last one wins.
            let Some(initial_state) = self.plan.stored.iter().rfind(applies_to_node) else { continue };
            let at = self.environment.current_step_of(node);
            let entries = self.environment.processes[node.slot()]
                .disk
                .set_initial_state(initial_state.term, &initial_state.log);
            // Tell the checker that the initial state is durable, since no step wrote or synced that state.
            if self.environment.checks_enabled {
                let suffix = (!entries.is_empty()).then_some((1, entries));
                self.environment.checks.on_durable(at, Some((initial_state.term, None)), suffix);
            }
        }
    }

    /// Starts or restarts a node from the durable state on its disk.
    pub(crate) fn start_node(&mut self, node: NodeId) {
        assert!(self.replicas[node.slot()].is_none(), "{node} is running already");
        let process = &mut self.environment.processes[node.slot()];
        // Do not start a node with a corrupt disk, which may have lost a vote or an acknowledged entry.
        if process.disk.is_corrupted {
            process.is_up = false;
            return self.environment.trace_node_event(node, RecordKind::DidNotStart, RecordDetail::default());
        }
        let lost_state = &mut self.environment.lost_state;
        // Its witnesses may restart and forget, so an operator does not try an outdated disk twice.
        if lost_state.started_outdated_nodes & node.bit() != 0 {
            return;
        }
        lost_state.started_outdated_nodes |= lost_state.outdated_nodes & node.bit();
        lost_state.nodes_with_disk_errors &= !node.bit();
        (process.is_up, process.is_starting) = (true, true);
        process.shutdown = Shutdown::None;
        self.environment.clients.exited_nodes &= !node.bit();
        process.incarnation += 1;
        // Give each incarnation its own random disk behaviour, so that the number of syncs before a crash
        // does not change the random numbers after the restart.
        process.disk.begin_incarnation(process.incarnation);
        let min_timeout = process.clock.to_virtual_duration(self.plan.timing.election_timeout_min);
        self.environment.checks.set_min_election_timeout(node, min_timeout);
        if self.systems.has_ability(node, Ability::Hibernates) {
            self.environment.checks.allow_hibernation(node);
        }
        let process = &mut self.environment.processes[node.slot()];
        // Move the log out of the disk temporarily, because the node reads the log while `Effects` borrows
        // the disk mutably.
        let (log, torn_write) = (process.disk.take_log(), process.disk.take_torn_write());
        let start_state = StartState {
            node,
            voters: self.plan.nodes,
            heartbeat: self.plan.timing.heartbeat,
            election_timeout: (self.plan.timing.election_timeout_min, self.plan.timing.election_timeout_max),
            luck: self.environment.keys.key(KeyPurpose::Luck, u64::from(node.0)).draw(0),
            hard_state: process.disk.hard_state(),
            snapshot: process.disk.snapshot(),
            log: &log,
            torn: torn_write.as_ref().map(TornWrite::as_torn_record),
        };
        self.current_node = node;
        let live_nodes = self.view().live_nodes();
        if let Some(releases) = &mut self.systems.releases {
            releases.record_start(node, live_nodes);
        }
        self.environment.begin_step(node, false);
        let last_index = start_state.snapshot.last_index + log.len() as u64;
        self.environment.digest.add_words(start_state.hard_state.term, last_index);
        let (term, snapshot_index) = (start_state.hard_state.term, start_state.snapshot.last_index);
        let peer = encode_release(self.systems.release_of(node));
        let detail = RecordDetail { term, a: last_index, b: snapshot_index, peer, ..RecordDetail::default() };
        self.environment.trace_node_event(node, RecordKind::Started, detail);
        if self.environment.trace_contents.is_enabled() {
            self.environment.trace_written_data(Some(start_state.hard_state), None);
        }
        self.environment.log_recovered_metadata(node);
        self.is_in_system_code = true;
        let effects = &mut Effects::new(&mut self.environment, &mut self.payloads, node);
        let replica = self.systems.for_node(node).start(start_state, effects);
        self.is_in_system_code = false;
        self.environment.changed_condition_inputs = StateDependencies::ALL;
        self.environment.processes[node.slot()].disk.return_log(log);
        // A system with CheckQuorum may ignore candidates while it hears from a leader (thesis §4.2.3).
        if replica.leads_unheard().is_some() {
            let has_leases = self.systems.for_node(node).abilities().contains(&Ability::Leases);
            self.environment.checks.enable_leader_stickiness(node, has_leases);
            self.check_lease_drift(has_leases);
        }
        self.replicas[node.slot()] = Some(replica);
        self.finish_step(node);
    }
}
