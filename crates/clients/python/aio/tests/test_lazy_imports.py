"""A Raft with lazy imports (PEP 810) has the same runs and warnings as its eager twin."""

import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SCENARIO = {
    "version": 1, "name": "restart", "nodes": 3, "run_for": "12s", "settle": False,
    "clients": [{"count": 1, "every": "2s", "reads": 0}],
    "timeline": [{"at": "5s", "do": {"crash": {"node": "leader"}}, "for": "1s"}],
}
# The Raft first uses each import in a later step, and sends all that it gets from them.
RAFT = """
lazy import asyncio, pickle, socket, time, uuid
lazy import random as rng
lazy import app.formats.wire
lazy import app.starts
lazy import installed
lazy from asyncio import as_completed
lazy from datetime import datetime
lazy from os import urandom
lazy from time import monotonic as clock
lazy from . import clocks
lazy from .formats.names import kind_of
import udp_raft

class Raft(udp_raft.Raft):
    def start_election(self):
        app.starts.STARTED.append(self.me)
        self.order = self.loop.create_task(self.shuffle())
        super().start_election()

    async def shuffle(self):
        return [await it for it in as_completed([asyncio.sleep(0, n) for n in range(5)])]

    def send(self, peer, kind, **fields):
        readings = time.time(), clock(), clocks.CLOCKS["wall"](), datetime.now().timestamp(), socket.AF_INET
        order = self.order.result() if hasattr(self, "order") and self.order.done() else []
        draws = rng.random(), uuid.uuid4(), urandom(4), installed.VERSION, *order
        # The number of draws then shifts the election timeouts, and so the digest.
        rng.randbytes(4 * (hash((*readings, *draws)) % 50))
        message = app.formats.wire.Message(type=kind_of(kind), sender=self.me, term=self.term, **fields)
        self.transport.sendto(pickle.dumps(message), self.peers[peer])

    def datagram_received(self, data, _):
        message = pickle.loads(data)
        assert type(message) is app.formats.wire.Message
        assert not app.starts.IS_PRIVATE or set(app.starts.STARTED) <= {self.me}
        self.receive(message)
"""
ADAPTER = """
import sys
sys.path.append(sys.path[0] + "/site-packages")
lazy import raft_check
lazy from whitewater_asyncio import serve
{top}

class Check(raft_check.Check):
    async def start(self):
        {inside}
        self.raft = Raft(self.id, self.peers, self.storage, self.applied)
        await self.raft.listen(self.address)

serve(Check, max_election_timeout=3)
"""
FILES = {
    "app/__init__.py": "",
    "app/raft.py": RAFT,
    "app/clocks.py": "lazy import time\nCLOCKS = frozendict(wall=time.time)",
    "app/formats/__init__.py": "",
    "app/formats/names.py": "kind_of = str",
    "app/formats/wire.py": "class Message(dict): ...",
    # Only the first run of a process would make these draws, if a node loaded the module.
    "site-packages/installed/__init__.py": "lazy from .version import VERSION",
    "site-packages/installed/version.py": "import sys, uuid\nVERSION = 1\nif sys.argv[1] == 'top': uuid.uuid4()",
}
PLACES = {
    "top": {"top": "lazy from app.raft import Raft", "inside": ""},
    "start": {"top": "", "inside": "from app.raft import Raft"},
    "start, in a shared package": {"top": "lazy import app", "inside": "from app.raft import Raft"},
}
# No eager import can do these: a cycle, and optional modules that are never used.
ONLY_LAZY = {
    "app/formats/names.py": "lazy from ..cycle import kind_of as other\nlazy import absent.part, app.exits\nkind_of = str",
    "app/cycle.py": "from .formats.names import kind_of",
    "app/exits.py": "raise SystemExit('install the extra')",
}


def without_keyword(source: str) -> str:
    return re.sub(r"(?m)^lazy ", "", source)


def with_list(source: str) -> str:
    names = ["app", "app.raft", "app.starts", "app.formats.wire", "app.formats.names", "installed", "installed.version"]
    names += ["asyncio", "datetime", "os", "pickle", "random", "socket", "time", "uuid"]
    return f"__lazy_modules__ = {names}\n{without_keyword(source)}"


def run(files: dict[str, str], place: str, *options: str) -> tuple[object, set[str]]:
    """Returns the digest and the warnings, which only a run of a single seed shows."""
    with tempfile.TemporaryDirectory() as folder:
        for name, text in {**files, "restart.json": json.dumps(SCENARIO)}.items():
            Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, name).write_text(text)
        program = shlex.join([sys.executable, *options, "check.py", place])
        command = [os.environ["WHITEWATER"], "run", "restart.json", "--seed", "1", "--twice", "-j", "1"]
        command += ["--format", "json", "--program", program]
        result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout[:3000] + result.stderr
    digests = re.findall(r'"digest": ?"(\w+)"', result.stdout)
    assert digests, result.stdout
    return digests, set(re.findall("warning: .*", result.stderr))


class LazyImports(unittest.TestCase):
    def test_every_form_equals_its_eager_twin(self) -> None:
        for place, statements in PLACES.items():
            starts = f"STARTED = []\nIS_PRIVATE = {place != 'top'}"
            lazy = {**FILES, "check.py": ADAPTER.format(**statements), "app/starts.py": starts}
            eager = {name: without_keyword(text) for name, text in lazy.items()}
            with self.subTest(place):
                expected = run(eager, place)
                self.assertEqual(["app.starts.STARTED" in it for it in expected[1]], [True] if place == "top" else [])
                for form, files, options in (
                    ("keyword", lazy | ONLY_LAZY, ()),
                    ("__lazy_modules__", {name: with_list(text) for name, text in lazy.items()}, ()),
                    ("option", eager, ("-X", "lazy_imports=all")),
                ):
                    with self.subTest(place=place, form=form):
                        self.assertEqual(run(files, place, *options), expected)
