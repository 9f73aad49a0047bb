//! The Markdown page that compares the simulated figure 16 with the published one.
//!
//! This module only formats the results, and does not depend on how they were measured.

use whitewater_report::figure::{FigureCurve, distribution_table, median_mean_table};

/// The simulated and published results that the Markdown page compares.
pub(crate) struct ComparisonPage<'a> {
    /// The curves of figure 16, one per election timeout range, in the paper's order.
    pub(crate) lines: &'a [FigureCurve<'a>],
    /// The results for election timeout ranges with little randomness, one row per disk latency
    /// setting. The first row is the baseline.
    pub(crate) narrow_range_rows: Vec<ConfigurationRow<'a>>,
    /// The other timeout ranges under different configurations. The first row is the baseline.
    pub(crate) wide_range_rows: Vec<ConfigurationRow<'a>>,
}

/// A table row: the curves of figure 16, measured with one network, disk and cluster size.
pub(crate) struct ConfigurationRow<'a> {
    /// A description of the network, disk or cluster size, such as "broadcast time halved".
    pub(crate) name: &'static str,
    pub(crate) lines: Vec<FigureCurve<'a>>,
}

impl ConfigurationRow<'_> {
    /// The plot legend for each curve: the election timeout range and the disk write latency.
    pub(crate) fn legend_labels(&self) -> Vec<String> {
        let write_latency = self.name.trim_start_matches("writes of ").split(',').next().unwrap_or_default();
        self.lines.iter().map(|line| format!("{}, {write_latency}", line.published.line)).collect()
    }
}

const INTRO_TEXT: &str = "# Figure 16 of the extended Raft paper, simulated

Section 9.3 of the extended paper measures how long a five-node cluster takes to detect and replace a
crashed leader, for ten election timeout ranges. This page repeats the experiment in the simulator, with
1,000 trials per range (100 for 150-150 ms) and seeds starting at 1.

`make paper` regenerates the page deterministically from `scenarios/paper/figure-16-*.json`. `published.csv`
has the paper's values, and `figure-16.csv` has every simulated value.

![Cumulative distribution of time without a leader, by timeout randomness](figure-16-randomness.svg)

![Cumulative distribution of time without a leader, by timeout length](figure-16-scale.svg)

Curves are simulated, and dots mark their medians. Rings mark the published min, p10, median (larger ring),
p90, p99 and max.

";

const SETUP_AND_MODEL_TEXT: &str = "
## Setup

As in the paper, there are five nodes, and the leader broadcasts heartbeats at half the minimum election
timeout. It crashes at a uniformly random time between two heartbeats. Two of the four survivors cannot win,
because their logs are shorter; followers' replies to the leader are dropped to keep the logs different.
Time is measured from the crash until every survivor has received the new leader's first heartbeat.

## Network and disk model

The paper gives only a broadcast time of roughly 15 ms. Section 5.6 defines this as the time to send an RPC
to every node and receive the replies, which is dominated by a write to stable storage. The simulation uses
one model for all ranges: each message takes 0.1 to 0.5 ms and each durable write 1 to 7 ms, uniformly
distributed. A candidate's broadcast consists of its own write, the request, the voter's write and the
reply. That takes at most 15 ms (7 + 0.5 + 7 + 0.5), and 10.4 ms on average until the last of four replies.

Treating 15 ms as the maximum instead of the mean is the only choice fitted to the published figure.
Replacing a leader takes at least half the minimum election timeout, plus an election and a heartbeat. The
published minimums exceed that half by only 12 ms for 150-151 and 10 ms for 12-24, so an election must be
able to finish within that time. The last table also shows a mean of 15 ms, which changes the ranges from
150-200 to 100-200 by 10% or less, and 12-24 by about 40%.

Nothing was fitted per range. This is visible for 12-24, where an election takes most of a timeout: the
simulated p90 is 25% above the published one.

";

const NARROW_RANGES_INTRO: &str = "
## Sensitivity of the narrow ranges

With little or no randomness in the timeouts, only differences in disk and network latency resolve a split
vote. A simulated node starts its election timer when its write completes, so variable write latency acts
like a few milliseconds of timeout randomness. At the same mean of 4 ms, less variation means longer
elections:

";

const NARROW_RANGES_CONCLUSION: &str = "
![The three narrow ranges with three write latency distributions](figure-16-narrow.svg)

The published median of 41 s for 150-150 requires write latencies within half a millisecond of each other,
while 1.2 s for 150-151 requires a spread of several milliseconds. No row matches both. These results depend
on details that the paper does not give: scheduling, queueing, and whether the timer starts before or after
the write. The simulation therefore does not claim to reproduce these three ranges.

";

const WIDE_RANGES_TEXT: &str = "## Sensitivity of the other ranges

These results depend mainly on the election timeouts. Broadcast time matters when it approaches the width of
the timeout range. In the nine-node cluster, four nodes start with empty logs, and four of the eight
survivors can win. The paper reports that its results for nine nodes are similar to those for five.

";

impl ComparisonPage<'_> {
    pub(crate) fn to_markdown(&self) -> String {
        let summary_table = |rows: &[ConfigurationRow<'_>]| {
            let rows: Vec<_> = rows.iter().map(|row| (row.name, row.lines.clone())).collect();
            median_mean_table(&rows)
        };
        [
            INTRO_TEXT,
            &summary_table(&self.wide_range_rows[..1]),
            "\nPercentages are differences from the published values. The full distributions, in ms:\n\n",
            &distribution_table(self.lines),
            SETUP_AND_MODEL_TEXT.trim_end(),
            "\n",
            NARROW_RANGES_INTRO,
            &summary_table(&self.narrow_range_rows),
            NARROW_RANGES_CONCLUSION,
            WIDE_RANGES_TEXT,
            &summary_table(&self.wide_range_rows),
        ]
        .concat()
    }
}
