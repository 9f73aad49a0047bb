//! Reads, transfers and membership changes complete on a healthy cluster, and load starves no follower.
//!
//! The system is primary-backup without failover, so each scenario rules out the leader crash in
//! stage 2 of the recovery check. Safety checks are off, because it is not Raft.

use crate::MS;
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
use whitewater_sim::stall::Stall;
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::{Outcome, RecoveryOutcome, Verdict};

/// A primary-backup system, with the name of its bug or quirk.
struct PrimaryBackup(String);

struct Node {
    quirk: String,
    id: NodeId,
    nodes: u8,
    leader: NodeId,
    log: Vec<Entry>,
    /// After a restart: the length of the log that is being downloaded, and when the download ends.
    download: Option<(usize, Nanos)>,
}

#[derive(Clone, Default)]
enum Message {
    #[default]
    TakeOver,
    Log(Vec<Entry>),
    Read(Command),
}

impl System for PrimaryBackup {
    type Replica = Node;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self(config.bug.clone().unwrap_or_default()))
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Node>) -> Node {
        effects.set_interval_timer(MS);
        let download = (effects.clock() > 0).then_some((0, 0));
        Node {
            quirk: self.0.clone(),
            id: boot.node,
            nodes: boot.voters,
            leader: NodeId(0),
            log: Vec::new(),
            download,
        }
    }

    fn abilities(&self) -> &[Ability] {
        &[Ability::Members, Ability::Transfer]
    }
}

impl Node {
    fn append(&mut self, command: Option<Command>, effects: &mut Effects<'_, Self>) {
        let entry = Entry { term: 1, command };
        self.log.push(entry);
        let index = self.log.len() as Index;
        effects.write(Some(HardState { term: 1, vote: None }), Some((index, &[entry])));
        effects.sync_async(index);
        effects.apply(index, command);
    }

    fn replicate(&mut self, log: &[Entry], effects: &mut Effects<'_, Self>) {
        if let Some((length, end_time)) = &mut self.download {
            if *length == 0 || self.quirk == "restarts-download" && *length < log.len() {
                let duration_ms = if self.quirk == "slow-download" { 16_000 } else { 1_000 };
                (*length, *end_time) = (log.len(), effects.clock() + duration_ms * MS);
            }
            if effects.clock() < *end_time {
                return;
            }
        }
        self.download = None;
        log.iter().skip(self.log.len()).for_each(|entry| self.append(entry.command, effects));
    }

    fn request(&mut self, command: Command, read_only: bool, effects: &mut Effects<'_, Self>) {
        match (self.id == self.leader, read_only, self.quirk.as_str()) {
            (false, _, "silent-followers") => {}
            (false, false, _) | (_, true, "rejects-reads") => {
                effects.refuse(command, NotLeader { hint: Some(self.leader) })
            }
            (false, true, _) => effects.send(self.leader, &Message::Read(command)),
            (true, true, _) => effects.answer(command),
            (true, false, _) => {
                self.append(Some(command), effects);
                effects.reply(command, self.log.len() as Index);
            }
        }
    }
}

impl Replica for Node {
    type Message = Message;

    fn handle(&mut self, event: Event<'_, Message>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(_) => {
                let peers =
                    (0..self.nodes).map(NodeId).filter(|peer| self.id == self.leader && *peer != self.id);
                peers.for_each(|peer| effects.send(peer, &Message::Log(self.log.clone())));
                effects.set_interval_timer(100 * MS);
            }
            Event::Message { from, message: Message::Log(log) } => {
                self.leader = from;
                self.replicate(log, effects);
            }
            Event::Message { .. } if self.quirk == "loses-requests" => {}
            Event::Message { message: Message::TakeOver, .. } => self.leader = self.id,
            Event::Message { message: Message::Read(command), .. } => effects.answer(*command),
            Event::Request { command, read_only } => self.request(command, read_only, effects),
            Event::Durable(_) | Event::DiskFailed => {}
        }
    }

    fn describe(_: &Message) -> MessageInfo {
        MessageInfo::default()
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        effects.send(to, &Message::TakeOver);
        if self.quirk != "loses-requests" && effects.clock() > 500 * MS {
            self.leader = to;
        }
    }

    fn change_members(&mut self, requested: Membership, effects: &mut Effects<'_, Self>) {
        match self.quirk.as_str() {
            "loses-requests" => {}
            "refuses-changes" => effects.change_refused(),
            "no-learners" if requested.learners != 0 => effects.change_refused(),
            "stays-joint" | "leaves-joint-on-request" if self.log.is_empty() => {
                self.append(Membership { outgoing: 0b11, ..requested }.to_command(), effects);
            }
            "stays-joint" if self.membership().is_some_and(Membership::is_joint) => effects.change_refused(),
            _ => {
                self.append(requested.to_command(), effects);
                effects.members_changed(requested);
            }
        }
    }
}

impl Observe for Node {
    fn look(&self) -> Observation {
        let role = if self.id == self.leader { Role::Leader } else { Role::Follower };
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
        let logged = self.log.iter().rev().find_map(|entry| Membership::from_command(entry.command?));
        Some(logged.unwrap_or(Membership::of_first(2)))
    }
}

/// Runs n1 and n2 with the given timeline entries and other scenario fields.
fn run(quirk: &str, timeline: &[&str], fields: &str) -> Verdict {
    let text = format!(
        r#"{{ "version": 1, "name": "probes", "about": "A test.", "nodes": 2, "run_for": "6s", {fields}
            "system": {{ "whitewater": {{ "members": 2 }} }}, "timeline": [{}] }}"#,
        timeline.join(",")
    );
    let mut plan =
        Scenario::parse("probes.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1);
    plan.system.bug = Some(quirk.to_owned());
    let settings = Settings { checks: false, keep: Keep::All, story: true, ..Settings::default() };
    Simulation::<PrimaryBackup>::new().run(plan, &settings).expect("the plan is supported")
}

#[track_caller]
fn assert_recovers(quirk: &str, timeline: &[&str]) -> Verdict {
    let verdict = run(quirk, timeline, "");
    assert_eq!(verdict.settling, RecoveryOutcome::Settled, "{:?}", verdict.expected);
    verdict
}

#[track_caller]
fn assert_stalls(verdict: &Verdict, kind: Stall, detail: &str) {
    let stall = verdict.stalled.as_ref().expect("the run stalls");
    assert!(stall.facts[0].text.contains(detail), "{stall:?}");
    assert_eq!((Stall::of(stall), verdict.outcome()), (kind, Outcome::Unmet));
}

/// The voters and learners of each completed change.
fn completed_changes(verdict: &Verdict) -> Vec<(u64, u64)> {
    let done = verdict.trace.iter().filter(|record| AdminEvent::of(record) == Some(AdminEvent::Changed));
    done.map(AdminEvent::members).map(|members| (members.voters, members.learners)).collect()
}

const OUTAGE: &str = r#"{ "at": "200ms", "do": { "isolate": { "node": "n2" } }, "for": "200ms" }"#;
const READ: &str =
    r#"{ "at": "350ms", "do": { "request": { "node": "n2", "client": 1, "what": { "get": 0 } } } }"#;
const TRANSFER: &str = r#"{ "at": "350ms", "do": { "transfer": { "to": "n2" } } }"#;
const DEMOTE: &str = r#"{ "at": "10ms", "do": { "add": { "node": "n2", "learner": true } } }"#;

#[test]
fn a_forwarded_read_must_get_a_response() {
    assert_stalls(&run("loses-requests", &[READ], ""), Stall::Read, "follower n2 is up and connected");
    let write = r#"{ "at": "100ms", "do": { "request": { "node": "n2" } } }"#;
    assert_eq!(assert_recovers("", &[write, OUTAGE, READ]).commits, 3, "a third write follows the probe");
    for quirk in ["", "rejects-reads", "silent-followers"] {
        assert_eq!(assert_recovers(quirk, &[READ]).commits, 1, "{quirk} needs no probe");
    }
}

#[test]
fn a_leader_must_answer_reads() {
    assert_stalls(&run("rejects-reads", &[&READ.replace("n2", "n1")], ""), Stall::Read, "leader n1");
}

#[test]
fn a_failed_transfer_must_succeed_on_the_healthy_cluster() {
    assert_stalls(&run("loses-requests", &[TRANSFER], ""), Stall::Transfer, "voter n2 is up and connected");
    let admin_event_count = |verdict: Verdict| verdict.trace.iter().filter_map(AdminEvent::of).count();
    assert_eq!(admin_event_count(assert_recovers("", &[OUTAGE, TRANSFER])), 2);
    assert_eq!(admin_event_count(assert_recovers("", &[&TRANSFER.replace("350ms", "950ms")])), 1);
    let permanent_drop = r#"{ "at": "0s", "do": { "drop": { "kind": "TimeoutNow" } }, "standing": true }"#;
    assert_eq!(admin_event_count(assert_recovers("loses-requests", &[permanent_drop, TRANSFER])), 1);
}

#[test]
fn omitted_liveness_probe_is_reported() {
    let permanent_drop = r#"{ "at": "0s", "do": { "drop": { "kind": "TimeoutNow" } }, "standing": true }"#;
    for (request, kind) in [(TRANSFER, Stall::Transfer), (READ, Stall::Read), (DEMOTE, Stall::Change)] {
        assert_eq!(
            assert_recovers("loses-requests", &[permanent_drop, request]).omitted_probe(),
            Some(kind.title())
        );
    }
    let slow_links = r#""network": { "latency": "40ms" },"#;
    assert_eq!(run("loses-requests", &[TRANSFER], slow_links).omitted_probe(), Some(Stall::Transfer.title()));
    assert_eq!(
        assert_recovers("", &[permanent_drop, READ, DEMOTE]).omitted_probe(),
        None,
        "both requests complete"
    );
    assert_eq!(assert_recovers("", &[OUTAGE, TRANSFER]).omitted_probe(), None, "the probe runs");
}

#[test]
fn some_membership_change_must_commit_on_a_healthy_cluster() {
    assert_stalls(&run("loses-requests", &[DEMOTE], ""), Stall::Change, "(0 refused)");
    assert_stalls(&run("refuses-changes", &[DEMOTE], ""), Stall::Change, "the last was for voters {n1}");
    assert_eq!(completed_changes(&assert_recovers("", &[DEMOTE])), [(0b01, 0b10)]);
    assert_eq!(completed_changes(&assert_recovers("no-learners", &[DEMOTE])), [(0b01, 0)]);
}

#[test]
fn finally_expectation_ignores_liveness_probe_effects() {
    for (voters, outcome) in [(2, Outcome::Held), (1, Outcome::Unmet)] {
        let expect = format!(r#""expect": [{{ "finally": "count(voters) == {voters}" }}],"#);
        let verdict = run("no-learners", &[DEMOTE], &expect);
        assert_eq!((verdict.outcome(), completed_changes(&verdict)), (outcome, vec![(0b01, 0)]));
    }
}

#[test]
fn staying_in_joint_consensus_is_a_stall() {
    let remove = r#"{ "at": "5990ms", "do": { "remove": { "node": "n2" } } }"#;
    assert_stalls(&run("stays-joint", &[remove], ""), Stall::Joint, "{n1, n2} -> {n1}");
    assert_eq!(completed_changes(&assert_recovers("leaves-joint-on-request", &[remove])), [(0b01, 0)]);
}

#[test]
fn a_starved_follower_fails_and_a_slow_one_passes() {
    let timeline = [DEMOTE, r#"{ "at": "500ms", "do": { "crash": { "node": "n2" } }, "for": "500ms" }"#];
    let clients = r#""clients": [{ "count": 1, "every": "200ms", "reads": 0.0 }],"#;
    assert_stalls(
        &run("restarts-download", &timeline, clients),
        Stall::CatchUp,
        "n2 stayed at applied index 0",
    );
    let slow = run("slow-download", &timeline, clients);
    assert!(slow.settling == RecoveryOutcome::Settled && slow.time > 32_000 * MS, "{:?}", slow.expected);
    let fast = run("", &timeline, clients);
    assert!(fast.settling == RecoveryOutcome::Settled && fast.time < 7_000 * MS, "{:?}", fast.expected);
}

#[test]
fn a_node_with_a_replaced_disk_returns_in_its_former_role() {
    let replace = r#"{ "at": "1s", "do": { "replace_disk": { "node": "n2" } } }"#;
    let recorded = assert_recovers("", &[replace]).story.expect("actions are recorded").acts;
    assert!(recorded.iter().any(|entry| matches!(entry.act, Action::Administer(_, AdminRequest::SwapDisk))));
    assert!(
        !recorded.iter().any(|entry| matches!(entry.act, Action::Wipe(_))),
        "shrinking must keep the guards"
    );
    assert_eq!(completed_changes(&assert_recovers("", &[replace])), [(0b01, 0), (0b11, 0)]);
    assert_eq!(
        completed_changes(&assert_recovers("", &[DEMOTE, replace])),
        [(0b01, 0b10), (0b01, 0), (0b01, 0b10)]
    );
}
