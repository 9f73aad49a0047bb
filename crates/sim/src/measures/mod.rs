//! Collects a run's measures. That does not affect the run, and ends when the recovery check begins.

pub(crate) mod bounds;
mod leadership;
mod outages;
mod transfers;

pub(crate) use leadership::Delivery;

use crate::net::network::Network;
use crate::record::request_outcomes::AdminRequestLog;
use leadership::{LeadershipTracker, Stop};
use outages::OutageTracker;
use std::collections::BTreeMap;
use std::ops::Range;
use transfers::TransferMeasures;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::Role;
use whitewater_check::types::{At, Nanos, NodeId, Term};
use whitewater_scenario::internal::{
    ClientSettings, MeasureBound, MeasureDetails, MeasureName, Measurements, Quantity, RunMeasure, RunValue,
    Statistic, track_bound,
};
use whitewater_scenario::measure::{Histogram, Measure};
use whitewater_scenario::plan::{Expect, Plan};

/// The measures of one run, and the state of those in progress.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunMetrics {
    /// False if the run needs no measures, and once `run_for` is over.
    is_collecting: bool,
    pub settings: ClientSettings,
    outages: OutageTracker,
    leadership: LeadershipTracker,
    throughput: Histogram,
    transfers: TransferMeasures,
    message_count: u64,
    /// The values of the requested measures that need `capacity`.
    pub capacity_histograms: BTreeMap<MeasureName, Histogram>,
}

impl RunMetrics {
    /// Prepares for a run of `plan`, keeping the allocations.
    pub(crate) fn reset(&mut self, plan: &Plan, settings: ClientSettings) {
        // A plan that was built in code can bound a measure without listing it.
        self.is_collecting =
            !plan.measures.is_empty() || !settings.measures.is_empty() || basic_bounds(plan).next().is_some();
        self.outages.reset(settings.outage_threshold, &plan.clients);
        self.leadership.reset(plan);
        self.throughput.clear();
        for MeasureBound { measure, bound, .. } in basic_bounds(plan) {
            track_bound(self.histogram_mut(measure.basic().expect("the plan names only these")), bound);
        }
        self.capacity_histograms.clear();
        self.settings = settings;
    }

    /// Collects everything, requested or not, and lists the outages, so that the run can be drawn and explained.
    pub(crate) fn keep_periods(&mut self) {
        self.is_collecting = true;
        self.outages.periods = Some(Vec::new());
    }

    pub(crate) fn use_quorum_sizes(&mut self, quorum_sizes: QuorumSizes) {
        self.leadership.quorum_sizes = quorum_sizes;
    }

    #[inline]
    pub(crate) fn is_collecting(&self) -> bool {
        self.is_collecting
    }

    /// Returns true while the wait for the first leader is left out.
    pub(crate) fn is_starting_up(&self) -> bool {
        self.is_collecting && self.outages.measured_from.is_none()
    }

    /// Records that faults prevent the first election, so that a long wait for it is an outage from now on.
    pub(crate) fn on_start_up_blocked(&mut self, now: Nanos) {
        self.outages.blocked_at.get_or_insert(now);
    }

    pub(crate) fn on_config_committed(&mut self, members: Membership) {
        self.leadership.members = members;
    }

    /// Records that a node's role or term has changed.
    pub(crate) fn on_role_change(&mut self, at: At, old_role: Role, role: Role, term: Term) {
        if self.is_collecting {
            self.leadership.on_role_change(at, old_role, role, term);
            if role == Role::Leader {
                self.outages.on_election(at.time, self.leadership.timeouts.1);
            }
        }
    }

    pub(crate) fn on_crash(&mut self, node: NodeId, now: Nanos) {
        if self.is_collecting {
            self.leadership.on_stop(node, now, Stop::Crash);
        }
    }

    pub(crate) fn on_pause(&mut self, node: NodeId, now: Nanos) {
        if self.is_collecting {
            self.leadership.on_stop(node, now, Stop::Pause);
        }
    }

    pub(crate) fn on_resume(&mut self, node: NodeId) {
        self.leadership.on_resume(node);
    }

    /// Records that a node has received a message. Call it only while collecting.
    #[inline]
    pub(crate) fn on_message(&mut self, message: Delivery, now: Nanos, running_nodes: impl FnOnce() -> u64) {
        self.leadership.on_message(message, now, running_nodes);
    }

    /// Records that a client starts an operation. Call it only while collecting.
    pub(crate) fn on_request(&mut self, session: u32, is_read: bool, group: Option<usize>, now: Nanos) {
        self.outages.on_request(session, is_read, group, now);
    }

    pub(crate) fn on_retry(&mut self, session: u32, now: Nanos) {
        if self.is_collecting {
            self.outages.on_attempt(session, now);
        }
    }

    #[inline]
    pub(crate) fn on_answer(&mut self, session: u32, is_read: bool, now: Nanos) {
        if self.is_collecting {
            self.outages.on_answer(session, is_read, now);
        }
    }

    /// Records that a scripted request was refused and is not sent again. Call it only while collecting.
    pub(crate) fn on_final_refusal(&mut self, session: u32) {
        self.outages.on_final_refusal(session);
    }

    pub(crate) fn on_abandoned(&mut self, session: u32, now: Nanos) {
        if self.is_collecting {
            self.outages.on_abandoned(session, now);
        }
    }

    /// Stops measuring, unless that has happened.
    pub(crate) fn stop(&mut self, now: Nanos, network: &Network, admin_requests: &AdminRequestLog) {
        if std::mem::take(&mut self.is_collecting) {
            self.leadership.finish(now, self.outages.has_waiting_clients());
            self.outages.finish(now);
            self.throughput.add(self.outages.answers_per_second(now));
            self.transfers = TransferMeasures::new(admin_requests, self.leadership.timeouts.1, now);
            self.message_count = network.sent_count();
        }
    }

    /// The outages above the threshold, if periods are kept.
    pub(crate) fn outage_periods(&self) -> &[Range<Nanos>] {
        self.outages.periods.as_deref().unwrap_or_default()
    }

    /// The period of each measure's longest sample, and of the first transfer that failed.
    pub(crate) fn longest_periods(&self) -> BTreeMap<MeasureName, Range<Nanos>> {
        let longest =
            |measure| Some((MeasureName::Basic(measure), self.durations(measure)?.longest.clone()?));
        let slowest_transfer = self.transfers.periods.iter().max_by_key(|period| period.end - period.start);
        let transfers = [
            (MeasureName::TransferTime, slowest_transfer),
            (MeasureName::PerRun(RunMeasure::FailedTransfers), self.transfers.first_failure.as_ref()),
        ];
        let transfers =
            transfers.into_iter().filter_map(|(measure, period)| Some((measure, period?.clone())));
        Measure::ALL.into_iter().filter_map(longest).chain(transfers).collect()
    }

    fn durations(&self, measure: Measure) -> Option<&outages::Durations> {
        match measure {
            Measure::ElectionTime => Some(&self.leadership.elections),
            Measure::FailoverTime => Some(&self.leadership.failovers),
            Measure::ReplacementTime => Some(&self.leadership.replacements),
            Measure::CommitLatency => Some(&self.outages.latencies),
            Measure::Unavailability => Some(&self.outages.outages),
            Measure::Throughput => None,
        }
    }

    fn histogram(&self, measure: Measure) -> &Histogram {
        self.durations(measure).map_or(&self.throughput, |durations| &durations.histogram)
    }

    fn histogram_mut(&mut self, measure: Measure) -> &mut Histogram {
        match measure {
            Measure::ElectionTime => &mut self.leadership.elections.histogram,
            Measure::FailoverTime => &mut self.leadership.failovers.histogram,
            Measure::ReplacementTime => &mut self.leadership.replacements.histogram,
            Measure::CommitLatency => &mut self.outages.latencies.histogram,
            Measure::Unavailability => &mut self.outages.outages.histogram,
            Measure::Throughput => &mut self.throughput,
        }
    }

    /// A run without requests has no outages to measure, which is not the same as having none.
    fn value_of(&self, measure: RunMeasure) -> Option<u64> {
        let outages = &self.outages;
        match measure {
            RunMeasure::Downtime => outages.had_requests.then(|| outages.outages.histogram.sum() as u64),
            RunMeasure::LongestOutage => outages.had_requests.then_some(outages.longest_outage),
            RunMeasure::LeaderChanges => Some(self.leadership.leader_changes),
            RunMeasure::Terms => Some(self.leadership.terms),
            RunMeasure::UnansweredRequests => (outages.request_count > 0).then_some(outages.unanswered_count),
            RunMeasure::MessagesPerRequest => {
                (self.message_count * Quantity::RATIO_SCALE).checked_div(outages.request_count)
            }
            RunMeasure::FailedTransfers => self.transfers.failures,
        }
    }

    /// The requested measures of a run that has stopped, as a verdict holds them. A run is complete if it has reached the
    /// end of `run_for`.
    pub(crate) fn results(&self, plan: &Plan, is_complete: bool) -> Vec<(Measure, Histogram)> {
        let mut measures = plan.measures.clone();
        for measure in basic_bounds(plan).filter_map(|bound| bound.measure.basic()) {
            if !measures.contains(&measure) {
                measures.push(measure);
            }
        }
        let mut results =
            Vec::from_iter(measures.into_iter().map(|measure| (measure, self.histogram(measure).clone())));
        let mut histograms = self.capacity_histograms.clone();
        for &name in &self.settings.measures {
            let mut histogram = Histogram::default();
            for bound in self.settings.bounds.iter().filter(|bound| bound.measure == name) {
                track_bound(&mut histogram, bound.bound);
            }
            if name == MeasureName::TransferTime {
                for period in &self.transfers.periods {
                    histogram.add(period.end - period.start);
                }
            } else if let MeasureName::PerRun(measure) = name
                && let Some(value) = self.value_of(measure)
            {
                histogram.add(value);
            }
            histograms.insert(name, histogram);
        }
        if results.is_empty() && histograms.is_empty() {
            return results;
        }
        let mut all = Measurements::of_run(&results).histograms;
        all.extend(histograms.iter().map(|(measure, histogram)| (*measure, histogram)));
        let bounds = basic_bounds(plan).chain(self.settings.bounds.iter().copied());
        let statistics =
            all.keys().copied().map(Statistic::extreme_of).chain(bounds.map(MeasureBound::statistic));
        let value_in_run = |statistic: Statistic| {
            let value = all.get(&statistic.measure)?.quantile(statistic.percent)?;
            Some((statistic, RunValue { value, seed: plan.seed }))
        };
        let seed_values = all.keys().copied().flat_map(Statistic::per_seed).filter_map(value_in_run);
        let seed_values = seed_values.map(|(statistic, run)| (statistic, run.value)).collect();
        let details = MeasureDetails {
            // A run that ends early would look as if it had fewer outages.
            per_seed: BTreeMap::from_iter(is_complete.then_some((plan.seed, seed_values))),
            worst_runs: statistics.filter_map(value_in_run).collect(),
            // A scenario with a fixed seed has only one run, whose verdict decides.
            bounds: if plan.free { self.settings.bounds.clone() } else { Vec::new() },
            had_requests: self.outages.had_requests,
            unfinished_outages: self.outages.ends_in_outage.into(),
            longest_start_up: self.outages.measured_from.unwrap_or(0),
            histograms,
            ..MeasureDetails::default()
        };
        details.attach_to(&mut results);
        results
    }
}

pub(crate) fn basic_bounds(plan: &Plan) -> impl Iterator<Item = MeasureBound> {
    plan.expect.iter().filter_map(|expectation| {
        let &Expect::Measured { measure, percent, bound } = expectation else { return None };
        Some(MeasureBound { measure: MeasureName::Basic(measure), percent, bound })
    })
}

#[cfg(test)]
mod tests;
