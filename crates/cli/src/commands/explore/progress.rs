//! The progress line of the exhaustive state-space search (`explore`).

use std::time::Duration;
use whitewater_campaign::explore::{ExploreResult, estimate_remaining_states};
use whitewater_report::format::format_number;

/// The estimated share of the search that is done, in thousandths. 0 if there is no estimate yet.
pub(super) fn estimate_done_permille(search_result: &ExploreResult, max_depth: Option<usize>) -> u64 {
    let states_per_depth = &search_result.levels;
    let depth_limited_estimate = max_depth.and_then(|max_depth| {
        extrapolate_states(states_per_depth, max_depth.saturating_sub(search_result.depth()))
    });
    let Some(remaining_states) =
        estimate_remaining_states(states_per_depth).into_iter().chain(depth_limited_estimate).min()
    else {
        return 0;
    };
    let discovered_states: u64 = states_per_depth.iter().sum();
    let visited_states = discovered_states - states_per_depth.last().unwrap_or(&0) + search_result.visited;
    visited_states * 1_000 / discovered_states.saturating_add(remaining_states).max(1)
}

/// Estimates the number of states in the next `level_count` levels of the breadth-first search, from the
/// growth between the last two levels.
fn extrapolate_states(states_per_depth: &[u64], level_count: usize) -> Option<u64> {
    let [previous_level, last_level] = states_per_depth.last_chunk()?.map(|states| states as f64);
    Some(
        (1..=level_count)
            .map(|depth| last_level * (last_level / previous_level).powi(depth as i32))
            .sum::<f64>() as u64,
    )
}

/// Formats the progress line: states found, estimated percentage done, search depth and states per
/// second.
pub(super) fn status_line(search_result: &ExploreResult, done_permille: u64, elapsed: Duration) -> String {
    let states_per_second = u128::from(search_result.states) * 1_000 / elapsed.as_millis().max(1);
    let estimate = match done_permille {
        0 => "no estimate yet".to_owned(),
        done_permille => format!("about {}% done", (done_permille / 10).max(1)),
    };
    let (states, depth) = (format_number(search_result.states), search_result.depth());
    format!("{states} states, {estimate}, depth {depth}, {} states/s", format_number(states_per_second))
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_campaign::explore::EndReason;

    #[test]
    fn search_progress_estimate_respects_the_depth_limit() {
        let (states_per_depth, violations) = (vec![1, 2, 4, 8], Vec::new());
        let search_result = ExploreResult {
            end: EndReason::Complete,
            states: 25,
            levels: states_per_depth,
            visited: 5,
            steps: 0,
            repeats: false,
            violations,
        };
        assert_eq!(
            [None, Some(3), Some(4), Some(255)]
                .map(|max_depth| estimate_done_permille(&search_result, max_depth)),
            [0, 12_000 / 15, 12_000 / 31, 0]
        );
    }
}
