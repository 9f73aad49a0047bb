//! Has the store open one crashed folder, and checks that it can then be used.

use crate::disk::image::Image;
use crate::engine::expectation::{Expectation, Irregularity, State};
use crate::engine::failure::{Symptom, Violation};
use crate::engine::history::History;
use crate::engine::host::{Aborted, ErrorKind, Host, StoreError};
use crate::engine::script::Step;
use crate::protocol::{Declarations, Part, Request};
use serde::{Deserialize, Serialize};

/// The size of the entry and of the snapshot that are written after a recovery.
const FOLLOW_UP_BYTES: u32 = 20;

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
}

impl Recovery {
    pub(crate) fn run(
        host: &mut dyn Host,
        image: &Image,
        expectation: &Expectation<'_>,
        follow_up: FollowUp,
    ) -> Result<Self, Aborted> {
        let loaded = host.open(image)?.map(|loaded| State::of(&loaded));
        let may_refuse = follow_up == FollowUp::Nothing;
        let follow_up_violation = match &loaded {
            Ok(state) if !may_refuse && expectation.judge(state, host.declarations()).is_ok() => {
                write_again(host, expectation, state, follow_up)?
            }
            Ok(_) => host.send(&[Request::Close]).map(|_| None)?,
            Err(_) => None,
        };
        Ok(Self { loaded, follow_up_violation, may_refuse })
    }

    /// Judges the recovery. One folder can be right after one crash, and wrong after a later one.
    pub(crate) fn judge(
        &self,
        expectation: &Expectation<'_>,
        declared: &Declarations,
    ) -> Result<Irregularity, Violation> {
        match &self.loaded {
            Ok(state) => {
                let irregularity = expectation.judge(state, declared)?;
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

/// Writes to the recovered store, closes it, and checks what it loads next.
fn write_again(
    host: &mut dyn Host,
    expectation: &Expectation<'_>,
    loaded: &State,
    follow_up: FollowUp,
) -> Result<Option<Violation>, Aborted> {
    let declared = host.declarations();
    let mut steps =
        vec![Step::Append { sizes: vec![FOLLOW_UP_BYTES; 1 + usize::from(follow_up == FollowUp::Snapshot)] }];
    steps.extend((follow_up == FollowUp::Snapshot).then_some(Step::Snapshot {
        size: FOLLOW_UP_BYTES,
        back: 1,
        keep: 0,
    }));
    steps.push(Step::Sync);
    // Only the newest state is needed, for its term. Copying all would cost more than the requests.
    let before =
        Expectation { states: vec![expectation.newest().clone()].into(), oldest: [0; Part::ALL.len()] };
    let history =
        History::resume(before, expectation.recovered(loaded, declared), (declared, 1), true).run(&steps);
    // The store is already open.
    let requests = [&history.requests[1..], &history.requests[..1], &[Request::Close]].concat();
    let reloaded = match host.send(&requests)? {
        Ok(reloaded) => State::of(&reloaded),
        Err((position, error)) => {
            let is_reopening = position + 2 == requests.len();
            let call = if is_reopening {
                "after an append and a clean close, open"
            } else {
                requests[position].name()
            };
            return Ok(Some(Violation::from_error(Symptom::RejectsWrites, call, &error)));
        }
    };
    // A store may show compacted entries again that it had hidden, and only the full history knows those.
    let mut after = history.expectation(history.requests.len(), false).into_owned();
    let verdict = after.judge(&reloaded, host.declarations()).or_else(|_| {
        after.oldest = after.oldest.map(|oldest| oldest + expectation.states.len());
        after.states.to_mut().splice(..0, expectation.states.iter().cloned());
        after.judge(&reloaded, host.declarations())
    });
    Ok(verdict.err().map(|violation| {
        let caption = "it recovers, but then a synced append and a clean restart give:".to_owned();
        Violation {
            symptom: Symptom::LaterWritesLost,
            facts: [vec![caption], violation.facts].concat(),
            error: None,
        }
    }))
}
