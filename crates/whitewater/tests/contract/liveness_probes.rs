//! Tests of the liveness checks that run after faults end: reads, leadership transfers and membership
//! changes must complete on a healthy cluster, and followers must catch up under client load.
//!
//! The system under test is primary-backup without failover. Each scenario is therefore set up so that
//! the recovery phase skips the stage that crashes the leader. Safety checks are off, because the
//! system is not Raft.

use crate::MS;
use whitewater_check::finding::Stall;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};
use whitewater_scenario::plan::{Action, AdminRequest, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::contract_types::{HardState, NotLeader};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::{Outcome, RecoveryOutcome, Verdict};

/// A primary-backup system. The string names the planted bug or unusual behaviour, if there is one.
struct PrimaryBackupSystem(String);

struct PrimaryBackupNode {
    bug_name: String,
    id: NodeId,
    node_count: u8,
    leader: NodeId,
    log: Vec<Entry>,
    /// The download of the leader's log that follows a restart: the number of entries being downloaded,
    /// and the time at which the download ends.
    log_download: Option<(usize, Nanos)>,
}

#[derive(Clone, Default)]
enum PeerMessage {
    #[default]
    BecomeLeader,
    FullLog(Vec<Entry>),
    ForwardedRead(Command),
}

impl System for PrimaryBackupSystem {
    type Replica = PrimaryBackupNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self(config.bug.clone().unwrap_or_default()))
    }

    fn start(
        &self,
        start_state: StartState<'_>,
        effects: &mut Effects<'_, PrimaryBackupNode>,
    ) -> PrimaryBackupNode {
        effects.set_interval_timer(MS);
        let log_download = (effects.clock() > 0).then_some((0, 0));
        PrimaryBackupNode {
            bug_name: self.0.clone(),
            id: start_state.node,
            node_count: start_state.voters,
            leader: NodeId(0),
            log: Vec::new(),
            log_download,
        }
    }

    fn abilities(&self) -> &[Ability] {
        &[Ability::Members, Ability::Transfer]
    }
}

impl PrimaryBackupNode {
    fn append(&mut self, command: Option<Command>, effects: &mut Effects<'_, Self>) {
        let entry = Entry { term: 1, command };
        self.log.push(entry);
        let index = self.log.len() as Index;
        effects.write(Some(HardState { term: 1, vote: None }), Some((index, &[entry])));
        effects.sync_async(index);
        effects.apply(index, command);
    }

    fn copy_leader_log(&mut self, leader_log: &[Entry], effects: &mut Effects<'_, Self>) {
        if let Some((download_length, download_end)) = &mut self.log_download {
            if *download_length == 0
                || self.bug_name == "restarts-download" && *download_length < leader_log.len()
            {
                let duration_ms = if self.bug_name == "slow-download" { 16_000 } else { 1_000 };
                (*download_length, *download_end) = (leader_log.len(), effects.clock() + duration_ms * MS);
            }
            if effects.clock() < *download_end {
                return;
            }
        }
        self.log_download = None;
        leader_log.iter().skip(self.log.len()).for_each(|entry| self.append(entry.command, effects));
    }

    fn handle_client_request(&mut self, command: Command, read_only: bool, effects: &mut Effects<'_, Self>) {
        match (self.id == self.leader, read_only, self.bug_name.as_str()) {
            (false, _, "silent-followers") => {}
            (false, false, _) | (_, true, "rejects-reads") => {
                effects.refuse(command, NotLeader { hint: Some(self.leader) })
            }
            (false, true, _) => effects.send(self.leader, &PeerMessage::ForwardedRead(command)),
            (true, true, _) => effects.answer(command),
            (true, false, _) => {
                self.append(Some(command), effects);
                effects.reply(command, self.log.len() as Index);
            }
        }
    }
}

impl Replica for PrimaryBackupNode {
    type Message = PeerMessage;

    fn handle(&mut self, event: Event<'_, PeerMessage>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(_) => {
                let peers = (0..self.node_count)
                    .map(NodeId)
                    .filter(|peer| self.id == self.leader && *peer != self.id);
                peers.for_each(|peer| effects.send(peer, &PeerMessage::FullLog(self.log.clone())));
                effects.set_interval_timer(100 * MS);
            }
            Event::Message { from, message: PeerMessage::FullLog(leader_log) } => {
                self.leader = from;
                self.copy_leader_log(leader_log, effects);
            }
            Event::Message { .. } if self.bug_name == "loses-requests" => {}
            Event::Message { message: PeerMessage::BecomeLeader, .. } => self.leader = self.id,
            Event::Message { message: PeerMessage::ForwardedRead(command), .. } => effects.answer(*command),
            Event::Request { command, read_only } => self.handle_client_request(command, read_only, effects),
            Event::Durable(_) | Event::DiskFailed => {}
        }
    }

    fn describe(_: &PeerMessage) -> MessageInfo {
        MessageInfo::default()
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        effects.send(to, &PeerMessage::BecomeLeader);
        if self.bug_name != "loses-requests" && effects.clock() > 500 * MS {
            self.leader = to;
        }
    }

    fn change_members(&mut self, requested_membership: Membership, effects: &mut Effects<'_, Self>) {
        match self.bug_name.as_str() {
            "loses-requests" => {}
            "refuses-changes" => effects.change_refused(),
            "no-learners" if requested_membership.learners != 0 => effects.change_refused(),
            "stays-joint" | "leaves-joint-on-request" if self.log.is_empty() => {
                self.append(Membership { outgoing: 0b11, ..requested_membership }.to_command(), effects);
            }
            "stays-joint" if self.membership().is_some_and(Membership::is_joint) => effects.change_refused(),
            _ => {
                self.append(requested_membership.to_command(), effects);
                effects.members_changed(requested_membership);
            }
        }
    }
}

impl Observe for PrimaryBackupNode {
    fn look(&self) -> Observation {
        let role = if self.id == self.leader { Role::Leader } else { Role::Follower };
        let last_index = self.log.len() as Index;
        Observation {
            role,
            term: 1,
            commit_index: last_index,
            last_applied: last_index,
            last_index,
            changed_from: None,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        self.log[index as usize - 1]
    }

    fn seen(&mut self) {}

    fn membership(&self) -> Option<Membership> {
        let logged_membership =
            self.log.iter().rev().find_map(|entry| Membership::from_command(entry.command?));
        Some(logged_membership.unwrap_or(Membership::with_first_voters(2)))
    }
}

/// Runs a two-node scenario with the given timeline entries and extra top-level fields, both as JSON.
fn run_primary_backup(bug_name: &str, timeline: &[&str], extra_json_fields: &str) -> Verdict {
    let scenario_json = format!(
        r#"{{ "version": 1, "name": "probes", "about": "A test.", "nodes": 2, "run_for": "6s", {extra_json_fields}
            "system": {{ "whitewater": {{ "members": 2 }} }}, "timeline": [{}] }}"#,
        timeline.join(",")
    );
    let mut plan = Scenario::parse("probes.json", &scenario_json)
        .unwrap_or_else(|errors| panic!("{}", errors[0]))
        .plan(1);
    plan.system.bug = Some(bug_name.to_owned());
    let settings =
        Settings { checks: false, keep: TraceRetention::All, action_log: true, ..Settings::default() };
    Simulation::<PrimaryBackupSystem>::new().run(plan, &settings).expect("the plan is supported")
}

#[track_caller]
fn assert_recovers(bug_name: &str, timeline: &[&str]) -> Verdict {
    let verdict = run_primary_backup(bug_name, timeline, "");
    assert_eq!(verdict.settling, RecoveryOutcome::Settled, "{:?}", verdict.expected);
    verdict
}

#[track_caller]
fn assert_stalls(verdict: &Verdict, stall_kind: Stall, expected_detail: &str) {
    let stall = verdict.stalled.as_ref().expect("the run stalls");
    assert!(stall.facts[0].text.contains(expected_detail), "{stall:?}");
    assert_eq!((stall.stall(), verdict.outcome()), (Some(stall_kind), Outcome::Unmet));
}

/// The voter and learner bitmasks of each membership change that completed in the run.
fn completed_membership_changes(verdict: &Verdict) -> Vec<(u64, u64)> {
    let completion_records =
        verdict.trace.iter().filter(|record| AdminEvent::from_record(record) == Some(AdminEvent::Changed));
    completion_records.map(AdminEvent::members).map(|members| (members.voters, members.learners)).collect()
}

const ISOLATE_N2: &str = r#"{ "at": "200ms", "do": { "isolate": { "node": "n2" } }, "for": "200ms" }"#;
const READ_FROM_N2: &str =
    r#"{ "at": "350ms", "do": { "request": { "node": "n2", "client": 1, "what": { "get": 0 } } } }"#;
const TRANSFER_TO_N2: &str = r#"{ "at": "350ms", "do": { "transfer": { "to": "n2" } } }"#;
const DEMOTE_N2: &str = r#"{ "at": "10ms", "do": { "add": { "node": "n2", "learner": true } } }"#;

#[test]
fn unanswered_read_forwarded_by_a_follower_is_a_liveness_failure() {
    assert_stalls(
        &run_primary_backup("loses-requests", &[READ_FROM_N2], ""),
        Stall::Read,
        "follower n2 is up and connected",
    );
    let write_to_n2 = r#"{ "at": "100ms", "do": { "request": { "node": "n2" } } }"#;
    assert_eq!(
        assert_recovers("", &[write_to_n2, ISOLATE_N2, READ_FROM_N2]).commits,
        7,
        "a third write follows the read probe, and a burst adds three writes and one more"
    );
    for bug_name in ["", "rejects-reads", "silent-followers"] {
        assert_eq!(assert_recovers(bug_name, &[READ_FROM_N2]).commits, 1, "{bug_name} needs no probe");
    }
}

#[test]
fn leader_that_rejects_every_read_is_a_liveness_failure() {
    assert_stalls(
        &run_primary_backup("rejects-reads", &[&READ_FROM_N2.replace("n2", "n1")], ""),
        Stall::Read,
        "leader n1",
    );
}

#[test]
fn failed_leadership_transfer_must_succeed_when_retried_after_faults_end() {
    assert_stalls(
        &run_primary_backup("loses-requests", &[TRANSFER_TO_N2], ""),
        Stall::Transfer,
        "voter n2 is up and connected",
    );
    let admin_event_count =
        |verdict: Verdict| verdict.trace.iter().filter_map(AdminEvent::from_record).count();
    assert_eq!(admin_event_count(assert_recovers("", &[ISOLATE_N2, TRANSFER_TO_N2])), 2);
    assert_eq!(admin_event_count(assert_recovers("", &[&TRANSFER_TO_N2.replace("350ms", "950ms")])), 1);
}

#[test]
fn request_that_a_standing_filter_may_block_is_retried_in_a_control_run() {
    let drop_timeout_now = r#"{ "at": "0s", "do": { "drop": { "kind": "TimeoutNow" } }, "standing": true }"#;
    for (request, stall_kind) in
        [(TRANSFER_TO_N2, Stall::Transfer), (READ_FROM_N2, Stall::Read), (DEMOTE_N2, Stall::Change)]
    {
        let verdict = run_primary_backup("loses-requests", &[drop_timeout_now, request], "");
        assert_stalls(&verdict, stall_kind, "this control run ended them");
    }
}

#[test]
fn verdict_reports_an_unfinished_request_that_could_not_be_retried() {
    let drop_timeout_now = r#"{ "at": "0s", "do": { "drop": { "kind": "TimeoutNow" } }, "standing": true }"#;
    let slow_network_json = r#""network": { "latency": "40ms" },"#;
    assert_eq!(
        run_primary_backup("loses-requests", &[TRANSFER_TO_N2], slow_network_json).omitted_probe(),
        Some(Stall::Transfer.title())
    );
    assert_eq!(
        assert_recovers("", &[drop_timeout_now, READ_FROM_N2, DEMOTE_N2]).omitted_probe(),
        None,
        "both requests complete"
    );
    assert_eq!(assert_recovers("", &[ISOLATE_N2, TRANSFER_TO_N2]).omitted_probe(), None, "the probe runs");
}

#[test]
fn healthy_cluster_must_commit_at_least_one_membership_change() {
    assert_stalls(&run_primary_backup("loses-requests", &[DEMOTE_N2], ""), Stall::Change, "(0 refused)");
    assert_stalls(
        &run_primary_backup("refuses-changes", &[DEMOTE_N2], ""),
        Stall::Change,
        "the last was for voters {n1}",
    );
    assert_eq!(completed_membership_changes(&assert_recovers("", &[DEMOTE_N2])), [(0b01, 0b10)]);
    assert_eq!(completed_membership_changes(&assert_recovers("no-learners", &[DEMOTE_N2])), [(0b01, 0)]);
}

#[test]
fn final_state_expectation_ignores_requests_made_by_the_liveness_check() {
    for (voter_count, expected_outcome) in [(2, Outcome::Held), (1, Outcome::Unmet)] {
        let expect_json = format!(r#""expect": [{{ "finally": "count(voters) == {voter_count}" }}],"#);
        let verdict = run_primary_backup("no-learners", &[DEMOTE_N2], &expect_json);
        assert_eq!(
            (verdict.outcome(), completed_membership_changes(&verdict)),
            (expected_outcome, vec![(0b01, 0)])
        );
    }
}

#[test]
fn never_leaving_joint_consensus_is_a_liveness_failure() {
    let remove_n2 = r#"{ "at": "5990ms", "do": { "remove": { "node": "n2" } } }"#;
    assert_stalls(&run_primary_backup("stays-joint", &[remove_n2], ""), Stall::Joint, "{n1, n2} -> {n1}");
    assert_eq!(
        completed_membership_changes(&assert_recovers("leaves-joint-on-request", &[remove_n2])),
        [(0b01, 0)]
    );
}

#[test]
fn follower_fails_liveness_only_if_it_never_catches_up_under_load() {
    let timeline = [DEMOTE_N2, r#"{ "at": "500ms", "do": { "crash": { "node": "n2" } }, "for": "500ms" }"#];
    let clients_json = r#""clients": [{ "count": 1, "every": "200ms", "reads": 0.0 }],"#;
    assert_stalls(
        &run_primary_backup("restarts-download", &timeline, clients_json),
        Stall::CatchUp,
        "n2 stayed at applied index 0",
    );
    let slow_download_run = run_primary_backup("slow-download", &timeline, clients_json);
    assert!(
        slow_download_run.settling == RecoveryOutcome::Settled && slow_download_run.time > 32_000 * MS,
        "{:?}",
        slow_download_run.expected
    );
    let fast_download_run = run_primary_backup("", &timeline, clients_json);
    assert!(
        fast_download_run.settling == RecoveryOutcome::Settled && fast_download_run.time < 7_000 * MS,
        "{:?}",
        fast_download_run.expected
    );
}

#[test]
fn a_node_with_a_replaced_disk_returns_in_its_former_role() {
    let replace_n2_disk = r#"{ "at": "1s", "do": { "replace_disk": { "node": "n2" } } }"#;
    let recorded_actions =
        assert_recovers("", &[replace_n2_disk]).action_log.expect("actions are recorded").actions;
    assert!(recorded_actions.iter().any(|timeline_entry| matches!(
        timeline_entry.action,
        Action::Administer(_, AdminRequest::SwapDisk)
    )));
    assert!(
        !recorded_actions.iter().any(|timeline_entry| matches!(timeline_entry.action, Action::Wipe(..))),
        "shrinking must keep the guards"
    );
    assert_eq!(
        completed_membership_changes(&assert_recovers("", &[replace_n2_disk])),
        [(0b01, 0), (0b11, 0)]
    );
    assert_eq!(
        completed_membership_changes(&assert_recovers("", &[DEMOTE_N2, replace_n2_disk])),
        [(0b01, 0b10), (0b01, 0), (0b01, 0b10)]
    );
}
