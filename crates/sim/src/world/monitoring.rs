//! Feeds the monitors, and reports what they find.

use crate::monitors::capacity::LagSample;
use crate::recovery::controls::Controls;
use crate::replica::System;
use crate::world::World;
use whitewater_check::observe::Observation;
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId};

impl<S: System> World<S> {
    #[inline(never)]
    pub(super) fn check_step_down(&mut self, at: At, observation: &Observation) {
        // Leaders are tracked without checks too, because their resignations decide whether a probe runs.
        let result = self.monitors.step_down.check(&view!(self), at, observation);
        let Some(result) = result.filter(|_| self.environment.checks_enabled) else { return };
        self.environment.checks.mark_checked(Property::StepsDownInTime);
        if let Err(evidence) = result {
            self.environment.checks.report_evidence(Property::StepsDownInTime, at, evidence);
        }
    }

    #[cold]
    pub(super) fn sample_follower_lag(&mut self) {
        if let Some(readers) = self.monitors.lag.sample(&view!(self)) {
            self.monitors.lag.count_silent_readers(&readers, &mut self.environment.clients);
        }
    }

    #[inline]
    pub(crate) fn observe_catch_ups(&mut self) {
        if let Some(catch_ups) = &mut self.monitors.capacity.catch_ups {
            catch_ups.observe(&view!(self));
        }
    }

    pub(crate) fn sample_capacity(&mut self) -> LagSample {
        let sample = self.monitors.capacity.sample(&view!(self));
        if self.observer.is_some() {
            sample.record(&mut self.environment);
        }
        sample
    }

    /// Excuses an empty node that halts while some node has it as a voter. It cannot know that this is outdated.
    #[cold]
    pub(crate) fn record_halt(&mut self, node: NodeId) {
        if self.membership.is_reported_as_voter(node) {
            self.environment.lost_state.misled_nodes |= self.environment.empty_replacements() & node.bit();
        }
    }

    /// Checks the nodes that have lost their state, after the step `at` of any node.
    #[cold]
    pub(crate) fn check_lost_nodes(&mut self, at: At) {
        self.environment.check_halt_on_witness(at);
        if self.recovery.is_some() {
            self.check_wiped_voters_halt();
        }
    }
}
