"""The time until the browser shows one record among millions: found by its key, its time and its content."""
import argparse
import contextlib
import datetime
import pathlib
import time
import urllib.parse
from collections.abc import Iterator
from typing import Any

from ..site import kafka
from ..tally import Tally
from .browser import Way, chromium
from .stage import ConsoleSite, Stage
from .visitor import Visitor

RECORDS_PER_ROUND = 2_000_000
PARTITIONS = 12
CUSTOMERS = 100_000
# The wanted record is among the oldest, which is the worst case of a search from the newest.
WANTED = 1000
VALUE = b'{"id":"order-%d","amount":%d,"status":"%s","currency":"EUR","items":[{"sku":"SKU-17","quantity":2}]}'
DONE = "() => !document.querySelector('#hits[data-more]') || document.querySelector('#hits').textContent.includes('refunded')"


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Writes 2 million records for each of `--rounds`, or 20,000 for `--rounds 0`, and prints the times."""
    count = options.rounds * RECORDS_PER_ROUND or 20_000
    with chromium(folder) as browser, contextlib.ExitStack() as ending:
        stage = Stage(browser, Way.MOUSE, options.server, folder, ending)
        site = stage.site()
        first_ms = int(time.time() * 1000) - count
        _fill(site, count, first_ms)
        me = stage.visit(site.url)
        me.checks_accessibility = False
        at = datetime.datetime.fromtimestamp((first_ms + WANTED) / 1000, datetime.UTC).isoformat(timespec="milliseconds")
        searches = {"key": {"key": "customer-lost"}, "time": {"from": "time", "at": at}, "text": {"filter": "refunded"},
                    "a field's text": {"filter": "value.status == 'refunded'"}, "a field's number": {"filter": "value.amount > 900"}}

        def measure() -> None:
            for name, search in searches.items():
                print(f"     one of {count:,} records by {name}: {_seconds(me, search):.2f} s", flush=True)

        return bool(tally.check("each search finds the record", measure))


def _fill(site: ConsoleSite, count: int, first_ms: int) -> None:
    site.create_topic("orders", PARTITIONS)
    producer = kafka().Producer(site.client | {"partitioner": "murmur2_random", "linger.ms": 50, "batch.size": 100_000})
    for key, value, timestamp in _orders(count, first_ms):
        while True:
            try:
                producer.produce("orders", value, key, timestamp=timestamp)
                break
            except BufferError:
                producer.poll(0.05)
    assert producer.flush(120) == 0


def _orders(count: int, first_ms: int) -> Iterator[tuple[bytes, bytes, int]]:
    for number in range(count):
        if number == WANTED:
            yield b"customer-lost", VALUE % (number, 903, b"refunded"), first_ms + number
        else:
            yield b"customer-%d" % (number % CUSTOMERS), VALUE % (number, number % 900, b"paid"), first_ms + number


def _seconds(me: Visitor, search: dict[str, Any]) -> float:
    """Presses Continue whenever a page has used its time."""
    began = time.monotonic()
    me.open(f"/topics/orders/records?{urllib.parse.urlencode(search)}")
    while True:
        me.page.wait_for_function(DONE, polling=50)
        if f'order-{WANTED}"' in me.page.text_content("#hits"):
            return time.monotonic() - began
        me.follow("Continue")
