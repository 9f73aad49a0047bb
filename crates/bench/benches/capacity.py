"""Adds a node to the kv example over a throttled relay, simulates the same, and prints a report in Markdown.

Usage: capacity.py path/to/whitewater path/to/kv
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from service import (
    FIRST_PORT,
    PUT_REQUEST,
    RESPONSE_OK,
    Cluster,
    wait_until,
    with_length,
)

MIB = 1 << 20
RATES = (2 * MIB, 5 * MIB, 10 * MIB)
KEY_COUNTS = (600, 1_800)
VALUE_BYTES = 60_000
MAX_LOG_MIB = 512
WRITES_PER_SECOND = 10
# The first snapshot waits for this many more entries than there are keys, so that it has all of them.
SPARE_ENTRIES = 10
# The others know node 4 by the relay's port.
RELAY_PORT, HIDDEN_PORT = FIRST_PORT + 3, FIRST_PORT + 4
# After a late wake-up, the relay may make up for this much lost time.
BURST_SECONDS = 0.005


class Relay:
    """Forwards what other nodes send to node 4, each connection at a fixed rate."""

    def __init__(self, rate: int) -> None:
        self.rate = rate
        self.carried_bytes = 0
        self.listener = socket.create_server(("127.0.0.1", RELAY_PORT))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.forward, args=self.listener.accept()[:1], daemon=True).start()

    def forward(self, source: socket.socket) -> None:
        with contextlib.suppress(OSError), source, socket.create_connection(("127.0.0.1", HIDDEN_PORT)) as node:
            node.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            # A client's request would wait for a response, which the relay does not carry.
            is_from_node, free_at = source.recv(5, socket.MSG_PEEK)[4:] == b"\0", 0.0
            while is_from_node and (data := source.recv(1 << 16)):
                free_at = max(free_at, time.monotonic() - BURST_SECONDS) + len(data) / self.rate
                time.sleep(max(free_at - time.monotonic(), 0))
                node.sendall(data)
                self.carried_bytes += len(data)

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


def put(key: int) -> None:
    body = PUT_REQUEST + with_length(b"%d" % key) + with_length(b"v" * VALUE_BYTES)
    with socket.create_connection(("127.0.0.1", FIRST_PORT)) as connection, connection.makefile("rb") as reply:
        connection.sendall(struct.pack(">I", len(body)) + body)
        if reply.read(5)[4] != RESPONSE_OK:
            sys.exit("error: a write was refused")


def measure(cluster: Cluster, key_count: int, rate: int) -> tuple[float, float]:
    """Returns the seconds to add the node, and the bytes of the transfer per byte of the state."""
    cluster.command += ["--snapshot-every", str(key_count + SPARE_ENTRIES), "--max-log-mib", str(MAX_LOG_MIB)]
    for node in (1, 2, 3):
        cluster.start(node)
    cluster.run("init")
    for number in range(key_count + SPARE_ENTRIES):
        put(number % key_count)
    wait_until(lambda: all(cluster.count_in_log(node, "stored a snapshot") for node in (1, 2, 3)))
    hidden_command = [word.replace(f":{RELAY_PORT}", f":{HIDDEN_PORT}") for word in cluster.command]
    cluster.processes[4] = subprocess.Popen([*hidden_command, "serve", "4"], stderr=subprocess.DEVNULL)
    time.sleep(1)
    with contextlib.closing(Relay(rate)) as relay, ThreadPoolExecutor() as pool:
        start, write_count, addition = time.monotonic(), 0, pool.submit(cluster.run, "add", "4")
        while not addition.done():
            put(write_count % key_count)
            write_count += 1
            time.sleep(max(start + write_count / WRITES_PER_SECOND - time.monotonic(), 0))
        addition.result()
        seconds = time.monotonic() - start
        # The last entries are still in the relay.
        time.sleep(2)
        return seconds, (relay.carried_bytes / VALUE_BYTES - write_count) / key_count


def simulate(whitewater: str, folder: Path, key_count: int, rate: int) -> float:
    snapshot_every = key_count + SPARE_ENTRIES
    options = {"members": 3, "pre_vote": 1, "snapshot_every": snapshot_every, "max_log_bytes": MAX_LOG_MIB * MIB}
    scenario = {
        "version": 1,
        "name": "kv",
        "nodes": 4,
        "run_for": "10m",
        "system": {"whitewater-service": options},
        "election_timeout": ["1s", "2s"],
        "heartbeat": "100ms",
        "network": {"latency": "100us", "in_order": True},
        "capacity": {"command_size": f"{VALUE_BYTES}B", "state_size": f"{key_count * VALUE_BYTES}B"},
        "clients": [{"count": 1, "every": f"{1000 // WRITES_PER_SECOND}ms", "reads": 0}],
        "timeline": [
            {"at": "0s", "do": {"throttle": {"node": "n4", "link_rate": f"{rate}B/s", "one_way": "in"}}},
            {"when": f"commit >= {snapshot_every + 5}", "do": {"add": {"node": "n4"}}},
        ],
        "measure": ["catch_up_time"],
    }
    (folder / "kv.json").write_text(json.dumps(scenario))
    command = [whitewater, "run", "kv.json", "--no-project"]
    output = subprocess.run(command, cwd=folder, check=True, stdout=subprocess.PIPE, text=True).stdout
    return float(re.findall(r"catch up time: (?:max )?([\d.]+)s", output)[0])


def main() -> None:
    whitewater, kv = map(os.path.abspath, sys.argv[1:3])
    print(f"""# Simulated and real catch-up times

`make bench-capacity` adds a fourth node to [the kv example](../crates/raft/examples/kv), behind a loopback relay with a fixed rate, while a client
writes {VALUE_BYTES // 1000} kB {WRITES_PER_SECOND} times per second. The processes share {os.cpu_count()} cores and one disk. "Real" is the time of one `kv add`, during which no write may be refused.

"Simulated" is the [`catch_up_time`](../crates/whitewater/docs/capacity.md) of `whitewater-service`, given only the sizes, the rate, the load and the example's
timeouts. Nothing is fitted: the simulated restore takes no time. The last column is all that the relay carried, less one copy of each new
write, divided by the size of the state.

| state MB | link MiB/s | real s | simulated s | difference | transfer / state |
|--:|--:|--:|--:|--:|--:|""")
    for key_count in KEY_COUNTS:
        for rate in RATES:
            with tempfile.TemporaryDirectory(dir=Path(kv).parent) as folder:
                simulated = simulate(whitewater, Path(folder), key_count, rate)
                cluster = Cluster(kv, Path(folder))
                try:
                    real, ratio = measure(cluster, key_count, rate)
                finally:
                    cluster.stop()
            print(
                f"| {key_count * VALUE_BYTES // 1_000_000} | {rate // MIB} | {real:.1f} | {simulated:.1f} "
                f"| {simulated / real - 1:+.0%} | {ratio:.2f} |",
                flush=True,
            )


if __name__ == "__main__":
    main()
