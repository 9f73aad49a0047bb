"""TCP: bytes arrive once and in order, or the connection is reset.

A node that is down is silent. When it restarts, each of its old connections is reset, as after a power failure, or
reaches EOF, as after the exit of a process.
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

# No real file has such a number.
_FIRST_DESCRIPTOR = 1 << 24


def socket_info(address: Address, peer: Address | None = None) -> dict[str, Any]:
    """The values of `get_extra_info`."""
    view = SimpleNamespace(
        family=socket.AF_INET,
        getsockname=lambda: address,
        getpeername=lambda: peer,
        setsockopt=lambda *_: None,
        fileno=lambda: _FIRST_DESCRIPTOR + address[1] + (peer[1] if peer else 0),
    )
    return {"sockname": address, "peername": peer, "socket": view}


class Segment(Packet):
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
        self._last_segment: Segment | None = None
        self._held: dict[int, Segment] = {}
        self._server: Server | None = None
        self._is_closed = self._has_sent_eof = self._has_received_eof = self._is_paused = False
        self._has_exited = False
        """Whether the other end takes this one's crash for the exit of its process."""
        self.set_write_buffer_limits()

    # ---- Connecting and resetting ----

    async def connect(self, factory: Callable[[], Any]) -> tuple[Stream, Any]:
        network = self._network
        if self._peer in network.restarting:
            network.restarting.remove(self._peer)
            await asyncio.sleep(0)
            raise _refused()
        request = self._signal(network, "TcpConnect", self._reach_server)
        delay = network.time_to_failure(self._peer)
        timer = None if delay is None else self._node.loop.call_outside(delay, self._refuse_unless_arrived, request)
        try:
            await self._connected
        except BaseException:
            request.is_abandoned = True
            self.abort()
            raise
        finally:
            if timer:
                timer.cancel()
        self._attach(factory())
        return self, self._protocol

    def _refuse_unless_arrived(self, request: Packet) -> None:
        if not request.has_arrived and not self._connected.done():
            self._connected.set_exception(_refused())

    def _reach_server(self, network: Network) -> None:
        self._network.unreached_since.pop(self._peer, None)
        address = self.get_extra_info("peername")
        other = Stream(network, self._node.id, address, self.get_extra_info("sockname"))
        other._other = self
        server = network.endpoints.get(("tcp", address[1]))
        if self._is_closed:
            self._network.late_replies += 1
        if server is None or not server.is_serving() or not self._is_open():
            other.reset_peer(network)
            return
        self._other = other
        self._network.streams[self] = network.streams[other] = None
        other._signal(network, "TcpAccept", self._on_accept)
        other._join(server)

    def _join(self, server: Server) -> None:
        self._server = server
        server.connections[self] = None
        self._attach(server.factory())

    def _on_accept(self, network: Network) -> None:
        if network is self._network and not self._connected.done():
            self._connected.set_result(None)
        else:
            network.late_replies += 1

    def _attach(self, protocol: Any) -> None:
        self._protocol = protocol
        protocol.connection_made(self)
        self._schedule_delivery()

    def end_after_crash(self, network: Network) -> None:
        """`network` is that of the node's next process."""
        other = self._other
        is_connected = other is not None and other._is_open() and other._protocol is not None
        if other and is_connected and network.node.choices.happens("eof_at_exit", 3 / 4):
            self._has_exited = True
            network.streams[self] = None
            self._signal(network, "TcpClose", other._on_exit)
        else:
            self.reset_peer(network)

    def _on_exit(self, network: Network) -> None:
        if network is self._network:
            # What has not arrived was still in the process's own buffer.
            self._held = {}
            self._deliver_eof()
            if network.node.choices.happens("early_failures", 1 / 2):
                network.restarting.add(self._peer)

    def reset_peer(self, network: Network) -> None:
        """`network` is that of the node's current process, which may be a later one than this end's."""
        if self._other and self._other._is_open():
            network.streams[self] = None  # If the reset is lost in another crash, the next process repeats it.
            self._signal(network, "TcpReset", self._other._on_reset)

    def _on_reset(self, network: Network) -> None:
        if network is not self._network:
            return
        if self._protocol is None and not self._connected.done():
            self._connected.set_exception(_refused())
        elif self._has_received_eof:
            self._finish(BrokenPipeError(errno.EPIPE, "Broken pipe"))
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

    def _has_open_peer(self) -> bool:
        return self._other is not None and self._other._is_open()

    def _finish(self, error: Exception | None) -> None:
        if not self._is_closed and self._protocol is not None:
            self._node.loop.call_soon(self._protocol.connection_lost, error)
            if self._server:
                self._server.detach(self)
        self._is_closed = True

    # ---- Receiving ----

    def _on_segment(self, number: int, network: Network, segment: Segment) -> None:
        if segment.has_arrived:
            return
        if network is not self._network:
            if self._has_exited and segment.data:
                self.reset_peer(network)
        elif not self._is_closed:
            self._held[number] = segment
            if self._node.arrivals.is_batch:
                self._node.loop.call_soon(self._deliver)
            else:
                self._deliver()
        elif segment.data:
            network.late_replies += 1
            self.reset_peer(network)

    def _deliver(self) -> None:
        # A protocol that has a length, as aiohttp's does, may be false.
        if self._protocol is None or self._has_received_eof:
            return
        if not self.is_reading() or self._delivered not in self._held:
            return
        segment = self._take_segments()
        data, choices = segment.data, self._node.choices
        if len(data) > 1 and choices.happens("split_writes", 1 / 16):
            length = 1 + int(choices.draw("split_writes") * (len(data) - 1))
            segment.data = data[length:]
            self._delivered -= 1
            self._held[self._delivered] = segment
            self._feed(data[:length])
            # The rest follows once the Raft has dealt with this part.
            self._node.loop.run_ready()
            self._deliver()
            return
        self._feed(data)
        if segment.is_last:
            self._node.loop.call_soon(self._deliver_eof)
        self._schedule_delivery()

    def _take_segments(self) -> Segment:
        """Returns the next one, with the data of those that are waiting behind it."""
        data = b""
        while True:
            segment = self._held.pop(self._delivered)
            self._delivered += 1
            if segment.data:
                self._node.accept(segment)
            data += segment.data
            following = self._held.get(self._delivered)
            # As in `Arrivals`, each term gets a step.
            if not (
                following and following.sender_term == segment.sender_term and self._node.choices.is_on("batched_arrivals")
            ):
                segment.data = data
                return segment

    def _feed(self, data: bytes) -> None:
        try:
            while data and isinstance(self._protocol, asyncio.BufferedProtocol):
                buffer = memoryview(self._protocol.get_buffer(-1))
                if not (length := min(len(buffer), len(data))):
                    raise RuntimeError("get_buffer() returned an empty buffer")
                buffer[:length], data = data[:length], data[length:]
                buffer.release()
                self._protocol.buffer_updated(length)
            if data:
                self._protocol.data_received(data)
        except Exception:
            self.abort()
            raise

    def _deliver_eof(self) -> None:
        if not self._is_closed and not self._has_received_eof:
            self._has_received_eof = True
            if not self._protocol.eof_received():
                self.close()

    def _schedule_delivery(self) -> None:
        if self._delivered in self._held:
            self._network.backlog.append(self._deliver)

    def is_reading(self) -> bool:
        return not (self._is_paused or self._is_closed)

    def get_protocol(self) -> Any:
        return self._protocol

    def set_protocol(self, protocol: Any) -> None:
        self._protocol = protocol

    def pause_reading(self) -> None:
        self._is_paused = True

    def resume_reading(self) -> None:
        self._is_paused = False
        self._schedule_delivery()

    # ---- Sending ----

    def write(self, data: Any) -> None:
        if not isinstance(data, (bytes, bytearray, memoryview)):
            raise TypeError(f"data argument must be a bytes-like object, not {type(data).__name__!r}")
        data = bytes(data)
        if data and not self._is_closed:
            if self._has_sent_eof:
                raise RuntimeError("Cannot call write() after write_eof()")
            self._segment_for(decode(data)).data += data

    def _segment_for(self, fields: Fields | None) -> Segment:
        """A message shares a packet with its header and trailer, which are often separate writes."""
        segment = self._last_segment
        if segment and self._node.is_last_output(segment) and not (fields and segment.fields):
            segment.fields = segment.fields or fields
            return segment
        segment = self._last_segment = self._new_segment(fields)
        self._sent += 1
        self._network.send_reliably(segment)
        return segment

    def _new_segment(self, fields: Fields | None) -> Segment:
        assert self._other, "only a connected stream is written to"
        return Segment(self._node.id, self._peer, fields, partial(self._other._on_segment, self._sent))

    def write_eof(self) -> None:
        if not self._has_sent_eof and not self._is_closed and self._has_open_peer():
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
        """The buffer is always empty, so the limits have no effect."""
        high = high if high is not None else 64 * 1024 if low is None else 4 * low
        self._limits = high // 4 if low is None else low, high

    def get_write_buffer_limits(self) -> tuple[int, int]:
        return self._limits


def _refused() -> OSError:
    return ConnectionRefusedError(errno.ECONNREFUSED, "Connection refused")


class Server:
    def __init__(self, network: Network, factory: Callable[[], Any], port: int | None, *, is_serving: bool) -> None:
        self.factory = factory
        self.connections: dict[Stream, None] = {}
        self._network = network
        self._address = network.bind("tcp", port, self)
        self._is_serving = is_serving
        self._closed = asyncio.Event()
        self._finished = asyncio.Event()
        self.sockets = [socket_info(self._address)["socket"]]

    def detach(self, stream: Stream) -> None:
        del self.connections[stream]
        if self._closed.is_set() and not self.connections:
            self._finished.set()

    def close(self) -> None:
        if not self._closed.is_set():
            del self._network.endpoints["tcp", self._address[1]]
            self._is_serving = False
            self._closed.set()
            if not self.connections:
                self._finished.set()

    async def __aenter__(self) -> Any:
        return self

    async def __aexit__(self, *error: object) -> None:
        self.close()
        await self.wait_closed()

    def is_serving(self) -> bool:
        return self._is_serving

    async def start_serving(self) -> None:
        self._is_serving = not self._closed.is_set()

    async def serve_forever(self) -> None:
        if self._closed.is_set():
            raise RuntimeError(f"server {self._address} is closed")
        self._is_serving = True
        try:
            await self._closed.wait()
        finally:
            self.close()
        raise asyncio.CancelledError

    async def wait_closed(self) -> None:
        await self._finished.wait()
