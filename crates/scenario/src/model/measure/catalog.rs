//! Every measure that a scenario can request.

use crate::bytes::format_bytes;
use crate::text::format_duration;
use std::fmt;

/// Declares the measures, each with its name in scenario files, its [`Quantity`], its [`Group`] and its definition for users.
macro_rules! declare_measures {
    ($($measure:ident = $name:literal, $quantity:ident, $group:ident, $description:literal;)*) => {
        /// A metric that a scenario can record.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Measure {
            $(#[doc = $description] $measure,)*
        }

        impl Measure {
            /// All measures, in the order in which reports list them.
            pub const ALL: [Self; [$($name,)*].len()] = [$(Self::$measure,)*];

            /// The name in scenario files.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$measure => $name,)*
                }
            }

            /// A short definition.
            #[must_use]
            pub fn description(self) -> &'static str {
                match self {
                    $(Self::$measure => $description,)*
                }
            }

            /// What the values are.
            #[must_use]
            pub fn quantity(self) -> Quantity {
                match self {
                    $(Self::$measure => Quantity::$quantity,)*
                }
            }

            /// How it is sampled and bounded.
            #[must_use]
            pub fn group(self) -> Group {
                match self {
                    $(Self::$measure => Group::$group,)*
                }
            }
        }
    };
}

declare_measures! {
    Downtime = "downtime", Time, PerRun,
        "The sum of the outages longer than `outage_threshold`; one value per run.";
    LongestOutage = "longest_outage", Time, PerRun,
        "The longest period in which a client waited and no write was acknowledged; one value per run.";
    LeaderChanges = "leader_changes", Count, PerRun,
        "The number of elections won after the first, by any node; one value per run.";
    Terms = "terms", Count, PerRun,
        "The number of times that the highest term of any node rose, with or without a winner; one value per run.";
    UnansweredRequests = "unanswered_requests", Count, PerRun,
        "The number of requests without a result within their client's `timeout`; one value per run.";
    MessagesPerRequest = "messages_per_request", Ratio, PerRun,
        "All messages sent between nodes, divided by the clients' requests; one value per run.";
    FailedTransfers = "failed_transfers", Count, PerRun,
        "The number of leadership transfers that did not elect their target; one value per run.";
    ElectionTime = "election_time", Time, Samples,
        "Time from the first candidacy in a cluster without a working leader until one is elected.";
    FailoverTime = "failover_time", Time, Samples,
        "Time from the loss of a leader until any node hears from the next one.";
    ReplacementTime = "replacement_time", Time, Samples,
        "Time from a leader crash until all running members have heard from the same new leader.";
    CommitLatency = "commit_latency", Time, Samples,
        "Time from a client request to its response, including retries.";
    Unavailability = "unavailability", Time, Samples,
        "The length of each outage that is longer than `outage_threshold`.";
    Throughput = "throughput", PerSecond, Samples,
        "Answered requests per second after the start-up, rounded down; one value per run.";
    TransferTime = "transfer_time", Time, Samples,
        "Time from the request for a leadership transfer until it elects its target.";
    ChangeTime = "change_time", Time, Samples,
        "Time from the request for a membership change until its final configuration is committed, including the waits before retries.";
    ApplyLag = "apply_lag", Time, Samples,
        "Time from when an entry is first applied until another member applies it; one value per entry and member. Only the time in which that member runs counts.";
    CatchUpTime = "catch_up_time", Time, Capacity,
        "Periods in which a running member is more than a max election timeout behind. Needs `capacity`.";
    LinkBytes = "link_bytes", Size, Capacity,
        "Bytes sent on each direction of each link, including those that still wait for it. Needs `capacity`.";
    LinkQueue = "link_queue", Size, Capacity,
        "The most bytes queued on each direction of each link. Needs `capacity`.";
}

/// The measures that are sampled and bounded alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Group {
    /// A run has one value, and a bound is by default on the worst run.
    PerRun,
    /// The samples of all runs are pooled, and a bound is by default on their median.
    Samples,
    /// It needs `capacity`, and each run must meet a bound by itself.
    Capacity,
}

/// What a measure's values are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantity {
    /// Nanoseconds.
    Time,
    /// A rate per second.
    PerSecond,
    /// Bytes.
    Size,
    /// A number of events.
    Count,
    /// A quotient of two counts, in units of 1 / [`Quantity::RATIO_SCALE`].
    Ratio,
}

impl Quantity {
    /// The value that stands for a ratio of 1.
    pub const RATIO_SCALE: u64 = 1_000;
}

impl Measure {
    /// The measure with this name in scenario files.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|measure| measure.name() == name)
    }

    /// Returns true if a scenario without `capacity` cannot record it.
    #[must_use]
    pub fn needs_capacity(self) -> bool {
        self.group() == Group::Capacity
    }

    /// Formats a value with its unit.
    #[must_use]
    pub fn format_value(self, value: u64) -> String {
        match self.quantity() {
            Quantity::Time => format_duration(value),
            Quantity::PerSecond => format!("{value}/s"),
            Quantity::Size => format_bytes(value),
            Quantity::Count => value.to_string(),
            Quantity::Ratio => (value as f64 / Quantity::RATIO_SCALE as f64).to_string(),
        }
    }
}

impl fmt::Display for Measure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name().replace('_', " "))
    }
}
