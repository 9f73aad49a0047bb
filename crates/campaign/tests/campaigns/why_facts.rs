//! Verifies the text of an explanation against the raw trace, using none of the code that wrote it.

use crate::why::{explain_seed, load_scenario};
use std::collections::BTreeSet;
use whitewater_campaign::why::{Explanation, Line};
use whitewater_check::observe::Role;
use whitewater_sim::trace::{DiskState, Record, RecordKind};

/// A line of an explanation, and the substrings that a pattern's placeholders captured.
struct Claim<'a> {
    trace: &'a [Record],
    line: &'a Line,
    captures: Vec<&'a str>,
}

type Rule = (&'static str, fn(&Claim<'_>) -> bool);

/// In a pattern, `#` is a number, `@` a node, `*` a list of nodes and `~` the name of a message.
const RULES: &[Rule] = &[
    ("becomes leader of term #", |c| {
        c.step_has(|r| r.what == RecordKind::Became(Role::Leader) && r.term == c.number(0))
    }),
    ("starts an election for term #", |c| c.step_has(|r| r.term == c.number(0) && !is_arrival(r))),
    ("(votes: *", |c| c.nodes(0) == c.granted_by("RequestVote reply", 0)),
    ("commits entry # in term # (replicas: *", |c| {
        c.nodes(2) == c.granted_by("AppendEntries reply", c.number(0))
    }),
    ("commits entry # in term # (acks: *", |c| {
        c.nodes(2) == c.granted_by("AppendEntries reply", c.number(0))
    }),
    ("commits entry #", |c| {
        c.step_has(|r| r.what == RecordKind::Committed && (r.a + 1..=r.b).contains(&c.number(0)))
    }),
    ("only # of # votes (*", |c| {
        c.nodes(2) == c.granted_by("RequestVote reply", 0) && c.nodes(2).len() == c.number(0) as usize
    }),
    ("entry # (term #) with only # of # replicas (*", |c| {
        c.nodes(4) == c.granted_by("AppendEntries reply", c.number(0))
            && c.nodes(4).len() == c.number(2) as usize
    }),
    ("votes for @ in term #", |c| {
        c.step_has(|r| {
            message_name(r) == "RequestVote reply" && c.is_peer(r, 0) && (r.term, r.b) == (c.number(1), 1)
        })
    }),
    (" on @'s ~ (term #", is_received),
    ("receives @'s ~ (term #", is_received),
    ("hears from @", |c| c.step_has(|r| is_arrival(r) && c.is_peer(r, 0))),
    ("learns from @", |c| c.step_has(|r| is_arrival(r) && c.is_peer(r, 0))),
    ("@ replies to a message sent #ms earlier", |c| {
        let request =
            c.event().filter(|reply| c.is_peer(reply, 0)).and_then(|reply| c.first_record_of(reply.cause));
        request.is_some_and(|request| {
            c.trace
                .iter()
                .any(|r| r.step == request.cause && c.is_peer(r, 0) && c.age_ms(r) == u64::from(c.number(1)))
        })
    }),
    ("reply to a message sent in step #", |c| {
        c.event()
            .and_then(|reply| c.first_record_of(reply.cause))
            .is_some_and(|request| request.cause == c.number(0))
    }),
    ("#ms after last hearing from @", |c| {
        c.node_records().any(|r| is_arrival(r) && c.is_peer(r, 1) && c.age_ms(r) == u64::from(c.number(0)))
    }),
    ("#ms after sending", |c| {
        c.node_records()
            .any(|r| !message_name(r).is_empty() && !is_arrival(r) && c.age_ms(r) == u64::from(c.number(0)))
    }),
    ("transfer leadership to @", |c| c.step_has(|r| message_name(r).starts_with('T') && c.is_peer(r, 0))),
    ("starts a pre-vote", |c| c.step_has(|r| message_name(r) == "PreVote" && !is_arrival(r))),
    ("receives read c#", |c| c.step_has(|r| r.what == RecordKind::Requested && r.a == c.number(0))),
    ("serves read c#", |c| c.step_has(|r| r.what == RecordKind::Replied && r.a == c.number(0))),
    ("replies to c#", |c| c.step_has(|r| r.what == RecordKind::Replied && r.a == c.number(0))),
    ("applies entry #", |c| c.step_has(|r| r.what == RecordKind::Applied && r.term == c.number(0))),
    ("takes a snapshot at index #", |c| {
        c.step_has(|r| r.what == RecordKind::WroteSnapshot && r.a == c.number(0))
    }),
    ("persists term # after term #", |c| {
        c.node_records().any(|r| r.what == RecordKind::Wrote && r.term >= c.number(1))
    }),
    ("restarts in term #", |c| c.step_has(|r| r.what == RecordKind::Started && r.term == c.number(0))),
    (" crashes", |c| c.step_has(|r| r.what == RecordKind::Crashed && c.age_ms(r) == 0)),
    ("loses # unsynced", |c| c.step_has(|r| r.what == RecordKind::Crashed && r.b == c.number(0))),
    ("is wiped", |c| c.step_has(|r| r.what == RecordKind::Disk(DiskState::Wiped) && c.age_ms(r) == 0)),
    ("disk is replaced", |c| {
        c.step_has(|r| r.what == RecordKind::Disk(DiskState::Wiped) && c.age_ms(r) == 0)
    }),
    ("hearing from no other node for #ms", |c| {
        !c.node_records().any(|r| {
            is_arrival(r)
                && r.event().message().is_some()
                && r.step < c.line.at.step
                && c.age_ms(r) < u64::from(c.number(0)) / 2
        })
    }),
    ("is paused", |c| c.step_has(|r| r.what == RecordKind::Paused && c.age_ms(r) == 0)),
    ("a partition isolates @", |c| {
        c.step_has(|r| {
            matches!(r.what, RecordKind::Partitioned(_)) && r.a.trailing_zeros() + 1 == c.number(0)
        })
    }),
    ("starts its #~ election since the", |c| {
        c.candidacies_since(|r| r.what == RecordKind::Settling) == c.number(0)
    }),
    ("starts its #~ election since @'s crash", |c| {
        c.candidacies_since(|r| r.what == RecordKind::Crashed && u32::from(r.node.0) + 1 == c.number(2))
            == c.number(0)
    }),
    ("starts its #~ election since @ was elected", |c| {
        c.candidacies_since(|r| r.what == RecordKind::Became(Role::Leader)) == c.number(0)
    }),
    ("is crashed by the recovery check", |c| {
        let has_settled = c.trace.iter().any(|r| r.what == RecordKind::Settling && r.time <= c.line.at.time);
        has_settled && c.step_has(|r| r.what == RecordKind::Crashed && c.age_ms(r) == 0)
    }),
    ("without applying entry #", |c| {
        let mut since_restart = c
            .node_records()
            .collect::<Vec<_>>()
            .into_iter()
            .rev()
            .take_while(|r| r.what != RecordKind::Started);
        !since_restart.any(|r| r.what == RecordKind::Applied && r.term == c.number(0))
    }),
];

fn is_received(claim: &Claim<'_>) -> bool {
    let kind = match claim.captures[1].trim_start_matches("stale ") {
        "ack" => "AppendEntries reply",
        "heartbeat" => "AppendEntries",
        other => other,
    };
    claim.step_has(|r| {
        is_arrival(r) && claim.is_peer(r, 0) && message_name(r) == kind && r.term == claim.number(2)
    })
}

fn message_name(record: &Record) -> &'static str {
    record.what.message().map_or("", whitewater_check::observe::Kind::name)
}

fn is_arrival(record: &Record) -> bool {
    matches!(record.what, RecordKind::Received(_))
}

impl Claim<'_> {
    fn number(&self, capture: usize) -> u32 {
        self.captures[capture].trim_start_matches('n').parse().expect("the part is a number or a node")
    }

    fn nodes(&self, capture: usize) -> BTreeSet<String> {
        self.captures[capture].split(", ").map(str::to_owned).collect()
    }

    fn is_peer(&self, record: &Record, capture: usize) -> bool {
        u32::from(record.peer.0) + 1 == self.number(capture)
    }

    /// The milliseconds between a record and the line.
    fn age_ms(&self, record: &Record) -> u64 {
        self.line.at.time.abs_diff(record.time) / 1_000_000
    }

    /// The records of the line's node, up to the end of its step.
    fn node_records(&self) -> impl Iterator<Item = &Record> {
        self.trace
            .iter()
            .filter(|record| record.node == self.line.at.node && record.step <= self.line.at.step)
    }

    fn step_has(&self, predicate: impl Fn(&Record) -> bool) -> bool {
        self.node_records().any(|record| record.step == self.line.at.step && predicate(record))
    }

    /// How often the line's node became candidate after the last such record.
    fn candidacies_since(&self, predicate: impl Fn(&Record) -> bool) -> u32 {
        let records = self.trace[self.trace.iter().rposition(predicate).unwrap_or(0)..].iter();
        records
            .filter(|r| r.node == self.line.at.node && r.what == RecordKind::Became(Role::Candidate))
            .count() as u32
    }

    fn first_record_of(&self, step: u32) -> Option<&Record> {
        self.trace.iter().find(|record| record.step == step)
    }

    fn event(&self) -> Option<&Record> {
        self.first_record_of(self.line.at.step)
    }

    /// The node and the peers whose positive replies it has received in its term, for at least this index.
    fn granted_by(&self, reply: &str, index: u32) -> BTreeSet<String> {
        let term =
            self.node_records().filter(|r| matches!(r.what, RecordKind::Became(_))).last().map(|r| r.term);
        let replies =
            self.node_records().filter(|r| is_arrival(r) && message_name(r) == reply && Some(r.term) == term);
        let peers = replies.filter(|r| r.b == 1 && r.a >= index).map(|r| r.peer);
        peers.chain([self.line.at.node]).map(|node| node.to_string()).collect()
    }
}

/// The parts of the text that the placeholders match, if the text starts with the pattern.
fn match_pattern<'a>(pattern: &str, text: &'a str) -> Option<Vec<&'a str>> {
    let Some(offset) = pattern.find(['#', '@', '*', '~']) else {
        return text.starts_with(pattern).then(Vec::new);
    };
    let (text, placeholder) = (text.strip_prefix(&pattern[..offset])?, &pattern[offset..=offset]);
    let is_allowed = |ch: char| match placeholder {
        "#" => ch.is_ascii_digit(),
        "@" => ch.is_ascii_digit() || ch == 'n',
        "*" => ch.is_ascii_digit() || "n, ".contains(ch),
        _ => ch.is_ascii_alphabetic() || ch == ' ',
    };
    let ends = (1..=text.find(|ch| !is_allowed(ch)).unwrap_or(text.len())).rev();
    ends.filter(|end| placeholder == "~" || text[..*end].ends_with(|ch: char| ch.is_ascii_digit())).find_map(
        |end| Some([vec![&text[..end]], match_pattern(&pattern[offset + 1..], &text[end..])?].concat()),
    )
}

/// Returns the number of verified claims, or the first one that the trace contradicts.
pub(crate) fn verify(trace: &[Record], explanation: &Explanation) -> Result<usize, String> {
    if !explanation.lines.is_sorted_by_key(|line| line.at.time) {
        return Err("the lines are not in time order".to_owned());
    }
    let mut verified = 0;
    for line in &explanation.lines {
        let mut claim = Claim { trace, line, captures: Vec::new() };
        let is_timed = claim.step_has(|record| record.time == line.at.time);
        // A line about the final state has the node's last step and the time at which the run ended.
        let is_final = !line.broken
            && trace.iter().all(|r| r.node != line.at.node || !is_arrival(r) || r.step <= line.at.step);
        if !is_timed && !is_final {
            return Err(format!("`{}` has the wrong step, node or time", line.text));
        }
        for (pattern, is_satisfied) in RULES {
            if !pattern.split(['#', '@', '*', '~']).all(|literal| line.text.contains(literal)) {
                continue;
            }
            let captures =
                line.text.char_indices().find_map(|(start, _)| match_pattern(pattern, &line.text[start..]));
            let Some(captures) = captures else { continue };
            claim.captures = captures;
            if !is_satisfied(&claim) {
                return Err(format!("the trace contradicts `{pattern}` in `{}`", line.text));
            }
            verified += 1;
        }
    }
    Ok(verified)
}

#[test]
fn a_forged_explanation_is_rejected() {
    let (verdict, explanation) =
        explain_seed(&load_scenario("paper/figure-8"), Some("commits-older-term"), 8);
    assert!(verify(&verdict.trace, &explanation).is_ok_and(|claims| claims >= 8));
    let forgeries: [fn(&mut Vec<Line>); 6] = [
        |lines| lines.swap(3, 5),
        |lines| lines[5].at.step -= 1,
        |lines| lines[5].at.time -= 1,
        |lines| lines[3].text = lines[3].text.replace("n3", "n5"),
        |lines| lines[3].text = lines[3].text.replace("term 4", "term 3"),
        |lines| lines[5].text = lines[5].text.replace("entry 2", "entry 3"),
    ];
    for (index, forge) in forgeries.into_iter().enumerate() {
        let mut forged = explanation.clone();
        forge(&mut forged.lines);
        assert!(verify(&verdict.trace, &forged).is_err(), "forgery {index}");
    }
}
