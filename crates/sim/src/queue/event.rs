//! The events of the event queue, each packed into one word.

use crate::contract_types::TimerId;
use whitewater_check::types::NodeId;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ScheduledEvent {
    /// The message in this slot arrives.
    Deliver(u32),
    /// A timer of this node may be due.
    Timer(NodeId, TimerId),
    /// The oldest sync on this node's disk finishes, unless the node has restarted since.
    Synced(NodeId, u32),
    /// This client sends its next request.
    ClientTick(u32),
    /// The request in this slot arrives.
    Request(u32),
    /// The timeline action with this index is due.
    Action(u32),
    /// The follow-up of an action is due; see `FollowUp`.
    FollowUp(u32),
    /// The `chaos` entry with this index injects a fault.
    Chaos(u32),
    /// The fault phase, or a stage of the recovery phase, ends.
    PhaseEnd,
    /// The answer in this slot reaches its client.
    Response(u32),
    /// This session's request may have timed out.
    ClientTimeout(u32),
    /// Two nodes whose connection is broken try to connect again.
    Connect(NodeId, NodeId),
}

const TAG_SHIFT: u32 = 28;
const INCARNATION_BITS: u32 = 22;

impl ScheduledEvent {
    /// Packs the event into a word. Values are truncated to 28 bits, incarnations to 22 bits.
    #[inline(always)]
    pub(crate) fn pack(self) -> u32 {
        let (tag, value) = match self {
            Self::Deliver(slot) => (0, slot),
            Self::Timer(node, timer) => (1, u32::from(timer.0) << 8 | u32::from(node.0)),
            Self::Synced(node, incarnation) => {
                (3, u32::from(node.0) << INCARNATION_BITS | incarnation & ((1 << INCARNATION_BITS) - 1))
            }
            Self::ClientTick(client) => (4, client),
            Self::Request(slot) => (5, slot),
            Self::Action(index) => (6, index),
            Self::FollowUp(index) => (7, index),
            Self::Chaos(chaos) => (8, chaos),
            Self::PhaseEnd => (9, 0),
            Self::Response(slot) => (10, slot),
            Self::ClientTimeout(session) => (11, session),
            Self::Connect(a, b) => (2, u32::from(a.0) << 8 | u32::from(b.0)),
        };
        tag << TAG_SHIFT | value & ((1 << TAG_SHIFT) - 1)
    }

    /// Unpacks an event from a word.
    pub(crate) fn unpack(word: u32) -> Self {
        let value = word & ((1 << TAG_SHIFT) - 1);
        match word >> TAG_SHIFT {
            0 => Self::Deliver(value),
            1 => Self::Timer(NodeId(value as u8), TimerId((value >> 8) as u16)),
            2 => Self::Connect(NodeId((value >> 8) as u8), NodeId(value as u8)),
            3 => {
                Self::Synced(NodeId((value >> INCARNATION_BITS) as u8), value & ((1 << INCARNATION_BITS) - 1))
            }
            4 => Self::ClientTick(value),
            5 => Self::Request(value),
            6 => Self::Action(value),
            7 => Self::FollowUp(value),
            8 => Self::Chaos(value),
            10 => Self::Response(value),
            11 => Self::ClientTimeout(value),
            _ => Self::PhaseEnd,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_event_round_trips_through_packing() {
        let node = NodeId(62);
        for event in [
            ScheduledEvent::Deliver((1 << 28) - 1),
            ScheduledEvent::Timer(node, TimerId::ELECTION),
            ScheduledEvent::Timer(node, TimerId::INTERVAL),
            ScheduledEvent::Timer(node, TimerId::custom(u8::MAX)),
            ScheduledEvent::Synced(node, (1 << 22) - 1),
            ScheduledEvent::ClientTick(9),
            ScheduledEvent::Request(8),
            ScheduledEvent::Action(7),
            ScheduledEvent::FollowUp(6),
            ScheduledEvent::Response(4),
            ScheduledEvent::ClientTimeout(3),
            ScheduledEvent::Connect(node, NodeId(1)),
            ScheduledEvent::Chaos(5),
            ScheduledEvent::PhaseEnd,
        ] {
            assert_eq!(ScheduledEvent::unpack(event.pack()), event);
        }
    }
}
