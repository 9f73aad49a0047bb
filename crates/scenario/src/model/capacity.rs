//! Sizes, rates and processing times: a scenario's `capacity`.

use whitewater_check::types::Nanos;

/// A scenario's `capacity`, with every random value sampled. Sizes are in bytes, and rates in bytes per second.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CapacityPlan {
    /// The size of the command in each entry.
    pub command_size: u64,
    /// The size of a snapshot.
    pub state_size: u64,
    /// The rate of each direction of each link, if it is limited.
    pub link_rate: Option<u64>,
    /// How much may wait behind the message that a link is transmitting.
    pub link_buffer: u64,
    /// Whether a message without data passes the data that waits on its link, unless the network is ordered.
    pub overtaking: bool,
    /// The rate of each disk, if it is limited.
    pub disk_rate: Option<u64>,
    /// The time to apply one entry.
    pub apply_time: Nanos,
    /// The time to take a snapshot.
    pub snapshot_time: Nanos,
    /// The time to restore a snapshot, without that of the disk.
    pub restore_time: Nanos,
}

impl Default for CapacityPlan {
    fn default() -> Self {
        Self {
            command_size: 100,
            state_size: 1 << 20,
            link_rate: None,
            link_buffer: 64 << 20,
            overtaking: true,
            disk_rate: None,
            apply_time: 0,
            snapshot_time: 0,
            restore_time: 0,
        }
    }
}
