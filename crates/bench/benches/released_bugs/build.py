"""Builds the unchanged adapter for a library with one of its releases."""

import json
import shutil
import subprocess
from pathlib import Path

from trial import Release

ROOT = Path(__file__).resolve().parents[4]
# The adapter's file, its system, and the keys of its dependency.
ADAPTERS = {
    "openraft": ("openraft/mod.rs", "v0_9::Openraft", 'features = ["loosen-follower-log-revert", "singlethreaded", "storage-v2"]'),
    "noraft": ("noraft/mod.rs", "Noraft", "features = []"),
    "omnipaxos": ("omnipaxos.rs", "Omnipaxos", "default-features = false"),
    "raftbare": ("raftbare.rs", "Raftbare", "features = []"),
}
# omnipaxos requires links that keep their order.
SETTINGS = {"omnipaxos": ["--set", "network.in_order=true"]}


def manifest(library: str, version: str) -> str:
    own_crates = "\n".join(
        f"whitewater-{name}.path = {json.dumps(str(ROOT / 'crates' / name))}" for name in ("check", "cli", "scenario", "sim", "systems")
    )
    workspace = (ROOT / "Cargo.toml").read_text()
    return f"""[workspace]
[package]
name = "released"
edition = "2024"
[features]
default = ["{library}"]
{library} = []
[dependencies]
{own_crates}
rand_core = "0.6"
tokio = {{ version = "1", features = ["sync"] }}
{library} = {{ version = "{version}", {ADAPTERS[library][2]} }}
{workspace[workspace.index("[profile.release]") : workspace.index("[profile.dist]")]}
{library}.debug-assertions = true
"""


def main_source(library: str, version: str) -> str:
    file, system, _ = ADAPTERS[library]
    return f"""#![allow(dead_code, unexpected_cfgs)]
mod adapters {{
    #[path = r#"{ROOT / "crates/systems/src/adapters" / file}"#]
    pub mod {library};
}}
fn main() -> std::process::ExitCode {{
    whitewater_cli::main_with(&[whitewater_systems::SystemEntry {{
        name: "{library}",
        about: "A release of {library}.",
        version: "{version}",
        supports: &[],
        runner: || Box::new(whitewater_sim::run::Simulation::<adapters::{library}::{system}>::new()),
    }}])
}}
"""


def build_command(library: str, version: str, folder: Path) -> Release:
    """All releases share one crate in `folder`, so that Whitewater is not compiled for each."""
    (folder / "src").mkdir(parents=True, exist_ok=True)
    (folder / "src/main.rs").write_text(main_source(library, version))
    (folder / "Cargo.toml").write_text(manifest(library, version))
    shutil.copy(ROOT / "Cargo.lock", folder)
    # Unlike an exact requirement, `--precise` also selects a release that has been yanked.
    for arguments in (["update", "--workspace"], ["update", library, "--precise", version], ["build", "--release", "--target-dir", "target"]):
        subprocess.run(["cargo", "--quiet", *arguments], cwd=folder, check=True)
    command = Path(shutil.copy(folder / "target/release/released", folder / f"{library}-{version}"))
    return Release(command.name, command, ["--no-project", "--system", library, *SETTINGS.get(library, [])])


def build_hashicorp(version: str, folder: Path, whitewater: Path) -> Release:
    kit = folder / f"hashicorp-{version.replace('.', '-')}"
    shutil.rmtree(kit, ignore_errors=True)
    folder.mkdir(parents=True, exist_ok=True)
    subprocess.run([whitewater, "new", kit.name, "--language", "go", "--kit", "hashicorp"], cwd=folder, stdout=subprocess.DEVNULL, check=True)
    for command in (["go", "get", f"github.com/hashicorp/raft@v{version}"], ["go", "mod", "tidy"], ["sh", "build.sh"]):
        subprocess.run(command, cwd=kit, check=True)
    # The kit's known failures could hide a listed bug, so the project keeps only its options.
    project = (kit / "whitewater.toml").read_text().partition("[[known_failure]]")[0]
    return Release(kit.name, whitewater, ["--no-build"], project.replace('"./raft-sim"', json.dumps(str(kit / "raft-sim"))))


def build(library: str, version: str, folder: Path, whitewater: Path) -> Release:
    return build_command(library, version, folder) if library in ADAPTERS else build_hashicorp(version, folder, whitewater)
