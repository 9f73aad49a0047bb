"""Checks the protocol features for wrapped libraries, on variants of the example Raft.

    python3 test_wrapping.py PATH_OF_WHITEWATER

With `--node VARIANT` instead, this file is the program under test.
"""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from raft import Raft
from whitewater import Entry, LibraryNode, Snapshot, StoredEntry, StoredSnapshot, play

VARIANT = sys.argv[-1]
OFFSET = 7
TIME_SCALE = 20
booted: set[int] = set()


class Shifted(Raft):
    def count_votes(self) -> None:
        super().count_votes()
        if self.role == "leader":
            self.match_index = dict.fromkeys(self.peers, OFFSET)

    def restore(self, snapshot: Snapshot) -> None:
        if snapshot.state:
            super().restore(snapshot)


class FailsAfterWrite(Raft):
    def count_votes(self) -> None:
        raise RuntimeError("the new term is written")


class Wrapped(Raft):
    """Applies only commands, ends its snapshots at a command, and retains their last entry."""

    last_command = 0

    def started(self) -> None:
        assert self.now > 0 or self.id not in booted, "`new_run` was not called"
        booted.add(self.id)
        index, term, _ = self.snapshot
        assert self.stored_values == ({"index": str(index)} if index else {})
        assert self.retained_entries == ({index: Entry(term)} if index else {})
        super().started()

    def apply(self, first: int, commands: Iterable[str | None]) -> None:
        for index, command in enumerate(commands, first):
            if command and not (VARIANT == "skips-command" and index == 3):
                super().apply(index, [command])
                self.last_command = index

    def reply(self, command: str, index: int) -> None:
        if index <= self.last_command:
            super().reply(command, index)

    def take_snapshot(self) -> None:
        index = self.last_command - (VARIANT == "early-snapshot")
        if index > self.snapshot.last_index:
            self.begin_log_with(Snapshot(index, self.term_at(index), self.capture()), self.entries_from(index + 1))

    def begin_log_with(self, snapshot: Snapshot, entries: list[Entry]) -> None:
        index, term, _ = self.snapshot = snapshot
        self.log = [Entry(term), *entries]
        values = {"index": str(index), "absent": None}
        self.write(snapshot=snapshot, first=index + 1, entries=entries, values=values, retained={index: Entry(term)})


class Passive(Raft):
    """Starts an election only when a timeout is forced."""

    def set_election_timer(self) -> None:
        pass


class Helped(Raft, LibraryNode):
    """Sends objects, sends snapshots in chunks, stores payloads, and sends heartbeats from a task."""

    CHUNKS = 3

    def started(self) -> None:
        assert self.heartbeat == 50_000_000 * TIME_SCALE
        assert all(self.dereference(entry.payload or "") == index for index, entry in self.stored_log.items())
        if stored := self.stored_snapshot:
            assert (stored.payload, stored.members and stored.members["voters"]) == (f'"{stored.state}"', [1, 2, 3])
        self.next_heartbeat = self.after(0, lambda: None)
        super().started()

    def set_interval_timer(self, delay: int) -> None:
        self.next_heartbeat.cancel()
        self.next_heartbeat = self.after(delay, lambda: self.timer("interval"))

    def write(self, **record: Any) -> None:
        entries = enumerate(record.get("entries", ()), record.get("first", 0))
        record["entries"] = [StoredEntry(entry.term, entry.command, None, self.reference(i)) for i, entry in entries]
        if "snapshot" in record:
            index, term, state = record["snapshot"]
            record["snapshot"] = StoredSnapshot(index, term, state, f'"{state}"', {"voters": [1, 2, 3]})
        super().write(**record)

    def send(self, to: int, kind: str, **fields: Any) -> None:
        checked = ("granted", "acknowledged", "commit_index", "prev_log_index")
        metadata = {name: fields[name] for name in checked if name in fields}
        for number in range(self.CHUNKS if kind == "install_snapshot" else 1, 0, -1):
            self.send_object(to, kind, (number, fields), **metadata, entries=len(fields.get("entries", ())))

    def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
        number, fields = fields["body"]
        if kind == "install_snapshot":
            snapshot = Snapshot(fields["prev_log_index"], fields["prev_log_term"], fields["state"])
            missing, data = self.add_chunk(snapshot, number, self.CHUNKS, b"%d" % number)
            if missing:
                return
            assert data == b"123"
        super().message(sender, kind, term, fields)


def check(variant: str, arguments: str, status: int, expected: str = "") -> str:
    """Runs Whitewater on a variant, verifies the exit status and the output, and returns the output."""
    program = shlex.join([sys.executable, str(Path(__file__).resolve()), "--node", variant])
    command = [str(Path(sys.argv[1]).resolve()), *arguments.split(), "--program", program]
    with tempfile.TemporaryDirectory() as folder:
        ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=120)
    output = ended.stdout + ended.stderr
    assert ended.returncode == status and expected in " ".join(output.split()), (ended.returncode, output[-3000:])
    print(f"ok   wrapping: {variant}: {arguments}")
    return output


def main() -> None:
    snapshots = 'campaign/small -j1 --set system={"program":{"snapshot_every":3}}'
    plain, shifted = (
        re.findall(r'"digest": ?"\w+"', check(variant, f"run {snapshots} --seeds 4 --format json", 0))
        for variant in ("plain", "shifted")
    )
    assert plain and plain == shifted, "an index offset must not change a run"

    check("wrapped", f"fuzz {snapshots} --no-shrink --seeds 10", 0)
    check("helped", f"fuzz {snapshots} --no-shrink --seeds 10", 0)
    with tempfile.TemporaryDirectory() as folder:
        # In a user's scenario, the first leader takes the program's own 3 to 6 seconds.
        for bound, status in (("2s", 3), ("20s", 0)):
            scenario = Path(folder, "own.json")
            fields = '"version": 1, "name": "own", "nodes": 3, "run_for": "30s", "seed": 1, "seeds": "fixed"'
            scenario.write_text(f'{{{fields}, "expect": [{{"leader_within": "{bound}"}}]}}', encoding="utf-8")
            check("helped", f"run {scenario}", status)
    for bug in ("skips-command", "early-snapshot"):
        check(bug, f"fuzz {snapshots} --no-shrink --seeds 2", 1, "state_machine_safety")

    forced = (
        "run election/first-leader --seed 1 --trace full --set expect=[] --set settle=false "
        '--set timeline=[{"at":"1ms","do":{"timeout":{"node":"n2"}}}]'
    )
    check("fails", forced, 1, "the new term is written")
    check("own", forced, 0, "election timeout")
    check("unforceable", forced, 2, "`timeout` has no effect")
    check("unforceable", "explore", 2, "`timeout` has no effect")
    chaos = '--set chaos=[{"every":"20ms","pick":[{"do":{"timeout":{"node":"n2"}}}]}]'
    check("unforceable", f"{forced} {chaos}", 3, "`timeout` has no effect")


if __name__ == "__main__":
    if sys.argv[1] != "--node":
        main()
    elif VARIANT == "plain":
        play(Raft, options=["snapshot_every"])
    elif VARIANT == "shifted":
        play(Shifted, options=["snapshot_every"], index_offset=OFFSET)
    elif VARIANT == "helped":
        play(Helped, options=["snapshot_every"], message_references=True, time_scale=TIME_SCALE, interleave_runs=True)
    elif VARIANT == "fails":
        play(FailsAfterWrite)
    elif VARIANT == "own":
        play(Passive, election_timer="own")
    elif VARIANT == "unforceable":
        play(Raft, election_timer="unforceable")
    else:
        play(Wrapped, options=["snapshot_every"], skips_no_ops=True, new_run=booted.clear)
