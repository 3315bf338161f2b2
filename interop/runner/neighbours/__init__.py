"""The lane `neighbours`: a small client runs beside one heavy load after another, at Apache Kafka and at Ottla."""
import argparse
import dataclasses
import functools
import json
import pathlib

from .. import cache, peer, processes
from ..expect import equal
from ..tally import Tally
from .cluster import LoadedCluster
from .disk import slow_disk
from .limits import LIMITS
from .rows import COLUMNS, LOADS, LoadResult, measure, quiet_cells

# At its own pace, the small client would need minutes to warm its paths in a JVM.
WARM_PERIOD_S = 0.0005
WARM_S = 120


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """With `--server kafka`, it only measures Apache Kafka. With `--reuse`, it only measures Ottla, beside the results that are kept."""
    parts = options.only.split(",") if options.only else [*LOADS, *LIMITS]
    parts = [name for part in parts for name in (LOADS if part == "loads" else [part])]
    assert set(parts) <= {*LOADS, *LIMITS}, f"--only takes some of {','.join(['loads', *LOADS, *LIMITS])}"
    _print_row(*COLUMNS)
    if options.server == "kafka" or not options.reuse:
        peer.use(options.prepare)
        _run_server(options, parts, None, folder / "kafka", tally)
    for workers in options.workers.split(",") if options.server == "ottla" else ():
        _run_server(options, parts, int(workers), folder / f"ottla-{workers}", tally)
    if options.server == "ottla" and not tally.failed:
        _write_latencies([part for part in parts if part in LOADS], options)
    return not tally.failed


def _run_server(options: argparse.Namespace, parts: list[str], workers: int | None, folder: pathlib.Path, tally: Tally) -> None:
    label = _label(workers)
    with slow_disk(folder) as disk, processes.scope():
        cluster = LoadedCluster(folder, disk, workers, options)
        if not workers:
            cluster.write_small(min(WARM_S, 6 * options.prepare), WARM_PERIOD_S)
            equal(cluster.small_report()["errors"], [])
        _print_row(label, *quiet_cells(cluster))
        for part in parts:
            if part in LIMITS:
                tally.check(f"{label}: {part} is measured", functools.partial(_measure_limit, cluster, label, part))
            elif workers:
                tally.check(f"{label}: {part} is served, and costs no membership", functools.partial(_judge_ottla, cluster, workers, part))
            else:
                tally.check(f"{label}: {part} is served", functools.partial(_keep_kafka, cluster, part, min(options.seconds, options.prepare)))


def _measure_limit(cluster: LoadedCluster, label: str, part: str) -> None:
    cluster.settle()
    earlier = cluster.disruptions()
    for line in LIMITS[part](cluster):
        print(f"     {label}: {line}", flush=True)
    if cluster.loaded.server == "ottla":
        equal((dict(cluster.disruptions() - earlier), cluster.small_report()["rebalances"]), ({}, 0))


def _judge_ottla(cluster: LoadedCluster, workers: int, load: str) -> None:
    result = measure(cluster, load, cluster.seconds)
    _print_row(_label(workers), *result.cells())
    _keep(result, workers, cluster.seconds)
    if of_kafka := _kept(None, load, cluster.seconds):
        _print_row("over Kafka's", *result.ratios_to(of_kafka))
    result.expect_undisturbed()
    result.expect_loaded()


def _keep_kafka(cluster: LoadedCluster, load: str, warm_run_s: float) -> None:
    peer.repeat_until_settled(f"Kafka in {load}", lambda: 1e6 / max(1, measure(cluster, load, warm_run_s).rate))
    result = measure(cluster, load, cluster.seconds)
    _print_row("Kafka", *result.cells())
    result.expect_loaded()
    _keep(result, None, cluster.seconds)


def _label(workers: int | None) -> str:
    return f"Ottla, workers: {workers}" if workers else "Kafka"


def _file(workers: int | None, load: str, seconds: float) -> pathlib.Path:
    server = f"ottla-{workers}" if workers else cache.release("broker")
    return cache.folder() / f"neighbours-{server}-{load}-{seconds:g}s.json"


def _keep(result: LoadResult, workers: int | None, seconds: float) -> None:
    _file(workers, result.load, seconds).write_text(json.dumps(dataclasses.asdict(result)))


def _kept(workers: int | None, load: str, seconds: float) -> LoadResult | None:
    file = _file(workers, load, seconds)
    return LoadResult(**json.loads(file.read_text())) if file.exists() else None


def _write_latencies(loads: list[str], options: argparse.Namespace) -> None:
    """Writes the latencies of Kafka and of Ottla's last run in the format from which `ottla-bench plot` draws."""
    last_workers = int(options.workers.split(",")[-1])
    servers = {"ottla": last_workers, "kafka": None}
    runs = [{"work": load, "server": server, "ack_p50": result.p50_ms["leader"], "ack_p99": result.p99_ms["leader"]}
            for load in loads for server, workers in servers.items() if (result := _kept(workers, load, options.seconds))]
    file = cache.folder() / "neighbours.json"
    title = f"A small client beside {options.seconds:g} s of a heavy load; Ottla has {last_workers} workers"
    file.write_text(json.dumps({"load": title, "runs": runs}))
    print(f"     ottla-bench plot {file} draws the latencies", flush=True)


def _print_row(*cells: str) -> None:
    print(f"     | {' | '.join(cells)} |", flush=True)
