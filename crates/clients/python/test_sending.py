"""Checks that a receiver cannot tell whether its message travelled as JSON or as a handle."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

import whitewater
from whitewater import Entry, Node

START = {"node": 1, "voters": 2, "heartbeat": 1, "election_timeout": [2, 3], "options": {}, "luck": 0, "term": 1, "log": []}
RULES = """import enum
Role, FULL = enum.Enum("Role", "LEADER"), "full"
def is_full(value): return """
PROGRAM = """import rules, whitewater
class Sender(whitewater.Node):
    def started(self): self.send(2, "Test", size=rules.FULL)
whitewater.play(Sender, interleave_runs=True)
"""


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

    def test_code_that_compares_identities_gets_json(self) -> None:
        events = [{"run": {"slot": 0}}, {"start": {**START, "slot": 0, "now": 0}}]
        for condition, gets_json in {
            "value is None or value is not Role.LEADER": False,
            "value is FULL": True,
            "0 < value is not FULL": True,
            "id(value) == id(FULL)": True,
        }.items():
            with self.subTest(condition), tempfile.TemporaryDirectory() as folder:
                Path(folder, "rules.py").write_text(RULES + condition)
                Path(folder, "node.py").write_text(PROGRAM)
                output = subprocess.check_output(
                    [sys.executable, Path(folder, "node.py")],
                    input="".join(json.dumps(event) + "\n" for event in events),
                    env={**os.environ, "PYTHONPATH": str(Path(whitewater.__file__).parent)},
                    text=True,
                )
                self.assertIn('"send"', output)
                self.assertEqual('"full"' in output, gets_json, output)


if __name__ == "__main__":
    unittest.main()
