"""A read of a view by its keys gives the rows of a scan, and fetches only a small part of the topic."""
import json
import pathlib
import urllib.request
from collections.abc import Callable
from typing import Any

from ..expect import contains, equal
from ..servers import free_ports
from ..waiting import until
from .site import ordered, single_node, start_services
from .views import fetch

KEYS = 20_000
FORMATS = ("JSON", "AVRO", "PROTOBUF", "JSON_SR", "CONNECT_JSON")
SELECT = "SELECT id, SUM(n) AS n FROM clicks GROUP BY id HAVING SUM(n) > 0"
WANTED = "'7-user', '8-user', '9-user', 'none'"


class ReadStory:
    """One node with its REST proxy, and one worker. Each format has a view, of which the first two have two partitions."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.proxy = f"http://127.0.0.1:{free_ports(1)[0]}"
        self.node, self.site = single_node(folder, {"ottla.rest.listeners": self.proxy})
        [self.worker] = self.site.workers
        self.node.add_settings({"ottla.rest.ottla.connect.url": f"http://{self.worker.id}"})

    def by_key(self) -> None:
        self.node.start_new("ottla")
        start_services(self.site)
        self.site.create_topic("clicks")
        self._click({f"{number}-user": 1 for number in range(KEYS)})
        for at, name in enumerate(FORMATS):
            self.site.sql(f"CREATE MATERIALIZED VIEW v_{name} WITH (FORMAT='{name}', PARTITIONS={1 + (at < 2)}) AS {SELECT}")
        self._click({"7-user": 4, "8-user": -1})
        for name in FORMATS:
            self.site.until_rows(f"SELECT * FROM v_{name} WHERE id IN ({WANTED})", [("7-user", 5), ("9-user", 1)])
            self._until_cheap(f"v_{name}", "'9-user'")
        self._compare_with_scans()

    def by_numeric_key(self) -> None:
        self.site.sql("""SET 'sql.dialect'='postgresql'; CREATE MATERIALIZED VIEW v_numeric WITH (FORMAT='AVRO', PARTITIONS=2) AS
            SELECT split_part(id, '-', 1)::numeric / 2 AS id, count(*) AS n FROM clicks GROUP BY 1""")
        for key, rows in {"3.5": [(2,)], "3.50": [(2,)], "10": [(1,)], "10.0": [(1,)], "3.25": []}.items():
            self.site.until_rows(f"SELECT n FROM v_numeric WHERE id = {key}", rows)
        for key in "10", "10.0", "3.50":
            self._until_cheap("v_numeric", key)
            equal(self._post(f"SELECT n FROM v_numeric WHERE id = {key}"), [(1 + (key == "3.50"),)])
        equal(self._post("SELECT COUNT(*) FROM v_numeric WHERE id IN (1, 2, 2.5, 3.0, 4, 5, 6, 7.50, 7.25)"), [(8,)])

    def whole(self) -> None:
        rows = self._post("SELECT * FROM v_json")
        equal(ordered(rows), ordered((f"{number}-user", 5 if number == 7 else 1) for number in range(KEYS) if number != 8))
        equal(len(self._post("SELECT * FROM v_avro LIMIT 10")), 10)
        # The rows would take 6 MB, and the digests of their keys 500 KB.
        equal(self.site.rows("SET 'select.memory.max.bytes'='400000'; SELECT COUNT(*), SUM(n) FROM v_protobuf"), [(KEYS - 1, KEYS + 3)])
        contains(self.site.tool("configs", "--describe", "--topic", "V_JSON"), "segment.ms=60000")

    def changed_catalog(self) -> None:
        self.site.sql("DROP VIEW v_json_sr DELETE TOPIC; CREATE MATERIALIZED VIEW v_json_sr AS SELECT COUNT(*) AS clicks FROM clicks")
        equal(self._post("SELECT clicks FROM v_json_sr"), [(KEYS + 2,)])
        self.site.sql(f"DROP VIEW v_json_sr DELETE TOPIC; CREATE MATERIALIZED VIEW v_json_sr AS {SELECT}")

    def without_worker(self) -> None:
        self.worker.stop()
        self._compare_with_scans()

    def _compare_with_scans(self) -> None:
        for name in FORMATS:
            for condition in f"id IN ({WANTED})", f"id = ANY (ARRAY[{WANTED}])", "id LIKE '7-user' OR id LIKE '8-user' OR id LIKE '9-user'":
                equal(ordered(self._post(f"SELECT * FROM v_{name} WHERE {condition}")), [("7-user", 5), ("9-user", 1)])

    def _until_cheap(self, view: str, key: str) -> None:
        """The first key has not changed, so only the index can find it without reading its whole partition."""
        def written_by(select: str) -> int:
            before = self._written_bytes()
            assert self._post(select)
            return self._written_bytes() - before

        whole = written_by(f"SELECT COUNT(*) FROM {view}")
        until(f"a read of {view} by key fetches a third of its topic at most",
              lambda: 3 * written_by(f"SELECT n FROM {view} WHERE id = {key}") < whole, within_s=60)

    def _written_bytes(self) -> int:
        """Returns what the node has written to sockets and files."""
        return int(pathlib.Path(f"/proc/{self.node.running().pid}/io").read_text().split("wchar:")[1].split()[0])

    def _post(self, select: str) -> list[tuple[Any, ...]]:
        request = urllib.request.Request(f"{self.proxy}/sql", json.dumps({"query": select}).encode(), {"Content-Type": "application/json"})
        lines = [json.loads(line) for line in fetch(request).splitlines()]
        assert "end" in lines[-1], lines[-1]
        return [tuple(line["row"].values()) for line in lines if "row" in line]

    def _click(self, clicks: dict[str, int]) -> None:
        self.site.produce("clicks", ({"value": json.dumps({"id": key, "n": n})} for key, n in clicks.items()))


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    story = ReadStory(folder)
    return {"each format is read by a list of keys, through the index": story.by_key,
            "a numeric key is read through the index, in each spelling": story.by_numeric_key,
            "a whole read needs no memory for its rows": story.whole,
            "the proxy sees a replaced view at once": story.changed_catalog,
            "reads go on without a worker": story.without_worker}
