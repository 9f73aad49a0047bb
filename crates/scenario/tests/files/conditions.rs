//! Conditions that a `Predicate` cannot represent: evaluation, errors and serialization.

use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_scenario::predicate::{ClusterView, Condition, NodeView, Predicate};
use whitewater_scenario::scenario::Scenario;

/// n1 is a stale leader and n2 the current one, n3 is down and leaving, n4 is a learner, n5 an outsider.
struct Cluster;

impl ClusterView for Cluster {
    fn nodes(&self) -> usize {
        5
    }

    fn node(&self, slot: usize) -> NodeView {
        let role = if slot < 2 { Role::Leader } else { Role::Follower };
        let (term, commit_index) = [(1, 3), (2, 9), (0, 0), (2, 7), (0, 0)][slot];
        NodeView { up: slot != 2, role, term, commit_index, ..NodeView::default() }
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
fn conditions_evaluate_and_display_as_their_source_text() {
    for (text, holds) in [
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
        assert_eq!((condition.to_string().as_str(), condition.holds(&Cluster)), (text, holds));
        assert!(Predicate::parse(text, &[]).is_err(), "{text}");
    }
}

fn scenario_text(fields: &str) -> String {
    format!(r#"{{ version: 1, name: "a", about: "A.", nodes: 3, run_for: "2s", {fields} }}"#)
}

#[test]
fn invalid_condition_or_id_reports_its_cause() {
    let request = r#"{ id: "read", at: "1s", do: { request: { node: "n1" } } }"#;
    let with_expectation = |text: &str| format!(r#"timeline: [{request}], expect: [{{ never: "{text}" }}]"#);
    for (fields, cause) in [
        (with_expectation("answered(raed)"), "no timeline entry has the ID `raed`"),
        (with_expectation("completed(1)"), "the `id` of a timeline entry"),
        (with_expectation("completed(read) within 5"), "unit"),
        (with_expectation("n1.role == lerner"), "did you mean `learner`?"),
        (with_expectation("n1.commit > n7.commit"), "n7"),
        (with_expectation("n1.commit > n2.role"), "not a number"),
        (with_expectation("n1.commit + n2.commit > 1"), "whole number"),
        (format!("timeline: [{request}, {request}]"), "an earlier entry"),
        (format!("timeline: [{}]", request.replace("read", "a-b")), "letters, digits"),
        (format!("timeline: [{}]", request.replace("request", "crash")), "remove `id`"),
    ] {
        let errors = Scenario::parse("a.json", &scenario_text(&fields)).unwrap_err();
        assert!(errors.len() == 1 && format!("{errors:?}").contains(cause), "{fields}: {errors:?}");
    }
    let fixed_membership =
        Scenario::parse("a.json", &scenario_text(&with_expectation("count(voters) < 3"))).unwrap();
    assert!(format!("{:?}", fixed_membership.warnings()).contains("always voters"));
}

#[test]
fn serialized_plan_keeps_ids_and_conditions() {
    let text = scenario_text(
        r#"beyond_raft: true,
        timeline: [{ id: "out", at: "1s", do: { remove: { node: "n3" } } },
                   { when: "completed(out) or truncated", after: "1ms", do: { wipe: { node: "n3" } } },
                   { when: "joint", waits: false, note: "Joint." }],
        chaos: [{ when: "n1.last > n2.last", pick: [{ do: "heal" }, { do: "ring", for: "1s" }] }],
        expect: [{ never: "count(voters) < 2" }, { finally: "logs equal" }, { sometimes: "completed(out)" }]"#,
    );
    let mut plan = Scenario::parse("a.json", &text).unwrap().plan(1);
    assert_eq!((plan.actions().count(), plan.expected_conditions().count()), (3, 2));
    assert!(plan.waits_for_marker());
    assert_eq!(Scenario::parse("b.json", &Scenario::format_plan(&plan, None, "B.")).unwrap().plan(1), plan);
    plan.timeline.remove(0);
    Scenario::parse("c.json", &Scenario::format_plan(&plan, None, "C.")).expect("no unknown ID is written");
}
