//! Samples the lags and queues of a run with `capacity`, and evaluates its measures.

use crate::capacity::series::CapacitySample;
use crate::queue::event::ScheduledEvent;
use crate::replica::System;
use crate::verdict::ExpectationResult;
use crate::world::World;
use std::collections::BTreeMap;
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::internal::{CapacityMeasure, MeasureName, format_bytes};
use whitewater_scenario::measure::Histogram;
use whitewater_scenario::plan::Bound;
use whitewater_scenario::text::format_duration;

/// The number of samples per max election timeout.
pub(crate) const SAMPLES_PER_TIMEOUT: usize = 8;

#[derive(Debug, Default)]
pub(crate) struct CapacityMonitor {
    /// The highest applied index and the leader's last index, at the samples of the last max election timeout.
    history: [(Index, Index); SAMPLES_PER_TIMEOUT],
    sample_count: usize,
    /// Since when each node has been behind.
    behind_since: Vec<Option<Nanos>>,
    /// The ended periods, each with whether the node caught up or was removed first.
    catch_up_times: Vec<(Nanos, NodeId, bool)>,
    /// The measures and their bounds, once `run_for` has ended.
    pub results: Vec<ExpectationResult>,
}

/// One value of a measure, and its description.
struct Measurement {
    value: u64,
    /// False if the value was still growing at the end, and so meets no upper bound.
    is_final: bool,
    text: String,
}

impl<S: System> World<S> {
    pub(crate) fn schedule_capacity_sample(&mut self) {
        if self.environment.capacity.is_limited {
            self.capacity_monitor.behind_since.resize(usize::from(self.plan.nodes), None);
            let period = self.plan.timing.election_timeout_max / SAMPLES_PER_TIMEOUT as Nanos;
            self.environment.schedule(period.max(1), ScheduledEvent::SampleCapacity);
        }
    }

    #[inline(never)]
    pub(crate) fn sample_capacity(&mut self) {
        let (now, leader) = (self.environment.now, self.leader());
        let members = self.membership.committed_configs.members().all_nodes()
            | leader.map_or(0, |leader| self.membership_of_node(leader).all_nodes());
        let running_members = members & self.live_nodes();
        let (monitor, states) = (&mut self.capacity_monitor, &self.environment.observations);
        let applied_index = self.environment.counters.max_applied_index;
        let (earlier_applied_index, earlier_last_index) = std::mem::replace(
            &mut monitor.history[monitor.sample_count % SAMPLES_PER_TIMEOUT],
            (applied_index, leader.map_or(0, |leader| states[leader.slot()].last_index)),
        );
        monitor.sample_count += 1;
        let mut behind_nodes = 0;
        for (node, behind_since) in (0..).map(NodeId).zip(&mut monitor.behind_since) {
            if running_members & node.bit() == 0 {
                // A crash only prolongs a catch-up, but a removal ends it.
                let since = behind_since.take_if(|_| members & node.bit() == 0);
                monitor.catch_up_times.extend(since.map(|since| (now - since, node, false)));
            } else if states[node.slot()].last_applied < earlier_applied_index {
                behind_nodes |= node.bit();
                behind_since.get_or_insert(now);
            } else if let Some(since) = behind_since.take() {
                monitor.catch_up_times.push((now - since, node, true));
            }
        }
        if self.observer.is_some() {
            let lags = (0..).map(NodeId).zip(states).map(|(node, state)| {
                (running_members & node.bit() != 0).then(|| applied_index.saturating_sub(state.last_applied))
            });
            let queues = self.environment.capacity.links.iter().map(|link| link.pipe.queued(now)).collect();
            self.environment.capacity.series.add(CapacitySample { time: now, lags: lags.collect(), queues });
        }
        if self.recovery.is_some() {
            self.poll_capacity_check(behind_nodes, earlier_last_index);
        }
        self.schedule_capacity_sample();
    }

    /// The values of the requested measures that need `capacity`.
    pub(crate) fn capacity_histograms(&self) -> BTreeMap<MeasureName, Histogram> {
        let with_values = |&measure: &CapacityMeasure| {
            let mut histogram = Histogram::default();
            self.measurements_of(measure).iter().for_each(|measurement| histogram.add(measurement.value));
            (MeasureName::Capacity(measure), histogram)
        };
        self.environment.capacity.plan.measures.iter().map(with_values).collect()
    }

    /// Evaluates the measures that need `capacity`, and their bounds.
    pub(crate) fn evaluate_capacity_measures(&self) -> Vec<ExpectationResult> {
        let plan = &self.environment.capacity.plan;
        let is_unbounded = |measure: &&CapacityMeasure| plan.bounds.iter().all(|bound| bound.0 != **measure);
        let unbounded = plan.measures.iter().filter(is_unbounded).map(|measure| (*measure, 100, None));
        let bounded = plan.bounds.iter().map(|&(measure, percent, bound)| (measure, percent, Some(bound)));
        bounded
            .chain(unbounded)
            .map(|(measure, percent, bound)| self.evaluate_measure(measure, percent, bound))
            .collect()
    }

    fn evaluate_measure(
        &self,
        measure: CapacityMeasure,
        percent: u8,
        bound: Option<Bound>,
    ) -> ExpectationResult {
        let mut measurements = self.measurements_of(measure);
        measurements.sort_by_key(|measurement| (!measurement.is_final, measurement.value));
        let rank = (measurements.len() * usize::from(percent)).div_ceil(100);
        let unfinished =
            measurements.last().filter(|last| !last.is_final && matches!(bound, Some(Bound::AtMost(_))));
        let found = unfinished.or(measurements.get(rank.saturating_sub(1)));
        let is_time = measure == CapacityMeasure::CatchUpTime;
        let format = if is_time { format_duration } else { format_bytes };
        // Without a value the bound is not met, so that it cannot pass vacuously.
        let (held, bound_text) = match bound {
            None => (true, String::new()),
            Some(Bound::AtMost(max)) => (
                found.is_some_and(|found| found.is_final && found.value <= max),
                format!(" at most {}", format(max)),
            ),
            Some(Bound::AtLeast(min)) => {
                (found.is_some_and(|found| found.value >= min), format!(" at least {}", format(min)))
            }
        };
        let absence =
            if is_time { "no samples (no node fell behind)" } else { "no samples (nothing was sent)" };
        ExpectationResult {
            what: format!("{} p{percent}{bound_text}", measure.name()),
            measured: found.map_or(absence, |found| &found.text).to_owned(),
            held,
            over_seeds: false,
        }
    }

    fn measurements_of(&self, measure: CapacityMeasure) -> Vec<Measurement> {
        let monitor = &self.capacity_monitor;
        if measure == CapacityMeasure::CatchUpTime {
            let finished = monitor.catch_up_times.iter().map(|&(value, node, is_final)| {
                let (time, traffic) =
                    (format_duration(value), &self.environment.capacity.hosts[node.slot()].inbound);
                let text = match (is_final, traffic.install_count) {
                    (false, _) => format!("over {time} ({node} was removed while it was behind)"),
                    (true, 0) => {
                        format!("{time} ({node}, from entries alone: the state was NOT transferred)")
                    }
                    (true, _) => format!("{time} ({node})"),
                };
                Measurement { value, is_final, text }
            });
            let unfinished = self.nodes().filter_map(|node| {
                let value = self.environment.now - monitor.behind_since[node.slot()]?; let traffic = &self.environment.capacity.hosts[node.slot()].inbound; let (begun, installed) = (traffic.transfer_count, traffic.install_count);
                let text = format!(
                    "over {} ({node} was still behind at the end of run_for; snapshots begun: {begun}, installed: {installed})",
                    format_duration(value)
                );
                Some(Measurement { value, is_final: false, text })
            });
            return finished.chain(unfinished).collect();
        }
        let pairs = self.nodes().flat_map(|from| self.nodes().map(move |to| (from, to)));
        let used_links = pairs.zip(&self.environment.capacity.links).filter(|(_, link)| link.sent_bytes > 0);
        let measurements = used_links.map(|((from, to), link)| {
            let value =
                if measure == CapacityMeasure::LinkBytes { link.sent_bytes } else { link.max_queued_bytes };
            Measurement { value, is_final: true, text: format!("{} ({from} to {to})", format_bytes(value)) }
        });
        measurements.collect()
    }
}
