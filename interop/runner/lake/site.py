"""A cluster of Ottla with a lake, a registry and a catalog."""
import contextlib
import functools
import json
import pathlib
import urllib.request
from collections.abc import Iterable, Iterator
from typing import Any

from .. import processes
from ..nodes import Cluster
from ..servers import free_ports
from ..site import Site
from ..tier import stores
from ..waiting import until
from .readers import Readers, Row

SETTINGS = {"ottla.lake.commit.interval.ms": "200", "ottla.http.listener": "", "offsets.topic.num.partitions": "1",
            "transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0", "broker.session.timeout.ms": "3000"}


def s3_settings(store: stores.Store) -> dict[str, str]:
    """Returns the settings of a lake's server. Endpoint and keys are always set."""
    return {"ottla.lake.s3.endpoint.url": store.url, "ottla.lake.s3.access.key.id": stores.ACCESS_KEY,
            "ottla.lake.s3.secret.access.key": stores.SECRET_KEY}


class LakeSite(Site):
    """The first node has the registry and the catalog. A setting with an empty value is left out."""

    def __init__(self, folder: pathlib.Path, nodes: int, store: stores.Store | None, settings: dict[str, str]) -> None:
        self.folder = folder
        self.store = store
        (folder / "lake").mkdir(parents=True)
        self.location = f"s3://{stores.BUCKET}/{folder.name}" if store else str(folder / "lake")
        self.registry, self.catalog = (f"http://127.0.0.1:{port}" for port in free_ports(2))
        self.metrics = f"127.0.0.1:{free_ports(1)[0]}"
        own = {"ottla.lake.location": self.location, "ottla.lake.state.dir": str(folder), "ottla.lake.schema.registry.url": self.registry}
        self.cluster = Cluster(folder, ["ottla"] * nodes, SETTINGS | own | (s3_settings(store) if store else {}) | settings)
        super().__init__(self.cluster.address)
        first = {"schema.registry.listeners": self.registry, "ottla.lake.listeners": self.catalog, "ottla.http.listener": self.metrics}
        self.cluster.nodes[0].add_settings(first | settings)

    @functools.cached_property
    def readers(self) -> Readers:
        """The readers of this site's store."""
        return Readers(self.store)

    def create(self, topic: str, *settings: str, partitions: int = 1) -> None:
        """Creates a topic with a table. A setting that begins with a dot is one of the lake."""
        configs = ("ottla.lake" * setting.startswith(".") + setting for setting in (".enable=true", *settings))
        self.create_topic(topic, partitions, *configs)

    def alter(self, topic: str, setting: str) -> None:
        """Changes a setting of the lake."""
        self.tool("configs", "--alter", "--topic", topic, "--add-config", f"ottla.lake.{setting}")

    def send(self, topic: str, records: Iterable[str | bytes | tuple[Any, Any]], **options: Any) -> None:
        """Writes values, or pairs of key and value."""
        pairs = (record if isinstance(record, tuple) else (None, record) for record in records)
        self.produce(topic, ({"key": key, "value": value} | options for key, value in pairs))

    def register(self, subject: str, kind: str, schema: str) -> bytes:
        """Registers a schema, and returns the bytes that stand before its payloads."""
        body = json.dumps({"schemaType": kind, "schema": schema}).encode()
        request = urllib.request.Request(f"{self.registry}/subjects/{subject}/versions", body, {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=60) as response:
            return b"\0" + int(json.load(response)["id"]).to_bytes(4, "big")

    def report(self, topic: str) -> str:
        """Returns what `ottla tables` prints."""
        done = self.attempt("tables", "--topic", topic)
        return done.stdout + done.stderr

    def status(self, topic: str) -> dict[str, str]:
        """Returns the columns of `ottla tables`."""
        head, line, *_ = [*self.report(topic).splitlines(), "", ""]
        return dict(zip(head.split()[:6], line.split(), strict=False))

    def wait(self, topic: str) -> None:
        """Waits until the table has the whole topic."""
        until(f"the table of {topic} is complete", lambda: {"STATE": "running", "LAG": "0"}.items() <= self.status(topic).items(),
              lambda: self.report(topic) + self.cluster.nodes[0].log_tail(), pause_s=0.25)

    def path(self, table: str) -> str:
        """Returns the folder of a table."""
        return f"{self.location}/kafka/{table}"

    def rows(self, topic: str) -> list[Row]:
        """Returns the rows of the whole topic."""
        self.wait(topic)
        return self.readers.rows(self.path(topic.replace(".", "_")))


@contextlib.contextmanager
def running(folder: pathlib.Path, nodes: int = 1, store: stores.Store | None = None, settings: dict[str, str] | None = None) -> Iterator[LakeSite]:
    """Runs a site during the block."""
    site = LakeSite(folder, nodes, store, settings or {})
    with processes.scope():
        site.cluster.start()
        yield site
