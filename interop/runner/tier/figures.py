"""The lane `tier-figures`: rates, CPU, latency and memory of tiered storage. It prints figures beside their goals, and fails only for wrong records."""
import argparse
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import re
import shutil
import statistics
import threading
import time
from collections.abc import Callable, Iterator

from .. import cache, peer, processes
from ..nodes import Cluster
from ..processes import cpu_s
from ..tally import Tally
from ..waiting import until
from . import raw, stores
from .broker import RECORD_BYTES, SETTINGS, Broker, Topic, memory_of_cold_readers
from .proxy import Faults, Proxy

MIB = 1 << 20
# At 90 MB/s for each connection, two cores that also run store, proxy and consumer would be the limit.
DISTANT = Faults(delay_s=0.03, bytes_per_second=20_000_000)
ROUND_TRIP_S = 0.2
REPLAYERS = 10


@dataclasses.dataclass(frozen=True)
class Reading:
    """One pass of a consumer."""

    megabytes_per_second: float
    broker_cpu_s: float


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Measures the parts whose names contain `--only`, on `--megabytes` of records. `--only short` measures uploads, seeks and live traffic."""
    parts: dict[str, Callable[[pathlib.Path, int], None]] = {
        "directory-ottla": lambda place, size: _directory(place, size, "ottla"),
        "directory-kafka": lambda place, size: _directory(place, size, "kafka"),
        "s3": _s3,
        "replica": _replica,
    }
    if options.only == "short":
        parts = {"short-directory": parts["directory-ottla"], "short-s3": _s3_short}
    for name, measure in parts.items():
        if (options.only or "") in name:
            if not tally.check(name, functools.partial(measure, folder / name, options.megabytes)):
                return False
            if not options.keep:
                shutil.rmtree(folder / name)
    return True


@processes.scope()
def _directory(folder: pathlib.Path, megabytes: int, server: str) -> None:
    """The same records are read from the disk, copied, and read from a directory. Both lie in the page cache if it is large enough."""
    (folder / "remote").mkdir(parents=True)
    broker = Broker(folder / "node", _directory_settings(folder / "remote", server), server)
    topic = _topic(broker.address, min(megabytes, 2000))
    topic.write(min(megabytes, 2000))
    count = topic.count * 3 // 4
    local = peer.warm(server, "local reads", lambda: _consume(broker, topic, count), lambda run: run.broker_cpu_s)
    local_ms = _first_record_s(topic, count) * 1000
    print(f"     upload: {_upload_cpu_s(broker, topic):.2f} CPU s per GB (goal: at most 0.5)")
    print(f"     first record after a seek: {_first_record_s(topic, count) * 1000:.1f} ms, from the disk {local_ms:.1f} ms (goal: 2 ms more)")
    remote = peer.warm(server, "remote reads", lambda: _consume(broker, topic, count), lambda run: run.broker_cpu_s)
    rate, cpu = remote.megabytes_per_second / local.megabytes_per_second, remote.broker_cpu_s / max(local.broker_cpu_s, 0.01)
    print(f"     remote read: {remote.megabytes_per_second:.0f} MB/s, {rate:.2f} × a local one (goal: at least 0.8), {cpu:.1f} × its CPU (at most 3)")


def _directory_settings(root: pathlib.Path, server: str) -> dict[str, str]:
    if server == "ottla":
        return {"rsm.config.storage.root": str(root)}
    return {
        "remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
        "remote.log.storage.manager.class.path": cache.jars("tiered"),
        "remote.log.metadata.manager.listener.name": "PLAINTEXT",
        "rlmm.config.remote.log.metadata.topic.replication.factor": "1",
        "rlmm.config.remote.log.metadata.topic.min.isr": "1",
        "rsm.config.dir": str(root),
    }


def _on_minio(folder: pathlib.Path) -> tuple[stores.Store, Broker]:
    # The store would run on other machines.
    store = stores.Minio(folder / "store", prefix=("nice", "-n", "19"))
    broker = Broker(folder / "node", stores.settings(store.port, "") | {"rsm.config.fetch.chunk.cache.size": "0"})
    return store, broker


def _s3_short(folder: pathlib.Path, megabytes: int) -> None:
    with processes.scope():
        _, broker = _on_minio(folder)
        topic = _topic(broker.address, min(megabytes, 2000))
        topic.write(min(megabytes, 2000))
        print(f"     upload: {_upload_cpu_s(broker, topic):.2f} CPU s per GB (goal: at most 0.5)")
        _live(broker, topic)


def _s3(folder: pathlib.Path, megabytes: int) -> None:
    """A topic of which a twentieth stays local, on MinIO."""
    with contextlib.ExitStack() as ends, processes.scope():
        store, broker = _on_minio(folder)
        proxy = Proxy(store.port)
        ends.callback(proxy.end)
        topic = _topic(broker.address, megabytes)
        topic.write(megabytes / 5)
        print(f"     upload: {_upload_cpu_s(broker, topic, megabytes * 50_000):.2f} CPU s per GB (goal: at most 0.5)")
        for _ in range(4):
            topic.write(megabytes / 5)
            topic.until_remote(topic.count - megabytes * 150)
        topic.read()
        topic.seek(100)
        topic.share()
        print(f"     {megabytes} MB, of which {(topic.count - topic.mark(raw.EARLIEST_LOCAL)) // 1000} are local, were read by offset, by time and by a share group")
        _live(broker, topic)
        _restart(broker, topic, {})
        print(f"     100 cold readers: the broker grows by {memory_of_cold_readers(broker, topic, 100) // MIB} MiB (pool: 64, responses: 38)")
        _distant(broker, topic, proxy)


def _live(broker: Broker, topic: Topic) -> None:
    live = Topic(broker.address, "live", f"--config=segment.bytes={8 * MIB}")
    count = str(1000 * peer.LATENCY_S)

    def p99_ms() -> float:
        output = live.tool("producer-perf-test", "--topic", "live", "--num-records", count, "--record-size", "1000", "--throughput", "1000")
        return float(re.findall(r"([\d.]+) ms 99th", output)[-1])

    def end_to_end_p99_ms() -> float:
        output = live.tool("e2e-latency", "--topic", "live", "--num-records", count, "--producer-acks", "all", "--record-size", "1000")
        return float(re.findall(r"99th = ([\d.]+)", output)[-1])

    alone = (p99_ms(), end_to_end_p99_ms())
    with _replaying(topic):
        beside = (p99_ms(), end_to_end_p99_ms())
    for name, before, after in zip(("producer", "producer to consumer"), alone, beside, strict=True):
        print(f"     p99 of {name}: {after} ms beside {REPLAYERS} replays, {before} ms without (goal: at most 1.2 ×)")


@contextlib.contextmanager
def _replaying(topic: Topic) -> Iterator[None]:
    """Reads the remote part over and over, from evenly spread offsets."""
    end, is_over = topic.mark(raw.EARLIEST_LOCAL), threading.Event()

    def replay(offset: int) -> None:
        # The consumers would run on other machines.
        os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), 19)
        while not is_over.is_set():
            offset = raw.next_offset(topic.fetch(offset if offset < end else 0)[-1])

    threads = [threading.Thread(target=replay, args=[end * number // REPLAYERS]) for number in range(REPLAYERS)]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        is_over.set()
        for thread in threads:
            thread.join()


def _restart(broker: Broker, topic: Topic, changes: dict[str, str]) -> None:
    broker.restart(changes)
    until("the metadata is loaded", lambda: topic.mark(raw.LATEST_TIERED) >= 0)


def _distant(broker: Broker, topic: Topic, proxy: Proxy) -> None:
    through = stores.settings(proxy.port, "")
    remote = topic.mark(raw.EARLIEST_LOCAL)
    rates = []
    with proxy.having(DISTANT):
        for downloads, count in ((1, 100_000), (10, 1_000_000)):
            _restart(broker, topic, through | {"remote.log.reader.threads": str(downloads)})
            rates.append(_consume(broker, topic, min(count, remote)).megabytes_per_second)
    print(f"     30 ms away, 20 MB/s for each connection: {rates[1]:.0f} MB/s, {rates[1] / rates[0]:.1f} × one connection (goal: at least 7)")
    _restart(broker, topic, through)
    with proxy.having(Faults(delay_s=ROUND_TRIP_S)):
        start, seek = (_timed(topic.fetch, offset) / ROUND_TRIP_S for offset in (0, remote - 1))
    print(f"     first record: {start:.1f} round trips at the log start (goal: at most 1.2), {seek:.1f} after a seek (2.2)")


@processes.scope()
def _replica(folder: pathlib.Path, megabytes: int) -> None:
    (folder / "remote").mkdir(parents=True)
    replicas = {"rlmm.config.remote.log.metadata.topic.replication.factor": "3"}
    cluster = Cluster(folder, ["ottla"] * 3, SETTINGS | replicas | _directory_settings(folder / "remote", "ottla"))
    cluster.start()
    size = min(megabytes, 4000)
    options = ("--replica-assignment=1", f"--config=segment.bytes={max(size * 2500, MIB)}")
    tiered, plain = (Topic(cluster.nodes[0].address, name, *options) for name in ("tiered", "plain"))
    tiered.tier(size * 10_000)
    tiered.write(size)
    tiered.until_remote(tiered.count - size * 13 - 1100)
    plain.write((tiered.count - tiered.mark(raw.EARLIEST_LOCAL)) * RECORD_BYTES / 1e6)
    plain_s, tiered_s = (_timed(_add_replica, topic, folder) for topic in (plain, tiered))
    print(f"     new replica with 1 % local: {tiered_s:.2f} s, for that 1 % alone {plain_s:.2f} s (goal: at most 1.1 ×)")


def _add_replica(topic: Topic, folder: pathlib.Path) -> None:
    plan = folder / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic.name, "partition": 0, "replicas": [1, 2]}]}))
    topic.tool("reassign-partitions", "--execute", "--reassignment-json-file", str(plan))
    until("the replica is in sync", lambda: "Isr: 1,2" in topic.tool("topics", "--describe", "--topic", topic.name), pause_s=0.01)


def _topic(address: str, megabytes: int) -> Topic:
    return Topic(address, "year", f"--config=segment.bytes={max(megabytes * 25_000, MIB)}")


def _upload_cpu_s(broker: Broker, topic: Topic, local_bytes: int = 1) -> float:
    """Turns tiering on, and returns the broker's CPU time for each GB that it copies."""
    last = max(int(file.stem) for file in (broker.data / f"{topic.name}-0").glob("*.log"))
    before = cpu_s(broker.running().pid)
    topic.tier(local_bytes)
    until("the segments are copied", lambda: topic.mark(raw.LATEST_TIERED) >= last - 1, pause_s=0.5, within_s=1800)
    used = cpu_s(broker.running().pid) - before
    topic.until_remote(last - 1 - 2 * local_bytes // RECORD_BYTES)
    return used / (last * RECORD_BYTES / 1e9)


def _first_record_s(topic: Topic, count: int) -> float:
    return statistics.median(_timed(topic.fetch, count * number // 11) for number in range(1, 10))


def _consume(broker: Broker, topic: Topic, count: int) -> Reading:
    before = cpu_s(broker.running().pid)
    lines = topic.tool("consumer-perf-test", "--topic", topic.name, "--num-records", str(count), "--timeout", "60000").splitlines()
    figures = dict(zip(*(line.split(", ") for line in lines[-2:]), strict=True))
    assert int(figures["data.consumed.in.nMsg"]) >= count, figures
    return Reading(float(figures["fetch.MB.sec"]), cpu_s(broker.running().pid) - before)


def _timed(work: Callable[..., object], *arguments: object) -> float:
    began = time.monotonic()
    work(*arguments)
    return time.monotonic() - began
