//! Tests names for nodes, deadlines and the leader's region through the commands, and what helps to write a scenario.

use crate::common::{stdout, whitewater};
use crate::verdicts::Folder;

/// n1 leads from the start.
fn scenario(name: &str, entries: &str, expectations: &str) -> Folder {
    let fields = format!(
        "run_for: '4s', clients: [{{ count: 1, every: '50ms', region: 'east' }}],
        regions: {{ east: {{ nodes: ['n1', 'n2'], rtt: {{ west: '10ms' }} }}, west: {{ nodes: 'n3' }} }},
        timeline: [{{ at: '0s', do: {{ timeout: {{ node: 'n1' }} }} }}, {entries}], expect: [{expectations}]"
    );
    Folder::new(name, &fields)
}

#[test]
fn deadline_is_met_only_by_what_follows_its_entry() {
    let crash = "at: '1s', do: { crash: { node: 'leader' } }";
    for (entry, predicate, exit_code, text) in [
        (crash, "leader elected within 2s", 0, "true after"),
        (crash, "leader elected within 50ms", 3, "true only after"),
        (crash, "not leader elected within 2s", 0, "true after 0.0ms, but false again"),
        (crash, "term >= 1 within 2s", 0, "true all along"),
        (crash, "term >= 1 within 4s", 3, "run_for ends before the deadline"),
        (crash, "commits within 2s", 0, "true after"),
        ("at: '1s', do: { crash: { node: 'all' } }", "commits within 2s", 3, "false from 1.000s"),
        (
            "at: '1s', do: { stop: { node: 'all' } }",
            "leader elected within 2s",
            3,
            "the deadline counts from here",
        ),
        ("at: '3990ms', do: { crash: { node: 'leader' } }", "leader elected within 2s", 3, "undecided"),
        ("when: 'term > 9', do: 'ring'", "leader elected within 2s", 3, "its entry never ran"),
        ("at: '1s', do: { isolate: { node: 'leader' } }", "leader elected within 1s", 0, "can keep its role"),
        (
            "at: '1s', as: 'old', do: [{ crash: { node: 'leader' } }, { request: { node: 'leader' } }]",
            "leader != old within 1ms",
            3,
            "only after",
        ),
    ] {
        let folder = scenario(
            "deadline",
            &format!("{{ id: 'a', {entry} }}"),
            &format!("{{ eventually: '{predicate} of a' }}"),
        );
        folder.expect(exit_code, "run a.json", &[text]);
    }
}

#[test]
fn fact_about_a_name_counts_only_once_the_name_is_given() {
    let entry = "{ at: '1s', as: { boss: 'leader', a: 'follower', b: 'follower' } }";
    for (expectation, exit_code, text) in [
        ("always: 'leader == boss'", 0, "`boss` is n1"),
        ("never: 'not boss.role == leader'", 0, "never true"),
        ("always: 'a.role == leader'", 3, "`a.role == leader` becomes false"),
        ("always: 'leader elected and boss.term > 0'", 3, "false at 0.0ms"),
    ] {
        scenario("names", entry, &format!("{{ {expectation} }}")).expect(exit_code, "run a.json", &[text]);
    }
    let entries = format!("{entry}, {{ after: '1s', do: {{ crash: {{ node: ['a', 'b'] }} }} }}");
    scenario("names", &entries, "").expect(0, "run a.json", &["crash `a` and `b` (n2 n3)"]);
}

#[test]
fn isolated_region_of_the_leader_keeps_its_inner_links() {
    let entry = "{ at: '1s', do: { isolate: { node: 'leader.region' } } }";
    scenario("region", entry, "{ before_recovery: 'n2.commit > n3.commit + 20' }").expect(
        0,
        "run a.json",
        &["n1 n2 | n3"],
    );
}

#[test]
fn failure_with_names_shrinks_and_replays() {
    let entries = "{ at: '1s', do: { crash: { node: 'leader.region' } }, as: 'east_side' },
        { after: '100ms', do: { restart: { node: 'east_side' } } }";
    let folder = scenario("shrinks", entries, "");
    folder.expect(0, "shrink a.json --bug forgets-log --budget 20000 -o small.json", &[]);
    folder.expect(1, "replay small.json", &["Reproduced"]);
}

#[test]
fn error_names_the_option_that_has_the_bad_value() {
    let folder = Folder::new("vary", "run_for: '1s'");
    folder.expect(2, "run a.json --set nodes=5 --vary loss=1%,much", &["--> --vary:"]);
    folder.expect(2, "run a.json --set nodes=many --vary loss=1%,2%", &["--> --set:"]);
}

#[test]
fn help_and_lists_are_short() {
    for (arguments, max_lines) in [
        (["run", "--help"], 80),
        (["fuzz", "--help"], 100),
        (["replay", "--help"], 100),
        (["list", "faults"], 23),
        (["list", "scenarios"], 60),
    ] {
        let text = stdout(&whitewater(&arguments));
        assert!((10..=max_lines).contains(&text.lines().count()), "{text}");
        assert!(
            text.lines().all(|line| line.chars().count() <= 80 || line.starts_with("  whitewater ")),
            "{text}"
        );
    }
}

#[test]
fn name_gives_a_deadline_the_verdict_of_its_node() {
    let same_entry = "{ at: '1s', id: 'a', as: 'old', do: { crash: { node: 'leader' } } }";
    let later_entry =
        "{ at: '1s', id: 'a', do: { isolate: { node: 'leader' } } }, { at: '1s', as: { old: 'leader' } }";
    for (entries, predicate, exit_code, text) in [
        (same_entry, "not @.role == leader within 5s", 0, "true after 0.0ms"),
        (later_entry, "leader == @ within 1s", 3, "to the end of run_for"),
        (later_entry, "leader != @ within 1s", 0, "true after"),
    ] {
        for node in ["old", "n1"] {
            let expectation = format!("{{ eventually: '{} of a' }}", predicate.replace('@', node));
            scenario("named-deadline", entries, &expectation).expect(exit_code, "run a.json", &[text]);
        }
    }
    let too_late = "{ at: '1s', id: 'a', do: 'heal' }, { at: '3s', as: { old: 'leader' } }";
    let folder = scenario("named-late", too_late, "{ eventually: 'leader == old within 1s of a' }");
    folder.expect(3, "run a.json", &["no node was named `old`"]);
}

#[test]
fn names_of_separate_entries_get_different_nodes() {
    let entries = "{ at: '1s', as: { a: 'follower' } }, { at: '1s', as: { b: 'follower' } }, { at: '2s', do: { crash: { node: ['a', 'b'] } } }";
    scenario("two-names", entries, "{ before_recovery: 'count(down) == 2' }").expect(
        0,
        "run a.json --seeds 10",
        &[],
    );
}

#[test]
fn sometimes_says_if_the_timeline_had_not_begun() {
    let fields = "run_for: '2s', timeline: [{ at: '1s', do: { crash: { node: 'n1' } } }],
        expect: [{ sometimes: 'leader elected' }, { sometimes: 'count(down) == 1 and term > 0' }]";
    let output = Folder::new("early", fields).expect(0, "run a.json", &[]);
    assert_eq!(output.matches("before any action of the timeline").count(), 1, "{output}");
}

#[test]
fn setting_is_not_varied_under_two_names() {
    let folder = Folder::new("twice", "run_for: '1s'");
    folder.expect(2, "run a.json --vary loss=0,20% --vary network.loss=0,1%", &["varied twice"]);
    let folder = Folder::new("twice", "run_for: '1s', variants: { a: { loss: '30%', 'network.loss': 0 } }");
    folder.expect(2, "run a.json", &["set twice"]);
}

#[test]
fn fault_that_changes_nothing_is_marked() {
    let crash = "{ at: '1s', do: { crash: { node: 'n3' } }, for: '1s' }";
    for (action, duration, is_idle) in [
        ("drift: { node: 'n1', rate: 1 }", "500ms", true),
        ("drift: { node: 'n1', rate: 1.1 }", "500ms", false),
        ("slow_link: { node: 'n1', latency: '0ms' }", "500ms", true),
        ("slow_disk: { node: 'n3', sync: '50ms' }", "500ms", true),
        ("slow_disk: { node: 'n3', sync: '50ms' }", "1s", false),
        ("stall_disk: { node: 'n3' }", "500ms", true),
        ("stall_disk: { node: 'n3' }", "1s", false),
        ("fail_disk: { node: 'n3' }", "500ms", true),
    ] {
        let entries = format!("{crash}, {{ at: '1200ms', do: {{ {action} }}, for: '{duration}' }}");
        let output = scenario("idle", &entries, "").expect(if is_idle { 3 } else { 0 }, "run a.json", &[]);
        assert_eq!(output.contains("had no effect"), is_idle, "{output}");
    }
}
