"""Writes numbered records, reads them back, and compares logs."""
import contextlib
import itertools
from collections.abc import Sequence
from typing import Any

from .. import replicas
from ..site import kafka
from ..waiting import PATIENCE_S, until
from .sites import MirrorSite

PARTITIONS = 3
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")


def write(site: MirrorSite, topic: str, values: list[str], partitions: int = PARTITIONS) -> None:
    """Writes the values into each partition, and waits for their acknowledgements."""
    records = ({"key": b"key", "value": value, "partition": partition} for value in values for partition in range(partitions))
    site.produce(topic, records, {"enable.idempotence": True})


def numbered(name: str, count: int) -> list[str]:
    """Returns values that are too long for a closed topic."""
    return [f"{name} record number {number}" for number in range(count)]


def read(site: MirrorSite, topic: str, partitions: int = PARTITIONS, starts: Sequence[int] = ()) -> list[list[Any]]:
    """Returns the committed messages of each partition, from its offset in `starts` or else from its beginning."""
    settings = {"bootstrap.servers": site.address, "group.id": "none", "enable.auto.commit": False, "enable.partition.eof": True, "log_level": 0}
    found: list[list[Any]] = [[] for _ in range(partitions)]
    ended: set[int] = set()
    with contextlib.closing(kafka().Consumer(settings)) as consumer:
        offsets = starts or [kafka().OFFSET_BEGINNING] * partitions
        consumer.assign([kafka().TopicPartition(topic, partition, offset) for partition, offset in enumerate(offsets)])

        def has_ended() -> bool:
            for message in consumer.consume(10_000, 0.1):
                if message.error() is None:
                    found[message.partition()].append(message)
                elif message.error().code() == kafka().KafkaError._PARTITION_EOF:
                    ended.add(message.partition())
            return len(ended) == partitions

        until(f"{topic} is read", has_ended, pause_s=0)
    return found


def values(site: MirrorSite, topic: str, partitions: int = PARTITIONS) -> list[list[str]]:
    """Returns the committed values of each partition."""
    return [[message.value().decode() for message in messages] for messages in read(site, topic, partitions)]


def check_equal(what: str, found: list[list[str]], wanted: list[list[str]]) -> None:
    """Fails at the first difference."""
    for partition, pair in enumerate(zip(found, wanted, strict=True)):
        for index, (one, other) in enumerate(itertools.zip_longest(*pair)):
            assert one == other, f"{what}: record {index} of partition {partition} is {one!r} instead of {other!r}"


def check_bytes(source: MirrorSite, target: MirrorSite, topic: str) -> int:
    """Compares every replica on both sides up to the source's high watermarks. Returns the number of batches."""
    target.until_copied(source, topic)
    target.cluster.wait_until_whole()
    compared = 0
    for partition, end in enumerate(source.ends(topic)):
        logs = [[node.data / f"{topic}-{partition}" for node in site.nodes if (node.data / f"{topic}-{partition}").exists()]
                for site in (source, target)]
        assert all(logs), f"a side lacks {topic}-{partition}"
        original = list(replicas.batches(logs[0][0], 0, end))
        for log in logs[1]:
            assert list(replicas.batches(log, 0, end)) == original, f"{log} differs from {logs[0][0]}"
        compared += len(original)
    assert compared, f"{topic} is empty"
    return compared


class Mixed:
    """Batches of all codecs, and transactions of which every third is aborted. Errors of a killed broker are expected."""

    def __init__(self, site: MirrorSite, topic: str, compacted: str) -> None:
        self.site = site
        self.topics = (topic, compacted)
        self.plain = [site.producer({"compression.type": codec, "enable.idempotence": True}) for codec in CODECS]
        self.transactional: Any = None
        self.numbers = itertools.count()

    def _send(self, client: Any, topic: str) -> None:
        for _ in range(6):
            number = next(self.numbers)
            value = None if number % 11 == 0 else f"{number} " * 40
            client.produce(topic, value, key=f"key {number % 25}", partition=number % 25 % PARTITIONS, headers={"n": str(number)})

    def write(self) -> None:
        """Writes a few records with each codec."""
        for client, topic in itertools.product(self.plain, self.topics):
            with contextlib.suppress(kafka().KafkaException, BufferError):
                self._send(client, topic)
                client.flush(0.2)

    def transact(self) -> None:
        """Runs one transaction."""
        try:
            if self.transactional is None:
                self.transactional = self.site.producer({"transactional.id": "mixed", "compression.type": "lz4"})
                self.transactional.init_transactions(30)
            self.transactional.begin_transaction()
            for topic in self.topics:
                self._send(self.transactional, topic)
            self.transactional.flush(30)
            (self.transactional.abort_transaction if next(self.numbers) % 3 == 0 else self.transactional.commit_transaction)(30)
        except kafka().KafkaException:
            self.transactional = None

    def finish(self) -> None:
        """Waits for the last records, and ends the transaction that a failure has left open."""
        for client in self.plain:
            client.flush(PATIENCE_S)
        self.site.producer({"transactional.id": "mixed"}).init_transactions(PATIENCE_S)
