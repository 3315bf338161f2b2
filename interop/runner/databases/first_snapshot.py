"""The first snapshot is one consistent copy of whole tables, also if it is interrupted. Or else its task says why not."""
import argparse
import concurrent.futures
import contextlib
import functools
import json
import threading
from collections.abc import Iterator
from typing import Any

from ..connect import Checks
from ..connect.worker import Settings
from ..servers import Node
from ..waiting import until
from .debezium import ChangesWorker, final_topics
from .kills import SERVERS
from .servers import Database, MariaDb, MySql, Postgres
from .writers import connector, fill, topic_prefix

ROWS = 3000
GATE = 2500
OVERRIDES = "snapshot.select.statement.overrides"
QUICK = {"errors.restart.backoff.ms": "100", "errors.restart.backoff.max.ms": "500", "snapshot.fetch.size": "50", "skipped.operations": "none"}
# The fields of an offset in the middle of a first snapshot that was copied in chunks.
IN_CHUNKS = {"snapshot": "INITIAL", "snapshot_completed": False, "ottla_snapshot": json.dumps({
    "requests": [{"id": "1", "kind": "First", "tables": [".*"], "stopped": [], "conditions": [], "rows": 4,
                  "place": {"table": {"namespace": "public", "name": "b"}, "key": ["id"], "after": ["0"], "rows": 1}}],
    "is_paused": False, "cover": None})}


def checks(_: argparse.Namespace) -> Checks:
    stories = {"changes and DDL follow the copy": uninterrupted, "an interrupted copy shows its start": interrupted,
               "an interrupted copy without a key repeats no row": interrupted_without_key}
    return {
        **{f"{what}, {name}": functools.partial(story, *server) for what, story in stories.items() for name, server in SERVERS.items()},
        "tables of all kinds are copied once, PostgreSQL": kinds_of_postgres,
        "an interrupted copy keeps the order of its override, PostgreSQL": interrupted_in_own_order,
        "an override orders its rows, MariaDB": own_order,
        "more tables than one view holds, PostgreSQL": many_tables,
        "a copy with too many changes to take back goes on in chunks, PostgreSQL": too_many_changes,
        "a copy in chunks goes on from its offset, PostgreSQL": from_chunks,
        "commits that never pause, MySQL with a lock": functools.partial(busy_mysql, "minimal"),
        "commits that never pause, MySQL without a lock": functools.partial(busy_mysql, "none"),
        "hidden tables and columns stop the task, MySQL": functools.partial(hidden, MySql),
        "hidden tables and columns stop the task, MariaDB": functools.partial(hidden, MariaDb),
        "a system-versioned table is copied, MariaDB": versioned,
    }


class Story:
    """A server, a worker and one connector."""

    def __init__(self, node: Node, database: Database, worker: ChangesWorker) -> None:
        self.node, self.database, self.worker = node, database, worker
        self.name = f"first{database.port}"
        self.is_postgres = isinstance(database, Postgres)
        self.prefix = topic_prefix(database, self.name)
        self.namespace = self.prefix.split(".")[1]
        database.sql("create table zz_end (id int primary key)")

    def configure(self, settings: Settings | None = None) -> None:
        self.worker.configure(self.name, connector(self.database, self.name) | QUICK | (settings or {}))

    @contextlib.contextmanager
    def at_gate(self, table: str, settings: Settings | None = None, order: str = "") -> Iterator[None]:
        """Starts the connector. During the block, it has committed some rows of the table and waits at the id GATE."""
        with contextlib.closing(self.database.connect()) as keeper:
            keeper.cursor().execute("select pg_advisory_lock(1)" if self.is_postgres else "select get_lock('gate', 0)")
            if not self.is_postgres:
                # The server would read the whole table first if the query were not deterministic.
                self.database.sql(f"create function gate(id bigint) returns int deterministic return id <> {GATE} or get_lock('gate', 600)")
            gate = f"id <> {GATE} or pg_advisory_lock_shared(1)::text = ''" if self.is_postgres else f"{self.namespace}.gate(id)"
            name = f"{self.namespace}.{table}"
            self.configure({OVERRIDES: name, f"{OVERRIDES}.{name}": f"select * from {name} where {gate} {order}"} | (settings or {}))
            self.until("rows of the table are committed", lambda: self._rows_of(table) > 0)
            yield

    def stop(self) -> None:
        self.worker.call("PUT", f"/connectors/{self.name}/stop")
        self.worker.wait_for(self.name, "STOPPED")

    def resume(self, settings: Settings | None = None) -> None:
        self.configure(settings)
        self.worker.call("PUT", f"/connectors/{self.name}/resume")

    def follow_remedy(self, statement: str) -> None:
        self.until(f"the task names {statement}", lambda: statement in self.worker.trace(self.name))
        self.database.sql(statement)

    def finish(self, column: str = "version") -> dict[str, list[tuple[Any, ...]]]:
        """Returns the operation, the id and one more column of each record, by table."""
        self.until("the snapshot is complete", lambda: "snapshot" not in (self.worker.offset(self.name) or ["snapshot"]))
        self.database.sql("insert into zz_end values (1)")
        topics = final_topics(self.node, self.prefix, lambda topics: topics.get(self.prefix + "zz_end"), lambda: self.worker.trace(self.name))

        def short(value: dict[str, Any]) -> tuple[Any, ...]:
            return value["op"], (value["after"] or value["before"] or {}).get("id"), (value["after"] or {}).get(column)

        return {name.removeprefix(self.prefix): [short(it.value) for it in records if it.value] for name, records in topics.items()}

    def until(self, what: str, condition: Any) -> None:
        until(what, condition, lambda: (self.worker.offset(self.name), self.worker.trace(self.name)))

    def _rows_of(self, table: str) -> int:
        place = json.loads(self.worker.offset(self.name).get("ottla_first_copy", "{}")).get("place")
        return place["rows"] if place and place["table"]["name"] == table else 0


@contextlib.contextmanager
def _story(node: Node, kind: type[Database], settings: Settings | None = None) -> Iterator[Story]:
    with kind(node.directory, settings) as database, ChangesWorker(node, f"first{database.port}") as worker:
        worker.start()
        yield Story(node, database, worker)


def _reads(count: int) -> list[tuple[Any, ...]]:
    return [("r", number, 0) for number in range(count)]


def _expect(found: dict[str, list[tuple[Any, ...]]], **expected: list[tuple[Any, ...]]) -> None:
    for table, records in expected.items():
        ours = found.get(table, [])
        at = next((at for at, (one, other) in enumerate(zip(ours, records)) if one != other), min(len(ours), len(records)))
        assert ours == records, f"{table} has {len(ours)} of {len(records)} records; from {at} on: {ours[at:at + 9]}, not {records[at:at + 9]}"


def uninterrupted(kind: type[Database], settings: Settings, node: Node) -> None:
    statements = ["truncate table c", "alter table d modify version int" if kind is not Postgres else "alter table d alter version type int",
                  "alter table e rename to a0", "drop table f"]
    with _story(node, kind, settings) as story, concurrent.futures.ThreadPoolExecutor(len(statements)) as threads:
        database = story.database

        def run(statement: str) -> None:
            with contextlib.closing(database.connect()) as connection:
                connection.cursor().execute(statement)

        for table in "abcdef":
            fill(database, table, ROWS if table == "a" else 3)
        waiting = ("select 1 from pg_locks where not granted and locktype = 'relation'" if story.is_postgres
                   else "select 1 from information_schema.processlist where state like '%metadata lock'")
        with story.at_gate("a"):
            database.sql("update b set version = 1 where id = 0; delete from b where id = 1; insert into b values (7, 1, '')")
            results = [threads.submit(run, statement) for statement in statements]
            story.until("the statements wait for the copy", lambda: len(database.sql(waiting)) == len(statements))
        for result in results:
            result.result()
        _expect(story.finish(), a=_reads(ROWS), b=[*_reads(3), ("u", 0, 1), ("d", 1, None), ("c", 7, 1)],
                c=[*_reads(3), ("t", None, None)], d=_reads(3), e=_reads(3), f=_reads(3))


def interrupted(kind: type[Database], settings: Settings, node: Node) -> None:
    with _story(node, kind, settings) as story:
        database, last = story.database, ROWS - 1
        for table in "abcde":
            fill(database, table, ROWS if table == "b" else 3)
        if story.is_postgres:
            database.sql("alter table b replica identity full")
        with story.at_gate("b"):
            story.stop()
        changes = [("u", 0, 1), ("d", 1, None), ("u", last, 1), ("u", last, 2), ("d", last - 1, None), ("c", -1, 1), ("c", ROWS, 1)]
        for operation, key, version in changes:
            database.sql({"u": f"update b set version = {version} where id = {key}", "d": f"delete from b where id = {key}",
                          "c": f"insert into b values ({key}, {version}, '')"}[operation])
        database.sql("update c set version = 1 where id = 2; update c set version = 2 where id = 2; truncate table d")
        database.sql("insert into d values (1, 1, ''); alter table e rename to a0")
        story.resume()
        # The log of PostgreSQL lacks the old row of c.
        oldest = ("r", 2, 1 if story.is_postgres else 0)
        _expect(story.finish(), a=_reads(3), b=_reads(ROWS) + changes, c=[*_reads(2), oldest, ("u", 2, 1), ("u", 2, 2)],
                d=[("t", None, None), ("c", 1, 1)], a0=_reads(3))


def interrupted_without_key(kind: type[Database], settings: Settings, node: Node) -> None:
    """The new rows equal old ones, in types that a query and the log write differently."""
    with _story(node, kind, settings) as story:
        database = story.database
        fill(database, "numbers", ROWS)
        database.sql(f"create table log (id bigint, version int, at timestamp{'tz' * story.is_postgres}(6), doc json, share float)")
        rows = """insert into log select id, 0, '2020-01-01 00:00:10.5', '{"a": [1.5, "b c"]}', 0.1 from numbers"""
        database.sql(f"{rows} order by id")
        with story.at_gate("log"):
            story.stop()
        database.sql(f"{rows} where id in (0, {ROWS - 2}) order by id")
        story.resume()
        _expect(story.finish(), log=[*_reads(ROWS), ("c", 0, 0), ("c", ROWS - 2, 0)])


def interrupted_in_own_order(node: Node) -> None:
    with _story(node, Postgres) as story:
        fill(story.database, "a", ROWS)
        with story.at_gate("a", order="order by id desc"):
            story.stop()
        story.database.sql(f"update a set version = 1 where id = {ROWS - 1}; insert into a values ({ROWS}, 1, '')")
        story.resume({OVERRIDES: "public.a", f"{OVERRIDES}.public.a": "select * from a order by id desc"})
        _expect(story.finish(), a=[*reversed(_reads(ROWS)), ("u", ROWS - 1, 1), ("c", ROWS, 1)])


def own_order(node: Node) -> None:
    with _story(node, MariaDb) as story:
        fill(story.database, "a", 3)
        story.configure({OVERRIDES: "shop.a", f"{OVERRIDES}.shop.a": "select * from shop.a order by id desc"})
        _expect(story.finish(), a=_reads(3)[::-1])


def many_tables(node: Node) -> None:
    with _story(node, Postgres) as story:
        fill(story.database, "a", ROWS)
        story.database.sql(";".join(f"create table b{number} (id int)" for number in range(1000)))
        fill(story.database, "c", 3)
        with story.at_gate("a"):
            story.database.sql("insert into c values (3, 1, '')")
        _expect(story.finish(), a=_reads(ROWS), c=[*_reads(3), ("c", 3, 1)])


def too_many_changes(node: Node) -> None:
    with _story(node, Postgres) as story:
        fill(story.database, "a", ROWS)
        fill(story.database, "b", 30)
        story.database.sql("alter table b alter note type text")
        short = {"column.truncate.to.1.chars": "public.b.note"}
        with story.at_gate("a", short):
            story.stop()
        story.database.sql("update b set version = 1, note = repeat('x', 10000000)")
        story.resume(short)
        found = story.finish()
        _expect(found, a=_reads(ROWS))
        assert {record[1:] for record in found["b"]} == {(number, 1) for number in range(30)}, found["b"]
        assert "goes on in chunks" in story.worker.log.read_text()


def kinds_of_postgres(node: Node) -> None:
    with _story(node, Postgres) as story:
        story.database.sql(f"""create role reader login replication password 'secret'; create type pair as (a int, b text);
            create table composite as select (n, 'a "b"')::pair as key, n as id, 0 as version from generate_series(0, {ROWS - 1}) n;
            alter table composite add primary key (key); create table model (id int primary key, version int default 0);
            create table guarded (like model including all); alter table guarded enable row level security;
            create unlogged table unlogged (like model including all); create table unpublished (like model including all);
            create table parent (like model including all); create table child () inherits (parent);
            create table root (like model including all) partition by list (id);
            create table branch partition of root default partition by list (id); create table leaf partition of branch default;
            create publication dbz_publication for table zz_end, composite, root with (publish_via_partition_root);
            grant select on all tables in schema public to reader; revoke select on parent from reader""")
        tables = ["guarded", "unlogged", "unpublished", "parent", "child", "root"]
        for table in tables:
            story.database.sql(f"insert into {table} values (0), (1)")
        reader = {"database.user": "reader"}
        story.configure(reader)
        story.follow_remedy('GRANT SELECT ON "public"."parent" TO "reader"')
        story.until("the task names the policy", lambda: 'ALTER ROLE "reader" BYPASSRLS' in story.worker.trace(story.name))
        story.stop()
        story.database.sql("alter role reader bypassrls")
        story.worker.call("DELETE", f"/connectors/{story.name}")
        with story.at_gate("composite", reader):
            story.stop()
        story.resume(reader)
        _expect(story.finish(), composite=_reads(ROWS), branch=[], leaf=[], **{table: _reads(2) for table in tables})


def from_chunks(node: Node) -> None:
    with _story(node, Postgres) as story:
        for table in "abc":
            fill(story.database, table, 3)
        story.configure({"snapshot.mode": "no_data"})
        story.until("the connector has an offset", lambda: story.worker.offset(story.name))
        story.stop()
        offset = {"partition": {"server": story.name}, "offset": story.worker.offset(story.name) | IN_CHUNKS}
        assert story.worker.call("PATCH", f"/connectors/{story.name}/offsets", json.dumps({"offsets": [offset]})).status == 200
        story.resume()
        story.until("the copy goes on", lambda: story.worker.offset(story.name).get("ottla_snapshot") != IN_CHUNKS["ottla_snapshot"])
        _expect(story.finish(), a=[], b=_reads(3)[1:], c=_reads(3))


def busy_mysql(locking_mode: str, node: Node) -> None:
    """Each commit takes 100 ms, so that some commit is always under way."""
    with _story(node, MySql) as story, concurrent.futures.ThreadPoolExecutor(4) as threads:
        story.database.sql("create table a (id int auto_increment primary key); create table log (id int);"
                           "set global binlog_group_commit_sync_delay = 100000")
        done = threading.Event()

        def write(pause_s: float) -> None:
            with contextlib.closing(story.database.connect()) as connection, connection.cursor() as cursor:
                while not done.wait(pause_s):
                    for statement in ("begin", "insert into a values ()", "insert into log values (last_insert_id())", "commit"):
                        cursor.execute(statement)

        def count_locks() -> int:
            return int(story.database.sql("show global status like 'Com_flush'")[0][1])

        before = count_locks()
        results = [threads.submit(write, number / 30) for number in range(4)]
        try:
            story.configure({"snapshot.locking.mode": locking_mode})
            story.until("the snapshot is complete", lambda: "snapshot" not in (story.worker.offset(story.name) or ["snapshot"]))
        finally:
            done.set()
        for result in results:
            result.result()
        found = story.finish()
        assert sorted(found["a"]) == sorted(found["log"]), "the tables are not copied at one moment"
        assert sorted((key,) for _, key, _ in found["a"]) == story.database.sql("select id from a order by id")
        locks = count_locks() - before
        assert locking_mode != "none" or locks == 0, "the server was locked"
        print(f"     locks: {locks}; rewound: {'begins during commits' in story.worker.log.read_text()}")


def hidden(kind: type[MySql], node: Node) -> None:
    with _story(node, kind) as story:
        for table in "abc":
            fill(story.database, table, 200)
        story.database.sql("""create user reader identified by 'secret'; grant replication slave, replication client on *.* to reader;
            grant select on zz_end to reader; grant select (id) on a to reader; set global sql_select_limit = 100""")
        story.configure({"database.user": "reader"})
        story.until("the task names the database", lambda: "GRANT SELECT ON `shop`.* TO reader" in story.worker.trace(story.name))
        story.configure({"database.user": "reader", "table.include.list": r"shop.a,shop\.b,shop.zz_end"})
        story.follow_remedy("GRANT SELECT ON `shop`.`b` TO reader")
        story.follow_remedy("GRANT SELECT ON `shop`.`a` TO reader")
        _expect(story.finish(), a=_reads(200), b=_reads(200), c=[])


def versioned(node: Node) -> None:
    with _story(node, MariaDb) as story:
        story.database.sql("""create table prices (id int primary key, version int) with system versioning;
            insert into prices values (0, 0), (1, 5), (2, 0); update prices set version = 0; delete from prices where id = 2""")
        story.configure()
        _expect(story.finish(), prices=_reads(2))
