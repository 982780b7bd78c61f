"""Emulates a link between two network namespaces: line.py NAMESPACE NAMESPACE CUT [MILLISECONDS [DEVICE DEVICE]]

The link has 200 Mbit/s and a default round-trip time of 30 ms. It forwards packets until it is killed, and drops them
while the file CUT exists. Each namespace gets a device, by default named `line`. The kernel needs `tun`, but not `netem`.
"""

from __future__ import annotations

import contextlib
import ctypes
import fcntl
import os
import select
import struct
import sys
import time
from collections import deque
from pathlib import Path

MILLISECONDS = 30.0
BYTES_A_SECOND = 200e6 / 8
QUEUE_BYTES_MAX = 2_500_000


def end_of_line(namespace: str, name: str) -> int:
    """Creates a network device in a namespace, whose packets this process reads and writes."""
    with open(f"/run/netns/{namespace}", "rb") as place:
        if ctypes.CDLL(None, use_errno=True).setns(place.fileno(), 0) != 0:
            raise OSError(ctypes.get_errno(), namespace)
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    # TUNSETIFF: a device for IP packets, without a packet information header.
    fcntl.ioctl(device, 0x400454CA, struct.pack("16sH22x", name.encode(), 0x1001))
    return device


def forward(ends: list[int], cut: Path, one_way_seconds: float) -> None:
    """Forwards packets until killed, and drops them while the file `cut` exists."""
    print("the line is there", flush=True)
    in_flight: list[deque[tuple[float, bytes]]] = [deque(), deque()]
    free_at, waiting = [0.0, 0.0], [0, 0]
    while True:
        due = [packets[0][0] for packets in in_flight if packets]
        now = time.monotonic()
        readable, _, _ = select.select(ends, [], [], max(0.0, min(due) - now) if due else None)
        now = time.monotonic()
        for side in (0, 1):
            if ends[side] in readable:
                packet = os.read(ends[side], 65_536)
                if waiting[side] < QUEUE_BYTES_MAX and not cut.exists():
                    free_at[side] = max(free_at[side], now) + len(packet) / BYTES_A_SECOND
                    in_flight[side].append((free_at[side] + one_way_seconds, packet))
                    waiting[side] += len(packet)
            while in_flight[side] and in_flight[side][0][0] <= now:
                _, packet = in_flight[side].popleft()
                waiting[side] -= len(packet)
                # A device that is not up yet rejects packets.
                with contextlib.suppress(OSError):
                    os.write(ends[1 - side], packet)


def main() -> None:
    """Runs the link."""
    namespaces, cut, words = sys.argv[1:3], Path(sys.argv[3]), sys.argv[4:]
    milliseconds = float(words[0]) if words else MILLISECONDS
    devices = words[1:] or ["line", "line"]
    ends = [end_of_line(namespace, device) for namespace, device in zip(namespaces, devices, strict=True)]
    forward(ends, cut, milliseconds / 2_000)


if __name__ == "__main__":
    main()
