//! Compares the fast paths with serde.

use super::{parse_answer, write_event};
use crate::program::protocol::{Answer, CommandName, KnownTimer, Line, RawJson, Timer};
use whitewater_check::types::Command;

const RESPONSES: [&str; 10] = [
    "{}\n",
    r#"{"effects":[{"set_payload_size":1048576},{"capture_in_background":["a",3]}]}"#,
    r#"{"effects":[],"state":{"role":"leader","term":2,"commit_index":20,"last_applied":19},"progress":[[20,21],null]}"#,
    r#"{"effects":[{"send":{"to":3,"kind":"append_entries_reply","term":2,"granted":true,"acknowledged":20,"message":"0400é"}}]}"#,
    r#"{"effects":[{"send":{"message":10,"kind":"A","to":255,"commit_index":1,"prev_log_index":2,"entries":3}},"halt"]}"#,
    r#"{"effects":[{"send":{"to":1,"kind":"A","message":{"a":[1.5,"\"}"]}}},{"send":{"to":1,"kind":"A","message":"a\nb"}}]}"#,
    r#"{"effects":[{"write":{"term":1,"vote":null,"from":4,"entries":[{"term":2,"command":"c1#5","payload":"p"},{"term":2,"members":{"voters":[1,2],"learners":[]}}]}},"sync",{"sync_async":9999999999999999999}]}"#,
    r#"{"effects":[{"apply":{"from":4,"commands":["c1#5",null]}},{"reply":{"command":"c1#5","index":4}},{"refuse":{"command":"c1#6","leader":2}}]}"#,
    r#"{"effects":["set_election_timer",{"set_interval_timer":50},{"set_timer":[3,5]},{"write":{"snapshot":{"last_index":4,"last_term":2,"state":"a"}}}]}"#,
    r#"{"state":{"role":"candidate","term":0,"commit_index":0,"last_applied":0,"leads_unheard":7,"strict_lease":false,"members":{"voters":[1],"outgoing":[2]},"log":{"from":1,"entries":[]}}}"#,
];

/// Returns true if the fast path accepts the line.
fn assert_agrees_with_serde(line: &str) -> bool {
    let Some(answer) = parse_answer(line) else { return false };
    let expected: Answer<'_> = serde_json::from_str(line).unwrap_or_else(|error| panic!("{line}: {error}"));
    assert_eq!(format!("{answer:?}"), format!("{expected:?}"), "{line}");
    true
}

#[test]
fn usual_responses_take_the_fast_path() {
    for line in RESPONSES {
        assert!(assert_agrees_with_serde(line), "{line}");
    }
}

#[test]
fn no_edited_response_is_read_differently_than_by_serde() {
    let insertions = [
        "",
        " ",
        "\t",
        "0",
        "9",
        ".5",
        "e1",
        "-",
        ",",
        "\"",
        "\\",
        "}",
        "]",
        "null",
        r#","term":1"#,
        r#","x":1"#,
    ];
    for line in RESPONSES {
        let positions = Vec::from_iter(line.char_indices().map(|(position, _)| position).chain([line.len()]));
        for (number, start) in positions.iter().enumerate() {
            // Deleting up to 25 characters removes most fields whole.
            for end in positions[number..].iter().take(25) {
                assert_agrees_with_serde(&[&line[..*start], &line[*end..]].concat());
            }
            for (end, insertion) in
                positions[number..].iter().take(2).flat_map(|end| insertions.map(|text| (end, text)))
            {
                assert_agrees_with_serde(&[&line[..*start], insertion, &line[*end..]].concat());
            }
        }
    }
}

#[test]
fn events_are_written_as_by_serde() {
    let (node, now, command) = (63, u64::MAX, CommandName(Command::new(2, 10)));
    let timers = [Timer::Known(KnownTimer::Election), Timer::Known(KnownTimer::Interval), Timer::Numbered(0)];
    let events = [
        Line::Message { node, now, from: 1, message: RawJson(r#"{"a": 1}"#) },
        Line::Request { node, now, command, read_only: true },
        Line::Request { node, now, command, read_only: false },
        Line::Durable { node, now, token: 0 },
        Line::Run {},
    ];
    for event in events.into_iter().chain(timers.map(|timer| Line::Timer { node, now, timer })) {
        let mut bytes = Vec::new();
        write_event(&mut bytes, &event).unwrap();
        assert_eq!(String::from_utf8(bytes).unwrap(), serde_json::to_string(&event).unwrap());
    }
}
