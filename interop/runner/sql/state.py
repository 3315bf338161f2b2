"""A stored query keeps its state on the worker's disk, and a read by key gives the rows of a scan."""
import base64
import pathlib
import re
import time
from collections.abc import Callable

from ..expect import equal
from ..waiting import until
from .site import single_node, start_services

KEYS = 3000
# Each result has a row or a deletion for each key, which is more than a read scans without the index.
STATEMENTS = """
CREATE STREAM clicks (id STRING KEY, n BIGINT) WITH (KAFKA_TOPIC='clicks', VALUE_FORMAT='JSON', PARTITIONS=3);
CREATE TABLE sums AS SELECT id, SUM(n) AS total FROM clicks GROUP BY id HAVING SUM(n) > 0;
CREATE TABLE minutes AS SELECT id, SUM(n) AS total FROM clicks WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 1 HOUR) GROUP BY id;
CREATE TABLE pairs WITH (KEY_FORMAT='JSON') AS SELECT id, n, COUNT(*) AS total FROM clicks GROUP BY id, n
"""


class StateStory:
    """One node and one worker."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.node, self.site = single_node(folder)
        [self.worker] = self.site.workers
        self.start_ms = int(time.time() - 600) * 1000

    def reads_by_key(self) -> None:
        self.node.start_new("ottla")
        start_services(self.site)
        self.site.sql(STATEMENTS)
        self._click(0, {f"k{number}": 1 for number in range(KEYS)})
        for result, key in ("SUMS", b"k1"), ("MINUTES", b"k1"), ("PAIRS", b'{"ID":"k1","N":1}'):
            self._until_indexed(result, key)
        self._click(1, {"k1": 5, "k2": -1})
        self.site.until_rows("SELECT total FROM sums WHERE id = 'k1'", [(6,)])
        self.site.until_rows("SELECT total FROM sums WHERE id = 'k2'", [])
        self.site.until_rows("SELECT total FROM minutes WHERE id = 'k1'", [(1,), (5,)])
        self.site.until_rows("SELECT total FROM pairs WHERE id = 'k2' AND n = -1", [(1,)])
        self.site.until_rows("SELECT total FROM pairs WHERE id = 'k1'", [(1,), (1,)])
        self.site.until_rows("SELECT total FROM minutes WHERE id = 'k2'", [(1,), (-1,)])
        self._compare_with_scans()

    def stopped_worker(self) -> None:
        self.worker.stop()
        self._compare_with_scans()

    def restart(self) -> None:
        self.worker.start()
        self._click(2, {"k1": 4})
        self.site.until_rows("SELECT total FROM sums WHERE id = 'k1'", [(10,)])
        equal(sum(map(int, re.findall(r"restored from the changelog topics.*records=(\d+)", self.worker.log.read_text()))), 0)

    def kill(self) -> None:
        self.worker.kill()
        self.worker.start()
        self._click(3, {"k1": 1})
        self.site.until_rows("SELECT total FROM sums WHERE id = 'k1'", [(11,)])

    def drop(self) -> None:
        equal(len(self._directories()), 3)
        self.site.sql("DROP TABLE sums; DROP TABLE minutes; DROP TABLE pairs")
        until("the state of dropped queries is deleted", lambda: not self._directories(), self._directories)

    def _directories(self) -> list[pathlib.Path]:
        return [path for path in self.folder.glob("ottla-sql-*/*/*/*") if path.is_dir()]

    def _until_indexed(self, result: str, key: bytes) -> None:
        route = f"/connectors/{self.site.queries()[result]['QUERY']}/tasks/0/locations?key={base64.urlsafe_b64encode(key).decode().rstrip('=')}"

        def is_indexed() -> bool:
            response = self.worker.call("GET", route)
            return response.status == 200 and sum(len(partition["offsets"]) for partition in response.body) == 1

        until(f"the index of {result} has a key", is_indexed, lambda: self.worker.call("GET", route), within_s=90)

    def _compare_with_scans(self) -> None:
        """A condition with LIKE is no read by key."""
        for key in "k1", "k2", "k10", "none":
            for select in "SELECT *, ROWOFFSET FROM sums WHERE", "SELECT *, ROWTIME FROM minutes WHERE", "SELECT * FROM pairs WHERE n = 1 AND":
                equal(self.site.rows(f"{select} id = '{key}'"), self.site.rows(f"{select} id LIKE '{key}'"))

    def _click(self, minute: int, clicks: dict[str, int]) -> None:
        rows = ",".join(f"({self.start_ms + minute * 60_000},'{key}',{n})" for key, n in clicks.items())
        self.site.sql(f"INSERT INTO clicks (ROWTIME, id, n) VALUES {rows}")


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    story = StateStory(folder)
    return {"a read by key gives the rows of a scan": story.reads_by_key,
            "it does so without a worker, too": story.stopped_worker,
            "a restart restores nothing": story.restart,
            "a sum goes on after a kill": story.kill,
            "a dropped query leaves no directory": story.drop}
