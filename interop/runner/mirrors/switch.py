"""A planned switch under a producer, Kafka's transactional copier and two groups."""
import contextlib
import itertools
import socket
import struct
from collections.abc import Iterator
from typing import Any

from .. import cache, replicas
from ..background import repeated
from ..processes import Process
from ..site import kafka
from ..transactions import TOOL
from ..waiting import PATIENCE_S, until
from . import records
from .records import PARTITIONS
from .sites import MirrorSite, Running

TOPICS = "input,output,reused"
BACKLOG = 400


class Feeder:
    """An idempotent producer whose records count up in each partition."""

    def __init__(self) -> None:
        self.numbers = itertools.count()
        self.acknowledged: list[list[str]] = [[] for _ in range(PARTITIONS)]
        self.errors: list[object] = []

    def _note(self, error: Any, message: Any) -> None:
        if error:
            self.errors.append(error)
        else:
            self.acknowledged[message.partition()].append(message.value().decode())

    def send(self, client: Any) -> None:
        """Sends the next record to each partition."""
        number = next(self.numbers)
        for partition in range(PARTITIONS):
            client.produce("input", f"input record number {number}", partition=partition, on_delivery=self._note)
        client.poll(0)

    @contextlib.contextmanager
    def at(self, site: MirrorSite, backlog: int = 0) -> Iterator[None]:
        """Writes to a site while the block runs, and then waits for the acknowledgements."""
        client = site.producer({"enable.idempotence": True})
        for _ in range(backlog):
            self.send(client)
        with repeated(lambda: self.send(client), pause_s=0.1):
            yield
        assert client.flush(PATIENCE_S) == 0 and not self.errors, self.errors[:3]


class Reader:
    """A group that commits what it has handled."""

    def __init__(self, group: str, topic: str, protocol: str) -> None:
        self.topic = topic
        self.settings = {"group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest", "enable.auto.commit": False, "log_level": 0}
        self.handled: list[list[str]] = [[] for _ in range(PARTITIONS)]

    def count(self) -> int:
        """Returns the number of handled records."""
        return sum(map(len, self.handled))

    def _step(self, consumer: Any) -> None:
        messages = [message for message in consumer.consume(30, 0.2) if message.error() is None]
        for message in messages:
            self.handled[message.partition()].append(message.value().decode())
        if messages:
            consumer.commit(asynchronous=False)

    @contextlib.contextmanager
    def at(self, site: MirrorSite) -> Iterator[None]:
        """Reads from a site while the block runs."""
        with contextlib.closing(kafka().Consumer(self.settings | {"bootstrap.servers": site.address})) as consumer:
            consumer.subscribe([self.topic])
            with repeated(lambda: self._step(consumer), pause_s=0.1):
                yield


@contextlib.contextmanager
def _copier(site: MirrorSite) -> Iterator[None]:
    """Runs Kafka's copier, which ends when it has caught up and is then started again. It ends by SIGKILL, often in a transaction."""
    command = cache.java("tools", TOOL, "--broker-list", site.address, "--transactional-id", "copier", "--consumer-group", "copier",
                         "--input-topic", "input", "--output-topic", "output", "--input-partition", "0", "--transaction-size", "20",
                         "--transaction-timeout", "15000", "--enable-random-aborts", "--group-mode", "--use-group-metadata")
    log = site.folder / "copier.log"

    def revive() -> None:
        if running[-1].poll() is not None:
            running.append(Process(command, log))

    running = [Process(command, log)]
    try:
        with repeated(revive, pause_s=1):
            yield
    finally:
        running[-1].kill()


def check(source: MirrorSite, target: MirrorSite, protocol: str = "consumer", has_copier: bool = True) -> None:
    """The applications move when the command says so. `protocol` is that of the second group."""
    for topic in TOPICS.split(","):
        source.create(topic, PARTITIONS)
    records.write(source, "reused", records.numbered("only", 1))
    feeder = Feeder()
    readers = [Reader("first", "input", "classic"), Reader("second", "output" if has_copier else "input", protocol)]

    def applications(stack: contextlib.ExitStack, site: MirrorSite) -> None:
        for reader in readers:
            stack.enter_context(reader.at(site))
        if has_copier:
            stack.enter_context(_copier(site))

    with contextlib.ExitStack() as before, contextlib.ExitStack() as after:
        before.enter_context(feeder.at(source, BACKLOG))
        applications(before, source)
        assert "Safe to switch." in target.tool("migrate", *source.origin, "--topics", TOPICS)
        until("both groups read", lambda: all(reader.count() for reader in readers))
        with Running(target, "migrate", *source.origin, "--topics", TOPICS, "--switch", "--timeout", "4min") as switch:
            switch.until_said("Topic input still gets records")
            before.close()
            with feeder.at(target):
                applications(after, target)
                switch.until_said("Switched 3 topics")
                assert switch.wait() == 0, switch.said
                until("new records are acknowledged", lambda: sum(target.ends("input")) > sum(source.ends("input")))
        assert "Group first still has members" in switch.said and "sets max.message.bytes=78" in switch.said, switch.said
        total = sum(map(len, feeder.acknowledged))
        until("both groups have read everything", lambda: all(reader.count() >= total for reader in readers),
              lambda: f"{[reader.count() for reader in readers]} of {total}")
    records.check_equal("input", records.values(target, "input"), feeder.acknowledged)
    for reader in readers:
        records.check_equal(f"group {reader.settings['group.id']}", reader.handled, feeder.acknowledged)
    if has_copier:
        records.check_equal("output", records.values(target, "output"), feeder.acknowledged)
        target.producer({"transactional.id": "copier"}).init_transactions(PATIENCE_S)
        until("no transaction is open", lambda: not _open_transactions(target), lambda: _open_transactions(target))
    _check_reused_id(target)
    assert is_closed(source, "input"), "the source takes a record"


def _open_transactions(site: MirrorSite) -> list[str]:
    tables = [site.tool("transactions", "describe-producers", "--topic", "output", "--partition", str(partition)) for partition in range(PARTITIONS)]
    return [row for table in tables for row in table.splitlines()[1:] if row.split()[-1] != "None"]


def is_closed(source: MirrorSite, topic: str) -> bool:
    """Returns whether the source refuses a record."""
    errors: list[Any] = []
    client = source.producer()
    client.produce(topic, "a record for the closed source", on_delivery=lambda error, _: errors.append(error))
    client.flush(PATIENCE_S)
    assert not errors[0] or errors[0].code() == kafka().KafkaError.MSG_SIZE_TOO_LARGE, errors
    return bool(errors[0])


def _check_reused_id(site: MirrorSite) -> None:
    """Sends the source's only batch again, as a new producer with the same id and sequence would. It must not count as a duplicate."""
    leader = site.cluster.leader("reused")
    [batch] = replicas.batches(leader.data / "reused-0", 0, 1)
    # Produce 3 with acks=-1, one topic and one partition.
    request = struct.pack(">hhih", 0, 3, 1, -1) + struct.pack(">hhiih6siii", -1, -1, 30_000, 1, 6, b"reused", 1, 0, len(batch)) + batch
    with socket.create_connection((leader.host, leader.port), PATIENCE_S) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        response = connection.makefile("rb").read(38)
    assert struct.unpack_from(">hq", response, 28) == (0, 1), f"error code and offset are {struct.unpack_from('>hq', response, 28)}"
