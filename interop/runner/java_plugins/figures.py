"""Measures Java connectors beside Apache's worker, and a Java step. The figures need a release build on a quiet machine."""
import pathlib

from .. import cache, peer, processes
from ..connect.figures import SETTINGS, copier
from ..connect.worker import Settings, append
from ..processes import Process
from ..servers import Node
from ..waiting import until
from .site import IN_JAVA, JavaWorker

STEP = {"transforms": "t", "transforms.t.type": "org.apache.kafka.connect.transforms.InsertHeader", "transforms.t.header": "h",
        "transforms.t.value.literal": "v"}


def compare(lines: int, node: Node) -> None:
    file = node.directory / "figures.in"
    append(file, range(10**9, 10**9 + lines))
    with _worker(node, "apache") as worker:
        _launch_apache(worker)
        worker.wait_until_healthy()
        apache = _measure(worker, "apache", file, {})
    with _worker(node, "ours") as worker:
        worker.start()
        until("the JVM has listed the plug-ins and ended", lambda: "no Java plug-in is in use" in worker.log.read_text())
        built_in = _measure(worker, "ottla", file, STEP)
        in_java = _measure(worker, "java", file, IN_JAVA)
        stepped = _measure(worker, "step", file, STEP | {"transforms.t.runtime": "java"})
    print(f"     file to topic to file, {lines} lines; CPU of the worker and its JVM")
    for name, cpu_s in [("Java connectors, Apache's worker", apache), ("Java connectors, Ottla's worker", in_java),
                        ("built-in connectors and transforms", built_in), ("built-in connectors, two Java steps", stepped)]:
        print(f"     {name:<40}{1e6 * cpu_s / lines:8.2f} µs per record")
    print(f"     Java connectors take {in_java / apache:.0%} of the CPU that they take in Apache's worker (goal: at most 105%)")
    print(f"     one Java step adds {1e6 * (stepped - built_in) / lines / 2:.2f} µs per record (goal: at most 20)")


def _worker(node: Node, name: str) -> JavaWorker:
    worker = JavaWorker(node, f"figures-{name}", SETTINGS | {"consumer.isolation.level": "read_committed"})
    worker.environment |= {"KAFKA_HEAP_OPTS": " ".join(peer.WORKER_HEAP)}
    return worker


def _launch_apache(worker: JavaWorker) -> None:
    command = cache.java("connect", "org.apache.kafka.connect.cli.ConnectDistributed", str(worker.properties))
    worker.process = Process(command, worker.log)


def _measure(worker: JavaWorker, name: str, file: pathlib.Path, settings: Settings) -> float:
    used_s = peer.warm(name, "copies", copier(worker, file, name, settings, lambda: _cpu_s(worker)))
    worker.delete(f"{name}-in", f"{name}-out")
    return used_s


def _cpu_s(worker: JavaWorker) -> float:
    return sum(processes.cpu_s(pid) for pid in (worker.running().pid, worker.jvm()) if pid)
