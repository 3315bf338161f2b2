"""The lane `lake-figures`: the lake beside Iceberg's own sink connector, on the same topic in one run."""
import argparse
import json
import pathlib
import random
import time
from collections.abc import Callable
from typing import NamedTuple

from .. import cache, peer, processes
from ..connect.worker import Worker
from ..processes import Process, cpu_s, memory_mib
from ..programs import ottla_binary
from ..servers import write_properties
from ..tally import Tally
from ..waiting import until
from .jvm import SOURCES
from .site import LakeSite, running

RECORD_BYTES = 220
INTERVAL_MS = 10_000


class Measured(NamedTuple):
    """A burst of a warm process, and its peak memory."""

    cpu_us: float
    peak_mb: float
    wait_s: float


def _payloads(file: pathlib.Path) -> None:
    draw = random.Random(1)
    lines = (json.dumps({"id": number, "customer": f"customer-{draw.randrange(100_000)}", "country": draw.choice(["DE", "FR", "US", "JP"]),
                         "item": f"item-{draw.randrange(5000)}", "count": draw.randrange(10), "price": draw.randrange(100_000) / 100 + 0.001,
                         "paid": draw.random() < 0.9, "at": 1_700_000_000_000 + number, "session": draw.randbytes(16).hex(),
                         "note": "leave it at the door"}, separators=(",", ":")) for number in range(200_000))
    file.write_text("\n".join(lines))


def _produce(site: LakeSite, topic: str, count: int, *words: str) -> None:
    site.tool("producer-perf-test", "--topic", topic, "--num-records", str(count), "--throughput", "-1",
              "--payload-file", str(site.folder / "payloads"), *words)


def _p99_ms(site: LakeSite, seconds: int) -> float:
    """Sends one record at a time, about a thousand in a second."""
    client = site.producer({"linger.ms": 0, "socket.nagle.disable": True})
    times: list[float] = []
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        client.produce("steady", bytes(RECORD_BYTES), on_delivery=lambda _, message: times.append(message.latency()))
        client.flush(60)
        time.sleep(0.001)
    return sorted(times)[len(times) * 99 // 100] * 1000


def _rows(table: pathlib.Path) -> int:
    try:
        version = (table / "metadata" / "version-hint.text").read_text().strip()
        return int(json.loads((table / "metadata" / f"v{version}.metadata.json").read_text())["snapshots"][-1]["summary"]["total-records"])
    except (OSError, LookupError, ValueError):
        return 0


@processes.scope()
def _measure(site: LakeSite, topic: str, count: int, table: pathlib.Path, start: Callable[[], Process]) -> Measured:
    site.create_topic(topic, 4)
    _produce(site, topic, count)
    process = start()

    def wait_s() -> float:
        began = time.monotonic()
        records = sum(site.ends(topic))
        until("the burst is committed", lambda: _rows(table) >= records, lambda: _rows(table), pause_s=0.2, within_s=300)
        return time.monotonic() - began

    def burst() -> Measured:
        before_s = cpu_s(process.pid)
        _produce(site, topic, count)
        waited_s = wait_s()
        return Measured((cpu_s(process.pid) - before_s) / count * 1e6, memory_mib(process.pid), waited_s)

    wait_s()
    return peer.warm("ottla" if topic == "ours" else "Iceberg's sink", "bursts", burst, lambda run: run.cpu_us)


def _start_ours(site: LakeSite, topics: str = "ours", mode: str = "auto") -> Process:
    file = site.folder / "lake.properties"
    write_properties(file, {"bootstrap.servers": site.address, "ottla.lake.topics": topics, "ottla.lake.location": site.location,
                            "ottla.lake.mode": mode, "ottla.lake.state.dir": str(site.folder)})
    return Process([ottla_binary(), "lake", file], site.folder / "ours.log")


def _start_theirs(site: LakeSite) -> Process:
    site.tool("topics", "--create", "--topic", "control-iceberg")
    worker = Worker(site.cluster.nodes[0], "peer", {"offset.storage.file.filename": str(site.folder / "offsets"), "plugin.discovery": "only_scan"})
    file = site.folder / "sink.properties"
    write_properties(file, {
        "name": "peer", "connector.class": "org.apache.iceberg.connect.IcebergSinkConnector", "topics": "theirs",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false",
        "iceberg.tables": "kafka.theirs", "iceberg.tables.auto-create-enabled": "true", "iceberg.tables.evolve-schema-enabled": "true",
        "iceberg.catalog.type": "hadoop", "iceberg.catalog.warehouse": site.location, "iceberg.kafka.bootstrap.servers": site.address,
        "iceberg.control.commit.interval-ms": str(INTERVAL_MS), "iceberg.control.commit.timeout-ms": "5000"})
    classes = f"{cache.jars('platform')}:{cache.project_classes(SOURCES / 'library')}"
    return Process([*peer.command(classes, peer.WORKER_HEAP), "org.apache.kafka.connect.cli.ConnectStandalone", worker.properties, file], worker.log)


def _wide(site: LakeSite, name: str, tables: int, partitions: int, count: int) -> str:
    """Fills some tables from a backlog."""
    topics = [f"{name}_{number}" for number in range(tables)]
    for topic in topics:
        site.create_topic(topic, partitions)
        _produce(site, topic, count // tables)
    with _start_ours(site, f"{name}_.*") as lake:
        until("all tables are filled", lambda: all(_rows(pathlib.Path(site.path(topic))) >= count // tables for topic in topics), pause_s=0.5)
        return f"{tables} table(s) with {partitions} partition(s) each: {cpu_s(lake.pid) / count * 1e6:.1f} µs a record, {memory_mib(lake.pid):.0f} MB"


def _scan_s(site: LakeSite, source: str) -> float:
    def once() -> float:
        began = time.process_time()
        site.readers.sql(f"SELECT country, sum(price) FROM {source} GROUP BY country")
        return time.process_time() - began

    return min(once() for _ in range(3))


def _upserts(site: LakeSite, keys: int) -> str:
    """Writes each key once, and then replaces random ones."""
    site.create_topic("keyed", 4)
    updates = keys // 10
    words = ("--command-property", "compression.type=lz4", "--record-key-range", str(keys), "--key-distribution")
    _produce(site, "keyed", keys, *words, "range")
    with _start_ours(site, "keyed", "upsert") as lake:
        until("each key is a row", lambda: site.status("keyed").get("LAG") == "0", lambda: site.report("keyed"), pause_s=1, within_s=900)
        filled_s = cpu_s(lake.pid)
        _produce(site, "keyed", updates, *words, "random")
        site.wait("keyed")
        costs = f"{filled_s / keys * 1e6:.1f} µs a new key, {(cpu_s(lake.pid) - filled_s) / updates * 1e6:.1f} µs an update, {memory_mib(lake.pid):.0f} MB"
    table = f"iceberg_scan('{site.path('keyed')}')"
    assert site.readers.sql(f"SELECT count(*) AS rows FROM {table}") == [{"rows": keys}]
    site.readers.duckdb.sql(f"COPY (SELECT country, price FROM {table}) TO '{site.folder}/rewritten.parquet' (COMPRESSION zstd)")
    scans = [_scan_s(site, source) for source in (table, f"'{site.folder}/rewritten.parquet'")]
    return f"upserts into {keys} keys: {costs}; a scan takes {scans[0] / scans[1]:.1f} times that of one Parquet file with the same rows"


def _latencies(site: LakeSite, seconds: int) -> list[float]:
    """Returns the p99 of a steady producer alone, and while the broker's own lake fills tables with the topic `ours`."""
    site.create_topic("steady", 1, f"segment.bytes={2 << 20}")
    alone = _p99_ms(site, seconds)
    for topic in "ours", "theirs":
        site.alter(topic, f"enable=true,ottla.lake.table=backfill.{topic},ottla.lake.commit.interval.ms={INTERVAL_MS}")
    return [alone, _p99_ms(site, seconds)]


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Each burst has `--megabytes` of JSON, and at most 220. `--only` takes `peer`, `scale` or `upserts`."""
    count = min(options.megabytes, RECORD_BYTES) * 1_000_000 // RECORD_BYTES

    def measure() -> None:
        with running(folder / "figures") as site:
            _payloads(site.folder / "payloads")
            ours = _measure(site, "ours", count, pathlib.Path(site.path("ours")), lambda: _start_ours(site))
            theirs = _measure(site, "theirs", count, pathlib.Path(site.path("theirs")), lambda: _start_theirs(site))
            alone, beside = _latencies(site, peer.LATENCY_S)
        print(f"{count} records a burst, an interval of {INTERVAL_MS} ms\n{'':34}{'Ottla':>9}{'sink':>9}{'ratio':>7}  goal")
        lines = {"CPU per record, warm (µs)": "0.2", "peak memory (MB)": "0.2", "wait for the last commit (s)": f"{INTERVAL_MS * 1.2 / 1000} s"}
        for (name, goal), own, other in zip(lines.items(), ours, theirs, strict=True):
            print(f"{name:34}{own:9.1f}{other:9.1f}{own / other:7.2f}  {goal}")
        print(f"p99 of a producer: {alone:.2f} ms alone, {beside:.2f} ms during a backfill; the goal is at most 1.2 times as much", flush=True)

    def scale() -> None:
        with running(folder / "scale") as site:
            _payloads(site.folder / "payloads")
            print(_wide(site, "partitions", 1, 200, 2 * count), flush=True)
            print(_wide(site, "tables", 100, 1, 2 * count), flush=True)

    def upserts() -> None:
        with running(folder / "upserts") as site:
            _payloads(site.folder / "payloads")
            print(_wide(site, "appends", 1, 4, 2 * count), flush=True)
            print(_upserts(site, 10 * count), flush=True)

    parts = {"beside the peer": measure, "at scale": scale, "of upserts": upserts}
    results = [tally.check(f"lake: figures {name}", part) for name, part in parts.items() if (options.only or "") in name]
    return all(results)
