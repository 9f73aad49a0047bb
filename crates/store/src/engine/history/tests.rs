//! Tests of the requests of a workload, and of the states that they allow.

use super::*;
use crate::engine::expectation::Irregularity;
use crate::engine::script::Scenario;
use crate::engine::violation::Symptom;
use crate::engine::workloads::generate;
use crate::protocol::{Limits, REVISION};

/// Syncs entries 1 to 3 in term 1, and then replaces two of them with two of term 2.
fn replacement(declared: &Declarations) -> History {
    let steps =
        [Step::Append { sizes: vec![5; 3] }, Step::Sync, Step::Replace { count: 2, sizes: vec![5; 2] }];
    History::new(declared, Content::LETTERS).run(&steps)
}

fn loaded(vote: (u64, u64), log: &[(u64, u64)]) -> State {
    let log =
        log.iter().map(|(index, term)| EntryId::of(&Content::LETTERS.entry(*index, *term, 5, 5))).collect();
    State { vote, log, ..State::default() }
}

#[test]
fn store_may_load_any_state_since_the_last_sync_and_no_other() {
    let declared = Declarations::default();
    let history = replacement(&declared);
    let allowed = |is_partial, is_reordered| Ok(Irregularity { is_partial, is_reordered });
    let cases = [
        (loaded((1, 2), &[(1, 1), (2, 1), (3, 1)]), allowed(false, false)),
        (loaded((2, 0), &[(1, 1), (2, 2), (3, 2)]), allowed(false, false)),
        (loaded((2, 0), &[(1, 1)]), allowed(true, false)),
        (loaded((2, 0), &[(1, 1), (2, 2)]), allowed(true, false)),
        (loaded((1, 2), &[(1, 1), (2, 2), (3, 2)]), allowed(false, true)),
        (loaded((1, 0), &[(1, 1)]), Err(Symptom::VoteLost)),
        (loaded((2, 3), &[(1, 1)]), Err(Symptom::VoteCorrupt)),
        (loaded((2, 0), &[]), Err(Symptom::EntriesLost)),
        (loaded((2, 0), &[(1, 1), (2, 2), (3, 1)]), Err(Symptom::DeletedEntriesReturn)),
        (loaded((2, 0), &[(1, 1), (3, 2)]), Err(Symptom::LogGap)),
        (loaded((2, 0), &[(1, 1), (2, 3)]), Err(Symptom::EntryCorrupt)),
        (
            State { snapshot: EntryId::of(&Content::LETTERS.entry(1, 1, 5, 5)), ..loaded((2, 0), &[]) },
            Err(Symptom::SnapshotCorrupt),
        ),
    ];
    let expectation = history.expectation((history.requests.len(), history.requests.len()), false);
    for (state, expected) in cases {
        assert_eq!(
            expectation.judge(&state, &declared).map_err(|violation| violation.symptom),
            expected,
            "{state:?}"
        );
    }
}

#[test]
fn sync_promises_nothing_until_it_is_answered() {
    let declared = Declarations::default();
    let history = replacement(&declared);
    let sync_position = history.requests.iter().position(|request| *request == Request::Sync).unwrap();
    let is_allowed = |answered| {
        history.expectation((answered, sync_position + 1), false).judge(&State::default(), &declared).is_ok()
    };
    assert_eq!([is_allowed(sync_position), is_allowed(sync_position + 1)], [true, false]);
}

#[test]
fn requests_are_those_of_a_correct_node() {
    let declared = current();
    let large = Scenario::ALL.into_iter().flat_map(|scenario| (1..=8).map(move |seed| (scenario, seed)));
    for (scenario, seed) in (1..=300).map(|seed| (Scenario::Crash, seed)).chain(large) {
        let history = generated(scenario, seed, &declared);
        let (mut vote, mut last_index, mut snapshot_index, mut synced_snapshot_index) = ((0, 0), 0, 0, 0);
        for (request, next) in history.requests.iter().zip(&history.requests[1..]) {
            match request {
                Request::Vote { term, vote: candidate } => {
                    assert!(*term > vote.0 || (*term == vote.0 && vote.1 == 0), "{seed}");
                    vote = (*term, *candidate);
                }
                Request::Append { entries } => {
                    assert_eq!(entries[0].index, last_index + 1, "{seed}");
                    let has_valid_term = |entry: &Entry| {
                        entry.term == vote.0 || (scenario == Scenario::Aged && entry.term < vote.0)
                    };
                    assert!(entries.iter().all(has_valid_term), "{seed}");
                    last_index += entries.len() as u64;
                }
                Request::Truncate { index } => {
                    assert!(
                        (snapshot_index + 1..=last_index).contains(index) && next.name() == "append",
                        "{seed}"
                    );
                    last_index = index - 1;
                }
                Request::Snapshot { snapshot } => {
                    assert!(snapshot.index > snapshot_index, "{seed}");
                    snapshot_index = snapshot.index;
                }
                Request::Compact { index, .. } => {
                    assert!(*index <= synced_snapshot_index, "{seed}");
                    last_index = last_index.max(*index);
                }
                Request::Read { first, last, .. } => assert!(snapshot_index < *first && *last <= last_index),
                Request::Sync => synced_snapshot_index = snapshot_index,
                Request::Hello { .. } | Request::Open { .. } | Request::Close => {}
            }
        }
    }
}

fn current() -> Declarations {
    Declarations { revision: REVISION, reads: true, ..Declarations::default() }
}

fn generated(scenario: Scenario, seed: u64, declared: &Declarations) -> History {
    let script = generate(scenario, seed, declared);
    assert_eq!(script.validate(), Ok(()));
    History::new(declared, script.content()).run(&script.steps)
}

#[test]
fn workloads_stay_within_the_limits_and_the_revision() {
    let limits = Limits::UNKNOWN
        .max_entry_bytes(50)
        .max_snapshot_bytes(50)
        .max_entries(100)
        .max_index(1_000)
        .max_term(255);
    let declared = Declarations { limits, ..Declarations::default() };
    for (scenario, seed) in
        Scenario::ALL.into_iter().flat_map(|scenario| (0..40).map(move |seed| (scenario, seed)))
    {
        let history = generated(scenario, seed, &declared);
        let is_allowed = |entry: &Entry| {
            entry.data.len() <= 50 && entry.data.is_ascii() && entry.index <= 1_000 && entry.term <= 255
        };
        assert!(history.requests.iter().flat_map(Request::values).all(is_allowed), "{scenario:?} {seed}");
        assert!(history.longest_log() <= 100 && !history.states.iter().any(State::has_conflict));
        assert!(history.requests.iter().all(|request| request.name() != "read"));
    }
}

#[test]
fn default_seeds_cross_the_boundaries_of_numbers() {
    let scenarios = [Scenario::Aged, Scenario::Values];
    let histories = Vec::from_iter(
        (1..=8).flat_map(|seed| scenarios.map(|scenario| generated(scenario, seed, &current()))),
    );
    for boundary in [10, 100, 1 << 7, 1_000, 1 << 16, 1 << 32] {
        for number in [|entry: &Entry| entry.index, |entry: &Entry| entry.term] {
            let crosses = |history: &History| {
                let numbers = || history.requests.iter().flat_map(Request::values).map(number);
                numbers().any(|number| number < boundary) && numbers().any(|number| number >= boundary)
            };
            assert!(histories.iter().any(crosses), "{boundary}");
        }
    }
    assert!(generated(Scenario::Long, 1, &current()).longest_log() > 2_000);
}

#[test]
fn synced_compaction_is_repeated_only_for_a_node_that_does_so() {
    let always = Declarations { compacts_after_open: Some(true), ..current() };
    for (declared, expected) in [(current(), 1), (always, 2), (Declarations::default(), 2)] {
        let history = History::new(&declared, Content::LETTERS)
            .run(&[Step::Install { size: 1, ahead: 0 }, Step::Reopen]);
        assert_eq!(history.requests.iter().filter(|request| request.name() == "compact").count(), expected);
    }
}

#[test]
fn write_that_a_crash_has_lost_may_return_until_a_later_one_is_synced() {
    let declared = current();
    let first = History::new(&declared, Content::LETTERS).run(&[Step::Append { sizes: vec![5] }]);
    let second = History::resume(
        first.expectation((1, 3), false),
        State::default(),
        (&declared, Content::LETTERS),
        true,
    )
    .run(&[Step::Vote, Step::Sync]);
    for log in [&[][..], &[(1, 1)]] {
        let is_allowed = |answered| {
            second.expectation((answered, 3), false).judge(&loaded((1, 2), log), &declared).is_ok()
        };
        assert_eq!([2, 3].map(is_allowed), [true, false]);
    }
}

#[test]
fn store_without_the_vote_may_bring_back_a_lost_append_but_no_lost_truncation() {
    let declared = Declarations { parts: [Part::Log].into(), ..current() };
    for (count, log, expected) in [(0, &[(1, 1), (2, 2)][..], true), (1, &[(1, 2)], false)] {
        let steps = [Step::Append { sizes: vec![5] }, Step::Sync, Step::Replace { count, sizes: vec![5] }];
        let first = History::new(&declared, Content::LETTERS).run(&steps);
        let before = first.expectation((first.requests.len(), first.requests.len()), false);
        let second = History::resume(before, loaded((2, 0), &[(1, 1)]), (&declared, Content::LETTERS), true)
            .run(&steps[..2]);
        let is_allowed = |answered| {
            second.expectation((answered, 3), false).judge(&loaded((0, 0), log), &declared).is_ok()
        };
        assert_eq!([2, 3].map(is_allowed), [expected, false]);
    }
}
