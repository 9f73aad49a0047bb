"""Checks that a receiver cannot tell whether its message travelled as JSON or as a handle."""

from __future__ import annotations

import json
import unittest
from typing import Any

import whitewater
from whitewater import Entry, Node

START = {"node": 1, "voters": 2, "heartbeat": 1, "election_timeout": [2, 3], "options": {}, "luck": 0, "term": 1, "log": []}


def destroy(value: Any) -> None:
    if isinstance(value, (dict, list, tuple)):
        for part in value.values() if isinstance(value, dict) else value:
            destroy(part)
        if not isinstance(value, tuple):
            value.clear()


class Receiver(Node):
    seen = ""

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        self.seen += repr((kind, term, fields))
        destroy(fields)


def exchange(is_interleaved: bool) -> tuple[str, int]:
    """Delivers each message twice, while both sides change it. Returns what arrived, and the number of handles."""
    whitewater._host.run = whitewater._Run(is_interleaved)
    node = Receiver(START)
    messages: list[dict[str, Any]] = [
        {"entries": [Entry(1, "c1#1"), Entry(1)], "granted": True, "hint": None},
        {"entries": [Entry(1, "c1#1"), Entry(1)]},
        {"entries": []},
        {"entries": (Entry(1),)},
        {"entries": [[1, None]]},
        {"entries": [Entry(1, None, {"voters": [1]})]},
        {"pair": (1, 2), "by_node": {1: [2]}},
    ]
    for fields in messages:
        node.send(2, "Test", **fields)
        destroy(fields)
    response = "{" + node._answer() + "}"
    for _ in range(2):
        for effect in json.loads(response)["effects"]:
            node._step("message", {"now": 0, "from": 2, "message": effect["send"]["message"]})
    return node.seen, len(whitewater._host.run.messages)


class Sending(unittest.TestCase):
    def test_handles_deliver_what_json_does(self) -> None:
        expected, handles = exchange(False)
        self.assertEqual(handles, 0)
        self.assertEqual(exchange(True), (expected, 3))


if __name__ == "__main__":
    unittest.main()
