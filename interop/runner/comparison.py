"""Measures one workload with Ottla and with a peer, and prints the figures side by side."""
from collections.abc import Callable
from typing import NamedTuple

from . import peer
from .processes import memory_mib


class RunFigures(NamedTuple):
    """The cost of one run. The keys are the roles of its processes, such as `worker` and `broker`."""

    cpu_s: dict[str, float]
    peak_mib: dict[str, float]
    elapsed_s: float


def measure(side: str, work: str, pids: dict[str, int], run: Callable[[], float]) -> RunFigures:
    """Returns the run with the median CPU after a warm-up. `run` returns the seconds from which the rate is calculated."""
    def metered() -> RunFigures:
        before_s = {role: peer.cpu_without_compilers_s(pid) for role, pid in pids.items()}
        elapsed_s = run()
        used_s = {role: peer.cpu_without_compilers_s(pid) - before_s[role] for role, pid in pids.items()}
        return RunFigures(used_s, {role: memory_mib(pid) for role, pid in pids.items()}, elapsed_s)

    return peer.warm(side, work, metered, lambda figures: sum(figures.cpu_s.values()))


def print_table(records: int, sides: dict[str, RunFigures]) -> None:
    """Prints a table in Markdown, with a column for each side. A cell is empty if its side has no such process."""
    runs = sides.values()
    roles = dict.fromkeys(role for run in runs for role in run.cpu_s)
    rows = {f"{records:,} records": list(sides), "---": ["---"] * len(sides)}
    rows["CPU s for a million records"] = [f"{sum(run.cpu_s.values()) * 1e6 / records:.2f}" for run in runs]
    for role in roles if len(roles) > 1 else ():
        rows[f"… in the {role}"] = [f"{run.cpu_s[role] * 1e6 / records:.2f}" if role in run.cpu_s else "" for run in runs]
    rows["records a second"] = [f"{records / run.elapsed_s:,.0f}" for run in runs]
    for role in roles:
        rows[f"peak MiB of the {role}"] = [f"{run.peak_mib[role]:,.0f}" if role in run.peak_mib else "" for run in runs]
    for name, cells in rows.items():
        print(f"     | {name} | {' | '.join(cells)} |", flush=True)
