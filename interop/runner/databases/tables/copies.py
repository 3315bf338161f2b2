"""Changes flow from one database through topics into the other."""
import contextlib
import random
import threading
import time
from collections.abc import Iterator

from ...connect.worker import Settings, Worker
from ...servers import Node
from ...waiting import until
from ..servers import Database, Postgres
from .bench import CHANGES_SINK, QUICK_RESTARTS, WORKER, Bench, login

ROWS_PER_KILL = 1000
# The column's type, a literal, and a condition that the copy in the other database meets. `#` is the column.
Cases = list[tuple[str, str, str]]
COMMON: Cases = [
    ("smallint", "-32768", "# = -32768"), ("bigint", "9223372036854775807", "# = 9223372036854775807"), ("float(24)", "1.5", "# = 1.5"),
    ("double precision", "1e-300", "# = 1e-300"), ("decimal(30,10)", "-0.0000000001", "# = -0.0000000001"), ("int", "null", "# is null"),
    ("varchar(9) default 'it''s'", "'ä😀'", "# = 'ä😀'"), ("int not null default 7", "8", "# = 8"), ("char(3)", "'abc'", "# = 'abc'"),
    ("decimal(40,30)", f"0.0000000{'7' * 23}", f"# = 0.0000000{'7' * 23}"),
    ("date", "'9999-12-31'", "# = '9999-12-31'"), ("time(6)", "'23:59:59.999999'", "# = '23:59:59.999999'"),
]
OF_POSTGRES: Cases = [
    ("boolean", "true", "# = 1"), ("bytea", r"'\x00ff'", "# = x'00ff'"), ("numeric", "1.125", "# = 1.125"), ("money", "1234.5", "# = 1234.5"),
    ("timestamp", "'9999-12-31 23:59:59.999999'", "# = '9999-12-31 23:59:59.999999'"), ("timestamp(3)", "'1969-01-01'", "# = '1969-01-01'"),
    ("timestamptz", "'2040-01-01 01:00:00.000001+01'", "# = '2040-01-01 00:00:00.000001'"), ("timetz", "'01:00:00+01'", "# = '00:00:00Z'"),
    ("interval", "'1 day'", "# = 86400000000"), ("uuid", f"'{'a' * 32}'", "# like 'aaaaaaaa-%'"), ("xml", "'<a/>'", "# = '<a/>'"),
    ("jsonb", r"""'{"a": "\\"}'""", "hex(#->>'$.a') = '5C'"), ("int[]", "'{1,null}'", "# = cast('[1,null]' as json)"),
    ("text[]", """'{"a,b"}'""", "#->>'$[0]' = 'a,b'"), ("bit(10)", "'1000000001'", "# = 513"), ("inet", "'10.0.0.1'", "# = '10.0.0.1'"),
    ("point", "'(1,2.5)'", "st_astext(#) = 'POINT(1 2.5)'"), ("int4range", "'[1,3)'", "# = '[1,3)'"),
    ("text", "(select string_agg(md5(n::text), '') from generate_series(1, 4000) n)", "length(#) = 128000"),
]
OF_MYSQL: Cases = [
    ("boolean", "true", "# = 1"), ("int unsigned", "4294967295", "# = 4294967295"), ("blob", "x'00ff'", r"# = '\x00ff'"),
    ("text", r"'a\\b''c'", r"# = 'a\b''c'"), ("datetime(6)", "'9999-12-31 23:59:59.999999'", "# = '9999-12-31 23:59:59.999999'"),
    ("datetime", "'1000-01-01'", "# = '1000-01-01'"), ("timestamp(3) null", "'2020-01-01 00:00:00.5'", "# = '2020-01-01 00:00:00.5+00'"),
    ("year", "2020", "# = 2020"), ("enum('a','b')", "'b'", "# = 'b'"), ("set('a','b')", "'a,b'", "# = 'a,b'"), ("bit(1)", "1", "#"),
    ("bit(10)", "513", "# = '1000000001'"), ("json", """'{"a": [1]}'""", "#->'a'->>0 = '1'"), ("point", "point(1, 2.5)", "# ~= '(1,2.5)'"),
]


@contextlib.contextmanager
def _pair(node: Node, source_kind: type[Database], target_kind: type[Database],
          settings: Settings | None = None) -> Iterator[tuple[Database, Bench]]:
    with (source_kind(node.directory) as source, target_kind(node.directory) as target,
          Worker(node, f"copy-{target.port}", WORKER | (settings or {})) as worker):
        worker.start()
        yield source, Bench(node, target, worker)


def _copy(source: Database, bench: Bench, table: str, partitions: int = 1) -> Settings:
    """Starts the connectors for a table, and returns the settings of its sink."""
    is_postgres = isinstance(source, Postgres)
    bench.worker.configure(f"{bench.prefix}changes", QUICK_RESTARTS | {
        "connector.class": "io.debezium.connector." + ("postgresql.PostgresConnector" if is_postgres else "mysql.MySqlConnector"),
        "database.hostname": "127.0.0.1", "database.port": str(source.port), "database.user": source.USER,
        "database.password": source.PASSWORD, "topic.prefix": bench.prefix, "skipped.operations": "none",
        "topic.creation.default.partitions": str(partitions), "topic.creation.default.replication.factor": "1",
    } | ({"database.dbname": source.DATABASE, "plugin.name": "pgoutput"} if is_postgres else {"database.server.id": "77"}))
    topic = f"{bench.prefix}.{'public' if is_postgres else source.DATABASE}.{table}"
    until("the snapshot has begun", lambda: topic in str(bench.worker.call("GET", f"/connectors/{bench.prefix}changes/topics").body),
          lambda: bench.status("changes"), pause_s=0.2)
    settings = login(bench.database) | {
        "connector.class": CHANGES_SINK, "connection.username": bench.database.USER, "topics": topic, "insert.mode": "upsert",
        "primary.key.mode": "record_key", "delete.enabled": "true", "truncate.enabled": "true", "schema.evolution": "basic",
        "collection.name.format": table, "tasks.max": str(min(partitions, 2))}
    del settings["connection.user"]
    bench.worker.configure(bench.prefix + table, settings)
    return settings


def types(source_kind: type[Database], target_kind: type[Database], node: Node) -> None:
    """Row 1 comes from the snapshot, row 2 from the log. The update lacks PostgreSQL's large value."""
    cases = COMMON + (OF_POSTGRES if source_kind is Postgres else OF_MYSQL)
    insert = f"insert into typed values (#, 0, {', '.join(case[1] for case in cases)})"
    with _pair(node, source_kind, target_kind) as (source, bench):
        source.sql(f"create table typed (id int primary key, n int, {', '.join(f'c{at} {case[0]}' for at, case in enumerate(cases))})")
        source.sql(insert.replace("#", "1"))
        _copy(source, bench, "typed")
        bench.wait_for_rows("select id from typed", [(1,)])
        source.sql(f"{insert.replace('#', '2')}; {insert.replace('#', '3')}; delete from typed where id = 3; update typed set n = 1")
        bench.wait_for_rows("select id, n from typed order by id", [(1, 1), (2, 1)])
        for at, case in enumerate(cases):
            assert bench.sql(f"select count(*) from typed where {case[2].replace('#', f'c{at}')}") == [(2,)], (case, bench.sql(f"select c{at} from typed"))
        source.sql("truncate typed; insert into typed (id) values (4)")
        bench.wait_for_rows("select id from typed", [(4,)])


def unlogged_columns(node: Node) -> None:
    """A delete without its key stops the source instead of naming the key 0. A generated column gets no outdated copy."""
    with _pair(node, Postgres, Postgres) as (source, bench):
        source.sql("""create table users (id int primary key, code text not null, twice int not null generated always as (id * 2) stored);
            create unique index codes on users (code); alter table users replica identity using index codes;
            insert into users values (0, 'system')""")
        _copy(source, bench, "users")
        source.sql("insert into users values (1, 'first')")
        bench.wait_for_rows("select * from users order by id", [(0, "system"), (1, "first")])
        source.sql("delete from users where id = 1")
        bench.fails_with("changes", "lacks the key column id", "REPLICA IDENTITY FULL")
        assert bench.sql("select id from users order by id") == [(0,), (1,)]


def kills(source_kind: type[Database], target_kind: type[Database], rounds: int, node: Node) -> None:
    """A second sink has a row for each record, whose trigger counts how often it was written."""
    rows = ROWS_PER_KILL * rounds
    summary = "select count(*), sum(mod(id * 7919 + counter * 104729, 1000003)) from counted"
    with _pair(node, source_kind, target_kind, {"session.timeout.ms": "2000"}) as (source, bench):
        source.sql("create table counted (id bigint primary key, counter bigint not null)")
        source.sql("insert into counted values " + ", ".join(f"({n}, 0)" for n in range(rows)))
        _create_tally(bench)
        settings = _copy(source, bench, "counted", partitions=4)
        bench.worker.configure(f"{bench.prefix}tally", settings | {
            "collection.name.format": "tally", "primary.key.mode": "kafka", "primary.key.fields": "t,p,o", "delete.enabled": "false",
            "field.include.list": "id"})
        with _changing(source, rows):
            for _ in range(rounds):
                before = bench.sql("select count(*) from tally")
                until("the sinks write", lambda before=before: bench.sql("select count(*) from tally") != before,  # type: ignore[misc]
                      lambda: bench.worker.call("GET", "/connectors?expand=status").body, pause_s=0.1)
                time.sleep(random.uniform(0, 0.3))
                bench.worker.kill()
                bench.worker.start()
        source.sql("insert into counted values (-1, 1)")
        bench.wait_for_rows(summary, source.sql(summary))
        bench.wait_for_rows("select count(*) from tally where id = -1", [(1,)])
        assert bench.sql("select max(times) from tally") == [(1,)], "a record was applied twice"


def _create_tally(bench: Bench) -> None:
    bench.sql("create table tally (t varchar(99), p int, o bigint, id bigint, times int default 1, primary key (t, p, o))")
    if bench.is_postgres:
        bench.sql("create function again() returns trigger language plpgsql as 'begin new.times = old.times + 1; return new; end'")
    action = "execute function again()" if bench.is_postgres else "set new.times = old.times + 1"
    bench.sql(f"create trigger again before update on tally for each row {action}")


@contextlib.contextmanager
def _changing(source: Database, rows: int) -> Iterator[None]:
    """Updates, deletes and inserts rows, changes their keys, and rolls some of it back."""
    ended = threading.Event()

    def change() -> None:
        with contextlib.closing(source.connect()) as connection, connection.cursor() as cursor:
            fresh = rows
            while not ended.wait(0.02):
                at, fresh = random.randrange(fresh), fresh + 2
                for statement in ("begin", f"update counted set counter = counter + 1 where id between {at} and {at + 9}",
                                  f"delete from counted where id = {at + 1}", f"update counted set id = {fresh - 2} where id = {at}",
                                  f"insert into counted values ({fresh - 1}, 0)", random.choice(["commit", "commit", "rollback"])):
                    cursor.execute(statement)

    writer = threading.Thread(target=change)
    writer.start()
    try:
        yield
        assert writer.is_alive(), "the writer has failed"
    finally:
        ended.set()
        writer.join()
