"""A part of the lane `mixed`: Ottla's controller reads the log end of an Apache Kafka broker for an unclean election."""
import pathlib
import subprocess

from .nodes import WHOLE_WITHIN_S, Cluster
from .servers import ottla_binary
from .tally import Tally
from .waiting import until

TOPIC = ("--topic", "unclean")


def run(folder: pathlib.Path, tally: Tally) -> bool:
    """Returns whether the replica of Apache Kafka wins, which has the newest epoch and is the last in order of preference."""
    cluster = Cluster(folder / "elections", ["ottla:controller", "ottla:broker", "ottla:broker", "kafka:broker"])
    try:
        return bool(tally.check("an unclean election takes the best log, which Apache Kafka has", lambda: _elect(cluster)))
    finally:
        cluster.kill()


def _elect(cluster: Cluster) -> None:
    controller, first, second, kafka = cluster.nodes
    cluster.start()
    _tool(second.address, "topics", "--create", *TOPIC, "--replica-assignment", "2:3:4", "--config", "min.insync.replicas=1")
    _wait_for(second.address, "Isr: 2,3,4\t")
    _write(second.address, 10)
    first.kill()
    _wait_for(second.address, "Isr: 3,4\t")
    _write(second.address, 5)
    kafka.freeze()
    _wait_for(second.address, "Isr: 3\t")
    second.kill()
    first.start("ottla")
    _wait_for(first.address, "Leader: none")
    kafka.thaw()
    _wait_for(first.address, f"{kafka.port}", ("cluster", "list-endpoints"))
    _tool(first.address, "leader-election", "--election-type", "unclean", *TOPIC, "--partition", "0")
    _wait_for(first.address, "Leader: 4")
    for finding in ("broker 2 ends at offset 10 in leader epoch 0", "broker 4 ends at offset 15 in leader epoch 1"):
        assert finding in controller.log_tail(), controller.log_tail()


def _write(address: str, count: int) -> None:
    _tool(address, "console-producer", *TOPIC, "--command-property", "acks=all", lines="record\n" * count)


def _wait_for(address: str, text: str, command: tuple[str, ...] = ("topics", "--describe", *TOPIC)) -> None:
    until(repr(text), lambda: text in _tool(address, *command), lambda: _tool(address, *command), within_s=WHOLE_WITHIN_S)


def _tool(address: str, name: str, *words: str, lines: str = "") -> str:
    command = [ottla_binary(), name, "--bootstrap-server", address, *words]
    return subprocess.run(command, input=lines, stdout=subprocess.PIPE, text=True, timeout=WHOLE_WITHIN_S, check=True).stdout
