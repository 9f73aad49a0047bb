//! Samples the lags and queues of a run with `capacity`, and evaluates its measures.

use crate::capacity::series::CapacitySample;
use crate::environment::Environment;
use crate::monitors::catch_up::{CatchUp, CatchUpMonitor, current_members};
use crate::queue::event::ScheduledEvent;
use crate::verdict::{ExpectationKey, ExpectationKind, ExpectationResult};
use crate::view::ClusterView;
use std::collections::BTreeMap;
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::format_bytes;
use whitewater_scenario::measure::{Histogram, Measure, MeasureBound};
use whitewater_scenario::plan::{Bound, Plan};
use whitewater_scenario::text::{format_duration, nodes_in_mask};

/// The number of samples per max election timeout.
pub(crate) const SAMPLES_PER_TIMEOUT: usize = 8;

#[derive(Debug, Default)]
pub(crate) struct CapacityMonitor {
    /// The highest applied index and the leader's last index, at the samples of the last max election timeout.
    history: [(Index, Index); SAMPLES_PER_TIMEOUT],
    sample_count: usize,
    pub catch_ups: Option<CatchUpMonitor>,
    /// Since when a running, connected quorum has had entries to commit, and has committed none.
    pub stalled_since: Option<Nanos>,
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

/// What one sample shows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LagSample {
    running_members: u64,
    /// The members that have not applied what some node had applied a max election timeout ago.
    pub behind_nodes: u64,
    /// Where the leader's log ended then.
    pub earlier_last_index: Index,
}

impl LagSample {
    /// Adds the lags and queues to the series that a run's page draws.
    pub(crate) fn record(self, environment: &mut Environment) {
        let (now, applied_index) = (environment.now, environment.counters.max_applied_index);
        let lags = (0..).map(NodeId).zip(&environment.observations).map(|(node, state)| {
            (self.running_members & node.bit() != 0).then(|| applied_index.saturating_sub(state.last_applied))
        });
        let queues = environment.capacity.links.iter().map(|link| link.pipe.queued(now)).collect();
        environment.capacity.series.add(CapacitySample { time: now, lags: lags.collect(), queues });
    }
}

impl CapacityMonitor {
    pub(crate) fn new(plan: &Plan) -> Self {
        Self { catch_ups: CatchUpMonitor::new(plan), ..Self::default() }
    }

    pub(crate) fn schedule_sample(&self, environment: &mut Environment) {
        if environment.capacity.is_limited {
            let period = environment.timing.election_timeout_max / SAMPLES_PER_TIMEOUT as Nanos;
            environment.schedule(period.max(1), ScheduledEvent::SampleCapacity);
        }
    }

    #[inline(never)]
    pub(crate) fn sample(&mut self, view: &ClusterView<'_>) -> LagSample {
        let (now, leader) = (view.environment.now, view.leader());
        let running_members = current_members(view) & view.live_nodes();
        let states = &view.environment.observations;
        let applied_index = view.environment.counters.max_applied_index;
        let (earlier_applied_index, earlier_last_index) = std::mem::replace(
            &mut self.history[self.sample_count % SAMPLES_PER_TIMEOUT],
            (applied_index, leader.map_or(0, |leader| states[leader.slot()].last_index)),
        );
        self.sample_count += 1;
        // Entries that a leader has inherited may wait for its first write (§5.4.2), so they alone are no stall.
        let has_work = |node: NodeId| states[node.slot()].last_index > applied_index;
        let is_stalled = applied_index == earlier_applied_index
            && match leader {
                Some(leader) => {
                    has_work(leader) && !view.lacks_entry_from_own_term(leader, states[leader.slot()].term)
                }
                None => nodes_in_mask(running_members).any(has_work),
            }
            && view.has_quorum_despite_faults();
        self.stalled_since = is_stalled.then(|| self.stalled_since.unwrap_or(now));
        let behind_nodes = running_members
            & view.nodes_where(|node| states[node.slot()].last_applied < earlier_applied_index);
        LagSample { running_members, behind_nodes, earlier_last_index }
    }

    /// The values of the requested measures that need `capacity`.
    pub(crate) fn capacity_histograms(&self, view: &ClusterView<'_>) -> BTreeMap<Measure, Histogram> {
        let with_values = |measure: Measure| {
            let mut histogram = Histogram::default();
            self.measurements_of(view, measure)
                .iter()
                .for_each(|measurement| histogram.add(measurement.value));
            (measure, histogram)
        };
        capacity_measures(view.plan).map(with_values).collect()
    }

    /// Evaluates the measures that need `capacity`, and their bounds.
    pub(crate) fn evaluate_capacity_measures(&self, view: &ClusterView<'_>) -> Vec<ExpectationResult> {
        let bounds = || view.plan.bounds().filter(|bound| bound.measure.needs_capacity());
        let is_unbounded = |measure: &Measure| bounds().all(|bound| bound.measure != *measure);
        let unbounded = capacity_measures(view.plan).filter(is_unbounded).map(|measure| (measure, 100, None));
        let bounded = bounds().map(|bound| (bound.measure, bound.percent, Some(bound.bound)));
        bounded
            .chain(unbounded)
            .map(|(measure, percent, bound)| self.evaluate_measure(view, measure, percent, bound))
            .collect()
    }

    fn evaluate_measure(
        &self,
        view: &ClusterView<'_>,
        measure: Measure,
        percent: u8,
        bound: Option<Bound>,
    ) -> ExpectationResult {
        let mut measurements = self.measurements_of(view, measure);
        measurements.sort_by_key(|measurement| (!measurement.is_final, measurement.value));
        let rank = (measurements.len() * usize::from(percent)).div_ceil(100);
        let unfinished =
            measurements.last().filter(|last| !last.is_final && matches!(bound, Some(Bound::AtMost(_))));
        let found = unfinished.or(measurements.get(rank.saturating_sub(1)));
        let is_time = measure == Measure::CatchUpTime;
        // Without a value the bound is not met, so that it cannot pass vacuously.
        let held = match bound {
            None => true,
            Some(Bound::AtMost(max)) => found.is_some_and(|found| found.is_final && found.value <= max),
            Some(Bound::AtLeast(min)) => found.is_some_and(|found| found.value >= min),
        };
        let absence =
            if is_time { "no samples (no node fell behind)" } else { "no samples (nothing was sent)" };
        let key: ExpectationKey = match bound {
            Some(bound) => MeasureBound { measure, percent, bound }.into(),
            None => ExpectationKind::Measurement(measure).into(),
        };
        ExpectationResult::new(key, held, found.map_or(absence, |found| &found.text).to_owned())
    }

    fn measurements_of(&self, view: &ClusterView<'_>, measure: Measure) -> Vec<Measurement> {
        if let Some(catch_ups) = self.catch_ups.as_ref().filter(|_| measure == Measure::CatchUpTime) {
            let finished =
                catch_ups.ended.iter().map(|&CatchUp { node, duration: value, is_complete: is_final }| {
                    let (time, traffic) =
                        (format_duration(value), &view.environment.capacity.hosts[node.slot()].inbound);
                    let text = match (is_final, traffic.install_count) {
                        (false, _) => format!("over {time} ({node} was removed while it was behind)"),
                        (true, 0) => {
                            format!("{time} ({node}, from entries alone: the state was NOT transferred)")
                        }
                        (true, _) => format!("{time} ({node})"),
                    };
                    Measurement { value, is_final, text }
                });
            let unfinished = view.nodes().filter_map(|node| {
                let value = view.environment.now - catch_ups.behind_since(node)?;
                let traffic = &view.environment.capacity.hosts[node.slot()].inbound;
                let (begun, installed) = (traffic.transfer_count, traffic.install_count);
                let text = format!(
                    "over {} ({node} was still behind at the end of run_for; snapshots begun: {begun}, installed: {installed})",
                    format_duration(value)
                );
                Some(Measurement { value, is_final: false, text })
            });
            return finished.chain(unfinished).collect();
        }
        let pairs = view.nodes().flat_map(|from| view.nodes().map(move |to| (from, to)));
        let used_links = pairs.zip(&view.environment.capacity.links).filter(|(_, link)| link.sent_bytes > 0);
        let measurements = used_links.map(|((from, to), link)| {
            let value = if measure == Measure::LinkBytes { link.sent_bytes } else { link.max_queued_bytes };
            Measurement { value, is_final: true, text: format!("{} ({from} to {to})", format_bytes(value)) }
        });
        measurements.collect()
    }
}

fn capacity_measures(plan: &Plan) -> impl Iterator<Item = Measure> {
    plan.measures.iter().copied().filter(|measure| measure.needs_capacity())
}
