//! Checks the clean restarts of a large workload, and a sample of its crash states.

use crate::disk::Model;
use crate::disk::crash_point::CrashPoint;
use crate::engine::effort::Budget;
use crate::engine::expectation::State;
use crate::engine::explore::{CrashState, Explorer, Stop};
use crate::engine::session::{Crash, Session};
use crate::protocol::Request;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Many points have no new state, and building one takes time too.
const MAX_POINTS_PER_RECOVERY: usize = 6;

impl Explorer<'_> {
    /// Judges each `open` after a `close`. Returns false if one went wrong only because it was in the same process.
    pub(crate) fn check_reopens(&mut self, session: &Arc<Session>) -> Result<bool, Stop> {
        let is_before_open = |point: &usize| matches!(session.request_at(*point), Some(Request::Open { .. }));
        for (position, point) in session.response_points.iter().copied().filter(is_before_open).enumerate() {
            let loaded = session.recording.reloaded.get(position).map(State::of);
            if loaded.is_none_or(|loaded| {
                session.expectation(point).judge(&loaded, self.host.declarations()).is_err()
            }) {
                return if self.check_crash(session, Crash::kill(point))? {
                    Ok(false)
                } else {
                    Err(Stop::Done)
                };
            }
        }
        Ok(true)
    }

    /// Tries one loss at each of some points, until the budget of each model is spent.
    pub(crate) fn crash_within(
        &mut self,
        budget: Budget,
        session: &Arc<Session>,
        strongest: Model,
    ) -> Result<(), Stop> {
        // Warnings under strict POSIX rules are left to the short workloads.
        for model in Model::ALL.into_iter().filter(|model| *model <= strongest.min(Model::Sectors)) {
            let allowance = if model == Model::Kill { budget.kills } else { budget.power_failures };
            let (max_work, points) = (self.work + allowance, self.varied_points(session));
            for point in points.into_iter().take(allowance as usize * MAX_POINTS_PER_RECOVERY) {
                let crash_point = CrashPoint::new(&session.timeline, point, model);
                let losses = crash_point.losses(1, &mut self.random);
                if losses.is_empty() {
                    continue;
                }

                let (image, loss) = crash_point.image(&self.random.pick(&losses));
                // The state is a kill's if later writes have made up for the loss.
                if model != Model::Kill && loss.is_empty() {
                    continue;
                }
                let state = CrashState {
                    crash: Crash { point, model, loss },
                    image,
                    flip: None,
                    expectation: session.expectation(point),
                };
                let (recovery, is_new) = self.recover(session, &state)?;
                let is_wrong = recovery.judge(&state.expectation, self.host.declarations()).is_err();
                // The weakest model must get the blame, but the sample of kills may have missed this point.
                let fails_after_kill =
                    is_wrong && model != Model::Kill && !self.check_crash(session, Crash::kill(point))?;
                if !fails_after_kill {
                    self.judge(session, state, &recovery, is_new)?;
                }
                if self.work >= max_work {
                    break;
                }
            }
        }
        Ok(())
    }

    /// The crash points in a random order in which the kinds of requests take turns, because most are appends.
    fn varied_points(&mut self, session: &Session) -> Vec<usize> {
        let (mut points, mut counts) = (self.crash_points(session), BTreeMap::new());
        self.shuffle(&mut points);
        points.sort_by_cached_key(|point| {
            let call =
                session.request_at(*point).filter(|_| !session.is_after_response(*point)).map(Request::name);
            *counts.entry(call).and_modify(|count| *count += 1).or_insert(0)
        });
        points
    }

    pub(crate) fn shuffle(&mut self, points: &mut [usize]) {
        points.sort_by_cached_key(|_| self.random.next_u64());
    }
}
