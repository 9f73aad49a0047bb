//! Chooses the first crashes after which a store runs on.

use crate::disk::Model;
use crate::disk::crash_point::CrashPoint;
use crate::engine::explore::{CrashState, Explorer, Stop};
use crate::engine::script::Scenario;
use crate::engine::session::{Crash, Restart, Session};
use crate::protocol::Part;
use std::collections::BTreeMap;
use std::sync::Arc;

/// What a first crash leaves for the recovery to get wrong.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CrashClass {
    /// Data is missing in front of newer data.
    Hole,
    /// The store can read data that is not durable.
    UnsyncedKill,
    Other,
}

/// The classes from which first crashes are drawn in turn.
const CLASS_ROTATION: [CrashClass; 4] =
    [CrashClass::Hole, CrashClass::UnsyncedKill, CrashClass::Other, CrashClass::Hole];

/// The number of points of a large workload from which first crashes are drawn.
const MAX_SAMPLED_POINTS: usize = 24;

impl Explorer<'_> {
    /// Runs the later steps after some of the crashes of the first session.
    pub(crate) fn restart_after_crashes(&mut self, session: &Arc<Session>) -> Result<(), Stop> {
        let (mut candidates, mut points) = (BTreeMap::new(), self.crash_points(session));
        if self.effort.is_script_cut {
            points.retain(|point| session.steps_at(*point) == self.script.steps.len());
        }
        if self.effort.budget.is_some() {
            self.shuffle(&mut points);
            points.truncate(MAX_SAMPLED_POINTS);
        }
        for model in
            Model::ALL.into_iter().filter(|model| *model <= self.effort.strongest_model.min(Model::Sectors))
        {
            for &point in &points {
                // A kill cannot end a synchronous write before its sync.
                if model == Model::Kill && session.is_inside_call(point) {
                    continue;
                }
                let crash_point = CrashPoint::new(&session.timeline, point, model);
                for loss in crash_point.losses(self.effort.losses, &mut self.random) {
                    let (image, loss) = crash_point.image(&loss);
                    let class = match model {
                        Model::Kill if crash_point.has_unsynced_changes() => CrashClass::UnsyncedKill,
                        Model::Pages | Model::Sectors if crash_point.keeps_later_page(&loss) => {
                            CrashClass::Hole
                        }
                        Model::Kill | Model::InOrder | Model::Pages | Model::Sectors | Model::Posix => {
                            CrashClass::Other
                        }
                    };
                    // Equal files still differ in what is durable, and in what the store has promised.
                    let key = (
                        image.fingerprint(),
                        class == CrashClass::UnsyncedKill,
                        session.expectation(point).oldest,
                    );
                    candidates.entry(key).or_insert((
                        self.random.next_u64(),
                        class,
                        Crash { point, model, loss },
                    ));
                }
            }
        }
        let mut candidates = Vec::from_iter(candidates.into_values());
        candidates.sort_by_key(|(priority, ..)| *priority);
        // Injected errors need several sessions for each restart.
        let restart_count =
            self.effort.restarts / if self.script.scenario == Scenario::SecondCrash { 1 } else { 2 };
        for wanted_class in CLASS_ROTATION.into_iter().cycle().take(restart_count.min(candidates.len())) {
            let position = candidates.iter().position(|(_, class, _)| *class == wanted_class);
            let (.., crash) = candidates.remove(position.unwrap_or(0));
            let (image, expectation) = (session.image(&crash), session.expectation(crash.point));
            // Compacting after a snapshot that is only in the page cache would be the workload's own fault.
            let synced_snapshot = expectation.states[expectation.oldest[Part::Snapshot as usize]].snapshot;
            let state = CrashState { crash: crash.clone(), image: image.clone(), flip: None, expectation };
            let Some(loaded) = self.check(session, state)? else { continue };
            let declared = self.host.declarations();
            let has_unsynced_snapshot = declared.keeps(Part::Snapshot) && loaded.snapshot != synced_snapshot;
            if crash.model != Model::Kill || declared.atomic || !has_unsynced_snapshot {
                self.run_after(Restart { session: Arc::clone(session), crash, image, loaded })?;
            }
        }
        Ok(())
    }

    pub(crate) fn run_after(&mut self, restart: Restart) -> Result<(), Stop> {
        self.evidence.second_crashes += 1;
        let session = self.record(&self.script.later_steps.clone(), Some(restart), None)?;
        // A recovery that is not deterministic may have loaded another state, for which the requests are wrong.
        if !session.has_expected_start() {
            return Ok(());
        }
        self.apply_faults(&session, self.effort.strongest_model.min(Model::Sectors))
    }
}
