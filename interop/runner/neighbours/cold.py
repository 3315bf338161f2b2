"""The loads that read old records from the slow disk."""
import contextlib
import functools
import json
import random
import time
from collections.abc import Iterator
from typing import NamedTuple

from .. import processes
from ..background import repeated
from ..expect import equal
from ..rules.wire import Connection, request
from ..waiting import until
from . import disk, requests
from .clients import Progress, Steps, running
from .cluster import LoadedCluster

TOPIC = "history"
PARTITIONS = 48
READERS = 12
VALUE_BYTES = 16_300
# The disk needs this much longer for the history than a load is measured.
SPARE_S = 8


class History(NamedTuple):
    """Each batch has one record, and all have the same size."""

    batch_bytes: int
    batches: int
    times_ms: range


@functools.cache
def _written(cluster: LoadedCluster) -> History:
    cluster.create_assigned(TOPIC, ",".join(["1"] * PARTITIONS), "message.timestamp.type=LogAppendTime")
    frame = request(TOPIC, [random.randbytes(VALUE_BYTES)], partitions=PARTITIONS)
    batches = int((cluster.seconds + SPARE_S) * disk.READ_BYTES_PER_S / len(frame))
    connection = Connection(cluster.loaded.port)
    times_ms = []
    for _ in range(batches):
        times_ms.append(int(time.time() * 1000))
        equal(connection.call(frame)[0].code, 0)
    equal(cluster.ends(TOPIC), [batches] * PARTITIONS)
    processes.output(["sync", "--file-system", cluster.loaded.data])
    batch_bytes = requests.fetch_sizes(connection.socket, TOPIC, {0: batches - 1})[0]
    return History(batch_bytes, batches, range(times_ms[0], times_ms[-1]))


def _evicted(cluster: LoadedCluster) -> History:
    history = _written(cluster)
    disk.evict(cluster.loaded.data.glob(f"{TOPIC}-*/0*"))
    return history


@contextlib.contextmanager
def replay(cluster: LoadedCluster) -> Iterator[Progress]:
    """Consumers read the history from its start, with four partitions each."""
    history = _evicted(cluster)

    def consume(number: int) -> Steps:
        offsets = dict.fromkeys(range(number, PARTITIONS, READERS), 0)
        with requests.connect(cluster.loaded.host, cluster.loaded.port) as connection:
            while True:
                before = sum(offsets.values())
                for partition, size in requests.fetch_sizes(connection, TOPIC, offsets).items():
                    offsets[partition] += size // history.batch_bytes
                yield (sum(offsets.values()) - before) * history.batch_bytes / 1e6

    with running(READERS, consume) as progress:
        yield progress


@contextlib.contextmanager
def lookups(cluster: LoadedCluster) -> Iterator[Progress]:
    """Clients look up random times. The records leave the page cache each second, as if the history were much longer."""
    history = _evicted(cluster)
    segments = list(cluster.loaded.data.glob(f"{TOPIC}-*/*.log"))

    def look_up(number: int) -> Steps:
        with requests.connect(cluster.loaded.host, cluster.loaded.port) as connection:
            while True:
                yield requests.look_up(connection, TOPIC, range(number, PARTITIONS, READERS), random.choice(history.times_ms))

    with repeated(lambda: disk.evict(segments), pause_s=1), running(READERS, look_up) as progress:
        yield progress


@contextlib.contextmanager
def catch_up(cluster: LoadedCluster) -> Iterator[Progress]:
    """Node 2, which also follows the small client's partition, gets a replica of the history without a throttle."""
    _evicted(cluster)
    folders = [cluster.nodes[1].data / f"{TOPIC}-{partition}" for partition in range(PARTITIONS)]

    def copied_bytes() -> int:
        return sum(segment.stat().st_size for folder in folders for segment in folder.glob("*.log"))

    def watch(_number: int) -> Steps:
        copied = 0
        while True:
            time.sleep(0.1)
            before, copied = copied, copied_bytes()
            yield (copied - before) / 1e6

    _reassign(cluster, [1, 2], "--execute")
    try:
        until("the new replica fetches", copied_bytes)
        with running(1, watch) as progress:
            yield progress
    finally:
        # Apache Kafka never ends a reassignment that both adds and removes a replica.
        _reassign(cluster, [1, 2], "--cancel", "--preserve-throttles")
        _reassign(cluster, [1], "--execute", "--additional")
        until("the new replica is removed", lambda: not any(folder.exists() for folder in folders))


def _reassign(cluster: LoadedCluster, replicas: list[int], *words: str) -> None:
    plan = {"version": 1, "partitions": [{"topic": TOPIC, "partition": partition, "replicas": replicas} for partition in range(PARTITIONS)]}
    cluster.tool("reassign-partitions", *words, "--reassignment-json-file", "/dev/stdin", input_text=json.dumps(plan))
