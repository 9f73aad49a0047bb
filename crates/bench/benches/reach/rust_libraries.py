"""Measures the libraries in Rust, with `-C instrument-coverage`. Needs rustup's component `llvm-tools`."""

import json
import os
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

from library import ROOT, Reach, Statements, run_default_profile

SYSTEMS = ROOT / "crates/systems"
# The libraries share this build, and it would discard any other.
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve() / "reach"


def output(*command: str | Path) -> str:
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout


def without_comments(source: str) -> str:
    return re.sub(r"//.*", "", source)


@dataclass(frozen=True)
class ApiType:
    """A type whose methods and fields an application uses to run a node."""

    name: str
    # The file or folder that defines it.
    place: str
    # How the adapter's expressions of this type end. Several types have methods of one name.
    receiver: str


@dataclass(frozen=True)
class RustLibrary:
    title: str
    # The name of the system, of its feature and of its project file.
    system: str
    # The crate's name and the start of its version, as in the name of its folder.
    package: str
    # The adapter's folders in crates/systems/src/adapters.
    adapter: tuple[str, ...]
    files: tuple[str, ...]
    types: tuple[ApiType, ...]

    def measure(self, whitewater: Path, folder: Path) -> Reach:
        """`whitewater` is not used, because the library is a part of the command."""
        command = self.build()
        project = SYSTEMS / "projects" / f"{self.system}.toml"
        # Threads would contend for the counters.
        test: list[str | Path] = [command, "test", "--project", project, "--report-dir", folder / "reports", "-j", "1"]
        fixed_options = run_default_profile(test, folder, {"LLVM_PROFILE_FILE": str(folder / "%p.profraw")})
        version, source = self.locate()
        return Reach(version, self.read_counters(command, folder, source), self.read_api(source), fixed_options)

    def build(self) -> Path:
        features = ",".join(library.system for library in RUST_LIBRARIES.values())
        # A target keeps the flags from the build scripts, which would leave their counters in the sources.
        host = output("rustc", "--print", "host-tuple").strip()
        subprocess.run(
            ["cargo", "build", "--release", "--package", "whitewater-cli", "--features", features, "--target", host, "--target-dir", TARGET],
            cwd=ROOT,
            env={**os.environ, "RUSTFLAGS": "-C instrument-coverage"},
            check=True,
        )
        return TARGET / host / "release/whitewater"

    def locate(self) -> tuple[str, Path]:
        packages = json.loads(output("cargo", "metadata", "--format-version", "1", "--all-features"))["packages"]
        [package] = [package for package in packages if f"{package['name']}-{package['version']}".startswith(self.package)]
        return package["version"], Path(package["manifest_path"]).parent / "src"

    def read_counters(self, command: Path, folder: Path, source: Path) -> dict[str, Statements]:
        tools = Path(output("rustc", "--print", "target-libdir").strip()).parent / "bin"
        profile = folder / "merged.profdata"
        output(tools / "llvm-profdata", "merge", "--sparse", "-o", profile, *folder.glob("*.profraw"))
        report = json.loads(output(tools / "llvm-cov", "export", "--summary-only", "--instr-profile", profile, command, "--sources", source))
        regions = {Path(file["filename"]).relative_to(source): file["summary"]["regions"] for file in report["data"][0]["files"]}
        counts: dict[str, Statements] = {}
        for name in self.files:
            parts = [part for path, part in regions.items() if path.is_relative_to(name)]
            if not parts:
                raise SystemExit(f"error: {self.package} has no code in {name}; correct the list in rust_libraries.py")
            counts[name] = Statements(sum(part["covered"] for part in parts), sum(part["count"] for part in parts))
        return counts

    def read_api(self, source: Path) -> dict[str, bool]:
        """Stable Rust has no tool that lists a crate's items, so this matches names in formatted source."""
        adapter = without_comments(
            "".join(file.read_text() for folder in self.adapter for file in (SYSTEMS / "src/adapters" / folder).rglob("*.rs"))
        )
        api: dict[str, bool] = {}
        for api_type in self.types:
            name = api_type.name
            files = sorted(file for file in source.rglob("*.rs") if file.is_relative_to(source / api_type.place))
            code = without_comments("".join(file.read_text() for file in files))
            call = rf"(\b{re.escape(api_type.receiver)}\s*\.|\b{name}::)"
            for block in re.findall(rf"^impl(?:<[^\n]*?>)? {name}\b.*?^}}", code, re.MULTILINE | re.DOTALL):
                for method in re.findall(r"^    pub (?:async )?fn (\w+)", block, re.MULTILINE):
                    api[f"{name}::{method}"] = re.search(rf"{call}{method}(\(|::<)", adapter) is not None
            for block in re.findall(rf"^pub struct {name} {{.*?^}}", code, re.MULTILINE | re.DOTALL):
                for field in re.findall(r"^    pub (\w+):", block, re.MULTILINE):
                    # A method of the same name only reads the field.
                    api[f"{name}::{field}"] = re.search(rf"\b{field}(:|,| =) ?", adapter) is not None
        return api


OPENRAFT_FILES = ("engine", "core/raft_core.rs", "core/sm", "replication", "progress", "proposer", "membership", "raft_state")
OPENRAFT_TYPES = (
    ApiType("Raft", "raft", "raft"),
    ApiType("Trigger", "raft", "trigger()"),
    ApiType("RuntimeConfigHandle", "raft", "runtime_config()"),
    ApiType("Config", "config/config.rs", "config"),
)

# By the name of each one's table in reasons.toml.
RUST_LIBRARIES = {
    "raft-rs": RustLibrary(
        title="raft-rs",
        system="raft-rs",
        package="raft-0.7.",
        adapter=("raft_rs",),
        files=(
            "raft.rs", "raw_node.rs", "raft_log.rs", "log_unstable.rs", "read_only.rs", "tracker.rs", "tracker/progress.rs",
            "tracker/inflights.rs", "confchange", "quorum",
        ),
        types=(ApiType("RawNode", "raw_node.rs", "node"), ApiType("Config", "config.rs", "config")),
    ),
    "openraft": RustLibrary(
        title="openraft 0.9",
        system="openraft",
        package="openraft-0.9.",
        adapter=("openraft/common", "openraft/v0_9"),
        files=(*OPENRAFT_FILES, "quorum"),
        types=OPENRAFT_TYPES,
    ),
    "openraft-0-10": RustLibrary(
        title="openraft 0.10",
        system="openraft-0-10",
        package="openraft-0.10.",
        adapter=("openraft/common", "openraft/v0_10"),
        files=(*OPENRAFT_FILES, "core/heartbeat", "core/linearizable_read"),
        types=OPENRAFT_TYPES,
    ),
}
