"""A REST catalog with PyIceberg's rules, whose tokens and keys expire and whose tables another program changes."""
import contextlib
import dataclasses
import http.server
import importlib
import json
import pathlib
import re
import shutil
import threading
import time
import urllib.parse
from collections.abc import Iterator
from typing import Any

from ..background import listening
from ..waiting import until
from .readers import Readers, ordered, values
from .site import LakeSite, running

LIFETIME_S = 8


@dataclasses.dataclass
class Catalog:
    """The state of the catalog and of its bucket. A token or a key is the time at which it expires."""
    warehouse: str
    url: str = ""
    tables: dict[str, Any] = dataclasses.field(default_factory=dict)
    objects: dict[str, bytes] = dataclasses.field(default_factory=dict)
    expired_uses: int = 0
    # None for a catalog that keeps no properties of namespaces.
    properties: dict[str, str] | None = None
    lock: threading.Lock = dataclasses.field(default_factory=threading.Lock)

    def respond(self, path: str, body: Any) -> tuple[int, Any]:
        """Serves a path behind the address and the prefix of the overrides."""
        iceberg = importlib.import_module("pyiceberg.table")
        match path.split("/"):
            case ["namespaces", _]:
                return 200, {"properties": self.properties}
            case ["namespaces", _, "properties"] if self.properties is not None:
                self.properties |= body["updates"]
                return 200, {}
            case ["namespaces", _, "tables"]:
                name = body["name"]
                self.tables[name] = iceberg.metadata.new_table_metadata(iceberg.Schema.model_validate(body["schema"]), iceberg.PartitionSpec(),
                                                                        iceberg.UNSORTED_SORT_ORDER, f"{self.warehouse}/{name}", body["properties"])
            case ["namespaces", _, "tables", name] if name in self.tables:
                if body:
                    request = iceberg.CommitTableRequest.model_validate(body | {"identifier": {"namespace": ["kafka"], "name": name}})
                    try:
                        for requirement in request.requirements:
                            requirement.validate(self.tables[name])
                    except importlib.import_module("pyiceberg.exceptions").CommitFailedException:
                        return 409, {}
                    self.tables[name] = iceberg.update_table_metadata(self.tables[name], request.updates, metadata_location="former")
            case _:
                return 404, {}
        return 200, {"metadata-location": self.warehouse, "metadata": json.loads(self.tables[name].model_dump_json()), "storage-credentials": self._keys()}

    def _keys(self) -> list[Any]:
        def keys(prefix: str, end_s: int) -> Any:
            return {"prefix": prefix, "config": {"s3.access-key-id": str(end_s), "s3.secret-access-key": "s", "s3.session-token-expires-at-ms": f"{end_s}000"}}

        return [keys("s3://", 0), keys(self.warehouse, int(time.time()) + LIFETIME_S)] if self.warehouse.startswith("s3:") else []


class _Handler(http.server.BaseHTTPRequestHandler):
    catalog: Catalog

    def _response(self, path: str, body: bytes) -> tuple[int, Any]:
        if path.endswith("/oauth/tokens"):
            return 200, {"access_token": str(int(time.time()) + LIFETIME_S), "expires_in": LIFETIME_S - 1}
        if int(re.findall(r"(?:Bearer |Credential=)(\d+)", self.headers["authorization"])[0]) < time.time():
            self.catalog.expired_uses += 1
            return 403, {}
        if path == "/v1/config":
            return 200, {"defaults": {"prefix": "wrong"}, "overrides": {"uri": f"{self.catalog.url}/moved", "prefix": "p"}}
        if path.startswith("/moved/v1/p/"):
            return self.catalog.respond(path.removeprefix("/moved/v1/p/"), json.loads(body or "null"))
        if self.command == "PUT":
            self.catalog.objects[path] = body
            return 200, b""
        return (206, self.catalog.objects[path]) if path in self.catalog.objects else (404, b"<Error><Code>NoSuchKey</Code></Error>")

    def do_GET(self) -> None:
        """Serves the catalog, its tokens, and whole objects."""
        with self.catalog.lock:
            status, body = self._response(urllib.parse.urlsplit(self.path).path, self.rfile.read(int(self.headers.get("content-length", 0))))
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response_only(status)
        for name, value in {"Content-Length": len(body), "Content-Range": f"bytes 0-{len(body) - 1}/{len(body)}", "ETag": '"1"'}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        """Does the same as for GET."""
        self.do_GET()

    def do_PUT(self) -> None:
        """Does the same as for GET."""
        self.do_GET()


@contextlib.contextmanager
def _running(folder: pathlib.Path, catalog: Catalog, login: dict[str, str] | None = None) -> Iterator[LakeSite]:
    # This installs PyIceberg.
    Readers()
    with listening(type("Handler", (_Handler,), {"catalog": catalog})) as address:
        catalog.url = f"http://{address}"
        settings = {"ottla.lake.catalog.uri": catalog.url, "ottla.lake.s3.endpoint.url": catalog.url, "ottla.lake.listeners": "", "ottla.lake.location": ""}
        with running(folder, settings=settings | (login or {"ottla.lake.catalog.credential": "id:secret"})) as site:
            yield site


def expiry(folder: pathlib.Path) -> None:
    """No request has an expired token or key."""
    catalog = Catalog("s3://bucket/lake")
    with _running(folder, catalog) as site:
        site.create("vended")
        for pause_s in 0, LIFETIME_S + 1:
            time.sleep(pause_s)
            site.send("vended", ['{"n": 1}'])
            site.wait("vended")
        assert (site.status("vended")["ROWS"], catalog.expired_uses) == ("2", 0), site.cluster.nodes[0].log_tail()


def unusable_token(folder: pathlib.Path) -> None:
    """A token that no header can hold stops the table, instead of being left out."""
    with _running(folder, Catalog(str(folder / "lake")), {"ottla.lake.catalog.token": r"a\u0001b"}) as site:
        site.create("locked")
        site.send("locked", ['{"n": 1}'])
        until("the table names the token", lambda: "has a control character" in site.report("locked"), lambda: site.report("locked"), pause_s=0.5)


def stale_copy(folder: pathlib.Path) -> None:
    """A node that goes back to a copy of its disk commits nothing until it takes the tables over."""
    catalog = Catalog(str(folder / "lake"), properties={})
    with _running(folder, catalog) as site:
        [node] = site.cluster.nodes
        site.create("guarded")

        def stop_after_a_row() -> None:
            site.send("guarded", ['{"n": 1}'])
            site.wait("guarded")
            node.stop()

        stop_after_a_row()
        shutil.copytree(node.data, folder / "copy")
        node.start("ottla")
        stop_after_a_row()
        before = catalog.tables["guarded"]
        shutil.rmtree(node.data)
        (folder / "copy").rename(node.data)
        node.start("ottla")
        until("the table stops", lambda: "ottla take-over" in site.report("guarded"), lambda: site.report("guarded"), pause_s=0.5)
        assert catalog.tables["guarded"] == before
        site.tool("take-over", "--execute")
        until("the table goes on", lambda: catalog.tables["guarded"] != before, node.log_tail)


def changes(folder: pathlib.Path) -> None:
    """Comments, names, a spec, a rollback and a branch of another program hold, and only own metadata files are deleted."""
    catalog = Catalog(str(folder / "lake"))
    with _running(folder, catalog) as site:
        client = site.readers.catalog(catalog.url, token=str(2**40))

        def table() -> Any:
            return client.load_table("kafka.shared")

        wanted: list[dict[str, Any]] = []

        def add(record: dict[str, Any], row: dict[str, Any]) -> None:
            site.send("shared", [json.dumps(record)])
            site.wait("shared")
            wanted.append(row)
            found = [values(row) for row in ordered(table().scan().to_arrow().to_pylist())]
            assert found == wanted, found

        site.create("shared")
        add({"a.b": 1, "price": 4}, {"a_b": 1, "price": 4})
        first = table().current_snapshot().snapshot_id
        assert table().properties["write.metadata.delete-after-commit.enabled"] == "true"
        table().update_schema().update_column("a_b", doc="A comment").rename_column("price", "cost").commit()
        table().update_spec().add_identity("_kafka_partition").commit()
        wanted[0] = {"a_b": 1, "cost": 4}
        add({"a.b": 2, "price": 4.5}, {"a_b": 2, "cost": 4.5})
        assert table().schema().find_field("a_b").doc == "A comment" and table().spec().fields, table().metadata
        table().manage_snapshots().rollback_to_snapshot(first).commit()
        add({"price": 1}, {"cost": 1})
        table().manage_snapshots().create_branch(table().current_snapshot().snapshot_id, "audit").commit()
        add({"a.b": 0.5}, {"a_b__double": 0.5})
        assert "a.b is in the columns" in site.report("shared"), site.report("shared")
        other, own = (folder / "lake" / "shared" / "metadata" / f"0000{number}-a.metadata.json" for number in (1, 2))
        for path, owner in (other, "other"), (own, str(table().metadata.table_uuid)):
            path.write_text(json.dumps({"table-uuid": owner, "last-updated-ms": 1, "format-version": 2}))
        site.alter("shared", "snapshot.retention.ms=1000")
        until("the forgotten version is deleted", lambda: not own.exists(), lambda: site.report("shared"), pause_s=0.25)
        assert other.exists()
