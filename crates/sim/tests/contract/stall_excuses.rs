//! The liveness check excuses a stall only because of injected faults, never because of what the
//! system reports about itself.
//!
//! The system is primary-backup: n1 always leads, and there is no failover. Safety checks are off,
//! because it is not Raft.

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

/// The options that switch on bugs.
#[derive(Clone, Copy)]
struct BuggySystem {
    never_leads: bool,
    never_answers: bool,
    /// Whether n2 keeps sending vote requests.
    requests_votes: bool,
    /// A bit mask of the nodes that halt at their first event.
    halt_mask: u64,
    /// The nodes to which n1 sends nothing.
    skip_mask: u64,
    /// The nodes to which n1 sends nothing after 200 ms.
    abandon_mask: u64,
    /// The voters that every node claims to use.
    claimed_voters: Option<u64>,
}

struct Node {
    bugs: BuggySystem,
    id: NodeId,
    log: Vec<Entry>,
}

impl System for BuggySystem {
    type Replica = Node;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let option = |name: &str| config.options.get(name).copied();
        Ok(Self {
            never_leads: option("never_leads").is_some(),
            never_answers: option("never_answers").is_some(),
            requests_votes: option("campaigns").is_some(),
            halt_mask: option("halts").unwrap_or(0),
            skip_mask: option("skips").unwrap_or(0),
            abandon_mask: option("abandons").unwrap_or(0),
            claimed_voters: option("claims"),
        })
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Node>) -> Node {
        effects.set_interval_timer(crate::MS);
        Node { bugs: *self, id: boot.node, log: Vec::new() }
    }

    fn abilities(&self) -> &[Ability] {
        &[Ability::Members]
    }
}

impl Node {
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

impl Replica for Node {
    /// The leader's log, or `None` for a vote request.
    type Message = Option<Vec<Entry>>;

    fn handle(&mut self, event: Event<'_, Self::Message>, effects: &mut Effects<'_, Self>) {
        match event {
            _ if self.bugs.halt_mask & self.id.bit() != 0 => effects.halt(),
            Event::Timer(_) if self.is_leader() => {
                if effects.clock() > 200 * crate::MS {
                    self.bugs.skip_mask |= self.bugs.abandon_mask;
                }
                let peers = (1..3).map(NodeId).filter(|peer| self.bugs.skip_mask & peer.bit() == 0);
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

impl Observe for Node {
    fn look(&self) -> Observation {
        let role = if self.is_leader() { Role::Leader } else { Role::Follower };
        let last = self.log.len() as Index;
        Observation {
            role,
            term: 1,
            commit_index: last,
            last_applied: last,
            last_index: last,
            changed_from: None,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        self.log[index as usize - 1]
    }

    fn seen(&mut self) {}

    fn membership(&self) -> Option<Membership> {
        self.bugs.claimed_voters.map(|voters| Membership { voters, ..Membership::default() })
    }
}

/// Runs three nodes with these faults. Every fault except a wipe persists through the recovery phase.
fn run(options: &[(&str, u64)], faults: &[&str]) -> Verdict {
    let action = |fault: &&str| {
        format!(r#"{{ "at": "300ms", "do": {{ {fault} }}, "standing": {} }},"#, !fault.contains("wipe"))
    };
    let text = format!(
        r#"{{ "version": 1, "name": "excuses", "about": "A stall.", "nodes": 3, "run_for": "1s",
            "beyond_raft": true, "settle_within": "2s",
            "timeline": [{{ "at": "10ms", "do": {{ "request": {{ "node": "n1" }} }} }}, {}] }}"#,
        faults.iter().map(action).collect::<String>()
    );
    let mut plan =
        Scenario::parse("excuses.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1);
    plan.system
        .options
        .extend([("members", 3)].iter().chain(options).map(|(name, value)| ((*name).to_owned(), *value)));
    Simulation::<BuggySystem>::new()
        .run(plan, &Settings { checks: false, ..Settings::default() })
        .expect("the plan is supported")
}

#[track_caller]
fn assert_stalls(options: &[(&str, u64)], faults: &[&str], reason: &str) {
    let verdict = run(options, faults);
    assert_eq!(
        (verdict.settling, verdict.outcome(), verdict.liveness_skip_reason()),
        (RecoveryOutcome::Stalled, Outcome::Unmet, None)
    );
    let text = &verdict.stalled.expect("a stall has a finding").facts[0].text;
    assert!(text.contains(reason), "{text}");
}

#[track_caller]
fn assert_excused(options: &[(&str, u64)], faults: &[&str], reason: &str) {
    let verdict = run(options, faults);
    assert_eq!(verdict.settling, RecoveryOutcome::Impossible, "{:?}", verdict.expected);
    assert!(
        verdict.liveness_skip_reason().unwrap_or_default().contains(reason),
        "{:?}",
        verdict.liveness_skip_reason()
    );
}

const NEVER_LEADS: (&str, u64) = ("never_leads", 1);
const NEVER_ANSWERS: (&str, u64) = ("never_answers", 1);
const N3_DOWN: &str = r#""crash": { "node": "n3" }"#;

#[test]
fn self_reported_membership_does_not_excuse_a_stall() {
    for claimed_voters in [0, 0b100, 0b101] {
        assert_stalls(
            &[NEVER_LEADS, ("claims", claimed_voters)],
            &[],
            "no leader, although {n1, n2, n3} are up",
        );
        assert_stalls(
            &[NEVER_LEADS, ("claims", claimed_voters)],
            &[N3_DOWN],
            "no leader, although {n1, n2} are up",
        );
    }
}

#[test]
fn self_reported_membership_skips_no_node_or_recovery_stage() {
    assert_stalls(&[("claims", 0b011), ("skips", 0b100)], &[], "but n3 did not catch up,");
    assert_stalls(&[("claims", 0b001)], &[], "no leader, although {n2, n3} are up");
}

#[test]
fn halt_without_injected_fault_does_not_excuse_a_stall() {
    assert_stalls(
        &[("halts", 0b011), ("members", 0)],
        &[N3_DOWN],
        "{n1, n2} halted without an injected fault",
    );
    assert_stalls(&[("halts", 0b100)], &[], "but n3 did not catch up, and n3 halted");
    assert_eq!(run(&[], &[N3_DOWN]).settling, RecoveryOutcome::Settled);
}

#[test]
fn lost_quorum_excuses_a_stall_and_names_the_faults() {
    for (fault, reason) in [
        (r#""pause": { "node": "n2" }"#, ": n2 is paused, n3 is down"),
        (r#""fill_disk": { "node": "n2" }"#, ": n2 has a full disk, n3 is down"),
        (r#""drop": { "from": "n2" }"#, ": n3 is down, messages from n2 to n1 are blocked"),
    ] {
        assert_excused(&[NEVER_LEADS], &[N3_DOWN, fault], reason);
    }
}

#[test]
fn dropped_vote_requests_excuse_only_a_leaderless_stall() {
    let no_votes = [r#""drop": { "kind": "request_vote" }"#];
    assert_stalls(
        &[NEVER_ANSWERS, ("campaigns", 1)],
        &no_votes,
        "although n1 is connected to a healthy quorum",
    );
    assert_excused(&[NEVER_LEADS, ("campaigns", 1)], &no_votes, "no quorum of voters {n1, n2, n3}");
}

#[test]
fn faulty_leader_excuses_a_stall_only_if_heartbeats_arrive() {
    let stalled = [r#""stall_disk": { "node": "n1" }"#];
    assert_excused(&[NEVER_ANSWERS], &stalled, "leader n1 has a stalled disk");
    assert_excused(&[NEVER_ANSWERS, ("skips", 0b100)], &stalled, "leader n1 has a stalled disk");
    assert_stalls(&[NEVER_ANSWERS, ("skips", 0b110)], &stalled, "although {n2, n3} are up");
    assert_stalls(&[], &[r#""pause": { "node": "n1" }"#], "although {n2, n3} are up");
}

#[test]
fn leader_inbound_cut_excuses_a_stall_only_without_check_quorum() {
    let inbound_cut = [r#""isolate": { "node": "n1", "one_way": "in" }"#];
    assert_excused(&[NEVER_ANSWERS], &inbound_cut, "messages from n2 to n1 are blocked");
    assert_stalls(&[NEVER_ANSWERS, ("check_quorum", 1)], &inbound_cut, "although {n2, n3} are up");
}

#[test]
fn a_wipe_does_not_excuse_an_unrelated_stall() {
    let wipe = [r#""wipe": { "node": "n3" }"#];
    assert_stalls(&[], &wipe, "no leader");
    assert_stalls(&[NEVER_ANSWERS], &wipe, "does not complete new requests");
    assert_stalls(&[("skips", 0b010)], &wipe, "but n2 did not catch up,");
    // n3 had received nothing, so the wipe destroyed nothing.
    assert_stalls(&[("skips", 0b100)], &wipe, "but n3 did not catch up,");
}

#[test]
fn wipe_does_not_excuse_a_stall_with_recover_wiped() {
    let wipe = [r#""wipe": { "node": "n3" }"#];
    assert_excused(&[("abandons", 0b100)], &wipe, "a wipe erased the log of n3");
    assert_stalls(&[("abandons", 0b100), ("recover_wiped", 1)], &wipe, "but n3 did not catch up,");
}

#[test]
fn blocking_an_unused_message_kind_does_not_excuse_a_stall() {
    for (action, extra_fields) in [("drop", ""), ("hold", ""), ("delay", r#", "takes": "10s""#)] {
        let fault = |kind| format!(r#""{action}": {{ "kind": "{kind}"{extra_fields} }}"#);
        for kind in ["PreVote", "install_snapshot", "request_vote", "append_entries"] {
            assert_stalls(&[NEVER_LEADS], &[&fault(kind)], "no leader, although {n1, n2, n3} are up");
            assert_stalls(&[("skips", 0b100)], &[&fault(kind)], "but n3 did not catch up,");
        }
        assert_stalls(&[], &[&fault("PreVote")], "no leader, although {n2, n3} are up");
    }
}

#[test]
fn only_a_long_message_delay_excuses_a_stall() {
    let delay = |duration| format!(r#""delay": {{ "to": "n2", "takes": "{duration}" }}"#);
    assert_excused(&[NEVER_LEADS], &[N3_DOWN, &delay("10s")], "from n1 to n2 are blocked by a long delay");
    assert_stalls(&[NEVER_LEADS], &[N3_DOWN, &delay("100ms")], "no leader, although {n1, n2} are up");
}
