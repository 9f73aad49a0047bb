"""Leaves each optional field out of the messages of raft.py, plants bugs, and checks that explanations stay true.

    python3 test_missing_fields.py PATH_OF_WHITEWATER [BUG...]

The program logs what its messages really contain, and the steps in which it misbehaves. With BRIEF set, each bug is tried
with two of the fields.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from whitewater import play

MARK = "misbehaves"
FIELDS = [
    "append_entries.prev_log_index",
    "append_entries.entries",
    "install_snapshot.prev_log_index",
    "append_entries_reply.acknowledged",
    "append_entries.commit_index",
    "append_entries.prev_log_term",
    "append_entries_reply.granted",
    "append_entries_reply.log_position",
    "request_vote_reply.granted",
    "request_vote.last_log_term",
]
# The text to replace in raft.py, and its replacement. `bug()` logs the mark, and returns true.
BUGS = {
    "truncates-matching": ("if index > self.last_index() or ", "if index > self.last_index() or bug() or "),
    "skips-check": ("self.term_at(prev_log_index) != prev_log_term:", "self.term_at(prev_log_index) != prev_log_term and not bug():"),
    "drops-suffix": ("if has_last else [])", "if has_last and not bug() else [])"),
    "acks-whole-log": ("acknowledged=last_new)", "acknowledged=bug() and self.last_index())"),
    "commits-early": ("min(commit_index, last_new)", "last_new if last_new > commit_index and bug() else min(commit_index, last_new)"),
    "commits-alone": ("self.is_majority(copies):", "(self.is_majority(copies) or bug()):"),
    "ignores-rejections": ("< try_from < self.next_index[sender]:", "< try_from < self.next_index[sender] and not bug():"),
    "ignores-acks": ("acknowledged > self.match_index[sender]:", "acknowledged > self.match_index[sender] and not bug():"),
    "votes-for-any-log": (" and is_up_to_date", " and (is_up_to_date or bug())"),
    "never-commits": ("self.commit(min(commit_index, last_new))", "bug()"),
    "stores-nothing": ("self.replace_from(index, entries[index - prev_log_index - 1 :])", "return bug()"),
    "ignores-snapshots": ("if prev_log_index > self.commit_index:", "if prev_log_index > self.commit_index and bug():\n            return\n        if False:"),
}
SCENARIO = {
    "version": 1,
    "name": "case",
    "about": "Leaves followers behind, and replaces leaders that have uncommitted entries.",
    "nodes": 3,
    "run_for": "2s",
    "settle_within": "3s",
    "system": {"program": {"snapshot_every": 8, "entries_per_append": 2}},
    "network": {"latency": {"uniform": ["1ms", "12ms"]}, "duplicate": 0.1},
    "clients": [{"count": 3, "every": "60ms", "timeout": "150ms"}],
    "chaos": [
        {
            "every": "300ms",
            "pick": [
                {"weight": 2, "do": {"isolate": {"node": "leader"}}, "for": "280ms"},
                {"do": {"crash": {"node": "follower"}}, "for": "280ms"},
                {"do": {"duplicate": {"kind": "install_snapshot", "takes": "30ms"}}, "for": "1s"},
                {"do": {"drop": {"kind": "append_entries_reply"}}, "for": "100ms"},
            ],
        }
    ],
}
MESSAGE = re.compile(r"\b(?:AppendEntries|heartbeat|InstallSnapshot|ack) \(term \d+[^)]*\)")


def bug() -> bool:
    print(MARK)
    return True


def true_descriptions(kind: str, term: int, fields: dict[str, Any]) -> list[str]:
    """Every way in which an explanation may describe a message."""
    index = fields.get("prev_log_index", 0)
    if kind == "append_entries":
        count = len(fields["entries"])
        details = ["", f", prevLogIndex {index}"]
        if count == 0:
            return [f"{name} (term {term}{detail})" for name in ("heartbeat", "AppendEntries") for detail in details]
        details += [", 1 entry", f", entry {index + 1}"] if count == 1 else [f", {count} entries", f", entries {index + 1}-{index + count}"]
        return [f"AppendEntries (term {term}{detail})" for detail in details]
    if kind == "install_snapshot":
        return [f"InstallSnapshot (term {term}{detail})" for detail in ("", f", index {index}")]
    if kind == "append_entries_reply" and fields["granted"]:
        return [f"ack (term {term}{detail})" for detail in ("", f", index {fields['acknowledged']}")]
    return []


def play_with(bug_name: str, omitted: str) -> None:
    source = Path(__file__).with_name("raft.py").read_text(encoding="utf-8")
    right, wrong = BUGS.get(bug_name, ("class Raft", "class Raft"))
    assert source.count(right) == 1, right
    module: dict[str, Any] = {"__name__": "edited", "bug": bug}
    exec(source.replace(right, wrong), module)  # noqa: S102

    class Terse(module["Raft"]):  # type: ignore[misc, name-defined, valid-type]
        def send(self, to: int, kind: str, **fields: Any) -> None:
            for description in true_descriptions(kind, self.term, fields):
                print(description)
            hidden = {name: fields.pop(name) for name in list(fields) if f"{kind}.{name}" == omitted}
            super().send(to, kind, hidden=hidden, **fields)

        def message(self, sender: int, kind: str, term: int, fields: dict[str, Any]) -> None:
            fields = {**fields, **fields["hidden"]}
            del fields["hidden"]
            if "entries" in fields:
                fields["entries"] = [module["Entry"](*entry) for entry in fields["entries"]]
            super().message(sender, kind, term, fields)

    play(Terse, options=["entries_per_append", "snapshot_every"])


def run(folder: str, bug_name: str, omitted: str, *arguments: str) -> str:
    program = shlex.join([sys.executable, str(Path(__file__).resolve()), "--node", bug_name, omitted])
    command = [str(Path(sys.argv[1]).resolve()), *arguments, "--program", program]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=300).stdout


def explain(folder: str, bug_name: str, omitted: str, seed: int) -> list[dict[str, Any]]:
    output = run(folder, bug_name, omitted, "why", "case.json", f"--seed={seed}", "--format=json")
    return list(json.loads(output)["why"])


def find_faults_in_trace(folder: str, omitted: str) -> list[str]:
    name = omitted.split(".")[1]
    events = [json.loads(event) for event in run(folder, "", omitted, "export", "ndjson", "case.json", "--seed=1").splitlines()]
    faults = []
    if any(event.get("message") == "append_entries" and name in event for event in events):
        faults.append(f"the events have `{name}`")
    if f"{name} of append_entries" not in events[0]["not_observed"]:
        faults.append(f"the header does not name `{name}`")
    for style in ("short", "full") if name == "entries" else ():
        trace = run(folder, "", omitted, "run", "case.json", "--seed=1", f"--trace={style}")
        if re.search(r"heartbeat after|\d heartbeats? from", trace) or not re.search(r"<- n\d +AppendEntries term", trace):
            faults.append(f"the {style} trace takes entries for heartbeats")
    return faults


def find_faults(folder: str, bug_name: str, omitted: str, seed: int, full: list[dict[str, Any]]) -> list[str]:
    lines = explain(folder, bug_name, omitted, seed)
    events = [json.loads(event) for event in run(folder, bug_name, omitted, "export", "ndjson", "case.json", f"--seed={seed}").splitlines()]
    logged = {line for event in events for line in event.get("log_lines", [])}
    guilty = {event["step"] for event in events if MARK in event.get("log_lines", [])}
    # The step that shows a missing action may come after the one that should have caused it.
    guilty |= {line["step"] for line in full if line["broken"]}
    full_text = " ".join(line["text"] for line in full)
    faults = []
    for line in lines:
        text = line["text"]
        if line["broken"] and line["step"] not in guilty:
            faults.append(f"blames the correct step {line['step']}: {text}")
        faults += [f"invents {message}: {text}" for message in MESSAGE.findall(text) if message not in logged]
        zeros = re.findall(r"\b(?:index|entry|prevLogIndex) 0\b", MESSAGE.sub("", text))
        faults += [f"invents {zero}: {text}" for zero in zeros if zero not in full_text]
    if omitted in FIELDS[:2] and lines and not any(line["broken"] or "report " in line["text"] for line in lines):
        faults.append("neither blames a step nor names a field")
    return [f"{bug_name} without {omitted}, seed {seed}: {fault}" for fault in faults]


def main() -> None:
    if sys.argv[1] == "--node":
        play_with(*sys.argv[2:])
        return
    faults = []
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "case.json").write_text(json.dumps(SCENARIO))
        for number, bug_name in enumerate(sys.argv[2:] or BUGS):
            output = run(folder, bug_name, "", "fuzz", "case.json", "--seeds=300", "--fail-fast", "--no-shrink", "-j1", f"--report-dir={bug_name}")
            found = re.search(r"Seed (\d+)", output)
            assert found, output
            seed = int(found[1])
            full = explain(folder, bug_name, "", seed)
            for omitted in [FIELDS[number % 3], FIELDS[3 + number % 7]] if os.environ.get("BRIEF") else FIELDS:
                faults += find_faults(folder, bug_name, omitted, seed, full)
        for omitted in FIELDS[:2]:
            faults += find_faults_in_trace(folder, omitted)
        for omitted in FIELDS[:3]:
            kind, name = omitted.split(".")
            if f"explanations need `{name}` in `{kind}`" not in run(folder, "", omitted, "check"):
                faults.append(f"check does not ask for {omitted}")
        assert "explanations need" not in run(folder, "", "", "check")
    assert not faults, "\n".join(faults)


if __name__ == "__main__":
    main()
