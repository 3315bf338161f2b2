"""PostgreSQL judges the queries of TPC-H and TPC-DS, and DuckDB those of TPC-H and Nexmark as views.

The texts and the data of TPC come from DuckDB's extensions.
"""
import datetime
import decimal
import functools
import json
import math
import os
import pathlib
import re
import time
import zlib
from collections.abc import Callable
from typing import Any, NamedTuple

from .. import cache, processes
from ..databases.servers import Postgres
from ..lake.readers import DUCKDB, duckdb_extension
from ..servers import Node
from ..site import Site
from ..waiting import until
from . import nexmark
from .site import BROKER, SqlSite, ordered, single_node, start_services

Rows = list[tuple[Any, ...]]
# A view gets the rows of each table in this many portions, each of which spans the whole table.
PORTIONS = 4
# The portion of a row. A hash is unrelated to the keys of other tables. TPC-H's 25 nations come first, because few queries find rows without them.
PORTION = f"IF(rowid < 25, 0, HASH(rowid) % {PORTIONS})"


class QuerySuite(NamedTuple):
    # The statements of DuckDB that make or adjust the tables.
    generation: str
    # The extension of DuckDB that has the queries, or their texts by number.
    queries: str | dict[int, str]
    # The bare queries that may be refused. No query may have other rows.
    refusals_max: int = 0


SUITES = {
    # At this scale, the queries 17, 20 and 21 only find rows after these updates.
    "TPC-H": QuerySuite("UPDATE part SET p_brand = 'Brand#23', p_container = 'MED BOX' WHERE p_partkey % 100 = 0;"
                        "UPDATE supplier SET s_nationkey = IF(s_suppkey % 2 = 0, 3, 20) WHERE s_suppkey % 5 = 3", "tpch"),
    # The calendar and the clock have the same size at each scale, and most of their rows have no sale.
    "TPC-DS": QuerySuite("CALL dsdgen(sf=0.01); DELETE FROM date_dim WHERE d_year NOT BETWEEN 1997 AND 2004;"
                         "DELETE FROM time_dim WHERE t_time_sk NOT IN (SELECT ss_sold_time_sk FROM store_sales WHERE ss_sold_time_sk > 0"
                         " UNION SELECT ws_sold_time_sk FROM web_sales WHERE ws_sold_time_sk > 0)", "tpcds", 9),
    "Nexmark": QuerySuite(f"{nexmark.tables(4600)}; {nexmark.FUNCTIONS}", nexmark.QUERIES),
}


class SuiteStreams:
    """The tables of a suite in DuckDB, and a stream for each of them. `TPC_QUERIES` chooses queries by their numbers."""

    def __init__(self, suite: QuerySuite, site: Site, partitions: int) -> None:
        self.site = site
        self.duckdb = cache.python_module("duckdb", f"duckdb=={DUCKDB}").connect(config={"autoinstall_known_extensions": False, "threads": 1})
        queries = suite.queries
        if queries == "tpch":
            self.duckdb.execute(f"ATTACH '{_tpch_database()}' AS tpch (READ_ONLY); COPY FROM DATABASE tpch TO memory; DETACH tpch")
            queries = dict(self.rows("SELECT query_nr, query FROM texts.queries"))
        elif isinstance(queries, str):
            self.duckdb.execute(f"LOAD '{duckdb_extension(queries)}'")
            queries = dict(self.rows(f"SELECT query_nr, query FROM {queries}_queries()"))
        chosen = os.environ.get("TPC_QUERIES")
        self.queries = {number: queries[number] for number in (map(int, chosen.split(",")) if chosen else queries)}
        self.duckdb.execute(suite.generation)
        # The columns of each table, with their types.
        self.tables = {table: [f"{name} {of}" for name, of, *_ in self.rows(f"DESCRIBE {table}")] for (table,) in self.rows("SHOW TABLES")}
        for table, columns in self.tables.items():
            site.tool("sql", f"CREATE STREAM {table} ({', '.join(columns)}) WITH (VALUE_FORMAT='JSON', PARTITIONS={partitions})")

    def rows(self, query: str) -> Rows:
        return self.duckdb.execute(query).fetchall()

    def produce(self, condition: str = "true") -> None:
        """Writes the rows of each table for which a condition holds."""
        for table in self.tables:
            self.site.produce(table.upper(), ({"value": row} for (row,) in self.rows(f"SELECT to_json(t) FROM memory.main.{table} t WHERE {condition}")))


class SuiteJudge:
    """PostgreSQL with the same rows as the streams."""

    def __init__(self, streams: SuiteStreams, database: Postgres) -> None:
        self.site = streams.site
        self.database = database
        streams.produce()
        for table, columns in streams.tables.items():
            database.sql(f"CREATE TABLE {table} ({', '.join(columns)})".replace("VARCHAR", 'VARCHAR COLLATE "C"'))
            # Without indexes, PostgreSQL reads a whole table for each row that a correlated subquery is computed for.
            for name in (column.split()[0] for column in columns):
                if name.endswith(("key", "_number", "customer_sk", "item_sk")):
                    database.sql(f"CREATE INDEX ON {table} ({name})")
            with database.connect() as connection, connection.cursor().copy(f"COPY {table} FROM STDIN") as copy:
                for row in streams.rows(f"FROM {table}"):
                    copy.write_row(row)
        database.sql("ANALYZE")

    def outcome(self, query: str) -> str:
        """Returns a text that begins with `equal`, `refused` or `differs`."""
        wanted = self.database.sql(query)
        done = self.site.attempt("sql", "--json", query)
        assert done.returncode in (0, 1), f"exit code {done.returncode}: {done.stderr}"
        if done.returncode == 1:
            return f"refused: {done.stderr.strip().splitlines()[0]}"
        found = _rows(done.stdout)
        if wanted and not _are_equal(found, wanted):
            query = _without_ties(query, len(wanted[0]))
            found, wanted = _rows(self.site.tool("sql", "--json", query)), self.database.sql(query)
        if _are_equal(found, wanted):
            return f"equal, {len(wanted)} rows"
        return f"differs: {_difference(found, wanted)}"


def _tpch_database() -> pathlib.Path:
    """Returns a file with the tables and queries of TPC-H. Another process writes the file, because the extension needs an older DuckDB."""
    source = cache.INTEROP / "lanes" / "tpch" / "generate.py"
    command = cache.python_program("tpch", source)
    return cache.prepared(f"tpch-{zlib.crc32(source.read_bytes()):x}", lambda partial: processes.output([*command, partial]))


def _rows(lines: str) -> Rows:
    return [tuple(json.loads(line, parse_float=decimal.Decimal).values()) for line in lines.splitlines()]


def _without_ties(query: str, columns: int) -> str:
    """Sorts by all columns behind the query's own keys, because SQL leaves the order of equal rows open."""
    body, limit = re.fullmatch(r"(.*?)(\s+LIMIT \d+)?\s*;?\s*", query, re.S | re.I).groups("")  # type: ignore[union-attr]
    last_keys = body.upper().rpartition("ORDER BY")[2]
    is_sorted = "ORDER BY" in body.upper() and last_keys.count("(") == last_keys.count(")")
    return f"{body}{',' if is_sorted else ' ORDER BY'} {', '.join(str(at + 1) for at in range(columns))}{limit}"


def _difference(found: Rows, wanted: Rows) -> str:
    first = next((pair for pair in zip(found, wanted, strict=False) if not _are_equal([pair[0]], [pair[1]])), None)
    return f"{len(found)} rows for {len(wanted)}, first {first}"


def _are_equal(found: Rows, wanted: Rows) -> bool:
    return len(found) == len(wanted) and all(len(own) == len(other) and all(map(_is_equal, own, other, strict=True))
                                             for own, other in zip(found, wanted, strict=True))


def _is_equal(own: object, other: object) -> bool:
    """A quotient or a mean may have fewer digits than the judge's, but at least six behind the point."""
    if isinstance(own, int | decimal.Decimal) and isinstance(other, float | decimal.Decimal):
        return math.isclose(own, other, rel_tol=1e-9, abs_tol=1e-6)
    if isinstance(other, datetime.datetime):
        return own == other.isoformat(timespec="milliseconds")
    return own == (other.isoformat() if isinstance(other, datetime.date) else other)


def _judge(name: str, folder: pathlib.Path) -> None:
    node = Node(folder, BROKER)
    node.start_new("ottla")
    streams = SuiteStreams(SUITES[name], Site(node.address), partitions=1)
    outcomes = {}
    with Postgres(folder) as database:
        judge = SuiteJudge(streams, database)
        for number, query in streams.queries.items():
            start = time.monotonic()
            outcomes[number] = judge.outcome(query)
            print(f"     {name} {number}, {time.monotonic() - start:.1f} s: {outcomes[number]}", flush=True)
    node.stop()
    refused, different = ([number for number, text in outcomes.items() if text.startswith(word)] for word in ("refused", "differs"))
    print(f"     {name}: {len(outcomes) - len(refused) - len(different)} of {len(outcomes)} are equal")
    assert not different and len(refused) <= SUITES[name].refusals_max, f"these differ: {different}; these are refused: {refused}"


def _judge_views(name: str, folder: pathlib.Path) -> None:
    """Each view begins with the first portion of the rows, and gets the others while it runs. It is compared after each portion."""
    node, site = single_node(folder)
    node.start_new("ottla")
    start_services(site)
    streams = SuiteStreams(SUITES[name], site, partitions=3)
    views = {f"Q{number}": query for number, query in streams.queries.items()}
    streams.duckdb.execute("CREATE SCHEMA arrived; SET search_path = 'arrived,main'")
    for portion in range(PORTIONS):
        streams.produce(f"{PORTION} = {portion}")
        for table in streams.tables:
            streams.duckdb.execute(f"CREATE OR REPLACE TABLE arrived.{table} AS FROM memory.main.{table} WHERE {PORTION} <= {portion}")
        if portion == 0:
            for view, query in views.items():
                site.sql(f"CREATE MATERIALIZED VIEW {view} AS {query}")
        until("the views have read their sources", lambda: all(row["LAG"] == 0 for row in site.queries().values()), site.queries, pause_s=1, within_s=600)
        results = {view: ordered(streams.rows(query)) for view, query in views.items()}
        for view, wanted in results.items():
            _until_equal(site, view, wanted)
        print(f"     {name}, portion {portion + 1}: equal, with these rows:", *(f"{view}={len(rows)}" for view, rows in results.items()), flush=True)
    empty = [view for view, rows in results.items() if rows in ([], [(None,)])]
    assert not empty, f"these queries find no rows, so they prove little: {empty}"


def _until_equal(site: SqlSite, view: str, wanted: Rows) -> None:
    def found() -> Rows:
        return ordered(_rows(site.tool("sql", "--json", f"SELECT * FROM {view}")))

    until(f"{view} has DuckDB's rows:", lambda: _are_equal(found(), wanted), lambda: f"{_difference(found(), wanted)} {site.queries()[view]}",
          pause_s=1, within_s=60)


def view_checks(folder: pathlib.Path, name: str) -> dict[str, Callable[[], None]]:
    return {f"the queries of {name} have DuckDB's rows as views, while rows arrive": functools.partial(_judge_views, name, folder)}


def checks(folder: pathlib.Path, name: str) -> dict[str, Callable[[], None]]:
    return {f"the queries of {name} have PostgreSQL's rows": functools.partial(_judge, name, folder)}
