"""Three nodes and their clients, all far from each other: no record is lost, and the figures beside Apache Kafka."""
import argparse
import contextlib
import pathlib
import re
import socket
import statistics
import time

from . import peer, processes
from .cluster import Story
from .cuts import DEFAULT_TIMES
from .network import Distance, Network
from .nodes import Cluster
from .tally import Tally

# Apache Kafka's test_produce_consume_with_latency delays each packet by 50 ms.
LATENCY = Distance(round_trip_ms=100, loss_percent=1)
LOAD_S = 20
ROUND_TRIPS_MS = (2, 30)
SYSTEM_BUFFERS = {name: "-1" for name in ("socket.send.buffer.bytes", "socket.receive.buffer.bytes", "replica.socket.receive.buffer.bytes")}
# Each row of the table, with its server and settings.
SIDES = {"Ottla": ("ottla", {}), "Kafka": ("kafka", {}), "Kafka, socket buffers of -1": ("kafka", SYSTEM_BUFFERS)}
RECORDS = 50_000
# A record needs about so many round trips from its producer through the followers to its consumer.
END_TO_END_ROUND_TRIPS = 3
WARMING_SINGLES = 500


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the writers, the group and the copier of the lane `cluster` across slow and lossy links, without further faults."""
    distance = Distance.of(options) or LATENCY
    far = argparse.Namespace(**vars(options) | distance._asdict() | {"network": True})
    story = Story(folder, [options.server] * 3, far, DEFAULT_TIMES)
    checks = [
        (f"three nodes become one cluster at {distance}", story.begin),
        ("the links take that time", lambda: _expect_delay(story.cluster, distance)),
        (f"the clients run for {LOAD_S} s", lambda: time.sleep(LOAD_S)),
        *story.last_checks(),
    ]
    try:
        return all(tally.check(name, check) for name, check in checks)
    finally:
        story.end()


def _expect_delay(cluster: Cluster, distance: Distance) -> None:
    for node in cluster.nodes:
        begun = time.monotonic()
        socket.create_connection((node.host, node.port)).close()
        took_ms = (time.monotonic() - begun) * 1000
        assert took_ms >= distance.round_trip_ms, f"a connection to {node} has taken only {took_ms:.1f} ms"


def run_figures(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Prints latency and throughput at each distance. With `--only ottla`, it leaves Kafka out."""
    rows = ["| round trip | server | end to end, p50 ms | p99 ms | produce, MB/s | consume, MB/s |", "|---|---|---|---|---|---|"]
    sides = {name: side for name, side in SIDES.items() if side[0] == (options.only or side[0])}
    records = options.records or RECORDS
    for number, (name, (server, settings)) in enumerate(sides.items()):
        with contextlib.closing(Network(range(1, 4), Distance(0, 0))) as network, processes.scope():
            cluster = Cluster(folder / str(number), [server] * 3, DEFAULT_TIMES | settings, network)
            cluster.start()
            _warm(cluster, server, records)
            for round_trip_ms in ROUND_TRIPS_MS:
                network.set_distance(Distance(round_trip_ms, 0))
                singles = round(options.seconds * 1000 / (END_TO_END_ROUND_TRIPS * round_trip_ms))
                runs = [_measure(cluster, records, singles) for _ in range(options.rounds)]
                rows.append(f"| {round_trip_ms} ms | {name} | {' | '.join(f'{statistics.median(column):.1f}' for column in zip(*runs, strict=True))} |")
                tally.ok(rows[-1])
    print("\n".join(rows), flush=True)
    return True


def _warm(cluster: Cluster, server: str, records: int) -> None:
    """Runs the workloads without a delay, at which a JVM gets the most requests in a given time."""
    cluster.create_topic("single")
    cluster.create_topic("bulk", 6, "retention.bytes=200000000", "segment.bytes=50000000")

    def seconds_of_run() -> float:
        begun = time.monotonic()
        _measure(cluster, records, WARMING_SINGLES)
        return time.monotonic() - begun

    if server == "ottla":
        seconds_of_run()
    else:
        peer.repeat_until_settled(server, seconds_of_run)


def _measure(cluster: Cluster, records: int, singles: int) -> list[float]:
    return [*_latencies(cluster, singles), _produce(cluster, records), _consume(cluster, records)]


def _figures(pattern: str, text: str) -> list[float]:
    found = re.search(pattern, text)
    assert found, f"the output lacks {pattern}: {text}"
    return [float(group) for group in found.groups()]


def _produce(cluster: Cluster, records: int) -> float:
    said = cluster.tool("producer-perf-test", "--topic", "bulk", "--num-records", str(records), "--record-size", "1000", "--throughput", "-1",
                        "--command-property", "batch.size=262144")
    return _figures(r"\(([\d.]+) MB/sec\).* 50th", said)[0]


def _consume(cluster: Cluster, records: int) -> float:
    said = cluster.tool("consumer-perf-test", "--topic", "bulk", "--num-records", str(records))
    header, values = (line.split(", ") for line in said.splitlines()[-2:])
    return float(values[header.index("fetch.MB.sec")])


def _latencies(cluster: Cluster, records: int) -> list[float]:
    said = cluster.tool("e2e-latency", "--topic", "single", "--num-records", str(records), "--producer-acks", "all", "--record-size", "1000")
    return _figures(r"50th = ([\d.]+), 99th = ([\d.]+)", said)
