//! Decides a stage that has timed out, with a control run where one can tell.
//!
//! The usual run excuses the stage, and notes that the excuse needs a control. `run::repeats` then runs the seed again. That
//! run is the same until the timeout. There it provides good timing, and repeats the stage. If the cluster still stalls and a
//! message filter may be the reason, it ends the filters too.

use crate::recovery::controls::{Controls, Relief};
use crate::recovery::stage::RecoveryStage;
use crate::recovery::stall_text::{FAILED_FILTER_CONTROL, FAILED_TIMING_CONTROL, is_same_stall};
use crate::recovery::timing::good_latency;
use crate::recovery::{CheckVariant, Recovery};
use crate::verdict::RecoveryOutcome;
use crate::view::ClusterView;
use whitewater_check::types::Nanos;
use whitewater_scenario::text::format_duration;

#[derive(Debug, Default)]
pub(crate) struct ControlRun {
    /// In the usual run: the run that must confirm its first doubtful excuse.
    pub(crate) needed: Option<CheckVariant>,
    /// In the control run: the last thing that it has changed, and when.
    relief: Option<(Relief, Nanos)>,
}

impl ControlRun {
    pub(super) fn has_good_timing(&self) -> bool {
        self.relief.is_some()
    }

    /// The end of the sentence about a stall in a control run.
    pub(super) fn describe_failure(&self) -> Option<String> {
        let (relief, time) = self.relief.map(|(relief, time)| (relief, format_duration(time)))?;
        Some(match relief {
            Relief::GoodTiming => {
                format!("; {FAILED_TIMING_CONTROL}, because this control run made the timing good at {time}")
            }
            Relief::NoFilters => {
                format!("; {FAILED_FILTER_CONTROL}, because this control run ended them at {time}")
            }
        })
    }
}

impl Recovery {
    /// Returns the reason why the stage or the probe that has timed out could not pass, and what a control run would
    /// change to test it. A saved stall has none.
    pub(super) fn find_excuse(&self, view: &ClusterView<'_>) -> Option<(String, Option<Relief>)> {
        let (fault, timing) = (self.find_liveness_skip_reason(view), self.describe_bad_timing(view));
        let is_saved = match &self.saved_stall {
            // Earlier releases waited longer for some stages with bad timing, so the saved stall may have begun later.
            Some(saved) if fault.is_none() => is_same_stall(saved, &self.liveness_violation(view)),
            Some(_) | None => self.is_saved_stall(view),
        };
        // No control run can bring back a quorum that partitions, crashes or disks have taken.
        let relief = if fault.is_some() && !view.has_quorum_despite_partitions(view.healthy_nodes()) {
            None
        } else if timing.is_some() {
            Some(Relief::GoodTiming)
        } else {
            view.faults.iter().any(|it| it.is_filter() || it.loses_messages()).then_some(Relief::NoFilters)
        };
        // Bad timing lets the logs diverge. If a filter makes a node depose every leader, none may last to repair them.
        let aftermath = || {
            let has_elections =
                view.environment.counters.last_election_at > self.diagnosis_window_start(view);
            (self.control.has_good_timing() && relief.is_some() && has_elections)
                .then(|| "no leader lasts after the bad timing".to_owned())
        };
        fault.or(timing).or_else(aftermath).filter(|_| !is_saved).map(|reason| (reason, relief))
    }

    /// Fails, excuses or repeats the current stage, whose time is up.
    pub(super) fn time_out_stage(&mut self, cluster: &mut dyn Controls) {
        let view = &cluster.view();
        assert!(view.environment.now >= self.deadline && !self.probes.is_active(), "{:?}", self.stage);
        let Some((reason, relief)) = self.find_excuse(view) else {
            if self.was_held_up_by_delayed_message(view) {
                self.wait_for_connections(cluster);
            } else {
                self.outcome = Some(RecoveryOutcome::Stalled);
            }
            return;
        };
        self.control.needed = self.control.needed.or(relief.map(|_| CheckVariant::Control));
        match relief.filter(|_| matches!(self.variant, CheckVariant::Control | CheckVariant::ProbeControl)) {
            Some(relief) => self.repeat_stage_with(cluster, relief),
            // The first two stages only watch, so a later one may still show that the cluster recovers.
            None if self.test_write.is_none() => self.skip_to_write_stage(
                cluster,
                "bad timing kept the cluster from recovering before the simulator's write",
            ),
            None => self.excuse_stage(cluster, reason),
        }
    }

    /// Ends the check after a probe has failed.
    pub(super) fn fail_probe(&mut self, view: &ClusterView<'_>) {
        // The stages before it may have passed without the blocked connection.
        let blocked_connection = || {
            self.was_held_up_by_delayed_message(view)
                .then(|| ("a long delay blocked an ordered connection during a probe".to_owned(), None))
        };
        let Some((reason, relief)) = self.find_excuse(view).or_else(blocked_connection) else {
            self.outcome = Some(RecoveryOutcome::Stalled);
            return;
        };
        if relief == Some(Relief::GoodTiming) {
            self.control.needed.get_or_insert(CheckVariant::ProbeControl);
        }
        self.outcome = Some(RecoveryOutcome::Impossible);
        self.excuse.get_or_insert(reason);
    }

    /// A probe cannot be repeated, so a control run provides good timing before it.
    pub(super) fn prepare_probe(&mut self, cluster: &mut dyn Controls) {
        if self.variant == CheckVariant::ProbeControl && !self.control.has_good_timing() {
            self.relieve(cluster, Relief::GoodTiming);
        }
    }

    /// Returns for how long earlier messages and fsyncs may still be under way.
    fn relieve(&mut self, cluster: &mut dyn Controls, relief: Relief) -> Nanos {
        let view = &cluster.view();
        assert!(
            self.control.relief.is_none_or(|(earlier, _)| earlier < relief),
            "{relief:?} is provided once"
        );
        self.control.relief = Some((relief, view.environment.now));
        self.connections_clear_at = view.environment.connections.last_arrival_time();
        let (latency, backlog_time) = (
            good_latency(view),
            view.environment.mean_round_trip().saturating_add(view.max_queued_work_time()),
        );
        cluster.relieve(relief, latency).saturating_add(backlog_time)
    }

    fn repeat_stage_with(&mut self, cluster: &mut dyn Controls, relief: Relief) {
        // On an ordered connection, new messages wait behind the delayed ones.
        let delay = self.relieve(cluster, relief);
        match self.stage {
            RecoveryStage::UnderLoad => self.begin_under_load_stage(cluster),
            RecoveryStage::Idle => self.begin_idle_stage(cluster),
            RecoveryStage::FirstWrite | RecoveryStage::AfterCrash | RecoveryStage::AllNodesUp => {
                self.repeat_stage(cluster)
            }
            RecoveryStage::Capacity => unreachable!("the capacity check has no deadline"),
        }
        self.deadline = self.deadline.saturating_add(delay);
        let time_left = self.deadline - cluster.view().environment.now;
        cluster.set_timer(time_left);
    }
}
