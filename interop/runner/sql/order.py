"""A stored query takes a backlog in the order of time, and stops if something that its result needs is gone."""
import json
import pathlib
import time
from collections.abc import Callable

from ..expect import contains, equal
from ..waiting import until
from .site import single_node, start_services

ORDERS = 60
STREAM = "CREATE STREAM {0} (id STRING KEY, item STRING, n BIGINT) WITH (KAFKA_TOPIC='{0}', VALUE_FORMAT='JSON', PARTITIONS=3);"
JOIN = "SELECT o.item AS item, n, price FROM orders o LEFT JOIN prices p ON o.item = p.item"
VISITS = "FROM visits a JOIN signed_last b AS OF NOW ON a.id = b.id"
WINDOWS = "SELECT item, SUM(n) AS total FROM orders WINDOW TUMBLING (SIZE 10 SECONDS, GRACE PERIOD 1 SECOND) GROUP BY item"


class OrderStory:
    """One node and one worker. Order n has the time of second n, and the price changes to n just before each tenth order."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.node, self.site = single_node(folder)

    def join(self) -> None:
        self.node.start_new("ottla")
        start_services(self.site)
        start_ms = (int(time.time()) // 10 - ORDERS) * 10_000
        orders = ", ".join(f"({start_ms + n * 1000}, '{n}', 'tea', {n})" for n in range(ORDERS))
        prices = ", ".join(f"({start_ms + n * 1000 - 1}, 'tea', {n})" for n in range(0, ORDERS, 10))
        self.site.sql(f"""{STREAM.format("orders")}
            CREATE TABLE prices (item STRING PRIMARY KEY, price BIGINT) WITH (KAFKA_TOPIC='prices', VALUE_FORMAT='JSON', PARTITIONS=2);
            INSERT INTO orders (ROWTIME, id, item, n) VALUES {orders}; INSERT INTO prices (ROWTIME, item, price) VALUES {prices};
            CREATE STREAM priced AS {JOIN}""")
        wanted = [("tea", n, n // 10 * 10) for n in range(ORDERS)]
        equal(self.site.rows(JOIN), wanted)
        self.site.until_rows("SELECT * FROM priced", wanted)

    def join_of_streams(self) -> None:
        self.site.sql("""CREATE STREAM changes (item STRING KEY, price BIGINT) WITH (KAFKA_TOPIC='prices', VALUE_FORMAT='JSON');
            CREATE STREAM met AS SELECT o.item AS item, n, price FROM orders o JOIN changes c WITHIN 1 SECOND GRACE PERIOD 0 SECONDS ON o.item = c.item""")
        self.site.until_rows("SELECT * FROM met", [("tea", n, (n + 1) // 10 * 10) for n in range(ORDERS - 1) if n % 10 in (0, 9)])

    def null_group(self) -> None:
        self.site.sql(f"""{STREAM.format("unnamed")} CREATE TABLE by_item AS SELECT item, SUM(n) AS total FROM unnamed GROUP BY item;
            INSERT INTO unnamed (id, n) VALUES ('a', 1)""")
        until("the row is counted", lambda: "1 that were late or had no key" in (self.site.queries()["BY_ITEM"]["NOTE"] or ""), self.site.queries)

    def two_left_joins(self) -> None:
        """The second window is shorter than the wait of the unpaid order in the first."""
        start_ms = (int(time.time()) - 6 * 3600) * 1000
        minutes = {"placed": {"1": 0, "2": 1, "3": 300}, "paid": {"1": 2, "3": 300}, "sent": {"1": 3, "2": 3, "4": 50, "3": 300}}
        for name, rows in minutes.items():
            values = ", ".join(f"({start_ms + minute * 60_000}, '{key}', 'tea', {minute})" for key, minute in rows.items())
            self.site.sql(f"{STREAM.format(name)} INSERT INTO {name} (ROWTIME, id, item, n) VALUES {values}")
        self.site.sql("""CREATE STREAM followed AS SELECT o.id AS id, p.n AS paid_at, s.n AS sent_at FROM placed o
            LEFT JOIN paid p WITHIN 1 HOUR GRACE PERIOD 1 MINUTE ON o.id = p.id LEFT JOIN sent s WITHIN 10 MINUTES GRACE PERIOD 1 MINUTE ON o.id = s.id""")
        self.site.until_rows("SELECT * FROM followed", [("1", 2, 3), ("2", None, 3), ("3", 300, 300)])

    def more_partitions(self) -> None:
        self.site.sql(f"""{STREAM.format("grown")} CREATE TABLE grown_sum AS SELECT id, SUM(n) AS total FROM grown GROUP BY id""")
        keys = "abcdefgh"
        insert = "INSERT INTO grown VALUES " + ", ".join(f"('{key}', 'tea', 1)" for key in keys)
        self.site.sql(insert)
        self.site.until_rows("SELECT * FROM grown_sum", [(key, 1) for key in keys])
        self.site.tool("topics", "--alter", "--topic", "grown", "--partitions", "7")
        self.site.sql(insert)
        self.site.until_rows("SELECT * FROM grown_sum", [(key, 2) for key in keys])

    def deleted_result(self) -> None:
        self._paused_sum("lost")
        self.site.tool("topics", "--delete", "--topic", "LOST_SUM")
        self.site.create_topic("LOST_SUM")
        contains(self._failure("lost"), "LOST_SUM was deleted and created again")

    def final_windows(self) -> None:
        self.site.sql(f"CREATE TABLE closed AS {WINDOWS} EMIT FINAL")
        every = [("tea", sum(range(first, first + 10))) for first in range(0, ORDERS, 10)]
        equal(self.site.rows(WINDOWS), every)
        self.site.until_rows("SELECT item, total FROM closed", every[:-1])

    def deleted_state(self) -> None:
        name = self._paused_sum("kept")
        self.site.tool("topics", "--delete", "--topic", f"connect-{name}-groups-changelog")
        contains(self._failure("kept"), "groups-changelog does not exist")

    def deleted_records(self) -> None:
        self._paused_sum("expired")
        self.site.sql("INSERT INTO expired VALUES ('a', 'tea', 10)")
        self.site.delete_records("expired")
        contains(self._failure("expired"), "were deleted before they were processed")

    def expired_offsets(self) -> None:
        """The deletion of a group has the same effect as the expiry of its offsets."""
        self._paused_sum("rested")
        self.site.sql("CREATE STREAM rested_copy AS SELECT * FROM rested")
        self.site.until_rows("SELECT n FROM rested_copy", [(1,)])
        self.site.sql("PAUSE rested_copy")
        self._delete_group("RESTED_SUM")
        self._delete_group("RESTED_COPY")
        self.site.sql("INSERT INTO rested VALUES ('a', 'tea', 10); RESUME rested_sum; RESUME rested_copy")
        self.site.until_rows("SELECT total FROM rested_sum", [(11,)])
        self.site.until_rows("SELECT n FROM rested_copy", [(1,), (10,)])

    def reset_in_connect(self) -> None:
        path = f"/connectors/{self.site.queries()['RESTED_COPY']['QUERY']}"
        self.site.workers[0].call("PUT", f"{path}/stop")
        until("the offsets are reset", lambda: self.site.workers[0].call("DELETE", f"{path}/offsets").status == 200)
        self.site.sql("RESUME rested_copy")
        self.site.until_rows("SELECT n FROM rested_copy", [(1,), (10,)] * 2)

    def single_offsets_in_connect(self) -> None:
        """Partition 0 loses its offset, and partition 1 gets a later one. Then the group's offsets expire."""
        self.site.sql(f"{STREAM.format('edited')} CREATE STREAM edited_copy AS SELECT * FROM edited")
        self.site.produce("edited", [{"key": "a", "value": json.dumps({"n": n}), "partition": n} for n in range(3)])
        self.site.until_rows("SELECT n FROM edited_copy", [(0,), (1,), (2,)])
        path = f"/connectors/{self.site.queries()['EDITED_COPY']['QUERY']}"
        self.site.workers[0].call("PUT", f"{path}/stop")
        offsets = [{"partition": {"kafka_topic": "edited", "kafka_partition": n}, "offset": new} for n, new in enumerate([None, {"kafka_offset": 2}])]
        until("the offsets are changed", lambda: self.site.workers[0].call("PATCH", f"{path}/offsets", json.dumps({"offsets": offsets})).status == 200)
        self._delete_group("EDITED_COPY")
        self.site.produce("edited", [{"key": "a", "value": json.dumps({"n": n}), "partition": n % 10} for n in (11, 21, 12)])
        self.site.sql("RESUME edited_copy")
        self.site.until_rows("SELECT n FROM edited_copy", [(n,) for n in (0, 0, 1, 2, 12, 21)])

    def expired_table(self) -> None:
        self.site.sql(f"""{STREAM.format("rates")} {STREAM.format("deals")} INSERT INTO rates VALUES ('a', 'tea', 7);
            CREATE TABLE rate AS SELECT id, MAX(n) AS top FROM rates GROUP BY id;
            CREATE STREAM rated AS SELECT d.id, n, top FROM deals d JOIN rate r ON d.id = r.id; INSERT INTO deals VALUES ('a', 'tea', 0)""")
        self.site.until_rows("SELECT n, top FROM rated", [(0, 7)])
        self.site.sql("PAUSE rate")
        self._delete_group("RATE")
        self.site.sql("INSERT INTO deals VALUES ('a', 'tea', 1)")
        self.site.until_rows("SELECT n, top FROM rated", [(0, 7), (1, 7)])
        self.site.sql("PAUSE rated; INSERT INTO deals VALUES ('a', 'tea', 2); TERMINATE rate; RESUME rated")
        self.site.until_rows("SELECT n, top FROM rated", [(0, 7), (1, 7), (2, 7)])

    def present_rows(self) -> None:
        """No partition becomes idle, so a join that waits for a watermark writes nothing."""
        table = "CREATE TABLE {} (k STRING PRIMARY KEY, v INT) WITH (VALUE_FORMAT='JSON', PARTITIONS=2);"
        self.site.sql(f"""{STREAM.format("asked")} {table.format("ids")} {table.format("items")} SET 'source.idle.ms'='120000';
            CREATE STREAM met_now AS SELECT item, a.v AS x, b.v AS y FROM asked
              LEFT JOIN ids a AS OF NOW ON id = a.k LEFT JOIN items b AS OF NOW ON item = b.k""")
        self.site.sql("".join(f"INSERT INTO ids VALUES ('a{n}', {n}); INSERT INTO items VALUES ('b{n}', {n}); INSERT INTO asked VALUES ('a{n}', 'b{n}', 0);"
                              for n in range(5)))
        self.site.until_rows("SELECT x, y FROM met_now", [(n, n) for n in range(5)])

    def present_rows_of_query(self) -> None:
        """The table is paused until both joins report their wait."""
        self.site.sql(f"""{STREAM.format("signed")} {STREAM.format("visits")}
            CREATE TABLE signed_last AS SELECT id, LATEST_BY_OFFSET(n) AS v FROM signed GROUP BY id; SET 'source.idle.ms'='500';
            CREATE STREAM visited AS SELECT a.id, v {VISITS}; CREATE TABLE visited_sum AS SELECT a.id, SUM(v) AS v {VISITS} GROUP BY a.id""")
        self.site.sql("INSERT INTO signed VALUES ('a', 'tea', 1); INSERT INTO visits VALUES ('a', 'tea', 0)")
        for result in "visited", "visited_sum":
            self.site.until_rows(f"SELECT * FROM {result}", [("a", 1)])
        name = self.site.pause("SIGNED_LAST")
        self.site.sql("INSERT INTO signed VALUES ('b', 'tea', 2); INSERT INTO visits VALUES ('b', 'tea', 0)")
        for result in "VISITED", "VISITED_SUM":
            equal(self._state_with_note(result, f"It waits for the query {name}"), "RUNNING")
        self.site.sql("RESUME signed_last")
        for result in "visited", "visited_sum":
            self.site.until_rows(f"SELECT * FROM {result}", [("a", 1), ("b", 2)])

    def present_rows_of_own_result(self) -> None:
        """The table's rows wait for the watermark of the join, so the join must not wait for the table."""
        self.site.sql(f"""{STREAM.format("offered")} {STREAM.format("taken")}
            CREATE TABLE lists AS SELECT id, COLLECT_LIST(n) AS ns FROM taken GROUP BY id;
            INSERT INTO taken SELECT o.id AS id, item, n FROM offered o LEFT JOIN lists l AS OF NOW ON o.id = l.id""")
        for n in range(6):
            self.site.produce("offered", [{"key": "a", "value": json.dumps({"n": n}), "partition": n % 3}])
        self.site.until_rows("SELECT ARRAY_LENGTH(ns) FROM lists", [(6,)])

    def latest_without_waiting(self) -> None:
        """No partition becomes idle, and the rows of the key come in another order than their times."""
        self.site.sql(f"""{STREAM.format("moves")} SET 'source.idle.ms'='120000';
            CREATE TABLE ends AS SELECT id, EARLIEST_BY_OFFSET(n) AS a, LATEST_BY_OFFSET(n) AS z FROM moves GROUP BY id""")
        start_ms = int(time.time()) * 1000 - 60_000
        producer = self.site.producer({})
        for partition, second, n, wanted in (0, 5, 1, (1, 1)), (1, 2, 2, (2, 1)), (0, 1, 3, (2, 3)):
            producer.produce("moves", json.dumps({"n": n}), "a", partition, timestamp=start_ms + second * 1000)
            assert not producer.flush(30)
            self.site.until_rows("SELECT a, z FROM ends", [wanted])

    def replaced_having(self) -> None:
        table = "TABLE frequent AS SELECT id, COUNT(*) AS n FROM rested GROUP BY id HAVING COUNT(*) >"
        self.site.sql(f"CREATE {table} 1")
        self.site.until_rows("SELECT * FROM frequent", [("a", 2)])
        contains(self.site.try_sql(f"CREATE OR REPLACE {table} 1000000").stderr, "at its next change")
        until("a change deletes the row", lambda: not self.site.sql("INSERT INTO rested VALUES ('a', 'tea', 1); SELECT * FROM frequent"))

    def overtaken(self) -> None:
        """The queries cannot read the record while its transaction is open."""
        self.site.sql(f"""{STREAM.format("passed")} INSERT INTO passed VALUES ('a', 'tea', 1); CREATE STREAM strict AS SELECT * FROM passed;
            SET 'errors.tolerance'='all'; CREATE STREAM tolerant AS SELECT * FROM passed""")
        for result in "strict", "tolerant":
            self.site.until_rows(f"SELECT n FROM {result}", [(1,)])
        ((partition,),) = self.site.rows("SELECT ROWPARTITION FROM passed")
        producer = self.site.producer({"transactional.id": "open"})
        producer.init_transactions()
        producer.begin_transaction()
        producer.produce("passed", "{}", "a", partition)
        assert not producer.flush(30)
        deleted = {"version": 1, "partitions": [{"topic": "passed", "partition": partition, "offset": 2}]}
        self.site.tool("delete-records", "--offset-json-file", "/dev/stdin", input_text=json.dumps(deleted))
        producer.commit_transaction()
        for result, state in ("STRICT", "FAILED"), ("TOLERANT", "RUNNING"):
            equal(self._state_with_note(result, "were deleted before they were processed"), state)

    def _state_with_note(self, result: str, text: str) -> str:
        until(f"the note of {result} has: {text}", lambda: text in (self.site.queries()[result]["NOTE"] or ""), self.site.queries)
        return str(self.site.queries()[result]["STATE"])

    def _delete_group(self, result: str) -> None:
        group = f"connect-{self.site.queries()[result]['QUERY']}"

        def is_deleted() -> bool:
            self.site.attempt("consumer-groups", "--group", group, "--delete")
            return group not in self.site.groups()

        until(f"{group} is deleted", is_deleted)

    def _paused_sum(self, source: str) -> str:
        """Returns the name of a query that has summed one record, and whose task has stopped."""
        result = f"{source}_sum".upper()
        self.site.sql(f"""{STREAM.format(source)} INSERT INTO {source} VALUES ('a', 'tea', 1);
            CREATE TABLE {result} AS SELECT id, SUM(n) AS total FROM {source} GROUP BY id""")
        self.site.until_rows(f"SELECT total FROM {result}", [(1,)])
        return self.site.pause(result)

    def _failure(self, source: str) -> str:
        result = f"{source}_sum".upper()
        self.site.sql(f"RESUME {result}")
        self.site.until_state("FAILED", result)
        note: str = self.site.queries()[result]["NOTE"]
        return note


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    story = OrderStory(folder)
    return {"each record of a backlog in three partitions meets the row of its own time": story.join,
            "two streams of a backlog meet without a grace": story.join_of_streams,
            "a row without a group is counted": story.null_group,
            "a row without a partner in one left join finds its partner in the next": story.two_left_joins,
            "a sum stays right when its source gets more partitions": story.more_partitions,
            "a query whose result was deleted stops": story.deleted_result,
            "the closed windows of a backlog are whole, and need no further record": story.final_windows,
            "a sum and a copy go on exactly without the offsets of their groups": story.expired_offsets,
            "a reset in Connect lets a copy begin anew": story.reset_in_connect,
            "changes of single offsets in Connect outlast the group": story.single_offsets_in_connect,
            "a join goes on when its paused table loses its group, and when that table ends": story.expired_table,
            "a join AS OF NOW meets all earlier rows of its tables, and waits for no watermark": story.present_rows,
            "a join AS OF NOW waits for the paused query of its table, also before a sum": story.present_rows_of_query,
            "a join AS OF NOW does not wait for a table of its own results": story.present_rows_of_own_result,
            "the first and the last value follow the stamps, and wait for no watermark": story.latest_without_waiting,
            "a row that fails a replaced HAVING leaves its table": story.replaced_having,
            "a running query stops or counts when its next records are deleted": story.overtaken,
            "a query whose changelog was deleted stops": story.deleted_state,
            "a query whose unread records were deleted stops": story.deleted_records}
