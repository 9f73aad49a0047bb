"""Usage: pack_toolchain.py GOROOT MODULE@VERSION ZIP. Packs a Go toolchain as a module proxy serves it."""

import os
import sys
import zipfile
from pathlib import Path

UNUSED_FOLDERS = {"api", "cmd", "doc", "misc", "test", "testdata"}


def pack(root: Path, module: str, archive: zipfile.ZipFile) -> None:
    for folder, subfolders, names in os.walk(root):
        subfolders[:] = [name for name in subfolders if name not in UNUSED_FOLDERS]
        for name in names:
            # A toolchain that was itself downloaded has both names of each go.mod.
            if not name.endswith("_test.go") and name != "_go.mod":
                # A module cannot contain another, so the go command restores these names after the download.
                packed = Path(folder, "_go.mod" if name == "go.mod" else name).relative_to(root)
                archive.write(Path(folder, name), f"{module}/{packed.as_posix()}")


if __name__ == "__main__":
    with zipfile.ZipFile(sys.argv[3], "w", strict_timestamps=False) as output:
        pack(Path(sys.argv[1]), sys.argv[2], output)
