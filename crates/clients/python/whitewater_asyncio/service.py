"""The service above the Raft: it submits commands, applies entries and replies to clients."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING

from whitewater import AdapterError

if TYPE_CHECKING:
    from .node import AsyncioNode

# Any other exception from `submit` is the Raft's way to say that it has lost its leadership, or timed out.
_BUGS = (AssertionError, AttributeError, NameError, NotImplementedError, TypeError)


class Service:
    def __init__(self, node: AsyncioNode) -> None:
        self._node = node
        self._view = node.view
        self._history = node.view.history
        self._pending: set[str] = set()

    def request(self, command: str) -> None:
        node = self._node
        self._pending.add(command)
        try:
            result = node.adapter.submit(self._history.new_token(command))
        except Exception as error:  # noqa: BLE001
            result = error
        if result is not None and inspect.isawaitable(result):
            node.loop.create_task(self._await_result(command, result))
        else:
            self._handle_result(command, result)

    async def _await_result(self, command: str, result: Awaitable[object]) -> None:
        try:
            self._handle_result(command, await result)
        except Exception as error:  # noqa: BLE001
            self._handle_result(command, error)

    def _handle_result(self, command: str, result: object) -> None:
        if isinstance(result, _BUGS):
            self._node.loop.fail(result)
        elif isinstance(result, Exception):
            self._node.loop.log_error(result, is_uncaught=False)
        if (result is False or isinstance(result, Exception)) and command in self._pending:
            self._pending.remove(command)
            self._node.refuse(command)

    def applied(self, entry: object) -> Callable[[], None]:
        """Returns the work to do at the end of the step, when the log is known."""
        return partial(self._apply_reported, self._history.commands_in(entry))

    def acknowledged(self, token: str) -> Callable[[], None]:
        return partial(self._check_acknowledged, self._history.commands_in(token))

    def catch_up(self, until: str | None = None) -> None:
        """Applies what `applied` does not report: no-ops, a snapshot's entries, or all up to `last_applied`."""
        node, view = self._node, self._view
        while node.last_applied < view.commit_index and node.last_applied < len(view.log):
            command = view.log[node.last_applied].command
            if command and (command == until or node.last_applied >= max(view.snapshot_index, view.last_applied or 0)):
                return
            self._apply(command)

    def _apply_reported(self, commands: list[str]) -> None:
        if self._view.last_applied is not None:
            raise AdapterError("the adapter calls applied(), and inspect() sets last_applied; remove one of them")
        for command in commands:
            self.catch_up(until=command)
            self._apply(command)  # If it is not the next entry, the checks report that.

    def _apply(self, command: str | None) -> None:
        node = self._node
        node.last_applied += 1
        node.apply(node.last_applied, [command])
        if command in self._pending:
            self._pending.remove(command)
            node.reply(command, node.last_applied)

    def _check_acknowledged(self, commands: list[str]) -> None:
        for command in commands:
            if not any(entry.command == command for entry in reversed(self._history.committed.values())):
                raise AssertionError(f"the Raft has acknowledged {command} to its caller, but no node has committed it")
