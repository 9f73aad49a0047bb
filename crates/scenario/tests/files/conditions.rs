//! Evaluating, rejecting and serializing the conditions on members, requests and pairs of nodes.

use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_scenario::predicate::{ClusterView, Condition, NodeView};
use whitewater_scenario::scenario::Scenario;

/// A fixed cluster state. n1 is a stale leader, n2 the current leader, n3 a crashed voter that is being
/// removed, n4 a learner, and n5 a non-member.
struct FakeCluster;

impl ClusterView for FakeCluster {
    fn nodes(&self) -> usize {
        5
    }

    fn node(&self, node_index: usize) -> NodeView {
        let role = if node_index < 2 { Role::Leader } else { Role::Follower };
        let (term, commit_index) = [(1, 3), (2, 9), (0, 0), (2, 7), (0, 0)][node_index];
        NodeView { up: node_index != 2, role, term, commit_index, ..NodeView::default() }
    }

    fn logs_equal(&self) -> bool {
        false
    }

    fn marker(&self, _: usize) -> u64 {
        0
    }

    fn committed_configuration(&self) -> Membership {
        Membership { voters: 0b011, outgoing: 0b111, learners: 0b1000 }
    }

    fn completion_time(&self, id: &str) -> Option<u64> {
        (id == "read").then_some(5_000_000)
    }
}

#[test]
fn conditions_can_test_membership_and_compare_nodes() {
    for (text, expected_value) in [
        ("n4.role == learner and n4.role == follower", true),
        ("n3.role == voter and n5.role == outsider and joint", true),
        ("n4.role != learner", false),
        ("count(voters) == 3 and count(learners) == count(outsiders)", true),
        ("n4.commit >= n1.commit", true),
        ("n4.commit >= leader.commit - 1", false),
        ("n4.commit + 2 == leader.commit", true),
        ("n5.commit > commit - 18446744073709551615", true),
        ("n1.commit != n3.commit", false),
        ("answered(read) within 5ms and not (term > 2 or logs equal)", true),
        ("not (completed(read) within 4ms or completed(write))", true),
    ] {
        let condition = Condition::parse(text, &[]).unwrap();
        assert_eq!((condition.to_string().as_str(), condition.holds(&FakeCluster)), (text, expected_value));
        assert!(!condition.is_simple(), "{text}");
    }
}

fn scenario_text(json_fields: &str) -> String {
    format!(r#"{{ version: 1, name: "a", about: "A.", nodes: 3, run_for: "2s", {json_fields} }}"#)
}

#[test]
fn error_explains_why_a_condition_or_timeline_id_is_invalid() {
    let request_json = r#"{ id: "read", at: "1s", do: { request: { node: "n1" } } }"#;
    let fields_with_condition =
        |text: &str| format!(r#"timeline: [{request_json}], expect: [{{ never: "{text}" }}]"#);
    for (json_fields, message_fragment) in [
        (fields_with_condition("answered(raed)"), "no timeline entry has the ID `raed`"),
        (fields_with_condition("completed(1)"), "the `id` of a timeline entry"),
        (fields_with_condition("completed(read) within 5"), "unit"),
        (fields_with_condition("n1.role == lerner"), "did you mean `learner`?"),
        (fields_with_condition("n1.commit > n7.commit"), "n7"),
        (fields_with_condition("n1.commit > n2.role"), "not a number"),
        (fields_with_condition("n1.commit + n2.commit > 1"), "whole number"),
        (format!("timeline: [{request_json}, {request_json}]"), "an earlier entry"),
        (format!("timeline: [{}]", request_json.replace("read", "a-b")), "letters, digits"),
        (fields_with_condition("completed(read)").replace("request", "crash"), "can complete"),
        (fields_with_condition("logs equal within 1s of read"), "only `eventually`"),
        (fields_with_condition("logs equal within 1s"), "expected `of`"),
        (fields_with_condition("logs equal within 1s of read or joint"), "comes last"),
        (fields_with_condition("slow.commit > 1"), "unknown name `slow`"),
        (
            fields_with_condition("a.term > 1").replace(r#"id: "read""#, r#"as: { a: "minority" }"#),
            "several nodes",
        ),
    ] {
        let errors = Scenario::parse("a.json", &scenario_text(&json_fields)).unwrap_err();
        assert!(
            errors.len() == 1 && format!("{errors:?}").contains(message_fragment),
            "{json_fields}: {errors:?}"
        );
    }
    let fixed_membership_scenario =
        Scenario::parse("a.json", &scenario_text(&fields_with_condition("count(voters) < 3"))).unwrap();
    assert!(format!("{:?}", fixed_membership_scenario.warnings()).contains("always voters"));
}

#[test]
fn serialized_plan_keeps_timeline_ids_and_trigger_conditions() {
    let text = scenario_text(
        r#"beyond_raft: true,
        timeline: [{ id: "out", at: "1s", do: { remove: { node: "n3" } } },
                   { when: "completed(out) or truncated", after: "1ms", do: { wipe: { node: "n3" } } },
                   { when: "joint", waits: false, note: "Joint." }],
        chaos: [{ when: "n1.last > n2.last", pick: [{ do: "heal" }, { do: "ring", for: "1s" }] }],
        expect: [{ never: "count(voters) < 2" }, { finally: "logs equal" }, { sometimes: "completed(out)" }]"#,
    );
    let mut plan = Scenario::parse("a.json", &text).unwrap().plan(1);
    assert_eq!((plan.timeline.len(), plan.expect.len()), (3, 3));
    assert!(plan.waits_for_coverage_marker());
    assert_eq!(Scenario::parse("b.json", &Scenario::format_plan(&plan, None, "B.")).unwrap().plan(1), plan);
    plan.timeline.remove(0);
    Scenario::parse("c.json", &Scenario::format_plan(&plan, None, "C.")).expect("no unknown ID is written");
}
