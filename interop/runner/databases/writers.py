"""Sixteen writers that change ten tables, and the judge of the topics that their changes must give."""
import collections
import contextlib
import itertools
import json
import random
import threading
from subprocess import PIPE
from typing import Any

from .. import cache
from ..background import on_threads
from ..connect.worker import Settings
from ..processes import Process
from ..servers import Node
from .servers import Database, Postgres

WRITERS = 16
TABLES = [f"t{number}" for number in range(10)]
TRUNCATED = "t8"
# It has no key and gets only inserts. Its name puts it into the middle of the snapshot.
JOURNAL = "t4_journal"
PAUSE_S = 0.05

# Table, operation, id and version. A delete has no version, and a truncate has neither.
Change = tuple[str, str, int, int]


def connector(database: Database, prefix: str) -> Settings:
    """Returns the smallest config that both Debezium and Ottla run, apart from the schema history of MySQL."""
    common = {"topic.prefix": prefix, "database.hostname": "127.0.0.1", "database.port": str(database.port),
              "database.user": database.USER, "database.password": database.PASSWORD,
              "key.converter.schemas.enable": "false", "value.converter.schemas.enable": "false",
              "key.converter": "org.apache.kafka.connect.json.JsonConverter",
              "value.converter": "org.apache.kafka.connect.json.JsonConverter"}
    if isinstance(database, Postgres):
        return common | {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
                         "database.dbname": database.DATABASE}
    name = {"mysql": "mysql.MySqlConnector", "mariadb": "mariadb.MariaDbConnector"}[database.SCHEME]
    return common | {"connector.class": f"io.debezium.connector.{name}", "database.server.id": "184",
                     "database.include.list": database.DATABASE, "include.schema.changes": "false"}


def topic_prefix(database: Database, prefix: str) -> str:
    return f"{prefix}.{'public' if isinstance(database, Postgres) else database.DATABASE}."


def fill(database: Database, table: str, rows: int, step: int = 1) -> None:
    """Creates a table with the ids 0, step, 2 * step and so on."""
    database.sql(f"create table {table} (id bigint primary key, version bigint not null, note varchar(40))")
    database.sql(f"insert into {table} values (0, 0, 'a row of the first snapshot')")
    count = 1
    while count < rows:
        more = min(count, rows - count)
        database.sql(f"insert into {table} select id + {count * step}, version, note from {table} where id < {more * step}")
        count += more


class Writers:
    """Each id has one writer, so that its versions rise. Half of the ids are free for inserts and new keys."""

    def __init__(self, database: Database, rows: int) -> None:
        self.ids = 2 * rows // len(TABLES)
        self.committed: list[Change] = []
        # The table and id at which the snapshot stands. Half of the changes go there, where the races are.
        self.focus = (TABLES[0], 0)
        self._versions = itertools.count(1)
        for table in TABLES:
            fill(database, table, self.ids // 2, step=2)
        database.sql(f"create table {JOURNAL} (id bigint, version bigint)")
        database.sql(f"insert into {JOURNAL} select -id - 1, version from t0 where id < 200")

    def running(self, database: Database) -> contextlib.AbstractContextManager[None]:
        def write(number: int, done: threading.Event) -> None:
            with contextlib.closing(database.connect()) as connection, connection.cursor() as cursor:
                if not isinstance(database, Postgres):
                    cursor.execute("set session transaction isolation level read committed")
                while not done.wait(random.uniform(0, 2 * PAUSE_S)):
                    self._transact(database, cursor, number)

        return on_threads(WRITERS, write)

    def finish(self, database: Database) -> None:
        """Inserts a last row into each table."""
        for table in [*TABLES, JOURNAL]:
            version = next(self._versions)
            database.sql(f"insert into {table} (id, version) values ({self.ids + WRITERS}, {version})")
            self.committed.append((table, "c", self.ids + WRITERS, version))

    def _transact(self, database: Database, cursor: Any, writer: int) -> None:
        if writer == 0 and random.random() < 0.02:
            cursor.execute(f"truncate table {TRUNCATED}")
            self.committed.append((TRUNCATED, "t", 0, 0))
            return
        cursor.execute("begin")
        try:
            changes = [change for _ in range(random.randint(1, 5)) for change in self._change(cursor, writer)]
        except database.driver().IntegrityError:
            changes = []
        is_committed = bool(changes) and random.random() < 0.9
        cursor.execute("commit" if is_committed else "rollback")
        self.committed += changes if is_committed else []

    def _change(self, cursor: Any, writer: int) -> list[Change]:
        table, start = self.focus
        span = 200
        if table not in TABLES or random.random() < 0.5:
            table, start, span = random.choice(TABLES), 0, self.ids
        # A writer has pairs of ids, of which the even one has a row at first.
        old, new = ((start + random.randrange(span)) % self.ids // (2 * WRITERS) * 2 * WRITERS + 2 * writer for _ in range(2))
        old, new, version = old + (random.random() < 0.2), new + 1, next(self._versions)
        choices: list[tuple[str, list[Change]]] = [
            (f"update {table} set version = {version} where id = {old}", [(table, "u", old, version)]),
            (f"delete from {table} where id = {old}", [(table, "d", old, 0)]),
            (f"insert into {table} values ({new}, {version}, 'new')", [(table, "c", new, version)]),
            (f"update {table} set id = {new}, version = {version} where id = {old} and id <> {new}",
             [(table, "d", old, 0), (table, "c", new, version)]),
            (f"insert into {JOURNAL} values ({-1000 - version}, {version})", [(JOURNAL, "c", -1000 - version, version)]),
        ]
        ((statement, changes),) = random.choices(choices, weights=[8, 1, 1, 1, 1])
        cursor.execute(statement)
        return changes if cursor.rowcount == 1 else []


class Replay:
    """Builds the tables from their topics, and fails at a record that takes a key back."""

    def __init__(self, node: Node, prefix: str) -> None:
        self.rows: dict[str, dict[int, int]] = collections.defaultdict(dict)
        self.changes: collections.Counter[Change] = collections.Counter()
        self._copied: set[tuple[str, int]] = set()
        self._changed: set[str] = set()
        program = cache.python_program("librdkafka", cache.INTEROP / "lanes" / "databases" / "topics.py")
        with Process([*program, node.address, prefix], stdout=PIPE) as reader:
            for topic, _, value, _ in map(json.loads, reader.stdout or ()):
                if value:
                    self._take(topic.removeprefix(prefix), json.loads(value))
            assert reader.wait() == 0, f"the topics of {prefix} cannot be read"

    def _take(self, table: str, value: dict[str, Any]) -> None:
        operation, rows = value["op"], self.rows[table]
        key = (value["after"] or value["before"] or {"id": 0})["id"]
        version = value["after"]["version"] if value["after"] else 0
        if operation != "r":
            self.changes[table, operation, key, version] += 1
            self._changed.add(table)
        else:
            assert table not in self._changed, f"{table} {key} is copied behind a change"
            assert (table, key) not in self._copied, f"{table} {key} is copied twice"
            self._copied.add((table, key))
        if operation == "c":
            assert key not in rows, f"{table} {key} is inserted, but its topic has it"
        if operation == "t":
            rows.clear()
        elif operation == "d":
            rows.pop(key, None)
        else:
            assert version >= rows.get(key, 0), f"{table} {key} goes back from version {rows[key]} to {version}"
            rows[key] = version

    def check(self, database: Database, writers: Writers) -> None:
        expected = collections.Counter(writers.committed)
        missing = list(expected - self.changes)
        surplus = list(self.changes - expected)
        assert not missing and not surplus, f"{len(missing)} changes are missing: {missing[:5]}; {len(surplus)} are too many: {surplus[:5]}"
        for table in [*TABLES, JOURNAL]:
            differences = set(database.sql(f"select id, version from {table}")) ^ set(self.rows[table].items())
            assert not differences, f"{table} and its topic differ in {len(differences)} rows: {sorted(differences)[:5]}"
