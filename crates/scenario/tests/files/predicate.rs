//! Evaluating, formatting and parsing predicates.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_scenario::predicate::{
    ClusterView, CompareOp, Condition, NodeField, NodeGroup, NodeTest, NodeView, Quantity,
};

const COVERAGE_COUNTER_NAMES: [&str; 3] = ["truncated", "split_vote", "commits"];

struct FakeCluster {
    nodes: Vec<NodeView>,
    logs_equal: bool,
    coverage_counts: [u64; 3],
}

impl ClusterView for FakeCluster {
    fn nodes(&self) -> usize {
        self.nodes.len()
    }

    fn node(&self, node_index: usize) -> NodeView {
        self.nodes[node_index]
    }

    fn logs_equal(&self) -> bool {
        self.logs_equal
    }

    fn marker(&self, marker_index: usize) -> u64 {
        self.coverage_counts[marker_index]
    }
}

/// n1 is the leader of term 5, n2 a lagging follower, n3 a candidate in term 6, and n4 a crashed
/// leader of term 9.
fn sample_cluster() -> FakeCluster {
    let node_view = |is_up, role, term, commit_index| NodeView {
        up: is_up,
        role,
        term,
        commit_index,
        last_applied: commit_index - 1,
        last_index: commit_index + 1,
    };
    let nodes = vec![
        node_view(true, Role::Leader, 5, 10),
        node_view(true, Role::Follower, 5, 8),
        node_view(true, Role::Candidate, 6, 7),
        node_view(false, Role::Leader, 9, 20),
    ];
    FakeCluster { nodes, logs_equal: false, coverage_counts: [2, 0, 1] }
}

fn parse_predicate(text: &str) -> Condition {
    Condition::parse(text, &COVERAGE_COUNTER_NAMES).unwrap_or_else(|error| panic!("{text}: {error}"))
}

#[test]
fn atomic_predicates_evaluate_against_cluster_state() {
    let table = [
        ("leader elected", true),
        ("logs equal", false),
        ("truncated", true),
        ("split_vote", false),
        ("count(leaders) == 1", true),
        ("count(candidates) == 1", true),
        ("count(followers) >= 2", false),
        ("count(up) < 4", true),
        ("count(up) < 3", false),
        ("count(down) == 1", true),
        ("term > 5", true),
        ("term > 6", false),
        ("term == 6", true),
        ("commit >= 10", true),
        ("commit >= 11", false),
        ("applied == 9", true),
        ("last <= 11", true),
        ("n2.commit == 8", true),
        ("n2.commit != 8", false),
        ("n2.applied == 7", true),
        ("n2.last == 9", true),
        ("n3.term == 6", true),
        ("n1.role == leader", true),
        ("n1.role != leader", false),
        ("n3.role == candidate", true),
        ("n2.role != leader", true),
        ("n4.role == leader", false),
        ("n4.role != follower", false),
        ("n4.commit == 20", false),
        ("n4.commit != 0", false),
        ("n9.term >= 0", false),
    ];
    for (text, expected) in table {
        assert_eq!(parse_predicate(text).holds(&sample_cluster()), expected, "{text}");
    }
}

#[test]
fn empty_cluster_has_no_leader_and_term_zero() {
    let empty_cluster = FakeCluster { nodes: Vec::new(), logs_equal: true, coverage_counts: [0; 3] };
    for (text, expected) in [("leader elected", false), ("term == 0", true), ("n1.term == 0", false)] {
        assert_eq!(parse_predicate(text).holds(&empty_cluster), expected, "{text}");
    }
}

#[test]
fn boolean_operators_follow_their_truth_tables() {
    let (true_condition, false_condition) = ("leader elected", "logs equal");
    let table = [
        (false_condition, false_condition, false, false),
        (false_condition, true_condition, false, true),
        (true_condition, false_condition, false, true),
        (true_condition, true_condition, true, true),
    ];
    for (left, right, expected_and, expected_or) in table {
        assert_eq!(parse_predicate(&format!("{left} and {right}")).holds(&sample_cluster()), expected_and);
        assert_eq!(parse_predicate(&format!("{left} or {right}")).holds(&sample_cluster()), expected_or);
        assert_eq!(
            parse_predicate(&format!("not ({left} and {right})")).holds(&sample_cluster()),
            !expected_and
        );
        assert_eq!(
            parse_predicate(&format!("not {left} or not {right}")).holds(&sample_cluster()),
            !expected_and
        );
    }
}

#[test]
fn negation_binds_tighter_than_conjunction_than_disjunction() {
    let (true_condition, false_condition) = ("leader elected", "logs equal");
    assert!(
        parse_predicate(&format!("{true_condition} or {true_condition} and {false_condition}"))
            .holds(&sample_cluster())
    );
    assert!(
        !parse_predicate(&format!("({true_condition} or {true_condition}) and {false_condition}"))
            .holds(&sample_cluster())
    );
    assert!(
        !parse_predicate(&format!("not {true_condition} and {false_condition}")).holds(&sample_cluster())
    );
    assert!(
        parse_predicate(&format!("not ({true_condition} and {false_condition})")).holds(&sample_cluster())
    );
    assert!(parse_predicate(&format!("not not {true_condition}")).holds(&sample_cluster()));
}

#[test]
fn display_normalizes_predicate_spacing() {
    let table = [
        ("n3.commit>=10", "n3.commit >= 10"),
        (
            " leader   elected and(logs equal or not truncated)",
            "leader elected and (logs equal or not truncated)",
        ),
        ("((term>5))", "term > 5"),
        ("not(count( up )<3)", "not count(up) < 3"),
    ];
    for (text, normalized) in table {
        assert_eq!(parse_predicate(text).to_string(), normalized);
    }
}

#[test]
fn predicate_reports_the_highest_node_id_it_mentions() {
    assert_eq!(
        parse_predicate("n2.term > 1 and (n7.role == leader or not n3.last > 2)").highest_node(),
        Some(NodeId(6))
    );
    assert_eq!(parse_predicate("leader elected or truncated").highest_node(), None);
}

#[test]
fn invalid_predicate_is_rejected_with_its_offset() {
    let overlong_text = "term > 5 or ".repeat(100) + "term > 5";
    let overnested_text = "(".repeat(33) + "term > 5";
    let table = [
        ("", 0, "expected a predicate, found the end"),
        ("leader", 6, "expected `elected`, found the end"),
        ("leader electd", 7, "expected `elected`"),
        ("logs eqal", 5, "expected `equal`"),
        ("truncatd", 0, "name of a marker"),
        ("term", 4, "a comparison"),
        ("term 5", 5, "a comparison"),
        ("term => 5", 5, "a comparison"),
        ("term > ", 7, "whole number"),
        ("term > five", 7, "whole number"),
        ("term > 1.5", 7, "whole number"),
        ("term > 99999999999999999999", 7, "whole number"),
        ("term > -1", 7, "whole number"),
        ("count(leader) > 1", 6, "a group of nodes"),
        ("count leaders > 1", 6, "expected `(`"),
        ("count(leaders > 1", 14, "expected `)`"),
        ("n3", 2, "expected `.`"),
        ("n0.term > 1", 0, "n1 to n63"),
        ("n64.term > 1", 0, "n1 to n63"),
        ("n3.comit >= 10", 3, "expected role, term, commit, applied or last"),
        ("n3.role > leader", 8, "`==` or `!=`"),
        ("n3.role == king", 11, "a role"),
        ("leader elected logs equal", 15, "expected `and`, `or` or the end"),
        ("leader elected and", 18, "expected a predicate, found the end"),
        ("(leader elected", 15, "expected `)`"),
        ("leader elected)", 14, "expected `and`, `or` or the end"),
        ("term > 5 && term < 9", 9, "expected `and`"),
        ("é", 0, "found `é`"),
        (overlong_text.as_str(), 0, "too long (max 1000 bytes)"),
        (overnested_text.as_str(), 32, "too deeply (max 32 levels)"),
    ];
    for (text, offset, message_fragment) in table {
        let error = Condition::parse(text, &COVERAGE_COUNTER_NAMES).expect_err(text);
        assert_eq!(error.at, offset, "{text}: {error}");
        assert!(error.message.contains(message_fragment), "{text}: {error}");
    }
}

#[test]
fn misspelled_keyword_gets_a_suggestion() {
    let table = [
        ("leader electd", "elected"),
        ("truncatd", "truncated"),
        ("splitvote", "split_vote"),
        ("n3.comit >= 10", "commit"),
        ("count(leader) > 1", "leaders"),
        ("n1.role == leadr", "leader"),
        ("trem > 5", "term"),
    ];
    for (text, suggestion) in table {
        let error = Condition::parse(text, &COVERAGE_COUNTER_NAMES).expect_err(text);
        assert_eq!(error.help, Some(format!("did you mean `{suggestion}`?")), "{text}");
    }
    assert_eq!(Condition::parse("bananas", &COVERAGE_COUNTER_NAMES).expect_err("bananas").help, None);
}

fn any_atomic_predicate() -> impl Strategy<Value = Condition> {
    let any_compare_op = || {
        use CompareOp::{Above, AtLeast, AtMost, Below, Equal, NotEqual};
        prop::sample::select(vec![Equal, NotEqual, AtLeast, AtMost, Above, Below])
    };
    let any_field = || {
        prop::sample::select(vec![NodeField::Term, NodeField::Commit, NodeField::Applied, NodeField::Last])
    };
    let node_groups =
        vec![NodeGroup::Leaders, NodeGroup::Candidates, NodeGroup::Followers, NodeGroup::Up, NodeGroup::Down];
    let any_role = || prop::sample::select(vec![Role::Leader, Role::Candidate, Role::Follower]);
    let any_node = || (0..63_u8).prop_map(NodeId);
    prop_oneof![
        Just(Condition::LeaderElected),
        Just(Condition::LogsEqual),
        (0..COVERAGE_COUNTER_NAMES.len()).prop_map(|marker_index| Condition::Marker {
            index: marker_index,
            name: COVERAGE_COUNTER_NAMES[marker_index]
        }),
        (prop::sample::select(node_groups), any_compare_op(), any::<u64>()).prop_map(
            |(group, compare_op, value)| Condition::compare(Quantity::NodeCount(group), compare_op, value)
        ),
        (any_field(), any_compare_op(), any::<u64>()).prop_map(|(field, compare_op, value)| {
            Condition::compare(Quantity::MaxOverLiveNodes(field), compare_op, value)
        }),
        (any_node(), any_field(), any_compare_op(), any::<u64>()).prop_map(
            |(node, field, compare_op, value)| Condition::compare(
                Quantity::FieldOfNode(node, field),
                compare_op,
                value
            )
        ),
        (any_node(), any_role(), any::<bool>()).prop_map(|(node, role, is_negated)| Condition::OfNode {
            node,
            test: NodeTest::Role(role),
            is_negated
        }),
    ]
}

fn any_predicate() -> impl Strategy<Value = Condition> {
    any_atomic_predicate().prop_recursive(4, 16, 3, |operand_strategy| {
        prop_oneof![
            operand_strategy.clone().prop_map(|operand| Condition::Not(Box::new(operand))),
            prop::collection::vec(operand_strategy.clone(), 2..4).prop_map(Condition::All),
            prop::collection::vec(operand_strategy, 2..4).prop_map(Condition::Any),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn displayed_predicate_round_trips(predicate in any_predicate()) {
        let text = predicate.to_string();
        prop_assume!(text.len() <= 1_000);
        prop_assert_eq!(Condition::parse(&text, &COVERAGE_COUNTER_NAMES), Ok(predicate));
    }

    #[test]
    fn predicate_parser_never_panics_on_arbitrary_text(text in "(leader|elected|n3|not|and|or|count|term|[().<>=! é0-9]){0,30}") {
        if let Err(error) = Condition::parse(&text, &COVERAGE_COUNTER_NAMES) {
            prop_assert!(error.at <= text.len() && error.width > 0);
        }
    }
}
