"""A part of the lane `mixed`: Ottla's controller reads the log end of an Apache Kafka broker for an unclean election."""
import pathlib

from . import processes
from .nodes import WHOLE_WITHIN_S, Cluster
from .site import Site
from .tally import Tally
from .waiting import until

TOPIC = ("--topic", "unclean")


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """Returns whether the replica of Apache Kafka wins, which has the newest epoch and is the last in order of preference."""
    cluster = Cluster(folder / "elections", ["ottla:controller", "ottla:broker", "ottla:broker", "kafka:broker"])
    return bool(tally.check("an unclean election takes the best log, which Apache Kafka has", lambda: _elect(cluster)))


def _elect(cluster: Cluster) -> None:
    controller, first, second, kafka = cluster.nodes
    cluster.start()
    second.tool("topics", "--create", *TOPIC, "--replica-assignment", "2:3:4", "--config", "min.insync.replicas=1")
    _wait_for(second, "Isr: 2,3,4\t")
    _write(second, 10)
    first.kill()
    _wait_for(second, "Isr: 3,4\t")
    _write(second, 5)
    kafka.freeze()
    _wait_for(second, "Isr: 3\t")
    second.kill()
    first.start("ottla")
    _wait_for(first, "Leader: none")
    kafka.thaw()
    _wait_for(first, f"{kafka.port}", ("cluster", "list-endpoints"))
    first.tool("leader-election", "--election-type", "unclean", *TOPIC, "--partition", "0")
    _wait_for(first, "Leader: 4")
    for finding in ("broker 2 ends at offset 10 in leader epoch 0", "broker 4 ends at offset 15 in leader epoch 1"):
        assert finding in controller.log_tail(), controller.log_tail()


def _write(node: Site, count: int) -> None:
    node.tool("console-producer", *TOPIC, "--command-property", "acks=all", input_text="record\n" * count)


def _wait_for(node: Site, text: str, command: tuple[str, ...] = ("topics", "--describe", *TOPIC)) -> None:
    until(repr(text), lambda: text in node.tool(*command), lambda: node.tool(*command), within_s=WHOLE_WITHIN_S)
