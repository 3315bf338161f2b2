"""The company: a database, the cluster `east`, its standby `west`, a store and the applications, on a network of their own."""
import contextlib
import dataclasses
import json
import pathlib
import time
from collections.abc import Iterator

from ... import cache, processes
from ...network import HOST, Distance, Network
from ...programs import ottla_binary
from ...tier.stores import Minio
from ...waiting import until
from .. import journal
from . import settings
from .applications import QUEUE, Applications
from .machine import Machine
from .region import USER, Region
from .shop import CUSTOMERS, ORDERS, ORDERS_OF_INVOICE, SUMS, TABLES, Shop

MACHINES = range(1, 6)
# These findings name a loss for a day. The operator accepts them after a loss that a command has named.
FINDINGS_OF_LOSSES = {"backup-differs", "records-removed", "table-differs"}


@dataclasses.dataclass
class Span:
    """A stretch of wall time."""

    what: str
    begin: float
    end: float = float("inf")


class Bucket(Minio):
    host = HOST


class Company:
    def __init__(self, folder: pathlib.Path, network: Network, machines: list[Machine], shop: Shop) -> None:
        self.folder = folder
        self.network = network
        self.machines = machines
        self.shop = shop
        self.store = Bucket(folder / "store")
        self.east = Region(folder / "east", machines[:3], settings.of_region("east", self.store) | settings.of_tier(self.store))
        self.spare = machines[3]
        self.west = Region(folder / "west", machines[4:], settings.of_region("west", self.store) | settings.AUDIT)
        self.active = self.east
        self.applications = Applications(folder)
        # The last one is written.
        self.orders_tables = ["shop_public_orders"]
        self.outages: list[Span] = []
        # The product has named the orders of these times as possibly lost or repeated.
        self.losses: list[Span] = []
        # The times at which a queue went on from a copy of its start offsets, which repeats accepted records.
        self.queue_copies: list[float] = []

    def open(self, binary: str) -> None:
        """Starts everything. An earlier release runs without the backup and the audit."""
        if binary == ottla_binary():
            self.east.settings |= self.new_settings()
        self.east.create(binary)
        self.west.create(ottla_binary())
        self.east.create_topic(ORDERS, settings.PARTITIONS, *settings.ORDERS_TOPIC)
        self.east.create_topic(CUSTOMERS, settings.PARTITIONS, *settings.CUSTOMERS_TOPIC)
        self.east.create_topic(SUMS, settings.PARTITIONS, "cleanup.policy=compact")
        self.east.insist("acls", "--add", "--allow-principal", f"User:{USER}", "--operation", "All", "--resource-pattern-type", "prefixed",
                         "--topic", "shop.", "--group", "shop.", "--transactional-id", "shop.")
        self.east.insist("configs", "--alter", "--group", QUEUE, "--add-config", "share.auto.offset.reset=earliest,share.isolation.level=read_committed")
        self.shop.sql(TABLES)
        self.move_to(self.east)
        for name, config in self.shop.connectors().items():
            self.east.connect("PUT", f"/connectors/{name}/config", config)
        until("the connector reads the database's log", lambda: self.shop.sql("SELECT 1 FROM pg_stat_replication WHERE state = 'streaming'"))
        self.create_mirror(self.east, self.west)
        self.west.insist("cluster-mirrors", "--mirror", "east", "--start", "--topics", ".*")

    def new_settings(self) -> dict[str, str]:
        return settings.of_backup(self.store) | settings.AUDIT

    def mirror_file(self, source: Region, target: Region) -> str:
        return source.write_client_file(self.folder / f"{source.name}.properties", source.registry_settings() | target.registry_settings("target."))

    def create_mirror(self, source: Region, target: Region) -> None:
        if source.address not in target.insist("cluster-mirrors", "--list"):
            target.insist("cluster-mirrors", "--mirror", source.name, "--create", "--mirror-config", self.mirror_file(source, target))

    def stop_clients(self) -> None:
        for machine in self.active.machines:
            machine.stop("worker")
        self.applications.stop()

    def move_to(self, region: Region) -> None:
        """Starts the workers and the applications there."""
        if region is not self.active:
            self.queue_copies.append(time.time())
        self.active = region
        for machine in region.machines:
            machine.start("worker")
        self.applications.start(region)

    @contextlib.contextmanager
    def outage(self, what: str) -> Iterator[None]:
        """Marks a time in which `ottla health` must not stay green."""
        journal.announce(what)
        span = Span(what, time.time())
        self.outages.append(span)
        yield
        span.end = time.time()
        journal.note(f"over: {what}")

    def findings(self) -> list[str]:
        """Returns what `ottla health` finds in both clusters, apart from accepted losses."""
        accepted = FINDINGS_OF_LOSSES if self.losses else set()
        return [f"{region.name}: {finding['name']}: {finding['summary']} {finding['consequence']}"
                for region in (self.east, self.west) for finding in region.findings() if finding["name"] not in accepted]

    def wait_until_orders_flow(self) -> None:
        """Waits until the next order has reached the sink, the queue's workers and the sums."""
        self.wait_until_reached(self.shop.last_id("orders") + 1)

    def wait_until_reached(self, order: int) -> None:
        def behind() -> list[str]:
            for machine in self.machines:
                machine.check_running()
            self.applications.supervise(self.active)
            sums = self.active.attempt("consume", SUMS, "--last", "20").stdout.splitlines()
            reached = {"sink": self.shop.last_id("shipped"), "queue": max(self.applications.orders("done"), default=0),
                       "job": max((int(json.loads(line)["key"]) for line in sums), default=0) * ORDERS_OF_INVOICE}
            return [f"the {name} is at {last}" for name, last in reached.items() if last < order]

        until(f"order {order} arrives", lambda: not behind(), lambda: behind() + self.findings(), pause_s=2)

    def wait_until_well(self) -> None:
        self.wait_until_orders_flow()
        until("ottla health is green", lambda: not self.findings(), self.findings, pause_s=3)
        journal.announce("all is well")


@contextlib.contextmanager
def running(folder: pathlib.Path, binary: str | None = None, distance: Distance | None = None) -> Iterator[Company]:
    """Runs a company during the block. The nodes of `east` begin with `binary`."""
    cache.debian_program("ip", "iproute2")
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(contextlib.closing(Network(MACHINES, distance)))
        machines = [stack.enter_context(contextlib.closing(Machine(folder, network, number))) for number in MACHINES]
        shop = stack.enter_context(Shop(folder))
        stack.enter_context(processes.scope())
        company = Company(folder, network, machines, shop)
        company.open(binary or ottla_binary())
        yield company
