"""Nodes in network namespaces of their own, joined by a bridge, so that single links can be cut or made slow.

Needed: root, `ip` and `tc` with tbf. Delays and random losses would need netem, which not every kernel has.
"""
import os
from collections.abc import Iterable

from . import processes

# Addresses for tests of network devices (RFC 2544). They exist on the bridge alone, and lanes that run at once need different ones.
SUBNET = f"198.{18 + os.getpid() // 256 % 2}.{os.getpid() % 256}"
HOST = f"{SUBNET}.254"
# A hardware address that no interface has: what is sent there is lost without an error.
NOWHERE = "02:00:00:00:00:01"


class Network:
    """A bridge of this process, with a namespace for each node."""

    def __init__(self, numbers: Iterable[int]) -> None:
        self.numbers = list(numbers)
        self.bridge = f"ottla{os.getpid() % 100000}"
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
            processes.output(["ip", "link", "add", outer, "type", "veth", "peer", "name", "eth0", "netns", space])
            processes.output(["ip", "link", "set", outer, "master", self.bridge, "up"])
            self._inside(number, "ip", "address", "add", f"{self.address(number)}/24", "dev", "eth0")
            self._inside(number, "ip", "link", "set", "eth0", "up")
            self._inside(number, "ip", "link", "set", "lo", "up")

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
