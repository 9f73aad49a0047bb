//! The stages of shrinking, in their order.

use crate::shrink::Shrinker;
use crate::shrink::annealing::KeyedRng;
use crate::shrink::candidate::randomness_cost;
use crate::shrink::ddmin::ddmin;
use crate::shrink::scripted::{
    keep_suffix, script_all, script_all_with_leases, script_all_with_near_clients, script_faults,
    script_messages, script_requests, script_stall, with_constant_delays,
};
use crate::shrink::{Candidate, MS};
use std::mem::discriminant;
use std::ops::Range;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::draws::{Key, Purpose};
use whitewater_scenario::plan::{CrashMode, Plan};
use whitewater_sim::actions::ActionLog;

/// The first delta debugging pass only removes chunks of at least this many actions.
const COARSE_CHUNK_SIZE: usize = 16;

/// The message delays to try for a constant network.
const LATENCIES: [Nanos; 4] = [MS, 5 * MS, MS / 5, 20 * MS];

/// The fsync times to try for a disk with constant latency.
const SYNC_TIMES: [Nanos; 3] = [MS / 10, 2 * MS, 10 * MS];

/// The values to try for how much unsynced data survives a crash.
const CRASH_OUTCOMES: [CrashMode; 3] = [CrashMode::Nothing, CrashMode::All, CrashMode::Some];

/// Requests are divided into at most this many parts before they are tried one by one.
const REQUEST_CHUNKS: usize = 32;

impl Shrinker<'_> {
    /// Scripts the events of the seeded run and reduces them, in a different order on each call.
    pub(super) fn script_and_reduce(&mut self) {
        self.current = self.seeded.clone();
        let Some(log) = self.record_actions().and_then(|run| run.story) else { return };
        self.script_events(&log);
        self.ddmin_passes += 1;
        self.shrink_initial_state();
        self.remove_prefix();
        if self.target.is_stall() {
            self.remove_generators();
            self.shorten_run();
        }
        self.remove_action_kinds();
        // Large chunks go first, so that the following passes work on a shorter plan.
        self.remove_actions(COARSE_CHUNK_SIZE, true);
        self.reduce_heartbeats();
        self.compress_time();
        self.remove_actions(1, true);
        self.remove_randomness();
        self.simplify_all();
    }

    /// Removes all actions of one kind, or all but the last few. Adjacent actions are of many kinds, so
    /// a contiguous chunk of the timeline usually contains a needed one.
    fn remove_action_kinds(&mut self) {
        let mut kinds = Vec::new();
        for kind in self.current.plan.timeline.iter().map(|entry| discriminant(&entry.act)) {
            if !kinds.contains(&kind) {
                kinds.push(kind);
            }
        }
        for kind in kinds {
            let plan = self.current.plan.clone();
            let count = plan.timeline.iter().filter(|entry| discriminant(&entry.act) == kind).count();
            // Only try to remove more than half of the actions. Delta debugging handles the rest.
            let mut candidates = [0, 2, 8, 32, 128]
                .into_iter()
                .filter(|keep_count| keep_count * 2 < count)
                .map(|keep_count| {
                    let (mut plan, mut to_remove) = (plan.clone(), count - keep_count);
                    plan.timeline.retain(|entry| {
                        let is_removed = to_remove > 0 && discriminant(&entry.act) == kind;
                        to_remove -= usize::from(is_removed);
                        !is_removed
                    });
                    plan
                });
            self.accept_first(&mut candidates, self.current.cost);
        }
    }

    /// Scripts as many of the faults, timeouts and requests as possible while keeping the failure.
    fn script_events(&mut self, log: &ActionLog) {
        let end = (self.current.failure.time / MS + 1) * MS;
        let plan = self.current.plan.clone();
        let candidates = match self.target.is_stall() {
            true => script_stall(&plan, log).to_vec(),
            false => [script_all, script_all_with_near_clients, script_all_with_leases, script_faults]
                .map(|script| script(&plan, log, end))
                .to_vec(),
        };
        // If no scripted plan has the original causal trail, accept any trail from here on.
        for trail in [self.target.trail.clone(), None] {
            self.target.trail = trail;
            // Accept any cost: scripting adds many actions, which the later stages remove.
            if self.accept_first(&mut candidates.clone().into_iter(), u64::MAX).is_some() {
                break;
            }
        }
    }

    /// Replaces the start of the run with a single election, if the failure still occurs.
    fn remove_prefix(&mut self) {
        let plan = self.current.plan.clone();
        // `keep_suffix` only shifts the timeline, so it cannot shorten what clients or chaos generate.
        if self.target.is_stall() || !plan.clients.is_empty() || !plan.chaos.is_empty() {
            return;
        }
        let constant_plan = with_constant_delays(&plan, MS, MS / 10, CrashMode::Nothing);
        let windows = (0..10).map(|n| (20 * MS) << n).filter(|window| *window < plan.run_for);
        let plans = windows.flat_map(|window| [(constant_plan.clone(), window), (plan.clone(), window)]);
        let mut candidates = plans.flat_map(|(plan, window)| {
            (0..plan.nodes).map(move |node| keep_suffix(&plan, window, NodeId(node)))
        });
        self.accept_first(&mut candidates, self.current.cost);
    }

    /// Removes the remaining random parts: all at once if that works, otherwise one kind after the other.
    pub(super) fn remove_randomness(&mut self) {
        if randomness_cost(&self.current.plan) == 0 {
            return;
        }
        let before = self.current.clone();
        if self.target.is_stall() {
            self.remove_clients();
        } else if !self.current.plan.clients.is_empty()
            && let Some(run) = self.record_actions()
            && let Some(log) = run.story.as_deref()
        {
            let plan = &self.current.plan;
            let candidates = [script_all, script_all_with_near_clients, script_all_with_leases]
                .map(|script| script(plan, log, plan.run_for));
            self.accept_first(&mut candidates.into_iter(), u64::MAX);
            self.remove_actions(1, true);
        }
        if !self.make_all_constant() {
            // The failure depends on timing, so convert the network and the disks separately, then retry.
            self.make_network_constant();
            self.make_disks_constant();
            self.make_all_constant();
        }
        self.simplify_structure();
        // The steps above accept any cost, so the result may be worse than the starting point.
        self.revert_if_cheaper(before);
    }

    /// Removes the clients. If requests are needed, scripts as few as possible.
    fn remove_clients(&mut self) {
        self.remove_generators();
        let plan = self.current.plan.clone();
        if plan.clients.is_empty() {
            return;
        }
        let Some(log) = self.record_actions().and_then(|run| run.story) else { return };
        if self.accept_first(&mut [script_requests(&plan, &log)].into_iter(), u64::MAX).is_some() {
            // There can be thousands of requests. Remove large chunks first, and single requests last.
            while self.remove_actions((self.current.plan.timeline.len() / REQUEST_CHUNKS).max(1), true) {
                self.shorten_run();
            }
            self.remove_actions(1, true);
        }
    }

    /// Removes clients and random faults that are no longer needed.
    pub(super) fn remove_generators(&mut self) {
        let plan = self.current.plan.clone();
        let without_clients = Plan { clients: Vec::new(), ..plan.clone() };
        let candidates = [
            Plan { chaos: Vec::new(), ..without_clients.clone() },
            without_clients,
            Plan { chaos: Vec::new(), ..plan.clone() },
        ];
        self.accept_first(&mut candidates.into_iter().filter(|candidate| *candidate != plan), u64::MAX);
    }

    /// Scripts the delivery of each message, then removes the entries that do not matter.
    fn make_network_constant(&mut self) {
        let Some(run) = self.record_actions() else { return };
        let Some(log) = run.story.as_deref() else { return };
        let latencies = LATENCIES.into_iter().filter(|latency| self.is_short_delay(*latency));
        let candidates: Vec<Plan> =
            latencies.map(|latency| script_messages(&self.current.plan, log, latency)).collect();
        let accepted = self.accept_first(&mut candidates.into_iter(), u64::MAX);
        if accepted.is_some() {
            self.remove_actions(1, true);
        }
    }

    fn make_disks_constant(&mut self) {
        let plan = self.current.plan.clone();
        let syncs: Vec<Nanos> = SYNC_TIMES.into_iter().filter(|sync| self.is_short_delay(*sync)).collect();
        let candidates = syncs.into_iter().flat_map(|sync| {
            CRASH_OUTCOMES.map(|crash_leaves| Plan {
                network: plan.network.clone(),
                ..with_constant_delays(&plan, MS, sync, crash_leaves)
            })
        });
        if self.accept_first(&mut candidates.collect::<Vec<_>>().into_iter(), u64::MAX).is_some() {
            self.remove_actions(1, true);
        }
    }

    /// Makes the network, disks and clocks constant at once. Returns true if the failure still occurs.
    fn make_all_constant(&mut self) -> bool {
        let plan = self.current.plan.clone();
        let mut candidates = Vec::new();
        for crash_leaves in CRASH_OUTCOMES {
            for latency in LATENCIES.into_iter().filter(|latency| self.is_short_delay(*latency)) {
                let syncs = SYNC_TIMES.into_iter().filter(|sync| self.is_short_delay(*sync));
                candidates.extend(syncs.map(|sync| with_constant_delays(&plan, latency, sync, crash_leaves)));
            }
        }
        let accepted = self.accept_first(&mut candidates.into_iter(), u64::MAX).is_some();
        if accepted {
            self.remove_actions(1, true);
        }
        accepted
    }

    /// Reverts to an earlier candidate if it is cheaper.
    fn revert_if_cheaper(&mut self, before: Candidate) {
        if before.cost < self.current.cost {
            let current = std::mem::replace(&mut self.current, before);
            // Keep the less random plan as a second starting point for annealing.
            if randomness_cost(&current.plan) < randomness_cost(&self.current.plan) {
                self.less_random = Some(current);
            }
        }
    }

    /// The order in which actions are removed. The first pass goes front to back. Later passes start at
    /// a random position and alternate direction, so that they may reach a different minimum.
    fn removal_order(&self, length: usize) -> Vec<usize> {
        let mut order: Vec<usize> = (0..length).collect();
        if self.ddmin_passes > 1 && length > 0 {
            let key = Key::new(self.current.plan.seed, Purpose::Scenario, 1 << 31);
            order.rotate_left(KeyedRng::new(key.subkey(self.ddmin_passes)).below(length));
            if self.ddmin_passes.is_multiple_of(2) {
                order.reverse();
            }
        }
        order
    }

    /// Removes actions by delta debugging, in chunks of at least `min_chunk`. With `allow_costlier`, the cost
    /// may rise. Returns true if the cost ends up lower.
    pub(super) fn remove_actions(&mut self, min_chunk: usize, allow_costlier: bool) -> bool {
        let cost = self.current.cost;
        let timeline = self.current.plan.timeline.clone();
        let length = timeline.len();
        let order = self.removal_order(length);
        let mut try_remove = |kept: &[usize], ranges: &[Range<usize>]| {
            // The cost ignores actions after the violation, so they already count as removed.
            let max_cost = if allow_costlier { u64::MAX } else { self.current.cost };
            let plan = Plan { timeline: Vec::new(), ..self.current.plan.clone() };
            let timeline = &timeline;
            let mut candidates = ranges.iter().map(|range| {
                let remaining = kept[..range.start].iter().chain(&kept[range.end..]);
                let mut remaining: Vec<usize> = remaining.map(|&nth| order[nth]).collect();
                // Restore time order, which `order` may have rotated or reversed.
                remaining.sort_unstable();
                let timeline = remaining.into_iter().map(|index| timeline[index].clone()).collect();
                Plan { timeline, ..plan.clone() }
            });
            self.accept_first(&mut candidates, max_cost)
        };
        ddmin(length, min_chunk, &mut try_remove);
        self.current.cost < cost
    }
}
