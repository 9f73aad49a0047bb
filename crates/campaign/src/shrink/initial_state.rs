//! Shrinks the initial disk contents of the nodes. Long initial logs make a failing run harder to read
//! and slower to simulate.

use crate::shrink::Shrinker;
use std::iter;
use std::ops::Range;
use whitewater_check::types::Term;
use whitewater_scenario::plan::{Action, InitialState, Plan};

/// The fractions of an initial log, in eighths, that the shrinker tries to keep.
const KEPT_LOG_EIGHTHS: [usize; 5] = [0, 1, 2, 4, 6];

impl Shrinker<'_> {
    /// Removes as much of the initial disk contents as possible.
    pub(super) fn shrink_initial_state(&mut self) {
        while !self.current.plan.stored.is_empty() && !self.is_out_of_work() {
            let plan = self.current.plan.clone();
            // Also accept a plan of equal cost (the size that the shrinker minimizes). The cost grows
            // only logarithmically with log length and term, so a smaller initial state may cost the
            // same.
            if self
                .accept_first_cheaper(&mut smaller_initial_states(&plan), self.current.cost.saturating_add(1))
                .is_none()
            {
                return;
            }
        }
    }
}

/// Returns true if the initial disk contents pass a check that every Raft execution satisfies: each log
/// entry was written by an elected leader, so a majority of the nodes must have reached the entry's term.
pub(super) fn has_reachable_initial_state(plan: &Plan) -> bool {
    let count_nodes_reaching_term = |term: Term| {
        let initial_states = plan.stored.iter().filter(|initial_state| initial_state.term >= term);
        initial_states.fold(0, |node_mask, initial_state| node_mask | initial_state.nodes).count_ones()
    };
    let mut last_log_terms = plan.stored.iter().filter_map(|initial_state| initial_state.log.last());
    last_log_terms.all(|term| count_nodes_reaching_term(*term) > u32::from(plan.nodes) / 2)
}

/// Candidates with smaller initial disks, in this order: all empty, one initial state removed,
/// shorter logs, lower terms.
fn smaller_initial_states(plan: &Plan) -> impl Iterator<Item = Plan> {
    let state_count = plan.stored.len();
    let one_disk_ranges = (0..state_count).map(|index| index..index + 1);
    let without_disks = |state_range: Range<usize>| {
        let mut remaining_states = plan.stored.clone();
        remaining_states.drain(state_range);
        Plan { stored: remaining_states, ..plan.clone() }
    };
    // If the plan lists only one initial disk, removing that disk is the same as removing all.
    let plans_with_fewer_disks = iter::once(0..state_count)
        .chain(one_disk_ranges.clone().filter(move |_| state_count > 1))
        .map(without_disks);
    let single_log_truncations = one_disk_ranges
        .flat_map(|state_range| KEPT_LOG_EIGHTHS.map(|kept_eighths| (state_range.clone(), kept_eighths)));
    let truncations = KEPT_LOG_EIGHTHS
        .map(|kept_eighths| (0..state_count, kept_eighths))
        .into_iter()
        .chain(single_log_truncations);
    let truncated_plans =
        truncations.map(|(state_range, kept_eighths)| with_shorter_logs(plan, state_range, kept_eighths));
    let max_term = plan.stored.iter().map(|initial_state| initial_state.term).max().unwrap_or(0);
    let term_decrements = [max_term, max_term / 2, max_term / 4, max_term / 8, 1]
        .into_iter()
        .filter(move |term_decrement| (1..max_term).contains(term_decrement));
    let lower_term_plans = term_decrements.map(|term_decrement| with_lower_terms(plan, term_decrement));
    // Skip truncations that change nothing. The caller accepts plans of equal cost, so it would accept
    // an unchanged plan forever.
    plans_with_fewer_disks
        .chain(truncated_plans.filter(|truncated_plan| truncated_plan.stored != plan.stored))
        .chain(lower_term_plans)
}

/// The plan with the logs of the given initial states truncated to `kept_eighths`/8 of their length.
fn with_shorter_logs(plan: &Plan, state_range: Range<usize>, kept_eighths: usize) -> Plan {
    let mut plan = plan.clone();
    for InitialState { log, .. } in &mut plan.stored[state_range] {
        log.truncate(log.len() * kept_eighths / 8);
    }
    plan
}

/// The plan with every term lowered by a fixed offset, but not below 1.
fn with_lower_terms(plan: &Plan, term_decrement: Term) -> Plan {
    let lower_term = |term: &mut Term| *term = term.saturating_sub(term_decrement).max(1);
    let mut plan = plan.clone();
    for InitialState { term, log, .. } in &mut plan.stored {
        log.iter_mut().chain([term]).for_each(lower_term);
    }
    // Lower the terms in message filters by the same offset, so that they still match the same messages.
    for timeline_entry in &mut plan.timeline {
        if let Action::Intercept(message_filter, _) = &mut timeline_entry.action {
            message_filter.term.iter_mut().for_each(lower_term);
        }
    }
    plan
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::scenario::Scenario;

    #[test]
    fn shrinker_tries_empty_initial_disks_then_shorter_logs_and_lower_terms() {
        let text = r#"{
            "version": 1, "name": "old", "about": "Terms 3 and 9.", "nodes": 3, "run_for": "1s",
            "start": [{ "node": ["n1", "n3"], "term": 9, "log": [3, 9] }, { "node": "n2", "term": 3, "entries": 80 }]
        }"#;
        let plan = Scenario::parse("old.json", text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1);
        let terms_and_log_lengths = |plan: &Plan| {
            plan.stored
                .iter()
                .map(|initial_state| (initial_state.term, initial_state.log.len()))
                .collect::<Vec<_>>()
        };
        let candidates: Vec<_> =
            smaller_initial_states(&plan).map(|candidate| terms_and_log_lengths(&candidate)).collect();
        assert_eq!(candidates[..4], [vec![], vec![(3, 80)], vec![(9, 2)], vec![(9, 0), (3, 0)]]);
        assert!(
            candidates.contains(&vec![(9, 2), (3, 10)])
                && !candidates.contains(&terms_and_log_lengths(&plan)),
            "{candidates:?}"
        );
        let reachable_candidates: Vec<_> = smaller_initial_states(&plan)
            .filter(has_reachable_initial_state)
            .map(|candidate| terms_and_log_lengths(&candidate))
            .collect();
        assert_eq!(
            reachable_candidates[..3],
            [vec![], vec![(9, 2)], vec![(9, 0), (3, 0)]],
            "n2 alone can't have been a leader"
        );
        assert_eq!(with_lower_terms(&plan, 4).stored[0].log, [1, 5]);
        assert_eq!(candidates[candidates.len() - 1], [(8, 2), (2, 80)]);
    }
}
