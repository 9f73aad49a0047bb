//! How much of an exploration is left: a guess from how its levels have grown.
//!
//! The sizes of the levels rise and fall like a bell: their logarithms bend down by about the same amount from one level to
//! the next. The guess continues this bend.

/// How many levels the guess looks back.
const BACK: usize = 6;

/// How many levels may still come, at most.
const AHEAD: u32 = 200;

/// About how many states the levels after these will have. `None` as long as they do not show an end.
#[must_use]
pub fn left(levels: &[u64]) -> Option<u64> {
    let recent = &levels[levels.len().saturating_sub(BACK)..];
    let logs: Vec<f64> = recent.iter().map(|states| (*states as f64).ln()).collect();
    let growth: Vec<f64> = logs.windows(2).map(|pair| pair[1] - pair[0]).collect();
    let (first, last) = (growth.first()?, growth.last()?);
    let bend = (last - first) / (growth.len() as f64 - 1.0);
    if growth.len() < BACK - 1 || bend > -0.01 {
        return None;
    }
    let (mut size, mut grows, mut all) = (*logs.last()?, *last, 0.0);
    for _ in 0..AHEAD {
        grows += bend;
        size += grows;
        if size < 0.0 {
            break;
        }
        all += size.exp();
    }
    Some(all as u64)
}
