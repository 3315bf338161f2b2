"""What a node serves beyond its saturation, and the memory that it keeps after bursts."""
import functools
import os
import time
from concurrent.futures import ThreadPoolExecutor

from .. import processes
from ..expect import equal
from ..rules.wire import Connection, batch, batch_request
from . import busy
from .cluster import LoadedCluster

CONNECTIONS_PER_PROCESSOR = (1, 2, 4, 8, 16)
# Batches of about 16 kB, as Java's producer makes them, are many enough to be counted in a short step.
FLOODS = {"tiny requests/s": busy.tiny_requests, "recompressed MB/s": functools.partial(busy.recompression, orders=180)}
RAMP_S = 0.5
BURSTS = 3
BURST_CONNECTIONS = 64
BURST_RECORD_BYTES = (990_000, 400_000, 150_000, 60_000)
IDLE_S = 15


def saturation(cluster: LoadedCluster) -> list[str]:
    """Doubles the connections of a flood. The load that saturates is the one with the best rate, apart from the last."""
    counts = [factor * len(os.sched_getaffinity(0)) for factor in CONNECTIONS_PER_PROCESSOR]
    lines = []
    for unit, flood in FLOODS.items():
        rates = {}
        for count in counts:
            with flood(cluster, count) as progress:
                time.sleep(RAMP_S)
                progress.wait_for_first()
                rates[count] = progress.rate_during(lambda: time.sleep(cluster.seconds / len(counts)))
            equal(progress.errors, [])
        best = max(counts[:-1], key=rates.__getitem__)
        listed = "; ".join(f"{count}: {rate:,.1f}" for count, rate in rates.items())
        lines.append(f"twice the saturating load gets {rates[2 * best] / max(rates.values()):.2f} of the maximum ({unit} by connections: {listed})")
    return lines


def memory(cluster: LoadedCluster) -> list[str]:
    batches = [batch([b"x" * size]) for size in BURST_RECORD_BYTES]

    def used_mib() -> int:
        return round(processes.memory_mib(cluster.loaded.running().pid, "RssAnon"))

    def write(topic: str, number: int) -> None:
        frames = [batch_request(topic, records, [number % busy.PARTITIONS]) for records in batches]
        connection = Connection(cluster.loaded.port)
        with connection.socket, connection.responses:
            for _ in range(4):
                equal({result.code for result in connection.call(*frames)}, {0})

    before = used_mib()
    after_bursts = []
    for _ in range(BURSTS):
        with cluster.topic(busy.PARTITIONS) as topic, ThreadPoolExecutor(BURST_CONNECTIONS) as threads:
            list(threads.map(functools.partial(write, topic), range(BURST_CONNECTIONS)))
            after_bursts.append(used_mib())
    time.sleep(IDLE_S)
    return [f"node 1 has {used_mib()} MiB after {IDLE_S} idle seconds; it had {before} before the bursts, and {after_bursts} after each"]


LIMITS = {"saturation": saturation, "memory": memory}
