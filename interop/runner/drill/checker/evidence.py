"""Reads what each part of the company holds when the shop has closed and all have caught up."""
import dataclasses
import json
import time
from typing import Any

from ... import processes
from ...lake.readers import Readers
from ...programs import ottla_binary
from ...waiting import until
from .. import journal
from ..company import Company, Span
from ..company.region import Region
from ..company.settings import LAKE
from ..company.shop import CUSTOMERS, ORDERS, SUMS, Order
from .watch import Gauge, Look, Watch

# This is longer than the interval of a table's commits, and than the lock of a queue's record.
STILL_S = 32


@dataclasses.dataclass(frozen=True)
class Entry:
    """An order as a copy has it."""

    id: int
    amount: int
    partition: int = 0


@dataclasses.dataclass(frozen=True)
class Holdings:
    """The topics and the tables of one cluster."""

    topic: list[Entry]
    table: list[Entry]
    sums: dict[int, int]
    customers_topic: dict[int, int]
    customers_table: list[list[int]]


@dataclasses.dataclass(frozen=True)
class Evidence:
    orders: list[Order]
    customers: dict[int, int]
    regions: dict[str, Holdings]
    sink: list[Entry]
    done: list[int]
    confirmed: list[int]
    backup_errors: str
    losses: list[Span]
    queue_copies: list[float]
    outages: list[Span]
    looks: list[Look]
    last_findings: list[str]
    samples: dict[Gauge, list[float]]


def gather(company: Company, watch: Watch) -> Evidence:
    wait_until_caught_up(company)
    readers = Readers(company.store)
    verified = company.east.type("backup", "--verify", "--config", str(company.east.machines[0].properties))
    for gauge, samples in watch.samples.items():
        journal.note(f"{gauge.unit} of {gauge.owner}: {[round(sample) for sample in samples[::1 + len(samples) // 20]]}")
    return Evidence(
        orders=company.shop.orders(), customers={row[0]: row[1] for row in company.shop.sql("SELECT id, invoices FROM customers")},
        regions={region.name: _holdings(region, readers, company.orders_tables[-1]) for region in (company.east, company.west)},
        sink=[Entry(*row) for row in company.shop.sql("SELECT id, amount FROM shipped")],
        done=company.applications.orders("done"), confirmed=company.applications.orders("confirmed"),
        backup_errors=verified.stdout if verified.returncode else "", losses=company.losses, queue_copies=company.queue_copies,
        outages=company.outages, looks=watch.looks, last_findings=company.findings(), samples=watch.samples)


def wait_until_caught_up(company: Company) -> None:
    company.wait_until_reached(company.shop.last_id("orders"))
    since: dict[str, float] = {}

    def is_still() -> bool:
        ends = [region.ends(topic) for region in (company.east, company.west) for topic in (ORDERS, CUSTOMERS, SUMS)]
        state = repr([ends, company.shop.sql("SELECT count(*) FROM shipped"), company.applications.packed.stat().st_size])
        return time.monotonic() - since.setdefault(state, time.monotonic()) > STILL_S

    until("all parts have caught up", is_still, company.findings, pause_s=5)


def _holdings(region: Region, readers: Readers, orders_table: str) -> Holdings:
    def scan(columns: str, table: str) -> list[list[int]]:
        return [list(row.values()) for row in readers.sql(f"SELECT {columns} FROM iceberg_scan('{LAKE}/{region.name}/kafka/{table}')")]

    return Holdings(
        topic=[Entry(_row(record)["id"], _row(record)["amount"], record["partition"]) for record in records(region, ORDERS)],
        table=[Entry(*row) for row in scan("after.id, after.amount", orders_table)],
        sums={int(record["key"]): int(record["value"]) for record in records(region, SUMS)},
        customers_topic={_row(record)["id"]: _row(record)["invoices"] for record in records(region, CUSTOMERS)},
        customers_table=scan("id, invoices", "shop_public_customers"))


def records(region: Region, topic: str) -> list[dict[str, Any]]:
    """Returns the committed records, which are decoded with the region's own registry."""
    settings = region.write_client_file(region.folder / "reader.properties", region.registry_settings())
    return [json.loads(line) for line in processes.output([ottla_binary(), "consume", topic, "--command-config", settings]).splitlines()]


def _row(record: dict[str, Any]) -> dict[str, int]:
    assert isinstance(record["value"], dict), f"a record cannot be decoded: {record}"
    after: dict[str, Any] = record["value"]["after"]
    return after if "id" in after else next(iter(after.values()))
