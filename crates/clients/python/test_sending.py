"""Checks what `send` tells the checkers, and that a receiver shares nothing with the sender."""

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
IDENTITIES = """from operator import is_
from whitewater import Entry, Node, play
SENT = KIND, TEXT, NUMBER, ENTRY = "Test", "full", 100_000, Entry(1, "c1#1")
class Compares(Node):
    def started(self):
        self.send(2, KIND, text=TEXT, number=NUMBER, entries=[ENTRY])
    def message(self, sender, kind, term, fields):
        received = kind, fields["text"], fields["number"], fields["entries"][0]
        self.keep(f"equal: {received == SENT}, shared: {sum(map(is_, received, SENT))}")
play(Compares, interleave_runs=True)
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
        self.seen = repr(fields)
        destroy(fields)

    def sent(self, **fields: Any) -> Any:
        self.send(2, "Test", **fields)
        destroy(fields)
        return json.loads("{" + self._answer() + "}")["effects"][0]["send"]


class Sending(unittest.TestCase):
    def test_fields_arrive_as_json_values_whatever_was_sent_before(self) -> None:
        node = Receiver(START)
        messages: list[dict[str, Any]] = [
            {"entries": [Entry(1, "c1#1"), Entry(1)], "granted": True, "hint": None},
            {"entries": [Entry(1, "c1#2"), Entry(1)], "granted": True, "hint": None},
            {"entries": []},
            {"entries": (Entry(1),)},
            {"entries": [[1, None]]},
            {"entries": [Entry(1, None, {"voters": [1]})]},
            {"pair": (1, 2), "by_node": {1: [2]}},
            *({"equal": value} for value in (0, False, 0.0, -0.0, (0,), (False,))),
        ]
        for fields in messages:
            expected = json.loads(json.dumps(fields))
            if "entries" in expected:
                expected["entries"] = [Entry(*entry) for entry in expected["entries"]]
            node._step("message", {"now": 0, "from": 2, "message": node.sent(**fields)["message"]})
            self.assertEqual(node.seen, repr(expected))

    def test_checkers_get_the_fields_of_each_message(self) -> None:
        node = Receiver(START)
        for node.term, index, count in [(1, 4, 0), (1, 4, 0), (2, 4, 0), (2, 5, 0), (2, 5, 2), (1, 4, 0)]:
            sent = node.sent(prev_log_index=index, prev_log_term=1, entries=[Entry(1)] * count, commit_index=3)
            del sent["message"]
            checked = {"log_position": [index, 1], "prev_log_index": index, "entries": count, "commit_index": 3}
            self.assertEqual(sent, {"to": 2, "kind": "Test", "term": node.term, **checked})

    def test_interleaved_runs_deliver_new_objects(self) -> None:
        env = {**os.environ, "PYTHONPATH": str(Path(whitewater.__file__).parent), "PYTHONHASHSEED": "0"}
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "node.py").write_text(IDENTITIES)
            command = [sys.executable, str(Path(folder, "node.py"))]
            with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env, text=True) as program:

                def ask(event: str, fields: dict[str, Any]) -> Any:
                    assert program.stdout
                    print(json.dumps({event: {"slot": 0, "now": 0, **fields}}), file=program.stdin, flush=True)
                    return json.loads(program.stdout.readline()).get("effects")

                ask("run", {})
                message = ask("start", START)[0]["send"]["message"]
                effects = ask("message", {"node": 1, "from": 2, "message": message})
        self.assertEqual(effects, [{"keep": "equal: True, shared: 0"}])


if __name__ == "__main__":
    unittest.main()
