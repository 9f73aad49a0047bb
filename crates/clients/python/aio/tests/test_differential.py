"""Whatever a program does on the real loop over loopback, it can do in the kit, unless the kit refuses it."""

import json
import os
import shlex
import subprocess
import sys
import tempfile
import unittest
from collections import defaultdict
from pathlib import Path

PROGRAMS = str(Path(__file__).with_name("programs.py"))
SCENARIO = {
    "version": 1, "name": "programs", "nodes": 2, "run_for": "5s", "settle": False,
    "timeline": [{"at": "4s", "do": {"kill": {"node": "n2"}}, "for": "100ms"}],
}
UPGRADE = {**SCENARIO, "old_nodes": "n2", "timeline": [{"at": "4s", "do": {"upgrade": {"node": "n2"}}}]}
# The outcomes of these depend on timing. Those of the others must be equal.
RACES = {"thread_against_timer", "messages_merge", "peer_exits", "cancelled_save_lands_after_a_later_one"}


def outcomes(lines):
    by_program = defaultdict(set)
    for name, outcome in map(json.loads, lines.splitlines()):
        by_program[name].add(outcome)
    return by_program


class Differential(unittest.TestCase):
    def test_outcomes(self):
        real = outcomes("".join(
            subprocess.run([sys.executable, PROGRAMS, "real"], capture_output=True, text=True, check=True).stdout
            for _ in range(2)
        ))
        self.compare(real, SCENARIO)
        with self.subTest("the peer is in the process of another release"):
            self.compare(real, UPGRADE)

    def compare(self, real, scenario):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "a.json").write_text(json.dumps(scenario))
            program = shlex.join([sys.executable, PROGRAMS, "kit", f"{folder}/outcomes"])
            command = [os.environ["WHITEWATER"], "run", "a.json", "--seeds", "20", "-j", "1", "--program", program]
            if "old_nodes" in scenario:
                command += ["--old-program", program]
            result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
            self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
            simulated = outcomes(Path(folder, "outcomes").read_text())
        self.assertEqual(real.keys(), simulated.keys())
        self.assertEqual(simulated.pop("own_task_factory"), {"NotSimulatedError"})
        for name, possible in simulated.items():
            with self.subTest(name):
                if name in RACES:
                    self.assertLessEqual(real[name], possible)
                    self.assertGreater(len(possible), 1)
                else:
                    self.assertEqual(real[name], possible)
