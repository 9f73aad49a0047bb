//! Estimates how much of an exploration remains, from the growth of its levels.
//!
//! Level sizes follow a bell curve: the second difference of their logarithms is roughly constant
//! and negative. The estimate extrapolates this curvature.

/// The number of recent levels that the estimate is based on.
const WINDOW_LEVELS: usize = 6;

/// The maximum number of levels to extrapolate.
const MAX_FUTURE_LEVELS: u32 = 200;

/// Estimates the number of states in the levels after these. `None` until growth is slowing down.
#[must_use]
pub fn estimate_remaining_states(levels: &[u64]) -> Option<u64> {
    let recent = &levels[levels.len().saturating_sub(WINDOW_LEVELS)..];
    let log_sizes: Vec<f64> = recent.iter().map(|states| (*states as f64).ln()).collect();
    let growth: Vec<f64> = log_sizes.windows(2).map(|pair| pair[1] - pair[0]).collect();
    let (first, last) = (growth.first()?, growth.last()?);
    let curvature = (last - first) / (growth.len() as f64 - 1.0);
    if growth.len() < WINDOW_LEVELS - 1 || curvature > -0.01 {
        return None;
    }
    let (mut log_size, mut growth_rate, mut total) = (*log_sizes.last()?, *last, 0.0);
    for _ in 0..MAX_FUTURE_LEVELS {
        growth_rate += curvature;
        log_size += growth_rate;
        if log_size < 0.0 {
            break;
        }
        total += log_size.exp();
    }
    Some(total as u64)
}
