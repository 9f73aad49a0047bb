"""Shows what ext4 and XFS leave after a power failure, and prints the report in Markdown.

Each experiment runs on a new file system in an image file, which is then shut down without flushing its journal.
This needs root, loop devices, mkfs.ext4 and mkfs.xfs.
"""

import ctypes
import fcntl
import itertools
import mmap
import os
import platform
import shutil
import struct
import subprocess
import tempfile
from pathlib import Path

SHUTDOWN_IOCTL = 0x8004587D  # the same for both file systems
WITHOUT_JOURNAL_FLUSH = 2
WRITE_AND_WAIT = 7  # the flags of sync_file_range
LOOP_SET_STATUS, LOOP_GET_STATUS = 0x4C04, 0x4C05
LOOP_STATUS_BYTES, LOOP_SIZE_LIMIT_OFFSET = 232, 32
PAGE_BYTES = 4096
IMAGE_BYTES = 320 << 20
REPETITIONS = 5
FILE_SYSTEMS = {"ext4": ["mkfs.ext4", "-q", "-b", "4096"], "XFS": ["mkfs.xfs", "-q"]}
SETUP = "create f; write f 0 1000 a; create g; write g 0 8192 a; sync"

# The rule of the crash model, and the calls that test it.
EXPERIMENTS = [
    ("unsynced data is lost", "write f 1000 1000"),
    ("pages persist in any order", "write g 0 8192; writeback g 4096"),
    ("pages persist in any order", "write f 1000 12288; writeback f 12288; commit"),
    ("a size persists without its data", "write f 1000 1000; commit"),
    ("a name persists without its data", "create h; write h 0 1000; rename h i; commit"),
    ("a name persists without its data", "create h; write h 0 1000; rename h f; commit"),
    ("a truncation persists without the next write", "truncate f 0; write f 0 1000; commit"),
    ("an unsynced name is lost", "create h; write h 0 1000; fsync h; rename h f"),
    ("an overwrite overtakes a name", "remove f; write g 0 1000; fdatasync g"),
    ("an overwrite overtakes a truncation", "truncate g 1000; write g 1000 1000; writeback g 0"),
    ("an overwrite overtakes a new size", "truncate f 100000; write f 0 1000; writeback f 0"),
    ("syncing a new file commits its name", "create h; write h 0 1000; fdatasync h"),
    ("syncing an append commits earlier names", "rename f h; write g 8192 1000; fdatasync g"),
    ("syncing a file commits its rename", "rename f h; fsync h"),
    ("syncing a folder commits its names", "remove f; create h; fsync ."),
    ("syncing a folder commits earlier sizes", "truncate g 1000; create h; fsync ."),
    ("syncing a folder commits earlier names elsewhere", "rename f h; commit-folder"),
    ("syncing an overwrite makes it durable", "write f 0 1000; fdatasync f"),
    ("syncing an overwrite does not commit earlier names", "write g 0 1000; fsync g; rename f h; write g 0 1000 c; fsync g"),
    ("syncing an append within a page commits earlier names", "rename g h; write f 1000 10; fdatasync f"),
    ("syncing a filled hole commits earlier names", "truncate g 12288; sync; rename f h; write g 8192 4096; fdatasync g"),
    ("syncing reserved space commits earlier names", "allocate g 12288; sync; rename f h; write g 8192 4096; fdatasync g"),
    ("syncing a truncation commits it and earlier names", "rename f h; truncate g 1000; fdatasync g"),
    ("syncing an extension commits it and earlier names", "rename f h; truncate g 12288; fdatasync g"),
    ("syncing an allocation commits it and earlier names", "rename f h; allocate g 12288; fdatasync g"),
    ("syncing an empty file commits it and earlier names", "remove f; create h; fsync h"),
    ("syncing a file commits its link", "link f h; fsync h"),
    ("a synchronous append commits earlier names", "rename f h; dsync-write g 8192 1000"),
    ("msync makes its pages durable", "msync-write g 0 1000"),
    ("syncfs makes everything durable", "rename f h; write g 0 1000; sync"),
    ("a second fsync does not write failed pages", "write f 0 1000; failed-fsync f; fsync f"),
    ("a failed page is synced if it is written again", "write f 0 1000; failed-fsync f; write f 0 1000; fsync f"),
    ("a failed page is synced if it is written again", "write f 0 1000; failed-fsync f; msync-write f 0 1000"),
]

LIBC = ctypes.CDLL(None, use_errno=True)


def fail_fdatasync(descriptor: int) -> None:
    """Shrinks the loop device to one sector during the call, so that the file's writes fail."""
    device_number = os.fstat(descriptor).st_dev
    device_name = Path(f"/sys/dev/block/{os.major(device_number)}:{os.minor(device_number)}").resolve().name
    with open(f"/dev/{device_name}", "rb") as device:
        status = bytearray(LOOP_STATUS_BYTES)
        fcntl.ioctl(device, LOOP_GET_STATUS, status)
        shrunk = bytearray(status)
        struct.pack_into("Q", shrunk, LOOP_SIZE_LIMIT_OFFSET, 512)
        fcntl.ioctl(device, LOOP_SET_STATUS, bytes(shrunk))
        try:
            os.fdatasync(descriptor)
        except OSError:
            return
        finally:
            fcntl.ioctl(device, LOOP_SET_STATUS, bytes(status))
    raise SystemExit("error: the fdatasync did not fail")


def run_call(folder: Path, call: str, descriptors: list[int]) -> None:
    """Runs one call. Its files stay open, because closing one can start its writeback."""

    def opened(name: str, flags: int = os.O_RDWR) -> int:
        descriptors.append(os.open(folder / name, os.O_RDONLY if name == "." else flags))
        return descriptors[-1]

    match call.split():
        case ["create", name]:
            opened(name, os.O_RDWR | os.O_CREAT)
        case ["write", name, offset, length, *fill]:
            # One large write would get one large folio, which the kernel writes back as a whole.
            descriptor, end = opened(name), int(offset) + int(length)
            for start in range(int(offset), end, PAGE_BYTES):
                os.pwrite(descriptor, (fill or ["b"])[0].encode() * min(PAGE_BYTES, end - start), start)
        case ["truncate", name, size]:
            os.ftruncate(opened(name), int(size))
        case ["rename", old, new]:
            os.rename(folder / old, folder / new)
        case ["link", old, new]:
            os.link(folder / old, folder / new)
        case ["allocate", name, size]:
            os.posix_fallocate(opened(name), 0, int(size))
        case ["dsync-write", name, offset, length]:
            os.pwrite(opened(name, os.O_RDWR | os.O_DSYNC), b"b" * int(length), int(offset))
        case ["msync-write", name, offset, length]:
            with mmap.mmap(opened(name), int(length), offset=int(offset)) as view:
                view[:] = b"b" * int(length)
                view.flush()
        case ["commit-folder"]:
            opened("../other", os.O_RDWR | os.O_CREAT)
            os.fsync(opened("..", os.O_RDONLY))
        case ["remove", name]:
            os.unlink(folder / name)
        case ["fsync", name]:
            os.fsync(opened(name))
        case ["fdatasync", name]:
            os.fdatasync(opened(name))
        case ["failed-fsync", name]:
            fail_fdatasync(opened(name))
        case ["writeback", name, offset]:
            LIBC.sync_file_range(opened(name), ctypes.c_int64(int(offset)), ctypes.c_int64(PAGE_BYTES), WRITE_AND_WAIT)
        case ["commit"]:
            os.fsync(opened("../other", os.O_RDWR | os.O_CREAT))
        case ["sync"]:
            LIBC.syncfs(opened("."))
        case _:
            raise ValueError(call)


def describe(path: Path) -> str:
    runs = (f"{len(list(run))}{chr(byte) if byte else 'z'}" for byte, run in itertools.groupby(path.read_bytes()))
    return f"{path.name}={'+'.join(runs) or 'empty'}"


def crash_after(calls: str, template: Path, scratch: Path) -> str:
    image, mount_point = scratch / "image", scratch / "mount"
    subprocess.run(["cp", "--sparse=always", template, image], check=True)
    subprocess.run(["mount", "-o", "loop", image, mount_point], check=True)
    folder, descriptors = mount_point / "data", list[int]()
    try:
        folder.mkdir()
        for call in f"{SETUP}; {calls}".split("; "):
            run_call(folder, call, descriptors)
        fcntl.ioctl(descriptors[0], SHUTDOWN_IOCTL, struct.pack("I", WITHOUT_JOURNAL_FLUSH))
    finally:
        for descriptor in descriptors:
            os.close(descriptor)
        subprocess.run(["umount", mount_point], check=True)
    subprocess.run(["mount", "-o", "loop", image, mount_point], check=True)
    try:
        return " ".join(describe(path) for path in sorted(folder.iterdir()))
    finally:
        subprocess.run(["umount", mount_point], check=True)


def main() -> None:
    if os.geteuid() != 0 or not all(shutil.which(mkfs[0]) for mkfs in FILE_SYSTEMS.values()):
        raise SystemExit("error: run this as root, with e2fsprogs and xfsprogs installed")
    version = ".".join(platform.release().split(".")[:2])
    print(f"""# What ext4 and XFS leave after a power failure

This is the evidence for the [crash models](../crates/whitewater/docs/reference/store-checks.md#crash-models). `make bench-file-systems`
ran each experiment {REPETITIONS} times on Linux {version}, on a loop device in memory with default mount options, and then shut the file system down without flushing
its journal. A test checks that the model allows every state below.

At the start, `f` has 1,000 bytes `a` and `g` has 8,192. `write FILE OFFSET LENGTH` writes bytes `b`, and `z` is a zero byte. Two steps stand for what
the kernel can do at any time: `writeback` writes one page, and `commit` commits the journal, by an fsync in another folder. During `failed-fsync`, the device rejects all writes.
`commit-folder` creates a file in another folder and syncs that folder. `dsync-write` uses `O_DSYNC`, and `msync-write` writes through a mapping and calls `msync`.

| rule | calls | {" | ".join(FILE_SYSTEMS)} |
|---|---|---|---|""")
    # On a fast device, two writes can get the same file time. The second then leaves nothing for the journal.
    with tempfile.TemporaryDirectory(dir="/dev/shm") as name:
        scratch = Path(name)
        (scratch / "mount").mkdir()
        for file_system, mkfs in FILE_SYSTEMS.items():
            with open(scratch / file_system, "wb") as template:
                template.truncate(IMAGE_BYTES)
            subprocess.run([*mkfs, scratch / file_system], check=True)
        for rule, calls in EXPERIMENTS:
            outcomes = ({crash_after(calls, scratch / name, scratch) for _ in range(REPETITIONS)} for name in FILE_SYSTEMS)
            cells = (" or ".join(f"`{state}`" for state in sorted(states)) for states in outcomes)
            print(f"| {rule} | `{calls}` | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
