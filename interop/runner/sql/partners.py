"""A row of a stream meets the row that a table had at its time, in a stored query and in a bare one, or the query says why not."""
import json
import pathlib
import time
from collections.abc import Callable, Iterable

from ..expect import contains, equal
from ..waiting import until
from .site import single_node, start_services

MINUTE_MS = 60_000
# More deletions than a task takes before it pauses their partition.
DELETIONS = 3000
OPTIONS = "VALUE_FORMAT='JSON', PARTITIONS=1"
RATED = "SELECT s.item AS item, s.n AS sold, r.n AS rate FROM trades s JOIN {} r ON s.item = r.item"
UNPAID = "LEFT JOIN paid p WITHIN 1 HOUR GRACE PERIOD 1 MINUTE ON o.id = p.id"


class PartnerStory:
    """One node and one worker. All times are minutes of a day that has passed."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.node, self.site = single_node(folder)
        self.start_ms = (int(time.time()) // 3600 - 24) * 60 * MINUTE_MS

    def deletions(self) -> None:
        """The records have the present as their timestamps, and the rows of the stream were loaded before those of the table."""
        self.node.start_new("ottla")
        start_services(self.site)
        self.site.sql(f"""CREATE STREAM sales (item STRING KEY, n INT, t BIGINT) WITH (KAFKA_TOPIC='sales', TIMESTAMP='t', {OPTIONS});
            CREATE TABLE costs (item STRING PRIMARY KEY, n INT, t BIGINT) WITH (KAFKA_TOPIC='costs', TIMESTAMP='t', {OPTIONS})""")
        self._load("sales", [("tea", 5), ("rum", 6), ("tea", None), ("tea", 15), ("rum", 16), ("tea", 25)])
        many = [(f"item-{number}", None) for number in range(DELETIONS)]
        self._load("costs", [("tea", 0), ("rum", 1), ("rum", None), *many, ("tea", 10), ("tea", None)])
        join = "SELECT s.item AS item, s.n AS sold, c.n AS cost FROM sales s LEFT JOIN costs c ON s.item = c.item"
        wanted = [("rum", 6, 1), ("rum", 16, None), ("tea", 5, 0), ("tea", 15, 10), ("tea", 25, 10)]
        equal(self.site.rows(join), wanted)
        self.site.sql(f"CREATE STREAM costed AS {join}")
        self.site.until_rows("SELECT * FROM costed", wanted)

    def null_in_a_stream(self) -> None:
        self.site.sql("CREATE TABLE sold AS SELECT item, COUNT(*) AS n FROM sales WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 0 SECONDS) GROUP BY item")
        self.site.until_rows("SELECT item, n FROM sold", [("rum", 2), ("tea", 3)])

    def row_behind_a_deletion(self) -> None:
        until("the last deletion is processed", lambda: self.site.queries()["COSTED"]["LAG"] == 0)
        self._load("costs", [("tea", 30)])
        self._until_note("COSTED", "processed out of order: 1")

    def disorder(self) -> None:
        """The fares of minutes 10 and 2 come after the ride of minute 11. The last ride is two days older than the table."""
        self.site.sql(f"""CREATE STREAM rides (item STRING KEY, n INT, t BIGINT) WITH (KAFKA_TOPIC='rides', TIMESTAMP='t', {OPTIONS});
            CREATE TABLE fares (item STRING PRIMARY KEY, n INT, t BIGINT) WITH (KAFKA_TOPIC='fares', TIMESTAMP='t', VALUE_FORMAT='JSON', PARTITIONS=2)""")
        self._load("fares", [("bus", minute) for minute in (0, 20, 10, 2, 30)])
        self._load("rides", [("bus", minute) for minute in (11, 35, 1, 25, 3, 12, -3000)])
        join = "AS SELECT s.item AS item, s.n AS ride, f.n AS fare FROM rides s JOIN fares f ON s.item = f.item"
        self.site.sql(f"CREATE STREAM prompt {join}; SET 'table.join.wait.ms'='{20 * MINUTE_MS}'; CREATE STREAM patient {join}")
        wanted = [(1, 0), (3, 2), (12, 10), (25, 20), (35, 30)]
        self.site.until_rows("SELECT ride, fare FROM prompt", [*wanted, (11, 0)])
        self.site.until_rows("SELECT ride, fare FROM patient", [*wanted, (11, 10)])
        contains(self.site.refused(f"SET 'table.join.wait.ms'='1'; CREATE OR REPLACE STREAM patient {join}"), "keeps its table.join.wait.ms")

    def counted_disorder(self) -> None:
        self._until_note("PROMPT", "may have met an outdated partner: 2")
        self._until_note("PATIENT", "may have met a newer partner: 1")
        self._load("fares", [("bus", -3000)])
        self._until_note("PROMPT", "may have replaced newer rows: 1")

    def skewed_clocks(self) -> None:
        self.site.sql(f"""CREATE STREAM trips (item STRING KEY, n INT) WITH (KAFKA_TOPIC='trips', {OPTIONS});
            CREATE TABLE tolls (item STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='tolls', {OPTIONS})""")
        start = int(time.time() * 1000) - 10 * MINUTE_MS
        self.site.sql(f"""INSERT INTO tolls (ROWTIME, item, n) VALUES ({start}, 'bus', 1);
            INSERT INTO tolls (ROWTIME, item, n) VALUES ({start - 5}, 'bus', 2); INSERT INTO trips VALUES ('bus', 7);
            CREATE STREAM tolled AS SELECT s.item AS item, s.n AS trip, t.n AS toll FROM trips s JOIN tolls t ON s.item = t.item""")
        self.site.until_rows("SELECT trip, toll FROM tolled", [(7, 2)])

    def behind_an_outer_join(self) -> None:
        """Order 2 is never paid, so it leaves the first join an hour after its time. The price has changed twice by then."""
        self.site.sql(f"""CREATE STREAM placed (id STRING KEY, item STRING) WITH ({OPTIONS}); CREATE STREAM paid (id STRING KEY, n INT) WITH ({OPTIONS});
            CREATE TABLE prices (item STRING PRIMARY KEY, price INT) WITH ({OPTIONS});
            INSERT INTO prices (ROWTIME, item, price) VALUES ({self._ms(0)}, 'tea', 1), ({self._ms(30)}, 'tea', 2),
                ({self._ms(30)}, 'rum', 7), ({self._ms(40)}, 'tea', 3);
            INSERT INTO placed (ROWTIME, id, item) VALUES ({self._ms(1)}, '1', 'tea'), ({self._ms(2)}, '2', 'tea'), ({self._ms(3)}, '3', 'rum'),
                ({self._ms(30)}, '4', 'tea'), ({self._ms(300)}, '5', 'rum');
            INSERT INTO paid (ROWTIME, id, n) VALUES ({self._ms(3)}, '1', 1), ({self._ms(300)}, '5', 5)""")
        join = f"SELECT o.item AS item, o.id AS id, price FROM placed o {UNPAID} JOIN prices r ON o.item = r.item"
        wanted = [("rum", "5", 7), ("tea", "1", 1), ("tea", "2", 1), ("tea", "4", 2)]
        equal(self.site.rows(join), wanted)
        self.site.sql(f"""CREATE STREAM at_once AS {join}; CREATE STREAM settled AS SELECT o.id AS id, item FROM placed o {UNPAID};
            CREATE STREAM in_two_steps AS SELECT s.item AS item, id, price FROM settled s JOIN prices r ON s.item = r.item""")
        for result in "at_once", "in_two_steps":
            self.site.until_rows(f"SELECT * FROM {result}", wanted)
        equal(self.site.rows("SELECT s.item AS item, id, price FROM settled s JOIN prices r ON s.item = r.item"), wanted)

    def behind_an_ended_outer_join(self) -> None:
        join = "SELECT s.item AS item, id, price FROM settled s JOIN prices r ON s.item = r.item"
        wanted = [("rum", "5", 7), ("tea", "1", 1), ("tea", "2", 1), ("tea", "4", 2)]
        self.site.sql(f"TERMINATE settled; CREATE STREAM afterwards AS {join}")
        self.site.until_rows("SELECT * FROM afterwards", wanted)
        equal(self.site.rows(join), wanted)

    def behind_a_foreign_key(self) -> None:
        """The item changes its maker, and the first maker changes its city. The whole history is a backlog."""
        self.site.sql(f"""CREATE TABLE items (item STRING PRIMARY KEY, maker STRING) WITH (VALUE_FORMAT='JSON', PARTITIONS=3);
            CREATE TABLE makers (maker STRING PRIMARY KEY, city STRING) WITH (VALUE_FORMAT='JSON', PARTITIONS=2);
            INSERT INTO makers (ROWTIME, maker, city) VALUES ({self._ms(0)}, 'a', 'Oslo'), ({self._ms(0)}, 'b', 'Rome'), ({self._ms(2)}, 'a', 'Bern');
            INSERT INTO items (ROWTIME, item, maker) VALUES ({self._ms(0)}, 'tea', 'a'), ({self._ms(10)}, 'tea', 'b'), ({self._ms(100)}, 'rum', 'a');
            CREATE TABLE origins AS SELECT i.item AS item, city FROM items i JOIN makers m ON i.maker = m.maker;
            CREATE STREAM shipped AS SELECT o.item AS item, id, city FROM placed o LEFT JOIN origins g ON o.item = g.item""")
        wanted = [("rum", "3", None), ("rum", "5", "Bern"), ("tea", "1", "Oslo"), ("tea", "2", "Bern"), ("tea", "4", "Rome")]
        self.site.until_rows("SELECT * FROM shipped", wanted)

    def early_rows(self) -> None:
        self.site.sql("CREATE STREAM early AS SELECT o.item AS item, price FROM placed o JOIN prices r ON o.item = r.item")
        self._until_note("EARLY", "older than its row in the table: 1")

    def present_rows(self) -> None:
        self.site.sql("CREATE TABLE counted AS SELECT item, COUNT(*) AS n FROM placed GROUP BY item")
        name = self.site.pause("COUNTED")
        self.site.sql(f"""INSERT INTO placed (ROWTIME, id, item) VALUES ({self._ms(301)}, '6', 'rum');
            CREATE STREAM shares AS SELECT o.item AS item, n FROM placed o JOIN counted AS OF NOW c ON o.item = c.item""")
        self._until_note("SHARES", f"It waits for the query {name}")
        self.site.sql("RESUME counted")
        self.site.until_rows("SELECT * FROM shares", [("rum", 3)] * 3 + [("tea", 3)] * 3)

    def warnings(self) -> None:
        eager = "CREATE STREAM eager AS SELECT o.id AS id, n FROM placed o LEFT JOIN paid p WITHIN 1 HOUR ON o.id = p.id"
        contains(self.site.try_sql(eager).stderr, "has no GRACE PERIOD")

    def missing_history(self) -> None:
        """Each table reads its whole backlog in one fetch, before its join exists. Only the first has several changes of a key."""
        self.site.sql(f"""CREATE STREAM rates (item STRING KEY, n INT, t BIGINT) WITH (KAFKA_TOPIC='rates', TIMESTAMP='t', {OPTIONS});
            CREATE STREAM trades (item STRING KEY, n INT, t BIGINT) WITH (KAFKA_TOPIC='trades', TIMESTAMP='t', {OPTIONS})""")
        self._load("rates", [("tea", 0), ("rum", 2), *(("tea", minute) for minute in range(4, 400))])
        self._load("trades", [("tea", 1), ("rum", 1), ("rum", 500)])
        latest = "AS SELECT item, LATEST_BY_OFFSET(n) AS n FROM rates"
        self.site.sql(f"CREATE TABLE merged {latest} GROUP BY item; CREATE TABLE unmerged {latest} WHERE n < 3 GROUP BY item")
        self.site.until_rows("SELECT * FROM merged", [("rum", 2), ("tea", 399)])
        self.site.until_rows("SELECT * FROM unmerged", [("rum", 2), ("tea", 0)])
        self._load("trades", [("tea", 501)])
        join = f"AS {RATED}".format
        self.site.sql(f"CREATE STREAM rated {join('unmerged')}")
        self.site.until_rows("SELECT * FROM rated", [("rum", 500, 2), ("tea", 1, 0), ("tea", 501, 0)])
        self.site.sql(f"SET 'auto.offset.reset'='latest'; CREATE STREAM from_now {join('merged')}")
        self._load("trades", [("tea", 502)])
        self.site.until_rows("SELECT * FROM from_now", [("tea", 502, 399)])
        self.site.sql(f"SET 'table.history.check'='false'; CREATE STREAM inexact {join('merged')}")
        self.site.until_rows("SELECT * FROM inexact WHERE sold > 1", [("rum", 500, 2), ("tea", 501, 399), ("tea", 502, 399)])
        self._stops("STOPPED", "MERGED")
        self.site.sql("TERMINATE merged")
        self._stops("STOPPED_TOO", "MERGED")

    def bare_join_in_a_gap(self) -> None:
        """Two trades are older than the table's last change."""
        done = self.site.try_sql(RATED.format("merged"))
        equal(done.returncode, 0)
        contains(done.stderr, "every change of their time: 2")
        assert "every change" not in self.site.try_sql(RATED.format("unmerged")).stderr
        contains(self.site.refused(f"SET 'table.history.check'='true'; {RATED.format('merged')}"), "MERGED has not written every change")

    def gap_before_a_new_timestamp(self) -> None:
        self.site.sql("CREATE TABLE newest AS SELECT item, MAX(n) AS n, MAX(t) AS t FROM rates GROUP BY item")
        self.site.until_rows("SELECT item, n FROM newest", [("rum", 2), ("tea", 399)])
        contains(self.site.try_sql(f"{RATED.format('newest')} EMIT CHANGES LIMIT 1").stderr, "NEWEST may lack some changes")
        self.site.sql(f"""CREATE TABLE retimed WITH (TIMESTAMP='t') AS SELECT * FROM newest;
            SET 'auto.offset.reset'='latest'; CREATE STREAM live AS {RATED.format("retimed")}""")
        self.site.sql(f"INSERT INTO trades (item, n, t) VALUES ('tea', 600, {time.time_ns() // 1_000_000})")
        self.site.until_rows("SELECT * FROM live", [("tea", 600, 399)])
        self._stops("STOPPED_BEHIND", "RETIMED")

    def history_outlasts_its_join(self) -> None:
        """The table reads a backlog with several changes of a key while no stream joins it."""
        self.site.sql("DROP STREAM rated")
        self.site.pause("UNMERGED")
        self.site.sql(f"INSERT INTO rates (item, n, t) VALUES ('rum', 1, {self._ms(499)}), ('rum', 0, {self._ms(510)}); RESUME unmerged")
        self.site.until_rows("SELECT * FROM unmerged", [("rum", 0), ("tea", 0)])
        self.site.sql(f"CREATE STREAM rated_again AS {RATED.format('unmerged')}")
        self.site.until_rows("SELECT * FROM rated_again WHERE item = 'rum'", [("rum", 500, 1)])

    def gap_after_a_reset(self) -> None:
        group = f"connect-{self.site.pause('NEWEST')}"
        reset = ("consumer-groups", "--group", group, "--reset-offsets", "--all-topics", "--to-latest", "--execute")
        until(f"{group} is reset", lambda: self.site.attempt(*reset).returncode == 0)
        contains(self.site.try_sql(RATED.format("newest")).stderr, "every change of their time")
        self.site.sql("RESUME newest")
        self._stops("STOPPED_AFTER_RESET", "NEWEST")
        self.site.pause("NEWEST")
        until(f"{group} is deleted", lambda: self.site.attempt("consumer-groups", "--group", group, "--delete").returncode == 0)
        self.site.sql("TERMINATE newest")
        self._stops("STOPPED_WITHOUT_OFFSETS", "NEWEST")

    def late_row_in_a_gap(self) -> None:
        self._load("trades", [("tea", 5)])
        self._until_note("FROM_NOW", "MERGED has not written every change")

    def _stops(self, name: str, table: str) -> None:
        contains(self.site.refused(f"CREATE STREAM {name} AS {RATED.format(table)}"), f"{table} has not written every change")
        assert name not in self.site.queries()

    def _ms(self, minute: int) -> int:
        return self.start_ms + minute * MINUTE_MS

    def _load(self, topic: str, rows: Iterable[tuple[str, int | None]]) -> None:
        """Writes keys with their minutes. None stands for a record without a value."""
        producer = self.site.producer()
        for key, minute in rows:
            producer.produce(topic, None if minute is None else json.dumps({"n": minute, "t": self._ms(minute)}), key)
        assert not producer.flush(30)

    def _until_note(self, result: str, text: str) -> None:
        until(f"the note of {result} has: {text}", lambda: text in (self.site.queries()[result]["NOTE"] or ""), self.site.queries)


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    story = PartnerStory(folder)
    return {"deletions in a history that is loaded today count at their place in it": story.deletions,
            "a record without a value makes no later row of a stream late": story.null_in_a_stream,
            "an older row behind a deletion that was processed is counted": story.row_behind_a_deletion,
            "rows and changes that come out of order meet by their own times": story.disorder,
            "without a time column, the last record of a key is its row": story.skewed_clocks,
            "a row that waits in an outer join meets the row of its own time": story.behind_an_outer_join,
            "the delay of an outer join outlives its query": story.behind_an_ended_outer_join,
            "a table with a join by a foreign key has the row of each time": story.behind_a_foreign_key,
            "rows that are older than their partner are counted": story.early_rows,
            "AS OF NOW waits for the query of its table": story.present_rows,
            "CREATE warns of an outer join without a grace": story.warnings,
            "a join that is created after its table gives the right rows, or stops where a change is missing": story.missing_history,
            "a bare join counts the rows in a gap of its table, or stops if it is asked to": story.bare_join_in_a_gap,
            "a later row in a gap stops a running join": story.late_row_in_a_gap,
            "a gap before a table with TIMESTAMP stops old rows, and no new ones": story.gap_before_a_new_timestamp,
            "a table that was joined writes every change also after a restart": story.history_outlasts_its_join,
            "rows beyond the grace of a join and changes beyond its wait are counted": story.counted_disorder,
            "a reset of a table's offsets does not hide its gap": story.gap_after_a_reset}
