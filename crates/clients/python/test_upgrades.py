"""Checks upgrades between releases of raft.py. Each class here is a release.

    python3 test_upgrades.py PATH_OF_WHITEWATER
"""

from __future__ import annotations

import json
import random
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from raft import Raft
from whitewater import play

OPTIONS = ["entries_per_append", "snapshot_every"]
OLD_FAILS = "the old release fails by itself"


class OtherCourse(Raft):
    """A harmless change, after which no run is like that of the other release."""

    def send_to_all(self) -> None:
        super().send_to_all()
        self.set_interval_timer(self.heartbeat * 4 // 5)


class RenamesHint(Raft):
    def reject(self, sender: int, try_from: int) -> None:
        self.sync()
        self.send(sender, "append_entries_reply", granted=False, hint=try_from)

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        if "hint" in fields:
            fields["try_from"] = fields.pop("hint")
        super().message(sender, kind, term, fields)


class HintIsLastMatch(Raft):
    def reject(self, sender: int, try_from: int) -> None:
        super().reject(sender, try_from - 1)

    def append_entries_reply(
        self, sender: int, term: int, granted: bool, acknowledged: int = 0, try_from: int = 0
    ) -> None:
        super().append_entries_reply(sender, term, granted, acknowledged, try_from + 1)


class MovesVote(Raft):
    """Stores the vote under a new key, and does not read the old one."""

    def started(self) -> None:
        self.vote = int(self.stored_values.get("voted_for", "0")) or None
        super().started()

    def write(self, **fields: Any) -> None:
        if "term" in fields:
            fields["values"] = {"voted_for": str(fields.get("vote") or 0)}
        super().write(**fields)


class MigratesVote(Raft):
    """Reads the vote of MovesVote, but stores it where that release does not find it."""

    def started(self) -> None:
        self.vote = int(self.stored_values.get("vote", self.stored_values.get("voted_for", "0"))) or None
        super().started()

    def write(self, **fields: Any) -> None:
        if "term" in fields:
            fields["values"] = {"vote": str(fields.get("vote") or 0)}
        super().write(**fields)


class ForgetsVote(Raft):
    def started(self) -> None:
        self.vote = None
        super().started()


class VotesForStaleLog(Raft):
    """A bug that shows in few runs."""

    def request_vote(self, sender: int, term: int, last_log_index: int, last_log_term: int) -> None:
        super().request_vote(sender, term, last_log_index + 1, last_log_term)


class LosesVotes(Raft):
    """A node that is upgraded after such a vote votes again, through no fault of the new release."""

    def write(self, **fields: Any) -> None:
        if fields.get("vote") in (None, self.id):
            super().write(**fields)


class VotesLater(Raft):
    """Handles a vote request in a later step, so that a second vote has another cause than in the old release."""

    def started(self) -> None:
        self.vote_requests: list[tuple[int, int, int, int]] = []
        super().started()

    def request_vote(self, sender: int, term: int, last_log_index: int, last_log_term: int) -> None:
        self.vote_requests.append((sender, term, last_log_index, last_log_term))
        self.set_timer(1, 1)

    def timer(self, timer: str | int) -> None:
        while self.vote_requests:
            super().request_vote(*self.vote_requests.pop(0))
        super().timer(timer)


class PanicsLate(Raft):
    def commit(self, index: int) -> None:
        assert index < 25
        super().commit(index)


class CannotLead(Raft):
    def send_to_all(self) -> None:
        raise RuntimeError("this release cannot lead")


class ChecksItsOptions(Raft):
    """An old release that lacks the options and the features of the new one."""

    def started(self) -> None:
        assert not self.options, self.options
        super().started()

    snapshot_requested = Raft.__base__.snapshot_requested  # type: ignore[union-attr]


class Project:
    def __init__(self, folder: str) -> None:
        self.folder = Path(folder)

    def name(self, old: str, new: str, rest: str = "") -> None:
        """Each release is the name of a class, perhaps followed by the arguments of `play` as JSON."""
        old, new = (shlex.join([sys.executable, __file__, "--serve", *text.split(" ", 1)]) for text in (old, new))
        lines = f"program = {json.dumps(new)}\nold_program = {json.dumps(old)}\n{rest}"
        (self.folder / "whitewater.toml").write_text(lines, encoding="utf-8")

    def run(self, line: str, code: int, *expected: str) -> str:
        command = [str(Path(sys.argv[1]).resolve()), *shlex.split(line)]
        ended = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False, timeout=600)
        output = " ".join((ended.stdout + ended.stderr).split())
        assert ended.returncode == code and all(text in output for text in expected), (line, code, expected, ended)
        return output


def check(old: str, new: str, line: str, code: int, *expected: str, rest: str = "") -> None:
    with tempfile.TemporaryDirectory() as folder:
        project = Project(folder)
        project.name(old, new, rest)
        output = project.run(f"test --no-shrink --budget 200000 {line}", code, *expected)
    # A pass must not come from blaming the old release.
    assert (OLD_FAILS in output) == any(OLD_FAILS in text for text in expected), output
    print(f"ok   upgrade from {old} to {new}: {expected[0]}")


def check_verdicts() -> None:
    matters = "the upgrade matters"
    # Both processes name their snapshots alike.
    check("Raft", "OtherCourse", "-k upgrade-", 0, "PASSED")
    check("Raft", "RenamesHint", "-k upgrade-mixed --fail-fast", 1, "argument 'hint'", matters)
    check("Raft", "MovesVote", "-k upgrade-vote", 1, "its second vote", matters, "restarts on the new release")
    check("ForgetsVote", "ForgetsVote", "-k upgrade-vote", 1, "the new release alone fails like this")
    check("ForgetsVote", "Raft", "-k upgrade-vote", 0, OLD_FAILS, "one_vote_a_term")
    check("CannotLead", "Raft", "-k upgrade-vote", 3, "ended most runs", OLD_FAILS)
    check("PanicsLate", "Raft", "-k upgrade-mixed", 3, "ended most runs", OLD_FAILS)
    check("LosesVotes", "VotesLater", "-k upgrade-vote", 0, OLD_FAILS)
    check("MovesVote", "MigratesVote", "-k upgrade-vote", 1, "old again since", matters)
    check("MovesVote", "MigratesVote", "-k upgrade-vote", 0, "PASSED", rest="rollbacks = false")


def check_surveys() -> None:
    check("VotesForStaleLog", "OtherCourse", "-k upgrade-rolling --budget 1500000", 0, OLD_FAILS)
    # A failure that is frequent does not hide behind the old release's.
    check("LosesVotes", "RenamesHint", "-k upgrade-mixed --fail-fast", 1, "argument 'hint'", OLD_FAILS)
    check("Raft", "HintIsLastMatch", "-k upgrade-mixed --fail-fast", 3, "did not recover", "n1 new since", "n3 old")
    rest = "rolling_upgrades = false"
    check("Raft", "HintIsLastMatch", "-k upgrade- -v", 0, "not tested: rolling upgrades", rest=rest)


def check_declarations() -> None:
    check('ChecksItsOptions {"options": [], "time_scale": 20}', "Raft", "-k upgrade-snapshots", 0, "PASSED")
    for declarations, reason in [
        ('{"message_references": true}', "the old release sends messages by reference"),
        ('{"no_persistence": true}', "an upgrade restarts nodes"),
        ('{"index_offset": 1}', "number the same entries differently"),
    ]:
        check(f"Raft {declarations}", "Raft", "", 2, reason)


def check_against_restarts() -> None:
    """Between equal releases, a generated upgrade gives the same run as plain restarts in one process."""
    generator = random.Random(1)
    with tempfile.TemporaryDirectory() as folder:
        project = Project(folder)
        project.name("Raft", "Raft")
        for number in range(60):
            nodes = [f"n{node}" for node in range(1, generator.choice([4, 6]))]
            old_nodes = set(generator.sample(nodes, generator.randint(1, len(nodes))))
            scenario: dict[str, Any] = {
                "version": 1, "name": f"case-{number}", "nodes": len(nodes), "run_for": "2s", "seed": number,
                "system": {"program": {"snapshot_every": generator.randint(1, 6)}},
                "clients": [{"count": 1, "every": "30ms"}],
                # A crash during an fsync discards the capture behind it, whose name the other release may use too.
                "disk": {"sync": f"{generator.choice([1, 15])}ms"},
                "chaos": [{"every": "150ms", "pick": [
                    {"do": {"isolate": {"node": "random"}}, "for": "250ms"},
                    {"do": {"crash": {"node": "random"}}, "for": "10ms"},
                ]}],
            }
            files = {"upgrade": {**scenario, "old_nodes": sorted(old_nodes)}, "restart": scenario}
            for time in sorted(generator.sample(range(2_000), 8)):
                node = generator.choice(nodes)
                old_nodes ^= {node}
                unchanged = {"options": {"entries_per_append": 64}}
                arguments: dict[str, Any] = {"upgrade": {"rollback": node in old_nodes}, "restart": unchanged}
                for action, file in files.items():
                    entry = {"at": f"{time}ms", "do": {action: {"node": node, **arguments[action]}}}
                    file.setdefault("timeline", []).append(entry)
            for action, file in files.items():
                (project.folder / action).mkdir(exist_ok=True)
                (project.folder / action / f"{number}.json").write_text(json.dumps(file), encoding="utf-8")
        outputs = [project.run(f"run {action} --system program -v --progress none", 0) for action in files]
    # A digest also depends on which of two equal states a snapshot's name has selected.
    upgraded, restarted = (re.sub(r"digest 0x\w+|\b(upgrade|restart)\b", "", output) for output in outputs)
    assert upgraded == restarted and "60 runs passed" in upgraded and "snapshot_installed" in upgraded, outputs
    print("ok   upgrades between equal releases are restarts")


def check_workflow() -> None:
    with tempfile.TemporaryDirectory() as folder:
        project = Project(folder)
        project.name("Raft", "MovesVote")
        project.run("test -k upgrade-vote --budget 200000 --fail-fast", 1, "the shrunk run", "the upgrade matters")
        capsule = next((project.folder / "whitewater-regressions").rglob("*.json"))
        project.run(f"replay {capsule}", 1, "restarts on the new release")
        project.run("test --regressions", 1, "still reproduces")
        file = project.folder / "whitewater.toml"
        file.write_text(file.read_text(encoding="utf-8").replace("old_program", "# old_program"), encoding="utf-8")
        project.run("test --regressions", 3, "set `old_program`")
        project.run(f"replay {capsule}", 2, "set `old_program`")
        project.name("Raft", "MovesVote", "rollbacks = false")
        project.run("fuzz suite -k upgrade-vote --seeds 5 --no-shrink --report-dir fuzzed -v", 1, "rules it out")
        project.run("test -k upgrade-rollback -k reads", 2, "--only upgrade-rollback")
        project.name("ForgetsVote", "Raft")
        project.run("run suite/upgrade-vote --seeds 5 --twice", 0)
        project.run("test --regressions", 0)
        for shard in (1, 2):
            project.run(f"test -k upgrade-vote --shard {shard}/2 --report-dir {shard}", 0)
        project.run("merge 1 2 --report-dir merged", 0, OLD_FAILS)
    print("ok   an upgrade's failure is shrunk, replayed, saved and merged")


if __name__ == "__main__":
    if sys.argv[1] == "--serve":
        arguments = {"options": OPTIONS, "interleave_runs": True, **json.loads("".join(sys.argv[3:]) or "{}")}
        play(globals()[sys.argv[2]], **arguments)
    else:
        check_verdicts()
        check_declarations()
        check_against_restarts()
        check_workflow()
        check_surveys()
