//! Only injected faults excuse a stall, whatever the system reports about itself.
//!
//! The system is a primary with backups: n1 always leads, and no other node ever takes over. Safety checks
//! are off, because it is no Raft.

use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::{Outcome, Settling, Verdict};
use whitewater_sim::words::HardState;

/// The options that switch on bugs.
#[derive(Clone, Copy)]
struct Bugs {
    never_leads: bool,
    never_answers: bool,
    /// Whether n2 keeps sending vote requests.
    campaigns: bool,
    /// The nodes that halt at their first event, as bits.
    halts: u64,
    /// The nodes to which n1 sends nothing.
    skips: u64,
    /// The nodes to which n1 sends nothing after 200 ms.
    abandons: u64,
    /// The voters that every node claims to use.
    claims: Option<u64>,
}

struct Node {
    bugs: Bugs,
    id: NodeId,
    log: Vec<Entry>,
}

impl System for Bugs {
    type Replica = Node;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        let option = |name: &str| choice.options.get(name).copied();
        Ok(Self {
            never_leads: option("never_leads").is_some(),
            never_answers: option("never_answers").is_some(),
            campaigns: option("campaigns").is_some(),
            halts: option("halts").unwrap_or(0),
            skips: option("skips").unwrap_or(0),
            abandons: option("abandons").unwrap_or(0),
            claims: option("claims"),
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
    fn leads(&self) -> bool {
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
            _ if self.bugs.halts & self.id.bit() != 0 => effects.halt(),
            Event::Timer(_) if self.leads() => {
                if effects.clock() > 200 * crate::MS {
                    self.bugs.skips |= self.bugs.abandons;
                }
                let peers = (1..3).map(NodeId).filter(|peer| self.bugs.skips & peer.bit() == 0);
                peers.for_each(|peer| effects.send(peer, &Some(self.log.clone())));
                effects.set_interval_timer(50 * crate::MS);
            }
            Event::Timer(_) if self.bugs.campaigns && self.id == NodeId(1) => {
                effects.send(NodeId(2), &None);
                effects.set_interval_timer(50 * crate::MS);
            }
            Event::Message { message, .. } => {
                message.iter().flatten().skip(self.log.len()).for_each(|entry| self.append(*entry, effects));
            }
            Event::Request { command, .. } if self.leads() && !self.bugs.never_answers => {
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
        let role = if self.leads() { Role::Leader } else { Role::Follower };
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
        self.bugs.claims.map(|voters| Membership { voters, ..Membership::default() })
    }
}

/// Runs three nodes, all of which come back to settle. Every fault except a wipe is standing.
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
        .extend([("members", 3)].iter().chain(options).map(|(name, n)| ((*name).to_owned(), *n)));
    Simulation::<Bugs>::new()
        .run(plan, &Settings { checks: false, ..Settings::default() })
        .expect("the plan is supported")
}

#[track_caller]
fn stalls(options: &[(&str, u64)], faults: &[&str], reason: &str) {
    let verdict = run(options, faults);
    assert_eq!(
        (verdict.settling, verdict.outcome(), verdict.excuse()),
        (Settling::Stalled, Outcome::Unmet, None)
    );
    let text = &verdict.stalled.expect("a stall has a finding").facts[0].text;
    assert!(text.contains(reason), "{text}");
}

#[track_caller]
fn is_excused(options: &[(&str, u64)], faults: &[&str], reason: &str) {
    let verdict = run(options, faults);
    assert_eq!(verdict.settling, Settling::Impossible, "{:?}", verdict.expected);
    assert!(verdict.excuse().unwrap_or_default().contains(reason), "{:?}", verdict.excuse());
}

const NEVER_LEADS: (&str, u64) = ("never_leads", 1);
const NEVER_ANSWERS: (&str, u64) = ("never_answers", 1);
const N3_DOWN: &str = r#""crash": { "node": "n3" }"#;

#[test]
fn a_claimed_configuration_is_no_excuse() {
    for claims in [0, 0b100, 0b101] {
        stalls(&[NEVER_LEADS, ("claims", claims)], &[], "no leader, although {n1, n2, n3} are up");
        stalls(&[NEVER_LEADS, ("claims", claims)], &[N3_DOWN], "no leader, although {n1, n2} are up");
    }
}

#[test]
fn a_claimed_configuration_exempts_no_member_and_skips_no_stage() {
    stalls(&[("claims", 0b011), ("skips", 0b100)], &[], "but n3 did not catch up,");
    stalls(&[("claims", 0b001)], &[], "no leader, although {n2, n3} are up");
}

#[test]
fn a_node_that_halts_by_itself_is_no_excuse() {
    stalls(&[("halts", 0b011), ("members", 0)], &[N3_DOWN], "{n1, n2} halted without an injected fault");
    stalls(&[("halts", 0b100)], &[], "but n3 did not catch up, and n3 halted");
    assert_eq!(run(&[], &[N3_DOWN]).settling, Settling::Settled);
}

#[test]
fn a_lost_quorum_is_excused_with_the_faults_that_cause_it() {
    for (fault, reason) in [
        (r#""pause": { "node": "n2" }"#, ": n2 is paused, n3 is down"),
        (r#""fill_disk": { "node": "n2" }"#, ": n2 has a full disk, n3 is down"),
        (r#""drop": { "from": "n2" }"#, ": n3 is down, messages from n2 to n1 are blocked"),
    ] {
        is_excused(&[NEVER_LEADS], &[N3_DOWN, fault], reason);
    }
}

#[test]
fn blocked_elections_do_not_excuse_a_leader_that_needs_none() {
    let no_votes = [r#""drop": { "kind": "request_vote" }"#];
    stalls(&[NEVER_ANSWERS, ("campaigns", 1)], &no_votes, "although n1 is connected to a healthy quorum");
    is_excused(&[NEVER_LEADS, ("campaigns", 1)], &no_votes, "no quorum of voters {n1, n2, n3}");
}

#[test]
fn a_faulty_leader_is_an_excuse_only_while_its_heartbeats_arrive() {
    let stalled = [r#""stall_disk": { "node": "n1" }"#];
    is_excused(&[NEVER_ANSWERS], &stalled, "leader n1 has a stalled disk");
    is_excused(&[NEVER_ANSWERS, ("skips", 0b100)], &stalled, "leader n1 has a stalled disk");
    stalls(&[NEVER_ANSWERS, ("skips", 0b110)], &stalled, "although {n2, n3} are up");
    stalls(&[], &[r#""pause": { "node": "n1" }"#], "although {n2, n3} are up");
}

#[test]
fn a_deaf_leader_is_no_excuse_if_the_scenario_enables_check_quorum() {
    let deaf = [r#""isolate": { "node": "n1", "one_way": "in" }"#];
    is_excused(&[NEVER_ANSWERS], &deaf, "messages from n2 to n1 are blocked");
    stalls(&[NEVER_ANSWERS, ("check_quorum", 1)], &deaf, "although {n2, n3} are up");
}

#[test]
fn a_wipe_does_not_excuse_an_unrelated_stall() {
    let wipe = [r#""wipe": { "node": "n3" }"#];
    stalls(&[], &wipe, "no leader");
    stalls(&[NEVER_ANSWERS], &wipe, "does not complete new requests");
    stalls(&[("skips", 0b010)], &wipe, "but n2 did not catch up,");
    // n3 had received nothing, so the wipe destroyed nothing.
    stalls(&[("skips", 0b100)], &wipe, "but n3 did not catch up,");
}

#[test]
fn a_wipe_is_no_excuse_for_a_system_that_recovers_wiped_followers() {
    let wipe = [r#""wipe": { "node": "n3" }"#];
    is_excused(&[("abandons", 0b100)], &wipe, "a wipe erased the log of n3");
    stalls(&[("abandons", 0b100), ("recover_wiped", 1)], &wipe, "but n3 did not catch up,");
}

#[test]
fn an_interception_of_a_kind_that_is_never_sent_is_no_excuse() {
    for (action, more) in [("drop", ""), ("hold", ""), ("delay", r#", "takes": "10s""#)] {
        let fault = |kind| format!(r#""{action}": {{ "kind": "{kind}"{more} }}"#);
        for kind in ["PreVote", "install_snapshot", "request_vote", "append_entries"] {
            stalls(&[NEVER_LEADS], &[&fault(kind)], "no leader, although {n1, n2, n3} are up");
            stalls(&[("skips", 0b100)], &[&fault(kind)], "but n3 did not catch up,");
        }
        stalls(&[], &[&fault("PreVote")], "no leader, although {n2, n3} are up");
    }
}

#[test]
fn only_a_long_delay_is_an_excuse() {
    let delay = |takes| format!(r#""delay": {{ "to": "n2", "takes": "{takes}" }}"#);
    is_excused(&[NEVER_LEADS], &[N3_DOWN, &delay("10s")], "from n1 to n2 are blocked by a long delay");
    stalls(&[NEVER_LEADS], &[N3_DOWN, &delay("100ms")], "no leader, although {n1, n2} are up");
}
