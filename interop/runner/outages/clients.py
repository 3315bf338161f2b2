"""The clients. Each repeats one small piece of its usual work."""
import contextlib
import functools
import pathlib
from collections.abc import Callable

from .. import cache, processes, registry
from ..connect import worker
from ..processes import Process
from ..servers import free_ports, listens, write_properties
from ..site import kafka
from ..waiting import until
from .scene import BUSY, COMMITTED, COMPACTED, PARTITIONS, QUIET, RECORDS, TRANSACTIONAL, OutageScene, group_in
from .table import TRANSACTIONAL_LAG

# A client that needs longer for one step counts as not served.
LIMIT_S = 25


class OutageClient:
    """The constructor prepares topics and files before the outage, and `start` opens the first connection."""

    # The number of records that a step writes to the topics of the producers. The value of each is the step's token.
    records = 0
    # The partition of `__consumer_offsets` for the group that has the client's name.
    group_partition = BUSY

    def __init__(self, scene: OutageScene, name: str) -> None:
        self.scene = scene
        self.name = group_in(self.group_partition, name)
        # Every client has the id that a company would give it, and none that a broker could know.
        self.settings = scene.client | {"client.id": self.name}

    def start(self) -> None:
        """Starts the client without waiting for a broker."""

    def step(self, token: str) -> None:
        """Does the work once, or raises an exception."""
        raise NotImplementedError

    def close(self) -> None:
        """Ends the client, unless it is a process, which ends with its scope."""


class BurstProducer(OutageClient):
    """Sends a burst of records. In the topic with one replica, each has its own partition and so its own request."""

    records = PARTITIONS

    def __init__(self, scene: OutageScene, name: str, acks: str, replicas: int) -> None:
        super().__init__(scene, name)
        self.settings |= {"acks": acks}
        self.places = [(scene.single, number) for number in range(PARTITIONS)] if replicas == 1 else [(scene.replicated, 0)] * PARTITIONS

    def start(self) -> None:
        self.producer = kafka().Producer(self.settings)

    def step(self, token: str) -> None:
        errors: list[object] = []
        for topic, partition in self.places:
            self.producer.produce(topic, token, partition=partition, on_delivery=lambda error, _: errors.append(error))
        assert self.producer.flush(LIMIT_S) == 0 and not any(errors), next(filter(None, errors), "no response")

    def close(self) -> None:
        self.producer.purge()
        del self.producer


class AssignedConsumer(OutageClient):
    """Reads the record at its group's offset, and goes back to it."""

    expected = COMMITTED
    group_partition = QUIET

    def __init__(self, scene: OutageScene, name: str) -> None:
        super().__init__(scene, name)
        scene.commit(self.name)

    def start(self) -> None:
        self.consumer = kafka().Consumer(self.settings | {"group.id": self.name, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
        self.choose_partitions()

    def choose_partitions(self) -> None:
        self.consumer.assign([kafka().TopicPartition(self.scene.orders, 0)])

    def step(self, token: str) -> None:
        self.read()
        self.consumer.seek(kafka().TopicPartition(self.scene.orders, 0, COMMITTED))

    def read(self) -> None:
        record = self.consumer.poll(LIMIT_S)
        assert record is not None, "no record"
        assert not record.error(), record.error()
        assert record.offset() == self.expected, f"offset {record.offset()} in place of {self.expected}"

    def close(self) -> None:
        self.consumer.close()


class SubscribedConsumer(AssignedConsumer):
    """Does the same as a member of its group."""

    group_partition = BUSY

    def choose_partitions(self) -> None:
        self.consumer.subscribe([self.scene.orders])


class ResettingConsumer(AssignedConsumer):
    """Begins beyond the end, as after a topic was created anew, and has to reset to the first record."""

    expected = 0

    def choose_partitions(self) -> None:
        """Each step assigns the partition anew."""

    def step(self, token: str) -> None:
        self.consumer.assign([kafka().TopicPartition(self.scene.orders, 0, 50 * RECORDS)])
        self.read()


class LagReader(AssignedConsumer):
    """Reads a group's offset, and the end of each partition of a compacted topic."""

    def choose_partitions(self) -> None:
        """It reads no records."""

    def step(self, token: str) -> None:
        [found] = self.consumer.committed([kafka().TopicPartition(self.scene.orders, 0)], LIMIT_S)
        assert found.offset == COMMITTED, found
        # librdkafka never looks for a new leader by itself if it has dropped the former one from its list of brokers.
        # It sends this request to any broker, also to a paused one.
        with contextlib.suppress(kafka().KafkaException):
            self.consumer.list_topics(self.scene.table, 2)
        for partition in range(PARTITIONS):
            ends = self.consumer.get_watermark_offsets(kafka().TopicPartition(self.scene.table, partition), LIMIT_S)
            assert ends == (0, 1), ends


class TransactionalLagReader(LagReader):
    """Reads the lag of an exactly-once application that does not run."""

    group_partition = TRANSACTIONAL

    def __init__(self, scene: OutageScene, name: str) -> None:
        super().__init__(scene, name)
        scene.commit_in_transaction(self.name)


class OffsetsTool(OutageClient):
    """`ottla get-offsets` with a file that only names the client."""

    def step(self, token: str) -> None:
        file = self.scene.leader.directory / f"{self.name}.properties"
        write_properties(file, {"client.id": self.name})
        command = self.scene.command("get-offsets", "--topic", self.scene.table, "--command-config", str(file))
        lines = processes.output(command, within_s=LIMIT_S).split()
        assert set(lines) == {f"{self.scene.table}:{partition}:1" for partition in range(PARTITIONS)}, lines


class ConnectWorker(OutageClient):
    """Ottla's distributed worker copies a line from one file through a topic to another file."""

    def __init__(self, scene: OutageScene, name: str) -> None:
        super().__init__(scene, name)
        for store in ("config", "offset", "status"):
            scene.replicated_topic(f"{name}-{store}", settings=COMPACTED)
        scene.single_topic(name)
        self.source: pathlib.Path = scene.leader.directory / f"{name}.in"
        self.target = self.source.with_suffix(".out")
        self.source.touch()
        self.target.touch()
        sink = group_in(BUSY, f"connect-{name}-sink").removeprefix("connect-")
        self.unconfigured = {f"{name}-source": worker.source(self.source, name), sink: worker.sink(name, self.target)}
        self.worker = worker.Worker(scene.leader, name, {"bootstrap.servers": scene.address, "group.id": self.name})

    def start(self) -> None:
        self.worker.launch("ottla")

    def step(self, token: str) -> None:
        for connector, settings in list(self.unconfigured.items()):
            self.worker.configure(connector, settings)
            del self.unconfigured[connector]
        with self.source.open("a") as lines:
            lines.write(f"{token}\n")
        until("the line is copied", lambda: token in self.target.read_text().split(), within_s=LIMIT_S)


class SchemaRegistry(OutageClient):
    """Ottla's registry stores a schema under a new subject."""

    def __init__(self, scene: OutageScene, name: str) -> None:
        super().__init__(scene, name)
        scene.replicated_topic(self.name, settings=COMPACTED)
        [self.port] = free_ports(1)

    def start(self) -> None:
        registry.Registry(self.scene.leader, self.port, {
            "kafkastore.bootstrap.servers": self.scene.address, "kafkastore.topic": self.name,
            "schema.registry.group.id": self.name, "kafkagroup.session.timeout.ms": "10000"})

    def step(self, token: str) -> None:
        status, body = registry.call(self.port, f"/subjects/{token}/versions", {"schema": registry.schema(0)})
        assert status == 200, (status, body)


class JavaClient(OutageClient):
    """One of the clients in `Clients.java`, which share a JVM, so that its start is no part of their times."""

    def __init__(self, scene: OutageScene, name: str, port: int, kind: str) -> None:
        self.group_partition = QUIET if kind in ("assign", "lag") else BUSY
        super().__init__(scene, name)
        self.port = port
        self.kind = kind
        if kind.startswith("acks-") or kind == "transaction":
            self.records = PARTITIONS
        elif kind == "join":
            scene.single_topic(self.name)
        elif kind != "table":
            scene.commit(self.name)

    def step(self, token: str) -> None:
        status, body = registry.call(self.port, f"/{self.kind}/{self.name}/{token}")
        assert status == 200, body


ClientFactory = Callable[[OutageScene, str], OutageClient]


def launch_java(scene: OutageScene) -> int:
    """Starts the JVM of the Java clients, and returns its port."""
    [port] = free_ports(1)
    folder = scene.leader.directory
    program = cache.java_program(cache.INTEROP / "lanes" / "outages", "Clients", "streams", [f"-Djava.io.tmpdir={folder}"])
    numbers = map(str, (port, LIMIT_S, PARTITIONS, COMMITTED))
    process = Process([*program, scene.address, scene.label, *numbers], folder / f"{scene.label}-java.log")
    process.until("the Java clients listen", lambda: listens(port))
    return port


def factories(java_port: int) -> dict[str, ClientFactory]:
    """Returns the clients by their names in the table."""
    def java(kind: str) -> ClientFactory:
        return functools.partial(JavaClient, port=java_port, kind=kind)

    def producer(acks: str, replicas: int) -> ClientFactory:
        return functools.partial(BurstProducer, acks=acks, replicas=replicas)

    return {
        **{f"librdkafka `acks={acks}`": producer(acks, 3) for acks in ("0", "1", "all")},
        **{f"librdkafka `acks={acks}`, one replica": producer(acks, 1) for acks in ("0", "all")},
        **{f"Java `acks={acks}`": java(f"acks-{acks}") for acks in ("0", "1", "all")},
        "Java transaction": java("transaction"),
        "librdkafka `assign()`": AssignedConsumer,
        "Java `assign()`": java("assign"),
        "librdkafka `subscribe()`": SubscribedConsumer,
        "Java `subscribe()`": java("subscribe"),
        "librdkafka beyond the end": ResettingConsumer,
        "Streams, global table": java("table"),
        "Streams, join with it": java("join"),
        "Connect": ConnectWorker,
        "registry": SchemaRegistry,
        "librdkafka lag": LagReader,
        TRANSACTIONAL_LAG: TransactionalLagReader,
        "Java lag": java("lag"),
        "`ottla get-offsets`": OffsetsTool,
    }
