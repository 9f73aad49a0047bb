//! The options whose meaning is the same in every system that accepts them, and that the checks therefore rely on.

use whitewater_check::types::NodeId;
use whitewater_scenario::DISRUPTION_OPTION;
use whitewater_scenario::per_node::split_node_prefix;
use whitewater_scenario::plan::SystemConfig;

/// A system declares one of these by accepting it in `System::configure`, or by listing it in `hello`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StandardOption {
    /// A leader without a quorum steps down.
    CheckQuorum,
    /// The user accepts that removed nodes disrupt a cluster without CheckQuorum.
    AllowDisruption,
    /// Reads are served without a log entry.
    ReadIndex,
    /// Reads are served under a lease.
    LeaseReads,
    /// The leader resends its log to a follower that has lost acknowledged entries.
    RecoverWiped,
    /// The number of chunks in which a snapshot is sent.
    SnapshotChunks,
    /// The most entries in one message.
    EntriesPerAppend,
    /// The most entries in flight to one follower.
    MaxInFlight,
    /// A node asks whether it could win before it starts an election.
    PreVote,
}

impl StandardOption {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::CheckQuorum => "check_quorum",
            Self::AllowDisruption => DISRUPTION_OPTION,
            Self::ReadIndex => "read_index",
            Self::LeaseReads => "lease_reads",
            Self::RecoverWiped => "recover_wiped",
            Self::SnapshotChunks => "snapshot_pieces",
            Self::EntriesPerAppend => "entries_per_append",
            Self::MaxInFlight => "max_in_flight",
            Self::PreVote => "pre_vote",
        }
    }

    /// Returns true if the option has a value other than 0 on `node`.
    #[must_use]
    pub fn is_on(self, config: &SystemConfig, node: NodeId) -> bool {
        config.for_node(node).options.get(self.name()).is_some_and(|value| *value != 0)
    }

    /// The lowest limit that the option sets for the cluster or for any node. A value of 0 sets none.
    pub(crate) fn lowest_limit(self, config: &SystemConfig) -> Option<u64> {
        let is_this =
            |full_name: &str| split_node_prefix(full_name).map_or(full_name, |(_, name)| name) == self.name();
        config
            .options
            .iter()
            .filter(|(name, value)| **value > 0 && is_this(name))
            .map(|(_, value)| *value)
            .min()
    }
}
