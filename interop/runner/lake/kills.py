"""Nodes are killed while transactions write to an append table and to an upsert table."""
import contextlib
import itertools
import json
import random
import time
from typing import Any

from ..background import repeated
from ..site import Site, kafka
from ..waiting import until
from .site import LakeSite

# The stories can share the cluster, so these names differ from theirs.
APPENDED = "kills_appended"
UPSERTED = "kills_upserted"
TOPICS = (APPENDED, UPSERTED)
PARTITIONS = 3


class Load:
    """Writes transactions. Every fifth is aborted, and some records are bad or delete their key."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.numbers = itertools.count()
        self.client: Any = None
        self.committed = 0

    def step(self) -> None:
        """Writes one transaction. After an error, a new producer takes over."""
        try:
            if self.client is None:
                self.client = Site(self.address).producer({"transactional.id": "load", "reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200})
                self.client.init_transactions(20)
            self.client.begin_transaction()
            is_aborted = random.random() < 0.2
            for number in itertools.islice(self.numbers, 5):
                value = None if number % 11 == 0 else "{bad" if number % 37 == 0 else json.dumps({"n": number, "aborted": is_aborted, f"f{number // 500 % 20}": 1})
                for topic in TOPICS:
                    self.client.produce(topic, value, str(number % 200))
            self.client.flush(20)
            (self.client.abort_transaction if is_aborted else self.client.commit_transaction)(20)
            self.committed += 1
        except kafka().KafkaException:
            self.client = None


def kill(site: LakeSite, rounds: int) -> None:
    """Kills a node at a random time after both tables have advanced, again and again."""
    nodes = site.cluster.nodes
    site.create(APPENDED, ".format=json", ".snapshot.retention.ms=20000", f".writers={min(len(nodes), 2)}", partitions=PARTITIONS)
    site.create(UPSERTED, ".format=json", ".snapshot.retention.ms=20000", ".mode=upsert", partitions=PARTITIONS)
    load = Load(site.address)

    def versions() -> list[int]:
        with contextlib.suppress(OSError, AssertionError):
            hints = [f"kafka/{topic}/metadata/version-hint.text" for topic in TOPICS]
            return [int(site.store.get(f"{site.folder.name}/{hint}") if site.store else (site.folder / "lake" / hint).read_text()) for hint in hints]
        return [0, 0]

    with repeated(load.step, pause_s=0.02):
        for _ in range(rounds):
            before = versions()
            until("both tables advance", lambda before=before: all(now > then for now, then in zip(versions(), before, strict=True)),  # type: ignore[misc]
                  lambda: site.report(APPENDED) + site.report(UPSERTED))
            time.sleep(random.random() * 0.4)
            node = random.choice(nodes)
            node.kill()
            site.cluster.start_again([node])
        committed = load.committed
        until("the last transaction ends", lambda: load.committed > committed + 1)
    assert load.client is not None


def _committed(address: str, topic: str) -> list[Any]:
    consumer = kafka().Consumer({"bootstrap.servers": address, "group.id": "judge", "enable.auto.commit": False, "enable.partition.eof": True, "log_level": 0})
    consumer.assign([kafka().TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
    messages: list[Any] = []
    ended: set[int] = set()
    while len(ended) < PARTITIONS:
        message = consumer.poll(60)
        assert message is not None, f"{topic} is not read to its end"
        if not message.error():
            messages.append(message)
        elif message.error().name() == "_PARTITION_EOF":
            ended.add(message.partition())
    consumer.close()
    return sorted(messages, key=lambda message: (message.partition(), message.offset()))


def compare(site: LakeSite) -> None:
    """Each committed record is one row or one error, and no aborted one is."""
    for topic in TOPICS:
        rows = site.rows(topic)
        messages = _committed(site.address, topic)
        good = [message for message in messages if message.value() != b"{bad"]
        if topic == UPSERTED:
            newest = {message.key(): message for message in good}
            good = [message for message in good if newest[message.key()] is message and message.value()]
        wanted = [(message.partition(), message.offset(), json.loads(message.value() or "{}").get("n")) for message in good]
        found = [(row["_kafka_partition"], row["_kafka_offset"], row["n"]) for row in rows]
        assert found == wanted, f"{topic}: {len(found)} rows for {len(wanted)} records; {sorted(set(found) ^ set(wanted))[:10]}"
        assert rows and not any(row["aborted"] for row in rows)
        bad = [(message.partition(), message.offset()) for message in messages if message.value() == b"{bad"]
        assert [(row["_kafka_partition"], row["_kafka_offset"]) for row in site.readers.rows(site.path(f"{topic}_errors"))] == bad
        print(f"     {topic}: {len(messages)} committed records, {len(rows)} rows, {len(bad)} bad", flush=True)
