"""The loads that keep the processors busy."""
import contextlib
import functools
import itertools
import json
import random
import re
import time
import urllib.parse
from collections.abc import Iterator
from http import HTTPStatus

from ..expect import contains, equal
from ..rules.wire import Connection, batch, batch_request
from ..team import Browser
from . import requests
from .clients import RETRY_PAUSE_S, Progress, Steps, flood, running
from .cluster import PASSWORD, USER, LoadedCluster

PARTITIONS = 8
WIDE_PARTITIONS = 300
# A batch of so many orders has nearly the 1 MB of librdkafka's default.
ORDERS = 10_000
KEY_SETS = 4
# The cleaner is never idle, because the writer stays so many records ahead of it.
DIRTY_RECORDS = PARTITIONS * 200_000
CODEC_AT = 22
GZIP = 1


@functools.cache
def _orders(key_set: int = 0, count: int = ORDERS) -> bytes:
    rng = random.Random(key_set)
    values = [json.dumps({"id": rng.getrandbits(40), "price": rng.random(), "state": "open"}).encode() for _ in range(count)]
    return batch(values, keys=[b"%d-%d" % (key_set, number) for number in range(count)])


def _flooding(cluster: LoadedCluster, topic: str, records: bytes, connections: int, amount: float) -> contextlib.AbstractContextManager[Progress]:
    frames = [batch_request(topic, records, [number % PARTITIONS]) for number in range(connections)]
    return running(1, lambda _: flood(cluster.loaded, topic, frames, amount))


@contextlib.contextmanager
def recompression(cluster: LoadedCluster, connections: int = 8, orders: int = ORDERS) -> Iterator[Progress]:
    """Producers send plain JSON to a topic with gzip."""
    records = _orders(count=orders)
    with cluster.topic(PARTITIONS, "compression.type=gzip") as topic:
        with _flooding(cluster, topic, records, connections, len(records) / 1e6) as progress:
            yield progress
        with max(cluster.loaded.data.glob(f"{topic}-*/*.log"), key=lambda path: path.stat().st_size).open("rb") as segment:
            if segment.read(CODEC_AT + 1)[CODEC_AT:] != bytes([GZIP]):
                progress.errors.append("the log has no batch with gzip")


@contextlib.contextmanager
def tiny_requests(cluster: LoadedCluster, connections: int = 32) -> Iterator[Progress]:
    """Each request has one record of one byte."""
    with cluster.topic(PARTITIONS) as topic, _flooding(cluster, topic, batch([b"x"]), connections, 1) as progress:
        yield progress


def logins(cluster: LoadedCluster) -> contextlib.AbstractContextManager[Progress]:
    def log_in(_number: int) -> Steps:
        while True:
            requests.log_in(cluster.loaded.host, cluster.login_port, USER, PASSWORD).close()
            yield 1

    return running(32, log_in)


@contextlib.contextmanager
def metadata(cluster: LoadedCluster) -> Iterator[Progress]:
    def describe(_number: int) -> Steps:
        with requests.connect(cluster.loaded.host, cluster.loaded.port) as connection:
            while True:
                requests.describe_many(connection, topic)
                yield 1

    with cluster.topic(WIDE_PARTITIONS, node=3) as topic, running(16, describe) as progress:
        yield progress


@contextlib.contextmanager
def compaction(cluster: LoadedCluster) -> Iterator[Progress]:
    """A producer overwrites keys as fast as the cleaner's checkpoint advances."""
    checkpoint = cluster.loaded.data / "cleaner-offset-checkpoint"
    batches = [_orders(key_set) for key_set in range(KEY_SETS)]

    def cleaned_records() -> int:
        return sum(map(int, re.findall(rf"^{topic} \d+ (\d+)$", checkpoint.read_text(), re.MULTILINE))) if checkpoint.exists() else 0

    def overwrite(_number: int) -> Steps:
        frames = itertools.cycle([batch_request(topic, records, [partition]) for partition in range(PARTITIONS) for records in batches * 2])
        connection = Connection(cluster.loaded.port)
        written = cleaned = cleaned_records()
        while True:
            if written - cleaned < DIRTY_RECORDS:
                equal(connection.call(next(frames))[0].code, 0)
                written += ORDERS
            else:
                time.sleep(0.02)
            before, cleaned = cleaned, cleaned_records()
            yield (cleaned - before) / ORDERS * len(batches[0]) / 1e6

    settings = ("cleanup.policy=compact", f"segment.bytes={4 << 20}", "min.cleanable.dirty.ratio=0.01")
    with cluster.topic(PARTITIONS, *settings) as topic, running(1, overwrite) as progress:
        yield progress


@contextlib.contextmanager
def searches(cluster: LoadedCluster) -> Iterator[Progress]:
    """In the console, two searches find the oldest record of a topic, and two queries group it."""
    batches = max(1, cluster.searched_records // ORDERS)
    browser = Browser(f"http://127.0.0.1:{cluster.console_port}")
    page = browser.post("/login", {"name": USER, "password": PASSWORD})
    assert browser.is_logged_in(), page.words

    def scan(number: int) -> Steps:
        select = f"SELECT state, COUNT(*) AS n, MAX(price) AS most FROM {topic} GROUP BY state"
        while True:
            if number % 2:
                contains(_download(browser, "/~sql/download", {"as": "csv", "warned": "1", "text": select}), f'"open",{batches * ORDERS},')
            else:
                contains(_download(browser, f"/topics/{topic}/download", {"filter": "value.price > 1"}), "refunded")
            yield batches * ORDERS

    with cluster.topic(PARTITIONS) as topic:
        connection = Connection(cluster.loaded.port)
        for number, records in enumerate([batch([b'{"id": 0, "price": 1.5, "state": "refunded"}']), *[_orders()] * batches]):
            equal(connection.call(batch_request(topic, records, [number % PARTITIONS]))[0].code, 0)
        with running(4, scan) as progress:
            yield progress


def _download(browser: Browser, path: str, query: dict[str, str]) -> str:
    """Tries once more if the console has not yet released the permit of the last download."""
    link = f"{path}?{urllib.parse.urlencode(query)}"
    if (page := browser.get(link)).status == HTTPStatus.SERVICE_UNAVAILABLE:
        time.sleep(RETRY_PAUSE_S)
        page = browser.get(link)
    return page.text
