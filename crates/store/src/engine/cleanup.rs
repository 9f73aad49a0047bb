//! Checks that a store keeps deleting its old snapshots and segments, also after a crash has interrupted that.
//!
//! A store may leave them to a timer or to its application. So it fails only if it deletes them without the crash.

use crate::disk::image::{Change, display_path};
use crate::engine::explore::{CrashState, Explorer, Stop};
use crate::engine::script::Step;
use crate::engine::session::{Crash, Restart, Session};
use crate::engine::violation::{Symptom, Violation};
use crate::protocol::{Part, Request};
use std::sync::Arc;

/// More snapshots than stores commonly retain.
pub(super) const CLEANUP_SNAPSHOTS: usize = 12;

/// Files are counted after this many last snapshots. Earlier ones may fill the store's retention.
const COUNTED_SNAPSHOTS: usize = 6;

/// This many of them may add a file without a crash, as when a database starts a table.
const MAX_STEADY_INCREASES: usize = 2;

/// Few snapshots create, rename and remove more files than this.
const MIN_KILLS: usize = 12;

/// The start of the names of files that belong to an adapter.
const ADAPTER_PREFIX: &str = "whitewater-";

impl Explorer<'_> {
    /// Kills the store in the last snapshot of a session, and has it take many more.
    pub(crate) fn check_cleanup(&mut self, session: &Arc<Session>) -> Result<(), Stop> {
        // A script with late compactions has too few snapshots to count.
        if snapshot_ends(session).len() < CLEANUP_SNAPSHOTS
            || !self.check_steady(session)?
            || self.script.later_steps.is_empty()
        {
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
            if later_session.has_expected_start()
                && self.check_end(&later_session)?
                && let Growth { pile_up: Some(facts), peak, .. } = Growth::of(&later_session)
            {
                // The kill is not to blame if a pool of files has run out, or if any restart delays the deletion.
                let steps = [&self.script.steps[..], &[Step::Reopen], &self.script.later_steps].concat();
                let control = self.record(&steps, None, None)?;
                if !self.check_steady(&control)? {
                    break;
                }
                // A store that deletes in bursts may just be between two.
                if peak >= Growth::of(&control).peak + COUNTED_SNAPSHOTS {
                    return self.report_pile_up(&later_session, facts);
                }
            }
        }
        Ok(())
    }

    /// Returns true if the number of files has levelled off in a session without a crash, and warns if they pile up.
    fn check_steady(&mut self, session: &Arc<Session>) -> Result<bool, Stop> {
        let Growth { is_steady, pile_up, .. } = Growth::of(session);
        if !is_steady {
            self.evidence.skipped_cleanups += 1;
            pile_up.into_iter().try_for_each(|facts| self.report_pile_up(session, facts))?;
        }
        Ok(is_steady)
    }

    fn report_pile_up(&mut self, session: &Arc<Session>, facts: Vec<String>) -> Result<(), Stop> {
        let crash = session.kill_at_end();
        let (image, expectation) = (session.image(&crash), session.expectation(crash.point));
        let violation = Violation::new(Symptom::FilesPileUp, facts);
        self.add_failure(session, CrashState { crash, image, flip: None, expectation }, violation, false)
    }
}

/// How the number of files changes with the last snapshots of a session.
struct Growth {
    /// The highest number after any snapshot.
    peak: usize,
    /// Whether few of the last snapshots add a file, or the number stays within one of its earlier peak.
    is_steady: bool,
    /// The facts for a report, if the number keeps growing and the files stay.
    pile_up: Option<Vec<String>>,
}

impl Growth {
    fn of(session: &Session) -> Self {
        let all_listings =
            Vec::from_iter(snapshot_ends(session).into_iter().map(|point| paths_at(session, point)));
        // A capsule that was edited by hand can have too few.
        let Some(first) = all_listings.len().checked_sub(COUNTED_SNAPSHOTS + 1) else {
            return Self { peak: 0, is_steady: false, pile_up: None };
        };
        let listings = &all_listings[first..];
        let [earlier_peak, peak] = [&all_listings[..=first], &all_listings]
            .map(|listings| listings.iter().map(Vec::len).max().unwrap_or(0));
        let increases = listings.windows(2).filter(|pair| pair[1].len() > pair[0].len()).count();
        // A background thread may be behind, and catch up before the store closes. But `close` also removes locks
        // and journals, so the files from the start do not count.
        let [initial, remaining] =
            [session.response_points[0], session.end()].map(|point| paths_at(session, point));
        let count_new = |paths: &[String]| paths.iter().filter(|path| !initial.contains(path)).count();
        // The end of a segment makes the number vary by one, which can hide what a single snapshot adds.
        let piles_up = listings.windows(3).all(|three| three[2].len() > three[0].len())
            && count_new(&remaining) + 1 >= count_new(&listings[0]) + COUNTED_SNAPSHOTS;
        let pile_up = piles_up.then(|| {
            let counts = Vec::from_iter(listings.iter().map(|paths| paths.len().to_string())).join(", ");
            let example =
                listings[1].iter().find(|path| !listings[0].contains(path) && remaining.contains(path));
            let mut facts = vec![format!("files after each of the last snapshots: {counts}")];
            facts.extend(example.map(|path| format!("still there: {path}")));
            facts
        });
        Self { peak, is_steady: increases <= MAX_STEADY_INCREASES || peak <= earlier_peak + 1, pile_up }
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
