"""Measures the libraries in Go, with `go build -cover`."""

import os
import shutil
import subprocess
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from library import ROOT, Reach, Statements, run_default_profile

GO_CLIENT = ROOT / "crates/clients/go"


def go(folder: Path, *arguments: str | Path, flags: str = "") -> list[str]:
    environment = {**os.environ, "GOFLAGS": with_flags(flags)}
    return subprocess.run(["go", *arguments], cwd=folder, env=environment, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def with_flags(flags: str) -> str:
    return f"{os.environ.get('GOFLAGS', '')} {flags}"


@dataclass(frozen=True)
class GoLibrary:
    title: str
    module: str
    # The adapter's folder in crates/clients/go.
    adapter: str
    files: tuple[str, ...]
    # The types whose methods and fields an application uses to run a node.
    types: tuple[str, ...]
    # What the adapter's build script adds for this release.
    build_flags: str = ""

    def measure(self, whitewater: Path, folder: Path) -> Reach:
        project = self.copy_adapter(folder)
        counters = folder / "counters"
        counters.mkdir()
        # Go writes the counters only if the main package is covered too.
        [main] = go(project, "list", "-m")
        environment = {"GOFLAGS": with_flags(f"-cover -coverpkg={main},{self.module}/..."), "GOCOVERDIR": str(counters)}
        fixed_options = run_default_profile([whitewater, "test"], project, environment)
        [version] = go(project, "list", "-m", "-f", "{{.Version}}", self.module)
        return Reach(version.removeprefix("v"), self.read_counters(counters), self.read_api(project), fixed_options)

    def copy_adapter(self, folder: Path) -> Path:
        project = folder / self.adapter
        shutil.copytree(GO_CLIENT / self.adapter, project, ignore=shutil.ignore_patterns("reports", "whitewater-*", "alone"))
        # A kit has a template in place of its go.mod.
        if (project / "go.mod.txt").exists():
            (project / "go.mod.txt").rename(project / "go.mod")
        go(project, "mod", "edit", f"-replace=whitewater={GO_CLIENT / 'whitewater'}")
        go(project, "mod", "tidy")
        return project

    def read_counters(self, counters: Path) -> dict[str, Statements]:
        blocks = counters / "blocks.txt"
        go(counters, "tool", "covdata", "textfmt", "-i", counters, "-o", blocks)
        run: Counter[str] = Counter()
        total: Counter[str] = Counter()
        for line in blocks.read_text().splitlines()[1:]:
            place, statements, count = line.split()
            file = place.partition(":")[0].removeprefix(f"{self.module}/")
            total[file] += int(statements)
            if int(count):
                run[file] += int(statements)
        if missing := [file for file in self.files if not total[file]]:
            raise SystemExit(f"error: {self.module} has no statements in {', '.join(missing)}; correct the list in go_libraries.py")
        return {file: Statements(run[file], total[file]) for file in self.files}

    def read_api(self, project: Path) -> dict[str, bool]:
        lines = go(project, "run", Path(__file__).resolve().with_name("api") / "main.go", self.module, *self.types, flags=self.build_flags)
        return {name: is_used == "true" for name, is_used in map(str.split, lines)}


ETCD = GoLibrary(
    title="etcd's raft",
    module="go.etcd.io/raft/v3",
    adapter="etcd",
    files=(
        "raft.go", "rawnode.go", "log.go", "log_unstable.go", "read_only.go", "confchange/confchange.go", "confchange/restore.go",
        "quorum/joint.go", "quorum/majority.go", "tracker/inflights.go", "tracker/progress.go", "tracker/tracker.go",
    ),
    types=("RawNode", "Config"),
)
HASHICORP = GoLibrary(
    title="hashicorp/raft",
    module="github.com/hashicorp/raft",
    adapter="hashicorp",
    files=("raft.go", "api.go", "replication.go", "commitment.go", "configuration.go", "snapshot.go", "fsm.go", "state.go", "log_cache.go"),
    types=("Raft", "Config"),
    build_flags="-tags=prevote",
)
