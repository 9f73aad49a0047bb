//! Carries the messages of a preset over TCP streams (`net::tcp`).
//!
//! Such a message crosses its ordered connection as if no link were cut or lossy. Its stream then decides whether it has
//! arrived, or waits for a retransmission. A crash or a scripted `drop` still breaks the connection as a whole.

use crate::environment::Environment;
use crate::environment::node_messages::{Envelope, message_trace_detail};
use crate::environment::slowdowns::Loss;
use crate::net::network::SendOutcome;
use crate::net::tcp::{Fate, Stream, Transport};
use crate::queue::event::{ScheduledEvent, SocketId};
use crate::record::trace::RecordKind;
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::draws::mix;

#[derive(Debug, Default)]
struct Socket {
    stream: Stream,
    /// The step and the term of the latest segment, and whether it has arrived.
    last_segment: (u32, Term, bool),
    keepalive_at: Option<Nanos>,
    /// The time of the earliest queued event.
    timer: Option<Nanos>,
}

/// Empty until a node asks for TCP.
#[derive(Debug, Default)]
pub(crate) struct Sockets {
    /// That of each running node.
    transports: Vec<Option<Transport>>,
    sockets: Vec<Socket>,
}

impl Sockets {
    pub(super) fn clear(&mut self) {
        self.transports.clear();
        self.sockets.clear();
    }

    pub(super) fn are_in_use(&self) -> bool {
        !self.transports.is_empty()
    }

    pub(super) fn transport_of(&self, node: NodeId) -> Option<Transport> {
        *self.transports.get(node.slot())?
    }

    pub(super) fn on_crash(&mut self, node: NodeId) {
        if let Some(transport) = self.transports.get_mut(node.slot()) {
            *transport = None;
        }
    }

    /// Takes the next message of a socket whose retransmission has arrived.
    pub(crate) fn pop(&mut self, id: SocketId) -> Option<u32> {
        self.get(id).stream.backlog.pop_front()
    }

    fn get(&mut self, SocketId { from, to, is_second }: SocketId) -> &mut Socket {
        &mut self.sockets[(from.slot() * self.transports.len() + to.slot()) * 2 + usize::from(is_second)]
    }

    fn ids_of(&self, from: NodeId) -> impl Iterator<Item = SocketId> + use<> {
        let peers = (0..self.transports.len() as u8).map(NodeId).filter(move |to| *to != from);
        peers.flat_map(move |to| [false, true].map(|is_second| SocketId { from, to, is_second }))
    }
}

/// Sends the messages of `node` over TCP until it crashes, if the network is ordered.
pub(crate) fn open(environment: &mut Environment, node: NodeId, transport: Transport) {
    if !environment.connections.are_enabled() {
        return;
    }
    let (sockets, node_count) = (&mut environment.connections.sockets, environment.processes.len());
    sockets.transports.resize(node_count, None);
    sockets.sockets.resize_with(2 * node_count * node_count, Socket::default);
    sockets.transports[node.slot()] = Some(transport);
    environment.interceptor.is_always_needed = true;
    // Nodes that start together keep the same beat. The cluster's age is unknown, and so is the phase.
    let phase = environment.network.transmission_key(NodeId(0), NodeId(0)).draw(0);
    for id in sockets.ids_of(node) {
        environment.connections.sockets.get(id).keepalive_at =
            transport.keepalive.map(|interval| environment.now + phase % interval);
        arm_timer(environment, id);
    }
}

/// Replaces the connections between two nodes. What waits in them is lost.
pub(super) fn replace_between(environment: &mut Environment, a: NodeId, b: NodeId) {
    for (from, to) in [(a, b), (b, a)] {
        for id in environment.connections.sockets.ids_of(from).filter(|id| id.to == to) {
            discard_backlog(environment, id);
            environment.connections.sockets.get(id).stream.open(environment.now);
        }
    }
}

/// Ends every backoff. It is the network's, and so must not count against the cluster once the faults have ended.
pub(crate) fn hurry(environment: &mut Environment) {
    for from in (0..environment.connections.sockets.transports.len() as u8).map(NodeId) {
        for id in environment.connections.sockets.ids_of(from) {
            environment.connections.sockets.get(id).stream.hurry(environment.now);
            arm_timer(environment, id);
        }
    }
}

/// Returns true if the message in `slot` arrives now. Otherwise its socket takes care of it.
pub(super) fn admit(environment: &mut Environment, slot: u32) -> bool {
    let Envelope { from, to, sent_step, info, sequence, .. } = environment.messages[slot];
    let Some(transport) = environment.connections.transport(from, to) else {
        // It may have been sent into a cut, and nothing retransmits it now that its connection has broken.
        let is_lost = !environment.connections.is_connected(from, to) && is_cut(environment, from, to);
        if is_lost {
            discard(environment, slot);
        }
        return !is_lost;
    };
    let id = SocketId { from, to, is_second: (transport.uses_second_connection)(info.kind) };
    let (last_step, last_term, mut arrives) = environment.connections.sockets.get(id).last_segment;
    if transport.has_pool && !id.is_second && info.term != last_term {
        discard_backlog(environment, id);
        environment.connections.sockets.get(id).stream.redial_unless_open(environment.now, &transport);
    }
    // The rest of a segment shares its fate, unless a retransmission or a cut has come between.
    let is_waiting = !environment.connections.sockets.get(id).stream.backlog.is_empty();
    if sent_step != last_step || arrives == is_waiting || arrives && is_cut(environment, from, to) {
        arrives = send_segment(environment, id, sequence.into(), &transport);
    }
    let socket = environment.connections.sockets.get(id);
    socket.last_segment = (sent_step, info.term, arrives);
    if !arrives {
        socket.stream.backlog.push_back(slot);
    }
    settle(environment, id);
    arrives
}

/// Handles a socket's timer. Returns true if its backlog has arrived.
pub(crate) fn on_timer(environment: &mut Environment, id: SocketId) -> bool {
    let (now, sockets) = (environment.now, &mut environment.connections.sockets);
    let interval = sockets.transport_of(id.from).and_then(|transport| transport.keepalive);
    let socket = sockets.get(id);
    // An earlier event has replaced this one.
    if socket.timer.take_if(|time| *time == now).is_none() {
        return false;
    }
    let mut has_arrived = false;
    if socket.keepalive_at == Some(now) {
        socket.keepalive_at = interval.map(|interval| now + interval);
        if let Some(transport) = environment.connections.transport(id.from, id.to) {
            send_segment(environment, id, 0, &transport);
        }
    } else if socket.stream.due_at() == Some(now) {
        // These messages have passed the scripted faults, but must not overtake one that has begun since.
        let is_blocked = environment.interceptor.blocks_all_messages(id.from, id.to);
        let fate =
            if is_blocked { Fate::Lost } else { draw_fate(environment, id, random_bits(environment, id, 0)) };
        has_arrived = environment.connections.sockets.get(id).stream.on_timer(now, fate);
    }
    settle(environment, id);
    has_arrived
}

fn send_segment(environment: &mut Environment, id: SocketId, number: u64, transport: &Transport) -> bool {
    let mut stream = std::mem::take(&mut environment.connections.sockets.get(id).stream);
    let bits = random_bits(environment, id, number);
    let latency = |from: NodeId, to: NodeId| {
        let outcome = environment.network.without_loss(from, to, mix(bits, from.bit()));
        match environment.slowdowns.degrade(
            (from.bit(), to.bit()),
            outcome,
            (environment.now, Loss::LeftToSocket),
            bits,
        ) {
            SendOutcome::Arrives { delay, .. } => delay,
            SendOutcome::Cut | SendOutcome::Lost => unreachable!("only latency applies"),
        }
    };
    let round_trip = || latency(id.from, id.to) + latency(id.to, id.from);
    let arrives = stream.send(environment.now, draw_fate(environment, id, bits), round_trip, transport);
    environment.connections.sockets.get(id).stream = stream;
    arrives
}

fn random_bits(environment: &Environment, id: SocketId, number: u64) -> u64 {
    environment
        .network
        .transmission_key(id.from, id.to)
        .draw_pair(environment.now, number << 1 | u64::from(id.is_second))
}

fn is_cut(environment: &Environment, from: NodeId, to: NodeId) -> bool {
    environment.network.is_cut(from, to) || environment.interceptor.cuts(from, to)
}

fn draw_fate(environment: &Environment, SocketId { from, to, .. }: SocketId, bits: u64) -> Fate {
    let is_lost = |from: NodeId, to: NodeId, bits| {
        is_cut(environment, from, to)
            || environment.network.loses(from, to, bits)
            || environment.slowdowns.loses((from.bit(), to.bit()), bits)
    };
    if is_lost(from, to, bits) {
        Fate::Lost
    } else if is_lost(to, from, bits.rotate_left(32)) {
        Fate::Unacknowledged
    } else {
        Fate::Acknowledged
    }
}

/// Carries out what a change of the socket's state requires.
fn settle(environment: &mut Environment, id: SocketId) {
    if environment.connections.sockets.get(id).stream.is_closed() {
        discard_backlog(environment, id);
    }
    arm_timer(environment, id);
}

fn discard_backlog(environment: &mut Environment, id: SocketId) {
    while let Some(slot) = environment.connections.sockets.pop(id) {
        discard(environment, slot);
    }
}

fn discard(environment: &mut Environment, slot: u32) {
    let Envelope { from, to, sent_step, info, .. } = environment.messages[slot];
    environment.trace_node_event(
        to,
        RecordKind::Severed(info.kind),
        message_trace_detail(from, sent_step, &info),
    );
    environment.messages.release(slot);
}

fn arm_timer(environment: &mut Environment, id: SocketId) {
    let socket = environment.connections.sockets.get(id);
    if let Some(time) = socket.stream.due_at().into_iter().chain(socket.keepalive_at).min()
        && socket.timer.is_none_or(|timer| time < timer)
    {
        socket.timer = Some(time);
        environment.queue.push(time, ScheduledEvent::SocketTimer(id).pack());
    }
}
