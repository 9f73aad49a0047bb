//! The progress line of a search.

use std::time::Duration;
use whitewater_campaign::explore::{ExploreResult, estimate_remaining_states};
use whitewater_report::format::format_number;

/// The estimated share of the search that is done, in thousandths. 0 if there is no estimate yet.
pub(super) fn permille(explored: &ExploreResult, max_depth: Option<usize>) -> u64 {
    let levels = &explored.levels;
    let bounded_estimate =
        max_depth.and_then(|max| extrapolate_states(levels, max.saturating_sub(explored.depth())));
    let Some(remaining) = estimate_remaining_states(levels).into_iter().chain(bounded_estimate).min() else {
        return 0;
    };
    let discovered: u64 = levels.iter().sum();
    let visited = discovered - levels.last().unwrap_or(&0) + explored.visited;
    visited * 1_000 / discovered.saturating_add(remaining).max(1)
}

/// Estimates the number of states in the next `count` levels from the growth of the last level.
fn extrapolate_states(levels: &[u64], count: usize) -> Option<u64> {
    let [previous, last] = levels.last_chunk()?.map(|states| states as f64);
    Some((1..=count).map(|depth| last * (last / previous).powi(depth as i32)).sum::<f64>() as u64)
}

/// The number of states, the estimate, the depth and the speed.
pub(super) fn status_line(explored: &ExploreResult, permille: u64, elapsed: Duration) -> String {
    let speed = u128::from(explored.states) * 1_000 / elapsed.as_millis().max(1);
    let estimate = match permille {
        0 => "no estimate yet".to_owned(),
        permille => format!("about {}% done", (permille / 10).max(1)),
    };
    let (states, depth) = (format_number(explored.states), explored.depth());
    format!("{states} states, {estimate}, depth {depth}, {} states/s", format_number(speed))
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_campaign::explore::EndReason;

    #[test]
    fn progress_estimate_respects_the_depth_limit() {
        let (levels, violations) = (vec![1, 2, 4, 8], Vec::new());
        let explored = ExploreResult {
            end: EndReason::Complete,
            states: 25,
            levels,
            visited: 5,
            steps: 0,
            repeats: false,
            violations,
        };
        assert_eq!(
            [None, Some(3), Some(4), Some(255)].map(|max| permille(&explored, max)),
            [0, 12_000 / 15, 12_000 / 31, 0]
        );
    }
}
