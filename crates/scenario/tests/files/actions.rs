//! Tests of parsing scenario actions (faults and requests) and the triggers that schedule them.

use whitewater_check::observe::{Kind, MessageName};
use whitewater_scenario::plan::{
    Action, AdminRequest, Direction, Endpoint, Interference, LateMessagePlan, LossDetection, MessageFilter,
    MessageSelector, Nth, Plan, ScriptedRequest, Target, Trigger,
};
use whitewater_scenario::scenario::Scenario;

const MS: u64 = 1_000_000;

fn scenario_with_fields(json_fields: &str) -> Scenario {
    let text =
        format!("{{\"version\": 1, \"name\": \"a\", \"about\": \"b\", \"run_for\": \"5s\", {json_fields}}}");
    Scenario::parse("a.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

fn plan_with_fields(json_fields: &str) -> Plan {
    scenario_with_fields(json_fields).plan(1)
}

#[test]
fn timeline_fault_is_permanent_only_if_marked_standing() {
    let plan = plan_with_fields(
        r#""nodes": 3, "timeline": [{"at": "1s", "do": {"crash": {"node": "n1"}}, "standing": true},
            {"at": "2s", "do": "ring", "standing": false, "for": "1s"}, {"at": "3s", "do": "heal"}]"#,
    );
    let permanent_flags: Vec<bool> =
        plan.timeline.iter().map(|timeline_entry| timeline_entry.standing).collect();
    assert_eq!(permanent_flags, [true, false, false]);
}

const MATCH_ALL_MESSAGES: MessageFilter =
    MessageFilter { kind: None, from: u64::MAX, to: u64::MAX, term: None, nth: None };

fn drop_action(message_kind: Kind) -> Action {
    Action::Intercept(
        MessageFilter { kind: Some(message_kind), ..MATCH_ALL_MESSAGES }.into(),
        Interference::Drop,
    )
}

#[test]
fn actions_parse_both_as_scheduled_and_as_random_faults() {
    let cases = [
        (r#"{"crash": {"node": "leader"}}"#, Action::Crash(Target::Leader)),
        (
            r#"{"crash": {"node": "random", "after_effects": 3}}"#,
            Action::CrashAfterEffects(Target::Random, 3),
        ),
        (r#"{"restart": {"node": "crashed"}}"#, Action::Restart(Target::Crashed)),
        (r#"{"pause": {"node": "follower"}}"#, Action::Pause(Target::Follower)),
        (r#"{"resume": {"node": "all"}}"#, Action::Resume(Target::All)),
        (r#"{"isolate": {"node": "n3"}}"#, Action::Isolate(Target::Nodes(0b100), Direction::Both)),
        (
            r#"{"isolate": {"node": "candidate", "one_way": "in"}}"#,
            Action::Isolate(Target::Candidate, Direction::In),
        ),
        (
            r#"{"isolate": {"node": ["n1", "n3"], "one_way": "out"}}"#,
            Action::Isolate(Target::Nodes(0b101), Direction::Out),
        ),
        (r#"{"partition": {"groups": [["n1", "n2"], ["n3"]]}}"#, Action::Partition(vec![0b011, 0b100])),
        (r#"{"bridge": {"node": "minority"}}"#, Action::Bridge(Target::Minority)),
        (r#"{"crash": {"node": "majority"}}"#, Action::Crash(Target::Majority)),
        (r#""ring""#, Action::Ring),
        (r#"{"clog": {"node": "leader"}}"#, Action::Clog(Target::Leader, Direction::Both)),
        (r#"{"clog": {"node": "n1", "one_way": "in"}}"#, Action::Clog(Target::Nodes(0b001), Direction::In)),
        (r#"{"swizzle": {"node": "all"}}"#, Action::Swizzle(Target::All)),
        (r#"{"flap": {"node": "random", "every": "20ms"}}"#, Action::Flap(Target::Random, 20 * MS)),
        (r#""heal""#, Action::Heal),
        (r#"{"stall_disk": {"node": "leader"}}"#, Action::StallDisk(Target::Leader)),
        (r#"{"fail_disk": {"node": "minority"}}"#, Action::FailDisk(Target::Minority)),
        (r#"{"fill_disk": {"node": "n3"}}"#, Action::FillDisk(Target::Nodes(0b100))),
        (r#"{"damage": {"node": "crashed"}}"#, Action::Damage(Target::Crashed)),
        (r#"{"wipe": {"node": "follower"}}"#, Action::Wipe(Target::Follower, LossDetection::NotRequired)),
        (r#"{"jump": {"node": "leader", "by": "60m"}}"#, Action::Jump(Target::Leader, 3_600_000 * MS)),
        (r#"{"drift": {"node": "leader", "rate": 0.5}}"#, Action::Drift(Target::Leader, 500_000)),
        (r#"{"drift": {"node": "n2", "rate": 10}}"#, Action::Drift(Target::Nodes(0b010), 10_000_000)),
        (r#"{"timeout": {"node": ["n1", "n2"]}}"#, Action::Timeout(Target::Nodes(0b011))),
        (r#"{"drop": {}}"#, Action::Intercept(MATCH_ALL_MESSAGES.into(), Interference::Drop)),
        (
            r#"{"hold": {"kind": "append_entries", "from": "n1", "to": ["n2", "n3"], "term": 4, "nth": 2}}"#,
            Action::Intercept(
                MessageFilter {
                    kind: Some(Kind::AppendEntries),
                    from: 0b001,
                    to: 0b110,
                    term: Some(4),
                    nth: Some(2),
                }
                .into(),
                Interference::Hold,
            ),
        ),
        (r#"{"drop": {"kind": "append_entries_reply"}}"#, drop_action(Kind::AppendEntriesReply)),
        (r#"{"drop": {"kind": "request_vote"}}"#, drop_action(Kind::RequestVote)),
        (r#"{"drop": {"kind": "PreVote"}}"#, drop_action(Kind::Named(MessageName::new("PreVote").unwrap()))),
        (r#"{"drop": {"kind": "request_vote_reply"}}"#, drop_action(Kind::RequestVoteReply)),
        (r#""release""#, Action::Release),
        (r#"{"request": {"node": "leader"}}"#, Action::Request(Target::Leader, 1)),
        (r#"{"request": {"node": "n2", "count": 20}}"#, Action::Request(Target::Nodes(0b010), 20)),
        (r#"{"snapshot": {"node": "n2"}}"#, Action::Administer(Target::Nodes(0b010), AdminRequest::Snapshot)),
        (r#"{"transfer": {}}"#, Action::Administer(Target::Leader, AdminRequest::Transfer(Target::Follower))),
        (
            r#"{"transfer": {"node": "n3", "to": ["n1", "n2"]}}"#,
            Action::Administer(Target::Nodes(0b100), AdminRequest::Transfer(Target::Nodes(0b011))),
        ),
    ];
    assert_actions_parse(&cases);
}

#[test]
fn message_filter_can_select_by_node_role_and_nth_match() {
    let mut second_append_from_leader = MessageSelector::default();
    (second_append_from_leader.kind, second_append_from_leader.from, second_append_from_leader.nth) =
        (Some(Kind::AppendEntries), Target::Leader, Nth::Only(2));
    let mut fifth_message_onward = MessageSelector::default();
    (fifth_message_onward.to, fifth_message_onward.nth) = (Target::Nodes(0b010), Nth::From(5));
    assert_actions_parse(&[
        (
            r#"{"drop": {"kind": "append_entries", "from": "leader", "nth": 2}}"#,
            Action::Intercept(second_append_from_leader, Interference::Drop),
        ),
        (
            r#"{"delay": {"to": "n2", "from_nth": 5, "takes": "1ms"}}"#,
            Action::Intercept(fifth_message_onward, Interference::Delay(MS)),
        ),
        (r#"{"hold": {"from": "all"}}"#, Action::Intercept(MATCH_ALL_MESSAGES.into(), Interference::Hold)),
        (r#"{"partition": {"groups": "halves"}}"#, Action::Halve),
        (
            r#"{"deliver": {"kind": "append_entries", "from": "leader", "nth": 2}}"#,
            Action::Deliver(second_append_from_leader),
        ),
        (r#"{"deliver": {}}"#, Action::Deliver(MessageSelector::default())),
        (r#"{"deliver_copy": {}}"#, Action::DeliverCopy(MessageSelector::default())),
        (r#"{"heartbeat": {"node": "leader"}}"#, Action::Heartbeat(Target::Leader)),
    ]);
}

/// A scenario without any randomness needs these actions: delaying a message, duplicating a message,
/// and sending a specific client request.
#[test]
fn actions_for_fully_scripted_scenarios_parse() {
    assert_actions_parse(&[
        (
            r#"{"delay": {"kind": "request_vote", "from": "n2", "takes": "30ms"}}"#,
            Action::Intercept(
                MessageFilter { kind: Some(Kind::RequestVote), from: 0b010, ..MATCH_ALL_MESSAGES }.into(),
                Interference::Delay(30 * MS),
            ),
        ),
        (
            r#"{"duplicate": {"nth": 3, "takes": "0s"}}"#,
            Action::Intercept(
                MessageFilter { nth: Some(3), ..MATCH_ALL_MESSAGES }.into(),
                Interference::Duplicate(0),
            ),
        ),
        (
            r#"{"request": {"node": "n1", "client": 7, "what": {"compare_and_set": 2}}}"#,
            Action::Ask(Target::Nodes(0b001), 7, ScriptedRequest::CompareAndSet(2)),
        ),
        (
            r#"{"request": {"node": "all", "client": 1, "what": "again"}}"#,
            Action::Ask(Target::All, 1, ScriptedRequest::Again),
        ),
    ]);
}

#[test]
fn operator_actions_parse_and_survive_a_round_trip() {
    use whitewater_scenario::plan::{LossDetection, Release};
    use whitewater_scenario::scenario::Scenario;
    let options = [("a".to_owned(), 1), ("b".to_owned(), 7)].into();
    for (name, arguments, is_beyond_raft, action) in [
        ("backup", "", false, Action::Backup(Target::Leader)),
        ("upgrade", "", false, Action::Upgrade(Target::Leader, Release::New)),
        ("upgrade", "rollback: true", false, Action::Upgrade(Target::Leader, Release::Old)),
        ("wipe", "", false, Action::Wipe(Target::Leader, LossDetection::Required)),
        ("wipe", "if_detected: true", true, Action::Wipe(Target::Leader, LossDetection::SkipIfMissing)),
        ("restore", "", false, Action::Restore(Target::Leader, LossDetection::Required)),
        ("restore", "", true, Action::Restore(Target::Leader, LossDetection::NotRequired)),
        (
            "restore",
            "if_detected: true",
            false,
            Action::Restore(Target::Leader, LossDetection::SkipIfMissing),
        ),
        (
            "restart",
            "options: { a: true, b: { one_of: [7, 7] } }",
            false,
            Action::RestartWith(Target::Leader, options),
        ),
    ] {
        let plan = plan_with_fields(&format!(
            r#"nodes: 3, beyond_raft: {is_beyond_raft},
               timeline: [{{ when: "n1.last > n2.last", do: {{ {name}: {{ node: "leader", {arguments} }} }} }}]"#
        ));
        assert_eq!(plan.timeline[0].action, action);
        let text = Scenario::format_plan(&plan, None, "A.");
        assert_eq!(Scenario::parse("a.json", &text).unwrap().plan(1).timeline, plan.timeline, "{text}");
    }
}

fn assert_actions_parse(cases: &[(&str, Action)]) {
    for (text, expected) in cases {
        let duration_field =
            if matches!(expected, Action::Swizzle(_) | Action::Flap(..)) { r#", "for": "1s""# } else { "" };
        let common_fields = format!(r#""nodes": 3, "beyond_raft": {}"#, matches!(expected, Action::Wipe(..)));
        let plan = plan_with_fields(&format!(
            r#"{common_fields}, "timeline": [{{"at": "1s", "do": {text}{duration_field}}}]"#
        ));
        assert_eq!(plan.timeline[0].action, *expected, "{text}");
        let chaos_fields = format!(
            r#"{common_fields}, "chaos": [{{"every": "1s", "pick": [{{"do": {text}{duration_field}}}]}}]"#
        );
        assert_eq!(scenario_with_fields(&chaos_fields).plan(1).chaos[0].pick[0].action, *expected, "{text}");
    }
}

#[test]
fn timeline_entries_parse_time_and_predicate_triggers() {
    let plan = plan_with_fields(
        r#""nodes": 3, "timeline": [
            {"at": "1s", "do": "ring", "for": "2s"},
            {"when": "count(leaders)>1", "do": "heal"},
            {"when": "leader elected", "after": "5ms", "do": "heal"},
            {"when": "term > 2", "waits": false, "after": "5ms", "do": "heal"},
            {"when": "term > 2", "waits": true, "do": "heal"}]"#,
    );
    let describe_trigger = |timeline_position: usize| match &plan.timeline[timeline_position].trigger {
        Trigger::At(time) => format!("at {time}"),
        Trigger::When(predicate, delay) => format!("when {predicate} after {delay}"),
        Trigger::Whenever(predicate, delay) => format!("whenever {predicate} after {delay}"),
    };
    assert_eq!(describe_trigger(0), "at 1000000000");
    assert_eq!(describe_trigger(1), "when count(leaders) > 1 after 0");
    assert_eq!(describe_trigger(2), "when leader elected after 5000000");
    assert_eq!(describe_trigger(3), "whenever term > 2 after 5000000");
    assert_eq!(describe_trigger(4), "when term > 2 after 0");
    assert_eq!((plan.timeline[0].duration, plan.timeline[1].duration), (Some(2_000 * MS), None));
}

#[test]
fn timeline_entry_with_only_a_comment_parses_as_no_op() {
    let plan = plan_with_fields(
        r#""nodes": 3, "timeline": [
            {"at": "1s", "do": {"drop": {"nth": 1}}, "for": "2s", "note": "The first message is lost."},
            {"when": "leader elected", "note": "Somebody leads."}, {"at": "3s", "do": "heal"}]"#,
    );
    let notes: Vec<Option<&str>> =
        plan.timeline.iter().map(|timeline_entry| timeline_entry.note.as_deref()).collect();
    assert_eq!(notes, [Some("The first message is lost."), Some("Somebody leads."), None]);
    assert_eq!((&plan.timeline[1].action, plan.timeline[0].duration), (&Action::Nothing, Some(2_000 * MS)));
}

#[test]
fn network_traffic_actions_survive_serialization_round_trip() {
    let mut late_message_fault = LateMessagePlan::default();
    (late_message_fault.kind, late_message_fault.to) = (Some(Kind::Other), Target::Leader);
    (late_message_fault.takes, late_message_fault.isolate) = (Some(9 * MS), Some(Endpoint::Receiver));
    for (text, action) in [
        (r#"{"straggle": {}}"#, Action::Straggle(LateMessagePlan::default())),
        (
            r#"{"straggle": {"kind": "other", "to": "leader", "takes": "9ms", "isolate": "receiver"}}"#,
            Action::Straggle(late_message_fault),
        ),
        (r#"{"cut_quorum": {"node": "leader"}}"#, Action::CutQuorum(Target::Leader)),
        (r#""quiet""#, Action::Quiet),
    ] {
        let plan = plan_with_fields(&format!(
            r#""nodes": 3, "timeline": [{{"at": "1s", "do": {text}, "for": "1s"}}]"#
        ));
        assert_eq!(plan.timeline[0].action, action);
        let serialized_plan = Scenario::format_plan(&plan, None, "b");
        assert_eq!(Scenario::parse("a.json", &serialized_plan).unwrap().plan(1).timeline, plan.timeline);
    }
}

#[test]
fn election_after_a_rare_event_survives_serialization_round_trip() {
    let plan = plan_with_fields(r#""nodes": 3, "timeline": [{"at": "1s", "do": "elect_after_rare_event"}]"#);
    assert_eq!(plan.timeline[0].action, Action::ElectAfterRareEvent);
    let serialized_plan = Scenario::format_plan(&plan, None, "b");
    assert_eq!(Scenario::parse("a.json", &serialized_plan).unwrap().plan(1).timeline, plan.timeline);
}
