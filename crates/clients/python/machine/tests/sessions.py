"""A correct async state machine that deduplicates."""

from __future__ import annotations

import asyncio
import os
from collections import defaultdict
from typing import Any

from whitewater_machine import serve

from machines import Command, command


class Sessions:
    """Is async, prints, and returns its live data as the snapshot."""

    def __init__(self) -> None:
        self.counts: dict[str, int] = defaultdict(int)
        self.seen: set[tuple[int, int]] = set()
        self.idle = asyncio.get_running_loop().create_task(asyncio.Event().wait())

    async def apply(self, command: Command) -> None:
        await asyncio.sleep(0)
        os.write(1, b'{"reply":"apply"')
        if command["id"] not in self.seen:
            self.seen.add(command["id"])
            self.counts[command["key"]] += 1

    async def snapshot(self) -> object:
        return self.counts, self.seen

    async def restore(self, data: Any) -> None:
        self.counts, self.seen = data


serve(Sessions, command, deduplicates=True)
