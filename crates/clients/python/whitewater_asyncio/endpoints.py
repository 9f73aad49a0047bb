"""Completes the event loop with UDP and TCP endpoints, and refuses the rest of its interface."""

from __future__ import annotations

import asyncio
import errno
import inspect
import socket
from collections.abc import Callable
from functools import cache, partial
from typing import Any

from .decoding import decode
from .loop import Scheduler
from .messages import Packet
from .network import Address, Network, normal
from .streams import Server, Stream, socket_info
from .threads import Threads

_MAX_DATAGRAM = 65507
USE_ENDPOINTS = "use asyncio's streams or datagram endpoints, or replace the transport with Adapter.call()"


class Datagrams(asyncio.DatagramTransport):
    """UDP: a datagram can be lost, late or duplicated."""

    def __init__(self, network: Network, protocol: Any, port: int | None, remote: Address | None) -> None:
        self._address = network.bind("udp", port, self)
        super().__init__(socket_info(self._address, remote))
        self._network = network
        self._protocol = protocol
        self._remote = remote
        self._is_closed = False

    def sendto(self, data: Any, addr: Any = None) -> None:
        if not isinstance(data, (bytes, bytearray, memoryview)):
            raise TypeError(f"data argument must be a bytes-like object, not {type(data).__name__!r}")
        if self._remote and addr is not None and (type(addr) is not tuple or normal(addr) != normal(self._remote)):
            raise ValueError(f"Invalid address: must be None or {self._remote}")
        address, node = addr or self._remote, self._network.node
        if self._is_closed:
            return
        if not (isinstance(address, tuple) and len(address) >= 2 and isinstance(address[1], int)):
            # To asyncio, an error of the socket other than an OSError is fatal.
            error = TypeError(f"sendto(): {address!r} is not a tuple of a host and a port number")
            node.loop.log_error(error)
            self._close(error)
        elif len(data) > _MAX_DATAGRAM:
            self._protocol.error_received(OSError(errno.EMSGSIZE, "Message too long"))
        else:
            to, port = self._network.route(address)
            packet = self._new_packet(to, port, bytes(data))
            packet.is_datagram = True
            node.transmit(packet)

    def _new_packet(self, to: int, port: int, data: bytes) -> Packet:
        return Packet(self._network.node.id, to, decode(data), partial(self._arrive, port, data))

    def _receive(self, packet: Packet, data: bytes, source: Address) -> None:
        # A connected socket hears only its peer.
        if not self._remote or self._network.route(self._remote) == (packet.sender, source[1]):
            self._network.node.accept(packet)
            self._protocol.datagram_received(data, source)

    def _arrive(self, port: int, data: bytes, network: Network, packet: Packet) -> None:
        if receiver := network.endpoints.get(("udp", port)):
            receiver._receive(packet, data, self._address)
        elif self._remote:
            refusal = Packet(packet.to, packet.sender, None, self._on_refusal)
            refusal.metadata = '"kind":"PortUnreachable"'
            network.node.transmit(refusal)

    def _on_refusal(self, network: Network, _packet: Packet) -> None:
        if network is self._network and not self._is_closed:
            self._protocol.error_received(ConnectionRefusedError(errno.ECONNREFUSED, "Connection refused"))

    def close(self) -> None:
        self._close(None)

    def _close(self, error: Exception | None) -> None:
        if not self._is_closed:
            self._is_closed = True
            del self._network.endpoints["udp", self._address[1]]
            self._network.node.loop.call_soon(self._protocol.connection_lost, error)

    abort = close

    def is_closing(self) -> bool:
        return self._is_closed


class Endpoints(Scheduler):
    """Options for sockets and TLS are ignored: they do not change what a peer reads."""

    network: Network
    threads: Threads
    datagrams_class = Datagrams
    stream_class = Stream

    def run_in_executor(self, executor: object, func: Any, *arguments: Any) -> asyncio.Future[Any]:
        return self.threads.submit(executor, func, arguments)

    def set_default_executor(self, executor: object) -> None:
        self.threads.default_executor = executor

    async def create_datagram_endpoint(
        self, protocol_factory: Callable[[], Any], local_addr: Any = None, remote_addr: Any = None, **options: Any
    ) -> tuple[Datagrams, Any]:
        self._check_options("create_datagram_endpoint", options)
        protocol = protocol_factory()
        transport = self.datagrams_class(self.network, protocol, local_addr and local_addr[1], remote_addr)
        protocol.connection_made(transport)
        return transport, protocol

    async def create_server(
        self, protocol_factory: Callable[[], Any], host: Any = None, port: Any = None, **options: Any
    ) -> Server:
        self._check_options("create_server", options)
        return Server(self.network, protocol_factory, port, is_serving=options.get("start_serving", True))

    async def create_connection(
        self, protocol_factory: Callable[[], Any], host: Any = None, port: Any = None, **options: Any
    ) -> tuple[Stream, Any]:
        if isinstance(options.get("sock"), tuple):
            host, port = options.pop("sock")  # From `choose_address`.
        self._check_options("create_connection", options)
        peer, port = self.network.route((host, port))
        stream = self.stream_class(self.network, peer, self.network.allocate(), (host, port))
        return await stream.connect(protocol_factory)

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> list[Any]:
        return [(socket.AF_INET, options.get("type") or socket.SOCK_STREAM, 0, "", (host, port))]

    def _check_options(self, method: str, options: dict[str, Any]) -> None:
        if options:
            _real_signature(method).bind_partial(**options)
        if options.get("sock"):
            self.refuse("a real socket is not simulated; pass a host and a port instead of `sock`")


@cache
def _real_signature(method: str) -> inspect.Signature:
    return inspect.signature(getattr(asyncio.BaseEventLoop, method))


async def choose_address(addr_infos: Any, **options: Any) -> Address:
    """Replaces the function with which aiohttp opens the socket that it passes to `create_connection`."""
    return addr_infos[0][4][0], addr_infos[0][4][1]


def _refusal(name: str) -> Callable[..., None]:
    is_about_the_loop = name.startswith(("run_", "stop", "close", "shutdown_")) or name.endswith("_factory")
    remedy = "the kit runs the loop, so only create and await things in start()" if is_about_the_loop else USE_ENDPOINTS
    message = f"loop.{name}() is not simulated; {remedy}"
    return lambda loop, *_, **__: loop.refuse(message)


# The interface grows with each version of Python, so the class is built from whatever this one has.
_MISSING = [name for name in vars(asyncio.AbstractEventLoop) if name[0] != "_" and not hasattr(Endpoints, name)]
Loop: type[Endpoints] = type("Loop", (Endpoints, asyncio.AbstractEventLoop), {name: _refusal(name) for name in _MISSING})
