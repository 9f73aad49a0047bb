"""Tests a baseline with edits of raft.py: harmless ones pass, and those that make it serve worse fail.

The argument is the path of the `whitewater` command.
"""

from __future__ import annotations

import json
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from regression_edits import HARMLESS, HERE, OWN_TIMERS, Edit

CORRECT = OWN_TIMERS.apply((HERE / "raft.py").read_text(encoding="utf-8"))


def with_timeouts_times(factor: int) -> str:
    """Ignores the scenario's election timeouts, as a library with constants does."""
    return Edit("slower timers", "self.random.randint(", f"{factor} * self.random.randint(").apply(CORRECT)


def test(folder: Path, source: str, *arguments: str) -> tuple[int, Any]:
    (folder / "raft.py").write_text(source, encoding="utf-8")
    command = [str(Path(sys.argv[1]).resolve()), "test", "-k", "baseline-failover", "-k", "baseline-calm-three"]
    ended = subprocess.run([*command, "--format", "json", *arguments], cwd=folder, capture_output=True, text=True, check=False)
    assert ended.stdout, ended.stderr
    return ended.returncode, json.loads(ended.stdout)["result"].get("baseline")


def check(folder: Path, factor: int) -> None:
    file = folder / "whitewater-baseline.json"
    file.unlink(missing_ok=True)
    source = with_timeouts_times(factor)
    assert test(folder, source, "--record-baseline")[0] == 0
    time_scale = json.loads(file.read_text(encoding="utf-8"))["systems"]["program"]["time_scale"]
    assert (time_scale > 1) == (factor > 1), time_scale

    for edit in HARMLESS:
        source = edit.apply(source)
    code, result = test(folder, source, "--first-seed", "500")
    assert (code, result["better"], result["not_compared"]) == (0, [], []), result

    # The scenarios must keep their scale, or this would count as a change of theirs.
    code, result = test(folder, with_timeouts_times(2 * factor))
    failover = next(change for change in result["worse"] if change["measure"] == "failover_time_p50")
    assert code == 3 and 1.7 < failover["now"] / failover["baseline"] < 2.3, result
    why = [str(Path(sys.argv[1]).resolve()), *shlex.split(failover["why"])[1:], "--format", "json"]
    explained = subprocess.run(why, cwd=folder, capture_output=True, text=True, check=False)
    assert explained.returncode == 3 and "the longest wait for a new leader" in explained.stdout, explained


def main() -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        shutil.copy(HERE / "whitewater.py", folder)
        program = shlex.join([sys.executable, "raft.py"])
        (folder / "whitewater.toml").write_text(f"program = {json.dumps(program)}\n", encoding="utf-8")
        for factor in (1, 6):
            check(folder, factor)
        # Each test of a runner has a baseline of its own.
        (folder / "other.py").write_text(CORRECT, encoding="utf-8")
        other = shlex.join([sys.executable, "other.py"])
        assert test(folder, CORRECT, "--record-baseline", "--test-name", "other", "--program", other)[0] == 0
        systems = json.loads((folder / "whitewater-baseline.json").read_text(encoding="utf-8"))["systems"]
        assert [systems["other"]["time_scale"], systems["program"]["time_scale"] > 1] == [1, True], systems
    print("baseline: a slower failover fails, and harmless edits pass")


if __name__ == "__main__":
    main()
