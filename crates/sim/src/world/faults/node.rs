//! Faults of single nodes: what happens to a process, its disk and its clock.
//!
//! Other modules decide which fault happens, when, and for how long.

use crate::contract_types::{Alarm, Leases};
use crate::environment::Environment;
use crate::node::disk::Condition;
use crate::node::process::{Effect, Input, TimerState};
use crate::queue::event::Scheduled;
use crate::record::trace::{Detail, DiskState, What};
use crate::replica::{ElectionTimer, System};
use crate::world::World;
use crate::world::faults::nemesis::Wipe;
use whitewater_check::markers::Marker;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Ask, CrashLeaves};
use whitewater_scenario::predicate::Aspects;

impl<S: System> World<S> {
    /// Connects two nodes again and tells both, or tries it again later.
    pub(crate) fn connect(&mut self, a: NodeId, b: NodeId) {
        if self.environment.connect(a, b) {
            self.receive(a, Input::Connected(b));
            self.receive(b, Input::Connected(a));
        } else {
            self.environment.schedule(self.environment.timing.heartbeat, Scheduled::Connect(a, b));
        }
    }

    /// Crashes a process. It loses its memory, and its disk keeps only a drawn part of the records that were not
    /// durable.
    pub(crate) fn crash(&mut self, node: NodeId) {
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        if !process.up {
            return;
        }
        let unsynced = process.disk.unsynced();
        let survivors = match environment.crash_leaves {
            CrashLeaves::Some => process.disk.survivors(process.disk_key),
            CrashLeaves::Nothing => 0,
            CrashLeaves::All => unsynced,
            CrashLeaves::Any => process.disk.scatter(process.disk_key),
        };
        environment.land(node, survivors);
        if environment.crash_leaves == CrashLeaves::Some {
            environment.tear(node);
        }
        environment.processes[node.slot()].disk.forget_unsynced();
        let (at, look) = (environment.at(node), environment.looks[node.slot()]);
        if look.role == Role::Leader {
            environment.gauges.leader_crashed(look.term, environment.now);
        }
        if environment.checked {
            environment.checks.crashed(at);
        }
        if survivors < unsynced {
            environment.mark(Marker::WriteLost);
        }
        environment.digest.absorb(environment.now << 8 | u64::from(node.0), survivors as u64);
        let lost = (unsynced - survivors) as u64;
        environment.note(node, What::Crashed, Detail { a: survivors as u64, b: lost, ..Detail::default() });
        environment.disconnect_all(node);
        self.forget(node);
    }

    /// Drops the remaining effects of a process.
    fn drop_list(&mut self, node: NodeId) {
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        process.blocked = false;
        for effect in process.list.drain() {
            if let Effect::Send(slot) = effect {
                environment.messages.release(slot);
            }
        }
    }

    fn forget(&mut self, node: NodeId) {
        self.drop_list(node);
        let environment = &mut self.environment;
        let process = &mut environment.processes[node.slot()];
        for input in process.inbox.drain() {
            if let Input::Message(slot) = input {
                environment.messages.release(slot);
            }
        }
        process.lose_memory();
        environment.states.lose(node);
        environment.news = Aspects::ALL;
        let held = environment.looks[node.slot()].last_index;
        environment.entries = environment.entries.saturating_sub(held);
        environment.looks[node.slot()] = Observation::default();
        self.replicas[node.slot()] = None;
    }

    /// Starts those of the nodes that are down. Also cancels the crashes that are planned for any of them.
    pub(crate) fn restart(&mut self, nodes: u64) {
        self.each(nodes, |world, node| {
            world.environment.processes[node.slot()].crash_after = None;
            if !world.environment.processes[node.slot()].up {
                // Some Rafts resume their leadership, and could hear from no one while they were down.
                world.contact.resumes(world.environment.at(node));
                world.start_node(node);
                world.work(node);
            }
        });
    }

    /// Pauses a process.
    pub(crate) fn pause(&mut self, node: NodeId) {
        let process = &mut self.environment.processes[node.slot()];
        if process.up {
            process.paused = true;
            self.environment.note(node, What::Paused, Detail::default());
        }
    }

    /// Lets those of the processes continue that are paused.
    pub(crate) fn resume(&mut self, nodes: u64) {
        self.each(nodes, |world, node| {
            let process = &mut world.environment.processes[node.slot()];
            if !std::mem::take(&mut process.paused) {
                return;
            }
            let unblocked = std::mem::take(&mut process.unblocked);
            world.environment.note(node, What::Resumed, Detail::default());
            world.contact.resumes(world.environment.at(node));
            if unblocked {
                world.unblock(node);
            } else {
                world.work(node);
            }
        });
    }

    /// Lets the election timer of a node fire now. A leader and a node that is down have none. A node that counts ticks
    /// gets the event, too, because it measures its election timeout by itself.
    pub(crate) fn time_out(&mut self, node: NodeId) {
        if self.can_time_out(node) {
            let now = self.environment.now;
            self.environment.processes[node.slot()].timer(Alarm::ELECTION).deadline = now;
            self.receive(node, Input::Timer(Alarm::ELECTION, now));
        } else if self.systems.of(node).election_timer() == ElectionTimer::Unforceable {
            self.environment.note_log(node, "`timeout` has no effect: the election timer is unforceable");
        }
    }

    /// Returns true if [`World::time_out`] has an effect on this node.
    pub(crate) fn can_time_out(&self, node: NodeId) -> bool {
        let leads = self.environment.looks[node.slot()].role == Role::Leader;
        let process = &self.environment.processes[node.slot()];
        let [election, interval] = &process.timers;
        let counts = interval.is_set() || process.numbered.iter().any(TimerState::is_set);
        match self.systems.of(node).election_timer() {
            ElectionTimer::Simulated => election.is_set() || counts && !leads,
            ElectionTimer::Own => process.up && !leads,
            ElectionTimer::Unforceable => false,
        }
    }

    /// Lets the interval timer of a node fire now, if it is set.
    pub(crate) fn beat(&mut self, node: NodeId) {
        let now = self.environment.now;
        let [_, interval] = &mut self.environment.processes[node.slot()].timers;
        if interval.is_set() {
            interval.deadline = now;
            self.receive(node, Input::Timer(Alarm::INTERVAL, now));
        }
    }

    /// Lets the client of `Act::Request` ask a node for a write.
    pub(crate) fn ask(&mut self, node: NodeId) {
        let environment = &mut self.environment;
        let asked = environment.clients.narrate(node, environment.now, &environment.keys);
        environment.invoke(&asked);
        self.watch.completions.sent(asked.request.command);
        if environment.processes[node.slot()].up {
            self.tell_request(node, asked.request.command);
            self.receive(node, Input::Request(asked.request));
        }
    }

    /// Lets a client of `Act::Ask` ask a node for something.
    pub(crate) fn ask_for(&mut self, node: NodeId, client: u32, ask: Ask) {
        let environment = &mut self.environment;
        let told = environment.clients.told(client, ask, node, environment.now, &environment.keys);
        let Some(asked) = told else { return };
        match ask {
            Ask::Again => environment.note_client(What::AskedAgain, node, asked.request.command),
            Ask::Get(_) | Ask::Put(_) | Ask::Append(_) | Ask::CompareAndSet(_) => environment.invoke(&asked),
        }
        self.watch.completions.sent(asked.request.command);
        if environment.processes[node.slot()].up {
            self.tell_request(node, asked.request.command);
            self.receive(node, Input::Request(asked.request));
        }
    }

    /// Tells a process that a write or a sync has failed. The remaining effects of its step do not happen, and the
    /// failure is the next event that it handles.
    pub(crate) fn tell_failure(&mut self, node: NodeId) {
        self.drop_list(node);
        let process = &mut self.environment.processes[node.slot()];
        process.failed = false;
        process.inbox.push_front(Input::DiskFailed);
        self.work(node);
    }

    /// Sets whether the disk of a node accepts writes and syncs.
    pub(crate) fn set_condition(&mut self, node: NodeId, condition: Condition) {
        let disk = &mut self.environment.processes[node.slot()].disk;
        if std::mem::replace(&mut disk.condition, condition) != condition {
            let state = match condition {
                Condition::Works => DiskState::Works,
                Condition::Full => DiskState::Full,
                Condition::Failing => DiskState::Failing,
            };
            self.environment.note(node, What::Disk(state), Detail::default());
        }
    }

    /// Stalls the disk of a node.
    pub(crate) fn stall(&mut self, node: NodeId) {
        self.environment.processes[node.slot()].disk.stalled = true;
        self.environment.note(node, What::Disk(DiskState::Stalled), Detail::default());
    }

    /// Ends the stall of a disk. The syncs that it has delayed finish, in their order.
    pub(crate) fn unstall(&mut self, node: NodeId) {
        let process = &mut self.environment.processes[node.slot()];
        if !std::mem::take(&mut process.disk.stalled) {
            return;
        }
        let (late, life) = (std::mem::take(&mut process.disk.late), process.life);
        self.environment.note(node, What::Disk(DiskState::Works), Detail::default());
        for _ in 0..late {
            self.synced(node, life);
        }
    }

    /// Damages synced records of a node. The node will not start again.
    pub(crate) fn damage(&mut self, node: NodeId) {
        let disk = &mut self.environment.processes[node.slot()].disk;
        (disk.damaged, disk.hurt) = (true, true);
        self.environment.note(node, What::Disk(DiskState::Damaged), Detail::default());
    }

    /// Crashes a node and empties its disk. If it has left the cluster, it comes back as a new node.
    pub(crate) fn wipe(&mut self, node: NodeId) {
        let members = self.roster.committed.members().everybody() | self.members().everybody();
        let is_member = members & node.bit() != 0;
        self.crash(node);
        let environment = &mut self.environment;
        let disk = &mut environment.processes[node.slot()].disk;
        if is_member {
            self.nemesis.wipes.push(Wipe {
                node,
                term: disk.hard_state().term,
                last_index: disk.last_index(),
            });
        }
        disk.wipe();
        environment.note(node, What::Disk(DiskState::Wiped), Detail::default());
        if environment.checked {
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
        let patience =
            environment.processes[node.slot()].clock.takes(environment.timing.election_timeout_min);
        environment.checks.hears_leaders_for(node, patience);
        self.contact.forget(node);
        environment.note(node, What::ClockRate, Detail { a: u64::from(rate), ..Detail::default() });
        self.compare_clocks(false);
    }

    /// Sets a node's clock ahead. What it has promised for some time by this clock ends sooner than others may expect, so
    /// nobody is accused of that.
    pub(crate) fn set_clock_ahead(&mut self, node: NodeId, by: Nanos) {
        let environment = &mut self.environment;
        let clock = &mut environment.processes[node.slot()].clock;
        clock.set_ahead(by);
        let rate = clock.rate();
        environment.checks.hears_leaders_for(node, 0);
        self.contact.forget(node);
        let detail = Detail { a: u64::from(rate), b: by / 1_000_000, ..Detail::default() };
        environment.note(node, What::ClockRate, detail);
        if environment.leases != Leases::Off {
            environment.leases = Leases::Outrun;
        }
    }

    /// A node with leases has started, or a clock has changed its rate. Notes it if the clocks differ by more than leases
    /// allow for.
    pub(crate) fn compare_clocks(&mut self, has_leases: bool) {
        let rates = || self.environment.processes.iter().map(|process| u64::from(process.clock.rate()));
        let (slowest, fastest) = (rates().min().unwrap_or(1), rates().max().unwrap_or(1));
        let allowed = self.plan.system.options.get("lease_drift").copied().unwrap_or(0);
        let leases = &mut self.environment.leases;
        if has_leases || *leases != Leases::Off {
            let is_outrun = fastest * 100 > slowest * (100 + allowed);
            *leases = (*leases).max(if is_outrun { Leases::Outrun } else { Leases::Sound });
        }
    }
}

impl Environment {
    /// Draws whether a crash tears the first record that it loses.
    fn tear(&mut self, node: NodeId) {
        let process = &mut self.processes[node.slot()];
        let Some(torn) = process.disk.tear(process.disk_key) else { return };
        let (readable, of) = (torn.suffix.as_ref().map_or(0, |(_, entries)| entries.len()), torn.of);
        self.mark(Marker::WriteTorn);
        self.note(node, What::Torn, Detail { a: readable as u64, b: of as u64, ..Detail::default() });
    }
}
