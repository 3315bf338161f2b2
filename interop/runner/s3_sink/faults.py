"""Kills, a store that is away, and many partitions."""
import gzip
import json
import os
import random
import time
from subprocess import PIPE

from ..processes import Process, cpu_s, memory_mib
from ..servers import Node
from ..sinks.kills import SESSION
from ..sinks.topics import SinkWorker, lines, produce, producer
from ..tier.proxy import Faults, Proxy
from ..waiting import until
from .bucket import PARTITIONERS, S3_SINK, Bucket, worker
from .formats import read_avro

MEMORY_MAX = 200_000_000


def outage(bucket: Bucket, node: Node) -> None:
    node.create_topic("away", 1)
    proxy = Proxy(bucket.port)
    try:
        with worker(node, "away", SESSION) as running:
            with proxy.having(Faults(dropped=1)):
                produce(node, "away", (("k", n) for n in range(3)))
                running.sink("away", S3_SINK, bucket.settings("away", port=proxy.port) | {"flush.size": "100", "rotate.interval.ms": "500"})
                running.wait_for_words("away", "RUNNING", "waits and tries again")
                assert running.committed("away") == 0
                running.kill()
            produce(node, "away", (("k", n) for n in range(3, 5)))
            running.start()
            running.wait_for_commit("away", 5)
    finally:
        proxy.end()
    stem = "away/partition=0/away+0+000000000"
    assert bucket.objects("away") == {f"{stem}0.json": b"0\n1\n2\n", f"{stem}3.json": b"3\n4\n"}


def kills(bucket: Bucket, rounds: int, node: Node) -> None:
    node.create_topic("killed", 3)
    proxy = Proxy(bucket.port)
    proxy.faults = Faults(busy=0.02, lost=0.02, delay_s=0.03)
    sinks = {
        "clock": bucket.settings("clock", port=proxy.port) | {
            "partitioner.class": PARTITIONERS + "TimeBasedPartitioner", "partition.duration.ms": "1000", "path.format": "HH/mm/ss",
            "locale": "en-US", "timezone": "UTC", "rotate.schedule.interval.ms": "300", "s3.compression.type": "gzip"},
        "fields": bucket.settings("fields", "AvroFormat", proxy.port) | {
            "partitioner.class": PARTITIONERS + "FieldPartitioner", "partition.field.name": "f", "rotate.interval.ms": "200"},
    }
    try:
        with worker(node, "killed", SESSION) as running:
            for name, settings in sinks.items():
                running.sink(name, S3_SINK, settings | {"topics": "killed", "flush.size": "70"})
            count = _kill_rounds(node, running, list(sinks), rounds)
            for name in sinks:
                running.wait_for_commit(name, count)
    finally:
        proxy.end()
    clock, fields = bucket.objects("clock"), bucket.objects("fields")
    numbers = [json.loads(line)["n"] for content in clock.values() for line in gzip.decompress(content).splitlines()]
    assert sorted(numbers) == list(range(count)), "a record of the directories by the clock is missing or repeated"
    # Values without a schema are Confluent's record `Anything`.
    numbers = [row["map"][0]["value"]["long"] for content in fields.values() for row in read_avro(content)]
    assert sorted(numbers) == list(range(count)), "a record of the directories by a field is missing or repeated"
    print(f"     {count} records in {len(clock)} and {len(fields)} objects")


def _kill_rounds(node: Node, running: SinkWorker, names: list[str], rounds: int) -> int:
    """Kills the worker while records come and uploads run. Returns the number of records."""
    count = 0
    with Process([*producer(node, "killed"), "--timeout", "5"], stdin=PIPE) as feeder:
        def feed() -> None:
            nonlocal count
            feeder.write(lines((f"k{n}", {"n": n, "f": n % 2}) for n in range(count, count + 6)))
            count += 6

        for _ in range(rounds):
            for name in names:
                before = running.committed(name)

                def has_moved(name: str = name, before: int = before) -> bool:
                    feed()
                    return running.committed(name) > before

                until(f"{name} uploads", has_moved, pause_s=0.1)
            for _ in range(random.randrange(6)):
                feed()
                time.sleep(random.uniform(0, 0.1))
            running.kill()
            running.start()
        feeder.finish()
    return count


def memory(bucket: Bucket, kind: str, node: Node) -> None:
    """Each partition has one large file. OTTLA_S3_RECORDS sets the number of records of 1 KB."""
    count = int(os.environ.get("OTTLA_S3_RECORDS", "600000"))
    name = kind.lower()
    if not (marker := node.directory / "wide").exists():
        marker.touch()
        _fill(node, count)
    converter = {"value.converter": "org.apache.kafka.connect.converters.ByteArrayConverter"} if kind == "ByteArrayFormat" else {}
    with worker(node, name) as running:
        started = time.monotonic()
        running.sink(name, S3_SINK, bucket.settings(name, kind) | {
            "topics": "wide", "flush.size": str(count // 400), "rotate.interval.ms": "20000", "value.converter.schemas.enable": "true"} | converter)
        committed = 0
        while committed < count:
            until("the sink goes on", lambda: running.committed(name) > committed, lambda: running.task(name), pause_s=0.5)  # noqa: B023
            committed = running.committed(name)
        peak = memory_mib(running.running().pid) * 2**20
        used_s = cpu_s(running.running().pid)
    print(f"     {count} records in {time.monotonic() - started:.0f} s, {used_s * 1e6 / count:.1f} µs of CPU each, peak {peak / 1e6:.0f} MB")
    assert peak < MEMORY_MAX, f"{peak} bytes"


def _fill(node: Node, count: int) -> None:
    node.create_topic("wide", 200)
    schema = json.dumps({"type": "struct", "fields": [{"field": "n", "type": "int64"}, {"field": "text", "type": "string"}]}, separators=(",", ":"))
    with Process(producer(node, "wide"), stdin=PIPE) as feeder:
        assert feeder.stdin
        for n in range(count):
            feeder.stdin.write(f'{n}\t{{"schema":{schema},"payload":{{"n":{n},"text":"{random.randbytes(440).hex()}"}}}}\n')
        feeder.finish()
