"""Correct Rafts pass and buggy ones fail, through the whitewater command."""

import os
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

BRIEF = bool(os.environ.get("BRIEF"))
SMALL = "test -k small --budget 30000"
SEARCH = "fuzz suite/small --seeds 1..20 --no-shrink --fail-fast"


class Verdicts(unittest.TestCase):
    def whitewater(self, arguments, code, *variant):
        program = shlex.join([sys.executable, str(Path(__file__).with_name("variants.py")), *variant])
        command = [os.environ["WHITEWATER"], *arguments.split(), "-j", "1", "--program", program]
        with tempfile.TemporaryDirectory() as folder:
            result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, code, result.stdout + result.stderr)
        return " ".join((result.stdout + result.stderr).split())

    def test_example_passes(self):
        self.assertNotIn("acknowledged entries", self.whitewater(SMALL if BRIEF else "test", 0, "Check"))

    def test_correct_variants_pass_with_equal_digests(self):
        names = "Check Streams Connections Calls Files Sqlite FromZero Globals"
        for name in names.split():
            with self.subTest(name):
                self.whitewater(f"run suite/small --seeds 1..{2 if BRIEF else 20} --twice", 0, name)

    def test_correct_saves_on_late_threads_pass(self):
        for name in ("SendsAfterSaving", "SavesInSeveralCalls", "SavesBeforeChanging"):
            with self.subTest(name):
                self.whitewater(f"run suite/small --seeds 1..{6 if BRIEF else 40}", 0, name)

    def test_filter_for_one_kind_does_not_block_a_stream(self):
        self.whitewater("run suite/liveness --seed 1", 0, "Streams")

    def test_explore_is_refused(self):
        self.assertIn("cannot run a Raft in a kit", self.whitewater("explore", 2, "Check"))

    def test_pass_names_what_it_left_out(self):
        self.assertRegex(self.whitewater(SMALL, 0, "Opaque"), "not tested:.*elected_by_a_quorum")
        output = self.whitewater(SMALL, 0, "DeclaredVolatile")
        self.assertRegex(output, "not tested:.*no persistence")
        self.assertRegex(output, "not tested:.*a missing fsync")
        self.assertRegex(output, "not tested:.*a commitIndex that falls")
        self.assertNotRegex(output, "in `hello`|as `progress`|other values of")
        self.assertIn("own replies", output)
        self.assertNotIn("own replies", self.whitewater(SMALL, 0, "Acknowledges"))

    def test_example_fails_with_a_planted_bug(self):
        self.assertIn("leader_completeness", self.whitewater(SEARCH, 1, "VotesForStaleLog"))

    def test_stall_shows_the_blocked_tasks(self):
        self.assertIn("for a lock in submit (variants.py", self.whitewater("run suite/small --seed 1", 3, "Deadlocks"))
        self.assertIn("RPCs time out", self.whitewater("run suite/small --seed 1", 3, "Impatient"))

    def test_bugs_fail(self):
        for name, expected in {
            "SavesAfterSending": "persist_before_send",
            "Volatile": "no_persistence",
            "ForgetsTerm": "after a restart.*no_persistence",
            "ForgetsLog": "leader_completeness.*from its own log breaks",
            "AcknowledgesEarly": "no node has committed it",
        }.items():
            with self.subTest(name):
                self.assertRegex(self.whitewater(SEARCH, 1, name), expected)

    def test_explanation_names_the_choice_that_a_bug_needs(self):
        for name, choice in [("VotesAcrossThread", "late_threads|batched_arrivals"), ("StopsAtEof", "eof_at_exit")]:
            with self.subTest(name):
                output = self.whitewater("fuzz suite/small --seeds 1..60 --fail-fast", 1, name)
                self.assertRegex(output, f"the kit's choice ({choice})")
                self.assertNotIn("even without faults", output)

    def test_framing_bug_fails_only_with_its_choice(self):
        # A stall or an exception names its choice only if shrinking ends within the time limit.
        for name, code, choices_off in [
            ("TrustsRead", 3, "--set split_writes=0"),
            ("Unframed", 1, "--set batched_arrivals=0"),
        ]:
            with self.subTest(name):
                self.assertNotIn("even without faults", self.whitewater("run suite/small --seed 1", code, name))
                self.whitewater(f"run suite/small --seed 1 {choices_off}", 0, name)

    def test_mistake_in_inspect_is_not_saved_as_a_regression(self):
        output = self.whitewater(f"{SMALL} --fail-fast --no-shrink", 1, "InspectsWrongly")
        self.assertRegex(output, "inspect.. raised AttributeError.*Saved no regression")

    def test_escape_fails_even_if_the_error_is_caught(self):
        with tempfile.TemporaryDirectory() as folder:
            for statement, expected in {
                "import socket; socket.socket()": "a real socket",
                "import threading; threading.Thread().start()": "a thread",
                "asyncio.new_event_loop()": "another event loop",
                "self.raft.loop.add_reader(0, print)": "loop.add_reader()",
                f"open({folder!r} + '/state', 'w')": "a relative path",
            }.items():
                with self.subTest(statement):
                    self.assertIn(expected, self.whitewater("run suite/small --seed 1", 1, "Swallows", statement))
            self.assertEqual(os.listdir(folder), [])
