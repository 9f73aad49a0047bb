//! Estimates how many states a breadth-first search has yet to visit, from the number of states at
//! each depth (level) so far.
//!
//! Level sizes follow a bell curve: the second difference of their logarithms is roughly constant
//! and negative. The estimate extrapolates this curvature.

/// The number of most recent breadth-first search levels used to estimate the remaining states.
const RECENT_LEVELS_USED: usize = 6;

/// The maximum number of future breadth-first search levels whose sizes are estimated.
const MAX_EXTRAPOLATED_LEVELS: u32 = 200;

/// Estimates the total number of states at all deeper levels, given the number of states at each
/// level so far. Returns `None` if there are too few levels or their growth is not yet slowing down.
#[must_use]
pub fn estimate_remaining_states(level_sizes: &[u64]) -> Option<u64> {
    let recent_sizes = &level_sizes[level_sizes.len().saturating_sub(RECENT_LEVELS_USED)..];
    let ln_level_sizes: Vec<f64> =
        recent_sizes.iter().map(|state_count| (*state_count as f64).ln()).collect();
    let growth_rates: Vec<f64> = ln_level_sizes.windows(2).map(|pair| pair[1] - pair[0]).collect();
    let (first_rate, last_rate) = (growth_rates.first()?, growth_rates.last()?);
    let growth_rate_change = (last_rate - first_rate) / (growth_rates.len() as f64 - 1.0);
    if growth_rates.len() < RECENT_LEVELS_USED - 1 || growth_rate_change > -0.01 {
        return None;
    }
    let (mut ln_level_size, mut growth_rate, mut remaining_states) =
        (*ln_level_sizes.last()?, *last_rate, 0.0);
    for _ in 0..MAX_EXTRAPOLATED_LEVELS {
        growth_rate += growth_rate_change;
        ln_level_size += growth_rate;
        if ln_level_size < 0.0 {
            break;
        }
        remaining_states += ln_level_size.exp();
    }
    Some(remaining_states as u64)
}
