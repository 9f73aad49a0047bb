//! The `throttle` action.

use crate::bytes::format_bytes;
use crate::model::action::node_names::{NodeNames, TargetField};
use crate::model::action::{Direction, Target};

/// Slows down the links, the disks or the state machines of some nodes.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Throttle {
    /// The nodes.
    pub node: Target,
    /// The other ends of the throttled links.
    pub peer: Target,
    /// The throttled direction, as seen from `node`.
    pub direction: Direction,
    /// The max rate of each of those links, in bytes per second.
    pub link_rate: Option<u64>,
    /// The max rate of the nodes' disks, in bytes per second.
    pub disk_rate: Option<u64>,
    /// How many times as long the nodes take to apply entries, and to take and restore snapshots.
    pub slowdown: Option<u64>,
}

impl Throttle {
    pub(crate) fn describe(&self, names: &NodeNames, resolved_nodes: u64) -> String {
        let links = match (self.direction, self.peer) {
            (Direction::Both, Target::All) => "links".to_owned(),
            (Direction::Both, peer) => format!("links with {}", names.label(TargetField::Peer, peer, 0)),
            (Direction::In, peer) => format!("links from {}", names.label(TargetField::Peer, peer, 0)),
            (Direction::Out, peer) => format!("links to {}", names.label(TargetField::Peer, peer, 0)),
        };
        let limits = [
            self.link_rate.map(|rate| format!("{links} at {}/s", format_bytes(rate))),
            self.disk_rate.map(|rate| format!("disk at {}/s", format_bytes(rate))),
            self.slowdown.map(|factor| format!("state machine {factor} times slower")),
        ];
        let limits = Vec::from_iter(limits.into_iter().flatten()).join(", ");
        format!("throttle {}: {limits}", names.label(TargetField::Node, self.node, resolved_nodes))
    }
}
