"""The costs of a restore when the backup has ten times the points and the records."""
import os
import pathlib
import statistics
from dataclasses import dataclass

from .. import processes
from ..mirrors import sites
from ..mirrors.sites import MirrorSite, Running
from ..waiting import until

GROWTH = 10
COST_RATIO_MAX = 2
MEMORY_MAX_MIB = 256 * 10**6 / 2**20
# With points every 100 ms, each has 50 kB.
RECORDS_PER_SECOND = 500


@dataclass
class RestoreCost:
    """What the command has used."""

    cpu_s: float
    memory_mib: float


@processes.scope()
def measure(folder: pathlib.Path, points: int) -> None:
    """Restores a small topic at `points` and at ten times as many, and then everything."""
    source = sites.ottla(folder / "source")
    source.create("small", 1)
    source.create("load", 8)
    source.tool("console-producer", "--topic", "small", input_text="a\nb\nc\n")
    target = sites.ottla(folder / "target")
    location = folder / "backups"
    costs = []
    for wanted in (points, GROWTH * points):
        _grow(source, location, wanted)
        runs = [_restore(target, location, "--topic", "small", "--as", f"small-{wanted}-{run}") for run in range(3)]
        costs.append(statistics.median(run.cpu_s for run in runs))
        print(f"{_count(location, 'states')} states, {_count(location, 'packs')} pack objects: one topic takes {costs[-1]:.3f} CPU s", flush=True)
    whole = _restore(target, location)
    print(f"ratio: {costs[1] / costs[0]:.2f}; a restore of everything takes at most {whole.memory_mib:.0f} MiB", flush=True)
    assert costs[1] <= COST_RATIO_MAX * costs[0], costs
    assert whole.memory_mib < MEMORY_MAX_MIB, whole


def _grow(source: MirrorSite, location: pathlib.Path, states: int) -> None:
    load = ("--topic", "load", "--num-records", str(10**9), "--throughput", str(RECORDS_PER_SECOND), "--record-size", "1000")
    with processes.Process(source.command("producer-perf-test", *load)), Running(source, "backup", "--to", str(location), "--override", "interval.ms=100"):
        for reached in range(_count(location, "states"), states):
            _await_state(location, reached + 1)


def _await_state(location: pathlib.Path, count: int) -> None:
    until("the backup has another state", lambda: _count(location, "states") >= count)


def _count(location: pathlib.Path, kind: str) -> int:
    return sum(1 for _ in location.glob(f"*/{kind}/*"))


def _restore(target: MirrorSite, location: pathlib.Path, *words: str) -> RestoreCost:
    process = processes.Process(target.command("restore", "--from", str(location), *words))
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    assert process.returncode == 0, f"the restore ends with {process.returncode}"
    return RestoreCost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)
