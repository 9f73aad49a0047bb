"""Builds the wheel with maturin. Adds the manual and the crates, and keeps this machine's paths out of it."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import maturin

build_sdist = maturin.build_sdist
get_requires_for_build_sdist = maturin.get_requires_for_build_sdist
get_requires_for_build_wheel = maturin.get_requires_for_build_wheel
prepare_metadata_for_build_wheel = maturin.prepare_metadata_for_build_wheel

_ROOT = Path(__file__).resolve().parents[2]
# Maturin looks for this folder, and pip installs its `data` below the prefix of the environment.
_DATA = _ROOT / "whitewater-cli.data"
_SHIPPED = ["Cargo.toml", "Cargo.lock", "LICENSE-APACHE", "LICENSE-MIT", "README.md", "crates", "reports", "scenarios"]
_SHIPPED += [".github/CONTRIBUTING.md"]


def build_wheel(
    wheel_directory: str, config_settings: Mapping[str, Any] | None = None, metadata_directory: str | None = None
) -> str:
    os.environ.update(WHITEWATER_DISTRIBUTED="1", CARGO_ENCODED_RUSTFLAGS="\x1f".join(_rust_flags()))
    source = _DATA / "data/share/whitewater"
    try:
        for file in _shipped_files():
            copy = source / file.relative_to(_ROOT)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, copy)
        # A virtual environment inside a Go module would otherwise add these Go files to that module.
        (source / "go.mod").write_text("module whitewater-source\n")
        return str(maturin.build_wheel(wheel_directory, config_settings, metadata_directory))
    finally:
        shutil.rmtree(_DATA, ignore_errors=True)


def _rust_flags() -> list[str]:
    """Panic messages contain the paths of source files, and stable Cargo has no setting that trims them."""
    encoded = os.environ.get("CARGO_ENCODED_RUSTFLAGS")
    flags = encoded.split("\x1f") if encoded else os.environ.get("RUSTFLAGS", "").split()
    # The last prefix that matches applies.
    folders = {"whitewater": _ROOT, "rustup_home": Path.home() / ".rustup", "cargo_home": Path.home() / ".cargo"}
    for name in ("RUSTUP_HOME", "CARGO_HOME", "CARGO_TARGET_DIR"):
        if os.environ.get(name):
            folders[name.lower()] = Path(os.environ[name]).absolute()
    return [*flags, *(f"--remap-path-prefix={folder}={name}" for name, folder in folders.items())]


def _shipped_files() -> list[Path]:
    # In a checkout, the other files are local builds and reports.
    if (_ROOT / ".git").exists():
        listing = subprocess.check_output(["git", "ls-files", "-z", *_SHIPPED], cwd=_ROOT, encoding="utf-8")
        paths = [_ROOT / name for name in listing.split("\0")]
    else:
        paths = [path for name in _SHIPPED for path in [_ROOT / name, *(_ROOT / name).rglob("*")]]
    return [path for path in paths if path.is_file() and "__pycache__" not in path.parts]
