"""A node's addresses and ports, and reliable delivery over the simulator's lossy links."""

from __future__ import annotations

import errno
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from .messages import Packet

if TYPE_CHECKING:
    from .node import AsyncioNode
    from .streams import Stream

Address = tuple[str, int]

_LOCAL_HOSTS = (None, "", "localhost", "0.0.0.0", "::", "::1")
_FIRST_FREE_PORT = 32768
# A silent peer gets the newest packet again after these numbers of timeouts, and then at the interval.
_FIRST_PROBES = (1, 2, 4)
_PROBE_INTERVAL = 8
_MAX_LOSSES_AS_KIND = 5


class Network:
    def __init__(self, node: AsyncioNode, addresses: dict[int, Address]) -> None:
        self.node = node
        self.host = normal(addresses[node.id])[0]
        self.endpoints: dict[tuple[str, int], Any] = {}
        """The servers and datagram transports, by protocol and port."""
        self.streams: dict[Stream, None] = {}
        self.backlog: deque[Callable[[], None]] = deque()
        """Deliveries that have waited for an earlier packet. Each gets a step, so that the checks see each state."""
        self.late_replies = 0
        """How many have arrived after the Raft gave up, since its last commit."""
        self._nodes = {normal(address): number for number, address in addresses.items()}
        self._in_flight: dict[int, list[tuple[float, Packet]]] = {}
        self._silence: dict[int, int] = {}
        self.unreached_since: dict[int, float] = {}
        """For each peer, the time of the first request since one last reached it."""
        self.restarting: set[int] = set()
        """The peers that refuse the next connection, because they do not listen yet."""
        self._timeout = node.max_election_timeout / 4
        self._has_timer = False

    def route(self, address: Any) -> tuple[int, int]:
        """Returns the node and the port."""
        if type(address) is tuple and address in self._nodes:
            return self._nodes[address], address[1]
        host, port = normal(address)
        on_host = [number for known, number in self._nodes.items() if known[0] == host]
        number = self._nodes.get((host, port)) or self.node.run.ports.get((host, port))
        if number is None and len(on_host) != 1:
            self.node.loop.refuse(f"no node has the address {host}:{port}; use self.peers, or override address_of()")
        return number or on_host[0], port

    def allocate(self, port: int | str | None = None) -> Address:
        ports = self.node.run.ports
        address = self.host, int(port or 0) or _FIRST_FREE_PORT + len(ports)
        ports[address] = self.node.id
        return address

    def bind(self, protocol: str, port: int | str | None, endpoint: object) -> Address:
        address = self.allocate(port)
        if self.endpoints.setdefault((protocol, address[1]), endpoint) is not endpoint:
            raise OSError(errno.EADDRINUSE, f"port {port} is already in use")
        return address

    def time_to_failure(self, peer: int) -> float | None:
        """Draws when a new request fails if it has not arrived by then, as from a closed port or a firewall."""
        node, timeout = self.node, self.node.max_election_timeout
        is_cut_off = node.loop.now - self.unreached_since.setdefault(peer, node.loop.now) > timeout / 5
        if not node.choices.happens("early_failures", 1 / 2):
            return None
        # A link that works gets enough time, or a slow one would lose requests even in the recovery check.
        low, high = (0, 1 / 8) if is_cut_off else (1 / 5, 1 / 2)
        return timeout * (low + (high - low) * node.choices.draw("early_failures"))

    def send_reliably(self, packet: Packet) -> None:
        """Sends it until it arrives. TCP's own acknowledgements would double the steps, so they are instant."""
        self.node.transmit(packet)
        self._in_flight.setdefault(packet.to, []).append((self.node.loop.now, packet))
        self._set_timer()

    def _set_timer(self) -> None:
        if not self._has_timer:
            self._has_timer = True
            self.node.loop.call_outside(self._timeout, self._retransmit)

    def _retransmit(self) -> None:
        self._has_timer = False
        overdue = self.node.loop.now - self._timeout
        for peer, queue in self._in_flight.items():
            queue[:] = [(sent, packet) for sent, packet in queue if not packet.is_abandoned]
            newest = max((position for position, (_, packet) in enumerate(queue) if packet.has_arrived), default=-1)
            # Only a packet that was overtaken counts as lost. Repeating the others would swamp a slow link.
            lost = [packet for _, packet in queue[: newest + 1] if not packet.has_arrived]
            del queue[: newest + 1]
            is_silent = newest < 0 and queue and queue[0][0] <= overdue
            silence = self._silence[peer] = self._silence.get(peer, 0) + 1 if is_silent else 0
            if silence and (silence in _FIRST_PROBES or silence % _PROBE_INTERVAL == 0):
                self.node.transmit(queue[-1][1])
            for packet in lost:
                packet.losses += 1
                # A scenario may drop one kind of request for good. On a stream, that would block all later messages.
                if packet.kind and packet.losses == _MAX_LOSSES_AS_KIND:
                    packet.metadata = '"kind":"TcpRetransmission"'
                self.send_reliably(packet)
            if queue:
                self._set_timer()


def normal(address: Any) -> Address:
    return "127.0.0.1" if address[0] in _LOCAL_HOSTS else address[0], int(address[1])
