//! How a plan's clients behave.

use schemars::JsonSchema;
use serde::Deserialize;
use whitewater_check::types::Nanos;

/// Above the latency of most healthy clusters, and no longer than an outage that ends with an election usually is.
pub const DEFAULT_OUTAGE_THRESHOLD: Nanos = 150_000_000;

/// How long a client waits for a response, unless the scenario says otherwise.
pub const DEFAULT_CLIENT_TIMEOUT: Nanos = 500_000_000;

/// How clients look for the leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Deserialize, JsonSchema)]
#[serde(
    rename_all = "snake_case",
    expecting = "\"backoff\", \"next_node\", \"round_robin\" or \"on_timeout\""
)]
pub enum ClientRetries {
    /// Follow a hint, or else try another node after a short backoff, and avoid nodes that do not respond.
    #[default]
    Backoff,
    /// Stay with a node until it refuses or times out, and then try the next one. Ignore hints, and a late answer
    /// from a node that the client has left. For systems whose followers forward requests.
    NextNode,
    /// Like `next_node`, but send every attempt to the next node whose process has not exited, even after a success.
    /// etcd's client does this with its endpoints.
    RoundRobin,
    /// Follow three hints, and otherwise wait for the timeout and try the next node. Such a client can miss
    /// a working leader, so its measures can show outages that another client would not see.
    OnTimeout,
}

impl ClientRetries {
    /// Returns true if a client tries the nodes in a fixed order, and cancels each attempt when it makes the next.
    #[must_use]
    #[inline]
    pub fn takes_nodes_in_turn(self) -> bool {
        matches!(self, Self::NextNode | Self::RoundRobin)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Backoff => "backoff",
            Self::NextNode => "next_node",
            Self::RoundRobin => "round_robin",
            Self::OnTimeout => "on_timeout",
        }
    }
}
