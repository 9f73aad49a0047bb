//! Collects a run's measures. That does not affect the run, and ends when the recovery check begins.

mod apply_lag;
pub(crate) mod bounds;
mod leadership;
mod outages;
mod transfers;

pub(crate) use leadership::Delivery;

use crate::net::network::Network;
use crate::record::request_outcomes::AdminRequestLog;
use apply_lag::ApplyLag;
use leadership::{LeadershipTracker, Stop};
use outages::OutageTracker;
use std::collections::BTreeMap;
use std::ops::Range;
use transfers::TransferMeasures;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::Role;
use whitewater_check::types::{At, Index, Nanos, NodeId, Term};
use whitewater_scenario::measure::{
    Histogram, Measure, MeasureBound, MeasureDetails, Measurements, Quantity, RunValue, Statistic,
    track_bound,
};
use whitewater_scenario::plan::Plan;

/// The measures of one run, and the state of those in progress.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunMetrics {
    /// False if the run needs no measures, and once `run_for` is over.
    is_collecting: bool,
    outages: OutageTracker,
    leadership: LeadershipTracker,
    throughput: Option<u64>,
    transfers: TransferMeasures,
    /// The period of each membership change.
    changes: Vec<Range<Nanos>>,
    apply_lag: ApplyLag,
    message_count: u64,
    /// The values of the requested measures that need `capacity`.
    pub capacity_histograms: BTreeMap<Measure, Histogram>,
}

impl RunMetrics {
    /// Prepares for a run of `plan`, keeping the allocations.
    pub(crate) fn reset(&mut self, plan: &Plan) {
        self.is_collecting = requested_measures(plan).any(|measure| !measure.needs_capacity());
        self.outages.reset(plan.outage_threshold, &plan.clients);
        self.leadership.reset(plan);
        self.throughput = None;
        // This measure keeps the time of every commit, so not even a trace collects it unrequested.
        let has_apply_lag = requested_measures(plan).any(|measure| measure == Measure::ApplyLag);
        self.apply_lag.reset(if has_apply_lag { plan.nodes } else { 0 }, self.leadership.members.all_nodes());
        for MeasureBound { measure, bound, .. } in plan.bounds() {
            if let Some(durations) = self.durations_mut(measure) {
                track_bound(&mut durations.histogram, bound);
            }
        }
        self.capacity_histograms.clear();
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

    pub(crate) fn on_config_committed(&mut self, members: Membership, now: Nanos) {
        self.leadership.members = members;
        self.apply_lag.on_members(members.all_nodes(), now);
    }

    /// Records that a node's state has changed.
    #[inline(always)]
    pub(crate) fn on_state(&mut self, node: NodeId, last_applied: Index, now: Nanos) {
        if self.apply_lag.is_measuring() {
            self.apply_lag.on_state(node, last_applied, now);
        }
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
            self.apply_lag.on_crash(node, now);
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
    pub(crate) fn on_final_refusal(&mut self, session: u32, now: Nanos) {
        self.outages.on_final_refusal(session, now);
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
            self.throughput = Some(self.outages.answers_per_second(now));
            self.transfers = TransferMeasures::new(admin_requests, self.leadership.timeouts.1, now);
            let changes = admin_requests.membership_changes.iter();
            self.changes = changes.filter_map(|request| request.period(now)).collect();
            self.apply_lag.finish(now);
            self.message_count = network.sent_count();
        }
    }

    /// The outages above the threshold, if periods are kept.
    pub(crate) fn outage_periods(&self) -> &[Range<Nanos>] {
        self.outages.periods.as_deref().unwrap_or_default()
    }

    /// The period of each measure's longest sample, of the longest wait that was in vain, and of the first transfer that failed.
    pub(crate) fn longest_periods(&self) -> BTreeMap<Measure, Range<Nanos>> {
        let length = |period: &&Range<Nanos>| period.end - period.start;
        let periods = [
            (Measure::ElectionTime, self.leadership.elections.longest.as_ref()),
            (Measure::FailoverTime, self.leadership.failovers.longest.as_ref()),
            (Measure::ReplacementTime, self.leadership.replacements.longest.as_ref()),
            (Measure::CommitLatency, self.outages.latencies.longest.as_ref()),
            (Measure::Unavailability, self.outages.outages.longest.as_ref()),
            // This one may be below the threshold of an outage, and then explains no other measure.
            (Measure::LongestOutage, Some(&self.outages.longest_outage).filter(|outage| !outage.is_empty())),
            (Measure::UnansweredRequests, self.outages.unanswered.longest.as_ref()),
            (Measure::TransferTime, self.transfers.periods.iter().max_by_key(length)),
            (Measure::ChangeTime, self.changes.iter().max_by_key(length)),
            (Measure::ApplyLag, self.apply_lag.lags.longest.as_ref()),
            (Measure::FailedTransfers, self.transfers.first_failure.as_ref()),
        ];
        periods.into_iter().filter_map(|(measure, period)| Some((measure, period?.clone()))).collect()
    }

    /// The samples of a measure, if they are added to its histogram while the run lasts.
    fn durations_mut(&mut self, measure: Measure) -> Option<&mut outages::Durations> {
        let all = [
            (Measure::ElectionTime, &mut self.leadership.elections),
            (Measure::FailoverTime, &mut self.leadership.failovers),
            (Measure::ReplacementTime, &mut self.leadership.replacements),
            (Measure::CommitLatency, &mut self.outages.latencies),
            (Measure::Unavailability, &mut self.outages.outages),
            (Measure::ApplyLag, &mut self.apply_lag.lags),
        ];
        all.into_iter().find(|(other, _)| *other == measure).map(|(_, durations)| durations)
    }

    /// `None` for a measure of `capacity` in a run that has ended too early to evaluate it.
    fn histogram(&self, measure: Measure, plan: &Plan) -> Option<Histogram> {
        let Self { outages, leadership, transfers, .. } = self;
        let of_values = |values: &mut dyn Iterator<Item = u64>| {
            let mut histogram = Histogram::default();
            for bound in plan.bounds().filter(|bound| bound.measure == measure) {
                track_bound(&mut histogram, bound.bound);
            }
            for value in values {
                histogram.add(value);
            }
            histogram
        };
        let of_value = |value: Option<u64>| of_values(&mut value.into_iter());
        // A run without requests has no outages to measure, which is not the same as having none.
        Some(match measure {
            Measure::Downtime => {
                of_value(outages.had_requests.then(|| outages.outages.histogram.sum() as u64))
            }
            Measure::LongestOutage => {
                let Range { start, end } = outages.longest_outage;
                of_value(outages.had_requests.then_some(end - start))
            }
            Measure::LeaderChanges => of_value(Some(leadership.leader_changes)),
            Measure::Terms => of_value(Some(leadership.terms)),
            Measure::UnansweredRequests => {
                of_value((outages.request_count > 0).then_some(outages.unanswered.histogram.count()))
            }
            Measure::MessagesPerRequest => {
                of_value((self.message_count * Quantity::RATIO_SCALE).checked_div(outages.request_count))
            }
            Measure::FailedTransfers => of_value(transfers.failures),
            Measure::ElectionTime => leadership.elections.histogram.clone(),
            Measure::FailoverTime => leadership.failovers.histogram.clone(),
            Measure::ReplacementTime => leadership.replacements.histogram.clone(),
            Measure::CommitLatency => outages.latencies.histogram.clone(),
            Measure::Unavailability => outages.outages.histogram.clone(),
            Measure::Throughput => of_value(self.throughput),
            Measure::TransferTime => {
                of_values(&mut transfers.periods.iter().map(|period| period.end - period.start))
            }
            Measure::ChangeTime => {
                of_values(&mut self.changes.iter().map(|period| period.end - period.start))
            }
            Measure::ApplyLag => self.apply_lag.lags.histogram.clone(),
            Measure::CatchUpTime | Measure::LinkBytes | Measure::LinkQueue => {
                self.capacity_histograms.get(&measure)?.clone()
            }
        })
    }

    /// The requested measures of a run that has stopped. A run is complete if it has reached the end of `run_for`.
    pub(crate) fn results(&self, plan: &Plan, is_complete: bool) -> Measurements {
        let histograms = BTreeMap::from_iter(
            requested_measures(plan).filter_map(|measure| Some((measure, self.histogram(measure, plan)?))),
        );
        if histograms.is_empty() {
            return Measurements::default();
        }
        let extremes = histograms.keys().copied().map(Statistic::extreme_of);
        let statistics = extremes.chain(pooled_bounds(plan).map(MeasureBound::statistic));
        let value_in_run = |statistic: Statistic| {
            let value = histograms.get(&statistic.measure)?.quantile(statistic.percent)?;
            Some((statistic, RunValue { value, seed: plan.seed }))
        };
        let seed_values = histograms.keys().copied().flat_map(Statistic::per_seed).filter_map(value_in_run);
        let seed_values = seed_values.map(|(statistic, run)| (statistic, run.value)).collect();
        let details = MeasureDetails {
            // A run that ends early would look as if it had fewer outages.
            per_seed: BTreeMap::from_iter(is_complete.then_some((plan.seed, seed_values))),
            worst_runs: statistics.filter_map(value_in_run).collect(),
            had_requests: self.outages.had_requests,
            unfinished_outages: self.outages.ends_in_outage.into(),
            longest_start_up: self.outages.measured_from.unwrap_or(0),
        };
        Measurements { histograms, details: Some(details) }
    }
}

/// A plan that was built in code can bound a measure without listing it.
fn requested_measures(plan: &Plan) -> impl Iterator<Item = Measure> {
    plan.measures.iter().copied().chain(plan.bounds().map(|bound| bound.measure))
}

/// The bounds that apply to all runs of a campaign together.
pub(crate) fn pooled_bounds(plan: &Plan) -> impl Iterator<Item = MeasureBound> {
    plan.bounds().filter(|bound| !bound.measure.needs_capacity())
}

#[cfg(test)]
mod tests;
