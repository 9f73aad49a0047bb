//! The main shrinking pipeline: converts a random failing run to explicit actions, then removes actions
//! and randomness in stages.

use crate::shrink::Shrinker;
use crate::shrink::annealing::KeyedRng;
use crate::shrink::candidate::randomness_cost;
use crate::shrink::ddmin::ddmin;
use crate::shrink::scripted::{
    keep_timeline_suffix, script_all_events, script_all_with_low_client_latency,
    script_all_with_original_min_timeout, script_faults, script_messages, script_requests,
    script_stalled_run, with_constant_delays,
};
use crate::shrink::{Candidate, MS};
use std::mem::discriminant;
use std::ops::Range;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::draws::{Key, KeyPurpose};
use whitewater_scenario::plan::{CrashMode, Plan};
use whitewater_sim::actions::ActionLog;

/// The first delta debugging pass only removes chunks of at least this many actions.
const COARSE_DDMIN_CHUNK_SIZE: usize = 16;

/// The message delays to try for a constant network.
const NETWORK_LATENCIES: [Nanos; 4] = [MS, 5 * MS, MS / 5, 20 * MS];

/// The fsync times to try for a disk with constant latency.
const FSYNC_DELAYS: [Nanos; 3] = [MS / 10, 2 * MS, 10 * MS];

/// The values to try for how much unsynced data survives a crash.
const CRASH_MODES: [CrashMode; 3] = [CrashMode::Nothing, CrashMode::All, CrashMode::Some];

/// Delta debugging first removes client requests in chunks of at least 1/`MAX_REQUEST_CHUNKS` of the
/// timeline, and only then tries removing single requests.
const MAX_REQUEST_CHUNKS: usize = 32;

impl Shrinker<'_> {
    /// Converts the events of the shortest random failing run to explicit actions, then removes as many
    /// actions as possible. Each call tries the removals in a different order.
    pub(super) fn script_then_remove_actions(&mut self) {
        self.current = self.shortest_random_run.clone();
        let Some(action_log) = self.run_with_action_log().and_then(|verdict| verdict.action_log) else {
            return;
        };
        self.script_events(&action_log);
        self.ddmin_pass_count += 1;
        self.shrink_initial_state();
        self.remove_timeline_prefix();
        if self.target_failure.is_stall() {
            self.remove_random_clients_and_faults();
            self.shorten_run();
        }
        self.remove_actions_by_kind();
        // Remove large chunks of actions first, so that the following stages work on a shorter plan.
        self.remove_actions(COARSE_DDMIN_CHUNK_SIZE, true);
        self.lengthen_heartbeat_interval();
        self.compress_time();
        self.remove_actions(1, true);
        self.remove_randomness();
        self.simplify_all();
    }

    /// Tries to remove all actions of one kind, or all but the last few of that kind. This complements delta
    /// debugging, whose contiguous chunks mix many kinds and so usually contain a needed action.
    fn remove_actions_by_kind(&mut self) {
        let mut action_kinds = Vec::new();
        for action_kind in
            self.current.plan.timeline.iter().map(|timeline_entry| discriminant(&timeline_entry.action))
        {
            if !action_kinds.contains(&action_kind) {
                action_kinds.push(action_kind);
            }
        }
        for action_kind in action_kinds {
            let plan = self.current.plan.clone();
            let count_of_kind = plan
                .timeline
                .iter()
                .filter(|timeline_entry| discriminant(&timeline_entry.action) == action_kind)
                .count();
            // Only try to remove more than half of this kind's actions. Delta debugging handles smaller
            // removals.
            let mut candidates = [0, 2, 8, 32, 128]
                .into_iter()
                .filter(|keep_count| keep_count * 2 < count_of_kind)
                .map(|keep_count| {
                    let (mut plan, mut left_to_remove) = (plan.clone(), count_of_kind - keep_count);
                    plan.timeline.retain(|timeline_entry| {
                        let is_removed =
                            left_to_remove > 0 && discriminant(&timeline_entry.action) == action_kind;
                        left_to_remove -= usize::from(is_removed);
                        !is_removed
                    });
                    plan
                });
            self.accept_first_cheaper(&mut candidates, self.current.cost);
        }
    }

    /// Converts as many of the run's random faults, timeouts and client requests as possible to explicit
    /// actions, while still reproducing the failure.
    fn script_events(&mut self, action_log: &ActionLog) {
        let end_time = (self.current.failure_point.time / MS + 1) * MS;
        let plan = self.current.plan.clone();
        let candidates = match self.target_failure.is_stall() {
            true => script_stalled_run(&plan, action_log).to_vec(),
            false => [
                script_all_events,
                script_all_with_low_client_latency,
                script_all_with_original_min_timeout,
                script_faults,
            ]
            .map(|make_scripted_plan| make_scripted_plan(&plan, action_log, end_time))
            .to_vec(),
        };
        // First require that the same kinds of events cause the violation. If no scripted plan meets
        // that, accept any violation of the property for the rest of the shrinking.
        for required_causes in [self.target_failure.cause_labels.clone(), None] {
            self.target_failure.cause_labels = required_causes;
            // Accept the scripted plan however large it is: listing the events explicitly adds many
            // actions, which later stages remove.
            if self.accept_first_cheaper(&mut candidates.clone().into_iter(), u64::MAX).is_some() {
                break;
            }
        }
    }

    /// Replaces the start of the run with a single election, if the failure still occurs.
    fn remove_timeline_prefix(&mut self) {
        let plan = self.current.plan.clone();
        // `keep_timeline_suffix` only shifts timeline actions, so it cannot shorten a run whose client requests or
        // faults are generated at random.
        if self.target_failure.is_stall() || !plan.clients.is_empty() || !plan.chaos.is_empty() {
            return;
        }
        let fixed_delay_plan = with_constant_delays(&plan, MS, MS / 10, CrashMode::Nothing);
        let suffix_durations =
            (0..10).map(|n| (20 * MS) << n).filter(|suffix_duration| *suffix_duration < plan.run_for);
        let plans_with_suffix = suffix_durations.flat_map(|suffix_duration| {
            [(fixed_delay_plan.clone(), suffix_duration), (plan.clone(), suffix_duration)]
        });
        let mut candidates = plans_with_suffix.flat_map(|(plan, suffix_duration)| {
            (0..plan.nodes).map(move |node| keep_timeline_suffix(&plan, suffix_duration, NodeId(node)))
        });
        self.accept_first_cheaper(&mut candidates, self.current.cost);
    }

    /// Removes the remaining randomness from the plan. Tries to make the network, disks and clocks constant
    /// all at once, and if that loses the failure, one after the other.
    pub(super) fn remove_randomness(&mut self) {
        if randomness_cost(&self.current.plan) == 0 {
            return;
        }
        let earlier_candidate = self.current.clone();
        if self.target_failure.is_stall() {
            self.remove_clients();
        } else if !self.current.plan.clients.is_empty()
            && let Some(verdict) = self.run_with_action_log()
            && let Some(action_log) = verdict.action_log.as_deref()
        {
            let plan = &self.current.plan;
            let candidates =
                [script_all_events, script_all_with_low_client_latency, script_all_with_original_min_timeout]
                    .map(|make_scripted_plan| make_scripted_plan(plan, action_log, plan.run_for));
            self.accept_first_cheaper(&mut candidates.into_iter(), u64::MAX);
            self.remove_actions(1, true);
        }
        if !self.make_all_delays_constant() {
            // The failure depends on timing. Make the network and the disks constant separately, then try
            // everything at once again.
            self.make_network_constant();
            self.make_disks_constant();
            self.make_all_delays_constant();
        }
        self.simplify_structure();
        // Removing randomness is accepted even if it adds actions, so the plan may now be larger than
        // before.
        self.revert_to_if_cheaper(earlier_candidate);
    }

    /// Removes the random clients. If the failure needs client requests, keeps as few as possible as
    /// explicit actions.
    fn remove_clients(&mut self) {
        self.remove_random_clients_and_faults();
        let plan = self.current.plan.clone();
        if plan.clients.is_empty() {
            return;
        }
        let Some(action_log) = self.run_with_action_log().and_then(|verdict| verdict.action_log) else {
            return;
        };
        if self
            .accept_first_cheaper(&mut [script_requests(&plan, &action_log)].into_iter(), u64::MAX)
            .is_some()
        {
            // There can be thousands of requests. Remove large chunks first, and single requests last.
            while self.remove_actions((self.current.plan.timeline.len() / MAX_REQUEST_CHUNKS).max(1), true) {
                self.shorten_run();
            }
            self.remove_actions(1, true);
        }
    }

    /// Removes clients and random faults that are no longer needed.
    pub(super) fn remove_random_clients_and_faults(&mut self) {
        let plan = self.current.plan.clone();
        let without_clients = Plan { clients: Vec::new(), ..plan.clone() };
        let candidates = [
            Plan { chaos: Vec::new(), ..without_clients.clone() },
            without_clients,
            Plan { chaos: Vec::new(), ..plan.clone() },
        ];
        self.accept_first_cheaper(
            &mut candidates.into_iter().filter(|candidate| *candidate != plan),
            u64::MAX,
        );
    }

    /// Makes network latency constant by giving each message an explicit action for its delivery, then
    /// removes those actions that the failure does not need.
    fn make_network_constant(&mut self) {
        let Some(verdict) = self.run_with_action_log() else { return };
        let Some(action_log) = verdict.action_log.as_deref() else { return };
        let latencies = NETWORK_LATENCIES.into_iter().filter(|latency| self.is_acceptable_delay(*latency));
        let candidates: Vec<Plan> =
            latencies.map(|latency| script_messages(&self.current.plan, action_log, latency)).collect();
        let accepted_index = self.accept_first_cheaper(&mut candidates.into_iter(), u64::MAX);
        if accepted_index.is_some() {
            self.remove_actions(1, true);
        }
    }

    fn make_disks_constant(&mut self) {
        let plan = self.current.plan.clone();
        let fsync_delays: Vec<Nanos> =
            FSYNC_DELAYS.into_iter().filter(|fsync_delay| self.is_acceptable_delay(*fsync_delay)).collect();
        let candidates = fsync_delays.into_iter().flat_map(|fsync_delay| {
            CRASH_MODES.map(|crash_mode| Plan {
                network: plan.network.clone(),
                ..with_constant_delays(&plan, MS, fsync_delay, crash_mode)
            })
        });
        if self.accept_first_cheaper(&mut candidates.collect::<Vec<_>>().into_iter(), u64::MAX).is_some() {
            self.remove_actions(1, true);
        }
    }

    /// Makes the network, disks and clocks constant at once. Returns true if the failure still occurs.
    fn make_all_delays_constant(&mut self) -> bool {
        let plan = self.current.plan.clone();
        let mut candidates = Vec::new();
        for crash_mode in CRASH_MODES {
            for latency in NETWORK_LATENCIES.into_iter().filter(|latency| self.is_acceptable_delay(*latency))
            {
                let fsync_delays =
                    FSYNC_DELAYS.into_iter().filter(|fsync_delay| self.is_acceptable_delay(*fsync_delay));
                candidates.extend(
                    fsync_delays
                        .map(|fsync_delay| with_constant_delays(&plan, latency, fsync_delay, crash_mode)),
                );
            }
        }
        let is_accepted = self.accept_first_cheaper(&mut candidates.into_iter(), u64::MAX).is_some();
        if is_accepted {
            self.remove_actions(1, true);
        }
        is_accepted
    }

    /// Makes an earlier failing plan the current one again, if it has a lower cost (is smaller).
    fn revert_to_if_cheaper(&mut self, earlier_candidate: Candidate) {
        if earlier_candidate.cost < self.current.cost {
            let costlier_candidate = std::mem::replace(&mut self.current, earlier_candidate);
            // The discarded candidate has less randomness, so keep it as a second starting point for
            // simulated annealing.
            if randomness_cost(&costlier_candidate.plan) < randomness_cost(&self.current.plan) {
                self.less_random_candidate = Some(costlier_candidate);
            }
        }
    }

    /// The order in which delta debugging tries to remove actions. The first pass goes front to back. Later
    /// passes start at a random position and alternate direction, to reach different local minima.
    fn removal_order(&self, timeline_len: usize) -> Vec<usize> {
        let mut removal_order: Vec<usize> = (0..timeline_len).collect();
        if self.ddmin_pass_count > 1 && timeline_len > 0 {
            let rng_key = Key::new(self.current.plan.seed, KeyPurpose::Scenario, 1 << 31);
            removal_order
                .rotate_left(KeyedRng::new(rng_key.subkey(self.ddmin_pass_count)).next_below(timeline_len));
            if self.ddmin_pass_count.is_multiple_of(2) {
                removal_order.reverse();
            }
        }
        removal_order
    }

    /// Removes actions by delta debugging, in chunks of at least `min_chunk_size`. With `allow_costlier`, the cost
    /// may rise. Returns true if the cost ends up lower.
    pub(super) fn remove_actions(&mut self, min_chunk_size: usize, allow_costlier: bool) -> bool {
        let cost_before = self.current.cost;
        let timeline = self.current.plan.timeline.clone();
        let timeline_len = timeline.len();
        let removal_order = self.removal_order(timeline_len);
        let mut find_removable = |kept_positions: &[usize], chunk_ranges: &[Range<usize>]| {
            // Actions after the violation do not count toward a plan's cost (its size), so the current
            // cost is already that of the plan without those actions.
            let max_cost = if allow_costlier { u64::MAX } else { self.current.cost };
            let plan = Plan { timeline: Vec::new(), ..self.current.plan.clone() };
            let timeline = &timeline;
            let mut candidates = chunk_ranges.iter().map(|range| {
                let remaining_positions =
                    kept_positions[..range.start].iter().chain(&kept_positions[range.end..]);
                let mut remaining_indexes: Vec<usize> =
                    remaining_positions.map(|&position| removal_order[position]).collect();
                // Restore time order, which `removal_order` may have rotated or reversed.
                remaining_indexes.sort_unstable();
                let timeline = remaining_indexes.into_iter().map(|index| timeline[index].clone()).collect();
                Plan { timeline, ..plan.clone() }
            });
            self.accept_first_cheaper(&mut candidates, max_cost)
        };
        ddmin(timeline_len, min_chunk_size, &mut find_removable);
        self.current.cost < cost_before
    }
}
