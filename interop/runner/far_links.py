"""Carries the frames between nodes and their bridge, late and not all of them. It needs no netem.

As a program: `far_links.py ROUND_TRIP_MS LOSS_PERCENT HOST NODE:BRIDGE…`, with the descriptors of two TAP devices for each node.
"""
import collections
import contextlib
import fcntl
import os
import random
import select
import socket
import struct
import sys
import time

# Large frames keep the rate of this program above that of the links which it stands for.
MTU = 9000
_TUNSETIFF = 0x400454CA
_TAP_WITHOUT_HEADER = 0x0002 | 0x1000
_ETHER_TYPE = slice(12, 14)
_IPV4 = b"\x08\x00"
_SOURCE_ADDRESS = slice(26, 30)
# Frames beyond this number are lost, as in the queue of a router.
_QUEUED_MAX = 20_000
_READS_MAX = 64


def open_tap(name: str) -> int:
    """Creates a device that exists as long as the returned descriptor is open."""
    descriptor = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(descriptor, _TUNSETIFF, struct.pack("16sH22x", name.encode(), _TAP_WITHOUT_HEADER))
    return descriptor


def _write(descriptor: int, frame: bytes) -> None:
    # A device that is down takes no frames.
    with contextlib.suppress(OSError):
        os.write(descriptor, frame)


def _read(descriptor: int) -> list[bytes]:
    frames = []
    with contextlib.suppress(BlockingIOError):
        for _ in range(_READS_MAX):
            frames.append(os.read(descriptor, MTU + 64))  # noqa: PERF401 - the frames before the exception count
    return frames


def _carry(delay_s: float, loss: float, host: bytes, to_bridge: dict[int, int]) -> None:
    """A packet is delayed once: when it leaves a node, or when it comes from the host. So all pairs are equally far apart."""
    other_end = to_bridge | {bridge: node for node, bridge in to_bridge.items()}
    queue: collections.deque[tuple[float, int, bytes]] = collections.deque()
    while True:
        wait_s = max(0.0, queue[0][0] - time.monotonic()) if queue else None
        for descriptor in select.select(list(other_end), [], [], wait_s)[0]:
            due = time.monotonic() + delay_s
            for frame in _read(descriptor):
                if frame[_ETHER_TYPE] != _IPV4 or (descriptor not in to_bridge and frame[_SOURCE_ADDRESS] != host):
                    _write(other_end[descriptor], frame)
                elif random.random() >= loss and len(queue) < _QUEUED_MAX:
                    queue.append((due, other_end[descriptor], frame))
        while queue and queue[0][0] <= time.monotonic():
            _write(*queue.popleft()[1:])


def _main(round_trip_ms: str, loss_percent: str, host: str, *links: str) -> None:
    # A busy machine must not make the links longer.
    os.nice(-15)
    pairs = [link.split(":") for link in links]
    _carry(float(round_trip_ms) / 2000, float(loss_percent) / 100, socket.inet_aton(host), {int(node): int(bridge) for node, bridge in pairs})


if __name__ == "__main__":
    _main(*sys.argv[1:])
