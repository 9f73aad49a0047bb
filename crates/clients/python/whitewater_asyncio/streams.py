"""TCP: bytes arrive once and in order, or the connection is reset.

A node that is down is silent, as after a power failure. When it restarts, it resets its old connections.
"""

from __future__ import annotations

import asyncio
import errno
import socket
from collections.abc import Callable
from functools import partial
from types import SimpleNamespace
from typing import Any

from .decoding import Fields, decode
from .messages import Packet
from .network import Address, Network


def socket_info(address: Address, peer: Address | None = None) -> dict[str, Any]:
    """The values of `get_extra_info`."""
    view = SimpleNamespace(
        family=socket.AF_INET, getsockname=lambda: address, getpeername=lambda: peer, setsockopt=lambda *_: None
    )
    return {"sockname": address, "peername": peer, "socket": view}


class _Segment(Packet):
    data = b""
    is_last = False


class Stream(asyncio.Transport):
    """One end of a connection. It acts on the other end only through packets."""

    def __init__(self, network: Network, peer: int, address: Address, peer_address: Address) -> None:
        super().__init__(socket_info(address, peer_address))
        self._network = network
        self._node = network.node
        self._peer = peer
        self._other: Stream | None = None
        self._protocol: Any = None
        self._connected = self._node.loop.create_future()
        self._sent = self._delivered = 0
        self._last_segment: _Segment | None = None
        self._held: dict[int, _Segment] = {}
        self._is_closed = self._has_sent_eof = self._is_paused = False

    # ---- Connecting and resetting ----

    async def connect(self, factory: Callable[[], Any]) -> tuple[Stream, Any]:
        request = self._signal(self._network, "TcpConnect", self._reach_server)
        try:
            await self._connected
        except BaseException:
            request.is_abandoned = True
            self.abort()
            raise
        self._attach(factory())
        return self, self._protocol

    def _reach_server(self, network: Network) -> None:
        address = self.get_extra_info("peername")
        other = Stream(network, self._node.id, address, self.get_extra_info("sockname"))
        other._other = self
        server = network.endpoints.get(("tcp", address[1]))
        if self._is_closed:
            self._network.late_replies += 1
        if server is None or not self._is_open():
            other.reset_peer(network)
            return
        self._other = other
        self._network.streams[self] = network.streams[other] = None
        other._signal(network, "TcpAccept", self._on_accept)
        other._attach(server.factory())

    def _on_accept(self, network: Network) -> None:
        if network is self._network and not self._connected.done():
            self._connected.set_result(None)
        else:
            network.late_replies += 1

    def _attach(self, protocol: Any) -> None:
        self._protocol = protocol
        protocol.connection_made(self)
        self._schedule_delivery()

    def reset_peer(self, network: Network) -> None:
        """`network` is that of the node's current process, which may be a later one than this end's."""
        if self._other and self._other._is_open():
            network.streams[self] = None  # If the reset is lost in another crash, the next process repeats it.
            self._signal(network, "TcpReset", self._other._on_reset)

    def _on_reset(self, network: Network) -> None:
        if network is not self._network:
            return
        if self._protocol is None and not self._connected.done():
            self._connected.set_exception(ConnectionRefusedError(errno.ECONNREFUSED, "Connection refused"))
        else:
            self._finish(ConnectionResetError(errno.ECONNRESET, "Connection reset by peer"))

    def _signal(self, network: Network, kind: str, action: Callable[[Network], None]) -> Packet:
        def arrive(receiver: Network, packet: Packet) -> None:
            if not packet.has_arrived:
                action(receiver)

        packet = Packet(self._node.id, self._peer, None, arrive)
        packet.metadata = f'"kind":"{kind}"'
        network.send_reliably(packet)
        return packet

    def _is_open(self) -> bool:
        return self._node.is_running and not self._is_closed

    def _finish(self, error: Exception | None) -> None:
        if not self._is_closed and self._protocol is not None:
            self._node.loop.call_soon(self._protocol.connection_lost, error)
        self._is_closed = True

    # ---- Receiving ----

    def _on_segment(self, number: int, network: Network, segment: _Segment) -> None:
        if segment.has_arrived or network is not self._network:
            return
        if not self._is_closed:
            self._held[number] = segment
            self._deliver()
        elif segment.data:
            network.late_replies += 1
            self.reset_peer(network)

    def _deliver(self) -> None:
        if self._is_closed or self._is_paused or self._protocol is None or self._delivered not in self._held:
            return
        segment = self._held.pop(self._delivered)
        self._delivered += 1
        try:
            if segment.data:
                self._node.accept(segment)
                self._protocol.data_received(segment.data)
            if segment.is_last:
                self._node.loop.call_soon(self._deliver_eof)
        except Exception:
            self.abort()
            raise
        self._schedule_delivery()

    def _deliver_eof(self) -> None:
        if not self._is_closed and not self._protocol.eof_received():
            self.close()

    def _schedule_delivery(self) -> None:
        if self._delivered in self._held:
            self._network.backlog.append(self._deliver)

    def pause_reading(self) -> None:
        self._is_paused = True

    def resume_reading(self) -> None:
        self._is_paused = False
        self._schedule_delivery()

    # ---- Sending ----

    def write(self, data: Any) -> None:
        data = bytes(memoryview(data))
        if data and not self._is_closed:
            if self._has_sent_eof:
                raise RuntimeError("Cannot call write() after write_eof()")
            self._segment_for(decode(data)).data += data

    def _segment_for(self, fields: Fields | None) -> _Segment:
        """A message shares a packet with its header and trailer, which are often separate writes."""
        segment = self._last_segment
        if segment and self._node.is_last_output(segment) and not (fields and segment.fields):
            segment.fields = segment.fields or fields
            return segment
        assert self._other, "only a connected stream is written to"
        segment = _Segment(self._node.id, self._peer, fields, partial(self._other._on_segment, self._sent))
        self._last_segment = segment
        self._sent += 1
        self._network.send_reliably(segment)
        return segment

    def write_eof(self) -> None:
        if not self._has_sent_eof and not self._is_closed and self._other and self._other._is_open():
            segment = self._segment_for(None)
            segment.is_last = True
            if not segment.data:
                segment.metadata = '"kind":"TcpClose"'
        self._has_sent_eof = True

    def close(self) -> None:
        self.write_eof()
        self._finish(None)

    # Every write has already reached the kernel, so there is no buffer to discard.
    abort = close

    def is_closing(self) -> bool:
        return self._is_closed

    def can_write_eof(self) -> bool:
        return True

    def get_write_buffer_size(self) -> int:
        return 0

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """The buffer is always empty."""


class Server:
    def __init__(self, network: Network, factory: Callable[[], Any], port: int | None) -> None:
        self.factory = factory
        self._network = network
        self._address = network.bind("tcp", port, self)
        self._closed = asyncio.Event()
        self.sockets = [socket_info(self._address)["socket"]]

    def close(self) -> None:
        if self.is_serving():
            del self._network.endpoints["tcp", self._address[1]]
            self._closed.set()

    async def __aenter__(self) -> Any:
        return self

    async def __aexit__(self, *error: object) -> None:
        self.close()

    def is_serving(self) -> bool:
        return not self._closed.is_set()

    async def start_serving(self) -> None:
        """It accepts connections from the start."""

    async def serve_forever(self) -> None:
        await self._closed.wait()

    wait_closed = serve_forever
