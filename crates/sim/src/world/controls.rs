//! Ends the fault phase, and carries out what the recovery check asks for.

use crate::active_faults::{ActiveFault, FaultKind, NodeFault};
use crate::clients::{BurstRequest, Request};
use crate::environment::sockets;
use crate::monitors::lost_nodes::WipedVoters;
use crate::monitors::step_down::Resignations;
use crate::queue::event::ScheduledEvent;
use crate::record::trace::RecordKind;
use crate::recovery::controls::{Controls, Milestone, Relief};
use crate::replica::System;
use crate::view::delivery_times::DeliveryTimes;
use crate::view::{ClusterView, RecoveryPhase};
use crate::world::World;
use crate::world::faults::FollowUp;
use crate::world::faults::lifetime;
use crate::world::watch::Settlement;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::plan::{Action, Interference, MembershipChange, Quantifier, Target};

/// How long the simulator waits for a response to its own write before retrying at the next node,
/// in nanoseconds.
const TEST_WRITE_TIMEOUT: Nanos = 100_000_000;

/// How long an outdated node may wait for a witness in the recovery phase, in maximum election timeouts.
const OUTDATED_GRACE_ELECTION_TIMEOUTS: Nanos = 2;

impl<S: System> World<S> {
    /// Takes the measures and the expectations of the fault phase, before any fault is repaired.
    pub(crate) fn end_fault_phase(&mut self) {
        self.environment.stop_measuring(&self.admin_requests);
        self.environment.action_reports.is_complete = true;
        self.evaluate_before_recovery();
        if self.environment.capacity.is_limited {
            self.observe_catch_ups();
            self.monitors.capacity.results = self.monitors.capacity.evaluate_capacity_measures(&self.view());
            self.environment.metrics.capacity_histograms =
                self.monitors.capacity.capacity_histograms(&self.view());
        }
    }

    /// Stops injecting faults, and repairs the network except for permanent faults.
    pub(crate) fn begin_recovery_phase(&mut self) {
        assert!(self.recovery.is_none(), "the faults end only once");
        self.nemesis.stop();
        self.delivery_times = DeliveryTimes::new_enabled(self.plan.nodes);
        self.recovery = Some(RecoveryPhase {
            earlier_commits: self.environment.clients.committed_request_count,
            ..RecoveryPhase::default()
        });
        self.environment.clients.recovery_started_at = Some(self.environment.now);
        self.environment.network.stop_random_faults();
        sockets::hurry(&mut self.environment);
        // The check needs clients that can reach whichever nodes it keeps up.
        self.environment.client_routes.clear();
        self.environment.clients.attach(&[]);
        let partitions = Vec::from_iter(
            self.faults.iter().filter(|active| active.fault.kind == FaultKind::Partition).copied(),
        );
        let remaining_cuts = partitions.iter().filter(|active| active.is_standing).count();
        // The record below does not say which partitions end. If some remain, each of the others needs its own.
        for ended in partitions.iter().filter(|active| remaining_cuts > 0 && !active.is_standing) {
            self.heal_partition(ended.fault.id);
        }
        lifetime::end_where(self, |active| !active.is_standing && active.fault.kind.ends_with_run_for());
        self.environment.trace_cluster_event(RecordKind::Settling, remaining_cuts as u64, 0);
    }

    /// Schedules the crash of outdated nodes that no witness stops. They hear from no other node, so
    /// their elections could disrupt the cluster forever.
    fn schedule_stop_of_outdated_nodes(&mut self) {
        if self.environment.lost_state.outdated_nodes != 0 {
            let delay =
                self.plan.timing.election_timeout_max.saturating_mul(OUTDATED_GRACE_ELECTION_TIMEOUTS);
            self.schedule_follow_up(delay, FollowUp::StopOutdatedNodes);
        }
    }

    pub(crate) fn stop_outdated_nodes(&mut self) {
        let nodes = self.environment.lost_state.outdated_nodes & self.view().live_nodes();
        self.log_action(Action::Crash(Target::Nodes(nodes)), None);
        self.for_each_node(nodes, Self::crash);
    }
}

impl<S: System> Controls for World<S> {
    fn view(&self) -> ClusterView<'_> {
        view!(self)
    }

    fn resignations(&self) -> Resignations {
        self.monitors.step_down.resignations
    }

    fn phase(&mut self) -> &mut RecoveryPhase {
        self.recovery.as_mut().expect("the check begins after the faults have ended")
    }

    fn set_timer(&mut self, delay: Nanos) {
        self.environment.schedule(delay, ScheduledEvent::PhaseEnd);
    }

    fn repair_nodes(&mut self) {
        // Unless faults compose, their ends still act during the check, and only an exit keeps a node down then.
        let keeps_exits = self.faults.ends_together;
        let ended = lifetime::end_where(self, |active| {
            !(active.is_standing || active.is_exit && keeps_exits)
                && matches!(active.fault.kind, FaultKind::Node(_))
        });
        for condition in [NodeFault::DiskStall, NodeFault::DISK_ERRORS, NodeFault::DRIFT] {
            let faults = ended.iter().filter(|active| active.is_like(condition));
            lifetime::update_nodes(
                self,
                condition,
                faults.fold(0, |nodes, active| nodes | active.held_nodes),
            );
        }
    }

    fn relieve(&mut self, relief: Relief, max_latency: Nanos) -> Nanos {
        self.settle_expectations();
        let drifting_nodes = self.faults.held(NodeFault::DRIFT);
        let ended = lifetime::end_where(self, |active| relief.ends(active));
        match relief {
            Relief::Latencies => self.environment.cap_latencies(max_latency),
            Relief::Fsyncs => self.environment.cap_sync_latency(max_latency),
            Relief::Drifts => lifetime::update_nodes(self, NodeFault::DRIFT, drifting_nodes),
            // These have held up retransmissions too.
            Relief::Delays | Relief::Filters => sockets::hurry(&mut self.environment),
            Relief::Duplicates => {}
        }
        let delay_of = |active: &ActiveFault| {
            if let FaultKind::Filter(Interference::Delay(delay)) = active.fault.kind {
                Some(delay)
            } else {
                None
            }
        };
        ended.iter().filter_map(delay_of).max().unwrap_or(0)
    }

    fn measure_delays(&mut self, since: Nanos) {
        self.environment.network.delays.measure_from(since, self.plan.nodes);
    }

    fn run_all_except(&mut self, kept_down_nodes: u64) {
        let running_nodes = self.view().live_nodes() & !self.faults.held(NodeFault::Down);
        if kept_down_nodes & (self.view().recoverable_nodes() | running_nodes) != 0 {
            self.expectation_watcher.settlement = Settlement::NeedsRepeat;
        }
        // Log the actions before applying them, because logging depends on which nodes are still down.
        self.log_recovery_start(!kept_down_nodes, kept_down_nodes);
        self.for_each_node(kept_down_nodes, Self::crash);
        lifetime::update_nodes(self, NodeFault::Pause, !kept_down_nodes);
        lifetime::repair(self, NodeFault::Down, !kept_down_nodes);
        // A standing crash that an earlier fault has covered so far has its effect now.
        lifetime::update_nodes(self, NodeFault::Down, self.faults.held(NodeFault::Down));
        self.schedule_stop_of_outdated_nodes();
    }

    fn crash_nodes(&mut self, nodes: u64) {
        self.settle_expectations();
        self.log_action(Action::Crash(Target::Nodes(nodes)), None);
        self.for_each_node(nodes, Self::crash);
        self.after_event();
    }

    fn restart_nodes(&mut self, nodes: u64) {
        self.log_action(Action::Restart(Target::Nodes(nodes)), None);
        self.restart(nodes);
        self.after_event();
    }

    fn restore_capacity(&mut self) {
        lifetime::end_where(self, |active| active.fault.kind == FaultKind::Throttle && active.end.is_some());
        self.environment.capacity.reset_counts();
    }

    fn lift_capacity(&mut self, discards_queues: bool) {
        if discards_queues {
            for a in self.nodes() {
                self.nodes().for_each(|b| self.environment.discard_queues_between(a, b));
            }
        }
        self.environment.capacity.is_limited = false;
        self.environment.update_rates();
    }

    fn start_clients(&mut self) {
        let environment = &mut self.environment;
        for client in environment.clients.start_workload_clients(&mut environment.keys) {
            environment.schedule(
                environment.clients.first_request_delay(client),
                ScheduledEvent::NextClientRequest(client),
            );
        }
    }

    fn stop_clients(&mut self) {
        self.environment.clients.stop_requests();
    }

    fn send_test_write(&mut self) -> Command {
        self.settle_expectations();
        let environment = &mut self.environment;
        // A stage lasts a number of election timeouts, which must be enough for several attempts.
        let timeout = TEST_WRITE_TIMEOUT.min(self.plan.timing.election_timeout_max);
        let operation =
            environment.clients.start_liveness_write(timeout, environment.now, &mut environment.keys);
        environment.record_invocation(&operation);
        environment.send_request(operation.request);
        operation.request.command
    }

    fn send_read(&mut self, node: NodeId, earlier: Option<Request>) -> Request {
        let environment = &mut self.environment;
        let request = if let Some(request) = earlier {
            environment.trace_client_event(RecordKind::AskedAgain, node, request.command);
            request
        } else {
            let operation =
                environment.clients.start_probe_request(node, true, environment.now, &mut environment.keys);
            environment.record_invocation(&operation);
            operation.request
        };
        environment.send_request(request);
        request
    }

    fn send_burst(&mut self, requests: &[(NodeId, bool)]) {
        let environment = &mut self.environment;
        environment.clients.request_tracker.burst.clear();
        environment.clients.request_tracker.installed_since_burst = 0;
        for &(node, is_read) in requests {
            let operation = environment.clients.start_probe_request(
                node,
                is_read,
                environment.now,
                &mut environment.keys,
            );
            let request = operation.request;
            environment.clients.request_tracker.burst.push(BurstRequest { request, has_response: false });
            environment.record_invocation(&operation);
            environment.send_request(request);
        }
    }

    fn transfer(&mut self, leader: NodeId, target: NodeId) {
        self.request_transfer(leader, target);
    }

    fn change_members(&mut self, leader: NodeId, target: Membership) {
        self.request_membership_change(leader, MembershipChange::Set(target.voters, target.learners));
    }

    fn check_wiped_voters_halt(&mut self) -> bool {
        self.environment.lost_state.wiped_voters != 0
            && WipedVoters::of(&self.view()).check(&mut self.environment)
    }

    fn has_fragile_expectations(&self) -> bool {
        self.expectation_watcher.expectations.iter().any(|expectation| {
            expectation.quantifier == Quantifier::Finally && expectation.condition.reads_members_or_requests()
        })
    }

    fn announce(&mut self, milestone: Milestone) {
        match milestone {
            Milestone::ForcesElections => self.admin_requests.finalize_transfers(),
            Milestone::SparesLeader => {
                for active in self.faults.iter_mut().filter(|active| active.is_filter()) {
                    self.environment.action_reports.record_effect(active.origin, None);
                }
            }
            Milestone::FinalState => self.save_final_results(),
            Milestone::ProbesTransfer => self.admin_requests.unfinished_transfer = None,
            Milestone::ProbesChange => self.admin_requests.has_probed_membership_change = true,
        }
    }
}
