//! The events that the simulator schedules. Each event is packed into a `u32` for the event queue.

use crate::contract_types::TimerId;
use whitewater_check::types::NodeId;

/// One direction of one of the two connections between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SocketId {
    pub from: NodeId,
    pub to: NodeId,
    pub is_second: bool,
}

/// A link, a disk or a state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resource {
    Link(NodeId, NodeId),
    Disk(NodeId),
    Machine(NodeId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ScheduledEvent {
    /// A message between nodes arrives. Holds the slot of the message's envelope.
    DeliverMessage(u32),
    /// The given timer of the given node may be due. The timer may have been reset or cancelled since
    /// the event was queued.
    Timer(NodeId, TimerId),
    /// The oldest pending fsync on a node's disk finishes. Holds the node's incarnation, so that the
    /// event is ignored if the node has restarted since.
    SyncCompleted(NodeId, u32),
    /// The client with the given ID sends its next request.
    NextClientRequest(u32),
    /// A client request arrives at a node. Holds the request's slot in `Environment::requests`.
    DeliverRequest(u32),
    /// The timeline action with this index is due.
    TimelineAction(u32),
    /// The delayed second part of a scenario action, such as the end of a fault, is due; see
    /// `ActionFollowUp`.
    ActionFollowUp(u32),
    /// The random fault generator at the given index in the plan's `chaos` list injects a fault.
    InjectRandomFault(u32),
    /// The fault phase ends, or one stage of the fault-free recovery phase that follows it.
    PhaseEnd,
    /// A response reaches its client. Holds the response's slot in `Environment::responses`.
    DeliverResponse(u32),
    /// The pending request of the given client session may have timed out.
    ClientTimeout(u32),
    /// Two nodes whose connection is broken try to connect again.
    Reconnect(NodeId, NodeId),
    /// A retransmission or a keepalive may be due.
    SocketTimer(SocketId),
    /// The first job of a link, a disk or a state machine may be done.
    Served(Resource),
    /// The lags and queues of a run with `capacity` are sampled.
    SampleCapacity,
    /// The triggers of the timeline look at the messages of the previous instant.
    ReadSightings,
}

const VARIANT_TAG_SHIFT: u32 = 28;
const INCARNATION_BITS: u32 = 22;
/// All tags are in use, so this bit of the operand tells `SocketTimer` from `Reconnect`.
const SOCKET_BIT: u32 = 1 << 17;

impl ScheduledEvent {
    /// Packs the event into a `u32`: a 4-bit variant tag and a 28-bit operand. Larger operands are
    /// truncated, and incarnations are truncated to 22 bits.
    #[inline(always)]
    pub(crate) fn pack(self) -> u32 {
        let (tag, operand) = match self {
            Self::DeliverMessage(slab_slot) => (0, slab_slot),
            Self::Timer(node, timer) => (1, u32::from(timer.0) << 8 | u32::from(node.0)),
            Self::SyncCompleted(node, incarnation) => {
                (3, u32::from(node.0) << INCARNATION_BITS | incarnation & ((1 << INCARNATION_BITS) - 1))
            }
            Self::NextClientRequest(client) => (4, client),
            Self::DeliverRequest(slab_slot) => (5, slab_slot),
            Self::TimelineAction(timeline_index) => (6, timeline_index),
            Self::ActionFollowUp(follow_up_index) => (7, follow_up_index),
            Self::InjectRandomFault(chaos_index) => (8, chaos_index),
            Self::PhaseEnd => (9, 0),
            Self::DeliverResponse(slab_slot) => (10, slab_slot),
            Self::ClientTimeout(session) => (11, session),
            Self::Served(Resource::Link(from, to)) => (12, u32::from(from.0) << 8 | u32::from(to.0)),
            Self::Served(Resource::Disk(node)) => (13, u32::from(node.0)),
            Self::Served(Resource::Machine(node)) => (14, u32::from(node.0)),
            Self::SampleCapacity => (15, 0),
            Self::ReadSightings => (15, 1),
            Self::Reconnect(a, b) => (2, u32::from(a.0) << 8 | u32::from(b.0)),
            Self::SocketTimer(SocketId { from, to, is_second }) => {
                (2, SOCKET_BIT | u32::from_be_bytes([0, is_second.into(), from.0, to.0]))
            }
        };
        tag << VARIANT_TAG_SHIFT | operand & ((1 << VARIANT_TAG_SHIFT) - 1)
    }

    /// Decodes an event that [`Self::pack`] encoded.
    pub(crate) fn unpack(packed_event: u32) -> Self {
        let operand = packed_event & ((1 << VARIANT_TAG_SHIFT) - 1);
        match packed_event >> VARIANT_TAG_SHIFT {
            0 => Self::DeliverMessage(operand),
            1 => Self::Timer(NodeId(operand as u8), TimerId((operand >> 8) as u16)),
            2 if operand & SOCKET_BIT != 0 => {
                let [_, flags, from, to] = operand.to_be_bytes();
                Self::SocketTimer(SocketId { from: NodeId(from), to: NodeId(to), is_second: flags & 1 != 0 })
            }
            2 => Self::Reconnect(NodeId((operand >> 8) as u8), NodeId(operand as u8)),
            3 => Self::SyncCompleted(
                NodeId((operand >> INCARNATION_BITS) as u8),
                operand & ((1 << INCARNATION_BITS) - 1),
            ),
            4 => Self::NextClientRequest(operand),
            5 => Self::DeliverRequest(operand),
            6 => Self::TimelineAction(operand),
            7 => Self::ActionFollowUp(operand),
            8 => Self::InjectRandomFault(operand),
            10 => Self::DeliverResponse(operand),
            11 => Self::ClientTimeout(operand),
            12 => Self::Served(Resource::Link(NodeId((operand >> 8) as u8), NodeId(operand as u8))),
            13 => Self::Served(Resource::Disk(NodeId(operand as u8))),
            14 => Self::Served(Resource::Machine(NodeId(operand as u8))),
            15 if operand == 1 => Self::ReadSightings,
            15 => Self::SampleCapacity,
            _ => Self::PhaseEnd,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_scheduled_event_round_trips_through_its_packed_form() {
        let node = NodeId(62);
        for event in [
            ScheduledEvent::DeliverMessage((1 << 28) - 1),
            ScheduledEvent::ReadSightings,
            ScheduledEvent::SampleCapacity,
            ScheduledEvent::Timer(node, TimerId::ELECTION),
            ScheduledEvent::Timer(node, TimerId::INTERVAL),
            ScheduledEvent::Timer(node, TimerId::from_custom_id(u8::MAX)),
            ScheduledEvent::SyncCompleted(node, (1 << 22) - 1),
            ScheduledEvent::NextClientRequest(9),
            ScheduledEvent::DeliverRequest(8),
            ScheduledEvent::TimelineAction(7),
            ScheduledEvent::ActionFollowUp(6),
            ScheduledEvent::DeliverResponse(4),
            ScheduledEvent::ClientTimeout(3),
            ScheduledEvent::Reconnect(node, NodeId(1)),
            ScheduledEvent::SocketTimer(SocketId { from: node, to: NodeId(1), is_second: true }),
            ScheduledEvent::InjectRandomFault(5),
            ScheduledEvent::PhaseEnd,
        ] {
            assert_eq!(ScheduledEvent::unpack(event.pack()), event);
        }
    }
}
