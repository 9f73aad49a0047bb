//! Tests of operator actions: `backup`, `restore`, `wipe` and `restart` with options.
//!
//! The system is a replicated log whose leader is always n1. It detects lost state: a node with an empty
//! replacement disk halts when the leader calls, and each message says how long a log the sender has seen
//! on the receiver. The option `flaw` breaks one rule of that claim.

use whitewater_check::membership::QuorumSizes;
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Observation, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::contract_types::{HardState, NotLeader};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::{Outcome, RecoveryOutcome, Verdict};

const MS: u64 = 1_000_000;
const LEADER: NodeId = NodeId(0);

const ACKNOWLEDGES_WHILE_EMPTY: u64 = 1;
const VOTES_WHILE_EMPTY: u64 = 2;
const PRE_VOTES_WHILE_EMPTY: u64 = 3;
const CAMPAIGNS_WHILE_EMPTY: u64 = 4;
const NEVER_HALTS_WHILE_EMPTY: u64 = 5;
const IGNORES_WITNESS: u64 = 6;
const HALTS_WHILE_HEALTHY: u64 = 7;

#[derive(Clone, Copy)]
struct GuardedSystem {
    flaw: u64,
    /// A bitmask: 1 declares the detection of empty disks, and 2 that of outdated disks.
    detects: u64,
    /// How many messages a node sends to the leader when it starts.
    greetings: u64,
    commit_quorum: u64,
}

#[derive(Clone, Default)]
struct Message {
    info: MessageInfo,
    log: Vec<Entry>,
    /// The longest log that the sender has seen on the receiver.
    seen_length: usize,
}

struct Node {
    flaw: u64,
    id: NodeId,
    is_empty: bool,
    log: Vec<Entry>,
    changed_from: Option<Index>,
    applied: usize,
    seen_lengths: Vec<usize>,
}

impl System for GuardedSystem {
    type Replica = Node;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let known_names = ["flaw", "detects", "greetings", "commit_quorum"];
        if let Some(name) = config.options.keys().find(|name| !known_names.contains(&name.as_str())) {
            return Err(Unsupported(format!("no option `{name}`")));
        }
        let option = |name: &str, default| config.options.get(name).copied().unwrap_or(default);
        let (flaw, greetings) = (option("flaw", 0), option("greetings", 0));
        if flaw > 0 && greetings > 0 {
            return Err(Unsupported("`flaw` excludes `greetings`".to_owned()));
        }
        Ok(Self { flaw, greetings, detects: option("detects", 3), commit_quorum: option("commit_quorum", 2) })
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Node>) -> Node {
        let is_empty = effects.kept().is_empty() && effects.has_replacement_disk();
        if effects.kept().is_empty() && !is_empty {
            effects.keep(b"cluster 1");
            effects.write(Some(HardState { term: 1, vote: Some(LEADER) }), None);
            effects.sync();
        }
        match start_state.node {
            LEADER => effects.set_interval_timer(start_state.heartbeat),
            _ => (0..self.greetings).for_each(|_| effects.send(LEADER, &Message::default())),
        }
        let (log, seen_lengths) = (start_state.log.to_vec(), vec![0; start_state.voters.into()]);
        Node {
            flaw: self.flaw,
            id: start_state.node,
            is_empty,
            log,
            changed_from: None,
            applied: 0,
            seen_lengths,
        }
    }

    fn abilities(&self) -> &[Ability] {
        const BOTH: &[Ability] = &[Ability::DetectsEmptyDisk, Ability::DetectsOutdatedDisk];
        [&[], &BOTH[..1], &BOTH[1..], BOTH][self.detects as usize]
    }

    fn quorum_sizes(&self) -> QuorumSizes {
        QuorumSizes::default().with(3, 2, self.commit_quorum as u32).expect("the quorums intersect")
    }

    fn waives() -> &'static [Property] {
        &[Property::ElectedByAQuorum]
    }
}

impl Node {
    fn append(&mut self, entries: &[Entry], effects: &mut Effects<'_, Self>) {
        let first_index = self.log.len() as Index + 1;
        self.changed_from.get_or_insert(first_index);
        self.log.extend(entries);
        effects.write(Some(HardState { term: 1, vote: Some(LEADER) }), Some((first_index, entries)));
        effects.sync();
    }

    fn apply_up_to(&mut self, length: usize, effects: &mut Effects<'_, Self>) {
        while self.applied < length {
            let command = self.log[self.applied].command;
            self.applied += 1;
            effects.apply(self.applied as Index, command);
            command
                .filter(|_| self.id == LEADER)
                .inspect(|command| effects.reply(*command, self.applied as Index));
        }
    }

    fn replicate(&self, effects: &mut Effects<'_, Self>) {
        let commit_index = Some(self.applied as Index);
        let info = MessageInfo { kind: Kind::AppendEntries, term: 1, commit_index, ..MessageInfo::default() };
        for (peer, seen_length) in (0..).map(NodeId).zip(&self.seen_lengths).skip(1) {
            effects.send(peer, &Message { info, log: self.log.clone(), seen_length: *seen_length });
        }
        effects.set_interval_timer(50 * MS);
    }

    fn follow(&mut self, message: &Message, effects: &mut Effects<'_, Self>) {
        if message.log.len() > self.log.len() {
            self.append(&message.log[self.log.len()..], effects);
        }
        let acknowledged = Some(message.log.len() as Index);
        let info =
            MessageInfo { kind: Kind::AppendEntriesReply, term: 1, acknowledged, ..MessageInfo::default() };
        effects.send(LEADER, &Message { info, ..Message::default() });
        self.apply_up_to(message.info.commit_index.unwrap_or(0) as usize, effects);
    }

    fn handle_while_empty(&mut self, message: &Message, effects: &mut Effects<'_, Self>) {
        let kind = match self.flaw {
            ACKNOWLEDGES_WHILE_EMPTY => {
                self.is_empty = false;
                return self.follow(message, effects);
            }
            VOTES_WHILE_EMPTY => Kind::RequestVoteReply,
            PRE_VOTES_WHILE_EMPTY => {
                Kind::Named(MessageName::new("PreVoteReply").expect("the name is valid"))
            }
            CAMPAIGNS_WHILE_EMPTY => Kind::RequestVote,
            NEVER_HALTS_WHILE_EMPTY => Kind::Other,
            _ => return effects.halt(),
        };
        let info = MessageInfo { kind, granted: Some(true), ..MessageInfo::default() };
        effects.send(LEADER, &Message { info, ..Message::default() });
    }
}

impl Replica for Node {
    type Message = Message;

    fn handle(&mut self, event: Event<'_, Message>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(_) => self.replicate(effects),
            Event::Request { command, .. } if self.id == LEADER => {
                self.append(&[Entry { term: 1, command: Some(command) }], effects);
                self.replicate(effects);
            }
            Event::Request { command, .. } => effects.refuse(command, NotLeader { hint: Some(LEADER) }),
            Event::Message { message, .. } if self.is_empty => self.handle_while_empty(message, effects),
            Event::Message { from, message } if self.id == LEADER => {
                let length = message.info.acknowledged.unwrap_or(0) as usize;
                self.seen_lengths[from.slot()] = self.seen_lengths[from.slot()].max(length);
                self.apply_up_to(length, effects);
            }
            Event::Message { message, .. } => {
                let is_outdated = message.seen_length > self.log.len() && self.flaw != IGNORES_WITNESS;
                match is_outdated || self.flaw == HALTS_WHILE_HEALTHY {
                    true => effects.halt(),
                    false => self.follow(message, effects),
                }
            }
            Event::DiskFailed => effects.halt(),
            Event::Durable(_) => {}
        }
    }

    fn describe(message: &Message) -> MessageInfo {
        message.info
    }
}

impl Observe for Node {
    fn look(&self) -> Observation {
        let (applied, last_index) = (self.applied as Index, self.log.len() as Index);
        Observation {
            role: if self.id == LEADER { Role::Leader } else { Role::Follower },
            term: (!self.is_empty).into(),
            commit_index: applied,
            last_applied: applied,
            last_index,
            changed_from: self.changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        self.log[index as usize - 1]
    }

    fn seen(&mut self) {
        self.changed_from = None;
    }
}

/// A write that only n1 and n2 store, and then the wipe of n2.
const WIPE: &str = r#"{ at: "50ms", do: { isolate: { node: "n3" } }, for: "400ms" },
    { at: "100ms", do: { request: { node: "n1" } } },
    { at: "200ms", do: { wipe: { node: "n2" } }, for: "10ms" }"#;

/// Like `WIPE`, with a restored backup.
const RESTORE: &str = r#"{ at: "50ms", do: { isolate: { node: "n3" } }, for: "400ms" },
    { at: "60ms", do: { backup: { node: "n2" } } },
    { at: "100ms", do: { request: { node: "n1" } } },
    { at: "200ms", do: { restore: { node: "n2" } }, for: "10ms" }"#;

fn plan(options: &str, timeline: &str, other_fields: &str) -> Plan {
    let text = format!(
        r#"{{ version: 1, name: "a", about: "A.", nodes: 3, run_for: "1s", system: {{ guarded: {{ {options} }} }},
            network: {{ latency: "2ms" }}, disk: {{ sync: "1ms" }}, timeline: [{timeline}], {other_fields} }}"#
    );
    Scenario::parse("a.json", &text).expect("the scenario is valid").plan(1)
}

fn try_run(plan: Plan) -> Result<Verdict, Unsupported> {
    Simulation::<GuardedSystem>::new()
        .run(plan, &Settings { keep: TraceRetention::All, ..Settings::default() })
}

fn run(options: &str, timeline: &str, other_fields: &str) -> Verdict {
    try_run(plan(options, timeline, other_fields)).expect("the system supports the plan")
}

fn refusal(options: &str, timeline: &str) -> String {
    try_run(plan(options, timeline, "")).expect_err("the plan is refused").0
}

fn count(verdict: &Verdict, node: u8, kind: RecordKind) -> usize {
    verdict.trace.iter().filter(|record| (record.node, record.what) == (NodeId(node), kind)).count()
}

#[track_caller]
fn assert_passed(verdict: &Verdict) {
    let failures = (Vec::from_iter(verdict.violations()), &verdict.stalled, &verdict.expected);
    assert_eq!(verdict.outcome(), Outcome::Held, "{failures:?}");
}

#[test]
fn node_that_halts_on_lost_state_passes_and_counts_as_down() {
    for timeline in [WIPE, RESTORE] {
        let verdict = run("", timeline, "");
        assert_passed(&verdict);
        assert_eq!(verdict.settling, RecoveryOutcome::Settled);
        assert!(count(&verdict, 1, RecordKind::Halted) > 0);
    }
}

#[test]
fn each_broken_rule_is_reported() {
    for (flaw, timeline, sentence) in [
        (ACKNOWLEDGES_WHILE_EMPTY, WIPE, "n2 acknowledged entries to n1, although it is a voter that lost"),
        (VOTES_WHILE_EMPTY, WIPE, "n2 granted n1 its vote, although"),
        (PRE_VOTES_WHILE_EMPTY, WIPE, "n2 granted n1 its pre-vote, although"),
        (CAMPAIGNS_WHILE_EMPTY, WIPE, "n2 started an election"),
        (NEVER_HALTS_WHILE_EMPTY, WIPE, "n2 did not halt in 1.5"),
        (IGNORES_WITNESS, RESTORE, "n2 did not halt on a message from n1"),
        (HALTS_WHILE_HEALTHY, "", "n2 halted, although its disk is intact"),
    ] {
        let verdict = run(&format!("flaw: {flaw}"), timeline, "");
        let facts = verdict.violations().flat_map(|violation| &violation.facts);
        let sentences: Vec<&str> = facts.map(|fact| fact.text.as_str()).collect();
        assert!(sentences.iter().any(|text| text.starts_with(sentence)), "flaw {flaw}: {sentences:?}");
    }
}

#[test]
fn time_limit_to_halt_starts_with_the_leaders_first_commit() {
    // The leader's first write is the simulator's, which comes only after the stages without load.
    let verdict = run(
        &format!("flaw: {NEVER_HALTS_WHILE_EMPTY}"),
        r#"{ at: "200ms", do: { wipe: { node: "n2" } } }"#,
        "",
    );
    let first_commit = verdict.trace.iter().find(|record| record.what == RecordKind::Committed).unwrap();
    assert!(verdict.violations().next().unwrap().at.time > first_commit.time + 1_500 * MS);
}

#[test]
fn checks_do_not_change_a_run_with_lost_state() {
    for (flaw, timeline) in [(0, WIPE), (0, RESTORE), (NEVER_HALTS_WHILE_EMPTY, WIPE)] {
        let plan = plan(&format!("flaw: {flaw}"), timeline, "");
        let digest = |checks| {
            let settings = Settings { checks, ..Settings::default() };
            Simulation::<GuardedSystem>::new().run(plan.clone(), &settings).unwrap().digest
        };
        assert_eq!(digest(true), digest(false));
    }
}

#[test]
fn halt_after_a_disk_error_or_without_a_claim_is_no_false_alarm() {
    let failing_disk = r#"{ at: "50ms", do: { fail_disk: { node: "n2" } } }, { at: "60ms", do: { request: { node: "n1" } } }"#;
    let without_claim = format!("detects: 0, flaw: {HALTS_WHILE_HEALTHY}");
    for (options, timeline) in [("", failing_disk), (&without_claim, "")] {
        let verdict = run(options, timeline, "settle: false");
        assert_passed(&verdict);
        assert_eq!(count(&verdict, 1, RecordKind::Halted), 1);
    }
}

#[test]
fn outdated_node_hears_only_from_witnesses() {
    // The leader never hears of the lost entry, or forgets it in a restart.
    let unheard =
        RESTORE.replace(r#"node: "n3" } }, for: "400ms""#, r#"node: "n2", one_way: "out" } }, for: "150ms""#);
    let forgotten = format!(r#"{RESTORE}, {{ at: "201ms", do: {{ crash: {{ node: "n1" }} }}, for: "1ms" }}"#);
    for timeline in [unheard, forgotten] {
        let verdict = run("", &timeline, "settle: false");
        assert_passed(&verdict);
        let later_records =
            verdict.trace.iter().filter(|record| record.node == NodeId(1) && record.time > 220 * MS);
        let kinds: Vec<RecordKind> = later_records.map(|record| record.what).collect();
        assert!(
            kinds.len() > 5 && kinds.iter().all(|kind| *kind == RecordKind::Missed(Kind::AppendEntries)),
            "{kinds:?}"
        );
    }
}

#[test]
fn outdated_node_stays_down_until_it_is_wiped() {
    let restart = format!(r#"{RESTORE}, {{ at: "500ms", do: {{ restart: {{ node: "n2" }} }} }}"#);
    let wipe = format!(r#"{restart}, {{ at: "600ms", do: {{ wipe: {{ node: "n2" }} }}, for: "1ms" }}"#);
    assert_eq!(count(&run("", &restart, ""), 1, RecordKind::Started), 2);
    assert_eq!(count(&run("", &wipe, "settle: false"), 1, RecordKind::Started), 3);
}

#[test]
fn restore_of_a_current_backup_is_an_ordinary_crash() {
    let verdict = run("", &RESTORE.replace(r#"{ request: { node: "n1" } }"#, r#""heal""#), "settle: false");
    assert_passed(&verdict);
    assert_eq!([RecordKind::Crashed, RecordKind::Halted].map(|kind| count(&verdict, 1, kind)), [1, 0]);
}

#[test]
fn restore_brings_back_the_metadata_and_the_original_disk() {
    let timeline = r#"{ at: "60ms", do: { backup: { node: "n2" } } }, { at: "70ms", do: { wipe: { node: "n2" } } },
        { at: "80ms", do: { restore: { node: "n2" } }, for: "1ms" }"#;
    let verdict = run("detects: 0", timeline, "beyond_raft: true, settle: false");
    assert_passed(&verdict);
    assert!(
        verdict
            .trace
            .iter()
            .any(|record| record.event() == TraceEvent::BackupRestored { term: 1, last_index: 0 })
    );
    // The node neither halts as empty nor bootstraps again.
    assert_eq!([RecordKind::Halted, RecordKind::Wrote].map(|kind| count(&verdict, 1, kind)), [0, 1]);
}

#[test]
fn impossible_restore_is_listed_as_not_run() {
    let backup_too_late = r#"{ at: "100ms", do: { restore: { node: "n2" } } }, { at: "200ms", do: { backup: { node: "n3" } } }"#;
    let mut single_node = plan("", &RESTORE.replace("n2", "n1"), "settle: false");
    single_node.nodes = 1;
    single_node.timeline.remove(0);
    for (plan, reason) in
        [(plan("", backup_too_late, "settle: false"), "no backup"), (single_node, "quorum by itself")]
    {
        let results = format!("{:?}", try_run(plan).unwrap().expected);
        assert!(results.contains("never ran") && results.contains(reason), "{results}");
    }
}

#[test]
fn undetected_loss_needs_beyond_raft_and_breaks_durability() {
    for (detects, timeline, feature) in [(2, WIPE, "an empty disk"), (1, RESTORE, "an outdated disk")] {
        let options = format!("detects: {detects}");
        let reason = refusal(&options, timeline);
        assert!(reason.contains(feature) && reason.contains("\"beyond_raft\": true"), "{reason}");
        let violation = run(&options, timeline, "beyond_raft: true").violation;
        assert_eq!(violation.map(|violation| violation.property), Some(Property::AcknowledgedMeansKept));
    }
}

#[test]
fn random_losses_leave_a_quorum_and_follow_the_declared_abilities() {
    let chaos = r#"settle: false, chaos: [{ every: "20ms", pick: [
        { do: { wipe: { node: "n2", if_detected: true } } }, { do: { wipe: { node: "n3", if_detected: true } } }] }]"#;
    for (detects, expected_count) in [(1, 1), (2, 0)] {
        let verdict = run(&format!("detects: {detects}"), "", chaos);
        let crashed_count = (1..3).filter(|node| count(&verdict, *node, RecordKind::Crashed) > 0).count();
        assert_eq!(crashed_count, expected_count);
    }
}

#[test]
fn scripted_loss_with_if_detected_is_left_out_for_other_systems() {
    let timeline = r#"{ at: "1ms", do: { wipe: { node: "n2", if_detected: true } } },
        { when: "leader elected", do: { crash: { node: "n3" } } }"#;
    let verdict = run("detects: 0", timeline, "settle: false");
    assert_passed(&verdict);
    assert_eq!([1, 2].map(|node| count(&verdict, node, RecordKind::Crashed)), [0, 1]);
}

#[test]
fn recovery_check_is_skipped_if_lost_voters_leave_no_quorum() {
    let verdict = run("", r#"{ at: "200ms", do: { wipe: { node: ["n2", "n3"] } } }"#, "");
    assert_eq!(verdict.settling, RecoveryOutcome::Impossible);
    assert!(format!("{:?}", verdict.expected).contains("n2 has lost its disk"), "{:?}", verdict.expected);
}

#[test]
fn options_of_a_restart_stay_and_apply_to_one_node() {
    let timeline = r#"{ at: "100ms", do: { restart: { node: "n2", options: { greetings: 2 } } } },
        { at: "200ms", do: { crash: { node: ["n2", "n3"] } }, for: "1ms" },
        { at: "300ms", do: { restart: { node: "n2", options: { detects: 1 } } } }"#;
    let verdict = run("", timeline, "settle: false");
    assert_passed(&verdict);
    assert_eq!([1, 2].map(|node| count(&verdict, node, RecordKind::Sent(Kind::Other))), [6, 0]);
}

#[test]
fn invalid_options_of_a_restart_are_rejected() {
    let restart = |options: &str| {
        format!(r#"{{ at: "1ms", do: {{ restart: {{ node: "n2", options: {{ {options} }} }} }} }}"#)
    };
    assert_eq!(
        refusal("", &restart("colour: 1")),
        "no option `colour` (in the `restart` of timeline action 1)"
    );
    assert!(refusal("", &restart("commit_quorum: 3")).contains("must be equal on all nodes"));
    assert!(refusal("n2: { flaw: 1 }", &restart("greetings: 1")).contains("excludes"));
    let verdict = run("", &[restart("flaw: 1"), restart("greetings: 1")].join(","), "settle: false");
    assert!(format!("{:?}", verdict.expected).contains("earlier restarts"), "{:?}", verdict.expected);
}
