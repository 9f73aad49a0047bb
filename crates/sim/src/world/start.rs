//! How a cluster begins, and a node starts or restarts from what its disk holds.

use crate::node::disk::Torn;
use crate::queue::event::Scheduled;
use crate::record::trace::{Detail, What};
use crate::replica::effects::Effects;
use crate::replica::{Ability, StartState, System};
use crate::world::World;
use whitewater_check::observe::Observe;
use whitewater_check::types::NodeId;
use whitewater_scenario::chance::Purpose;
use whitewater_scenario::plan::Stored;
use whitewater_scenario::predicate::Aspects;

impl<S: System> World<S> {
    /// Starts every node and schedules the events of the plan.
    pub(crate) fn start(&mut self) {
        self.stock_disks();
        // All processes are up before the first one starts, so no step sees a cluster with nodes down.
        self.environment.processes.iter_mut().for_each(|process| process.up = true);
        for node in self.nodes() {
            self.start_node(node);
        }
        for (act, time) in self.timeline.fixed(&self.plan) {
            self.environment.schedule(time, Scheduled::Act(act));
        }
        self.schedule_chaos();
        for client in 0..self.environment.clients.count() {
            let first = self.environment.clients.first_tick(client);
            self.environment.schedule(first, Scheduled::Tick(client));
        }
        self.environment.schedule(self.plan.run_for, Scheduled::End);
        self.watch();
    }

    /// Fills the disks of the nodes that start with a log.
    fn stock_disks(&mut self) {
        for node in self.nodes() {
            let here = |stored: &&Stored| stored.nodes & node.bit() != 0;
            let Some(stored) = self.plan.stored.iter().rfind(here) else { continue };
            let at = self.environment.at(node);
            let entries = self.environment.processes[node.slot()].disk.stock(stored.term, &stored.log);
            if self.environment.checked {
                let suffix = (!entries.is_empty()).then_some((1, entries));
                self.environment.checks.durable(at, Some((stored.term, None)), suffix);
            }
        }
    }

    /// Starts or restarts a node from what its disk holds.
    pub(crate) fn start_node(&mut self, node: NodeId) {
        let process = &mut self.environment.processes[node.slot()];
        if process.disk.damaged {
            process.up = false;
            return self.environment.note(node, What::DidNotStart, Detail::default());
        }
        (process.up, process.starting) = (true, true);
        process.life += 1;
        process.disk.begin_life(process.life);
        let patience = process.clock.takes(self.plan.timing.election_timeout_min);
        self.environment.checks.hears_leaders_for(node, patience);
        let process = &mut self.environment.processes[node.slot()];
        let (log, torn) = (process.disk.take_log(), process.disk.take_torn());
        let boot = StartState {
            node,
            voters: self.plan.nodes,
            heartbeat: self.plan.timing.heartbeat,
            election_timeout: (self.plan.timing.election_timeout_min, self.plan.timing.election_timeout_max),
            luck: self.environment.keys.key(Purpose::Luck, u64::from(node.0)).draw(0),
            hard_state: process.disk.hard_state(),
            snapshot: process.disk.snapshot(),
            log: &log,
            torn: torn.as_ref().map(Torn::record),
        };
        self.acting = node;
        self.environment.begin_step(node, false);
        let last_index = boot.snapshot.last_index + log.len() as u64;
        self.environment.digest.absorb(boot.hard_state.term, last_index);
        let (term, b) = (boot.hard_state.term, boot.snapshot.last_index);
        let detail = Detail { term, a: last_index, b, ..Detail::default() };
        self.environment.note(node, What::Started, detail);
        if self.environment.contents.are_wanted() {
            self.environment.keep_written(Some(boot.hard_state), None);
        }
        self.environment.note_metadata(node);
        self.in_system = true;
        let effects = &mut Effects::new(&mut self.environment, &mut self.payloads, node);
        let replica = self.systems.of(node).start(boot, effects);
        self.in_system = false;
        self.environment.news = Aspects::ALL;
        self.environment.processes[node.slot()].disk.put_log_back(log);
        if replica.leads_unheard().is_some() {
            let has_leases = self.systems.of(node).abilities().contains(&Ability::Leases);
            self.environment.checks.stays_with_leaders(node, has_leases);
            self.compare_clocks(has_leases);
        }
        self.replicas[node.slot()] = Some(replica);
        self.finish(node);
    }
}
