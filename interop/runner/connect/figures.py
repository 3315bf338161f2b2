"""Measures workers. The figures mean something only for a release build on a quiet machine."""
import filecmp
import pathlib
import statistics
import time
import urllib.request
from typing import NamedTuple

from ..processes import cpu_s, memory_mib
from ..servers import Node
from ..waiting import until
from .worker import Worker, append, sink, size, source

IDLE_S = 10
# Both kinds have Kafka's default timeouts and the same batches.
SETTINGS = {"session.timeout.ms": "10000", "heartbeat.interval.ms": "3000", "offset.flush.interval.ms": "10000",
            "producer.batch.size": "65536", "producer.linger.ms": "5", "exactly.once.source.support": "enabled"}


class Copy(NamedTuple):
    start_ms: float
    cpu_s: float
    wall_s: float
    peak_mb: float


def many_connectors(count: int, node: Node) -> None:
    """Half of the connectors are sources, half are sinks."""
    file = node.directory / "many.in"
    file.touch()
    with Worker(node, "many", SETTINGS) as worker:
        worker.start()
        began = time.monotonic()
        for number in range(count):
            worker.configure(f"many-{number}", source(file, "many") if number % 2 else sink("many", file.with_suffix(".out")))
        until("all run", lambda: _statuses(worker)[0].count(b"RUNNING") == 2 * count, pause_s=0.5)
        print(f"     {count} connectors were created and ran after {time.monotonic() - began:.1f} s")
        time.sleep(IDLE_S)
        before = cpu_s(worker.running().pid)
        time.sleep(IDLE_S)
        print(f"     idle: {(cpu_s(worker.running().pid) - before) / IDLE_S:.1%} of a core; peak memory {memory_mib(worker.running().pid):.0f} MB")
        print(f"     ?expand=status: median {statistics.median(_statuses(worker)[1] for _ in range(11)):.1f} ms")


def copies(lines: int, node: Node) -> None:
    """Both kinds take turns twice. The CPU time counts from the creation of the connectors, without the start."""
    file = node.directory / "figures.in"
    append(file, range(lines))
    runs: dict[str, list[Copy]] = {"ottla": [], "kafka": []}
    for turn, kind in enumerate(2 * list(runs)):
        run = _copy(node, kind, f"figures-{turn}", file)
        runs[kind].append(run)
        print(f"     {kind}: first response after {run.start_ms:.0f} ms; {lines} lines in {run.wall_s:.1f} s and "
              f"{run.cpu_s:.2f} CPU s; peak memory {run.peak_mb:.0f} MB", flush=True)
    ours, theirs = (Copy(*map(statistics.mean, zip(*kind))) for kind in runs.values())
    print(f"     Ottla copies {theirs.cpu_s / ours.cpu_s:.1f} times the lines per CPU second in 1/{theirs.peak_mb / ours.peak_mb:.1f} of the memory")


def _copy(node: Node, kind: str, name: str, file: pathlib.Path) -> Copy:
    copy = node.directory / f"{name}.out"
    with Worker(node, name, SETTINGS) as worker:
        worker.launch(kind)
        began = time.monotonic()
        until("the worker responds", lambda: worker.call("GET", "/").status == 200, pause_s=0.005)
        start_ms = 1000 * (time.monotonic() - began)
        worker.wait_until_healthy()
        began, before = time.monotonic(), cpu_s(worker.running().pid)
        worker.configure(f"{name}-in", source(file, name))
        worker.configure(f"{name}-out", sink(name, copy))
        for tenth in range(1, 11):
            until("the copy grows", lambda: 10 * size(copy) >= tenth * size(file))
        run = Copy(start_ms, cpu_s(worker.running().pid) - before, time.monotonic() - began, memory_mib(worker.running().pid))
    assert filecmp.cmp(file, copy, shallow=False), f"{copy} differs from its source"
    return run


def _statuses(worker: Worker) -> tuple[bytes, float]:
    """Returns the response and its time in ms."""
    began = time.monotonic()
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{worker.id}/connectors?expand=status") as response:
        return response.read(), 1000 * (time.monotonic() - began)
