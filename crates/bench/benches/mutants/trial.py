"""Gives one mutant to `whitewater test`."""

import json
import os
import re
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from edits import Mutant

CLIENT = Path(__file__).resolve().parents[3] / "clients/c"


@dataclass(frozen=True)
class Trial:
    exit_code: int
    cpu_seconds: float
    output: str

    @property
    def is_found(self) -> bool:
        # A violation, a stall or an unmet expectation, or nondeterminism from reading outside the log.
        return self.exit_code in (1, 3, 6) and "\nFAIL " in self.output

    @property
    def notes(self) -> list[str]:
        return re.findall(r"note: a node (.*?), which departs from figure 2", " ".join(self.output.split()))

    @property
    def has_note(self) -> bool:
        return self.exit_code == 0 and bool(self.notes)

    @property
    def blamed_sections(self) -> set[str]:
        return set(re.findall(r"\sbreaks\s+((?:thesis |figure )?§?[\d.]*\d)", self.output))


def run_trial(mutant: Mutant, whitewater: Path, arguments: list[str]) -> Trial | None:
    """Returns None if the mutant does not compile."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "mutant.c").write_text(mutant.source)
        compile_command = ["cc", "-w", "-O1", "-I", str(CLIENT), "-o", "mutant", "mutant.c"]
        if subprocess.run(compile_command, cwd=folder, capture_output=True, check=False).returncode != 0:
            return None
        command = [str(whitewater), "test", "--no-project", "--fail-fast", "--no-shrink", "-j", "1", *arguments]
        with (folder / "output").open("w") as output:
            process = subprocess.Popen(
                [*command, "--program", "./mutant"],
                cwd=folder,
                stdout=output,
                stderr=subprocess.STDOUT,
                env={**os.environ, "NO_COLOR": "1"},
            )
            # Only wait4 gives the CPU time of one child while others run. It includes that of the mutant.
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
        text = (folder / "output").read_text()
        if process.returncode == 0:
            # A pass prints its notes only with -v, which would make a failure take longer.
            summary = json.loads((folder / "reports/latest/summary.json").read_text())
            text += "".join(f"note: {note}\n" for note in summary["result"]["notes"])
        return Trial(process.returncode, usage.ru_utime + usage.ru_stime, text)
