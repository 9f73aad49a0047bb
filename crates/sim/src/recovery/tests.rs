//! Tests the idle stage on a cluster that exists only as observations.

use super::*;
use crate::active_faults::ActiveFaults;
use crate::clients::Request;
use crate::monitors::step_down::Resignations;
use crate::record::request_outcomes::AdminRequestLog;
use crate::replica::{Ability, UnsupportedChange};
use crate::view::delivery_times::DeliveryTimes;
use crate::view::design::ObservedDesign;
use crate::view::members::MembershipTracker;
use crate::view::{Declarations, RecoveryPhase, Replicas};
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::{Observation, Observe, Role};
use whitewater_check::types::Entry;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;

struct FakeCluster {
    plan: Plan,
    environment: Environment,
    membership: MembershipTracker,
    admin_requests: AdminRequestLog,
    faults: ActiveFaults,
    delivery_times: DeliveryTimes,
    observed_design: ObservedDesign,
    phase: Option<RecoveryPhase>,
    hibernates: bool,
    leader_log: Option<OldLog>,
    timer: Nanos,
    write_count: u32,
}

impl FakeCluster {
    /// n1 leads but sends nothing, and n2 has not applied the only entry.
    fn with_lagging_follower() -> Self {
        let text = r#"{ "version": 1, "name": "idle", "about": "Idle.", "nodes": 2, "run_for": "1s" }"#;
        let plan = Scenario::parse("idle", text).unwrap().plan(1);
        let mut environment = Environment::new();
        environment.reset(&plan);
        environment.processes.iter_mut().for_each(|process| process.is_up = true);
        let follower = Observation { term: 1, last_index: 1, commit_index: 1, ..Observation::default() };
        environment.observations[0] = Observation { role: Role::Leader, last_applied: 1, ..follower };
        environment.observations[1] = follower;
        Self {
            environment,
            membership: MembershipTracker::new(&plan, QuorumSizes::default()),
            admin_requests: AdminRequestLog::default(),
            faults: ActiveFaults::default(),
            delivery_times: DeliveryTimes::new_enabled(plan.nodes),
            observed_design: ObservedDesign::default(),
            phase: Some(RecoveryPhase::default()),
            hibernates: false,
            leader_log: None,
            timer: 0,
            write_count: 0,
            plan,
        }
    }

    /// Fires timers until the idle stage is over. n2 catches up at `catch_up_time`.
    fn run_idle_stage(&mut self, catch_up_time: Nanos) -> Recovery {
        let mut recovery = Recovery::default();
        recovery.begin(self, Suspects::default());
        while recovery.stage == RecoveryStage::Idle && !recovery.has_ended() {
            self.environment.now = self.timer;
            recovery.on_timer(self);
            if self.environment.now >= catch_up_time {
                self.environment.observations[1].last_applied = 1;
                self.environment.changed_condition_inputs = StateDependencies::ALL;
            }
            if recovery.stage == RecoveryStage::Idle && recovery.take_change(&mut self.environment) {
                recovery.advance_stage(self);
            }
        }
        recovery
    }
}

impl Replicas for FakeCluster {
    fn of_node(&self, node: NodeId) -> Option<&dyn Observe> {
        Some(self.leader_log.as_ref().filter(|_| node == NodeId(0))?)
    }
}

/// A log whose only entry is from before the current term.
struct OldLog {
    snapshot_index: u64,
}

impl Observe for OldLog {
    fn look(&self) -> Observation {
        Observation { last_index: 1, ..Observation::default() }
    }
    fn entry(&self, _: u64) -> Entry {
        Entry { term: 0, command: None }
    }
    fn snapshot(&self) -> (u64, Term) {
        (self.snapshot_index, 0)
    }
    fn seen(&mut self) {}
}

impl Declarations for FakeCluster {
    fn has_ability(&self, _: NodeId, ability: Ability) -> bool {
        self.hibernates && ability == Ability::Hibernates
    }
    fn unsupported_changes(&self, _: NodeId) -> &[UnsupportedChange] {
        &[]
    }
    fn min_nodes(&self) -> u8 {
        1
    }
    fn lacks_persistence(&self) -> bool {
        false
    }
    fn is_kit(&self) -> bool {
        false
    }
}

/// The idle stage must only watch, because any of these could repair a stuck cluster.
macro_rules! forbidden {
    ($($name:ident($($argument:ty),*) $(-> $result:ty)?;)*) => {
        $(fn $name(&mut self, $(_: $argument),*) $(-> $result)? {
            panic!("the idle stage called {}", stringify!($name))
        })*
    };
}

impl Controls for FakeCluster {
    fn view(&self) -> ClusterView<'_> {
        ClusterView {
            plan: &self.plan,
            environment: &self.environment,
            replicas: self,
            declarations: self,
            membership: &self.membership,
            admin_requests: &self.admin_requests,
            faults: &self.faults,
            disk_wipes: &[],
            delivery_times: &self.delivery_times,
            observed_design: &self.observed_design,
            recovery: &self.phase,
            current_node: NodeId(0),
        }
    }
    fn resignations(&self) -> Resignations {
        Resignations::default()
    }
    fn phase(&mut self) -> &mut RecoveryPhase {
        self.phase.as_mut().unwrap()
    }
    fn set_timer(&mut self, delay: Nanos) {
        self.timer = self.environment.now + delay;
    }
    fn repair_nodes(&mut self) {}
    fn run_all_except(&mut self, kept_down_nodes: u64) {
        assert_eq!(kept_down_nodes, 0, "the quorum needs both nodes");
    }
    fn stop_clients(&mut self) {}
    fn send_test_write(&mut self) -> Command {
        self.write_count += 1;
        Command::new(0, 1)
    }
    fn check_wiped_voters_halt(&mut self) -> bool {
        false
    }
    fn has_fragile_expectations(&self) -> bool {
        false
    }
    fn announce(&mut self, _: Milestone) {}
    forbidden! {
        crash_nodes(u64);
        relieve(controls::Relief, Nanos) -> Nanos;
        measure_delays(Nanos);
        restart_nodes(u64);
        restore_capacity();
        lift_capacity(bool);
        start_clients();
        send_read(NodeId, Option<Request>) -> Request;
        send_burst(&[(NodeId, bool)]);
        transfer(NodeId, NodeId);
        change_members(NodeId, Membership);
    }
}

#[test]
fn first_write_waits_until_the_follower_has_caught_up() {
    let mut cluster = FakeCluster::with_lagging_follower();
    let time = 5 * cluster.plan.timing.election_timeout_max;
    let recovery = cluster.run_idle_stage(time);
    assert_eq!(
        (recovery.stage, cluster.write_count, cluster.environment.now),
        (RecoveryStage::FirstWrite, 1, time)
    );
    assert_eq!(recovery.passive_stages.inconclusive_reason, None);
}

#[test]
fn follower_that_stays_behind_fails_at_the_deadline_without_a_write() {
    let mut cluster = FakeCluster::with_lagging_follower();
    let recovery = cluster.run_idle_stage(Nanos::MAX);
    assert_eq!((cluster.write_count, cluster.environment.now), (0, recovery.deadline));
    let stall = recovery.report(&cluster.view()).stall.unwrap();
    assert_eq!(stall.causes, ["follower does not apply committed entries"]);
}

#[test]
fn declared_hibernation_ends_the_stage_with_a_note() {
    let mut cluster = FakeCluster { hibernates: true, ..FakeCluster::with_lagging_follower() };
    let recovery = cluster.run_idle_stage(Nanos::MAX);
    assert_eq!((recovery.stage, recovery.outcome), (RecoveryStage::FirstWrite, None));
    assert_eq!(recovery.passive_stages.inconclusive_reason, Some(allowances::SILENT_LEADER_REASON));
}

#[test]
fn leader_without_an_entry_of_its_term_need_not_announce_the_commit_of_its_snapshot() {
    for (snapshot_index, stage) in [(1, RecoveryStage::FirstWrite), (0, RecoveryStage::Idle)] {
        let mut cluster = FakeCluster {
            leader_log: Some(OldLog { snapshot_index }),
            ..FakeCluster::with_lagging_follower()
        };
        assert_eq!(cluster.run_idle_stage(Nanos::MAX).stage, stage);
    }
}
