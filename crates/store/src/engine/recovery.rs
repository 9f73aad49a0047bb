//! Has the store open one crashed folder, and checks that it can then be used.

use crate::disk::image::Image;
use crate::engine::content::Content;
use crate::engine::expectation::{Expectation, Irregularity, State};
use crate::engine::history::{History, request_text};
use crate::engine::host::{Aborted, ErrorKind, Host, StoreError};
use crate::engine::script::Step;
use crate::engine::violation::{Symptom, Violation};
use crate::protocol::{Declarations, Entry, EntryId, Loaded, Part, Request};
use serde::{Deserialize, Serialize};

/// The size of the entry and of the snapshot that are written after a recovery.
const FOLLOW_UP_BYTES: u32 = 20;

/// The max number of characters that are quoted from corrupt data.
const MAX_QUOTED_CHARS: usize = 28;

/// What is written after a recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FollowUp {
    /// Nothing, and the store may refuse to open, because its folder is corrupt.
    Nothing,
    /// A vote and an entry.
    Append,
    /// Those, and a snapshot with its compaction.
    Snapshot,
}

impl FollowUp {
    /// An interrupted snapshot or compaction can leave files that only the next one trips over.
    pub(crate) fn after(interrupted: Option<&Request>, declared: &Declarations) -> Self {
        let was_snapshot = matches!(interrupted, Some(Request::Snapshot { .. } | Request::Compact { .. }));
        if was_snapshot || !declared.keeps(Part::Log) { Self::Snapshot } else { Self::Append }
    }
}

/// What a store did with one folder.
#[derive(Clone, Debug)]
pub(crate) struct Recovery {
    pub(crate) loaded: Result<State, StoreError>,
    /// How the writes after the recovery failed.
    follow_up_violation: Option<Violation>,
    may_refuse: bool,
    /// A description of the first loaded data that was never written.
    corruption_note: Option<String>,
}

impl Recovery {
    pub(crate) fn run(
        host: &mut dyn Host,
        image: &Image,
        expectation: &Expectation<'_>,
        follow_up: FollowUp,
    ) -> Result<Self, Aborted> {
        let response = host.open(image)?;
        let loaded = response.as_ref().map(State::of).map_err(StoreError::clone);
        let corruption_note = response
            .ok()
            .zip(loaded.as_ref().ok())
            .and_then(|(response, state)| describe_corruption(&response, state, expectation));
        let may_refuse = follow_up == FollowUp::Nothing;
        let follow_up_violation = match &loaded {
            Ok(state) if !may_refuse && expectation.judge(state, host.declarations()).is_ok() => {
                write_again(host, expectation, state, follow_up)?
            }
            Ok(_) => host.send(&[Request::Close]).map(|_| None)?,
            Err(_) => None,
        };
        Ok(Self { loaded, follow_up_violation, may_refuse, corruption_note })
    }

    /// Judges the recovery. One folder can be right after one crash, and wrong after a later one.
    pub(crate) fn judge(
        &self,
        expectation: &Expectation<'_>,
        declared: &Declarations,
    ) -> Result<Irregularity, Violation> {
        match &self.loaded {
            Ok(state) => {
                let irregularity = expectation.judge(state, declared).map_err(|mut violation| {
                    let is_corrupt =
                        matches!(violation.symptom, Symptom::EntryCorrupt | Symptom::SnapshotCorrupt);
                    violation.facts.extend(self.corruption_note.clone().filter(|_| is_corrupt));
                    violation
                })?;
                self.follow_up_violation.clone().map_or(Ok(irregularity), Err)
            }
            Err(error) if self.may_refuse && matches!(error.kind, ErrorKind::Reported | ErrorKind::Exit) => {
                Ok(Irregularity::default())
            }
            Err(error) => Err(Violation::from_error(Symptom::DoesNotOpen, "open", error)),
        }
    }

    /// How the store's process was lost, if it was.
    pub(crate) fn fatal_error(&self) -> Option<ErrorKind> {
        let follow_up_error =
            self.follow_up_violation.as_ref().and_then(|violation| violation.error.as_ref());
        let error = self.loaded.as_ref().err().or(follow_up_error);
        error.map(|error| error.kind).filter(|kind| *kind != ErrorKind::Reported)
    }
}

fn describe_corruption(loaded: &Loaded, state: &State, expectation: &Expectation<'_>) -> Option<String> {
    let is_known_snapshot = expectation.states.iter().any(|written| written.snapshot == state.snapshot);
    let (noun, Entry { index, term, data }) = match loaded.snapshot.as_ref().filter(|_| !is_known_snapshot) {
        Some(snapshot) => ("snapshot", snapshot),
        None => ("entry", &loaded.log[state.log.iter().position(|entry| !expectation.has_written(*entry))?]),
    };
    let versions = expectation.states.iter().flat_map(|state| match noun {
        "snapshot" => std::slice::from_ref(&state.snapshot),
        _ => &state.log,
    });
    let original = versions.copied().find(|id: &EntryId| (id.index(), id.term()) == (*index, *term));
    let start = data.chars().take(MAX_QUOTED_CHARS).collect::<String>();
    // An adapter reports a wrong field, such as the entry's kind, in parentheses before the data.
    let remark = data.strip_prefix('(').and_then(|rest| Some(rest.split_once(") ")?.0));
    if let Some(remark) = remark.filter(|remark| remark.contains(" instead of ") || remark.contains(", not "))
    {
        return Some(format!("{noun} {index}:{term} has a wrong field ({remark})"));
    }
    let problem = match (original.map(EntryId::len), data.find("\0\0\0\0")) {
        (None, _) => "was never written".to_owned(),
        (Some(len), _) if len as usize != data.chars().count() => {
            format!("has {} bytes instead of {len}: {start:?}", data.chars().count())
        }
        (Some(_), Some(offset)) => format!("has other data, with zeros from byte {offset}"),
        (Some(_), None) => format!("has other data: {start:?}"),
    };
    Some(format!("{noun} {index}:{term} {problem}"))
}

fn preamble(requests: &[Request]) -> String {
    format!("it recovers, but after \"{}\",", Vec::from_iter(requests.iter().map(request_text)).join("; "))
}

/// Writes to the recovered store, closes it, and checks what it loads next.
fn write_again(
    host: &mut dyn Host,
    expectation: &Expectation<'_>,
    loaded: &State,
    follow_up: FollowUp,
) -> Result<Option<Violation>, Aborted> {
    let declared = host.declarations();
    // An entry with the size of the first lost one ends where the next lost one begins, if that is still there.
    let next_index =
        loaded.log.last().map_or(0, |entry| entry.index()).max(loaded.snapshot.index()).saturating_add(1);
    let lost_entry = expectation.states.iter().rev().find_map(|state| state.entry_at(next_index));
    let mut steps = vec![Step::Append { sizes: vec![lost_entry.map_or(FOLLOW_UP_BYTES, EntryId::len)] }];
    if follow_up == FollowUp::Snapshot {
        let size = FOLLOW_UP_BYTES;
        steps.extend([Step::Append { sizes: vec![size] }, Step::Snapshot { size, back: 1, keep: 0 }]);
    }
    // The read includes the last entry that was recovered.
    steps.extend([Step::Sync, Step::Read { back: 0, count: 2 }]);
    // Only the newest state is needed, for its term. Copying all would cost more than the requests.
    let before =
        Expectation { states: vec![expectation.newest().clone()].into(), oldest: [0; Part::ALL.len()] };
    let history =
        History::resume(before, expectation.recovered(loaded, declared), (declared, Content::LETTERS), true)
            .run(&steps);
    // The store is already open.
    let requests = [&history.requests[1..], &history.requests[..1], &[Request::Close]].concat();
    let reloaded = match host.send(&requests)? {
        Ok(reloaded) => State::of(&reloaded),
        Err((position, error)) => {
            let call = match position {
                0 => format!("it recovers, but {}", request_text(&requests[0])),
                _ => format!("{} {}", preamble(&requests[..position]), request_text(&requests[position])),
            };
            let violation = Violation::from_error(Symptom::RejectsWrites, &call, &error);
            let is_in_second_open = matches!(requests[position], Request::Open { .. });
            return Ok(Some(Violation { is_in_second_open, ..violation }));
        }
    };
    // A store may show compacted entries again that it had hidden, and only the full history knows those.
    let mut after = history.expectation((history.requests.len(), history.requests.len()), false).into_owned();
    let verdict = after.judge(&reloaded, host.declarations()).or_else(|_| {
        after.oldest = after.oldest.map(|oldest| oldest + expectation.states.len());
        after.states.to_mut().splice(..0, expectation.states.iter().cloned());
        after.judge(&reloaded, host.declarations())
    });
    Ok(verdict.err().map(|violation| {
        let caption = format!("{} open gives:", preamble(&history.requests[1..]));
        Violation::new(Symptom::WrongAfterWrites, [vec![caption], violation.facts].concat())
    }))
}
