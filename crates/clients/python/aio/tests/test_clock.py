"""A user's scenario and a baseline measure the Raft in its own seconds, through the whitewater command."""

import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

EXAMPLE = Path(__file__).parent.parent
SECOND = 1_000_000_000
FIXED = {"seed": 1, "seeds": "fixed"}
FAILOVER = {
    "version": 1,
    "name": "failover",
    "nodes": 3,
    "run_for": "10s",
    "clients": [{"count": 1, "every": "200ms", "reads": 0, "timeout": "200ms"}],
    "timeline": [{"at": "4s", "do": {"crash": {"node": "leader"}}}],
    "expect": [{"measured": {"what": "failover_time", "percent": 100, "at_most": "1s"}}],
}


class Clock(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        shutil.copy(EXAMPLE / "raft_check.py", self.folder)
        self.write("whitewater.toml", f"program = {json.dumps(shlex.join([sys.executable, '-B', 'raft_check.py']))}")
        self.set_timeouts(0.5, 1.5)

    def write(self, name, text):
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text)

    def set_timeouts(self, heartbeat, min_timeout):
        source = (EXAMPLE / "udp_raft.py").read_text().replace("HEARTBEAT = 0.5", f"HEARTBEAT = {heartbeat}")
        self.write("udp_raft.py", source.replace("(1.5, 3.0)", f"({min_timeout}, {2 * min_timeout})"))

    def whitewater(self, arguments, code):
        argv = [os.environ["WHITEWATER"], *arguments.split()]
        result = subprocess.run(argv, cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, code, result.stdout + result.stderr)
        return result.stdout

    def test_bound_is_in_the_rafts_seconds_whatever_timeouts_the_scenario_names(self):
        for fields in ({}, {"election_timeout": ["150ms", "300ms"], "heartbeat": "50ms"}, FIXED):
            self.write("failover.json", json.dumps(FAILOVER | fields))
            self.whitewater("run failover.json -j 1", 3)
        self.set_timeouts(0.05, 0.15)
        self.whitewater("run failover.json -j 1", 0)

    def test_slow_raft_recovers(self):
        self.set_timeouts(10, 30)
        self.write("failover.json", json.dumps(FAILOVER | {"run_for": "70s", "expect": [], "timeline": []}))
        self.whitewater("run failover.json --seeds 2 -j 1", 0)

    def test_regression_fails_until_the_timeouts_are_shorter(self):
        self.write("scenarios/failover.json", json.dumps(FAILOVER | FIXED))
        self.whitewater("test -k failover.json -j 1", 3)
        self.whitewater("test --regressions -j 1", 3)
        self.set_timeouts(0.05, 0.15)
        self.whitewater("test --regressions -j 1", 0)

    def test_capsule_without_real_time_keeps_the_fitted_clock(self):
        bound = [{"measured": {"what": "failover_time", "percent": 100, "at_least": "1s"}}]
        self.write("failover.json", json.dumps(FAILOVER | FIXED | {"real_time": False, "expect": bound}))
        self.whitewater("fuzz failover.json -j 1", 3)
        [capsule] = (self.folder / "reports/failures").rglob("*.json")
        fields = json.loads(capsule.read_text())
        del fields["real_time"]
        self.write("whitewater-regressions/old.json", json.dumps(fields))
        self.whitewater("replay whitewater-regressions/old.json", 3)
        self.whitewater("test --regressions -j 1", 3)

    def test_baseline_blames_the_failover_time(self):
        test = "test -k baseline-failover -j 1 --format json"
        self.whitewater(f"{test} --record-baseline", 0)
        self.whitewater(f"{test} --first-seed 100", 0)
        for heartbeat, factor in ((0.5, 2), (5, 10)):
            self.set_timeouts(heartbeat, 1.5 * factor)
            worse = {it["measure"]: it for it in json.loads(self.whitewater(test, 3))["result"]["baseline"]["worse"]}
            failover = worse["failover_time_p50"]
            self.assertTrue(1.5 * SECOND < failover["baseline"] < 3 * SECOND, failover)
            self.assertAlmostEqual(failover["now"] / failover["baseline"] / factor, 1, delta=0.2)
            self.assertNotIn("terms", worse)
