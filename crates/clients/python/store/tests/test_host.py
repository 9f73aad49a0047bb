"""Tests the client without the whitewater command."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any, ClassVar

from whitewater_store import Entry, Limits, Snapshot, State, Store
from whitewater_store.host import Host, Message

HELLO = {"call": "hello", "protocol": 1}
OPEN = {"call": "open", "dir": "folder"}


def store_class(**members: Any) -> type[Store]:
    return type("Example", (Store,), members)


def nothing(*_: object) -> None:
    pass


def loading(state: object) -> Message:
    return Host(store_class(open=lambda *_: state)).handle(OPEN)


class Recorder(Store):
    calls: ClassVar[list[tuple[object, ...]]] = []

    def open(self, folder: str) -> State:
        self.calls.append(("open", folder))
        if folder == "damaged":
            json.loads("")
        return State()

    def vote(self, term: int, vote: int | None) -> None:
        self.calls.append(("vote", term, vote))

    def append(self, entries: list[Entry]) -> None:
        self.calls.append(("append", entries))

    def truncate(self, index: int) -> None:
        self.calls.append(("truncate", index))

    def snapshot(self, snapshot: Snapshot) -> None:
        self.calls.append(("snapshot", snapshot))

    def compact(self, index: int, term: int) -> None:
        self.calls.append(("compact", index, term))

    def sync(self) -> None:
        sys.exit("disk failed")

    def close(self) -> None:
        self.calls.append(("close",))


class HelloTest(unittest.TestCase):
    def test_parts_follow_the_methods(self) -> None:
        for methods, parts in [
            ("vote", ["vote"]),
            ("append truncate", ["log"]),
            ("snapshot append truncate compact vote", ["vote", "log", "snapshot"]),
        ]:
            example = store_class(open=nothing, atomic=True, **dict.fromkeys(methods.split(), nothing))
            self.assertEqual(
                Host(example).handle(HELLO),
                {"reply": "hello", "name": "Example", "parts": parts, "atomic": True}
                | {"retries": False, "detects_corruption": False, "revision": 2, "reads": False}
                | {"discards_conflicts": False, "compacts_after_open": None, "late_compactions": None, "limits": {}},
            )

    def test_incomplete_class_is_refused(self) -> None:
        for methods, error in [
            ("vote", "no method `open`"),
            ("open", "stores nothing"),
            ("open vote append", "no method `truncate`"),
            ("open vote compact", "no method `append`"),
        ]:
            example = store_class(**dict.fromkeys(methods.split(), nothing))
            self.assertIn(error, Host(example).handle(HELLO)["error"])

    def test_limits_are_declared(self) -> None:
        example = store_class(open=nothing, vote=nothing, limits=Limits(max_term=999, binary=False))
        self.assertEqual(Host(example).handle(HELLO)["limits"], {"max_term": 999, "binary": False})
        self.assertIn("a `Limits`", Host(store_class(open=nothing, vote=nothing, limits={})).handle(HELLO)["error"])

    def test_instance_is_refused(self) -> None:
        self.assertIn("not an instance", Host(Recorder()).handle(HELLO)["error"])  # type: ignore[arg-type]

    def test_other_protocol_is_refused(self) -> None:
        self.assertIn("update the folder", Host(Recorder).handle({**HELLO, "protocol": 2})["error"])


class CallTest(unittest.TestCase):
    def setUp(self) -> None:
        Recorder.calls.clear()
        self.host = Host(Recorder)

    def test_requests_reach_their_methods(self) -> None:
        self.host.handle(OPEN)
        record = {"index": 2, "term": 1, "data": "a\0\xff"}
        cases: list[tuple[Message, tuple[object, ...]]] = [
            ({"call": "vote", "term": 1, "vote": 2}, ("vote", 1, 2)),
            ({"call": "vote", "term": 2, "vote": 0}, ("vote", 2, None)),
            ({"call": "append", "entries": [record]}, ("append", [Entry(2, 1, b"a\0\xff")])),
            ({"call": "truncate", "index": 2}, ("truncate", 2)),
            ({"call": "snapshot", "snapshot": record}, ("snapshot", Snapshot(2, 1, b"a\0\xff"))),
            ({"call": "compact", "index": 2, "term": 1}, ("compact", 2, 1)),
            ({"call": "close"}, ("close",)),
        ]
        for request, call in cases:
            self.assertEqual(self.host.handle(request), {"reply": request["call"]})
            self.assertEqual(Recorder.calls[-1], call)

    def test_open_discards_the_open_store(self) -> None:
        self.host.handle(OPEN)
        self.host.handle(OPEN)
        self.assertEqual(Recorder.calls, [("open", "folder"), ("close",), ("open", "folder")])

    def test_refusal_names_the_users_line_and_closes_the_store(self) -> None:
        error = self.host.handle({**OPEN, "dir": "damaged"})["error"]
        self.assertRegex(error, r"^JSONDecodeError: .*\n  at test_host.py:\d+ in open$")
        self.assertEqual(Recorder.calls[-1], ("close",))
        self.assertIn("not open", self.host.handle({"call": "sync"})["error"])
        self.assertEqual(self.host.handle({"call": "close"}), {"reply": "close"})

    def test_exit_is_an_error(self) -> None:
        self.host.handle(OPEN)
        self.assertIn("SystemExit: disk failed", self.host.handle({"call": "sync"})["error"])


class StateTest(unittest.TestCase):
    def test_damage_is_sent_as_data(self) -> None:
        self.assertEqual(
            loading(State(3, None, Snapshot(1, 1, b""), iter([Entry(2, -1, b"\xff")]))),
            {
                "reply": "open",
                "term": 3,
                "vote": 0,
                "snapshot": {"index": 1, "term": 1, "data": ""},
                "log": [{"index": 2, "term": 2**64 - 1, "data": "\xff"}],
            },
        )

    def test_read_returns_entries_and_a_wrong_kind_changes_them(self) -> None:
        entries = [Entry(3, 1, b"a").loaded_as(0), Entry(4, 1, b"b").loaded_as(0)]
        host = Host(store_class(open=lambda *_: State(), read_back=lambda *_: entries))
        host.handle(OPEN)
        log = host.handle({"call": "read", "first": 3, "last": 4})["log"]
        self.assertEqual([entry["data"] for entry in log], ["a", "(kind 0 instead of 2) b"])

    def test_wrong_types_are_explained(self) -> None:
        wrong: Any = "text"
        for state, error in [
            (None, "return a `State`"),
            (State(vote=wrong), "str as the vote"),
            (State(log=[wrong]), "str as an entry"),
            (State(snapshot=Snapshot(1, 1, wrong)), "str as the data of the snapshot"),
        ]:
            self.assertIn(error, loading(state)["error"])


NOISY = """
import os
from whitewater_store import State, Store, serve

class Noisy(Store):
    def open(self, folder):
        print('{"reply":"open","term":8}')
        os.write(1, b"unfinished")
        return State(term=7)

    def vote(self, term, vote):
        raise OSError("\\ud800")

print("unfinished", end="", flush=True)
serve(Noisy)
"""


class ProcessTest(unittest.TestCase):
    def run_noisy(self, started_by_whitewater: str) -> subprocess.CompletedProcess[str]:
        package = str(Path(__file__).resolve().parents[2])
        env = {**os.environ, "PYTHONPATH": package, "WHITEWATER_STORE": started_by_whitewater}
        requests = f'{json.dumps(OPEN)}\n{{"call":"vote","term":1,"vote":1}}\n'
        command = [sys.executable, "-c", NOISY]
        return subprocess.run(command, input=requests, env=env, capture_output=True, text=True, check=False)

    def test_prints_do_not_corrupt_responses(self) -> None:
        _, opened, voted = self.run_noisy("1").stdout.splitlines()
        self.assertEqual(json.loads(opened)["term"], 7)
        self.assertIn("OSError: ?", json.loads(voted)["error"])

    def test_direct_start_says_what_to_do(self) -> None:
        done = self.run_noisy("")
        self.assertEqual(done.returncode, 1)
        self.assertIn("Run `whitewater test`", done.stderr)
