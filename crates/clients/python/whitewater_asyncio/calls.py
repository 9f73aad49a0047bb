"""RPCs for a Raft whose transport can be replaced. A request may be lost or late, and is served at most once."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import pickle
from collections.abc import Callable
from copy import deepcopy
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Any

from .decoding import Fields, extract_call
from .messages import Packet
from .network import Network

if TYPE_CHECKING:
    from .node import AsyncioNode

Arguments = tuple[tuple[object, ...], dict[str, object]]
Copy = Callable[[], Any]
"""Returns a value as it was when it was sent."""


class Calls:
    def __init__(self, node: AsyncioNode) -> None:
        self._node = node

    async def call(self, peer: int, method: str, arguments: tuple[object, ...], named: dict[str, object]) -> Any:
        loop = self._node.loop
        reply = loop.create_future()
        request = self.send(peer, method, arguments, named, reply)
        timers = [loop.call_outside(self._node.max_election_timeout / 2, _resolve, reply, None)]
        if (delay := loop.network.time_to_failure(peer)) is not None:
            timers.append(loop.call_outside(delay, _fail_unless_arrived, request, reply))
        try:
            data = await reply
        finally:
            for timer in timers:
                timer.cancel()
        if data is None:
            raise ConnectionError(f"node {peer} did not reply to {method}")
        return data()

    def send(
        self, peer: int, method: str, arguments: tuple[object, ...], named: dict[str, object], reply: Any = None
    ) -> Packet:
        node = self._node
        if peer != node.id and peer not in node.peers:
            node.loop.refuse(f"there is no node {peer!r}; pass a key of self.peers")
        try:
            # The peer has the same method, whose parameters give names to the values.
            values = inspect.signature(attrgetter(method)(node.adapter)).bind(*arguments, **named).arguments
        except (AttributeError, TypeError) as error:
            node.loop.refuse(f"cannot call {method}: {error}; name a method of the adapter, such as raft.request_vote")
        fields = extract_call(dict(values), method.rpartition(".")[2])
        request = self._new_request(peer, fields, method, (arguments, named), reply)
        node.transmit(request)
        return request

    def _new_request(self, peer: int, fields: Fields, method: str, values: Arguments, reply: Any) -> Packet:
        node, data = self._node, self._copy(values)

        def arrive(network: Network, request: Packet) -> None:
            node.loop.network.unreached_since.pop(peer, None)
            network.node.calls._receive(request, method, data, reply)

        return Packet(node.id, peer, fields, arrive)

    def _new_reply(self, request: Packet, fields: Fields, result: object, reply: Any) -> Packet:
        return Packet(request.to, request.sender, fields, partial(_return, reply, self._copy(result)))

    def _receive(self, request: Packet, method: str, data: Copy, reply: object) -> None:
        if not request.has_arrived and self._node.accepts_calls():
            self._node.accept(request)
            self._node.loop.create_task(self._serve(request, method, data, reply))

    async def _serve(self, request: Packet, method: str, data: Copy, reply: object) -> None:
        arguments, named = data()
        result = attrgetter(method)(self._node.adapter)(*arguments, **named)
        if inspect.isawaitable(result):
            result = await result
        if reply is not None:
            fields = extract_call([result], method.rpartition(".")[2] + "Reply")
            packet = self._new_reply(request, fields, result, reply)
            self._node.transmit(packet)
            packet.cause = request

    def _copy(self, value: object) -> Copy:
        """Pickle is faster, and gives the receiver its own classes. It rejects local and some generated ones."""
        with contextlib.suppress(pickle.PicklingError, AttributeError, TypeError):
            return partial(pickle.loads, pickle.dumps(value))
        try:
            copy = deepcopy(value)
        except TypeError as error:
            self._node.loop.refuse(f"cannot copy a message: {error}; pass only data")
        return lambda: copy


def _return(reply: Any, data: Copy, network: Network, _packet: Packet) -> None:
    if reply.cancelled():
        network.late_replies += 1
    elif reply.get_loop() is network.node.loop:  # Otherwise the caller has crashed.
        _resolve(reply, data)


def _fail_unless_arrived(request: Packet, reply: asyncio.Future[Any]) -> None:
    if not request.has_arrived:
        _resolve(reply, None)


def _resolve(reply: asyncio.Future[Any], data: Copy | None) -> None:
    if not reply.done():
        reply.set_result(data)
