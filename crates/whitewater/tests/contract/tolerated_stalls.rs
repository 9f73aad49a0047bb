//! The liveness check tolerates a stalled cluster only if injected faults explain the stall. What the
//! system reports about itself never makes a stall acceptable.
//!
//! The system under test is primary-backup: n1 always leads, and there is no failover. Safety checks
//! are off, because the system is not Raft.

use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::contract_types::HardState;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::{Outcome, RecoveryOutcome, Verdict};

/// A primary-backup system in which each field switches on one bug.
#[derive(Clone, Copy)]
struct BuggySystem {
    never_leads: bool,
    never_answers: bool,
    /// Whether n2 keeps sending vote requests.
    requests_votes: bool,
    term_of_n2: u64,
    /// A bit mask of the nodes that halt at their first event.
    halting_nodes_mask: u64,
    /// A bit mask of the nodes to which the leader n1 never sends messages.
    ignored_peers_mask: u64,
    /// A bit mask of the nodes to which the leader n1 stops sending messages after 200 ms.
    abandoned_peers_mask: u64,
    /// A bit mask of the voters that every node reports as its current configuration.
    reported_voters_mask: Option<u64>,
}

struct BuggyNode {
    bugs: BuggySystem,
    id: NodeId,
    log: Vec<Entry>,
}

impl System for BuggySystem {
    type Replica = BuggyNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let option_value = |name: &str| config.options.get(name).copied();
        Ok(Self {
            never_leads: option_value("never_leads").is_some(),
            never_answers: option_value("never_answers").is_some(),
            requests_votes: option_value("campaigns").is_some(),
            term_of_n2: option_value("term_of_n2").unwrap_or(1),
            halting_nodes_mask: option_value("halts").unwrap_or(0),
            ignored_peers_mask: option_value("skips").unwrap_or(0),
            abandoned_peers_mask: option_value("abandons").unwrap_or(0),
            reported_voters_mask: option_value("claims"),
        })
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, BuggyNode>) -> BuggyNode {
        effects.set_interval_timer(crate::MS);
        BuggyNode { bugs: *self, id: start_state.node, log: Vec::new() }
    }

    fn abilities(&self) -> &[Ability] {
        &[Ability::Members]
    }
}

impl BuggyNode {
    fn is_leader(&self) -> bool {
        self.id == NodeId(0) && !self.bugs.never_leads
    }

    fn append(&mut self, entry: Entry, effects: &mut Effects<'_, Self>) {
        self.log.push(entry);
        let index = self.log.len() as Index;
        effects.write(Some(HardState { term: 1, vote: None }), Some((index, &[entry])));
        effects.sync_async(index);
        effects.apply(index, entry.command);
    }
}

impl Replica for BuggyNode {
    /// A message is either the leader's whole log or, if `None`, a vote request.
    type Message = Option<Vec<Entry>>;

    fn handle(&mut self, event: Event<'_, Self::Message>, effects: &mut Effects<'_, Self>) {
        match event {
            _ if self.bugs.halting_nodes_mask & self.id.bit() != 0 => effects.halt(),
            Event::Timer(_) if self.is_leader() => {
                if effects.clock() > 200 * crate::MS {
                    self.bugs.ignored_peers_mask |= self.bugs.abandoned_peers_mask;
                }
                let peers = (1..3).map(NodeId).filter(|peer| self.bugs.ignored_peers_mask & peer.bit() == 0);
                peers.for_each(|peer| effects.send(peer, &Some(self.log.clone())));
                effects.set_interval_timer(50 * crate::MS);
            }
            Event::Timer(_) if self.bugs.requests_votes && self.id == NodeId(1) => {
                effects.send(NodeId(2), &None);
                effects.set_interval_timer(50 * crate::MS);
            }
            Event::Message { message, .. } => {
                message.iter().flatten().skip(self.log.len()).for_each(|entry| self.append(*entry, effects));
            }
            Event::Request { command, .. } if self.is_leader() && !self.bugs.never_answers => {
                self.append(Entry { term: 1, command: Some(command) }, effects);
                effects.reply(command, self.log.len() as Index);
            }
            Event::Timer(_) | Event::Request { .. } | Event::Durable(_) | Event::DiskFailed => {}
        }
    }

    fn describe(message: &Self::Message) -> MessageInfo {
        let kind = if message.is_some() { Kind::Other } else { Kind::RequestVote };
        MessageInfo { kind, ..MessageInfo::default() }
    }
}

impl Observe for BuggyNode {
    fn look(&self) -> Observation {
        let role = if self.is_leader() { Role::Leader } else { Role::Follower };
        let last_index = self.log.len() as Index;
        Observation {
            role,
            term: if self.id == NodeId(1) { self.bugs.term_of_n2 } else { 1 },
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
        self.bugs.reported_voters_mask.map(|voters| Membership { voters, ..Membership::default() })
    }
}

/// Runs three nodes with the given system options, and injects `faults` at 300 ms. Every fault except a
/// disk wipe stays in effect while the simulator waits for the cluster to recover. Also returns the first excuse.
fn run_buggy_system(options: &[(&str, u64)], faults: &[&str]) -> (Verdict, Option<String>) {
    let timeline_entry_json = |fault: &&str| {
        format!(r#"{{ "at": "300ms", "do": {{ {fault} }}, "standing": {} }},"#, !fault.contains("wipe"))
    };
    let scenario_json = format!(
        r#"{{ "version": 1, "name": "excuses", "about": "A stall.", "nodes": 3, "run_for": "1s",
            "beyond_raft": true, "settle_within": "2s",
            "timeline": [{{ "at": "10ms", "do": {{ "request": {{ "node": "n1" }} }} }}, {}] }}"#,
        faults.iter().map(timeline_entry_json).collect::<String>()
    );
    let mut plan = Scenario::parse("excuses.json", &scenario_json)
        .unwrap_or_else(|errors| panic!("{}", errors[0]))
        .plan(1);
    plan.system
        .options
        .extend([("members", 3)].iter().chain(options).map(|(name, value)| ((*name).to_owned(), *value)));
    let mut simulation = Simulation::<BuggySystem>::new();
    let verdict = simulation.run(plan, &Settings { checks: false, ..Settings::default() });
    let verdict = verdict.expect("the plan is supported");
    let excuse = verdict.details.excuse.clone();
    (verdict, excuse)
}

#[track_caller]
fn assert_stalls(options: &[(&str, u64)], faults: &[&str], expected_reason: &str) {
    let (verdict, _) = run_buggy_system(options, faults);
    assert_eq!(
        (verdict.settling, verdict.outcome(), verdict.liveness_skip_reason()),
        (RecoveryOutcome::Stalled, Outcome::Unmet, None)
    );
    let stall_text = &verdict.stalled.expect("a stall has a finding").facts[0].text;
    assert!(stall_text.contains(expected_reason), "{stall_text}");
}

#[track_caller]
fn assert_stall_tolerated(options: &[(&str, u64)], faults: &[&str], expected_reason: &str) {
    let (verdict, _) = run_buggy_system(options, faults);
    assert_eq!(verdict.settling, RecoveryOutcome::Impossible, "{:?}", verdict.expected);
    assert!(
        verdict.liveness_skip_reason().unwrap_or_default().contains(expected_reason),
        "{:?}",
        verdict.liveness_skip_reason()
    );
}

/// The stage under leader n1 is excused, so the check crashes n1, which this system cannot survive.
#[track_caller]
fn assert_stalls_only_in_failover(options: &[(&str, u64)], faults: &[&str]) {
    assert_stalls(options, faults, "there is no leader");
}

#[track_caller]
fn assert_first_excuse(options: &[(&str, u64)], faults: &[&str], expected_reason: &str) {
    let (_, excuse) = run_buggy_system(options, faults);
    assert!(excuse.as_ref().is_some_and(|reason| reason.contains(expected_reason)), "{excuse:?}");
}

#[track_caller]
fn assert_stalls_without_excuse(options: &[(&str, u64)], faults: &[&str], expected_reason: &str) {
    assert_stalls(options, faults, expected_reason);
    assert_eq!(run_buggy_system(options, faults).1, None);
}

const NEVER_LEADS: (&str, u64) = ("never_leads", 1);
const NEVER_ANSWERS: (&str, u64) = ("never_answers", 1);
const CRASH_N3: &str = r#""crash": { "node": "n3" }"#;

#[test]
fn stall_fails_liveness_whatever_membership_the_nodes_report() {
    for reported_voters_mask in [0, 0b100, 0b101] {
        assert_stalls(
            &[NEVER_LEADS, ("claims", reported_voters_mask)],
            &[],
            "no leader, although {n1, n2, n3} are up",
        );
        assert_stalls(
            &[NEVER_LEADS, ("claims", reported_voters_mask)],
            &[CRASH_N3],
            "no leader, although {n1, n2} are up",
        );
    }
}

#[test]
fn nodes_outside_the_self_reported_membership_must_still_recover() {
    assert_stalls(&[("claims", 0b011), ("skips", 0b100)], &[], "but n3 did not catch up,");
    assert_stalls(&[("claims", 0b001)], &[], "no leader, although {n2, n3} are up");
}

#[test]
fn node_that_halts_without_an_injected_fault_fails_liveness() {
    assert_stalls(
        &[("halts", 0b011), ("members", 0)],
        &[CRASH_N3],
        "{n1, n2} halted without an injected fault",
    );
    assert_stalls(&[("halts", 0b100)], &[], "but n3 did not catch up, and n3 halted");
    assert_eq!(run_buggy_system(&[], &[CRASH_N3]).0.settling, RecoveryOutcome::Settled);
}

#[test]
fn stall_is_tolerated_when_injected_faults_leave_no_quorum() {
    for (fault, expected_reason) in [
        (r#""pause": { "node": "n2" }"#, ": n2 is paused, n3 is down"),
        (r#""fill_disk": { "node": "n2" }"#, ": n2 has a full disk, n3 is down"),
    ] {
        assert_stall_tolerated(&[NEVER_LEADS], &[CRASH_N3, fault], expected_reason);
    }
}

#[test]
fn message_filter_excuses_no_stall_that_outlasts_it() {
    let expected_reason = "no standing message filter excuses that";
    assert_stalls(&[NEVER_LEADS], &[CRASH_N3, r#""drop": { "from": "n2" }"#], expected_reason);
    assert_stalls(
        &[NEVER_LEADS, ("campaigns", 1)],
        &[r#""drop": { "kind": "request_vote" }"#],
        expected_reason,
    );
}

#[test]
fn dropped_vote_requests_excuse_no_stall_under_a_leader() {
    let drop_vote_requests = [r#""drop": { "kind": "request_vote" }"#];
    assert_stalls(
        &[NEVER_ANSWERS, ("campaigns", 1)],
        &drop_vote_requests,
        "although n1 is connected to a healthy quorum",
    );
}

#[test]
fn stall_under_a_faulty_leader_is_tolerated_only_if_its_heartbeats_arrive() {
    let stall_leader_disk = [r#""stall_disk": { "node": "n1" }"#];
    assert_stalls_only_in_failover(&[NEVER_ANSWERS], &stall_leader_disk);
    assert_first_excuse(&[NEVER_ANSWERS], &stall_leader_disk, "leader n1 has a stalled disk");
    assert_first_excuse(
        &[NEVER_ANSWERS, ("skips", 0b100)],
        &stall_leader_disk,
        "leader n1 has a stalled disk",
    );
    assert_stalls_without_excuse(
        &[NEVER_ANSWERS, ("skips", 0b110)],
        &stall_leader_disk,
        "although {n2, n3} are up",
    );
    assert_stalls(&[], &[r#""pause": { "node": "n1" }"#], "although {n2, n3} are up");
}

#[test]
fn stall_with_an_unreachable_leader_is_tolerated_only_without_check_quorum() {
    let inbound_cut = [r#""isolate": { "node": "n1", "one_way": "in" }"#];
    assert_stalls_only_in_failover(&[NEVER_ANSWERS], &inbound_cut);
    assert_first_excuse(&[NEVER_ANSWERS], &inbound_cut, "messages from n2 to n1 are blocked");
    assert_stalls_without_excuse(
        &[NEVER_ANSWERS, ("check_quorum", 1)],
        &inbound_cut,
        "although {n2, n3} are up",
    );
}

#[test]
fn follower_that_ignores_a_candidate_for_an_unreachable_leader_fails_liveness() {
    let inbound_cut = [r#""isolate": { "node": "n1", "one_way": "in" }"#];
    let options = [NEVER_ANSWERS, ("claims", 0b111), ("term_of_n2", 3), ("campaigns", 1)];
    assert_first_excuse(&options[..3], &inbound_cut, "its heartbeats keep the others");
    assert_stalls_without_excuse(&options, &inbound_cut, "ignore");
}

#[test]
fn stall_unrelated_to_a_disk_wipe_fails_liveness() {
    let wipe_n3 = [r#""wipe": { "node": "n3" }"#];
    assert_stalls(&[], &wipe_n3, "no leader");
    assert_stalls(&[NEVER_ANSWERS], &wipe_n3, "does not complete new requests");
    assert_stalls(&[("skips", 0b010)], &wipe_n3, "but n2 did not catch up,");
    // The leader never sent n3 any entries, so wiping n3's disk lost no data and cannot explain the
    // stall.
    assert_stalls(&[("skips", 0b100)], &wipe_n3, "but n3 did not catch up,");
}

#[test]
fn wiped_node_must_catch_up_if_the_system_supports_wipe_recovery() {
    let wipe_n3 = [r#""wipe": { "node": "n3" }"#];
    // The wipe does not excuse n2, which this system loses once its leader has restarted.
    assert_stalls(&[("abandons", 0b100)], &wipe_n3, "but {n2, n3} did not catch up,");
    assert_first_excuse(&[("abandons", 0b100)], &wipe_n3, "a wipe erased the log of n3");
    assert_stalls(&[("abandons", 0b100), ("recover_wiped", 1)], &wipe_n3, "but n3 did not catch up,");
}

#[test]
fn stall_fails_liveness_if_only_unused_message_kinds_are_blocked() {
    for (fault_name, extra_fields) in [("drop", ""), ("hold", ""), ("delay", r#", "takes": "10s""#)] {
        let fault_for_kind =
            |message_kind| format!(r#""{fault_name}": {{ "kind": "{message_kind}"{extra_fields} }}"#);
        for message_kind in ["PreVote", "install_snapshot", "request_vote", "append_entries"] {
            assert_stalls(
                &[NEVER_LEADS],
                &[&fault_for_kind(message_kind)],
                "no leader, although {n1, n2, n3} are up",
            );
            assert_stalls(&[("skips", 0b100)], &[&fault_for_kind(message_kind)], "but n3 did not catch up,");
        }
        assert_stalls(&[], &[&fault_for_kind("PreVote")], "no leader, although {n2, n3} are up");
    }
}

#[test]
fn no_message_delay_excuses_a_stall_that_outlasts_it() {
    let delay_to_n2 = |duration| format!(r#""delay": {{ "to": "n2", "takes": "{duration}" }}"#);
    assert_stalls(&[NEVER_LEADS], &[CRASH_N3, &delay_to_n2("10s")], "this control run ended each `delay`");
    assert_stalls(&[NEVER_LEADS], &[CRASH_N3, &delay_to_n2("100ms")], "no leader, although {n1, n2} are up");
}
