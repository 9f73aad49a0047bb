"""Runs `whitewater test` on one release."""

import json
import resource
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Release:
    name: str
    command: Path
    # The options of `whitewater test` that select the release.
    options: list[str]
    # The text of whitewater.toml, if the release needs one.
    project: str = ""


@dataclass(frozen=True)
class Trial:
    cpu_seconds: float
    # The number of failing runs for each "property: cause".
    failures: dict[str, int]


def cpu_of_children() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def run_trial(release: Release, folder: Path, *options: str) -> Trial:
    """Leaves the output and the capsules in `folder`."""
    # Regressions from an earlier trial would run first.
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    if release.project:
        (folder / "whitewater.toml").write_text(release.project)
    arguments = ["test", "--no-shrink", *release.options, *options]
    start = cpu_of_children()
    with (folder / "output.txt").open("w") as output:
        code = subprocess.run([release.command, *arguments], cwd=folder, stdout=output, stderr=output, check=False).returncode
    if code not in (0, 1, 3):
        raise SystemExit(f"error: {release.name} exited with {code}; see {output.name}")
    causes = json.loads((folder / "reports/latest/summary.json").read_text()).get("causes", {}).get("new", [])
    return Trial(cpu_of_children() - start, {f"{cause['property']}: {cause['cause']}": cause["runs"] for cause in causes})
