"""Hands packets to the Raft. A busy loop finds two of them ready in one iteration."""

from __future__ import annotations

from asyncio import TimerHandle
from functools import partial
from typing import TYPE_CHECKING

from .messages import Packet

if TYPE_CHECKING:
    from .node import AsyncioNode


class Arrivals:
    def __init__(self, node: AsyncioNode) -> None:
        self._node = node
        self._held: tuple[Packet, TimerHandle] | None = None
        self.is_batch = False

    def receive(self, packet: Packet) -> None:
        node = self._node
        if self._held:
            (first, timer), self._held = self._held, None
            timer.cancel()
            self._deliver_both(first, packet)
        # Competing vote requests are rare, and are the likeliest to race.
        elif delay := node.choices.delay("batched_arrivals", 1 / 2 if packet.kind == "request_vote" else 1 / 100, node.loop.now):
            self._held = packet, node.loop.call_outside(delay, self._release)
        else:
            self.deliver(packet)

    def deliver(self, packet: Packet) -> None:
        loop = self._node.loop
        try:
            packet.arrive(loop.network, packet)
        except Exception as error:  # noqa: BLE001
            loop.log_error(error)
        packet.has_arrived = True

    def _deliver_both(self, first: Packet, second: Packet) -> None:
        if first.sender_term != second.sender_term:
            # The checks must see the node's vote and role in each term, so each term gets a step.
            self.deliver(first)
            self._deliver_in_own_step(second)
        elif first.is_datagram:
            # A transport reads one datagram in each iteration.
            self.deliver(first)
            self._node.loop.call_soon(self.deliver, second)
        else:
            self.is_batch = True
            self.deliver(first)
            self.deliver(second)
            self.is_batch = False

    def _release(self) -> None:
        assert self._held, "the timer is cancelled when the packet is delivered"
        self._deliver_in_own_step(self._held[0])
        self._held = None

    def _deliver_in_own_step(self, packet: Packet) -> None:
        self._node.loop.network.backlog.append(partial(self.deliver, packet))
