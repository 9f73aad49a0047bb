"""Carries the traffic between nodes, and delays or silently drops it per link. A node is known by its address."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import re
import socket
import threading
from collections.abc import Callable, Iterator

from products import GOSSIP_PORT, PEER_PORT, Address

Link = frozenset[Address | None]


class Relay:
    def __init__(self, addresses: list[Address]) -> None:
        self.addresses = addresses
        self.delays: dict[Link, float] = {}
        self.cut: set[Link] = set()
        self.by_host = {host: node for node in addresses for host in (node.listening, node.advertised)}
        self.datagram_sockets: dict[Address, socket.socket] = {}

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        is_ready, is_done = threading.Event(), threading.Event()
        thread = threading.Thread(target=lambda: asyncio.run(self.serve(is_ready.set, is_done.wait)))
        thread.start()
        try:
            if not is_ready.wait(10):
                raise TimeoutError("the relay did not start")
            yield
        finally:
            is_done.set()
            thread.join()

    async def serve(self, announce: Callable[[], None], wait_for_end: Callable[[], bool]) -> None:
        with contextlib.ExitStack() as listeners:
            for node in self.addresses:
                for port in (PEER_PORT, GOSSIP_PORT):
                    accept = functools.partial(self.carry_connection, node, port)
                    listeners.callback((await asyncio.start_server(accept, node.advertised, port)).close)
                datagrams = listeners.enter_context(socket.socket(type=socket.SOCK_DGRAM))
                datagrams.bind((node.advertised, GOSSIP_PORT))
                self.datagram_sockets[node] = datagrams
                asyncio.get_running_loop().add_reader(datagrams, self.carry_datagram, node)
                listeners.callback(asyncio.get_running_loop().remove_reader, datagrams)
            announce()
            await asyncio.to_thread(wait_for_end)

    def is_cut(self, link: Link) -> bool:
        # Health probes and Consul's gossip over TCP do not reveal their sender, which may be across any cut.
        return any(link - {None} <= cut for cut in self.cut)

    def carry_datagram(self, receiver: Address) -> None:
        data, (host, _) = self.datagram_sockets[receiver].recvfrom(1 << 16)
        sender = self.by_host.get(host)
        link = frozenset((sender, receiver))
        if sender and not self.is_cut(link):
            # It leaves from the sender's advertised address, so that the reply also passes through the relay.
            send = self.datagram_sockets[sender].sendto
            asyncio.get_running_loop().call_later(self.delays.get(link, 0), send, data, (receiver.listening, GOSSIP_PORT))

    async def carry_connection(
        self, receiver: Address, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        with contextlib.suppress(OSError, asyncio.CancelledError), contextlib.closing(writer):
            opening = await reader.read(1 << 16)
            # Consul dials from its own address. etcd does not, but names itself in a header.
            header = re.search(rb"X-PeerURLs: http://([\d.]+)", opening, re.IGNORECASE)
            host = header[1].decode() if header else writer.get_extra_info("peername")[0]
            link = frozenset((self.by_host.get(host), receiver))
            # On a real link, the handshake would have taken a round trip.
            await asyncio.sleep(2 * self.delays.get(link, 0))
            if not self.is_cut(link):
                far_reader, far_writer = await asyncio.open_connection(receiver.listening, port)
                with contextlib.closing(far_writer):
                    await self.exchange(link, opening, (reader, far_writer), (far_reader, writer))
            await self.wait_until_healed(link)

    async def exchange(
        self, link: Link, opening: bytes, *directions: tuple[asyncio.StreamReader, asyncio.StreamWriter]
    ) -> None:
        """Returns when either end has closed, or when a cut that lost some of the data has healed."""
        tasks = []
        for (reader, writer), first in zip(directions, (opening, b"")):
            in_flight: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()
            tasks.append(asyncio.create_task(self.receive(link, reader, first, in_flight)))
            tasks.append(asyncio.create_task(self.deliver(in_flight, writer)))
        await asyncio.wait(tasks[1::2], return_when=asyncio.FIRST_COMPLETED)
        await self.wait_until_healed(link)
        for task in tasks:
            task.cancel()

    async def receive(
        self, link: Link, reader: asyncio.StreamReader, first: bytes, in_flight: asyncio.Queue[tuple[float, bytes]]
    ) -> None:
        now = asyncio.get_running_loop().time
        with contextlib.suppress(OSError):
            while (data := first or await reader.read(1 << 16)) and not self.is_cut(link):
                in_flight.put_nowait((now() + self.delays.get(link, 0), data))
                first = b""
        in_flight.put_nowait((now() + self.delays.get(link, 0), b""))

    async def deliver(self, in_flight: asyncio.Queue[tuple[float, bytes]], writer: asyncio.StreamWriter) -> None:
        while True:
            arrival, data = await in_flight.get()
            if (remaining := arrival - asyncio.get_running_loop().time()) > 0:
                await asyncio.sleep(remaining)
            if not data or writer.is_closing():
                return
            writer.write(data)

    async def wait_until_healed(self, link: Link) -> None:
        while self.is_cut(link):
            await asyncio.sleep(0.02)
