"""Measures the small client beside one load, and judges the result."""
import contextlib
import dataclasses
import math
import time
from collections.abc import Callable

from .. import processes
from . import busy, cold, disk
from .clients import Progress
from .cluster import LoadedCluster

# A load fills its queues before it is measured.
RAMP_S = 1.5
QUIET_S = 2
DISRUPTIONS = ("fencings", "leader elections", "quorum elections", "ISR changes", "rebalances")
STEPS = {"leader": "write, node 1 leads", "follower": "write, node 1 follows", "read": "write and read", "commit": "commit"}
COLUMNS = ("server", "load", ", ".join(DISRUPTIONS), *(f"{step}: p50 / p99 ms" for step in STEPS.values()),
           "the load's rate", "cores of node 1 / of the load's clients", "disk MB/s", "controller")
COLD_MB_PER_S_MIN = 0.5


@dataclasses.dataclass(frozen=True)
class HeavyLoad:
    run: Callable[[LoadedCluster], contextlib.AbstractContextManager[Progress]]
    unit: str
    is_cold: bool = False


LOADS = {
    "replay": HeavyLoad(cold.replay, "MB/s", is_cold=True),
    "recompression": HeavyLoad(busy.recompression, "MB/s"),
    "tiny": HeavyLoad(busy.tiny_requests, "requests/s"),
    "logins": HeavyLoad(busy.logins, "logins/s"),
    "metadata": HeavyLoad(busy.metadata, "requests/s"),
    "lookups": HeavyLoad(cold.lookups, "lookups/s", is_cold=True),
    "catch-up": HeavyLoad(cold.catch_up, "MB/s", is_cold=True),
    "compaction": HeavyLoad(busy.compaction, "MB/s"),
    "searches": HeavyLoad(busy.searches, "records/s"),
}


@dataclasses.dataclass(frozen=True)
class LoadResult:
    load: str
    disruptions: dict[str, int]
    p50_ms: dict[str, float]
    p99_ms: dict[str, float]
    rate: float
    node_cores: float
    client_cores: float
    disk_mb_per_s: float
    controller: int
    errors: list[str]

    def cells(self) -> list[str]:
        return [self.load, ", ".join(str(self.disruptions[kind]) for kind in DISRUPTIONS),
                *(f"{self.p50_ms[step]:.1f} / {self.p99_ms[step]:.1f}" for step in STEPS), f"{self.rate:,.1f} {LOADS[self.load].unit}",
                f"{self.node_cores:.2f} / {self.client_cores:.2f}", f"{self.disk_mb_per_s:.1f}", f"node {self.controller}"]

    def ratios_to(self, other: LoadResult) -> list[str]:
        return [self.load, "", *(f"{self.p50_ms[step] / other.p50_ms[step]:.2f} / {self.p99_ms[step] / other.p99_ms[step]:.2f}" for step in STEPS),
                f"{self.rate / other.rate:.2f}", "", "", ""]

    def expect_loaded(self) -> None:
        assert self.rate > 0, f"the load has made no progress: {self.errors[:3]}"
        assert not LOADS[self.load].is_cold or self.disk_mb_per_s >= COLD_MB_PER_S_MIN, "the load has hardly read from the disk"
        # A node that is fenced refuses requests, which `expect_undisturbed` judges.
        assert not self.errors or self.disruptions["fencings"], f"{len(self.errors)} errors, such as {self.errors[0]}"

    def expect_undisturbed(self) -> None:
        assert not any(self.disruptions.values()), self.disruptions


def measure(cluster: LoadedCluster, load: str, seconds: float) -> LoadResult:
    """Disruptions also count while the load is prepared and removed."""
    cluster.settle()
    controller = cluster.controller().number
    earlier = cluster.disruptions()
    with LOADS[load].run(cluster) as progress:
        time.sleep(RAMP_S)
        progress.wait_for_first()
        before = _usage(cluster)
        rate = progress.rate_during(lambda: cluster.write_small(seconds))
        node_cores, client_cores, disk_mb_per_s = ((now - then) / seconds for now, then in zip(_usage(cluster), before, strict=True))
    report = cluster.small_report()
    counts = cluster.disruptions() - earlier
    counts["rebalances"] = report["rebalances"]
    p50_ms, p99_ms = ({step: _percentile_ms(report["delays"][step], share) for step in STEPS} for share in (0.5, 0.99))
    return LoadResult(load, {kind: counts[kind] for kind in DISRUPTIONS}, p50_ms, p99_ms, rate, node_cores, client_cores, disk_mb_per_s,
                      controller, report["errors"] + progress.errors)


def quiet_cells(cluster: LoadedCluster) -> list[str]:
    """Returns the row without a load, which shows a busy machine or a cold JVM."""
    cluster.write_small(QUIET_S)
    delays = cluster.small_report()["delays"]
    return ["none", "", *(f"{_percentile_ms(delays[step], 0.5):.1f} / {_percentile_ms(delays[step], 0.99):.1f}" for step in STEPS), "", "", "", ""]


def _usage(cluster: LoadedCluster) -> tuple[float, float, float]:
    return processes.cpu_s(cluster.loaded.running().pid), time.process_time(), disk.read_bytes(cluster.loaded.data) / 1e6


def _percentile_ms(delays_s: list[float], share: float) -> float:
    return 1000 * sorted(delays_s)[int(len(delays_s) * share)] if delays_s else math.inf
