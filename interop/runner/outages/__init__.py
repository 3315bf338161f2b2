"""Apache Kafka and Ottla go through the same outages, and no client may fare worse at Ottla."""
import argparse
import contextlib
import functools
import itertools
import json
import pathlib
from collections.abc import Iterator

from .. import cache, processes
from ..cuts import DEFAULT_TIMES
from ..network import HOST, Network
from ..nodes import SETTINGS, Cluster
from ..tally import Tally
from .faults import OUTAGES, Outage
from .scene import GROUP_PARTITIONS, create_internal_topics
from .table import Column, Outcome, expect_no_worse, markdown
from .trial import measure

# Sessions have their default length, so that a busy machine fences no broker. A silent follower leaves the ISR within a client's limit.
BROKER = DEFAULT_TIMES | {"replica.lag.time.max.ms": SETTINGS["replica.lag.time.max.ms"], "log.cleaner.dedupe.buffer.size": "8000000",
                          "offsets.topic.num.partitions": str(len(GROUP_PARTITIONS)), "transaction.state.log.num.partitions": "1"}
# The runs of Ottla by their names in the table, each with the follower to which a subnet map sends all consumers.
OTTLA_RUNS = {"Ottla": None, "Ottla with a subnet map": 2}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the outages whose names contain `--only`. With `--server kafka`, it only measures Apache Kafka and keeps the results."""
    outages = [outage for outage in OUTAGES if (options.only or "") in outage.name]
    assert outages, f"no outage has {options.only!r} in its name; there are {[outage.name for outage in OUTAGES]}"
    missing = [outage for outage in outages if not (options.reuse and _kept(outage).exists())]
    for outage, column in _measure_all("kafka", missing, folder, None):
        _kept(outage).write_text(json.dumps(column))
        tally.ok(f"{outage.name}: Apache Kafka's results are kept in {_kept(outage)}")
    kafka = {outage: {client: Outcome(*fields) for client, fields in json.loads(_kept(outage).read_text()).items()} for outage in outages}
    if options.server == "kafka":
        print(markdown({"Kafka": kafka}), flush=True)
        return True
    runs = {name: dict(_measure_all("ottla", outages, folder, near)) for name, near in OTTLA_RUNS.items()}
    print(markdown({"Kafka": kafka, **runs}), flush=True)
    passed = [tally.check(f"{outage.name}: no client fares worse at {name} than at Apache Kafka",
                          functools.partial(expect_no_worse, outage, kafka[outage], ottla[outage], OTTLA_RUNS[name]))
              for name, ottla in runs.items() for outage in outages]
    return all(passed)


def _measure_all(server: str, outages: list[Outage], folder: pathlib.Path, near: int | None) -> Iterator[tuple[Outage, Column]]:
    """Outages that follow each other and have the same roles share a cluster."""
    label = f"{server}-mapped" if near else server
    for number, (roles, sharing) in enumerate(itertools.groupby(outages, lambda outage: outage.roles)):
        with contextlib.closing(Network(range(1, len(roles) + 1))) as network, processes.scope():
            cluster = Cluster(folder / f"{label}-{number}", [f"{server}:{role}" for role in roles], BROKER, network)
            for node in cluster.nodes if near else ():
                node.add_settings({"broker.rack": f"zone-{node.number}", "ottla.rack.subnets": f"{HOST}/32:zone-{near}"})
            cluster.start()
            create_internal_topics(cluster)
            for outage in sharing:
                print(f"     … {outage.name}, at {label}", flush=True)
                yield outage, measure(cluster, network, outage)


def _kept(outage: Outage) -> pathlib.Path:
    return cache.folder() / f"outages-{cache.release('broker')}-{outage.label}.json"
