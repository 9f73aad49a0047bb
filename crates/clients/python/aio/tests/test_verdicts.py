"""Correct Rafts pass and buggy ones fail, through the whitewater command."""

import os
import shlex
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

BRIEF = bool(os.environ.get("BRIEF"))
SMALL = "test -v -k small --budget 30000"
SEARCH = "fuzz suite/small --seeds 1..20 --no-shrink --fail-fast"


def program(*variant):
    return shlex.join([sys.executable, str(Path(__file__).with_name("variants.py")), *variant])


def command(arguments, *variant, old=None):
    threads = [] if arguments.startswith("replay") else ["-j", "1"]
    releases = ["--old-program", program(old)] if old else []
    return [os.environ["WHITEWATER"], *arguments.split(), *threads, "--program", program(*variant), *releases]


class Verdicts(unittest.TestCase):
    def whitewater(self, arguments, code, *variant, old=None):
        argv = command(arguments, *variant, old=old)
        with tempfile.TemporaryDirectory() as folder:
            result = subprocess.run(argv, cwd=folder, capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, code, result.stdout + result.stderr)
        return " ".join((result.stdout + result.stderr).split())

    def test_example_passes(self):
        self.assertNotIn("acknowledged entries", self.whitewater(SMALL if BRIEF else "test -v", 0, "Check"))

    def test_correct_variants_pass_with_equal_digests(self):
        names = "Check Streams Connections Calls Files Sqlite FromZero Globals"
        for name in names.split():
            with self.subTest(name):
                self.whitewater(f"run suite/small --seeds 1..{2 if BRIEF else 20} --twice", 0, name)

    def test_correct_saves_on_late_threads_pass(self):
        for name in ("SendsAfterSaving", "SavesInSeveralCalls", "SavesBeforeChanging"):
            with self.subTest(name):
                self.whitewater(f"run suite/small --seeds 1..{6 if BRIEF else 40}", 0, name)

    def test_upgrade_to_the_same_release_passes(self):
        for name in ("Streams", "Connections", "EncodedCalls", "Sqlite", "HidesCompacted"):
            with self.subTest(name):
                self.whitewater(f"run suite/upgrade-rolling --seeds {1 if BRIEF else 3} --twice", 0, name, old=name)

    def test_file_that_an_upgrade_has_renamed_stays_renamed(self):
        self.whitewater("run suite/upgrade-rolling --seeds 3", 0, "MigratesFile", old="Files")

    def test_misread_disk_fails_at_the_start(self):
        for name, expected in {
            "SwapsTermAndVote": r"(\(term, vote|voted_for is \d)",
            "MovesVote": "voted_for is None",
            "StoresLogLength": "entry 1 is missing",
        }.items():
            with self.subTest(name):
                output = self.whitewater("run suite/upgrade-full-stop --seed 1", 1, name, old="Check")
                self.assertRegex(output, f"AssertionError: after a restart, {expected}")

    def test_objects_cannot_reach_another_release(self):
        output = self.whitewater("run suite/upgrade-rolling --seed 1", 1, "Calls", old="Calls")
        self.assertIn("AdapterError: call() and send() cannot take a dict", output)

    def test_filter_for_one_kind_does_not_block_a_stream(self):
        self.whitewater("run suite/liveness --seed 1", 0, "Streams")

    def test_encoded_arguments_and_results_are_decoded(self):
        for name in ("EncodedSends", "EncodedCalls"):
            with self.subTest(name):
                output = self.whitewater("run election/first-leader --set nodes=3 --trace short", 0, name)
                self.assertIn("RequestVote reply", output)
                self.assertNotRegex(output, "not checked|App[A-Z]")

    def test_explore_is_refused(self):
        self.assertIn("cannot run a Raft in a kit", self.whitewater("explore", 2, "Check"))

    def test_pass_names_what_it_left_out(self):
        self.assertRegex(self.whitewater(SMALL, 0, "Opaque"), "not tested:.*elected_by_a_quorum")
        output = self.whitewater(SMALL, 0, "DeclaredVolatile")
        self.assertRegex(output, "not tested:.*no persistence")
        self.assertRegex(output, "not tested:.*a missing fsync, or a crash between consecutive writes, even awaited")
        self.assertRegex(output, "not tested:.*a commitIndex that falls")
        self.assertNotRegex(output, "if implemented|if detected|as `progress`|other values of")
        self.assertIn("own replies", output)
        self.assertNotIn("own replies", self.whitewater(SMALL, 0, "Acknowledges"))

    def test_pass_counts_uncaught_exceptions(self):
        run = "run election/first-leader --set nodes=3 --set settle=false --set expect=[] --seeds 2"
        self.assertRegex(self.whitewater(run, 0, "DiesUnnoticed"), "6 uncaught exceptions in 2 runs.*variants.py.*ValueError")
        self.assertNotIn("uncaught", self.whitewater(run, 0, "Check"))

    def test_example_fails_with_a_planted_bug(self):
        self.assertIn("vote for a candidate with an outdated log", self.whitewater(SEARCH, 1, "VotesForStaleLog"))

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
        for name, code, choice in [
            ("VotesAcrossThread", 1, "late_threads|batched_arrivals"),
            ("StopsAtEof", 1, "eof_at_exit"),
            ("TrustsRead", 3, "split_writes"),
            ("Unframed", 1, "batched_arrivals"),
        ]:
            with self.subTest(name), tempfile.TemporaryDirectory() as folder:
                search = f"fuzz suite/small --seeds 1..60 --no-shrink --fail-fast --report-dir {folder}"
                self.assertNotIn("even without faults", self.whitewater(search, code, name))
                capsule = min(Path(folder).glob("failures/*.json"))
                # A budget cuts shrinking short at the same point on every machine, unlike the time limit of `fuzz`.
                self.whitewater(f"shrink {capsule} --budget 1", 0, name)
                self.assertRegex(self.whitewater(f"replay {capsule}", code, name), f"the kit's choice ({choice})")

    def test_stall_that_needs_no_time_for_faults_names_its_choice(self):
        with tempfile.TemporaryDirectory() as folder:
            capsule = Path(folder, "stall.json")
            self.whitewater(f"shrink suite/small --seed 1 --set run_for=2ms --budget 1 -o {capsule}", 0, "TrustsRead")
            self.assertIn("the kit's choice split_writes", self.whitewater(f"replay {capsule}", 3, "TrustsRead"))

    def test_exception_names_its_choice_after_an_aborted_shrink(self):
        # An interrupt sets the same flag as the time limit.
        with tempfile.TemporaryDirectory() as folder:
            capsule = Path(folder, "exception.json")
            shrink = command(f"shrink suite/small --seed 1 -o {capsule}", "Unframed")
            with subprocess.Popen(shrink, cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
                while not capsule.exists() and process.poll() is None:
                    time.sleep(0.01)
                process.send_signal(signal.SIGINT)
            self.assertIn("the kit's choice batched_arrivals", self.whitewater(f"replay {capsule}", 1, "Unframed"))

    def test_framing_bug_fails_only_with_its_choice(self):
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
