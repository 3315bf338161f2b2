"""DuckDB judges random queries over random finite topics, on Ottla and on Apache Kafka."""
import functools
import json
import pathlib
import random
from collections.abc import Callable
from typing import Any, NamedTuple

from .. import cache
from ..connect.worker import Worker
from ..expect import equal
from ..lake.readers import DUCKDB
from ..servers import Node
from ..waiting import until
from .random_queries import WORDS, QueryGenerator, RandomQuery
from .site import BROKER, MURMUR2, WORKERS, Row, SqlSite, ordered, single_node, start_services

START_MS = 1_700_000_000_000
# The records of each source. All records of the tables are older than those of the streams, so a join sees the final rows.
SOURCES = {"t1": 20, "t2": 20, "s1": 120, "s2": 60}
KEYS = [f"key {number}" for number in range(10)]
COLUMNS = "g STRING, n BIGINT, d DOUBLE, w STRING"
# How many queries of a seed are also stored.
STORED = 3


class SourceRecord(NamedTuple):
    key: str
    time_ms: int
    value: Row | None


class SeedRound:
    """The topics and the queries of one seed. It drops what it has declared, so the next seed can use the same names."""

    def __init__(self, site: SqlSite, seed: int) -> None:
        self.site = site
        self.seed = seed
        self.random = random.Random(seed)
        self.duckdb = cache.python_module("duckdb", f"duckdb=={DUCKDB}").connect(config={"autoinstall_known_extensions": False, "threads": 1})
        self.queries = QueryGenerator(self.random).queries()

    def fill(self) -> None:
        """Writes the topics with the partitioner of Java or of librdkafka, and gives DuckDB the same rows."""
        partitions = self.random.randint(1, 3)
        for name in SOURCES:
            is_table = name.startswith("t")
            records = self._records(name)
            self.site.create_topic(f"{name}-{self.seed}", partitions)
            self.site.produce(f"{name}-{self.seed}", ({"key": key, "timestamp": time_ms, "value": value and json.dumps(value)}
                                                      for key, time_ms, value in records),
                              {"enable.idempotence": True, "partitioner": self.random.choice((MURMUR2, "consistent_random"))})
            rows = {record.key: record for record in records}.values() if is_table else records
            self.duckdb.execute(f"CREATE TABLE {name} (k STRING, time_ms BIGINT, {COLUMNS})")
            self.duckdb.executemany(f"INSERT INTO {name} VALUES (?, ?, ?, ?, ?, ?)", [(key, time_ms, *value.values()) for key, time_ms, value in rows if value])
        self.site.sql("".join(f"CREATE {_kind(name)} {name} (k STRING {'PRIMARY ' * name.startswith('t')}KEY, {COLUMNS}) "
                              f"WITH (KAFKA_TOPIC='{name}-{self.seed}', VALUE_FORMAT='JSON');" for name in SOURCES))

    def _records(self, name: str) -> list[SourceRecord]:
        """Returns records with nulls. Those of a stream are a little out of order, and those of a table have tombstones."""
        draw = self.random
        records = []
        for number in range(SOURCES[name]):
            columns = {"g": draw.choice(KEYS[:5]), "n": draw.randint(-20, 20), "d": draw.randint(-40, 40) / 4, "w": draw.choice(WORDS)}
            value = {column: None if draw.random() < 0.15 else cell for column, cell in columns.items()}
            if _kind(name) == "TABLE":
                records.append(SourceRecord(draw.choice(KEYS), START_MS - 1000 + number, None if draw.random() < 0.15 else value))
            else:
                records.append(SourceRecord(draw.choice(KEYS), START_MS + 1000 * (number * 120 // SOURCES[name] + draw.randrange(5)), value))
        return records

    def compare_bare(self) -> None:
        results = [self._judged(query) for query in self.queries]
        assert sum(map(bool, results)) > len(results) / 2, "most queries of this seed have no rows"
        for query, wanted in zip(self.queries, results, strict=True):
            found = self.site.rows(query.text.ours)
            assert found == wanted, _difference(query, found, wanted)

    def compare_stored(self) -> None:
        chosen = self.random.sample([query for query in self.queries if query.stored_as], STORED)
        for number, query in enumerate(chosen):
            # Only JSON can hold a key of two columns. A join keeps the format of its sources' keys.
            key_format = ", KEY_FORMAT='JSON'" if "GROUP BY" in query.text.ours else ""
            self.site.sql(f"CREATE {query.stored_as} r{number} WITH (KAFKA_TOPIC='r{number}-{self.seed}'{key_format}) AS {query.text.ours}")
        for number, query in enumerate(chosen):
            self._until_equal(f"R{number}", query)
        self.site.sql("".join(f"DROP {query.stored_as} r{number} DELETE TOPIC;" for number, query in enumerate(chosen)))

    def _until_equal(self, result: str, query: RandomQuery) -> None:
        select = f"SELECT {', '.join(f'c{number}' for number in range(query.columns))} FROM {result}"
        wanted = self._judged(query)
        until(f"{result} has read its sources, and equals DuckDB's rows",
              lambda: self.site.queries()[result]["LAG"] == 0 and self.site.rows(select) == wanted,
              lambda: f"{self.site.queries()[result]} {_difference(query, self.site.rows(select), wanted)}", within_s=60)

    def drop(self) -> None:
        self.site.sql("".join(f"DROP {_kind(name)} {name} DELETE TOPIC;" for name in SOURCES))

    def _judged(self, query: RandomQuery) -> list[tuple[Any, ...]]:
        return ordered(self.duckdb.execute(query.text.duckdb).fetchall())


def _kind(source: str) -> str:
    return "TABLE" if source.startswith("t") else "STREAM"


def _difference(query: RandomQuery, found: list[tuple[Any, ...]], wanted: list[tuple[Any, ...]]) -> str:
    return (f"{len(found)} rows instead of {len(wanted)}\n  ours: {query.text.ours}\n  DuckDB: {query.text.duckdb}\n"
            f"  only ours: {[row for row in found if row not in wanted][:5]}\n  only DuckDB: {[row for row in wanted if row not in found][:5]}")


def _start(node: Node, site: SqlSite, server: str) -> None:
    node.start_new(server)
    start_services(site)


def _judge(site: SqlSite, seed: int) -> None:
    seeded = SeedRound(site, seed)
    seeded.fill()
    before = (site.topics(), site.groups())
    seeded.compare_bare()
    equal((site.topics(), site.groups()), before)
    seeded.compare_stored()
    seeded.drop()


def checks(folder: pathlib.Path, seeds: range) -> dict[str, Callable[[], None]]:
    node, site = single_node(folder)
    return {"a node and a worker start": lambda: _start(node, site, "ottla")} | {
        f"bare and stored queries of seed {seed} equal DuckDB's": functools.partial(_judge, site, seed) for seed in seeds}


def checks_with_kafka(folder: pathlib.Path, seed: int) -> dict[str, Callable[[], None]]:
    node = Node(folder, BROKER)
    site = SqlSite(node.address, [Worker(node, WORKERS, {"ottla.state.dir": str(folder)})])
    return {"Apache Kafka and one of Ottla's workers start": lambda: _start(node, site, "kafka"),
            f"bare and stored queries of seed {seed} equal DuckDB's": lambda: _judge(site, seed)}
