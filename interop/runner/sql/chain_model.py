"""Random chains of up to three stored queries, their records, and their results as one pass over rows in the order of their stamps."""
import itertools
import random
import zlib
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

UNIT = 1000
KEYS = 5
WITHIN = 3 * UNIT
GRACE = 2 * UNIT
SIZE = 8 * UNIT
MODULUS = 1_000_003
JOINED = f"(a.v * 31 + COALESCE(b.v, -1) + 1) % {MODULUS}"


class ModelRow(NamedTuple):
    """A row of a stream, or a change of a table. A deletion has no value."""
    key: int
    value: int | None
    time: int
    stamp: int


class SourceRecord(NamedTuple):
    source: str
    key: int
    value: int | None
    time: int


class ChainQuery(NamedTuple):
    kind: str
    select: str
    compute: Callable[[list[ModelRow]], list[ModelRow]]
    # A windowed result ends its chain. The time of each of its rows is the start of the window.
    is_windowed: bool = False


def mix(own: int | None, other: int | None) -> int:
    assert own is not None
    return (own * 31 + (-1 if other is None else other) + 1) % MODULUS


def number(row: ModelRow) -> int:
    assert row.value is not None
    return row.value


def regrouped(rows: Iterable[ModelRow]) -> list[ModelRow]:
    return [row._replace(key=number(row) % KEYS) for row in rows]


def table_at(changes: Iterable[ModelRow]) -> dict[int, int]:
    rows = {row.key: row.value for row in changes}
    return {key: value for key, value in rows.items() if value is not None}


def as_changes(table: dict[int, int]) -> list[ModelRow]:
    return [ModelRow(key, value, 0, 0) for key, value in table.items()]


def partner_of(row: ModelRow, table: list[ModelRow]) -> int | None:
    """Returns the value before the first change of the key that is newer than the row."""
    changes = (change for change in table if change.key == row.key and change.stamp <= row.stamp)
    return table_at(itertools.takewhile(lambda change: change.time <= row.time, changes)).get(row.key)


def join_table(rows: list[ModelRow], table: list[ModelRow], is_left: bool) -> list[ModelRow]:
    met = ((row, partner_of(row, table)) for row in rows)
    return [row._replace(value=mix(row.value, other)) for row, other in met if is_left or other is not None]


def join_streams(left: list[ModelRow], right: list[ModelRow], is_left: bool, grace: int) -> list[ModelRow]:
    results = []
    for own in left:
        closes_at = own.time + WITHIN + grace + 1
        near = [other for other in right if other.key == own.key and abs(other.time - own.time) <= WITHIN]
        # Of two rows, the one with the smaller stamp has to be in its store still when the other comes.
        met = [other for other in near if min(own, other, key=lambda row: row.stamp).time >= max(own.stamp, other.stamp) - 2 * WITHIN - grace]
        met = [other for other in met if not is_left or other.stamp < max(own.stamp, closes_at)]
        results += [ModelRow(own.key, mix(own.value, other.value), max(own.time, other.time), max(own.stamp, other.stamp)) for other in met]
        if is_left and not met:
            results.append(own._replace(value=mix(own.value, None), stamp=max(own.stamp, closes_at)))
    return results


def sums(rows: list[ModelRow]) -> list[ModelRow]:
    totals: dict[int, int] = {}
    changes = []
    for row in rows:
        totals[row.key] = totals.get(row.key, 0) + number(row)
        changes.append(row._replace(value=totals[row.key]))
    return changes


def windows(rows: list[ModelRow], grace: int) -> list[ModelRow]:
    totals: dict[tuple[int, int], int] = {}
    for row in rows:
        start = row.time // SIZE * SIZE
        if row.stamp < start + SIZE + grace:
            totals[row.key, start] = totals.get((row.key, start), 0) + number(row)
    return [ModelRow(key, total, start, 0) for (key, start), total in totals.items()]


def sessions(rows: list[ModelRow], grace: int) -> list[ModelRow]:
    """The stamp of a session is its end."""
    known: list[ModelRow] = []
    for row in rows:
        closed = row.stamp - WITHIN - grace
        near = [it for it in known if it.key == row.key and it.stamp >= max(closed, row.time - WITHIN) and it.time <= row.time + WITHIN]
        if near or row.time >= closed:
            parts = [*near, row._replace(stamp=row.time)]
            merged = ModelRow(row.key, sum(map(number, parts)), min(it.time for it in parts), max(it.stamp for it in parts))
            known = [it for it in known if it not in near] + [merged]
    return known


class QueryChain:
    """The sources, statements and records of one seed. Every stream and table has the key `k` and the value `v`."""

    def __init__(self, seed: int, start_ms: int) -> None:
        self.seed = seed
        self.random = random.Random(seed)
        self.key_type = self.random.choice(("BIGINT", "STRING"))
        # The kind and the partitions of each source.
        self.sources: dict[str, tuple[str, int]] = {}
        self.queries: list[ChainQuery] = []
        # Whether the rows so far have an order of their own, and whether a table has all its changes.
        self.is_ordered = True
        self.needs_history = False
        # The grace of the next step. It includes the time for which earlier left joins wait for partners.
        self.grace = GRACE
        kind = "TABLE" if self.random.random() < 0.25 else "STREAM"
        self.first = self._source(kind)
        for _ in range(self.random.choice((1, 2, 2, 3, 3, 3))):
            if not any(query.is_windowed for query in self.queries):
                name = self.result(len(self.queries) - 1) if self.queries else self.first
                self.queries.append(self._of_stream(name) if kind == "STREAM" else self._of_table(name))
                kind = self.queries[-1].kind
        self.bursts = self._bursts(start_ms // SIZE * SIZE)
        self.end_ms = self.bursts[-1][0].time + 100 * UNIT

    def result(self, position: int) -> str:
        return f"R{self.seed}_{position}"

    def partition(self, record: SourceRecord) -> int:
        """Returns the partition that librdkafka's default partitioner chooses."""
        return zlib.crc32(self.key_text(record.key).encode()) % self.sources[record.source][1]

    def key_text(self, key: int) -> str:
        return f'"{key}"' if self.key_type == "STRING" else str(key)

    def _source(self, kind: str) -> str:
        name = f"S{self.seed}_{len(self.sources)}"
        usual = next(iter(self.sources.values()))[1] if self.sources else self.random.randint(2, 4)
        self.sources[name] = (kind, usual if self.random.random() < 0.6 else self.random.randint(1, 4))
        return name

    def _key(self, column: str) -> str:
        return f"CAST({column} % {KEYS} AS {self.key_type})"

    def _of_stream(self, name: str) -> ChainQuery:
        key, is_left = self._key("v"), self.random.random() < 0.6
        join = "LEFT JOIN" if is_left else "JOIN"
        steps = ["filter", "rekey", "rekey", "table", "tables", "stream", "stream", "sum", "sum", "window", "window"]
        match self.random.choice(steps + ["latest", "session"] * self.is_ordered):
            case "filter":
                return ChainQuery("STREAM", f"SELECT k, v FROM {name} WHERE v % 7 <> 0", lambda rows: [row for row in rows if number(row) % 7])
            case "rekey":
                return ChainQuery("STREAM", f"SELECT {key} AS k, v FROM {name} WHERE v >= 0 PARTITION BY {key}", regrouped)
            case "table":
                table = self._source("TABLE")
                return ChainQuery("STREAM", f"SELECT a.k AS k, {JOINED} AS v FROM {name} a {join} {table} b ON a.k = b.k",
                                  lambda rows: join_table(rows, self.rows(table), is_left))
            case "tables":
                first, second = self._source("TABLE"), self._source("TABLE")
                return ChainQuery("STREAM", f"SELECT c.k AS k, ({JOINED} * 31 + c.v + 1) % {MODULUS} AS v FROM {name} a {join} {first} b ON a.k = b.k "
                                            f"JOIN {second} c ON {self._key('a.v')} = c.k",
                                  lambda rows: join_table([met._replace(key=number(row) % KEYS) for row in rows
                                                           for met in join_table([row], self.rows(first), is_left)], self.rows(second), False))
            case "stream":
                other, self.is_ordered, grace = self._source("STREAM"), False, self.grace
                self.grace += WITHIN + GRACE + 1 if is_left else 0
                return ChainQuery("STREAM", f"SELECT a.k AS k, {JOINED} AS v FROM {name} a {join} {other} b WITHIN {WITHIN} MILLISECONDS "
                                            f"GRACE PERIOD {GRACE} MILLISECONDS ON a.k = b.k",
                                  lambda rows: join_streams(rows, self.rows(other), is_left, grace))
            case "sum":
                return ChainQuery("TABLE", f"SELECT {key} AS k, SUM(v) AS v FROM {name} GROUP BY {key}", lambda rows: sums(regrouped(rows)))
            case "latest":
                return ChainQuery("TABLE", f"SELECT {key} AS k, LATEST_BY_OFFSET(v) AS v FROM {name} GROUP BY {key}", regrouped)
            case step:
                return self._windowed(name, is_session=step == "session")

    def _windowed(self, name: str, is_session: bool) -> ChainQuery:
        is_rekeyed, grace = self.random.random() < 0.6, self.grace
        key = self._key("v") if is_rekeyed else "k"
        shape = f"SESSION ({WITHIN}" if is_session else f"TUMBLING (SIZE {SIZE}"
        return ChainQuery("TABLE", f"SELECT {key} AS k, SUM(v) AS v FROM {name} WINDOW {shape} MILLISECONDS, GRACE PERIOD {GRACE} MILLISECONDS) "
                                   f"GROUP BY {key} EMIT {self.random.choice(('FINAL', 'CHANGES'))}",
                          lambda rows: (sessions if is_session else windows)(regrouped(rows) if is_rekeyed else rows, grace), is_windowed=True)

    def _of_table(self, name: str) -> ChainQuery:
        key, is_left = self._key("v"), self.random.random() < 0.5
        join = "LEFT JOIN" if is_left else "JOIN"
        has_history = all("JOIN" not in query.select and "COUNT" not in query.select for query in self.queries if query.kind == "TABLE")
        match self.random.choice(["filter", "join", "join", "foreign", "foreign", "count"] + ["stream"] * 4 * (has_history and bool(self.queries))):
            case "filter":
                return ChainQuery("TABLE", f"SELECT k, v FROM {name} WHERE v % 3 <> 0",
                                  lambda rows: [row if (row.value or 0) % 3 else row._replace(value=None) for row in rows])
            case "count":
                return ChainQuery("TABLE", f"SELECT {key} AS k, COUNT(*) AS v FROM {name} GROUP BY {key} HAVING COUNT(*) > 0",
                                  lambda rows: sums([row._replace(value=1) for row in regrouped(as_changes(table_at(rows)))]))
            case "stream":
                stream, self.needs_history, self.is_ordered = self._source("STREAM"), True, True
                self.grace = GRACE
                return ChainQuery("STREAM", f"SELECT a.k AS k, {JOINED} AS v FROM {stream} a {join} {name} b ON a.k = b.k",
                                  lambda rows: join_table(self.rows(stream), rows, is_left))
            case step:
                other = self._source("TABLE")

                def joined(rows: list[ModelRow]) -> list[ModelRow]:
                    partners = table_at(self.rows(other))
                    met = {own: (value, partners.get(own if step == "join" else value % KEYS)) for own, value in table_at(rows).items()}
                    return as_changes({own: mix(value, partner) for own, (value, partner) in met.items() if is_left or partner is not None})

                on = "a.k" if step == "join" else self._key("a.v")
                return ChainQuery("TABLE", f"SELECT a.k AS k, {JOINED} AS v FROM {name} a {join} {other} b ON {on} = b.k", joined)

    def _bursts(self, now: int) -> list[list[SourceRecord]]:
        """Returns the records in the order of their stamps. Those of a burst have one partition and one stamp, and some are late."""
        bursts = []
        for _ in range(self.random.randint(60, 100)):
            now += UNIT * self.random.randint(1, 2)
            source, key = self.random.choice([self.first, *self.sources]), self.random.randrange(KEYS)
            if self.sources[source][0] == "STREAM":
                lateness = [0] + [self.random.randrange(12) for _ in range(self.random.choice((0, 0, 1, 3)))]
                bursts.append([SourceRecord(source, key, self.random.randrange(100), now - UNIT * late) for late in lateness])
            elif self.random.random() < 0.2:
                tables = [name for name, (kind, _) in self.sources.items() if kind == "TABLE" and (name == source or self.random.random() < 0.7)]
                bursts += [[SourceRecord(table, key, None, now)] for table in tables]
            else:
                bursts.append([SourceRecord(source, key, self.random.randrange(100), now)])
        return bursts

    def rows(self, source: str) -> list[ModelRow]:
        stamps: dict[int, int] = {}
        rows = []
        for record in (record for burst in self.bursts for record in burst if record.source == source):
            stamp = stamps[self.partition(record)] = max(stamps.get(self.partition(record), 0), record.time)
            rows.append(ModelRow(record.key, record.value, record.time, stamp))
        return rows

    def expected(self) -> list[tuple[str, list[tuple[Any, ...]]]]:
        """Returns a `SELECT` from each result, with its rows."""
        rows, results = self.rows(self.first), []
        for position, query in enumerate(self.queries):
            rows = query.compute(sorted(rows, key=lambda row: row.stamp))
            time = ", WINDOWSTART" if query.is_windowed else ", ROWTIME" if query.kind == "STREAM" else ""
            found = [row[:3] for row in rows] if time else list(table_at(rows).items())
            results.append((f"SELECT CAST(k AS BIGINT) AS own, v{time} FROM {self.result(position)}", found))
        return results
