"""Measures workers. The figures mean something only for a release build on a quiet machine."""
import functools
import pathlib
import statistics
import time
import urllib.request
from collections.abc import Callable

from .. import peer, processes
from ..processes import cpu_s, memory_mib
from ..servers import Node
from ..waiting import until
from .worker import Settings, Worker, append, sink, size, source

IDLE_S = 10
# Both kinds have Kafka's default timeouts and the same batches.
SETTINGS = {"session.timeout.ms": "10000", "heartbeat.interval.ms": "3000", "offset.flush.interval.ms": "10000",
            "producer.batch.size": "65536", "producer.linger.ms": "5", "exactly.once.source.support": "enabled"}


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
    """Prints the start, the CPU and the memory of both kinds of workers."""
    file = node.directory / "figures.in"
    append(file, range(lines))
    for kind in "ottla", "kafka":
        with Worker(node, f"figures-{kind}", SETTINGS) as worker:
            start_ms = _start_ms(worker, kind)
            pid = worker.running().pid
            used_s = peer.warm(kind, "copies", copier(worker, file, kind, {}, functools.partial(cpu_s, pid)))
            print(f"     {kind}: first response after {start_ms:.0f} ms; {lines} lines in {used_s:.2f} CPU s; peak memory {memory_mib(pid):.0f} MB", flush=True)
        processes.output(["cmp", "-n", str(size(file)), file, file.with_name(f"{kind}.out")])


def _start_ms(worker: Worker, kind: str) -> float:
    worker.launch(kind)
    began = time.monotonic()
    until("the worker responds", lambda: worker.call("GET", "/").status == 200, pause_s=0.005)
    start_ms = 1000 * (time.monotonic() - began)
    worker.wait_until_healthy()
    return start_ms


def copier(worker: Worker, file: pathlib.Path, name: str, settings: Settings, used_s: Callable[[], float]) -> Callable[[], float]:
    """Starts a source and a sink. Returns a run, which sends the lines of `file` through both and returns its CPU."""
    lines = file.with_name(f"{name}.in")
    copy = file.with_name(f"{name}.out")
    lines.touch()
    worker.configure(f"{name}-in", source(lines, f"figures-{name}") | settings)
    worker.configure(f"{name}-out", sink(f"figures-{name}", copy) | settings)
    worker.wait_for(f"{name}-out", "RUNNING", "RUNNING")

    def run() -> float:
        before = used_s()
        with lines.open("ab") as text:
            text.write(file.read_bytes())
        # Java's source keeps the last lines of a full buffer until further ones come.
        until("the copy is complete", lambda: size(copy) >= size(lines) - min(size(file) // 100, 1 << 16), within_s=600)
        return used_s() - before

    return run


def _statuses(worker: Worker) -> tuple[bytes, float]:
    """Returns the response and its time in ms."""
    began = time.monotonic()
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{worker.id}/connectors?expand=status") as response:
        return response.read(), 1000 * (time.monotonic() - began)
