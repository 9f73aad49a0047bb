"""Speaks the protocol to small programs, to check the clock, crash points, streams and error messages."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import textwrap
import unittest
from base64 import b64encode
from collections import Counter
from pathlib import Path
from typing import Any

from whitewater_machine.randomness import for_request

ROOT = Path(__file__).resolve().parents[2]
NOW = 1_735_689_600
START = {"call": "start", "node": 1}
APPLY = {"call": "apply", "entries": [{"index": 7, "term": 2, "time_ms": 5, "command": b64encode(b"1").decode()}]}
SERVE = "serve(Box, lambda random, box: 1, apply=apply, snapshots=False)"


def run(source: str, requests: list[dict[str, Any]], flag: str = "1") -> subprocess.CompletedProcess[str]:
    program = "from whitewater_machine import serve\nclass Box: pass\n" + textwrap.dedent(source)
    lines = "".join(json.dumps({"now_ms": NOW * 1000, "seed": 1, **request}) + "\n" for request in requests)
    env = {**os.environ, "PYTHONPATH": str(ROOT), "WHITEWATER_MACHINE": flag, "TZ": "UTC"}
    command = [sys.executable, "-c", program]
    return subprocess.run(command, input=lines, env=env, text=True, capture_output=True, check=False, timeout=120)


def talk(source: str, *requests: dict[str, Any]) -> list[Any]:
    done = run(source, list(requests))
    responses = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
    assert len(responses) == len(requests), done.stderr
    return responses


def result(source: str) -> Any:
    response = talk(textwrap.dedent(source) + SERVE, START, APPLY)[1]
    assert "results" in response, response
    return response["results"][0]


def start(options: str) -> Any:
    return talk(f"serve(Box, print, apply=print, snapshots=False, {options})", START)[0]


class StateTest(unittest.TestCase):
    def test_class_level_container_is_state_once_it_changes(self) -> None:
        source = "class Box: owners, prices = {}, {'a': 1}\ndef apply(box, command): box.owners['a'] = command\n"
        started, applied, restarted = talk(source + SERVE, START, APPLY, START)
        self.assertEqual([started["state"], applied["state"]], [{}, {"owners": {"a": 1}}])
        self.assertRegex(restarted["error"], "Box.owners.*isolated=True")

    def test_selection_without_content_is_an_error(self) -> None:
        for selection in ("{}.items", "(1, {}.items)", "{'a': {}.items}", "__import__('threading').Lock()"):
            self.assertIn("never compared", start(f"state=lambda box: {selection}")["error"])

    def test_frozendict_is_selected_like_a_dict(self) -> None:
        self.assertIn("never compared", start("state=lambda box: frozendict(a={}.items)").get("error", ""))

    def test_reading_a_frozen_default_changes_no_state(self) -> None:
        for kind in ("dict", "frozendict"):
            source = f"import collections\napply = lambda *_: (it := collections.defaultdict({kind}), it['a'])[0]\n"
            self.assertEqual(result(source), {}, kind)

    def test_lazily_imported_machine_equals_an_eager_one(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "shop").mkdir()
            Path(folder, "shop/till.py").write_text("class Till: prices = {'a': 1}")
            source = f"""
                import sys
                sys.path.append({folder!r})
                lazy import absent.part, shop.till
                serve(lambda: shop.till.Till(), print, apply=print, snapshots=False)
            """
            lazy = talk(source, START)
            self.assertEqual(lazy, talk(source.replace("lazy import absent.part,", "import"), START))

    def test_unmatched_omit_is_mentioned(self) -> None:
        self.assertEqual([note.split()[0] for note in start("omit=['typo']")["omitted"]], ["typo"])
        self.assertNotIn("omitted", start(""))

    def test_invariant_may_return_its_violations(self) -> None:
        for verdict in ("[]", "''", "{}", "set()", "True"):
            self.assertEqual(start(f"invariant=lambda box: {verdict}"), {"reply": "start", "state": {}})
        self.assertEqual(start("invariant=lambda box: ['a']")["invariant"], "the invariant returned ['a']")

    def test_machine_is_named_after_the_class_in_a_lambda(self) -> None:
        for new, name in (("Box(str(env))", "Box"), ("queue.Queue(env.node)", "Queue")):
            hello = talk(f"import queue\nserve(lambda env: {new}, print)", {"call": "hello", "protocol": 1})
            self.assertEqual(hello[0]["name"], name)

    def test_machine_is_named_after_a_lazily_imported_class(self) -> None:
        hello = talk("lazy import queue\nserve(lambda: queue.Queue(), print)", {"call": "hello", "protocol": 1})
        self.assertEqual(hello[0]["name"], "Queue")


class ClockTest(unittest.TestCase):
    def test_every_clock_shows_the_request_time(self) -> None:
        readings = result("""
            import dataclasses, time
            from datetime import date, datetime, timezone
            from time import monotonic, time as seconds
            @dataclasses.dataclass
            class Event:
                at: datetime = dataclasses.field(default_factory=datetime.now)
                clock = time.time
            def apply(box, command, default=time.time):
                return [
                    time.time(), seconds(), default(), Event().clock(), monotonic(), time.time_ns() / 1e9,
                    time.mktime(time.localtime()), int(time.perf_counter()), Event().at.timestamp(),
                    datetime.now(timezone.utc).timestamp(), datetime.today().timestamp(),
                    datetime.utcnow().replace(tzinfo=timezone.utc).timestamp(),
                    date.today() == date.fromtimestamp(seconds()) and time.strftime("%y") in "24 25" and seconds(),
                ]
        """)
        self.assertEqual(readings, [NOW] * 13)

    def test_clock_in_any_kind_of_dict_shows_the_request_time(self) -> None:
        readings = result("""
            import collections, time
            class Frozen(frozendict): pass
            kinds = dict, collections.OrderedDict, frozendict, Frozen
            TABLES = tuple(kind(now=time.time) for kind in kinds)
            def apply(box, command):
                return [table["now"]() for table, kind in zip(TABLES, kinds) if type(table) is kind]
        """)
        self.assertEqual(readings, [NOW] * 4)

    def test_lazily_imported_sqlite_shows_the_request_time(self) -> None:
        now = result("""
            lazy import sqlite3
            def apply(box, command):
                return int(sqlite3.connect(":memory:").execute("SELECT strftime('%s')").fetchone()[0])
        """)
        self.assertEqual(now, NOW)

    def test_types_and_pickles_are_unchanged(self) -> None:
        checks = result("""
            import datetime, pickle, time
            early = datetime.datetime(2020, 1, 1)
            def apply(box, command):
                values = [early, datetime.datetime.now(), time.time]
                same_type = type(values[1]) is type(early) is datetime.datetime
                return same_type, pickle.loads(pickle.dumps(values)) == values
        """)
        self.assertEqual(checks, [True, True])

    def test_sleep_advances_the_clock_and_timeouts_still_expire(self) -> None:
        now = result("""
            import time
            async def apply(box, command):
                import asyncio, contextlib, queue
                await asyncio.sleep(0.001)
                with contextlib.suppress(queue.Empty):
                    queue.Queue().get(timeout=0.001)
                time.sleep(3600)
                return time.time()
        """)
        self.assertEqual(now, NOW + 3600)


class RandomnessTest(unittest.TestCase):
    def test_global_randomness_follows_the_seed(self) -> None:
        source = "import os, random, uuid\napply = lambda *_: [random.random(), uuid.uuid4(), os.urandom(8)]\n"
        _, first, same, other = talk(source + SERVE, START, APPLY, APPLY, {**APPLY, "seed": 2})
        self.assertEqual(first, same)
        self.assertFalse(set(first["results"][0]) & set(other["results"][0]))

    def test_some_runs_skew_choice_and_keep_every_option(self) -> None:
        skewed = 0
        for run_seed in range(40):
            random = for_request(1, run_seed, 1, 1)
            counts = Counter(random.choice("abcd") for _ in range(600))
            self.assertEqual(len(counts), 4)
            skewed += max(counts.values()) > 2 * min(counts.values())
        self.assertIn(skewed, range(12, 29))


class CrashTest(unittest.TestCase):
    def crashes(self, source: str, points: int, read: Any) -> list[object]:
        """Returns what `read` finds in the copy of each crash point."""
        source = textwrap.dedent(source) + "serve(lambda env: [env], print, apply=apply, snapshots=False, durable=True)"
        with tempfile.TemporaryDirectory() as root:
            requests: list[dict[str, Any]] = []
            for at in range(1, points + 2):
                os.mkdir(folder := f"{root}/live{at}")
                requests += [{**START, "dir": folder}, {**APPLY, "crash": {"at": at, "dir": f"{root}/{at}"}}]
            crashed = [response.get("crashed") for response in talk(source, *requests)[1::2]]
            return [read(Path(root, str(at + 1))) for at in range(len(crashed)) if crashed[at]]

    def test_each_change_of_a_file_is_a_point(self) -> None:
        source = """
            import os
            def apply(machine, command):
                folder = machine[0].dir
                with open(folder / "new", "w") as file:
                    file.write("1")
                    file.flush()
                    file.seek(0)
                    file.write("2")
                os.replace(folder / "new", folder / "state")
                os.listdir(folder)
                machine[0].crash_point()
        """
        found = self.crashes(source, 6, lambda copy: {path.name: path.read_text() for path in copy.iterdir()})
        self.assertEqual(found, [{"new": ""}, {"new": "1"}, {"new": "2"}, {"state": "2"}, {"state": "2"}])

    def test_each_statement_of_a_script_is_a_point(self) -> None:
        source = """
            import sqlite3
            def apply(machine, command):
                db = sqlite3.connect(machine[0].dir / "db")
                db.executescript("PRAGMA synchronous = OFF; CREATE TABLE first (n); CREATE TABLE second (n);")
                db.close()
        """
        found = self.crashes(source, 4, lambda copy: (copy / "db").read_bytes().count(b"CREATE TABLE"))
        self.assertEqual(found, [0, 1, 2])


class CallTest(unittest.TestCase):
    def test_entry_fields_are_passed_by_name(self) -> None:
        self.assertEqual(result("def apply(box, log_index, data, *, term): return data, log_index, term\n"), [1, 7, 2])

    def test_restore_may_return_a_new_machine(self) -> None:
        source = """
            class Cell:
                def __init__(self, value=0): self.value = value
                def apply(self, command): return self
                def snapshot(self): return 5
                @classmethod
                def restore(cls, data): return cls(data)
            serve(Cell, print)
        """
        data = talk(source, START, {"call": "snapshot"})[1]["data"]
        self.assertEqual(talk(source, START, {"call": "restore", "data": data})[1]["state"], {"value": 5})

    def test_output_does_not_corrupt_responses(self) -> None:
        source = """
            import os, sys
            print("unfinished", end="", flush=True)
            def apply(box, command):
                print("{")
                os.write(1, b"{")
                return sys.stdin.read()
        """
        self.assertEqual(result(source), "")

    def test_exception_shows_the_message_and_then_the_users_frames(self) -> None:
        source = "def divide(): 1 / 0\ndef apply(box, command): divide()\n" + SERVE
        expected = "ZeroDivisionError: division by zero\n  at <string>:3 in divide\n  at <string>:4 in apply"
        self.assertEqual(talk(source, START, APPLY)[1]["error"], expected)

    def test_returned_exception_is_a_rejection(self) -> None:
        self.assertEqual(result("apply = lambda box, command: ValueError('no')\n"), {"error": "ValueError: no"})

    def test_mistakes_name_their_remedy(self) -> None:
        cases = {
            "serve(Box, print)": "pass apply=",
            "serve(Box, print, apply=print)": "snapshots=False",
            "serve(Box(), print)": "pass a class or a function",
            "serve(lambda a, b: 1, print)": "new=lambda env",
            "serve(Box, print, durable=True)": "env.dir",
            "serve(lambda env: env.dir, print)": "durable=True",
            "serve(Box, print, apply=lambda box, a, b: 1, snapshots=False)": "parameter `b`",
        }
        for source, remedy in cases.items():
            done = run(source, [START, APPLY])
            self.assertIn(remedy, done.stdout + done.stderr)
        self.assertIn("Run `whitewater test`", run("serve(Box, print)", [], flag="").stderr)
