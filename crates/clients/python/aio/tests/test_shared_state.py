"""The kit names the state that the nodes share by accident."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

RAFT = """
import enum, typing
import helper
SIZES = {"a": 1}
class Role(enum.Enum):
    LEADER = 1
class Entry(typing.NamedTuple):
    term: int
class Raft:
    log = []
    match_index = {}
    def __init__(self):
        self.log = []
"""
ADAPTER = """
from whitewater_asyncio.shared_state import warn_of_shared_state
{}
REGISTRY = {{}}
class Check: ...
warn_of_shared_state(Check)
"""


def warning(statement):
    with tempfile.TemporaryDirectory() as folder:
        for name, text in {"raft": RAFT, "helper": "seen = set()", "check": ADAPTER.format(statement)}.items():
            Path(folder, f"{name}.py").write_text(text)
        return subprocess.run([sys.executable, "check.py"], cwd=folder, capture_output=True, text=True, check=True).stderr


class SharedState(unittest.TestCase):
    def test_names_the_class_attributes_and_globals_of_a_raft_imported_at_the_top(self):
        for statement in ("from raft import Raft", "import raft"):
            self.assertIn("all nodes share Raft.match_index, helper.seen, because", warning(statement))

    def test_is_silent_if_each_node_imports_the_raft(self):
        self.assertEqual(warning(""), "")
