//! The lags and queues of a run over time, for its page.

use whitewater_check::types::Nanos;

/// When a series has this many samples, neighbours are merged.
const MAX_SAMPLES: usize = 1_024;

/// The highest values since the previous sample.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CapacitySample {
    /// The end of the sampled period.
    pub time: Nanos,
    /// For each node, how many entries it has still to apply; `None` if it is down or no member.
    pub lags: Vec<Option<u64>>,
    /// The queued bytes of each link, grouped by sender.
    pub queues: Vec<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct CapacitySeries {
    pub samples: Vec<CapacitySample>,
    added_count: u64,
    halving_count: u32,
}

impl CapacitySeries {
    pub(crate) fn add(&mut self, sample: CapacitySample) {
        let begins_period = self.added_count.is_multiple_of(1 << self.halving_count);
        self.added_count += 1;
        if let Some(last) = self.samples.last_mut().filter(|_| !begins_period) {
            *last = last.merged(&sample);
            return;
        }
        if self.samples.len() == MAX_SAMPLES {
            self.samples = self.samples.chunks(2).map(|pair| pair[0].merged(&pair[1])).collect();
            self.halving_count += 1;
        }
        self.samples.push(sample);
    }
}

impl CapacitySample {
    fn merged(&self, later: &Self) -> Self {
        Self {
            time: later.time,
            lags: self.lags.iter().zip(&later.lags).map(|(a, b)| *a.max(b)).collect(),
            queues: self.queues.iter().zip(&later.queues).map(|(a, b)| *a.max(b)).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_series_stays_even_and_keeps_its_peak() {
        let mut series = CapacitySeries::default();
        for time in 1..=8_000 {
            series.add(CapacitySample { time, lags: vec![None], queues: vec![u64::from(time == 77)] });
        }
        assert!(series.samples.iter().map(|sample| sample.time).eq((8..=8_000).step_by(8)));
        assert_eq!(series.samples.iter().position(|sample| sample.queues == [1]), Some(9));
    }
}
