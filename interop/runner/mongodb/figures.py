"""Records per CPU second and peak memory of the worker, with the built-in connectors and with the original."""
import json
from collections.abc import Callable
from typing import Any, NamedTuple

from ..connect.worker import Settings, Worker
from ..processes import cpu_s, memory_mib
from ..sinks.topics import JSON
from ..site import kafka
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
    """The start of the worker does not count, but the warm-up of compiled code does. The JVM has a heap of at most 512 MB."""
    def has_records(topic: str) -> Callable[[], bool]:
        consumer = kafka().Consumer({"bootstrap.servers": rig.node.address, "group.id": "none"})
        return lambda: topic in rig.topics() and consumer.get_watermark_offsets(kafka().TopicPartition(topic, 0), 10)[1] >= count

    def has_documents(collection: str) -> Callable[[], bool]:
        return lambda: rig.client[side][collection].estimated_document_count() >= count

    changes = {"topic.prefix": f"{side}.changes", "startup.mode": "timestamp", "startup.mode.timestamp.start.at.operation.time": start}
    works: dict[str, tuple[Settings, Callable[[], bool]]] = {
        "source, changes": (rig.source("figures", "orders", changes), has_records(f"{side}.changes.figures.orders")),
        "source, copy": (rig.source("figures", "orders", {"topic.prefix": f"{side}.copy", "startup.mode": "copy_existing"}),
                         has_records(f"{side}.copy.figures.orders")),
        "sink, StringConverter": (rig.sink(side, "orders", {"collection": "texts"}), has_documents("texts")),
        "sink, JsonConverter": (rig.sink(side, "orders", {"collection": "maps"} | JSON), has_documents("maps")),
    }
    with Worker(rig.node, f"figures-{side}", with_original() if side == "kafka" else {}) as worker:
        worker.start(side)
        rates = {}
        for number, (work, (settings, is_done)) in enumerate(works.items()):
            before = cpu_s(worker.running().pid)
            worker.configure(f"{side}-{number}", settings)
            until(f"{side} has finished {work}", is_done, pause_s=0.2)
            rates[work] = count / max(cpu_s(worker.running().pid) - before, 0.01)
            worker.call("DELETE", f"/connectors/{side}-{number}")
        return Measured(rates, memory_mib(worker.running().pid))
