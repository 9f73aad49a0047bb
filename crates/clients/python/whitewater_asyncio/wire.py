"""The transports of a portable run, in which a packet is JSON and its receiver may be in another process.

Nothing here reads or changes a peer's objects. So acknowledgements are messages, and a node that has restarted tells
its peers, which then end their old connections to it. The two releases may have different versions of this kit, so
both must understand what `Wire.pack` returns.
"""

from __future__ import annotations

import ast
import itertools
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from whitewater import AdapterError

from .calls import Arguments, Calls, _return
from .decoding import Fields, decode
from .endpoints import Datagrams, Loop
from .messages import Packet
from .network import _FIRST_FREE_PORT, Address, Network, normal
from .node import AsyncioNode
from .streams import Segment, Stream

_COPIED = ("id", "action", "wants_ack", "is_last", "is_datagram", "kind", "term", "last_index", "sender_term")
_ENCODED_TYPES = (bytes, str, int, float, bool, type(None))


class WirePacket(Segment):
    id = ""
    action: tuple[Any, ...] = ()
    """A key of `_RECEIVERS`, and the arguments for it."""
    wants_ack = False


class Wire(Network):
    def __init__(self, node: AsyncioNode, addresses: dict[int, Address]) -> None:
        super().__init__(node, addresses)
        self.connections: dict[str, WireStream] = {}
        self.replies: dict[str, Any] = {}
        """The future of each call, by the ID of its request."""
        self.owed_acks: dict[int, list[str]] = {}
        self._hosts = {number: normal(address)[0] for number, address in addresses.items()}
        self._started_at = node.now
        self._serials = itertools.count()
        # A restarted node should not get the ports on which it may still be sent a reply.
        self._ports = itertools.count(node.now % 997)
        self._unacknowledged: dict[str, Packet] = {}
        self._received: dict[str, Packet] = {}
        self._has_announced = False

    def new_id(self) -> str:
        """The part before the dot tells this start of the node from its others."""
        return f"{self._started_at}.{next(self._serials)}"

    def packet(self, to: int, fields: Fields | None, *action: Any, data: bytes = b"", ack: bool = False) -> WirePacket:
        packet = WirePacket(self.node.id, to, fields, _arrive)
        packet.id, packet.action, packet.data, packet.wants_ack = self.new_id(), action, data, ack
        if ack:
            self._unacknowledged[packet.id] = packet
        return packet

    def signal(self, to: int, kind: str, *arguments: Any) -> Packet:
        packet = self.packet(to, None, kind, *arguments, ack=True)
        packet.metadata = f'"kind":"{kind}"'
        self.send_reliably(packet)
        return packet

    def pack(self, packet: Packet) -> dict[str, Any]:
        assert isinstance(packet, WirePacket), "a portable run has no other packets"
        message = {name: value for name in _COPIED if (value := getattr(packet, name))}
        ports = [port for _, port in self.endpoints]
        acks = self.owed_acks.pop(packet.to, [])
        return {**message, "data": packet.data.decode("latin-1"), "ports": ports, "acks": acks}

    def unpack(self, sender: int, message: dict[str, Any]) -> Packet | None:
        """Returns None for a bare acknowledgement."""
        for name in message["acks"]:
            if sent := self._unacknowledged.pop(name, None):
                sent.has_arrived = True
                self.unreached_since.pop(sender, None)
        if "action" not in message:
            return None
        self.node.run.ports.update({(self._hosts[sender], port): sender for port in message["ports"]})
        packet = WirePacket(sender, self.node.id, None, _arrive)
        vars(packet).update({name: message[name] for name in _COPIED if name in message})
        packet.data = message["data"].encode("latin-1")
        if packet.wants_ack:
            self.owed_acks.setdefault(sender, []).append(packet.id)
        # A duplicate must be the same object, whose `has_arrived` shows that it is one.
        return packet if packet.is_datagram else self._received.setdefault(f"{sender} {packet.id}", packet)

    def allocate(self, port: int | str | None = None) -> Address:
        """Nodes may share a host, so each has its own series of free ports."""
        return super().allocate(int(port or 0) or _FIRST_FREE_PORT + next(self._ports) * self.node.voters + self.node.id)

    def bind(self, protocol: str, port: int | str | None, endpoint: object) -> Address:
        if protocol == "tcp":
            self.announce_start()
        return super().bind(protocol, port, endpoint)

    def announce_start(self) -> None:
        """Waits for the first use of TCP, so that a Raft without connections sends nothing."""
        if not self._has_announced:
            self._has_announced = True
            for peer in self.node.peers:
                self.signal(peer, "TcpStart")


class WireStream(Stream):
    _network: Wire

    def __init__(self, network: Wire, peer: int, address: Address, peer_address: Address) -> None:
        super().__init__(network, peer, address, peer_address)
        network.announce_start()
        self._id = network.new_id()
        self._other_id = ""
        """Empty until a packet of the other end has arrived."""
        network.connections[self._id] = self

    def _signal(self, network: Network, kind: str, action: object = None) -> Packet:
        addresses = map(self.get_extra_info, ("peername", "sockname")) if kind == "TcpConnect" else ()
        return self._network.signal(self._peer, kind, self._other_id, self._id, *addresses)

    def _new_segment(self, fields: Fields | None) -> Segment:
        return self._network.packet(self._peer, fields, "TcpData", self._other_id, self._id, self._sent, ack=True)

    def _has_open_peer(self) -> bool:
        return bool(self._other_id)

    def reset_peer(self, network: Network) -> None:
        if self._other_id:
            self._signal(network, "TcpReset")

    def end_after_peer_start(self) -> None:
        # The announcement may be a late one, and the other end alive.
        self.reset_peer(self._network)
        if self._protocol is not None and self._node.choices.happens("eof_at_exit", 3 / 4):
            self._on_exit(self._network)
        else:
            self._on_reset(self._network)


class WireDatagrams(Datagrams):
    _network: Wire

    def _new_packet(self, to: int, port: int, data: bytes) -> Packet:
        return self._network.packet(to, decode(data), "Datagram", port, self._address, bool(self._remote), data=data)


class WireLoop(Loop):  # type: ignore[misc, valid-type]
    datagrams_class = WireDatagrams
    stream_class = WireStream


class WireCalls(Calls):
    def _new_request(self, peer: int, fields: Fields, method: str, values: Arguments, reply: Any) -> Packet:
        wire: Any = self._node.loop.network
        data = self._encode(values, (*values[0], *values[1].values()))
        request: WirePacket = wire.packet(peer, fields, "Call", method, data=data, ack=reply is not None)
        if reply is not None:
            wire.replies[request.id] = reply
        return request

    def _new_reply(self, request: Packet, fields: Fields, result: object, reply: Any) -> Packet:
        wire: Any = self._node.loop.network
        packet: Packet = wire.packet(request.sender, fields, "Reply", reply, data=self._encode(result, [result]))
        return packet

    def _encode(self, value: object, parts: Iterable[object]) -> bytes:
        """An encoding of the kit's own for objects would hide every change to the Raft's."""
        for part in parts:
            if type(part) not in _ENCODED_TYPES:
                error = AdapterError(
                    f"call() and send() cannot take a {type(part).__name__} to another release; pass and return "
                    "the bytes or the string that the Raft's own transport would send"
                )
                self._node.loop.fail(error)
                raise error
        return ascii(value).encode()


# ---- Receiving ----


def _arrive(wire: Wire, packet: WirePacket) -> None:
    if packet.is_datagram or not packet.has_arrived:
        _RECEIVERS[packet.action[0]](wire, packet, *packet.action[1:])


def _on_datagram(wire: Wire, packet: WirePacket, port: int, source: Address, is_connected: bool) -> None:
    if receiver := wire.endpoints.get(("udp", port)):
        receiver._receive(packet, packet.data, tuple(source))
    elif is_connected:
        refusal = wire.packet(packet.sender, None, "PortUnreachable", source[1])
        refusal.metadata = '"kind":"PortUnreachable"'
        wire.node.transmit(refusal)


def _on_port_unreachable(wire: Wire, packet: WirePacket, port: int) -> None:
    if sender := wire.endpoints.get(("udp", port)):
        sender._on_refusal(wire, packet)


def _on_call(wire: Wire, packet: WirePacket, method: str) -> None:
    data = partial(ast.literal_eval, packet.data.decode())
    wire.node.calls._receive(packet, method, data, packet.id if packet.wants_ack else None)


def _on_reply(wire: Wire, packet: WirePacket, request: str) -> None:
    if reply := wire.replies.pop(request, None):
        _return(reply, partial(ast.literal_eval, packet.data.decode()), wire, packet)


def _on_start(wire: Wire, packet: WirePacket) -> None:
    """A connection that is still opening ends too, because the peer may have accepted it before its crash."""
    prefix = packet.id.partition(".")[0] + "."
    for stream in wire.connections.values():
        if stream._peer == packet.sender and not stream.is_closing() and not stream._other_id.startswith(prefix):
            wire.node.loop.call_soon(stream.end_after_peer_start)


def _on_connect(wire: Wire, packet: WirePacket, _own_id: str, other_id: str, own: Address, other: Address) -> None:
    server = wire.endpoints.get(("tcp", own[1]))
    if server is None or not server.is_serving():
        wire.signal(packet.sender, "TcpReset", other_id, "")
        return
    stream = WireStream(wire, packet.sender, (own[0], own[1]), (other[0], other[1]))
    stream._other_id = other_id
    stream._signal(wire, "TcpAccept")
    stream._join(server)


def _on_stream(wire: Wire, packet: WirePacket, own_id: str, other_id: str, number: int = 0) -> None:
    kind, stream = packet.action[0], wire.connections.get(own_id)
    if stream is None or stream._other_id not in ("", other_id):
        # One end belongs to an earlier start of its node.
        if kind == "TcpAccept" or packet.data:
            wire.signal(packet.sender, "TcpReset", other_id, own_id)
    elif kind == "TcpReset":
        stream._on_reset(wire)
    else:
        # The peer has not learned that the Raft gave up on connecting.
        is_abandoned = stream.is_closing() and not stream._other_id
        stream._other_id = other_id
        if is_abandoned:
            wire.late_replies += 1
            stream.reset_peer(wire)
        elif kind == "TcpAccept":
            stream._on_accept(wire)
        else:
            stream._on_segment(number, wire, packet)


_RECEIVERS: dict[str, Callable[..., None]] = {
    "Datagram": _on_datagram,
    "PortUnreachable": _on_port_unreachable,
    "Call": _on_call,
    "Reply": _on_reply,
    "TcpStart": _on_start,
    "TcpConnect": _on_connect,
    **dict.fromkeys(("TcpAccept", "TcpData", "TcpReset"), _on_stream),
}
