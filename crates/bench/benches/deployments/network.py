"""A network namespace for each node, and a router that drops and delays the IP packets between them.

Each namespace has one TUN device. The router reads a packet before it drops it, so the sender's kernel sees no error.
"""

from __future__ import annotations

import fcntl
import heapq
import itertools
import os
import random
import select
import socket
import struct
import subprocess
import time

from scenario import MIN_LATENCY, Fault, Link

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
MTU = 1500
SUBNET = "10.0.0"


def ip(commands: list[str], *options: str) -> None:
    subprocess.run(["ip", *options, "-batch", "-"], input="\n".join(commands), text=True, check=True)


def create_device(addresses: list[str], namespace: str | None) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"tun", IFF_TUN | IFF_NO_PI))
    if namespace:
        ip([f"netns add {namespace}", f"link set tun netns {namespace}"])
    commands = ["link set lo up", f"link set tun mtu {MTU} up", *(f"address add {each} dev tun" for each in addresses)]
    # CUBIC is the default of Linux, but not of every host.
    ip([*commands, f"route add {SUBNET}.0/24 dev tun congctl cubic"], *(["-netns", namespace] if namespace else []))
    return device


class Router:
    def __init__(self, nodes: list[str], clients: list[str]) -> None:
        """Takes addresses. A node's namespace is named after its address, and the clients are in the caller's."""
        self.devices = {address: create_device([address], address) for address in nodes}
        self.devices |= dict.fromkeys(clients, create_device(clients, None))
        # The scenario's name for each address.
        self.names: dict[str, str] = {}
        self.latencies: dict[Link, float] = {}
        self.faults: list[Fault] = []

    def delay(self, link: Link) -> float | None:
        """Returns how long to hold a packet, or None to drop it."""
        delay = self.latencies.get(link, MIN_LATENCY) - MIN_LATENCY
        for fault in self.faults.copy():
            if link in fault.links:
                if random.random() < fault.loss:
                    return None
                delay += fault.latency + random.uniform(0, fault.jitter)
        return delay

    def run(self) -> None:
        devices = list(set(self.devices.values()))
        in_flight: list[tuple[float, int, int, bytes]] = []
        last_arrivals: dict[Link, float] = {}
        order = itertools.count()
        while True:
            timeout = max(in_flight[0][0] - time.monotonic(), 0) if in_flight else None
            for device in select.select(devices, [], [], timeout)[0]:
                packet = os.read(device, MTU)
                source, destination = socket.inet_ntoa(packet[12:16]), socket.inet_ntoa(packet[16:20])
                link = self.names.get(source, source), self.names.get(destination, destination)
                is_ipv4 = packet[0] >> 4 == 4
                if is_ipv4 and destination in self.devices and (delay := self.delay(link)) is not None:
                    # Jitter does not reorder packets.
                    last_arrivals[link] = max(time.monotonic() + delay, last_arrivals.get(link, 0))
                    heapq.heappush(in_flight, (last_arrivals[link], next(order), self.devices[destination], packet))
            while in_flight and in_flight[0][0] <= time.monotonic():
                _, _, device, packet = heapq.heappop(in_flight)
                os.write(device, packet)
