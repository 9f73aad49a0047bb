"""The class that a user writes."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import MutableMapping
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .node import AsyncioNode
    from .state import State


class Adapter(ABC):
    """One node of your Raft. A crash discards the object, and a restart creates a new one."""

    def __init__(self, node: AsyncioNode) -> None:
        self.__node = node
        self.id: int = node.id
        """This node's number, from 1."""
        self.address = self.address_of(node.id)
        self.peers = {peer: self.address_of(peer) for peer in node.peers}
        """The host and port of every other node, by number."""
        self.storage: MutableMapping[str, Any] = node.disk.storage
        """Holds copies of any values that pickle accepts. An assignment is durable when it returns."""

    # ---- Override these ----

    @abstractmethod
    def start(self) -> object:
        """Creates and starts the Raft. It is usually `async`, and may then run forever."""

    @abstractmethod
    def submit(self, command: str) -> object:
        """Gives a leader a command, which you may wrap in any value. It may be `async`.

        Return False or raise to refuse it. The client gets its reply when this node applies the command.
        """

    @abstractmethod
    def inspect(self) -> State:
        """Returns the Raft's state, without changing it. Called after every step."""

    def address_of(self, node: int) -> tuple[str, int]:
        """Where a node listens on the simulated network. Override it if the Raft computes its own addresses."""
        return "127.0.0.1", 9000 + node

    # ---- Call these ----

    def applied(self, *entry: object) -> None:
        """Reports that the Raft has applied an entry. Pass anything that contains its command."""
        self.__node.emit(self.__node.service.applied(entry[0] if len(entry) == 1 else entry))

    def acknowledged(self, command: str) -> None:
        """Reports that the Raft has told its caller that a command is committed, which is then checked."""
        self.__node.emit(self.__node.service.acknowledged(command))

    async def call(self, peer: int, method: str, /, *arguments: object, **named: object) -> Any:
        """Calls a method of a peer's adapter, such as "raft.request_vote", over the simulated network.

        Raises ConnectionError if the method raises, or within half of the max election timeout if no reply comes.
        """
        return await self.__node.calls.call(peer, method, arguments, named)

    def send(self, peer: int, method: str, /, *arguments: object, **named: object) -> None:
        """Like `call`, but there is no reply."""
        self.__node.calls.send(peer, method, arguments, named)
