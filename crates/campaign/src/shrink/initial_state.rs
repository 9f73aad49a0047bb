//! Lets nodes start with less on their disks: the history of a cluster takes time to read, and to run.

use crate::shrink::Shrinker;
use std::iter;
use std::ops::Range;
use whitewater_check::types::Term;
use whitewater_scenario::plan::{Act, Plan, Stored};

/// Fractions of a log to try, in eighths.
const EIGHTHS: [usize; 5] = [0, 1, 2, 4, 6];

impl Shrinker<'_> {
    /// Leaves out as much as possible of what disks hold at the start.
    pub(super) fn begin_younger(&mut self) {
        while !self.now.plan.stored.is_empty() && !self.is_over() {
            let plan = self.now.plan.clone();
            if self.take(&mut younger(&plan), self.now.cost.saturating_add(1)).is_none() {
                return;
            }
        }
    }
}

/// Returns true if a run of Raft can leave these disks behind: whoever wrote an entry was elected, so a majority has seen its
/// term. A scenario with others is refused.
pub(super) fn is_possible(plan: &Plan) -> bool {
    let have_seen = |term: Term| {
        let those = plan.stored.iter().filter(|stored| stored.term >= term);
        those.fold(0, |nodes, stored| nodes | stored.nodes).count_ones()
    };
    let mut last = plan.stored.iter().filter_map(|stored| stored.log.last());
    last.all(|term| have_seen(*term) > u32::from(plan.nodes) / 2)
}

/// The plan with less on its disks: nothing at all first, then without one of the things that they hold, then with shorter
/// logs, and in earlier terms.
fn younger(plan: &Plan) -> impl Iterator<Item = Plan> {
    let count = plan.stored.len();
    let parts = (0..count).map(|place| place..place + 1);
    let without = |places: Range<usize>| {
        let mut stored = plan.stored.clone();
        stored.drain(places);
        Plan { stored, ..plan.clone() }
    };
    let fewer = iter::once(0..count).chain(parts.clone().filter(move |_| count > 1)).map(without);
    let lengths = parts.flat_map(|places| EIGHTHS.map(|eighths| (places.clone(), eighths)));
    let shorter = EIGHTHS.map(|eighths| (0..count, eighths)).into_iter().chain(lengths);
    let shorter = shorter.map(|(places, eighths)| with_shorter_logs(plan, places, eighths));
    let last = plan.stored.iter().map(|stored| stored.term).max().unwrap_or(0);
    let terms = [last, last / 2, last / 4, last / 8, 1].into_iter().filter(move |by| (1..last).contains(by));
    let earlier = terms.map(|by| in_earlier_terms(plan, by));
    fewer.chain(shorter.filter(|shorter| shorter.stored != plan.stored)).chain(earlier)
}

/// The plan with this many eighths of some logs.
fn with_shorter_logs(plan: &Plan, places: Range<usize>, eighths: usize) -> Plan {
    let mut plan = plan.clone();
    for Stored { log, .. } in &mut plan.stored[places] {
        log.truncate(log.len() * eighths / 8);
    }
    plan
}

/// The plan with every term lower by `by`, but not below 1.
fn in_earlier_terms(plan: &Plan, by: Term) -> Plan {
    let lower = |term: &mut Term| *term = term.saturating_sub(by).max(1);
    let mut plan = plan.clone();
    for Stored { term, log, .. } in &mut plan.stored {
        log.iter_mut().chain([term]).for_each(lower);
    }
    for act in &mut plan.timeline {
        if let Act::Intercept(pick, _) = &mut act.act {
            pick.term.iter_mut().for_each(lower);
        }
    }
    plan
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::scenario::Scenario;

    #[test]
    fn nothing_is_tried_first_and_everything_that_is_tried_is_less() {
        let text = r#"{
            "version": 1, "name": "old", "about": "Terms 3 and 9.", "nodes": 3, "run_for": "1s",
            "start": [{ "node": ["n1", "n3"], "term": 9, "log": [3, 9] }, { "node": "n2", "term": 3, "entries": 80 }]
        }"#;
        let plan = Scenario::parse("old.json", text).unwrap_or_else(|wrong| panic!("{}", wrong[0])).plan(1);
        let sizes = |plan: &Plan| {
            plan.stored.iter().map(|stored| (stored.term, stored.log.len())).collect::<Vec<_>>()
        };
        let all: Vec<_> = younger(&plan).map(|younger| sizes(&younger)).collect();
        assert_eq!(all[..4], [vec![], vec![(3, 80)], vec![(9, 2)], vec![(9, 0), (3, 0)]]);
        assert!(all.contains(&vec![(9, 2), (3, 10)]) && !all.contains(&sizes(&plan)), "{all:?}");
        let possible: Vec<_> = younger(&plan).filter(is_possible).map(|younger| sizes(&younger)).collect();
        assert_eq!(
            possible[..3],
            [vec![], vec![(9, 2)], vec![(9, 0), (3, 0)]],
            "n2 alone can't have been a leader"
        );
        assert_eq!(in_earlier_terms(&plan, 4).stored[0].log, [1, 5]);
        assert_eq!(all[all.len() - 1], [(8, 2), (2, 80)]);
    }
}
