"""Random tables, values and changes go through a source, topics and the sink. Then both sides have the same rows."""
import contextlib
import dataclasses
import os
import random
from collections.abc import Iterator

from ...connect.worker import Settings, Worker
from ...servers import Node
from ...waiting import until
from ..servers import Database, MariaDb, Postgres
from . import columns
from .bench import CHANGES_SINK, WORKER, Rows
from .columns import ColumnType

TABLES, FIRST_ROWS, CHANGES = 8, 6, 25
NAMES = ("plain", "a.b", 'q"u`o', "Up per")
# The converter would put a column's default in the place of null.
NULLS = {"key.converter.replace.null.with.default": "false", "value.converter.replace.null.with.default": "false"}


@dataclasses.dataclass
class Table:
    """The column `n` numbers the rows. The columns `c0`, `c1` and so on follow it, and the first `keys` of them are the key."""
    name: str
    types: list[ColumnType]
    keys: int
    required: set[int]
    # Further columns and indexes, which the database fills.
    extras: list[str]

    def definition(self) -> str:
        typed = (f"c{at} {kind.sql} {'not null' if at in self.required else 'null'}" for at, kind in enumerate(self.types))
        key = f"primary key ({', '.join(f'c{at}' for at in range(self.keys))})"
        return f"(n int not null, {', '.join([*typed, *self.extras, key])})"

    def literal(self, dice: random.Random, at: int) -> str:
        return "null" if at not in self.required and dice.random() < 0.15 else self.types[at].literal(dice)


def _name(database: Database, schema: str, table: Table) -> str:
    quote = '"' if isinstance(database, Postgres) else "`"
    return f"{schema}.{quote}{table.name.replace(quote, quote * 2)}{quote}"


class Round:
    """The source's tables are in the schema or database `s` with the seed behind it, and the sink's in `t`."""

    def __init__(self, seed: int, source: Database, target: Database, worker: Worker) -> None:
        self.dice = random.Random(seed)
        self.source = source
        self.target = target
        self.worker = worker
        self.name = f"r{source.port}_{seed}"
        self.schemas = (f"s{seed}", f"t{seed}")
        self.is_postgres = isinstance(source, Postgres)
        self.creates = source is not target or self.dice.random() < 0.3
        self.modes = self._modes()
        self.tables = [self._table(at) for at in range(TABLES)]
        self.rows = 0

    def run(self) -> None:
        charset = "" if self.is_postgres else "character set utf8mb4"
        self.source.sql(f"create schema {self.schemas[0]} {charset}")
        # Tables that the sink creates must hold all characters, whatever the default is.
        if self.creates:
            charset = "" if isinstance(self.target, Postgres) else "character set latin1"
        self.target.sql(f"create schema {self.schemas[1]} {charset}")
        for table in self.tables:
            self._create(table)
            for _ in range(FIRST_ROWS):
                self._insert(table)
        self._start()
        self._compare()
        for _ in range(CHANGES * TABLES):
            self._change(self.dice.choice(self.tables))
        # This changes each row last, so equal tables mean that the sink has applied all records.
        for table in self.tables:
            self._insert(table)
            self.source.sql(f"update {self._source_name(table)} set n = -n")
        self._compare()
        for side in ("in", "out"):
            self.worker.call("DELETE", f"/connectors/{self.name}-{side}")
        if self.is_postgres:
            unused = "select pg_drop_replication_slot(slot_name) from pg_replication_slots where not active"
            self.source.sql(unused)

    def _modes(self) -> Settings:
        """Returns modes that lose nothing."""
        times = ["adaptive_time_microseconds", "microseconds", "isostring"] if self.is_postgres else ["adaptive_time_microseconds"]
        modes = {"time.precision.mode": self.dice.choice(times), "skipped.operations": "none",
                 "decimal.handling.mode": self.dice.choice(["precise"] if self.creates else ["precise", "string"])}
        if self.is_postgres:
            return modes | {"interval.handling.mode": "string", "hstore.handling.mode": self.dice.choice(["json", "map"]),
                            "include.unknown.datatypes": "true"}
        return modes | {"enable.time.adjuster": "false", "bigint.unsigned.handling.mode": self.dice.choice(["long", "precise"])}

    def _table(self, number: int) -> Table:
        dice = self.dice
        types = columns.portable(self.is_postgres)
        if self.source is self.target:
            types += columns.of_postgres(self.modes) if self.is_postgres else columns.of_mysql(isinstance(self.source, MariaDb))
        types = [kind for kind in types if kind.is_creatable or not self.creates]
        key = dice.choices([kind for kind in types if kind.can_be_key], k=dice.randint(1, 2))
        if not self.is_postgres and dice.random() < 0.2:
            key[0] = ColumnType("int auto_increment", columns.one_of(*map(str, range(9))))
        others = dice.choices(types, k=dice.randint(0, 9)) + dice.choices([kind for kind in types if kind.is_large], k=dice.randint(0, 2))
        required = {at for at in range(len(key + others)) if at < len(key) or dice.random() < 0.3}
        generated = "twice bigint generated always as (n * 2) stored" + " not null" * self.is_postgres
        extras = [generated, "unique (n)"] + ["drawn int generated always as identity"] * self.is_postgres
        return Table(f"{dice.choice(NAMES)}{number}", key + others, len(key), required, [it for it in extras if dice.random() < 0.3])

    def _source_name(self, table: Table) -> str:
        return _name(self.source, self.schemas[0], table)

    def _create(self, table: Table) -> None:
        name = self._source_name(table)
        self.source.sql(f"create table {name} {table.definition()}")
        if not self.creates:
            self.target.sql(f"create table {_name(self.target, self.schemas[1], table)} {table.definition()}")
        if not self.is_postgres:
            return
        for at, kind in enumerate(table.types):
            if kind.is_large:
                self.source.sql(f"alter table {name} alter c{at} set storage external")
        # PostgreSQL refuses this identity beside a generated column that is not published.
        if self.dice.random() < 0.2 and "stored" not in str(table.extras):
            self.source.sql(f"alter table {name} replica identity full")

    def _start(self) -> None:
        source = self.source
        kind = "postgresql.Postgres" if self.is_postgres else "mariadb.MariaDb" if isinstance(source, MariaDb) else "mysql.MySql"
        own = ({"database.dbname": source.DATABASE, "schema.include.list": self.schemas[0], "slot.name": self.name,
                "publication.name": self.name, "publication.autocreate.mode": "filtered"} if self.is_postgres
               else {"database.server.id": str(self.dice.randint(2, 2 ** 30)), "database.include.list": self.schemas[0]})
        self.worker.configure(f"{self.name}-in", self.modes | own | {
            "connector.class": f"io.debezium.connector.{kind}Connector", "database.hostname": "127.0.0.1",
            "database.port": str(source.port), "database.user": source.USER, "database.password": source.PASSWORD,
            "topic.prefix": self.name, "tombstones.on.delete": self.dice.choice(["true", "false"])})
        self.worker.configure(f"{self.name}-out", {
            # Small batches also end between the delete and the create of a changed key.
            "consumer.override.max.poll.records": self.dice.choice(["1", "3", "500"]),
            "connector.class": CHANGES_SINK, "connection.url": self.target.url, "connection.username": self.target.USER,
            "connection.password": self.target.PASSWORD, "topics.regex": f"{self.name}[.].+", "insert.mode": "upsert",
            "collection.name.format": self.schemas[1] + ".${source.table}", "quote.identifiers": "true",
            "primary.key.mode": "record_key", "delete.enabled": "true", "truncate.enabled": "true",
            "schema.evolution": "basic" if self.creates else "none", "consumer.override.metadata.max.age.ms": "500",
            "keyed.message.batch.mode": self.dice.choice(["deduplication", "passthrough"])})

    def _insert(self, table: Table) -> None:
        self.rows += 1
        names = "".join(f", c{at}" for at in range(len(table.types)))
        values = "".join(f", {table.literal(self.dice, at)}" for at in range(len(table.types)))
        self._attempt(f"insert into {self._source_name(table)} (n{names}) values ({self.rows}{values})")

    def _change(self, table: Table) -> None:
        name = self._source_name(table)
        numbers = [n for (n,) in self.source.sql(f"select n from {name} order by n")]
        kind = self.dice.choices(["insert", "update", "key", "delete", "truncate"], [30, 30, 20, 18, 1])[0]
        if kind == "insert" or not numbers:
            self._insert(table)
        elif kind == "truncate":
            self.source.sql(f"truncate {name}")
        elif kind == "delete":
            self.source.sql(f"delete from {name} where n = {self.dice.choice(numbers)}")
        else:
            at = self.dice.randrange(table.keys if kind == "key" else len(table.types))
            update = f"update {name} set c{at} = {table.literal(self.dice, at)} where n = {self.dice.choice(numbers)}"
            with self._row_image():
                self._attempt(update)

    @contextlib.contextmanager
    def _row_image(self) -> Iterator[None]:
        """Lets the binlog omit unchanged large values in half of the updates."""
        if not self.is_postgres:
            self.source.sql(f"set binlog_row_image = {self.dice.choice(['FULL', 'NOBLOB'])}")
        yield
        if not self.is_postgres:
            self.source.sql("set binlog_row_image = FULL")

    def _attempt(self, statement: str) -> None:
        """A random key may be taken."""
        with contextlib.suppress(self.source.driver().IntegrityError):
            self.source.sql(statement)

    def _compare(self) -> None:
        def is_equal(table: Table, expected: Rows) -> bool:
            states = self.worker.call("GET", "/connectors?expand=status").body.values()
            traces = [task["trace"] for state in states for task in state["status"]["tasks"] if task.get("trace")]
            assert not traces, traces
            return self._copied(table) == expected

        for table in self.tables:
            expected = self._select(self.source, self.schemas[0], table)
            until(f"{table.name} {table.definition()} is copied",
                  lambda table=table, expected=expected: is_equal(table, expected),  # type: ignore[misc]
                  lambda table=table, expected=expected: _difference(expected, self._copied(table) or []), pause_s=0.3)  # type: ignore[misc]

    def _copied(self, table: Table) -> Rows | None:
        """Returns None until the sink has created the table."""
        try:
            return self._select(self.target, self.schemas[1], table)
        except self.target.driver().ProgrammingError:
            return None

    def _select(self, database: Database, schema: str, table: Table) -> Rows:
        is_text = self.is_postgres and self.source is self.target
        shown = [f"c{at}::{kind.sql.split(' default')[0]}::text" if is_text else kind.shown.replace("#", f"c{at}")
                 for at, kind in enumerate(table.types)]
        # Only the target itself can compute a generated column that PostgreSQL does not publish.
        filled = [extra.split()[0] for extra in table.extras if "generated" in extra and not (self.creates and self.is_postgres)]
        return database.sql(f"select {', '.join(['n', *shown, *filled])} from {_name(database, schema, table)} order by n")


def _difference(expected: Rows, found: Rows) -> list[str]:
    """Returns the first rows that only one side has, with long values cut off."""
    sides = (("source", expected, found), ("target", found, expected))
    return [f"{side}: {[str(value)[:60] for value in row]}" for side, rows, others in sides for row in [it for it in rows if it not in others][:2]]


def check(source_kind: type[Database], target_kind: type[Database], rounds: int, node: Node) -> None:
    """The seeds are new each time. A failure names its seed, and `OTTLA_SEED` makes that the first."""
    first = int(os.environ.get("OTTLA_SEED") or random.randrange(10 ** 9))
    with contextlib.ExitStack() as stack:
        source = stack.enter_context(source_kind(node.directory))
        target = source if target_kind is source_kind else stack.enter_context(target_kind(node.directory))
        worker = stack.enter_context(Worker(node, f"chance-{source.port}", WORKER | NULLS))
        worker.start()
        modes = "set sql_mode = 'STRICT_ALL_TABLES,NO_BACKSLASH_ESCAPES,NO_AUTO_VALUE_ON_ZERO'"
        source.sql(columns.POSTGRES_TYPES if isinstance(source, Postgres) else modes)
        for seed in range(first, first + rounds):
            try:
                Round(seed, source, target, worker).run()
            except Exception as error:
                raise RuntimeError(f"OTTLA_SEED={seed}: {error}") from error
