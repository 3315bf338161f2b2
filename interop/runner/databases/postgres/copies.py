"""Snapshots in many chunks: keys whose text is awkward, tables without a key, and a standby as the server."""
from ...servers import Node
from ...waiting import until
from ..debezium import ChangesWorker, Topics, wait_for_topics
from ..servers import Postgres
from .configs import WITHOUT_SCHEMAS, config

ROWS = 1000
# The text of each key must lead to the next chunk without a gap or an overlap.
KEYS = {
    "quoted": r"(n % 7 || e'\'\\' || chr(200 + n % 3))::text collate ucs_basic as a, -n as b",
    "timed": "timestamptz '1969-12-31 23:59:59+00' + n % 9 * interval '1 microsecond' as a, 1 / n::float8 as b",
    "typed": "(enum_range(null::size))[n % 2 + 1] as a, decode(md5(n::text), 'hex') as b",
    "exact": "(n % 3)::text::char(4) as a, n / 7.0 as b",
}
TABLES = [*KEYS, "keyless", "parted"]


def from_primary(node: Node) -> None:
    with Postgres(node.directory) as database:
        _fill(database)
        _copy(node, database, database, "copies")


def from_standby(node: Node) -> None:
    with Postgres(node.directory) as primary:
        _fill(primary)
        with primary.standby({"hot_standby_feedback": "on"}) as standby:
            _copy(node, primary, standby, "standby")


def _fill(database: Postgres) -> None:
    numbers = f"from generate_series(1, {ROWS}) n"
    database.sql("create type size as enum ('small', 'large')")
    for table, key in KEYS.items():
        database.sql(f"create table {table} as select n, {key} {numbers}; alter table {table} add primary key (a, b)")
    database.sql(f"create table keyless as select n, repeat('x', 1000) as text {numbers};"
                 "create table parted (n int primary key) partition by hash (n);"
                 "create table part0 partition of parted for values with (modulus 2, remainder 0);"
                 "create table part1 partition of parted for values with (modulus 2, remainder 1);"
                 f"insert into parted select n {numbers};"
                 "create publication dbz_publication for all tables with (publish_via_partition_root)")


def _copy(node: Node, primary: Postgres, server: Postgres, name: str) -> None:
    def numbers(topics: Topics) -> dict[str, list[int]]:
        return {table: sorted(record.value["after"]["n"] for record in topics.get(f"{name}.public.{table}", [])) for table in TABLES}

    with ChangesWorker(node, f"pg-{name}") as worker:
        worker.start()
        settings = {"snapshot.fetch.size": "64", "table.exclude.list": r"public.part\d"}
        worker.configure(name, config(server, name, WITHOUT_SCHEMAS | settings))
        # A new slot on a standby waits for the primary's next list of running transactions.
        until("the slot exists", lambda: primary.sql("select pg_log_standby_snapshot()") and worker.offset(name),
              lambda: worker.trace(name), pause_s=0.5)
        until("the snapshot is complete", lambda: "snapshot" not in worker.offset(name), lambda: worker.trace(name), pause_s=0.3)
        primary.sql("insert into parted values (0)")
        topics = wait_for_topics(node, f"{name}.", lambda topics: 0 in numbers(topics)["parted"], lambda: worker.trace(name))
    for table, found in numbers(topics).items():
        assert found == list(range(table != "parted", ROWS + 1)), f"{table} has {len(found)} records of {len(set(found))} rows"
