"""Tests Whitewater under the test runners of existing repositories. `.ci/wheel` runs these on the installed wheel."""

import os
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

CLIENTS = Path(__file__).resolve().parents[1]


class Repository:
    def __init__(self, folder):
        self.folder = folder
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
        self.env["WHITEWATER_ARGS"] = "--budget 15000 --only replicas -j 1"
        # A planted bug can leave a file's size and its time in seconds unchanged.
        self.env["PYTHONDONTWRITEBYTECODE"] = "1"
        self.run("git init --quiet")

    def run(self, command, code=0, folder="", typed="", **env):
        result = subprocess.run(
            shlex.split(command),
            cwd=self.folder / folder,
            env={**self.env, "PWD": str(self.folder / folder), **env},
            input=typed,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        assert result.returncode == code, f"{command}\n{result.stdout}"
        return result.stdout

    def write(self, name, text):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)

    def copy(self, client_file, name):
        self.write(name, (CLIENTS / client_file).read_text())

    def edit(self, name, old, new):
        text = (self.folder / name).read_text()
        assert old in text, text
        self.write(name, text.replace(old, new))

    def complete(self, name, *statements):
        """Replaces the lines with a TODO, as a user does."""
        lines = [line for line in (self.folder / name).read_text().splitlines() if "TODO:" in line or "todo!(" in line]
        assert len(lines) == len(statements), lines
        for line, statement in zip(lines, statements):
            self.edit(name, line.strip(), statement)

    def changes(self):
        """The files that were added or changed since the last call."""
        status = self.run("git status --porcelain --untracked-files=all").splitlines()
        self.run("git add --all")
        return sorted(line[3:] for line in status if line[1] != " ")

    @staticmethod
    def replay_command(report):
        return [line.strip() for line in report.splitlines() if " replay " in line][-1]


@pytest.fixture
def repository(tmp_path):
    (tmp_path / "a repository").mkdir()
    return Repository(tmp_path / "a repository")


@pytest.fixture
def require():
    def skip_unless_installed(tool):
        if not shutil.which(tool) and not os.path.exists(tool):
            # On a line of its own, `.ci/step` counts this.
            pytest.skip(f"\nskipped: runners: {tool} is not installed")

    return skip_unless_installed
