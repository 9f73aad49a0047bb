//! Verifies the text of a failure explanation against the raw trace, independently of the code that
//! generated the explanation.

use crate::why::{explain_seed, load_scenario};
use std::collections::BTreeSet;
use whitewater_campaign::why::{Explanation, Line};
use whitewater_check::observe::Role;
use whitewater_sim::trace::{DiskState, Record, RecordKind};

/// A line of an explanation, and the substrings that a pattern's placeholders captured.
struct MatchedLine<'a> {
    trace: &'a [Record],
    line: &'a Line,
    captures: Vec<&'a str>,
}

type PatternCheck = (&'static str, fn(&MatchedLine<'_>) -> bool);

/// Text patterns, each with a check that the trace supports an explanation line matching it. In a
/// pattern, `#` is a number, `@` a node, `*` a list of nodes and `~` the name of a message.
const PATTERN_CHECKS: &[PatternCheck] = &[
    ("forced election timeout", |matched| {
        matched.step_has_record(|record| record.what == RecordKind::ElectionTimeout)
    }),
    ("becomes leader of term #", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::Became(Role::Leader) && record.term == matched.captured_number(0)
        })
    }),
    ("starts an election for term #", |matched| {
        matched.step_has_record(|record| record.term == matched.captured_number(0) && !is_receive(record))
    }),
    ("(votes: *", |matched| matched.captured_nodes(0) == matched.acknowledging_nodes("RequestVote reply", 0)),
    ("commits entry # in term # (acks: *", |matched| {
        matched.captured_nodes(2)
            == matched.acknowledging_nodes("AppendEntries reply", matched.captured_number(0))
    }),
    ("commits entry #", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::Committed
                && (record.a + 1..=record.b).contains(&matched.captured_number(0))
        })
    }),
    ("only # of # votes (*", |matched| {
        matched.captured_nodes(2) == matched.acknowledging_nodes("RequestVote reply", 0)
            && matched.captured_nodes(2).len() == matched.captured_number(0) as usize
    }),
    ("entry # (term #) with only # of # acks (*", |matched| {
        matched.captured_nodes(4)
            == matched.acknowledging_nodes("AppendEntries reply", matched.captured_number(0))
            && matched.captured_nodes(4).len() == matched.captured_number(2) as usize
    }),
    ("commits entries up to #, including entry #", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::Committed
                && record.b == matched.captured_number(0)
                && record.a < matched.captured_number(1)
        })
    }),
    ("including entry # (term #), in term # (acks: *", |matched| {
        matched.captured_nodes(3)
            == matched.acknowledging_nodes("AppendEntries reply", matched.captured_number(0))
    }),
    ("votes for @ in term #", |matched| {
        matched.step_has_record(|record| {
            message_name(record) == "RequestVote reply"
                && matched.peer_matches_capture(record, 0)
                && (record.term, record.b) == (matched.captured_number(1), 1)
        })
    }),
    (" on @'s ~ (term #", step_received_message),
    ("receives @'s ~ (term #", step_received_message),
    ("hears from @", |matched| {
        matched.step_has_record(|record| is_receive(record) && matched.peer_matches_capture(record, 0))
    }),
    ("learns from @", |matched| {
        matched.step_has_record(|record| is_receive(record) && matched.peer_matches_capture(record, 0))
    }),
    ("@ replies to a message sent #ms earlier", |matched| {
        let request = matched
            .triggering_record()
            .filter(|reply| matched.peer_matches_capture(reply, 0))
            .and_then(|reply| matched.first_record_of_step(reply.cause));
        request.is_some_and(|request| {
            matched.trace.iter().any(|record| {
                record.step == request.cause
                    && matched.peer_matches_capture(record, 0)
                    && matched.ms_since(record) == u64::from(matched.captured_number(1))
            })
        })
    }),
    ("reply to a message sent in step #", |matched| {
        matched
            .triggering_record()
            .and_then(|reply| matched.first_record_of_step(reply.cause))
            .is_some_and(|request| request.cause == matched.captured_number(0))
    }),
    ("#ms after last hearing from @", |matched| {
        matched.node_records().any(|record| {
            is_receive(record)
                && matched.peer_matches_capture(record, 1)
                && matched.ms_since(record) == u64::from(matched.captured_number(0))
        })
    }),
    ("#ms after sending", |matched| {
        matched.node_records().any(|record| {
            !message_name(record).is_empty()
                && !is_receive(record)
                && matched.ms_since(record) == u64::from(matched.captured_number(0))
        })
    }),
    ("transfer leadership to @", |matched| {
        matched.step_has_record(|record| {
            message_name(record).starts_with('T') && matched.peer_matches_capture(record, 0)
        })
    }),
    ("starts a pre-vote", |matched| {
        matched.step_has_record(|record| message_name(record) == "PreVote" && !is_receive(record))
    }),
    ("receives read c#", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::Requested && record.a == matched.captured_number(0)
        })
    }),
    ("serves read c#", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::Replied && record.a == matched.captured_number(0)
        })
    }),
    ("replies to c#", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::Replied && record.a == matched.captured_number(0)
        })
    }),
    ("applies entry #", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::Applied && record.term == matched.captured_number(0)
        })
    }),
    ("takes a snapshot at index #", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::WroteSnapshot && record.a == matched.captured_number(0)
        })
    }),
    ("persists term # after term #", |matched| {
        matched
            .node_records()
            .any(|record| record.what == RecordKind::Wrote && record.term >= matched.captured_number(1))
    }),
    ("restarts in term #", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::Started && record.term == matched.captured_number(0)
        })
    }),
    (" crashes", |matched| {
        matched.step_has_record(|record| record.what == RecordKind::Crashed && matched.ms_since(record) == 0)
    }),
    ("loses # unsynced", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::Crashed && record.b == matched.captured_number(0)
        })
    }),
    ("is wiped", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::Disk(DiskState::Wiped) && matched.ms_since(record) == 0
        })
    }),
    ("disk is replaced", |matched| {
        matched.step_has_record(|record| {
            record.what == RecordKind::Disk(DiskState::Wiped) && matched.ms_since(record) == 0
        })
    }),
    ("hearing from no other node for #ms", |matched| {
        !matched.node_records().any(|record| {
            is_receive(record)
                && record.event().message().is_some()
                && record.step < matched.line.at.step
                && matched.ms_since(record) < u64::from(matched.captured_number(0)) / 2
        })
    }),
    ("is paused", |matched| {
        matched.step_has_record(|record| record.what == RecordKind::Paused && matched.ms_since(record) == 0)
    }),
    ("a partition isolates @", |matched| {
        matched.step_has_record(|record| {
            matches!(record.what, RecordKind::Partitioned(_))
                && record.a.trailing_zeros() + 1 == matched.captured_number(0)
        })
    }),
    ("starts its #~ election since the", |matched| {
        matched.elections_started_since(|record| record.what == RecordKind::Settling)
            == matched.captured_number(0)
    }),
    ("starts its #~ election since @'s crash", |matched| {
        matched.elections_started_since(|record| {
            record.what == RecordKind::Crashed && u32::from(record.node.0) + 1 == matched.captured_number(2)
        }) == matched.captured_number(0)
    }),
    ("starts its #~ election since @ was elected", |matched| {
        matched.elections_started_since(|record| record.what == RecordKind::Became(Role::Leader))
            == matched.captured_number(0)
    }),
    ("is crashed by the recovery check", |matched| {
        let has_recovery_started = matched
            .trace
            .iter()
            .any(|record| record.what == RecordKind::Settling && record.time <= matched.line.at.time);
        has_recovery_started
            && matched
                .step_has_record(|record| record.what == RecordKind::Crashed && matched.ms_since(record) == 0)
    }),
    ("without applying entry #", |matched| {
        let mut records_since_restart = matched
            .node_records()
            .collect::<Vec<_>>()
            .into_iter()
            .rev()
            .take_while(|record| record.what != RecordKind::Started);
        !records_since_restart
            .any(|record| record.what == RecordKind::Applied && record.term == matched.captured_number(0))
    }),
];

fn step_received_message(matched: &MatchedLine<'_>) -> bool {
    let kind = match matched.captures[1].trim_start_matches("stale ") {
        "ack" => "AppendEntries reply",
        "heartbeat" => "AppendEntries",
        other => other,
    };
    matched.step_has_record(|record| {
        is_receive(record)
            && matched.peer_matches_capture(record, 0)
            && message_name(record) == kind
            && record.term == matched.captured_number(2)
    })
}

fn message_name(record: &Record) -> &'static str {
    record.what.message().map_or("", whitewater_check::observe::Kind::name)
}

fn is_receive(record: &Record) -> bool {
    matches!(record.what, RecordKind::Received(_))
}

impl MatchedLine<'_> {
    fn captured_number(&self, capture_index: usize) -> u32 {
        self.captures[capture_index].trim_start_matches('n').parse().expect("the part is a number or a node")
    }

    fn captured_nodes(&self, capture_index: usize) -> BTreeSet<String> {
        self.captures[capture_index].split(", ").map(str::to_owned).collect()
    }

    fn peer_matches_capture(&self, record: &Record, capture_index: usize) -> bool {
        u32::from(record.peer.0) + 1 == self.captured_number(capture_index)
    }

    /// The milliseconds between a trace record and the event that the explanation line describes.
    fn ms_since(&self, record: &Record) -> u64 {
        self.line.at.time.abs_diff(record.time) / 1_000_000
    }

    /// The trace records of the node that the explanation line is about, up to and including the line's
    /// step.
    fn node_records(&self) -> impl Iterator<Item = &Record> {
        self.trace
            .iter()
            .filter(|record| record.node == self.line.at.node && record.step <= self.line.at.step)
    }

    fn step_has_record(&self, predicate: impl Fn(&Record) -> bool) -> bool {
        self.node_records().any(|record| record.step == self.line.at.step && predicate(record))
    }

    /// How often the line's node became a candidate after the last trace record that matches `predicate`.
    fn elections_started_since(&self, predicate: impl Fn(&Record) -> bool) -> u32 {
        let records = self.trace[self.trace.iter().rposition(predicate).unwrap_or(0)..].iter();
        records
            .filter(|record| {
                record.node == self.line.at.node && record.what == RecordKind::Became(Role::Candidate)
            })
            .count() as u32
    }

    fn first_record_of_step(&self, step: u32) -> Option<&Record> {
        self.trace.iter().find(|record| record.step == step)
    }

    fn triggering_record(&self) -> Option<&Record> {
        self.first_record_of_step(self.line.at.step)
    }

    /// The line's node, and the peers from which it has received a successful reply of the given kind in
    /// its current term. A reply counts only if it acknowledges at least the given index.
    fn acknowledging_nodes(&self, reply_kind: &str, min_index: u32) -> BTreeSet<String> {
        let term = self
            .node_records()
            .filter(|record| matches!(record.what, RecordKind::Became(_)))
            .last()
            .map(|record| record.term);
        let replies = self.node_records().filter(|record| {
            is_receive(record) && message_name(record) == reply_kind && Some(record.term) == term
        });
        let peers = replies.filter(|record| record.b == 1 && record.a >= min_index).map(|record| record.peer);
        peers.chain([self.line.at.node]).map(|node| node.to_string()).collect()
    }
}

/// The parts of the text that the placeholders match, if the text starts with the pattern.
fn match_pattern<'a>(pattern: &str, text: &'a str) -> Option<Vec<&'a str>> {
    let Some(offset) = pattern.find(['#', '@', '*', '~']) else {
        return text.starts_with(pattern).then(Vec::new);
    };
    let (text, placeholder) = (text.strip_prefix(&pattern[..offset])?, &pattern[offset..=offset]);
    let fits_placeholder = |ch: char| match placeholder {
        "#" => ch.is_ascii_digit(),
        "@" => ch.is_ascii_digit() || ch == 'n',
        "*" => ch.is_ascii_digit() || "n, ".contains(ch),
        _ => ch.is_ascii_alphabetic() || ch == ' ',
    };
    let possible_match_ends = (1..=text.find(|ch| !fits_placeholder(ch)).unwrap_or(text.len())).rev();
    possible_match_ends
        .filter(|end| placeholder == "~" || text[..*end].ends_with(|ch: char| ch.is_ascii_digit()))
        .find_map(|end| {
            Some([vec![&text[..end]], match_pattern(&pattern[offset + 1..], &text[end..])?].concat())
        })
}

/// Checks the explanation against the trace. Returns the number of statements verified, or an error
/// that quotes the first statement that the trace contradicts.
pub(crate) fn verify_against_trace(trace: &[Record], explanation: &Explanation) -> Result<usize, String> {
    if !explanation.lines.is_sorted_by_key(|line| line.at.time) {
        return Err("the lines are not in time order".to_owned());
    }
    let mut verified_count = 0;
    for line in &explanation.lines {
        let mut matched = MatchedLine { trace, line, captures: Vec::new() };
        let has_matching_time = matched.step_has_record(|record| record.time == line.at.time);
        // A line about the final state carries the node's last step but the run's end time, so no trace
        // record has its time.
        let describes_final_state = !line.broken
            && trace.iter().all(|record| {
                record.node != line.at.node || !is_receive(record) || record.step <= line.at.step
            });
        if !has_matching_time && !describes_final_state {
            return Err(format!("`{}` has the wrong step, node or time", line.text));
        }
        for (pattern, is_satisfied) in PATTERN_CHECKS {
            if !pattern.split(['#', '@', '*', '~']).all(|literal| line.text.contains(literal)) {
                continue;
            }
            let captures =
                line.text.char_indices().find_map(|(start, _)| match_pattern(pattern, &line.text[start..]));
            let Some(captures) = captures else { continue };
            matched.captures = captures;
            if !is_satisfied(&matched) {
                return Err(format!("the trace contradicts `{pattern}` in `{}`", line.text));
            }
            verified_count += 1;
        }
    }
    Ok(verified_count)
}

#[test]
fn explanation_that_contradicts_the_trace_is_rejected() {
    let (verdict, explanation) =
        explain_seed(&load_scenario("paper/figure-8"), Some("commits-older-term"), 8);
    assert!(
        verify_against_trace(&verdict.trace, &explanation).is_ok_and(|verified_count| verified_count >= 8)
    );
    let corruptions: [fn(&mut Vec<Line>); 6] = [
        |lines| lines.swap(4, 6),
        |lines| lines[6].at.step -= 1,
        |lines| lines[6].at.time -= 1,
        |lines| lines[4].text = lines[4].text.replace("n3", "n5"),
        |lines| lines[4].text = lines[4].text.replace("term 4", "term 3"),
        |lines| lines[6].text = lines[6].text.replace("entry 2", "entry 3"),
    ];
    for (index, corrupt) in corruptions.into_iter().enumerate() {
        let mut corrupted_explanation = explanation.clone();
        corrupt(&mut corrupted_explanation.lines);
        assert!(verify_against_trace(&verdict.trace, &corrupted_explanation).is_err(), "forgery {index}");
    }
}
