//! The nemesis, which injects random faults according to the weights in a scenario.
//!
//! Each rule in the scenario's `chaos` list fires periodically, or whenever a condition becomes
//! true, because many bugs show only in the few milliseconds of an election. The time, kind, target
//! and duration of each fault come from independent random numbers.

use crate::action_reports::{NoEffect, Origin};
use crate::queue::event::ScheduledEvent;
use crate::replica::limitations::{needs_disk, stops_node};
use crate::replica::{System, lacks_persistence};
use crate::view::faults::DiskWipe;
use crate::world::World;
use crate::world::faults::FollowUp;
use crate::world::named_nodes::{self, Place};
use whitewater_check::types::Nanos;
use whitewater_scenario::draws::{Key, KeyGenerator, KeyPurpose, uniform_between};
use whitewater_scenario::plan::{Action, Chaos, ChaosTrigger, Plan};
use whitewater_scenario::predicate::{Condition, StateDependencies};

/// Identifiers of the independent random numbers that one fault injection needs. Each identifier is
/// combined with the injection's sequence number.
const DELAY_RNG_STREAM: u64 = 0;
const ACTION_RNG_STREAM: u64 = 1;
const DURATION_RNG_STREAM: u64 = 2;
const TARGET_RNG_STREAM: u64 = 3;

/// The state of the random fault injector during a run.
#[derive(Debug)]
pub(crate) struct Nemesis {
    fault_rules: Vec<FaultRuleState>,
    /// The parts of the cluster state that the trigger conditions of the random fault rules read.
    trigger_dependencies: StateDependencies,
    /// The operations that end or continue earlier actions. A scheduled follow-up event holds an index
    /// into this list.
    pub follow_ups: Vec<FollowUp>,
    /// The disk wipes of cluster members so far.
    pub disk_wipes: Vec<DiskWipe>,
    /// No faults are injected before this time.
    faults_suspended_until: Nanos,
    stopped: bool,
}

#[derive(Debug)]
struct FaultRuleState {
    key: Key,
    fired_count: u64,
    /// The number of fault injections that have been scheduled for the rule.
    scheduled_count: u64,
    /// Whether the trigger was true at the last check.
    trigger_was_true: bool,
    /// The weight of each candidate action.
    weights: Vec<u32>,
}

impl Nemesis {
    pub(crate) fn new(plan: &Plan, keys: &mut KeyGenerator) -> Self {
        let rule_states = plan.chaos.iter().enumerate().map(|(rule_index, rule)| {
            let key = keys.key(KeyPurpose::Nemesis, rule_index as u64);
            let weights = rule.pick.iter().map(|choice| choice.weight).collect();
            FaultRuleState { key, fired_count: 0, scheduled_count: 0, trigger_was_true: false, weights }
        });
        let dependencies = plan.chaos.iter().filter_map(Chaos::condition).map(Condition::dependencies);
        Self {
            trigger_dependencies: dependencies
                .fold(StateDependencies::NOTHING, |combined, rule_dependencies| combined | rule_dependencies),
            fault_rules: rule_states.collect(),
            follow_ups: Vec::new(),
            disk_wipes: Vec::new(),
            faults_suspended_until: 0,
            stopped: false,
        }
    }

    /// Picks a random delay until a random fault rule next injects a fault.
    fn draw_delay(&mut self, plan: &Plan, rule_index: usize) -> Nanos {
        let rule_state = &mut self.fault_rules[rule_index];
        rule_state.scheduled_count += 1;
        let random_bits =
            (rule_state.key.draw_pair(rule_state.scheduled_count, DELAY_RNG_STREAM) >> 32) as u32;
        let (ChaosTrigger::Every(delay_distribution) | ChaosTrigger::When(_, delay_distribution)) =
            &plan.chaos[rule_index].pace;
        // Wait at least 1 ns, or a periodic rule would fire forever without virtual time advancing.
        delay_distribution.sample(random_bits).max(1)
    }

    /// Suspends random fault injection until at least the virtual time `until`.
    pub(crate) fn suspend(&mut self, until: Nanos) {
        self.faults_suspended_until = self.faults_suspended_until.max(until);
    }

    /// Stops injecting faults.
    pub(crate) fn stop(&mut self) {
        self.stopped = true;
    }
}

impl<S: System> World<S> {
    /// Schedules the first injection of each periodic `chaos` rule. Also starts recording which message
    /// kinds the system sends, if a late-message (`straggle`) fault may need to pick one.
    pub(crate) fn schedule_random_faults(&mut self) {
        let has_straggle = self.plan.actions().any(|action| matches!(action, Action::Straggle(_)));
        self.environment.interceptor.late_message_faults.records_sent_kinds = has_straggle;
        self.environment.interceptor.is_always_needed |= has_straggle;
        for rule_index in 0..self.plan.chaos.len() {
            // A rule with a trigger condition is scheduled later, when the condition becomes true.
            if matches!(self.plan.chaos[rule_index].pace, ChaosTrigger::Every(_)) {
                self.schedule_injection(rule_index);
            }
        }
    }

    /// Schedules a fault injection for each `chaos` rule whose trigger condition just became true.
    /// `changed_state` holds the parts of the cluster state that changed since the last call.
    pub(crate) fn check_fault_triggers(&mut self, changed_state: StateDependencies) {
        if !self.nemesis.trigger_dependencies.intersects(changed_state) || self.nemesis.stopped {
            return;
        }
        for rule_index in 0..self.plan.chaos.len() {
            let Some(predicate) = self.plan.chaos[rule_index].condition() else { continue };
            let is_true = predicate.holds(&self.cluster_view());
            let was_true =
                std::mem::replace(&mut self.nemesis.fault_rules[rule_index].trigger_was_true, is_true);
            // Edge-triggered: a condition that stays true fires only once.
            if is_true && !was_true {
                self.schedule_injection(rule_index);
            }
        }
    }

    fn schedule_injection(&mut self, rule_index: usize) {
        let delay = self.nemesis.draw_delay(&self.plan, rule_index);
        self.environment.schedule(delay, ScheduledEvent::InjectRandomFault(rule_index as u32));
    }

    /// Picks one of a random fault rule's actions according to their weights, and executes it.
    pub(crate) fn inject_random_fault(&mut self, rule_index: u32) {
        if self.nemesis.stopped {
            return;
        }
        let rule_state = &mut self.nemesis.fault_rules[rule_index as usize];
        // Count the injection even if it is skipped, so that later injections get the same random numbers.
        rule_state.fired_count += 1;
        let (key, injection_number) = (rule_state.key, rule_state.fired_count);
        let rule = rule_index as usize;
        let is_periodic = matches!(self.plan.chaos[rule].pace, ChaosTrigger::Every(_));
        if let Some(choice_index) =
            weighted_index(&rule_state.weights, key.draw_pair(injection_number, ACTION_RNG_STREAM))
        {
            let target_key = key.subkey(injection_number << 2 | TARGET_RNG_STREAM);
            let lacks_nodes =
                named_nodes::fill_in(self, Place::Chaos { rule, choice: choice_index }, target_key).is_err();
            let choice = self.plan.chaos[rule].pick[choice_index].clone();
            let duration = choice.duration.map(|duration| {
                duration.sample((key.draw_pair(injection_number, DURATION_RNG_STREAM) >> 32) as u32)
            });
            // A scenario's `quiet` period suspends only faults. Other random actions still run.
            let is_suspended =
                self.environment.now < self.nemesis.faults_suspended_until && choice.action.is_fault();
            // Without restarts, random crashes would soon leave no quorum.
            let is_unsupported =
                lacks_persistence::<S>() && (stops_node(&choice.action) || needs_disk(&choice.action));
            let origin = Origin::Chaos(rule_index as usize);
            let obstacle = if is_unsupported || self.is_skipped_as_undetected(&choice.action) {
                Some(NoEffect::Disabled)
            } else if is_suspended {
                Some(NoEffect::Suspended)
            } else if lacks_nodes {
                Some(NoEffect::NoTarget)
            } else if !self.leaves_majority_of_disks_intact(&choice.action, target_key) {
                Some(NoEffect::TooManyDisks)
            } else {
                self.perform_action(&choice.action, duration, target_key, origin)
                    .is_none()
                    .then_some(NoEffect::NoTarget)
            };
            if let Some(reason) = obstacle {
                self.environment.action_reports.record_no_effect(origin, reason);
            }
        }
        if is_periodic {
            self.schedule_injection(rule_index as usize);
        }
    }
}

impl<S: System> World<S> {
    /// Returns true if the action leaves a majority of disks that were never corrupted or wiped.
    fn leaves_majority_of_disks_intact(&self, action: &Action, key: Key) -> bool {
        let (Action::Damage(target) | Action::Wipe(target, _) | Action::Restore(target, _)) = action else {
            return true;
        };
        // Nodes that detect their loss can be replaced, so only the current losses count.
        if !matches!(action, Action::Damage(_))
            && let Some(nodes) = self.resolve_target(action, key)
            && nodes & !self.nodes_detecting(action) == 0
        {
            return self.keeps_quorums_without(nodes);
        }
        let nodes_with_data_loss =
            self.view().nodes_where(|node| self.environment.processes[node.slot()].disk.ever_lost_data);
        let affected_nodes = nodes_with_data_loss | self.select_nodes(*target, key).unwrap_or(0);
        // Raft cannot recover once a majority has lost its data, so such a run would test nothing.
        affected_nodes.count_ones() <= self.view().current_members().voters.count_ones().saturating_sub(1) / 2
    }
}

/// Picks an index with probability proportional to its weight; `None` if all weights are 0.
fn weighted_index(weights: &[u32], random_value: u64) -> Option<usize> {
    let total_weight: u64 = weights.iter().map(|&weight| u64::from(weight)).sum();
    let mut remaining_weight = uniform_between(random_value, 0, total_weight.checked_sub(1)?);
    weights.iter().position(|&weight| {
        let is_selected = remaining_weight < u64::from(weight);
        remaining_weight = remaining_weight.saturating_sub(u64::from(weight));
        is_selected
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weighted_random_choice_is_proportional_to_weights() {
        let key = Key::new(3, KeyPurpose::Nemesis, 0);
        let mut counts = [0; 3];
        for i in 0..4_000 {
            counts[weighted_index(&[1, 0, 3], key.draw(i)).unwrap()] += 1;
        }
        assert!((900..1_100).contains(&counts[0]) && counts[1] == 0, "{counts:?}");
        assert_eq!((weighted_index(&[0, 0], 5), weighted_index(&[], 5)), (None, None));
    }
}
