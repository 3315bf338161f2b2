"""Records per CPU second and peak memory of the worker, with the built-in connectors and with the original."""
import functools
import itertools
import json
from collections.abc import Callable
from typing import Any, NamedTuple

from .. import peer
from ..connect.worker import Settings, Worker
from ..processes import cpu_s, memory_mib
from ..sinks.topics import JSON
from ..waiting import until
from .rig import Rig, with_original

RECORDS_PER_ROUND = 20_000
SPEED_GOAL = 5
MEMORY_GOAL = 1 / 5


class Measured(NamedTuple):
    # Records per CPU second, by the kind of work.
    rates: dict[str, float]
    peak_mb: float


def order(number: int) -> dict[str, Any]:
    return {"_id": number, "customer": f"customer-{number % 1000}", "email": f"customer-{number % 1000}@example.com", "status": "shipped", "total": number / 4,
            "is_paid": True, "address": {"street": "Landstrasse 1", "city": "Linz", "zip": "4020"}, "items": [{"sku": f"sku-{n}", "count": n} for n in (1, 2)]}


def check(rounds: int, rig: Rig) -> None:
    count = RECORDS_PER_ROUND * rounds
    began = rig.client.admin.command("hello")["operationTime"]
    rig.client.figures.orders.insert_many(order(n) for n in range(count))
    rig.produce("orders", ((None, json.dumps(order(n))) for n in range(count)))
    start = json.dumps({"$timestamp": {"t": began.time, "i": began.inc}})
    ours, theirs = (measure(rig, side, count, start) for side in ("ottla", "kafka"))
    print(f"     | {count:,} documents of {len(json.dumps(order(count)))} bytes | Ottla | original | ratio | goal |\n     |---|---|---|---|---|")
    for work, rate in ours.rates.items():
        print(f"     | {work}: records per CPU s | {rate:,.0f} | {theirs.rates[work]:,.0f} | {rate / theirs.rates[work]:.1f} | {SPEED_GOAL} |")
    print(f"     | peak memory, MB | {ours.peak_mb:.0f} | {theirs.peak_mb:.0f} | {ours.peak_mb / theirs.peak_mb:.2f} | {MEMORY_GOAL} |")


def measure(rig: Rig, side: str, count: int, start: str) -> Measured:
    """Each run has a new connector, which fills a topic or a collection of its own."""
    runs = itertools.count()

    def cost(name: str, settings: Settings, is_done: Callable[[], bool]) -> float:
        before = cpu_s(worker.running().pid)
        worker.configure(name, settings)
        until(f"{name} has finished", is_done, pause_s=0.2)
        used_s = max(cpu_s(worker.running().pid) - before, 0.01)
        worker.call("DELETE", f"/connectors/{name}")
        return used_s

    def read(settings: Settings) -> float:
        name = f"{side}{next(runs)}"
        topic = f"{name}.figures.orders"
        rig.node.create_topic(topic)
        return cost(name, rig.source("figures", "orders", {"topic.prefix": name} | settings), lambda: rig.node.ends(topic)[0] >= count)

    def write(settings: Settings) -> float:
        name = f"{side}{next(runs)}"
        return cost(name, rig.sink(side, "orders", {"collection": name} | settings), lambda: rig.client[side][name].estimated_document_count() >= count)

    works = {
        "source, changes": functools.partial(read, {"startup.mode": "timestamp", "startup.mode.timestamp.start.at.operation.time": start}),
        "source, copy": functools.partial(read, {"startup.mode": "copy_existing"}),
        "sink, StringConverter": functools.partial(write, {}),
        "sink, JsonConverter": functools.partial(write, JSON),
    }
    with Worker(rig.node, f"figures-{side}", with_original() if side == "kafka" else {}) as worker:
        worker.start(side)
        rates = {work: count / peer.warm(side, work, run) for work, run in works.items()}
        return Measured(rates, memory_mib(worker.running().pid))
