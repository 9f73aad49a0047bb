//! Decides a stage that has timed out, with a control run where one can tell.
//!
//! The usual run excuses the stage, and notes that the excuse needs a control. `run::repeats` then runs the seed again. That
//! run is the same until the timeout. There it removes the one thing that the excuse blames, and repeats the stage. It removes
//! another only if the stage times out with another excuse.
//!
//! A probe that a standing fault keeps from running gets a control run too, which ends that fault first.

use crate::recovery::controls::{Controls, Relief, Reliefs};
use crate::recovery::stage::RecoveryStage;
use crate::recovery::stall_text::{FAILED_FILTER_CONTROL, FAILED_TIMING_CONTROL, is_same_stall};
use crate::recovery::timing::{good_latency, may_have_bad_timing};
use crate::recovery::{CheckVariant, Recovery};
use crate::verdict::RecoveryOutcome;
use crate::view::ClusterView;
use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::text::format_duration;

/// What a control run does for the sake of its probes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ProbeControl {
    /// What has excused a probe. A probe cannot be repeated, so that is removed before the first one.
    before_probes: Reliefs,
    /// Whether it ends the standing faults that keep a probe from running.
    unblocks_probes: bool,
}

#[derive(Debug, Default)]
pub(crate) struct ControlRun {
    /// The run that must confirm the doubtful excuses of this one.
    pub(super) needed: Option<ProbeControl>,
    /// Whether this run has left out a probe that a control run could make.
    has_blocked_probe: bool,
    /// In a control run: all that it has removed.
    provided: Reliefs,
    /// The last of those, and when.
    last: Option<(Relief, Nanos)>,
    /// How much work the bad timing had left in the nodes' queues, when the run last looked.
    queued_work_time: Nanos,
}

impl ControlRun {
    pub(super) fn has_changed_something(&self) -> bool {
        self.last.is_some()
    }

    /// Returns true if the relief would change something.
    pub(super) fn can_provide(&self, view: &ClusterView<'_>, relief: Relief) -> bool {
        let environment = view.environment;
        !self.provided.contains(relief)
            && match relief {
                Relief::Latencies => {
                    environment.network.link_plans().any(|link| link.latency.max() > good_latency(view))
                }
                Relief::Fsyncs => Distribution::max(&environment.sync_latency) > good_latency(view),
                Relief::Delays | Relief::Drifts | Relief::Duplicates | Relief::Filters => {
                    view.faults.iter().any(|active| relief.ends(active))
                }
            }
    }

    /// The end of the sentence about a stall in a control run.
    pub(super) fn describe_failure(&self) -> Option<String> {
        let (relief, time) = self.last?;
        let time = format_duration(time);
        let change = match relief {
            Relief::Delays => "ended each `delay`",
            Relief::Latencies => "shortened the latencies",
            Relief::Fsyncs => "shortened the fsyncs",
            Relief::Drifts => "ended each `drift`",
            Relief::Duplicates => "ended each `duplicate`",
            Relief::Filters => {
                return Some(format!(
                    "; {FAILED_FILTER_CONTROL} excuses that, because this control run ended them at {time}"
                ));
            }
        };
        Some(format!("; {FAILED_TIMING_CONTROL}, because this control run {change} at {time}"))
    }
}

impl Recovery {
    /// Returns the reason why the stage or the probe that has timed out could not pass, and what a control run would
    /// change to test it. A saved stall has none.
    pub(super) fn find_excuse(&self, view: &ClusterView<'_>) -> Option<(String, Option<Relief>)> {
        let fault = self.find_liveness_skip_reason(view);
        let (timing, timing_relief) = self.find_bad_timing(view).unzip();
        let is_saved = match &self.saved_stall {
            // Earlier releases waited longer for some stages with bad timing, so the saved stall may have begun later.
            Some(saved) if fault.is_none() => is_same_stall(saved, &self.liveness_violation(view)),
            Some(_) | None => self.is_saved_stall(view),
        };
        // No control run can bring back a quorum that partitions, crashes or disks have taken.
        let relief = if fault.is_some() && !view.has_quorum_despite_partitions(view.healthy_nodes()) {
            None
        } else {
            let has_blocking_delay =
                view.nodes().any(|from| view.nodes().any(|to| view.is_link_too_slow(from, to)));
            let link_faults = [Relief::Delays].into_iter().filter(|_| has_blocking_delay && fault.is_some());
            timing_relief.or(link_faults
                .chain([Relief::Filters])
                .find(|relief| self.control.can_provide(view, *relief)))
        };
        // Bad timing lets the logs diverge. If a filter makes a node depose every leader, none may last to repair them.
        let aftermath = || {
            let has_elections =
                view.environment.counters.last_election_at > self.diagnosis_window_start(view);
            (self.control.has_changed_something() && relief.is_some() && has_elections)
                .then(|| "no leader lasts after the bad timing".to_owned())
        };
        fault.or(timing).or_else(aftermath).filter(|_| !is_saved).map(|reason| (reason, relief))
    }

    /// Fails, excuses or repeats the current stage, whose time is up.
    pub(super) fn time_out_stage(&mut self, cluster: &mut dyn Controls) {
        let view = &cluster.view();
        assert!(view.environment.now >= self.deadline && !self.probes.is_active(), "{:?}", self.stage);
        // While old fsyncs drain, the nodes queue new ones behind them. A queue that keeps shrinking is not yet a stall.
        let queued_work_time = view.max_queued_work_time();
        if view.has_queued_work() && queued_work_time < self.control.queued_work_time {
            self.control.queued_work_time = queued_work_time;
            let drained_at = view.environment.now.saturating_add(queued_work_time);
            return self.restart_time_limit(cluster, drained_at);
        }
        let Some((reason, relief)) = self.find_excuse(view) else {
            if self.was_held_up_by_delayed_message(view) {
                self.restart_time_limit(cluster, self.connections_clear_at);
            } else {
                self.outcome = Some(RecoveryOutcome::Stalled);
            }
            return;
        };
        let is_control = matches!(self.variant, CheckVariant::Control(_));
        if relief.is_some() && !is_control {
            self.control.needed.get_or_insert_default();
        }
        match relief.filter(|_| is_control) {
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
        if let Some(relief) = relief.filter(|relief| Relief::OF_TIMING.contains(relief)) {
            let mut next = self.probe_control();
            assert!(!next.before_probes.contains(relief), "{relief:?} was provided before this probe");
            next.before_probes = next.before_probes.with(relief);
            self.control.needed = Some(next);
        }
        self.outcome = Some(RecoveryOutcome::Impossible);
        self.excuse.get_or_insert(reason);
    }

    /// The repetition that this run needs. Excuses come first, so that their controls remove nothing else.
    pub(crate) fn needed_control(&self) -> Option<CheckVariant> {
        let unblocking = ProbeControl { unblocks_probes: true, ..self.probe_control() };
        self.control
            .needed
            .or(self.control.has_blocked_probe.then_some(unblocking))
            .map(CheckVariant::Control)
    }

    fn probe_control(&self) -> ProbeControl {
        match self.variant {
            CheckVariant::Control(control) => control,
            CheckVariant::Usual | CheckVariant::StartsWithAllNodes => ProbeControl::default(),
        }
    }

    /// Handles a probe that cannot run. Returns true if this control run has ended a fault for it, and repeats the stage.
    pub(super) fn unblock_probe(&mut self, cluster: &mut dyn Controls) -> bool {
        let view = &cluster.view();
        let faults = [Relief::Drifts, Relief::Duplicates, Relief::Delays, Relief::Filters];
        let Some(relief) = faults.into_iter().find(|relief| self.control.can_provide(view, *relief)) else {
            return false;
        };
        if !self.probe_control().unblocks_probes {
            self.control.has_blocked_probe = true;
            return false;
        }
        // The nodes that the fault has held back must catch up before a probe can rely on them.
        self.repeat_stage_with(cluster, relief);
        true
    }

    pub(super) fn prepare_probe(&mut self, cluster: &mut dyn Controls) {
        for relief in Relief::OF_TIMING {
            if self.probe_control().before_probes.contains(relief) && !self.control.provided.contains(relief)
            {
                self.relieve(cluster, relief);
            }
        }
    }

    /// Notes that the timing has changed. What waits behind earlier messages on an ordered connection says nothing about it.
    pub(super) fn observe_timing_from_now(&mut self, cluster: &mut dyn Controls) {
        self.connections_clear_at = cluster.view().environment.connections.last_arrival_time();
        if may_have_bad_timing(&cluster.view()) {
            cluster.measure_delays(self.connections_clear_at);
        }
    }

    /// Returns for how long earlier messages and fsyncs may still be under way.
    fn relieve(&mut self, cluster: &mut dyn Controls, relief: Relief) -> Nanos {
        assert!(!self.control.provided.contains(relief), "{relief:?} is provided once");
        self.observe_timing_from_now(cluster);
        let view = &cluster.view();
        self.control.provided = self.control.provided.with(relief);
        self.control.last = Some((relief, view.environment.now));
        self.control.queued_work_time = view.max_queued_work_time();
        let latency = good_latency(view);
        let backlog_time = view.environment.mean_round_trip().saturating_add(self.control.queued_work_time);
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
