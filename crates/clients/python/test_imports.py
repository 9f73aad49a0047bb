"""A node with lazy imports (PEP 810) answers like its eager twin, in the first run of a process as in later ones."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import whitewater

START = {"node": 1, "now": 0, "voters": 1, "heartbeat": 1, "election_timeout": [2, 3], "options": {}, "luck": 0}
RUN = [{"run": {}}, {"start": {**START, "term": 0, "log": []}}]
FILES = {
    "app/timers.py": "lazy from . import ids\nimport random\ndef timeout(): return ids.SALT and random.random()",
    "app/ids.py": "import random\nSALT = 1 + random.random()",
    "node.py": """lazy import app.timers
from whitewater import Node, play
class Draws(Node):
    def started(self):
        self.keep(str(app.timers.timeout()))
play(Draws)
""",
}


def answers(keyword: str, *options: str, first_line: str = "") -> list[str]:
    env = {**os.environ, "PYTHONPATH": str(Path(whitewater.__file__).parent), "PYTHONHASHSEED": "0"}
    events = "".join(json.dumps(event) + "\n" for event in RUN * 2)
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "app").mkdir()
        for name, text in FILES.items():
            Path(folder, name).write_text(f"{first_line}\n{text.replace('lazy ', keyword)}")
        command = [sys.executable, *options, str(Path(folder, "node.py"))]
        return subprocess.check_output(command, input=events, env=env, text=True).splitlines()


class Tests(unittest.TestCase):
    def test_draws_at_import_do_not_shift_the_first_run(self) -> None:
        eager = answers("")
        self.assertIn('"keep"', eager[-1])
        self.assertEqual(answers("lazy ", first_line="lazy import absent.part"), eager)
        self.assertEqual(answers("", "-X", "lazy_imports=all"), eager)


if __name__ == "__main__":
    unittest.main()
