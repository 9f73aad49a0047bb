//! Formats durations, clock rates and node sets for reports.

use crate::releases::Release;
use whitewater_check::types::{Nanos, NodeId};

/// Formats a virtual duration: in seconds to three decimals, or in a unit in which a shorter one is not 0.
#[must_use]
pub fn format_duration(nanos: Nanos) -> String {
    match nanos {
        1_000_000_000.. => format!("{}.{:03}s", nanos / 1_000_000_000, nanos / 1_000_000 % 1_000),
        1_000..100_000 => format!("{}us", nanos / 1_000),
        _ => format!("{}.{:01}ms", nanos / 1_000_000, nanos / 100_000 % 10),
    }
}

/// Formats a clock rate that is given in parts per million.
#[must_use]
pub fn format_rate(ppm: u32) -> String {
    let text = format!("{}.{:06}", ppm / 1_000_000, ppm % 1_000_000);
    format!("{}x speed", text.trim_end_matches('0').trim_end_matches('.'))
}

/// The names of the nodes in a bitmask, separated by spaces.
#[must_use]
pub fn node_names(node_mask: u64) -> String {
    let names: Vec<String> = nodes_in_mask(node_mask).map(|node| node.to_string()).collect();
    names.join(" ")
}

/// Like [`node_names`], but a long list has ranges: `n1-n16 n20`.
#[must_use]
pub fn node_ranges(node_mask: u64) -> String {
    const MAX_NAMES: usize = 7;
    let nodes = Vec::from_iter(nodes_in_mask(node_mask));
    if nodes.len() <= MAX_NAMES {
        return node_names(node_mask);
    }
    let ranges = nodes.chunk_by(|node, next| node.0 + 1 == next.0).map(|range| match range {
        [first, .., last] => format!("{first}-{last}"),
        _ => range[0].to_string(),
    });
    Vec::from_iter(ranges).join(" ")
}

/// Iterates over the nodes in a bitmask.
#[inline]
pub fn nodes_in_mask(node_mask: u64) -> impl Iterator<Item = NodeId> {
    let mut remaining = node_mask & ((1 << NodeId::MAX) - 1);
    std::iter::from_fn(move || {
        let node = (remaining != 0).then(|| NodeId(remaining.trailing_zeros() as u8))?;
        remaining &= !node.bit();
        Some(node)
    })
}

/// Such as ` on the old release`, to follow a verb. Empty for a run with one release.
#[must_use]
pub fn on_release(release: Option<Release>) -> String {
    release.map_or_else(String::new, |release| format!(" on the {} release", release.name()))
}

#[cfg(test)]
mod tests {
    use super::{format_duration, node_ranges};

    #[test]
    fn only_long_lists_of_nodes_have_ranges() {
        assert_eq!([0b111, 0b1101_0111_1111].map(node_ranges), ["n1 n2 n3", "n1-n7 n9 n11-n12"]);
    }

    #[test]
    fn durations_below_one_second_are_formatted_in_milliseconds() {
        let formatted_durations =
            [0, 40_000, 1_500_000, 999_999_999, 1_000_000_000, 61_234_567_890].map(format_duration);
        assert_eq!(formatted_durations, ["0.0ms", "40us", "1.5ms", "999.9ms", "1.000s", "61.234s"]);
    }
}
