"""A materialized view on a worker equals its `SELECT` after each event, or stops and names the remedy."""
import json
import pathlib
import re
import urllib.request
from collections.abc import Callable

from ..expect import contains, equal
from ..servers import free_ports
from ..waiting import PATIENCE_S, until
from .site import single_node, start_services

TOTALS = "SELECT shop, SUM(cents) AS cents FROM sales GROUP BY shop"


def fetch(request: urllib.request.Request | str) -> str:
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
        return str(response.read().decode())


class ViewStory:
    """One node and one worker. The topic `sales` has no declaration."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.console, self.proxy = (f"http://127.0.0.1:{port}" for port in free_ports(2))
        self.node, self.site = single_node(folder, {"ottla.console.listeners": self.console, "ottla.rest.listeners": self.proxy,
                                                    "ottla.console.mask": "BEST:value.shop,BEST:key", "log.cleaner.backoff.ms": "100"})
        self.node.add_settings({"ottla.console.connect.url": f"http://{self.site.workers[0].id}"})

    def _sell(self, shop: str, cents: object, partition: int = 0) -> None:
        self.site.produce("sales", [{"value": json.dumps({"shop": shop, "cents": cents}), "partition": partition}])

    def _until_said(self, select: str, exit_code: int, text: str) -> None:
        """A `SELECT` waits only a second for Connect to tell a view's state."""
        def is_said() -> bool:
            done = self.site.try_sql(select)
            return done.returncode == exit_code and text in done.stderr

        until(f"{select} says {text}", is_said, lambda: self.site.try_sql(select))

    def _until_totals(self, **totals: int) -> None:
        self.site.until_rows("SELECT shop, cents FROM totals", totals.items())

    def _records(self, topic: str) -> list[str]:
        return self.site.tool("consume", topic, "--format", "raw").splitlines()

    def create(self) -> None:
        site = self.site
        self.node.start_new("ottla")
        start_services(site)
        site.create_topic("sales")
        self._sell("a", 5)
        self._sell("b", 7)
        site.sql(f"CREATE MATERIALIZED VIEW totals AS {TOTALS}; CREATE MATERIALIZED VIEW best AS SELECT * FROM totals ORDER BY cents DESC LIMIT 1")
        equal(site.rows("SELECT * FROM best"), [("b", 7)])
        self._sell("a", 5)
        site.until_rows("SELECT * FROM best", [("a", 10)])
        equal(site.rows("SELECT cents FROM totals WHERE shop = 'b'"), [(7,)])
        for name in ("Sales", "`SALES`"):
            contains(site.refused(f"CREATE MATERIALIZED VIEW {name} AS SELECT * FROM totals"), "would hide the topic sales")
        contains(site.refused(f"CREATE MATERIALIZED VIEW following AS {TOTALS} EMIT CHANGES"), "leave out EMIT")

    def over_http(self) -> None:
        body = json.dumps({"query": "SELECT cents FROM totals WHERE shop = $1", "parameters": ["a"]}).encode()
        lines = map(json.loads, fetch(urllib.request.Request(f"{self.proxy}/sql", body, {"Content-Type": "application/json"})).splitlines())
        equal([line["row"] for line in lines if "row" in line], [{"cents": 10}])
        equal(self._records("totals"), self._records("TOTALS"))
        queries = self.site.queries()
        shown, masked = (re.findall(r"<td[^>]*>(.*?)</td>", fetch(f"{self.console}/~sql/queries/{queries[view]['QUERY']}")) for view in ("TOTALS", "BEST"))
        equal(sorted(shown), ["10", "7", "a", "b"])
        assert len(masked) == 2 and "10" in masked and "a" not in masked, masked

    def kill(self) -> None:
        self.site.workers[0].kill()
        self._sell("b", 1)
        self.node.kill()
        self.node.start("ottla")
        start_services(self.site)
        self._until_totals(a=10, b=8)

    def added_partition(self) -> None:
        self.site.tool("topics", "--alter", "--topic", "sales", "--partitions", "2")
        self._sell("c", 3, partition=1)
        self._until_totals(a=10, b=8, c=3)

    def failed_row(self) -> None:
        site = self.site
        site.sql("CREATE MATERIALIZED VIEW shares AS SELECT shop, 30 / (cents - 3) AS share FROM totals")
        contains(site.try_sql("SELECT * FROM shares").stderr, "leaves out rows")
        until("health reports the row", lambda: "The query SHARES leaves out rows" in site.attempt("health").stdout)
        self._sell("c", 1)
        site.until_rows("SELECT * FROM shares", [("a", 4), ("b", 6), ("c", 30)])
        equal(site.try_sql("SELECT * FROM shares").stderr, "")
        site.sql("DROP VIEW shares DELETE TOPIC")
        equal([topic for topic in site.topics() if "shares" in topic.lower()], [])

    def paused(self) -> None:
        site = self.site
        site.tool("connectors", "--connect", f"http://{site.workers[0].id}", "pause", "totals")
        site.until_state("PAUSED", "TOTALS")
        for select in "SELECT cents FROM totals WHERE shop = 'a'", "SELECT * FROM best":
            self._until_said(select, 0, "The view TOTALS is paused. Its rows are")
            self._until_said(f"SET 'select.stale.rows'='fail'; {select}", 1, "the view TOTALS is paused")
        site.sql("RESUME totals")
        site.until_state("RUNNING", "TOTALS")
        equal(site.rows("SET 'select.stale.rows'='fail'; SELECT * FROM best"), [("a", 10)])

    def large_row(self) -> None:
        site = self.site
        site.create_topic("notes")
        site.create_topic("LONG_NOTES", 1, "cleanup.policy=compact", "max.message.bytes=2000")
        site.produce("notes", [{"key": key, "value": json.dumps({"k": key, "text": "x" * size})} for key, size in (("a", 1), ("b", 3000))])
        site.sql("CREATE MATERIALIZED VIEW long_notes AS SELECT k, text FROM notes AS OF NOW")
        equal(site.rows("SELECT k FROM long_notes"), [("a",)])
        contains(site.try_sql("SELECT k FROM long_notes").stderr, "raise max.message.bytes")
        site.produce("notes", [{"key": "b", "value": json.dumps({"k": "b", "text": "x"})}])
        site.until_rows("SELECT k FROM long_notes", [("a",), ("b",)])
        equal(site.try_sql("SELECT k FROM long_notes; DROP VIEW long_notes DELETE TOPIC").stderr.count("leaves out"), 0)

    def long_pause(self) -> None:
        """The pause outlasts the tombstone of a table, and the offsets of the view's group."""
        site = self.site
        site.create_topic("stock", 1, "cleanup.policy=compact", "delete.retention.ms=0", "segment.ms=1", "min.cleanable.dirty.ratio=0")
        site.produce("stock", [{"key": item, "value": json.dumps({"pieces": pieces})} for item, pieces in (("nut", 1), ("bolt", 20))])
        site.sql("CREATE MATERIALIZED VIEW pieces AS SELECT SUM(pieces) AS pieces FROM stock AS OF NOW")
        site.tool("consumer-groups", "--delete", "--group", f"connect-{site.pause('PIECES')}")
        site.produce("stock", [{"key": "nut", "value": None}])

        def is_forgotten() -> bool:
            site.produce("stock", [{"key": "screw", "value": json.dumps({"pieces": 300})}])
            return "nut" not in site.tool("consume", "stock")

        until("compaction removes the tombstone", is_forgotten)
        equal(site.rows("SELECT * FROM pieces"), [(21,)])
        site.sql("RESUME pieces")
        site.until_rows("SELECT * FROM pieces", [(320,)])

    def slow_batch(self) -> None:
        """Each record meets hundreds of rows, so one batch takes several commits. The kill comes after the first of them."""
        site = self.site
        site.create_topic("numbers")
        site.produce("numbers", [{"value": json.dumps({"n": 0})}])
        site.sql("CREATE MATERIALIZED VIEW pairs AS SELECT COUNT(*) AS pairs FROM numbers a JOIN numbers b ON a.n < b.n")
        site.produce("numbers", [{"value": json.dumps({"n": n})} for n in range(1, 600)], {"linger.ms": 1000})
        until("the first commit", lambda: site.rows("SELECT * FROM pairs") != [(0,)])
        site.workers[0].kill()
        start_services(site)
        site.until_rows("SELECT * FROM pairs", [(600 * 599 // 2,)])

    def refresh(self) -> None:
        self.site.sql("CREATE STREAM sales (shop STRING) WITH (KAFKA_TOPIC='other', VALUE_FORMAT='JSON', PARTITIONS=1)")
        contains(self.site.refused("REFRESH MATERIALIZED VIEW totals"), "now means the topic other")
        self.site.sql("DROP STREAM sales; CREATE MATERIALIZED VIEW counted AS SELECT COUNT(*) AS n FROM Numbers")
        self.site.create_topic("Numbers")
        contains(self.site.refused("REFRESH MATERIALIZED VIEW counted"), "now means the topic Numbers")
        before = self._records("TOTALS")
        self.site.sql("REFRESH MATERIALIZED VIEW totals")
        equal(self._records("TOTALS"), before)
        self.site.sql(f"CREATE OR REPLACE MATERIALIZED VIEW totals AS {TOTALS} HAVING SUM(cents) > 4")
        equal(self.site.rows("SELECT * FROM totals"), [("a", 10), ("b", 8)])

    def changed_result(self) -> None:
        self.site.workers[0].stop()
        self.site.produce("TOTALS", [{"key": json.dumps({"shop": shop}, separators=(",", ":")), "value": json.dumps({"shop": shop, "cents": 1})}
                                     for shop in "az"])
        start_services(self.site)
        self._until_totals(a=10, b=8)

    def lost_state(self) -> None:
        site = self.site
        changelog = f"connect-{site.queries()['TOTALS']['QUERY']}-view-changelog"
        site.workers[0].stop()
        site.tool("topics", "--delete", "--topic", changelog)
        self._sell("c", 2)
        start_services(site)
        self._until_totals(a=10, b=8, c=6)

    def retention(self) -> None:
        site = self.site
        site.delete_records("sales")
        self._sell("a", 1)
        self._until_totals(a=11, b=8, c=6)
        contains(site.refused("REFRESH MATERIALIZED VIEW totals"), "ACCEPT_LOSS")
        site.workers[0].stop()
        self._sell("a", 100)
        site.delete_records("sales")
        self._sell("d", 9)
        start_services(site)
        until("the view stops", lambda: "ACCEPT_LOSS" in (site.queries()["TOTALS"]["NOTE"] or ""), site.queries)
        site.sql("REFRESH MATERIALIZED VIEW totals WITH (ACCEPT_LOSS=true)")
        self._until_totals(d=9)
        site.until_rows("SELECT * FROM best", [("d", 9)])

    def unreadable_record(self) -> None:
        site = self.site
        self._sell("d", "many")
        self._sell("d", 1)
        site.until_state("FAILED", "TOTALS")
        site.sql(f"SET 'errors.deadletterqueue.topic.name'='dead'; CREATE OR REPLACE MATERIALIZED VIEW totals AS {TOTALS} HAVING SUM(cents) > 4")
        self._until_totals(d=10)
        equal([json.loads(letter) for letter in self._records("dead")], [{"shop": "d", "cents": "many"}])


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    story = ViewStory(folder)
    return {"a view over a view has its rows when CREATE returns, and follows": story.create,
            "POST /sql reads a view by its key, and the console shows its rows with their masks": story.over_http,
            "a view goes on after a kill of its worker and its node": story.kill,
            "a view reads an added partition": story.added_partition,
            "a row whose expression fails is reported until it is corrected": story.failed_row,
            "each read warns of a paused view in its chain, or fails by a setting": story.paused,
            "a row that is too large for a record is reported until it shrinks": story.large_row,
            "a view finds a deletion that compaction has removed during its pause": story.long_pause,
            "a view goes on exactly from the middle of a slow batch": story.slow_batch,
            "REFRESH writes no unchanged row, and OR REPLACE writes the differences": story.refresh,
            "a view mends a result that somebody has changed": story.changed_result,
            "a view without its changelog is computed again": story.lost_state,
            "retention removes no row, and a view stops if it has overtaken it": story.retention,
            "an unreadable record stops a view until it may become a dead letter": story.unreadable_record}
