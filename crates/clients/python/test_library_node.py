"""Tests of `LibraryNode`, which give the client events and compare its responses."""

from __future__ import annotations

import json
import os
import pydoc
import subprocess
import sys
import unittest
from functools import partial
from pathlib import Path
from typing import Any

import simulated
import whitewater
from whitewater import LibraryNode, Node, Snapshot, Step, StoredEntry, StoredSnapshot

START = {"voters": 5, "heartbeat": 1, "election_timeout": [2, 3], "options": {"members": 3}, "luck": 1, "term": 0}


class Probe(simulated.SimulatedLibraryNode):
    step: Step | None

    def __init__(self, **disk: Any) -> None:
        super().__init__({"node": 1, "now": 0, **START, "log": [], **disk})
        self._step("start", {"now": 0})

    def change_step(self, step: Step | None) -> None:
        self.step = step

    def deliver(self, event: str, now: int, **fields: Any) -> Any:
        """Returns the response, which includes the effects of calls made since the previous event."""
        return json.loads(whitewater._step(Probe, {1: self}, event, {"node": 1, "now": now, **fields}))


def hello(program: str) -> Any:
    command = [sys.executable, "-c", f"from whitewater import *\n{program}"]
    environment = {**os.environ, "PYTHONHASHSEED": "0"}  # Otherwise the client restarts Python, without the program.
    ended = subprocess.run(
        command, input=b'{"hello":{}}\n', capture_output=True, check=True, cwd=Path(__file__).parent, env=environment
    )
    return json.loads(ended.stdout)


class Tests(unittest.TestCase):
    def test_pydoc_describes_every_attribute(self) -> None:
        for node_class in (Node, LibraryNode):
            names = [name for name in node_class.__annotations__ if not name.startswith("_")]
            text = pydoc.render_doc(node_class).partition("Methods defined here")[0]
            self.assertEqual([name for name in names if f"`{name}`" not in text], [])

    def test_tasks_run_in_order_of_deadline_then_of_scheduling(self) -> None:
        node, order = Probe(), list[int]()
        tasks = [node.after(10 if number % 2 else 20, partial(order.append, number)) for number in range(1000)]
        self.assertTrue(tasks[1].cancel())
        self.assertEqual(node.deliver("timer", 0, timer=7), {"effects": [{"set_timer": [255, 10]}]})
        responses = [node.deliver("timer", 15, timer=255) for _ in range(999)]
        self.assertEqual(order, [*range(3, 1000, 2), *range(0, 1000, 2)])
        self.assertEqual([responses[i]["effects"][0]["set_timer"][1] for i in (0, 498)], [0, 5])
        self.assertEqual((responses[-1], tasks[0].cancel()), ({}, False))

    def test_the_task_timer_starts_before_a_sync_and_stops_with_the_last_task(self) -> None:
        node = Probe()
        node.keep("")
        node.sync()
        task = node.after(10, node.halt)
        self.assertEqual(node.deliver("timer", 0, timer=7)["effects"], [{"set_timer": [255, 10]}, {"keep": ""}, "sync"])
        task.cancel()
        self.assertEqual(node.deliver("timer", 5, timer=7), {"effects": [{"cancel_timer": 255}]})

    def test_state_is_read_after_a_task_and_sent_only_if_changed(self) -> None:
        class Counting(Probe):
            applied = 0

            def update_state(self) -> None:
                self.commit_index = self.last_applied = self.applied

        node = Counting()
        node.after(0, lambda: setattr(node, "applied", simulated.monotonic_ns()))
        self.assertEqual(node.deliver("timer", 4, timer=255)["state"]["last_applied"], 4)
        self.assertEqual(node.deliver("timer", 5, timer=7), {})

    def test_only_an_empty_original_disk_is_a_first_start(self) -> None:
        self.assertTrue(Probe().is_first_start and Probe(index_offset=1).is_first_start)
        disks: list[dict[str, Any]] = [{"term": 1}, {"log": [{"term": 0}]}, {"values": {"a": ""}}]
        for disk in [*disks, {"replacement_disk": True}]:
            self.assertFalse(Probe(**disk).is_first_start, disk)

    def test_stored_entries_have_indexes_and_payloads(self) -> None:
        snapshot = {"last_index": 4, "last_term": 1, "state": "s", "payload": "p", "members": {"voters": [1]}}
        node = Probe(snapshot=snapshot, log=[{"term": 1}, {"term": 2, "payload": "q"}], retained=[[3, {"term": 1}]])
        self.assertEqual(node.stored_log, {5: StoredEntry(1), 6: StoredEntry(2, payload="q")})
        self.assertEqual(node.stored_retained, {3: StoredEntry(1)})
        self.assertEqual(node.stored_snapshot, StoredSnapshot(4, 1, "s", "p", {"voters": [1]}))
        self.assertEqual((node.snapshot, node.log[2]), ((4, 1, "s"), (2, None, None)))
        self.assertEqual(list(Probe(index_offset=7, log=[{"term": 1}]).stored_log), [8])

    def test_steps_start_from_the_reported_configuration(self) -> None:
        node = Probe()
        for kind, number, voters, learners in [
            ("add_learner", 4, [1, 2, 3], [4]),
            ("add_voter", 5, [1, 2, 3, 5], [4]),
            ("demote", 2, [1, 3, 5], [2, 4]),
            ("promote", 4, [1, 3, 4, 5], [2]),
            ("remove", 2, [1, 3, 4, 5], []),
        ]:
            node.deliver("change_members", 0, members={"voters": [1]}, step={"kind": kind, "node": number})
            node.members = {"voters": voters, "learners": learners}
            self.assertEqual(node.step, (kind, number, node.members))
        node.deliver("change_members", 0, members=node.members)
        self.assertIsNone(node.step)

    def test_chunks_of_different_snapshots_are_never_mixed(self) -> None:
        node, old, new = Probe(), Snapshot(4, 1, "old"), Snapshot(9, 1, "new")
        chunks = [(old, 2, b"x"), (new, 3, b"c"), (new, 1, b"a"), (new, 1, b"a"), (old, 2, b"x"), (new, 2, b"b")]
        results = [node.add_chunk(snapshot, number, 3, data) for snapshot, number, data in chunks]
        self.assertEqual(results, [(1, b""), (1, b""), (2, b""), (2, b""), (1, b""), (0, b"abc")])
        stored = [{"store_chunk": {"last_index": 9, "number": number, "count": 3}} for number in (1, 2, 3)]
        self.assertEqual(node.deliver("timer", 0, timer=7), {"effects": stored})

    def test_misuse_names_the_remedy(self) -> None:
        node = Probe()
        self.assertRaisesRegex(ValueError, "message_references=True", node.send_object, 2, "Any", None)
        self.assertRaisesRegex(ValueError, "reference.. has returned", node.dereference, "0")
        self.assertRaisesRegex(ValueError, "from 0 to 254", node.set_timer, 255, 1)
        self.assertRaisesRegex(ValueError, "numbered from 1", node.add_chunk, Snapshot(), 0, 3)

    def test_a_portable_run_refuses_handles(self) -> None:
        self.assertTrue(hello("play(LibraryNode, portable=True)")["portable"])
        node = Probe(portable=True)
        self.assertRaisesRegex(whitewater.AdapterError, "encoded message", node.send_object, 2, "Any", None)
        self.assertRaisesRegex(whitewater.AdapterError, "encoded value", node.reference, None)

    def test_a_plain_node_may_use_the_same_names(self) -> None:
        added = {*vars(LibraryNode), *vars(LibraryNode)["__annotations__"]} - {*dir(Node)}
        node = Node({"node": 1, **START, "log": []})
        self.assertEqual([name for name in added if hasattr(node, name) and not name.startswith("__")], [])
        self.assertNotIn("change_steps", hello("class Own(Node): change_step = 1\nplay(Own)"))

    def test_the_step_alarm_does_not_kill_a_program_that_is_exiting(self) -> None:
        exits_slowly = "import time\nclass Slow:\n    def __del__(self, sleep=time.sleep): sleep(0.7)\nslow = Slow()\n"
        self.assertEqual(hello(exits_slowly + "play(Node)")["name"], "Node")

    def test_hello_declares_only_what_is_set(self) -> None:
        plain = hello("play(LibraryNode)")
        self.assertEqual(list(plain), ["name", "version", "options", "transfer", "leases"])
        declared = hello(
            "class LibraryNode(LibraryNode): change_step = print\n"
            "play(LibraryNode, message_references=True, unsupported_changes=['demote'], time_scale=20)"
        )
        added = {"message_references": True, "change_steps": True, "unsupported_changes": ["demote"], "time_scale": 20}
        self.assertEqual(declared, {**plain, **added})


if __name__ == "__main__":
    unittest.main()
