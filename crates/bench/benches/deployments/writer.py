"""The client: one write at a time, repeated until some node acknowledges it."""

from __future__ import annotations

import contextlib
import random
import threading
import time
from http.client import HTTPException

from cluster import Cluster

RETRY_PAUSE = 0.01
# How long the last write may take after the observation ends, in election timeouts.
PATIENCE = 30


class Writer(threading.Thread):
    def __init__(self, cluster: Cluster) -> None:
        super().__init__(daemon=True)
        self.cluster = cluster
        self.experiment = cluster.experiment
        self.first_node = self.experiment.attached_to or random.choice(self.experiment.nodes)
        # For each write, the times of its first attempt and of its acknowledgement.
        self.writes: list[tuple[float, float]] = []
        self.is_finishing = False
        self.is_cancelled = False

    def run(self) -> None:
        node, first_attempt = self.first_node, time.monotonic()
        while not self.is_cancelled:
            # A distant writer is emulated by waiting for half of the round trip on each side of the request.
            distance = self.experiment.round_trip(self.experiment.writer_region or node, node) / 2
            connection = self.cluster.connect(node, self.experiment.timeout - 2 * distance)
            with contextlib.suppress(OSError, HTTPException), contextlib.closing(connection):
                while True:
                    time.sleep(distance)
                    try:
                        self.cluster.product.write(connection)
                    finally:
                        time.sleep(distance)
                    self.writes.append((first_attempt, time.monotonic()))
                    if self.is_finishing:
                        return
                    time.sleep(self.experiment.think)
                    first_attempt = time.monotonic()
            node = self.experiment.attached_to or node % self.experiment.node_count + 1
            time.sleep(RETRY_PAUSE)

    def finish(self) -> None:
        """Waits for one more acknowledgement, so that an outage in progress is measured in full."""
        self.is_finishing = True
        self.join(PATIENCE * self.experiment.election_timeout)
        if self.is_alive():
            raise RuntimeError("the cluster did not recover from the fault")

    def cancel(self) -> None:
        self.is_cancelled = True
