//! Removes each link of progress from the C example, and checks that the explanation blames that link alone.

use crate::common::{cli_command, stdout, temp_dir_with};
use serde_json::Value;
use std::process::Command;

const CLIENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../clients/c");

/// n3 misses entries, and the next leader must find out where its log ends.
const SCENARIO: &str = r#"{ "version": 1, "name": "links", "nodes": 3, "seed": 1, "run_for": "1s",
    "clients": [{ "count": 1, "every": "200ms", "reads": 0, "timeout": "2s" }],
    "timeline": [{ "at": "1ms", "do": { "timeout": { "node": "n1" } } },
        { "at": "100ms", "do": { "crash": { "node": "n3" } }, "for": "800ms" },
        { "at": "800ms", "do": { "timeout": { "node": "n2" } } },
        { "at": "850ms", "do": { "timeout": { "node": "n1" } } }] }"#;

/// Returns the blamed lines and the others, for the example with one replacement.
fn explain(old: &str, new: &str) -> (Vec<String>, Vec<String>) {
    explain_with_latency(old, new, None)
}

fn explain_with_latency(old: &str, new: &str, latency: Option<&str>) -> (Vec<String>, Vec<String>) {
    let source = std::fs::read_to_string(format!("{CLIENT}/example.c")).unwrap();
    assert_eq!(source.matches(old).count(), 1, "{old}");
    let name = format!("link-{}{}", old.replace(|c: char| !c.is_alphanumeric(), ""), latency.unwrap_or(""));
    let folder = temp_dir_with(&name, &[("raft.c", &source.replace(old, new)), ("links.json", SCENARIO)]);
    let compiled =
        Command::new("cc").args(["-w", "-I", CLIENT, "-o", "raft", "raft.c"]).current_dir(&folder).status();
    assert!(compiled.unwrap().success());
    let arguments = ["why", "links.json", "--program", "./raft", "--format", "json"];
    let setting = latency.map(|latency| format!("--set=network.latency={latency}"));
    let output = cli_command(&arguments).args(setting).current_dir(folder).output().unwrap();
    let document: Value = serde_json::from_str(&stdout(&output)).unwrap();
    let lines = |is_blamed: bool| {
        let lines = document["why"].as_array().unwrap().iter().filter(|line| line["broken"] == is_blamed);
        lines.map(|line| line["text"].as_str().unwrap().to_owned()).collect()
    };
    (lines(true), lines(false))
}

#[test]
#[ignore = "slow"]
fn stall_blames_the_first_missing_link() {
    let mut findings = Vec::new();
    for (old, new, expected) in [
        ("send_message(node, peer, &request);", ";", "sends no PreVote or RequestVote"),
        ("answer_candidate(node, from, message);", "", "replies neither to"),
        ("if (is_majority(node, n)) lead(node);", "", "but does not become leader"),
        ("append_to_log(node, event->command);", "", "appends neither it nor any later one"),
        (
            "reply.last_index = last_that_may_match(node, previous);",
            "reply.last_index = previous;",
            "but suggests prevLogIndex",
        ),
        ("reply->last_index >= *match_index", "0", "instead of lowering nextIndex"),
        ("reply.last_index = last_new;", "", "but acknowledges index 0"),
        ("reply->last_index > *match_index", "0", "it must advance matchIndex"),
        ("node->commit_index = index;", "", "uncommitted, although a quorum"),
        ("message.commit_index = node->commit_index;", "", "with leaderCommit 0, while its commitIndex is"),
        ("node->commit_index = commit_index;", ";", "with leaderCommit 8, but keeps commitIndex 6"),
        ("node->last_applied == node->commit_index", "1", "but never applies entry 1"),
        ("ww_reply(&ww, entry->command, index);", ";", "but never answers it"),
    ] {
        let (blamed, others) = explain(old, new);
        if blamed.len() != 1 || !blamed[0].contains(expected) || others.concat().contains("settle_within") {
            findings.push(format!("{old}: {blamed:?} {others:?}"));
        }
    }
    assert!(findings.is_empty(), "{findings:#?}");
}

#[test]
fn election_without_a_quorum_shows_the_reused_vote_and_the_forced_timeouts() {
    let (blamed, others) = explain("node->votes = 0;", "");
    assert!(blamed.concat().contains("with only 1 of 3 votes"), "{blamed:?}");
    let others = others.join("\n");
    assert!(others.contains("vote for term 1, which does not count"), "{others}");
    assert!(others.starts_with("forced election timeouts: n1 at 1ms"), "{others}");
}

/// A node that ignores these replies acts just like one whose calls time out after a heartbeat interval.
#[test]
fn ignored_reply_is_blamed_only_if_it_came_within_a_heartbeat_interval() {
    for (condition, expected) in [
        ("reply->last_index > *match_index", "it must advance matchIndex"),
        ("reply->last_index >= *match_index", "instead of lowering nextIndex"),
    ] {
        let (blamed, others) = explain_with_latency(condition, "0", Some("20ms"));
        assert!(blamed.concat().contains(expected), "{blamed:?} {others:?}");
        let (blamed, others) = explain_with_latency(condition, "0", Some("30ms"));
        assert_eq!(blamed, [""; 0]);
        let line = others.iter().find(|line| line.contains(expected)).unwrap_or_else(|| panic!("{others:?}"));
        assert!(line.contains("may have timed out") && line.contains("take at least 6"), "{line}");
    }
}

#[test]
fn node_that_could_win_but_starts_no_election_gets_the_advice_to_wait_longer() {
    let timeout = "case WW_ELECTION_TIMER:";
    for (new, is_blamed) in [
        ("case WW_ELECTION_TIMER: ww_set_interval_timer(&ww, 60000000000); break;", false),
        ("case WW_ELECTION_TIMER: ww_set_election_timer(&ww); break;", true),
    ] {
        let (blamed, others) = explain(timeout, new);
        assert_eq!(!blamed.is_empty(), is_blamed, "{blamed:?} {others:?}");
        let advice =
            Vec::from_iter(blamed.iter().chain(&others).filter(|line| line.contains("settle_within")));
        assert!(matches!(advice[..], [line] if line.contains("to win an election")), "{blamed:?} {others:?}");
    }
}
