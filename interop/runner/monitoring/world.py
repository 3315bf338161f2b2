"""What the parts of the lane share: a cluster with metrics ports, a steady producer, a slow disk, and waiting."""
import contextlib
import os
import pathlib
import sysconfig
import urllib.request
from collections.abc import Iterator
from typing import Any

from .. import cache
from ..background import repeated
from ..nodes import Cluster, Peer
from ..servers import free_ports
from ..site import Site

WITHIN_S = 120
# The time that a sync of a slow disk takes.
SYNC_MS = 800


class Watched(Cluster):
    """A controller and the brokers 2, 3 and 4, each with a metrics port."""

    def __init__(self, folder: pathlib.Path, settings: dict[str, str]) -> None:
        super().__init__(folder, ["ottla:controller"] + ["ottla:broker"] * 3, settings)
        self.ports = {node.number: f"127.0.0.1:{port}" for node, port in zip(self.nodes, free_ports(4), strict=True)}
        for node in self.nodes:
            node.add_settings({"ottla.http.listener": self.ports[node.number]})

    def node(self, number: int) -> Peer:
        """The node with this id."""
        node: Peer = self.nodes[number - 1]
        return node

    def create(self, topic: str, replicas: str, *settings: str) -> None:
        """Creates a topic with an assignment of replicas, such as `2:3,3:4`."""
        configs = [word for setting in settings for word in ("--config", setting)]
        self.tool("topics", "--create", "--topic", topic, "--replica-assignment", replicas, *configs)

    def slow_down(self, number: int, topic: str, partitions: int) -> None:
        """Restarts a broker under strace, which delays each sync of the topic's segments."""
        # The first record creates a segment.
        client = self.producer()
        for partition in range(partitions):
            client.produce(topic, b"first", partition=partition)
        client.flush(WITHIN_S)
        node, root = self.node(number), cache.debian_packages("strace", "libunwind8")
        node.stop()
        paths = [word for path in node.directory.glob(f"*/{topic}-*/*.log") for word in ("-P", str(path))]
        assert paths, f"broker {number} has no segment of {topic}"
        libraries = root / "usr" / "lib" / sysconfig.get_config_var("MULTIARCH")
        # With -D the broker stays the child of this process, so signals reach it.
        strace = ["env", f"LD_LIBRARY_PATH={libraries}", str(root / "usr" / "bin" / "strace"), "-D", "-f", "--seccomp-bpf",
                  "-o", os.devnull, *paths, "-e", "trace=fsync,fdatasync", "-e", f"inject=fsync,fdatasync:delay_exit={SYNC_MS}ms"]
        with _prefixed(node, strace):
            self.start_again([node])
        self.wait_until_whole()


@contextlib.contextmanager
def _prefixed(node: Any, words: list[str]) -> Iterator[None]:
    node.prefix = words
    try:
        yield
    finally:
        node.prefix = ()


def load(address: str, topic: str, partitions: int) -> contextlib.AbstractContextManager[None]:
    """Writes a record to each partition and waits for the acknowledgements, again and again."""
    client = Site(address).producer()

    def write() -> None:
        for partition in range(partitions):
            client.produce(topic, b"x" * 100, partition=partition)
        client.flush(5)

    return repeated(write, pause_s=0.2)


def scrape(address: str, path: str = "/metrics") -> str:
    """The text of a metrics port."""
    with urllib.request.urlopen(f"http://{address}{path}", timeout=60) as response:
        return str(response.read().decode())
