"""Completes the event loop with UDP and TCP endpoints, and refuses the rest of its interface."""

from __future__ import annotations

import asyncio
import errno
import socket
from collections.abc import Callable
from functools import partial
from typing import Any

from .decoding import decode
from .loop import Scheduler
from .messages import Packet
from .network import Address, Network
from .streams import Server, Stream, socket_info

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
        if len(data) > _MAX_DATAGRAM:
            self._protocol.error_received(OSError(errno.EMSGSIZE, "Message too long"))
        elif not self._is_closed:
            node, data = self._network.node, bytes(data)
            to, port = self._network.route(addr or self._remote)
            node.transmit(Packet(node.id, to, decode(data), partial(self._arrive, port, data)))

    def _arrive(self, port: int, data: bytes, network: Network, packet: Packet) -> None:
        if receiver := network.endpoints.get(("udp", port)):
            network.node.accept(packet)
            receiver._protocol.datagram_received(data, self._address)

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            del self._network.endpoints["udp", self._address[1]]
            self._network.node.loop.call_soon(self._protocol.connection_lost, None)

    abort = close

    def is_closing(self) -> bool:
        return self._is_closed


class Endpoints(Scheduler):
    """Options for sockets and TLS are ignored: they do not change what a peer reads."""

    network: Network

    async def create_datagram_endpoint(
        self, protocol_factory: Callable[[], Any], local_addr: Any = None, remote_addr: Any = None, **options: Any
    ) -> tuple[Datagrams, Any]:
        self._refuse_socket(options)
        protocol = protocol_factory()
        transport = Datagrams(self.network, protocol, local_addr and local_addr[1], remote_addr)
        protocol.connection_made(transport)
        return transport, protocol

    async def create_server(
        self, protocol_factory: Callable[[], Any], host: Any = None, port: Any = None, **options: Any
    ) -> Server:
        self._refuse_socket(options)
        return Server(self.network, protocol_factory, port)

    async def create_connection(
        self, protocol_factory: Callable[[], Any], host: Any = None, port: Any = None, **options: Any
    ) -> tuple[Stream, Any]:
        if isinstance(options.get("sock"), tuple):
            host, port = options.pop("sock")  # From `choose_address`.
        self._refuse_socket(options)
        peer, port = self.network.route((host, port))
        return await Stream(self.network, peer, self.network.allocate(), (host, port)).connect(protocol_factory)

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> list[Any]:
        return [(socket.AF_INET, options.get("type") or socket.SOCK_STREAM, 0, "", (host, port))]

    def _refuse_socket(self, options: dict[str, Any]) -> None:
        if options.get("sock"):
            self.refuse("a real socket is not simulated; pass a host and a port instead of `sock`")


async def choose_address(addr_infos: Any, **options: Any) -> Address:
    """Replaces the function with which aiohttp opens the socket that it passes to `create_connection`."""
    return addr_infos[0][4][0], addr_infos[0][4][1]


def _refusal(name: str) -> Callable[..., None]:
    remedy = "the kit runs the loop, so only create and await things in start()"
    message = f"loop.{name}() is not simulated; {remedy if name in ('run_forever', 'stop', 'close') else USE_ENDPOINTS}"
    return lambda loop, *_, **__: loop.refuse(message)


# The interface grows with each version of Python, so the class is built from whatever this one has.
_MISSING = [name for name in vars(asyncio.AbstractEventLoop) if name[0] != "_" and not hasattr(Endpoints, name)]
Loop: type[Endpoints] = type("Loop", (Endpoints, asyncio.AbstractEventLoop), {name: _refusal(name) for name in _MISSING})
