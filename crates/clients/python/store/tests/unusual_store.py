"""A store for the vote that uses unusual system calls. Its argument names the function that writes."""

from __future__ import annotations

import contextlib
import ctypes
import errno
import mmap
import os
import signal
import sys
import threading

from whitewater_store import State, Store, serve

VARIANT = sys.argv[1]
LIBC = ctypes.CDLL(None, use_errno=True)
SLOT_BYTES = 8
IO_URING_SETUP, ZERO_RANGE, RWF_DSYNC, RWF_NOAPPEND = 425, 0x10, 0x02, 0x20


class IoVector(ctypes.Structure):
    _fields_ = (("base", ctypes.c_char_p), ("length", ctypes.c_size_t))


def pwritev2(file: int, slot: bytes, offset: int, flags: int) -> None:
    """`os.pwritev` has no flags in a Python that was built for an old C library."""
    vector = ctypes.byref(IoVector(slot, len(slot)))
    if LIBC.pwritev2(file, vector, 1, ctypes.c_long(offset), flags) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def mapped(file: int, slot: bytes) -> None:
    with mmap.mmap(file, SLOT_BYTES) as view:
        if VARIANT == "clears_mapping":
            view[:] = bytes(SLOT_BYTES)
        view[:] = slot
        try:
            view.flush()
        except OSError:
            if VARIANT != "repeats_msync":
                view[:] = slot
            view.flush()


clears_mapping = repeats_msync = mapped


def repeats_synchronous_write(file: int, slot: bytes) -> None:
    os.lseek(file, 0, os.SEEK_SET)
    try:
        pwritev2(file, slot, -1, RWF_DSYNC)
    except OSError:
        pwritev2(file, slot, -1, RWF_DSYNC)


def has_fallbacks(file: int, slot: bytes) -> None:
    LIBC.syscall(IO_URING_SETUP, 0, None)
    LIBC.fallocate(file, ZERO_RANGE, ctypes.c_long(SLOT_BYTES), ctypes.c_long(1))
    # A full disk fails this write, and that error is not due to the missing features.
    os.pwrite(file, b"\0", os.fstat(file).st_size)
    signal.signal(signal.SIGRTMIN, lambda *_: os.pwrite(file, slot, 0))
    signal.raise_signal(signal.SIGRTMIN)
    os.fsync(file)


def overrides_append(file: int, slot: bytes) -> None:
    # Older kernels do not have the flag.
    with open(f"/proc/self/fd/{file}", "ab") as appender, contextlib.suppress(OSError):
        pwritev2(appender.fileno(), slot, 0, RWF_NOAPPEND | RWF_DSYNC)
        return
    pwritev2(file, slot, 0, RWF_DSYNC)


def waits_for_pipe(file: int, slot: bytes) -> None:
    reader, writer = os.pipe()
    threading.Timer(0.002, os.write, (writer, slot)).start()
    LIBC.splice(reader, None, file, ctypes.byref(ctypes.c_long(0)), SLOT_BYTES, 0)
    os.close(reader)
    os.close(writer)
    os.fsync(file)


def trusts_reservation(file: int, slot: bytes) -> None:
    try:
        # Each term fills another hole.
        os.pwrite(file, slot, 4096 * (1 + slot[-2] % 15))
        pwritev2(file, slot, 0, RWF_DSYNC)
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise


def syncs_other_file_system(file: int, slot: bytes) -> None:
    os.pwrite(file, slot, 0)
    with open("/proc/self/stat", "rb") as other:
        LIBC.syncfs(other.fileno())


class Unusual(Store):
    def open(self, folder: str) -> State:
        self.file = os.open(f"{folder}/vote", os.O_RDWR | os.O_CREAT)
        if os.fstat(self.file).st_size == 0:
            os.posix_fallocate(self.file, 0, 16 * 4096)
        os.fsync(self.file)
        return State(*divmod(int.from_bytes(os.read(self.file, SLOT_BYTES), "big"), 256))

    def vote(self, term: int, vote: int | None) -> None:
        globals()[VARIANT](self.file, (term * 256 + (vote or 0)).to_bytes(SLOT_BYTES, "big"))

    def close(self) -> None:
        os.close(self.file)


serve(Unusual)
