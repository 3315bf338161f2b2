"""A fair JVM for the lanes that measure: a current JDK, the flags of Kafka's scripts, and a warm-up with the measured workload."""
import contextlib
import os
import pathlib
import statistics
import time
from collections.abc import Callable
from typing import Any, TypeVar

from . import cache
from .processes import cpu_s

JDK = "openjdk=25"
# These are the flags of kafka-run-class.sh, and the heaps of the scripts that call it.
FLAGS = ["-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
         "-XX:MaxInlineLevel=15", "-Djava.awt.headless=true"]
# A compiler's thread must not end if its CPU time is left out.
KEEP_COMPILERS = "-XX:-UseDynamicNumberOfCompilerThreads"
WORKER_HEAP = ["-Xms256m", "-Xmx2g"]
HEAPS = {"kafka.Kafka": ["-Xms1g", "-Xmx1g"]} | {
    f"org.apache.kafka.connect.{main}": WORKER_HEAP for main in ("cli.ConnectDistributed", "cli.ConnectStandalone", "mirror.MirrorMaker")}
# The cost of a cold JVM falls so slowly that shorter rounds would agree too early. `ottla-bench` has the same rule.
ROUND_S = 20
AGREEING = 3
SPREAD_MAX = 1.1
MEASURED_RUNS = 3
# A figure for latency needs a run of this length, in which segments roll.
LATENCY_S = 30

Result = TypeVar("Result")
_limit_s = 0.0


def use(limit_s: float) -> None:
    """Gives every later JVM of this process the JDK and the flags. No warm-up lasts much longer than `limit_s`."""
    global _limit_s
    _limit_s = limit_s
    home = cache.conda_package(JDK) / "lib" / "jvm"
    os.environ |= {"JAVA_HOME": str(home), "PATH": f"{home / 'bin'}:{os.environ['PATH']}"}
    cache.QUICK_START[:] = [*FLAGS, KEEP_COMPILERS]
    cache.HEAPS |= HEAPS


def command(classpath: str, heap: list[str]) -> list[str]:
    """Returns the command line of such a JVM, without its main class."""
    log4j = cache.INTEROP / "kafka" / "log4j2.properties"
    return [f"{os.environ['JAVA_HOME']}/bin/java", *heap, *FLAGS, f"-Dlog4j2.configurationFile={log4j}", "-cp", classpath]


def cpu_without_compilers_s(pid: int) -> float:
    """Returns the CPU time of a process, less that of a JVM's compilers. They stay busy after a short warm-up, and in Flink after any."""
    used_s = cpu_s(pid)
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if "CompilerThre" in (thread / "comm").read_text():
                used_s -= int((thread / "schedstat").read_text().split()[0]) / 1e9
    return used_s


def warm(side: str, work: str, run: Callable[[], Result], cost: Callable[[Any], float] = float) -> Result:
    """Returns the run with the median cost after a warm-up. The side `ottla` has no JVM, so one run warms it."""
    if side == "ottla":
        run()
    else:
        repeat_until_settled(f"{side} in {work}", lambda: cost(run()))
    return sorted((run() for _ in range(MEASURED_RUNS)), key=cost)[MEASURED_RUNS // 2]


def repeat_until_settled(name: str, cost_of_run: Callable[[], float]) -> None:
    start = time.monotonic()
    costs: list[float] = []
    while time.monotonic() < start + _limit_s and not _is_settled(costs):
        end = min(time.monotonic() + ROUND_S, start + _limit_s)
        runs = [cost_of_run()]
        while time.monotonic() < end:
            runs.append(cost_of_run())
        costs.append(statistics.mean(runs))
    verdict = "three rounds agree within a tenth" if _is_settled(costs) else "NOT SETTLED at the limit"
    print(f"     warm-up of {name}: {verdict}, after {time.monotonic() - start:.0f} s; the rounds cost {[round(cost, 2) for cost in costs]}", flush=True)


def _is_settled(costs: list[float]) -> bool:
    last = costs[-AGREEING:]
    return len(last) == AGREEING and max(last) <= min(last) * SPREAD_MAX
