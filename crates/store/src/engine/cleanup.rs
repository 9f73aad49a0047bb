//! Checks that a store keeps deleting its old snapshots and segments, also after a crash has interrupted that.
//!
//! A store may leave them to a timer or to its application. So it fails only if it deletes them without the crash.

use crate::disk::image::{Change, display_path};
use crate::engine::explore::{CrashState, Explorer, Stop};
use crate::engine::session::{Crash, Restart, Session};
use crate::engine::violation::{Symptom, Violation};
use crate::protocol::{Part, Request};
use std::sync::Arc;

/// Files pile up if each of this many last snapshots adds one. Earlier ones may fill the store's retention.
const COUNTED_SNAPSHOTS: usize = 6;

/// If more of them add a file without a crash, the store deletes in bursts, and may just be between two.
const MAX_STEADY_INCREASES: usize = 2;

/// Few snapshots create, rename and remove more files than this.
const MIN_KILLS: usize = 12;

/// The start of the names of files that belong to an adapter.
const ADAPTER_PREFIX: &str = "whitewater-";

impl Explorer<'_> {
    /// Kills the store in the last snapshot of a session, and has it take many more.
    pub(crate) fn check_cleanup(&mut self, session: &Arc<Session>) -> Result<(), Stop> {
        // A script with late compactions has no crash.
        if self.script.later_steps.is_empty() {
            return Ok(());
        } else if self.count_increases(session)? > MAX_STEADY_INCREASES {
            self.evidence.skipped_cleanups += 1;
            return Ok(());
        }
        let last_step = snapshot_ends(session).last().map(|point| session.steps_at(*point));
        let name_changes = session.operations(session.end()).filter(|(_, operation)| {
            operation.changes.iter().any(|change| matches!(change, Change::Names(_)))
        });
        let mut points = Vec::from_iter(name_changes.map(|(event, _)| event + 1));
        points.retain(|point| Some(session.steps_at(*point)) == last_step);
        self.shuffle(&mut points);
        for crash in points.into_iter().take(self.effort.faults.max(MIN_KILLS)).map(Crash::kill) {
            let (image, expectation) = (session.image(&crash), session.expectation(crash.point));
            let state = CrashState { crash: crash.clone(), image: image.clone(), flip: None, expectation };
            let Some(loaded) = self.check(session, state)? else { continue };
            let restart = Restart { session: Arc::clone(session), crash, image, loaded };
            let later_session = self.record(&self.script.later_steps.clone(), Some(restart), None)?;
            if later_session.has_expected_start() && self.check_end(&later_session)? {
                self.count_increases(&later_session)?;
            }
        }
        Ok(())
    }

    /// Returns how many of the last snapshots have added a file, and reports it if all have.
    fn count_increases(&mut self, session: &Arc<Session>) -> Result<usize, Stop> {
        let ends = snapshot_ends(session);
        let ends = &ends[ends.len().saturating_sub(COUNTED_SNAPSHOTS + 1)..];
        let listings = Vec::from_iter(ends.iter().map(|point| paths_at(session, *point)));
        let increases = listings.windows(2).filter(|pair| pair[1].len() > pair[0].len()).count();
        // A background thread may be behind, and catch up before the store closes.
        let remaining = paths_at(session, session.end());
        if increases == COUNTED_SNAPSHOTS && remaining.len() >= listings[0].len() + COUNTED_SNAPSHOTS {
            let counts = Vec::from_iter(listings.iter().map(|paths| paths.len().to_string())).join(", ");
            let example =
                listings[1].iter().find(|path| !listings[0].contains(path) && remaining.contains(path));
            let mut facts = vec![format!("files after each of the last snapshots: {counts}")];
            facts.extend(example.map(|path| format!("still there: {path}")));
            let crash = session.kill_at_end();
            let (image, expectation) = (session.image(&crash), session.expectation(crash.point));
            let violation = Violation { symptom: Symptom::FilesPileUp, facts, error: None };
            self.add_failure(
                session,
                CrashState { crash, image, flip: None, expectation },
                violation,
                false,
            )?;
        }
        Ok(increases)
    }
}

/// The point after each compaction or, without a log, after each snapshot.
fn snapshot_ends(session: &Session) -> Vec<usize> {
    let is_end = |request: &Request| match session.history.declared.keeps(Part::Log) {
        true => matches!(request, Request::Compact { .. }),
        false => matches!(request, Request::Snapshot { .. }),
    };
    let responses = session.history.requests.iter().zip(&session.response_points);
    responses.filter(|(request, _)| is_end(request)).map(|(_, point)| *point).collect()
}

fn paths_at(session: &Session, point: usize) -> Vec<String> {
    let paths = session.image(&Crash::kill(point)).paths().into_iter().map(|(path, _)| display_path(&path));
    paths.filter(|path| !path.starts_with(ADAPTER_PREFIX)).collect()
}
