"""Ordinary data and ordinary pauses stop no stored query."""
import json
import pathlib
from collections.abc import Callable

from ..expect import contains
from ..waiting import until
from .site import single_node, start_services

JSON = "VALUE_FORMAT='JSON', PARTITIONS=3"
LARGE = 2_000_000_000
SHORT_WEEK = {"transactional.id.expiration.ms": "3000", "transaction.remove.expired.transaction.cleanup.interval.ms": "200"}


class OrdinaryStory:
    """One node, on which transactional ids expire within seconds, and one worker."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.node, self.site = single_node(folder, SHORT_WEEK)

    def sums(self) -> None:
        self.node.start_new("ottla")
        start_services(self.site)
        sums = "WITH (VALUE_FORMAT='AVRO') AS SELECT shop, SUM(n) AS n, SUM(price) AS price FROM sales GROUP BY shop"
        sale = f"INSERT INTO sales VALUES ('a', {LARGE}, 90)"
        self.site.sql(f"""CREATE STREAM sales (shop STRING, n INT, price DECIMAL(2, 0)) WITH ({JSON}); {sale};
            CREATE TABLE wide {sums}; SET 'sum.type'='argument'; CREATE TABLE narrow {sums}; CREATE TABLE reader AS SELECT * FROM narrow""")
        self.site.until_rows("SELECT n FROM reader", [(LARGE,)])
        self.site.sql(f"INSERT INTO sales (n) VALUES (1); {sale}")
        self.site.until_state("FAILED", "NARROW")
        contains(self.site.queries()["NARROW"]["NOTE"], "SET 'sum.type'='wide'")
        self.site.sql(f"SET 'sum.type'='wide'; CREATE OR REPLACE TABLE narrow {sums}")
        for result in "wide", "narrow":
            self.site.until_rows(f"SELECT n, price FROM {result}", [(2 * LARGE, 180)])
        self.site.until_state("FAILED", "READER")
        contains(self.site.queries()["READER"]["NOTE"], "NARROW has wider columns than the query reads")
        self.site.sql("DROP TABLE reader DELETE TOPIC; CREATE TABLE reader AS SELECT * FROM narrow")
        self.site.until_rows("SELECT n, price FROM reader", [(2 * LARGE, 180)])

    def quiet_week(self) -> None:
        until("all transactional ids have expired", lambda: "connect-" not in self.site.tool("transactions", "list"))
        self.site.sql("CREATE STREAM copied AS SELECT * FROM sales; INSERT INTO sales VALUES ('a', 1, 1)")
        self.site.until_rows("SELECT price FROM wide", [(181,)])

    def rekeyed_table(self) -> None:
        """All payments are in one partition, as no partitioner would place them."""
        self.site.sql(f"""CREATE TABLE cards (id STRING PRIMARY KEY, card STRING) WITH ({JSON});
            CREATE TABLE holders AS SELECT * FROM cards WHERE card <> '';
            CREATE STREAM changes (id STRING KEY, card STRING) WITH (KAFKA_TOPIC='HOLDERS', {JSON});
            CREATE STREAM rekeyed AS SELECT card, id FROM changes PARTITION BY card;
            CREATE TABLE by_card (card STRING PRIMARY KEY, id STRING) WITH (KAFKA_TOPIC='REKEYED', {JSON});
            CREATE STREAM pay (card STRING KEY, n INT) WITH ({JSON});
            CREATE STREAM named AS SELECT p.card, id FROM pay p JOIN by_card b ON p.card = b.card;
            INSERT INTO cards VALUES {", ".join(f"('p{n}', 'c{n}')" for n in range(6))}""")
        self.site.until_rows("SELECT COUNT(*) FROM by_card", [(6,)])
        self.site.produce("PAY", [{"key": f"c{n}", "value": "{}", "partition": 0} for n in range(6)])
        self.site.until_rows("SELECT id FROM named", [(f"p{n}",) for n in range(6)])

    def warnings(self) -> None:
        self.site.create_topic("EVENTS")
        self.site.produce("EVENTS", [{"key": "1", "value": json.dumps({"before": None, "after": {"name": "Ada"}, "op": "c"})}])
        contains(self.site.try_sql("CREATE TABLE events (id STRING PRIMARY KEY, name STRING) WITH (VALUE_FORMAT='JSON')").stderr, "after->NAME")
        contains(self.site.try_sql("CREATE TABLE seen AS SELECT id, NOW() AS moment FROM events").stderr, "only when it processes a row")


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    story = OrdinaryStory(folder)
    return {"a sum outgrows its argument, and a narrow one is widened in place": story.sums,
            "a statement and a query go on after their transactional ids have expired": story.quiet_week,
            "a stream with any partitioner joins a table that a stream has given another key": story.rekeyed_table,
            "CREATE warns of columns that change events lack, and of the clock in a table": story.warnings}
