"""PostgreSQL judges the queries of TPC-H and TPC-DS. Their texts and their data come from DuckDB's extensions."""
import datetime
import decimal
import functools
import json
import math
import os
import pathlib
import re
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from .. import cache
from ..databases.servers import Postgres
from ..lake.readers import DUCKDB, duckdb_extension
from ..servers import Node
from ..site import Site
from ..waiting import until
from .site import BROKER, SqlSite, ordered, single_node, start_services

Rows = list[tuple[Any, ...]]


class QuerySuite(NamedTuple):
    extension: str
    # The statements of DuckDB that make the tables.
    generation: str
    # The queries that may be refused. No query may have other rows.
    refusals_max: int


SUITES = {
    "TPC-H": QuerySuite("tpch", "CALL dbgen(sf=0.005)", 0),
    # The calendar and the clock have the same size at each scale, and most of their rows have no sale.
    "TPC-DS": QuerySuite("tpcds", "CALL dsdgen(sf=0.01); DELETE FROM date_dim WHERE d_year NOT BETWEEN 1997 AND 2004;"
                         "DELETE FROM time_dim WHERE t_time_sk NOT IN (SELECT ss_sold_time_sk FROM store_sales WHERE ss_sold_time_sk > 0"
                         " UNION SELECT ws_sold_time_sk FROM web_sales WHERE ws_sold_time_sk > 0)", 9),
}


class SuiteJudge:
    """The tables of a suite, as streams and in PostgreSQL."""

    def __init__(self, suite: QuerySuite, site: Site, database: Postgres) -> None:
        self.site = site
        self.database = database
        self.duckdb = cache.python_module("duckdb", f"duckdb=={DUCKDB}").connect(config={"autoinstall_known_extensions": False, "threads": 1})
        self.duckdb.execute(f"LOAD '{duckdb_extension(suite.extension)}'; {suite.generation}")
        self.queries = dict(self.duckdb.execute(f"SELECT query_nr, query FROM {suite.extension}_queries()").fetchall())
        self.tables = [table for (table,) in self.duckdb.execute("SHOW TABLES").fetchall()]

    def create(self) -> None:
        for table in self.tables:
            types = {name: of for name, of, *_ in self.duckdb.execute(f"DESCRIBE {table}").fetchall()}
            columns = ", ".join(f"{name} {of}" for name, of in types.items())
            self.site.tool("sql", f"CREATE STREAM {table} ({columns}) WITH (VALUE_FORMAT='JSON', PARTITIONS=1)")
            self.database.sql(f"CREATE TABLE {table} ({columns})".replace("VARCHAR", 'VARCHAR COLLATE "C"'))
            # Without indexes, PostgreSQL reads a whole table for each row that a correlated subquery is computed for.
            for key in (name for name in types if name.endswith(("key", "_number", "customer_sk", "item_sk"))):
                self.database.sql(f"CREATE INDEX ON {table} ({key})")

    def fill(self, condition: str = "true") -> None:
        """Adds the rows of each table for which a condition holds."""
        for table in self.tables:
            rows = f"FROM {table} t WHERE {condition}"
            self.site.produce(table.upper(), ({"value": row} for (row,) in self.duckdb.execute(f"SELECT to_json(t) {rows}").fetchall()))
            with self.database.connect() as connection, connection.cursor().copy(f"COPY {table} FROM STDIN") as copy:
                for row in self.duckdb.execute(f"SELECT * {rows}").fetchall():
                    copy.write_row(row)
        self.database.sql("ANALYZE")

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
        first = next((pair for pair in zip(found, wanted, strict=False) if not _are_equal([pair[0]], [pair[1]])), None)
        return f"differs: {len(found)} rows for {len(wanted)}, first {first}"


def _rows(lines: str) -> Rows:
    return [tuple(json.loads(line, parse_float=decimal.Decimal).values()) for line in lines.splitlines()]


def _without_ties(query: str, columns: int) -> str:
    """Sorts by all columns behind the query's own keys, because SQL leaves the order of equal rows open."""
    body, limit = re.fullmatch(r"(.*?)(\s+LIMIT \d+)?\s*;?\s*", query, re.S | re.I).groups("")  # type: ignore[union-attr]
    last_keys = body.upper().rpartition("ORDER BY")[2]
    is_sorted = "ORDER BY" in body.upper() and last_keys.count("(") == last_keys.count(")")
    return f"{body}{',' if is_sorted else ' ORDER BY'} {', '.join(str(at + 1) for at in range(columns))}{limit}"


def _are_equal(found: Rows, wanted: Rows) -> bool:
    return len(found) == len(wanted) and all(len(own) == len(other) and all(map(_is_equal, own, other)) for own, other in zip(found, wanted, strict=True))


def _is_equal(own: object, other: object) -> bool:
    """A quotient or a mean may have fewer digits than PostgreSQL's, but at least six behind the point."""
    if isinstance(own, int | decimal.Decimal) and isinstance(other, float | decimal.Decimal):
        return math.isclose(own, other, rel_tol=1e-9, abs_tol=1e-6)
    return own == (other.isoformat() if isinstance(other, datetime.date) else other)


def _judge(name: str, folder: pathlib.Path) -> None:
    node = Node(folder, BROKER)
    node.start_new("ottla")
    chosen = os.environ.get("TPC_QUERIES")
    outcomes = {}
    with Postgres(folder) as database:
        judge = SuiteJudge(SUITES[name], Site(node.address), database)
        judge.create()
        judge.fill()
        for number in map(int, chosen.split(",")) if chosen else judge.queries:
            start = time.monotonic()
            outcomes[number] = judge.outcome(judge.queries[number])
            print(f"     {name} {number}, {time.monotonic() - start:.1f} s: {outcomes[number]}", flush=True)
    node.stop()
    refused, different = ([number for number, text in outcomes.items() if text.startswith(word)] for word in ("refused", "differs"))
    print(f"     {name}: {len(outcomes) - len(refused) - len(different)} of {len(outcomes)} are equal")
    assert not different and len(refused) <= SUITES[name].refusals_max, f"these differ: {different}; these are refused: {refused}"


def _judge_views(folder: pathlib.Path) -> None:
    """Each view begins with two thirds of the rows of each table, and gets the others while it runs."""
    node, site = single_node(folder)
    node.start_new("ottla")
    start_services(site)
    chosen = os.environ.get("TPC_QUERIES")
    with Postgres(folder) as database:
        judge = SuiteJudge(SUITES["TPC-H"], site, database)
        judge.create()
        queries = {f"q{number}": judge.queries[number] for number in (map(int, chosen.split(",")) if chosen else judge.queries)}
        judge.fill("rowid % 3 > 0")
        for name, query in queries.items():
            site.sql(f"CREATE MATERIALIZED VIEW {name} AS {query}")
            _until_equal(site, name, database.sql(query))
        judge.fill("rowid % 3 = 0")
        for name, query in queries.items():
            _until_equal(site, name, database.sql(query))


def _until_equal(site: SqlSite, view: str, wanted: Rows) -> None:
    def found() -> Rows:
        return ordered(_rows(site.tool("sql", "--json", f"SELECT * FROM {view}")))

    until(f"{view} has {wanted[:3]}, and not", lambda: _are_equal(found(), ordered(wanted)), lambda: f"{found()[:3]} {site.queries()[view.upper()]}",
          pause_s=1, within_s=600)
    print(f"     {view}: equal, {len(wanted)} rows", flush=True)


def view_checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    return {"the queries of TPC-H have PostgreSQL's rows as views, while rows arrive": functools.partial(_judge_views, folder)}


def checks(folder: pathlib.Path, name: str) -> dict[str, Callable[[], None]]:
    return {f"the queries of {name} have PostgreSQL's rows": functools.partial(_judge, name, folder)}
