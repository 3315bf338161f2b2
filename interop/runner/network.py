"""Nodes in network namespaces of their own, joined by a bridge, so that single links can be cut or made slow.

Needed: root, `ip` and `tc` with tbf. Links with a delay and with random losses also need `/dev/net/tun`.
"""
import argparse
import os
import sys
from collections.abc import Iterable
from typing import NamedTuple

from . import far_links, processes

# Addresses for tests of network devices (RFC 2544). They exist on the bridge alone, and lanes that run at once need different ones.
SUBNET = f"198.{18 + os.getpid() // 256 % 2}.{os.getpid() % 256}"
HOST = f"{SUBNET}.254"
# A hardware address that no interface has: what is sent there is lost without an error.
NOWHERE = "02:00:00:00:00:01"


class Distance(NamedTuple):
    """What lies between any two nodes, and between each node and the host. Packets are lost in both directions."""

    round_trip_ms: float
    loss_percent: float

    @staticmethod
    def of(options: argparse.Namespace) -> "Distance | None":
        """Returns the distance of the command line, if it names one."""
        distance = Distance(options.round_trip_ms, options.loss_percent)
        return distance if any(distance) else None

    def __str__(self) -> str:
        return f"a round trip of {self.round_trip_ms:g} ms with {self.loss_percent:g} % loss"


class Network:
    """A bridge of this process, with a namespace for each node."""

    def __init__(self, numbers: Iterable[int], distance: Distance | None = None) -> None:
        self.numbers = list(numbers)
        self.bridge = f"ottla{os.getpid() % 100000}"
        self.distance = distance
        self.taps: list[tuple[int, int]] = []
        self.carrier: processes.Process | None = None
        try:
            self._create()
        except Exception:
            self.close()
            raise

    def _create(self):
        processes.output(["ip", "link", "add", self.bridge, "type", "bridge"])
        processes.output(["ip", "address", "add", f"{HOST}/24", "dev", self.bridge])
        processes.output(["ip", "link", "set", self.bridge, "up"])
        for number in self.numbers:
            space, outer = self.space(number), f"{self.bridge}-{number}"
            processes.output(["ip", "netns", "add", space])
            self._link(outer, space)
            processes.output(["ip", "link", "set", outer, "master", self.bridge, "up"])
            self._inside(number, "ip", "address", "add", f"{self.address(number)}/24", "dev", "eth0")
            self._inside(number, "ip", "link", "set", "eth0", "up")
            self._inside(number, "ip", "link", "set", "lo", "up")
        if self.distance is not None:
            self.set_distance(self.distance)

    def set_distance(self, distance: Distance) -> None:
        """Changes the links of a network that was made with a distance. The packets on their way are lost."""
        if self.carrier is not None:
            self.carrier.kill()
        self.distance = distance
        links = [f"{inner}:{outer}" for inner, outer in self.taps]
        command = [sys.executable, "-I", far_links.__file__, *map(str, distance), HOST, *links]
        self.carrier = processes.Process(command, pass_fds=[end for ends in self.taps for end in ends])

    def _link(self, outer: str, space: str) -> None:
        """Creates the device `outer` here, and its other end as eth0 in a namespace."""
        if self.distance is None:
            processes.output(["ip", "link", "add", outer, "type", "veth", "peer", "name", "eth0", "netns", space])
            return
        inner = f"{outer}n"
        self.taps.append((far_links.open_tap(inner), far_links.open_tap(outer)))
        size = ["mtu", str(far_links.MTU), "txqueuelen", "10000"]
        processes.output(["ip", "link", "set", outer, *size])
        processes.output(["ip", "link", "set", inner, *size, "netns", space, "name", "eth0"])

    @staticmethod
    def address(number):
        """The address of a node."""
        return f"{SUBNET}.{number}"

    def space(self, number):
        """The name of a node's namespace."""
        return f"{self.bridge}-{number}"

    def cut(self, source: int, target: int) -> None:
        """Loses everything that node `source` sends to node `target`; the other direction stays."""
        self._inside(source, "ip", "neighbour", "replace", self.address(target), "lladdr", NOWHERE, "dev", "eth0",
                     "nud", "permanent")

    def mend(self, source: int, target: int) -> None:
        """Takes a cut back."""
        self._inside(source, "ip", "neighbour", "delete", self.address(target), "dev", "eth0")

    def slow(self, number, rate):
        """Lets a node send at most at `rate`, such as 8mbit: queues grow, and what does not fit is lost."""
        self._inside(number, "tc", "qdisc", "replace", "dev", "eth0", "root", "tbf", "rate", rate, "burst", "32kbit",
                     "latency", "200ms")

    def quicken(self, number):
        """Lets a node send at full speed again."""
        self._inside(number, "tc", "qdisc", "delete", "dev", "eth0", "root")

    def close(self):
        """Removes the namespaces and the bridge."""
        if self.carrier is not None:
            self.carrier.kill()
        while self.taps:
            for end in self.taps.pop():
                os.close(end)
        for number in self.numbers:
            processes.run(["ip", "link", "delete", f"{self.bridge}-{number}"])
            processes.run(["ip", "netns", "delete", self.space(number)])
        processes.run(["ip", "link", "delete", self.bridge])

    def _inside(self, number, *command):
        processes.output(["ip", "netns", "exec", self.space(number), *command])


class SmallDisk:
    """A file system of its own at `folder`, so that it can be filled."""

    def __init__(self, folder, megabytes):
        self.folder = folder
        folder.mkdir(parents=True, exist_ok=True)
        processes.output(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "ottla-interop", str(folder)])

    def fill(self):
        """Takes all the room that is left."""
        with (self.folder / "ballast").open("ab", buffering=0) as ballast:
            try:
                while ballast.write(bytes(1 << 16)):
                    pass
            except OSError:
                pass

    def free(self):
        """Gives the room back."""
        (self.folder / "ballast").unlink()

    def close(self):
        """Unmounts it, with all that is in it."""
        processes.run(["umount", "--lazy", str(self.folder)])
