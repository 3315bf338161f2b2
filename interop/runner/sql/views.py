"""A materialized view on a worker equals its `SELECT` after each event, or stops and names the remedy."""
import json
import pathlib
from collections.abc import Callable

from ..expect import contains, equal
from ..waiting import until
from .site import single_node, start_services

TOTALS = "SELECT shop, SUM(cents) AS cents FROM sales GROUP BY shop"


class ViewStory:
    """One node and one worker. The topic `sales` has no declaration."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.node, self.site = single_node(folder)

    def _sell(self, shop: str, cents: object, partition: int = 0) -> None:
        self.site.produce("sales", [{"value": json.dumps({"shop": shop, "cents": cents}), "partition": partition}])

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
        contains(site.refused("CREATE MATERIALIZED VIEW Sales AS SELECT * FROM totals"), "would hide the topic sales")
        contains(site.refused(f"CREATE MATERIALIZED VIEW following AS {TOTALS} EMIT CHANGES"), "leave out EMIT")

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
        self._sell("c", 1)
        site.until_rows("SELECT * FROM shares", [("a", 4), ("b", 6), ("c", 30)])
        equal(site.try_sql("SELECT * FROM shares").stderr, "")
        site.sql("DROP VIEW shares DELETE TOPIC")
        equal([topic for topic in site.topics() if "shares" in topic.lower()], [])

    def refresh(self) -> None:
        self.site.sql("CREATE STREAM sales (shop STRING) WITH (KAFKA_TOPIC='other', VALUE_FORMAT='JSON', PARTITIONS=1)")
        contains(self.site.refused("REFRESH MATERIALIZED VIEW totals"), "now means the topic other")
        self.site.sql("DROP STREAM sales")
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
            "a view goes on after a kill of its worker and its node": story.kill,
            "a view reads an added partition": story.added_partition,
            "a row whose expression fails is reported until it is corrected": story.failed_row,
            "REFRESH writes no unchanged row, and OR REPLACE writes the differences": story.refresh,
            "a view mends a result that somebody has changed": story.changed_result,
            "a view without its changelog is computed again": story.lost_state,
            "retention removes no row, and a view stops if it has overtaken it": story.retention,
            "an unreadable record stops a view until it may become a dead letter": story.unreadable_record}
