//! Starts the cluster, and starts or restarts a node from the contents of its disk.

use crate::node::disk::TornWrite;
use crate::queue::event::ScheduledEvent;
use crate::record::trace::{Detail, RecordKind};
use crate::replica::effects::Effects;
use crate::replica::{Ability, StartState, System};
use crate::world::World;
use whitewater_check::observe::Observe;
use whitewater_check::types::NodeId;
use whitewater_scenario::draws::Purpose;
use whitewater_scenario::plan::InitialState;
use whitewater_scenario::predicate::Aspects;

impl<S: System> World<S> {
    /// Starts every node and schedules the events of the plan.
    pub(crate) fn start(&mut self) {
        self.preload_disks();
        // All processes are up before the first one starts, so no step sees a cluster with nodes down.
        self.environment.processes.iter_mut().for_each(|process| process.up = true);
        for node in self.nodes() {
            self.start_node(node);
        }
        for (index, time) in self.timeline.fixed_time_actions(&self.plan) {
            self.environment.schedule(time, ScheduledEvent::Action(index));
        }
        self.schedule_chaos();
        for client in 0..self.environment.clients.count() {
            let first_tick = self.environment.clients.first_tick(client);
            self.environment.schedule(first_tick, ScheduledEvent::ClientTick(client));
        }
        self.environment.schedule(self.plan.run_for, ScheduledEvent::PhaseEnd);
        self.after_event();
    }

    /// Fills the disks of the nodes that start with a log.
    fn preload_disks(&mut self) {
        for node in self.nodes() {
            let applies_to_node = |stored: &&InitialState| stored.nodes & node.bit() != 0;
            // If several initial states name the node, the last one wins.
            let Some(stored) = self.plan.stored.iter().rfind(applies_to_node) else { continue };
            let at = self.environment.at(node);
            let entries = self.environment.processes[node.slot()].disk.preload(stored.term, &stored.log);
            // The checker must know that this state is durable, although no step wrote it.
            if self.environment.checks_enabled {
                let suffix = (!entries.is_empty()).then_some((1, entries));
                self.environment.checks.durable(at, Some((stored.term, None)), suffix);
            }
        }
    }

    /// Starts or restarts a node from what its disk holds.
    pub(crate) fn start_node(&mut self, node: NodeId) {
        let process = &mut self.environment.processes[node.slot()];
        // A node that ran with corrupt records could forget a vote or an acknowledged entry.
        if process.disk.damaged {
            process.up = false;
            return self.environment.record(node, RecordKind::DidNotStart, Detail::default());
        }
        (process.up, process.starting) = (true, true);
        process.incarnation += 1;
        // New draws per incarnation, so that extra syncs before a crash do not shift those after it.
        process.disk.begin_incarnation(process.incarnation);
        let min_timeout = process.clock.to_virtual_duration(self.plan.timing.election_timeout_min);
        self.environment.checks.set_min_election_timeout(node, min_timeout);
        let process = &mut self.environment.processes[node.slot()];
        // The log is moved out, because the node reads it while its effects borrow the disk.
        let (log, torn) = (process.disk.take_log(), process.disk.take_torn());
        let start_state = StartState {
            node,
            voters: self.plan.nodes,
            heartbeat: self.plan.timing.heartbeat,
            election_timeout: (self.plan.timing.election_timeout_min, self.plan.timing.election_timeout_max),
            luck: self.environment.keys.key(Purpose::Luck, u64::from(node.0)).draw(0),
            hard_state: process.disk.hard_state(),
            snapshot: process.disk.snapshot(),
            log: &log,
            torn: torn.as_ref().map(TornWrite::record),
        };
        self.current_node = node;
        self.environment.begin_step(node, false);
        let last_index = start_state.snapshot.last_index + log.len() as u64;
        self.environment.digest.absorb(start_state.hard_state.term, last_index);
        let (term, b) = (start_state.hard_state.term, start_state.snapshot.last_index);
        let detail = Detail { term, a: last_index, b, ..Detail::default() };
        self.environment.record(node, RecordKind::Started, detail);
        if self.environment.contents.is_enabled() {
            self.environment.record_written_content(Some(start_state.hard_state), None);
        }
        self.environment.log_recovered_metadata(node);
        self.in_system = true;
        let effects = &mut Effects::new(&mut self.environment, &mut self.payloads, node);
        let replica = self.systems.for_node(node).start(start_state, effects);
        self.in_system = false;
        self.environment.changed_aspects = Aspects::ALL;
        self.environment.processes[node.slot()].disk.put_log_back(log);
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
