"""`ottla why-slow` on a cluster in which one disk, and then one follower's process, really is slow."""
import pathlib
import re
import time
from subprocess import DEVNULL

from .. import processes
from ..background import repeated
from ..processes import Process
from ..programs import ottla_binary
from ..servers import Node, free_ports
from ..site import Site
from ..tally import Tally
from ..waiting import until
from .world import SYNC_MS, Watched, load, scrape

# Above what a busy test machine adds, and below what the faults add.
SLOW_MS = 500
# No fault of this part lets a follower leave an ISR.
SETTINGS = {"broker.session.timeout.ms": "60000", "replica.lag.time.max.ms": "60000"}


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """The part `slow`."""
    cluster = Watched(folder, SETTINGS)
    cluster.start()
    cluster.create("orders", "2:3:4,3:2:4")
    cluster.create("synced", "2:3:4,3:2:4,4:2:3", "flush.messages=1")
    checks = {
        "why-slow finds no cause on a healthy cluster, and shows the stages": _healthy,
        "why-slow names a follower whose process hardly runs, and rules out its disk": _starved,
        "why-slow names a broker that does not respond": _frozen,
        "why-slow names a slow disk, both behind a follower and behind a leader": _slow_disk,
        "the console finds the same, and shows the stages": _console,
    }
    return all(tally.check(name, lambda check=check: check(cluster)) for name, check in checks.items())


@processes.scope()
def run_on_kafka(folder: pathlib.Path, tally: Tally) -> bool:
    """The part `kafka`."""
    def check() -> None:
        text = _why_slow(node.address)
        assert "Broker 1 responds to a small request in" in text and "are not known for broker 1: Apache Kafka" in text, text

    node = Node(folder)
    node.start_new("kafka")
    return bool(tally.check("why-slow says what it can and cannot tell about Apache Kafka", check))


def _why_slow(address: str) -> str:
    return Site(address).tool("why-slow", "--slow-ms", str(SLOW_MS))


def _causes(text: str) -> set[str]:
    return set(re.findall(r"^(Broker .*)\.\n  .*\n  Look", text, re.MULTILINE))


def _healthy(cluster: Watched) -> None:
    assert "No requests of producers or consumers were seen" in cluster.tool("why-slow", "--seconds", "1", "--slow-ms", "5000")
    with load(cluster.address, "orders", 2):
        text = _why_slow(cluster.address)
    assert "No stage that was measured takes" in text, text
    assert len(re.findall(r"Produce requests .*: read .*, queue .*, append .*, replicate .*, send ", text)) == 2, text


def _starved(cluster: Watched) -> None:
    def starve() -> None:
        cluster.node(4).freeze()
        time.sleep(2 * SLOW_MS / 1000)
        cluster.node(4).thaw()

    with load(cluster.address, "orders", 2), repeated(starve, pause_s=0.15):
        text = _why_slow(cluster.node(2).address)
    assert _causes(text) - {"Broker 4 is slow to respond"} == {"Broker 4 is slow to copy"}, text
    assert "for it at brokers 2, 3" in text and "Its disk is not the cause" in text, text


def _frozen(cluster: Watched) -> None:
    cluster.node(4).freeze()
    try:
        text = _why_slow(cluster.address)
    finally:
        cluster.node(4).thaw()
    assert _causes(text) == {"Broker 4 does not respond"}, text


def _slow_disk(cluster: Watched) -> None:
    cluster.slow_down(3, "synced", 3)
    cluster.tool("leader-election", "--election-type", "preferred", "--all-topic-partitions")
    with load(cluster.address, "synced", 3):
        text = _why_slow(cluster.address)
    assert _causes(text) == {"Broker 3 is slow to copy", "Broker 3 is slow to append"}, text
    found = re.search(r"Its disk takes (\d+) ms for a write, that of broker [24] takes", text)
    assert found and int(found[1]) >= SYNC_MS, text


def _console(cluster: Watched) -> None:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    command = [ottla_binary(), "console", "--bootstrap-server", cluster.address, "--override", f"ottla.console.listeners=http://{address}"]

    def page(path: str) -> str:
        try:
            return scrape(address, path)
        except OSError as error:
            return str(error)

    with Process(command, stderr=DEVNULL), load(cluster.address, "synced", 3):
        until("Now names the follower", lambda: "Broker 3 is slow to copy" in page("/"), lambda: page("/"))
        assert "Produce time, slowest 1 %" in page("/") and "leaders wait for this follower" in page("/brokers")
