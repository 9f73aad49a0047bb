"""Measures the kv example with a large state, on real processes, and prints a report in Markdown. Needs Linux.

Usage: service.py path/to/kv [STATE_MB]
"""

from __future__ import annotations

import itertools
import os
import platform
import re
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

FIRST_PORT = 17601
NODES = (1, 2, 3, 4)
WRITERS = 16
TIMEOUT_SECONDS = 1800
# The start of a frame with `Frame::Client(Request::Put(..))`, and the variants of `Response`, in postcard.
PUT_REQUEST = b"\x01\x00"
RESPONSE_OK, RESPONSE_RETRY = 0, 1


def with_length(data: bytes) -> bytes:
    length, prefix = len(data), b""
    while length > 127:
        length, prefix = length >> 7, prefix + bytes([length & 127 | 128])
    return prefix + bytes([length]) + data


class Cluster:
    def __init__(self, program: str, folder: Path) -> None:
        addresses = ",".join(f"127.0.0.1:{FIRST_PORT + node - 1}" for node in NODES)
        self.command = [program, "--data", str(folder), "--addresses", addresses]
        self.folder = folder
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    def start(self, node: int) -> None:
        with (self.folder / f"{node}.log").open("a") as log:
            self.processes[node] = subprocess.Popen([*self.command, "serve", str(node)], stderr=log)

    def run(self, *arguments: str) -> str:
        return subprocess.run([*self.command, *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout

    def count_in_log(self, node: int, text: str) -> int:
        return (self.folder / f"{node}.log").read_text().count(text)

    def term(self) -> int:
        return int(re.findall(r"term (\d+)", self.run("status"))[0])

    def peak_megabytes(self, node: int) -> float:
        status = Path(f"/proc/{self.processes[node].pid}/status").read_text()
        return int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) * 1024 / 1e6

    def stop(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.wait()


class Writers:
    """Writes the keys in turn, again and again, to the founder. If that stops leading, the writes stop."""

    def __init__(self, key_count: int, value_bytes: int) -> None:
        self.keys: Iterator[int] = itertools.cycle(range(key_count))
        self.value = with_length(b"v" * value_bytes)
        self.latencies: list[float] = []
        self.is_stopped = False
        self.threads = [threading.Thread(target=self.write, daemon=True) for _ in range(WRITERS)]
        for thread in self.threads:
            thread.start()

    def write(self) -> None:
        with socket.create_connection(("127.0.0.1", FIRST_PORT)) as connection, connection.makefile("rb") as replies:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while not self.is_stopped:
                body = PUT_REQUEST + with_length(b"key%08d" % next(self.keys)) + self.value
                start, response = time.monotonic(), RESPONSE_RETRY
                while response == RESPONSE_RETRY and not self.is_stopped:
                    connection.sendall(struct.pack(">I", len(body)) + body)
                    response = replies.read(struct.unpack(">I", replies.read(4))[0])[0]
                    if response == RESPONSE_RETRY:
                        time.sleep(0.01)
                if response == RESPONSE_OK:
                    self.latencies.append(time.monotonic() - start)

    def stop(self) -> None:
        self.is_stopped = True
        for thread in self.threads:
            thread.join()


def wait_until(is_done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not is_done():
        if time.monotonic() > deadline:
            sys.exit("error: the writes have stopped, perhaps after an election")
        time.sleep(0.1)


def measure(cluster: Cluster, key_count: int, value_bytes: int, write_count: int) -> str:
    for node in NODES:
        cluster.start(node)
    cluster.run("init")
    first_term, start, writers = cluster.term(), time.monotonic(), Writers(key_count, value_bytes)
    wait_until(lambda: len(writers.latencies) >= write_count)

    def snapshot_counts() -> list[int]:
        return [cluster.count_in_log(node, "stored a snapshot") for node in NODES[:3]]

    # One snapshot may have started before the state was complete, so three include two of the full size.
    counts = snapshot_counts()
    wait_until(lambda: all(now >= before + 3 for now, before in zip(snapshot_counts(), counts, strict=True)))
    add_start = time.monotonic()
    cluster.run("add", "4")
    add_seconds = time.monotonic() - add_start
    wait_until(lambda: cluster.count_in_log(4, "stored a snapshot") >= 2)
    writers.stop()
    latencies, seconds = sorted(writers.latencies), time.monotonic() - start
    state, peak = key_count * value_bytes / 1e6, max(cluster.peak_megabytes(node) for node in NODES)
    ratio = f"{peak / state:.2f}" if state >= 1 else ""
    return (
        f"| {key_count:,} of {value_bytes / 1000:g} kB | {cluster.term() - first_term} | {peak:.0f} | {ratio} "
        f"| {min(snapshot_counts())} | {add_seconds:.1f} | {len(latencies) / seconds:,.0f} "
        f"| {1000 * latencies[len(latencies) * 99 // 100]:.0f} | {1000 * latencies[-1]:,.0f} |"
    )


def main() -> None:
    program = os.path.abspath(sys.argv[1])
    state_bytes = 1_000_000 * int(sys.argv[2] if len(sys.argv) > 2 else 500)
    print(f"""# The service library with a large state

`make bench-service` runs [the kv example](../crates/raft/examples/kv) with its default settings, in a `dist` build, as separate processes that share
{os.cpu_count()} cores of {platform.machine()} and one disk. {WRITERS} clients fill three nodes, and keep overwriting the keys as fast as they can. After three more
snapshots on each node, a fourth node is added, and takes a snapshot of its own. Each row is one measurement.

Peak memory is the largest `VmHWM` of the four processes, and the ratio divides it by the size of the values. A write's latency includes its retries
while the leader's log is full.

| keys | elections | peak MB | ratio | snapshots per node | seconds to add a node | writes/s | p99 ms | max ms |
|---|--:|--:|--:|--:|--:|--:|--:|--:|""")
    large_states = [(state_bytes // size, size, state_bytes // size) for size in (10_000, 1_000)]
    for key_count, value_bytes, write_count in [*large_states, (1, 60_000, 4_000)]:
        # The system's temporary folder may be in memory, so use the program's.
        with tempfile.TemporaryDirectory(dir=Path(program).parent) as folder:
            cluster = Cluster(program, Path(folder))
            try:
                print(measure(cluster, key_count, value_bytes, write_count), flush=True)
            finally:
                cluster.stop()


if __name__ == "__main__":
    main()
