//! Shrinks the initial disk contents of the nodes, which take time both to read and to simulate.

use crate::shrink::Shrinker;
use std::iter;
use std::ops::Range;
use whitewater_check::types::Term;
use whitewater_scenario::plan::{Action, InitialState, Plan};

/// Fractions of a log to try, in eighths.
const LOG_EIGHTHS: [usize; 5] = [0, 1, 2, 4, 6];

impl Shrinker<'_> {
    /// Removes as much of the initial disk contents as possible.
    pub(super) fn shrink_initial_state(&mut self) {
        while !self.current.plan.stored.is_empty() && !self.is_exhausted() {
            let plan = self.current.plan.clone();
            // A smaller state may have the same cost, which grows only logarithmically with logs and terms.
            if self
                .accept_first(&mut smaller_initial_states(&plan), self.current.cost.saturating_add(1))
                .is_none()
            {
                return;
            }
        }
    }
}

/// Returns true if a Raft execution could produce these initial disks. Each entry was written by an
/// elected leader, so a majority must have reached its term. Other scenarios are rejected.
pub(super) fn is_reachable_state(plan: &Plan) -> bool {
    let nodes_at_term = |term: Term| {
        let groups = plan.stored.iter().filter(|stored| stored.term >= term);
        groups.fold(0, |nodes, stored| nodes | stored.nodes).count_ones()
    };
    let mut last_terms = plan.stored.iter().filter_map(|stored| stored.log.last());
    last_terms.all(|term| nodes_at_term(*term) > u32::from(plan.nodes) / 2)
}

/// Candidates with smaller initial disks, in this order: all empty, one initial state removed,
/// shorter logs, lower terms.
fn smaller_initial_states(plan: &Plan) -> impl Iterator<Item = Plan> {
    let count = plan.stored.len();
    let singles = (0..count).map(|index| index..index + 1);
    let without = |range: Range<usize>| {
        let mut stored = plan.stored.clone();
        stored.drain(range);
        Plan { stored, ..plan.clone() }
    };
    // With a single initial state, removing it is the same as removing all.
    let fewer = iter::once(0..count).chain(singles.clone().filter(move |_| count > 1)).map(without);
    let per_state = singles.flat_map(|range| LOG_EIGHTHS.map(|eighths| (range.clone(), eighths)));
    let shorter = LOG_EIGHTHS.map(|eighths| (0..count, eighths)).into_iter().chain(per_state);
    let shorter = shorter.map(|(range, eighths)| with_shorter_logs(plan, range, eighths));
    let max_term = plan.stored.iter().map(|stored| stored.term).max().unwrap_or(0);
    let offsets = [max_term, max_term / 2, max_term / 4, max_term / 8, 1]
        .into_iter()
        .filter(move |offset| (1..max_term).contains(offset));
    let lower_terms = offsets.map(|offset| with_lower_terms(plan, offset));
    // Skip unchanged plans: equal costs are accepted, so the caller would loop on them.
    fewer.chain(shorter.filter(|shorter| shorter.stored != plan.stored)).chain(lower_terms)
}

/// The plan with the logs of the given initial states truncated to `eighths`/8 of their length.
fn with_shorter_logs(plan: &Plan, range: Range<usize>, eighths: usize) -> Plan {
    let mut plan = plan.clone();
    for InitialState { log, .. } in &mut plan.stored[range] {
        log.truncate(log.len() * eighths / 8);
    }
    plan
}

/// The plan with every term lowered by a fixed offset, but not below 1.
fn with_lower_terms(plan: &Plan, offset: Term) -> Plan {
    let lower = |term: &mut Term| *term = term.saturating_sub(offset).max(1);
    let mut plan = plan.clone();
    for InitialState { term, log, .. } in &mut plan.stored {
        log.iter_mut().chain([term]).for_each(lower);
    }
    // Message selectors that name a term must follow, or they would match other messages.
    for entry in &mut plan.timeline {
        if let Action::Intercept(selector, _) = &mut entry.act {
            selector.term.iter_mut().for_each(lower);
        }
    }
    plan
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::scenario::Scenario;

    #[test]
    fn initial_state_candidates_start_empty_and_are_all_smaller() {
        let text = r#"{
            "version": 1, "name": "old", "about": "Terms 3 and 9.", "nodes": 3, "run_for": "1s",
            "start": [{ "node": ["n1", "n3"], "term": 9, "log": [3, 9] }, { "node": "n2", "term": 3, "entries": 80 }]
        }"#;
        let plan = Scenario::parse("old.json", text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1);
        let sizes = |plan: &Plan| {
            plan.stored.iter().map(|stored| (stored.term, stored.log.len())).collect::<Vec<_>>()
        };
        let candidates: Vec<_> = smaller_initial_states(&plan).map(|candidate| sizes(&candidate)).collect();
        assert_eq!(candidates[..4], [vec![], vec![(3, 80)], vec![(9, 2)], vec![(9, 0), (3, 0)]]);
        assert!(
            candidates.contains(&vec![(9, 2), (3, 10)]) && !candidates.contains(&sizes(&plan)),
            "{candidates:?}"
        );
        let reachable: Vec<_> = smaller_initial_states(&plan)
            .filter(is_reachable_state)
            .map(|candidate| sizes(&candidate))
            .collect();
        assert_eq!(
            reachable[..3],
            [vec![], vec![(9, 2)], vec![(9, 0), (3, 0)]],
            "n2 alone can't have been a leader"
        );
        assert_eq!(with_lower_terms(&plan, 4).stored[0].log, [1, 5]);
        assert_eq!(candidates[candidates.len() - 1], [(8, 2), (2, 80)]);
    }
}
