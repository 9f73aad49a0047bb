//! Presets: the defaults that make the built-in Raft behave like a product. `docs/reference/deployments.md` gives the source of each.

use crate::model::clients::ClientRetries;
use crate::model::plan::Timing;
use schemars::JsonSchema;
use serde::Deserialize;
use whitewater_check::types::Nanos;

pub(super) const SECOND: Nanos = 1_000_000_000;

/// A product whose timing the built-in Raft can imitate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase", expecting = "\"etcd\" or \"consul\"")]
pub(crate) enum Preset {
    /// etcd with its default flags: an election timeout of 1s, and PreVote.
    Etcd,
    /// Consul with its default `raft_multiplier` of 5. For a multiplier of 1, set `election_timeout` to `"1s"`.
    Consul,
}

impl Preset {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::Consul => "consul",
        }
    }

    /// The defaults that apply to any system, written as overrides.
    pub(crate) fn settings(self) -> [&'static str; 3] {
        let election_timeout = match self {
            Self::Etcd => r#"election_timeout=["1s", "2s"]"#,
            Self::Consul => r#"election_timeout=["5s", "10s"]"#,
        };
        // Whatever its multiplier, a Consul leader contacts each follower at least every two `CommitTimeout`s.
        [election_timeout, "heartbeat=100ms", "network.in_order=true"]
    }

    /// Says what to change if the product cannot be configured with these timeouts.
    pub(crate) fn refusal(self, timing: &Timing) -> Option<&'static str> {
        let Timing { election_timeout_min: min, election_timeout_max: max, heartbeat, .. } = *timing;
        Some(match self {
            Self::Etcd if min < heartbeat.saturating_mul(5) => {
                "etcd refuses an election timeout of less than five heartbeats; lower `heartbeat` or raise `election_timeout`"
            }
            Self::Etcd if min > 50 * SECOND => {
                "etcd refuses an `election_timeout` of more than 50s; lower it"
            }
            Self::Consul if min % SECOND != 0 || min > 10 * SECOND => {
                "Consul's `election_timeout` is its `raft_multiplier` in seconds; use a whole number from 1s to 10s"
            }
            Self::Consul if heartbeat != SECOND / 10 => "Consul has no setting for `heartbeat`; remove it",
            _ if max != 2 * min => {
                "the product's max `election_timeout` is always twice the min; give only the min, such as \"1s\""
            }
            Self::Etcd | Self::Consul => return None,
        })
    }

    pub(crate) fn client_retries(self) -> ClientRetries {
        match self {
            Self::Etcd => ClientRetries::RoundRobin,
            Self::Consul => ClientRetries::NextNode,
        }
    }

    /// The options of the built-in Raft.
    pub(crate) fn options(self) -> impl Iterator<Item = (&'static str, u64)> {
        let shared = [
            "check_quorum",
            "read_index",
            "flow_control",
            "pipeline",
            "group_commit",
            "forward",
            "campaign_when_behind",
        ];
        let own: &[(&str, u64)] = match self {
            Self::Etcd => &[
                ("pre_vote", 1),
                ("blocking_sync", 1),
                ("backend_commit_ms", 100),
                ("tick_timer", 1),
                ("leader_lease", 100),
                ("periodic_quorum_check", 1),
                ("tick_advance", 1),
                ("read_loop", 1),
                ("scaled_request_timeout", 1),
                ("tcp_streams", 1),
            ],
            Self::Consul => &[
                ("sync_before_send", 1),
                ("fsyncs_per_write", 2),
                ("polled_timer", 1),
                ("sticky_leader", 1),
                ("leader_lease", 50),
                ("fail_fast", 1),
                // `RPCHoldTimeout / JitterFraction`
                ("leader_poll_ms", 7_000 / 16),
                ("transfer_on_stop", 0),
                ("replication_backoff", 1),
                ("tcp_pool", 1),
            ],
        };
        shared.into_iter().map(|name| (name, 1)).chain(own.iter().copied())
    }
}
