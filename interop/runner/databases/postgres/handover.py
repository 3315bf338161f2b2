"""Three workers take turns on the same connectors. The first two stop at chosen records.

A row stops a worker if its column `trap0` or `trap1` holds a word, because that worker's config casts the column to a number.
Ottla commits whole polls, so the record before each trap is large enough to end its poll.
"""
import collections
import contextlib
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from ...connect.worker import Settings
from ...servers import Node
from ...waiting import until
from ..debezium import ChangesWorker, Topics, read_topics, wait_for_topics
from ..servers import Postgres
from .configs import WITHOUT_SCHEMAS, config, wait_for_reader

ROWS = 600
LAST = -1
# These numbers are short in the log and long in a record.
PAD = "{" + ",".join(["1e10000"] * 71) + "}"

Offset = dict[str, Any]


class Place(NamedTuple):
    """`write` makes a transaction whose trap is behind the place. `offset` has the fields that prove the stop there."""
    write: Callable[[Postgres, str, int], None]
    offset: Offset


def _row(table: str, turn: int, number: int, trap: str = "null") -> str:
    return f"insert into {table} (id, trap{turn}) values ({1000 * (turn + 1) + number}, {trap});"


def _large(database: Postgres, table: str, turn: int) -> None:
    """Another transaction commits in its middle, so that positions of events do not rise in the stream."""
    first = 1000 * (turn + 1)
    with database.connect() as other, other.transaction():
        other.execute(f"insert into {table} (id, trap{turn}, pad) select {first} + n, case when n = 300 then 'stop' end, "
                      f"case when n = 299 then '{PAD}'::numeric[] end from generate_series(1, {ROWS}) n")
        database.sql(f"update {table} set version = version + 1 where id = 1")
        other.execute(f"update {table} set version = 1 where id between {first + 1} and {first + 10}")


def _copy(database: Postgres, table: str, turn: int) -> None:
    """COPY logs its rows at one position, which is also that of the transaction's begin."""
    with database.connect() as other, other.cursor().copy(f"copy {table} (id, trap{turn}, pad) from stdin") as rows:
        for number in range(3):
            rows.write_row((1000 * (turn + 1) + number, "stop" if number == 1 else None, PAD if number == 0 else None))


def _message(before: int) -> Callable[[Postgres, str, int], None]:
    def write(database: Postgres, table: str, turn: int) -> None:
        message = f"select pg_logical_emit_message(true, '{table}', repeat('{turn}', 710000));"
        rows = [_row(table, turn, number) for number in range(before)]
        database.sql("".join([*rows, message, _row(table, turn, 8, "'stop'"), _row(table, turn, 9)]))

    return write


PLACES = {
    "snapshot": Place(lambda *_: None, {"snapshot": "INITIAL", "snapshot_completed": False}),
    "large": Place(_large, {"messageType": "INSERT"}),
    "first": Place(_copy, {"messageType": "INSERT", "lsn_events_processed": 1}),
    "message": Place(_message(1), {"messageType": "MESSAGE"}),
    "first_message": Place(_message(0), {"messageType": "MESSAGE"}),
}


def take_turns(kinds: tuple[str, str, str], node: Node) -> None:
    tables = {f"{kinds[0]}_{name}": place for name, place in PLACES.items()}
    stops: dict[str, Offset] = {}
    with Postgres(node.directory) as database:
        _create(database, list(tables))
        for turn, kind in enumerate(kinds[:2]):
            with _worker(node, database, kinds, turn) as worker:
                if turn == 0:
                    _wait_for_snapshots(node, database, worker, list(tables)[1:])
                for table, place in tables.items():
                    place.write(database, table, turn)
                for table, place in tables.items():
                    stops[table] = _wait_for_stop(worker, table, place, stops.get(table))
                if kind == "ottla" and kinds[0] == "debezium":
                    _assert_once(read_topics(node, f"{kinds[0]}_"), list(tables)[1:])
        with _worker(node, database, kinds, 2) as worker:
            for table in tables:
                database.sql(f"update {table} set version = version + 1 where id = 2; insert into {table} (id) values ({LAST})")
            topics = wait_for_topics(node, f"{kinds[0]}_", lambda topics: all(_is_equal(database, topics, table) for table in tables),
                                     lambda: {table: worker.trace(table)[:300] for table in tables})
    for table in list(tables)[1:]:
        reads = sum(row["__op"] == "r" for row in _rows(topics, table))
        assert reads == ROWS, f"{table} was copied again: {reads} reads"
        messages = {record.value["message"]["content"][:4] for record in topics.get(f"{table}.message", [])}
        assert len(messages) == (2 if "message" in table else 0), f"{table} has the messages {messages}"
    if "debezium" not in kinds:
        _assert_once(topics, list(tables))


def _create(database: Postgres, tables: list[str]) -> None:
    for table in tables:
        database.sql(f"create table {table} (id int primary key, version int not null default 0, trap0 text, trap1 text, pad numeric[]);"
                     f"insert into {table} (id) select generate_series(1, {ROWS})")
    database.sql(f"update {tables[0]} set trap0 = 'stop' where id = 250; update {tables[0]} set trap1 = 'stop' where id = 450;"
                 f"update {tables[0]} set pad = '{PAD}' where id in (100, 300);"
                 f"cluster {tables[0]} using {tables[0]}_pkey; create publication dbz_publication for all tables")


@contextlib.contextmanager
def _worker(node: Node, database: Postgres, kinds: tuple[str, str, str], turn: int) -> Iterator[ChangesWorker]:
    with ChangesWorker(node, f"turns-{kinds[0]}") as worker:
        worker.start(kinds[turn])
        for table in (f"{kinds[0]}_{name}" for name in PLACES):
            worker.configure(table, config(database, table, _settings(table, turn)))
        yield worker
        worker.stop()


def _settings(table: str, turn: int) -> Settings:
    return WITHOUT_SCHEMAS | {
        "table.include.list": f"public.{table}", "message.prefix.include.list": table, "snapshot.fetch.size": "100",
        "transforms": "flat,trap",
        "transforms.flat.type": "io.debezium.transforms.ExtractNewRecordState", "transforms.flat.add.fields": "op",
        "transforms.trap.type": "org.apache.kafka.connect.transforms.Cast$Value", "transforms.trap.spec": f"trap{turn}:int32",
        "decimal.handling.mode": "string", "task.buffer.bytes": str(2 << 20),
    }


def _wait_for_snapshots(node: Node, database: Postgres, worker: ChangesWorker, tables: list[str]) -> None:
    for table in tables:
        wait_for_reader(database, worker, table)
    wait_for_topics(node, tables[0].split("_")[0] + "_", lambda topics: all(len(_rows(topics, table)) == ROWS for table in tables))


def _wait_for_stop(worker: ChangesWorker, table: str, place: Place, earlier: Offset | None) -> Offset:
    """Returns the offset. That of the turn before has the same form, so it must have moved, too."""
    def has_stopped() -> bool:
        offset = worker.offset(table)
        return worker.states(table)[1:] == ["FAILED"] and place.offset.items() <= offset.items() and offset != earlier

    until(f"{table} stops at its place", has_stopped, lambda: (worker.offset(table), worker.trace(table)[:500]), pause_s=0.3)
    return worker.offset(table)


def _rows(topics: Topics, table: str) -> list[dict[str, Any]]:
    return [record.value for record in topics.get(f"{table}.public.{table}", [])]


def _is_equal(database: Postgres, topics: Topics, table: str) -> bool:
    """Returns whether the newest record of each key equals its row."""
    return {row["id"]: row["version"] for row in _rows(topics, table)} == dict(database.sql(f"select id, version from {table}"))


def _assert_once(topics: Topics, tables: list[str]) -> None:
    for table in tables:
        messages = [record.value["message"]["content"][:4] for record in topics.get(f"{table}.message", [])]
        counts = collections.Counter([*((row["id"], row["version"]) for row in _rows(topics, table)), *messages])
        assert max(counts.values()) == 1, f"{table} has records twice: {counts.most_common(5)}"
