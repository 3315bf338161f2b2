"""Random histories of tables whose constraints or triggers tie their rows give equal copies, with batches of each size."""
import contextlib
import dataclasses
import os
import random

from ...connect.worker import Worker
from ...servers import Node
from ...waiting import until
from ..servers import Database, MariaDb, Postgres
from .bench import CHANGES_SINK, WORKER

BATCH_SIZES = (1, 3, 500)
FIRST_ROWS, TRANSACTIONS = 12, 40


@dataclasses.dataclass
class TiedTable:
    """The columns are `id`, `parent`, `place` and `n`. In all statements, `@` is the schema and `#` the table."""
    name: str
    constraints: str
    further: tuple[str, ...] = ()
    # The statements of a history, beside `CHANGES`. `{a}` and `{b}` are keys of rows, and `{new}` is a new number.
    changes: tuple[str, ...] = ()
    # The table that a trigger fills.
    ledger: str | None = None
    # The statements that only the copies get.
    of_copy: tuple[str, ...] = ()


CHANGES = (
    "insert into # values ({new}, {a}, {new}, 0)", "insert into # values ({new}, {a}, {new}, 0), ({new} + 1, {new}, {new} + 1, 0)",
    "insert into # values ({new}, {new} + 1, {new}, 0), ({new} + 1, {a}, {new} + 1, 0)", "update # set n = n + 1 where id in ({a}, {b})",
    "update # set parent = {b} where id = {a}", "update # set parent = null where id = {a}", "delete from # where id = {a}",
    "update # set parent = {b} where parent = {a}; delete from # where id = {a}", "delete from # where id = {a} or parent = {a}",
    "update # set id = {new} where id = {a}", "delete from # where id = {a}; insert into # values ({a}, {b}, {new}, 0)")
TREE = "primary key (id), foreign key (parent) references # (id)"
SHIFTS = ("update # set $ = $ + 1 where $ >= {a}", "update # set $ = $ - 1 where $ <= {a}", "update # set $ = {a} + {b} - $ where $ in ({a}, {b})",
          "insert into # values ({a}, null, {a}, -{new}); delete from # where $ = {a} and n <> -{new}")
# A row passes through the value of an unchanged row.
PASSING = "update # set $ = {b}, n = -{new} where $ = {a}; update # set $ = {new} where n = -{new}"
# The log has the delete of a parent before the changes that take its children away.
MERGE = ("merge into # t using (select id from # where {a} in (id, parent) order by id <> {a} offset 0) s on t.id = s.id "
         "when matched and t.id = {a} then delete when matched then update set parent = {b}")
LEDGER = "create table @.ledger (number serial primary key, id int, n int)"
NOTE = "insert into @.ledger (id, n) values (old.id, old.n)"


def _postgres_trigger(action: str) -> tuple[str, ...]:
    return (f"create function #() returns trigger language plpgsql as 'begin {action}; return null; end'",
            "create trigger tie after delete on # for each row execute function #()")


def _shifts(column: str) -> tuple[str, ...]:
    return tuple(shift.replace("$", column) for shift in (*SHIFTS, PASSING))


COMMON = [TiedTable("cascading", f"{TREE} on delete cascade on update cascade",
                    changes=("update # set id = id + 100000 where id in ({a}, {b}) or parent = {a}",)),
          TiedTable("orphaning", f"{TREE} on delete set null"), TiedTable("restricting", TREE)]
OF_POSTGRES = [
    TiedTable("deferring", f"{TREE} deferrable", changes=("update # set id = {new} where id = {a}; update # set parent = {new} where parent = {a}",)),
    TiedTable("merging", f"{TREE} on delete cascade", changes=(MERGE,)),
    TiedTable("counted", f"{TREE} on delete cascade on update cascade", of_copy=("alter table # alter id add generated always as identity",)),
    TiedTable("following", f"{TREE} on delete set null on update cascade"),
    TiedTable("coded", "primary key (id), unique (place), foreign key (parent) references # (place) on delete cascade on update cascade",
              changes=("update # set place = {new} where place = {a}; update # set place = {a} where id = {b}",)),
    TiedTable("places", "primary key (id), unique (place) deferrable", changes=_shifts("place")),
    TiedTable("shifting", "primary key (id) deferrable", ("alter table # replica identity full",), _shifts("id")),
    TiedTable("pruning", "primary key (id)", _postgres_trigger("delete from # where parent = old.id")),
    TiedTable("noting", "primary key (id)", (LEDGER, *_postgres_trigger(NOTE)), ledger="ledger")]
OF_MYSQL = [TiedTable("noting", "primary key (id)", (LEDGER, f"create trigger @.tie after delete on # for each row {NOTE}"), ledger="ledger")]


class TiedRound:
    """One source feeds a sink for each size of batches. Each side has a schema or database of its own."""

    def __init__(self, seed: int, database: Database, worker: Worker) -> None:
        self.dice = random.Random(seed)
        self.database = database
        self.worker = worker
        self.name = f"tied{database.port}_{seed}"
        self.source = f"s{seed}"
        self.targets = {size: f"t{seed}_{size}" for size in BATCH_SIZES}
        self.is_postgres = isinstance(database, Postgres)
        self.tables = COMMON + (OF_POSTGRES if self.is_postgres else OF_MYSQL)
        self.new = 100

    def run(self) -> None:
        for schema in (self.source, *self.targets.values()):
            self.database.sql(f"create schema {schema}")
            for table in self.tables:
                own = table.further + (() if schema == self.source else table.of_copy)
                for statement in (f"create table # (id int, parent int, place int, n int, {table.constraints})", *own):
                    self._sql(schema, table, statement)
        for table in self.tables:
            self._plant(table)
        self._start()
        self._compare()
        for table in self.tables:
            committed = sum(self._transact(table) for _ in range(TRANSACTIONS))
            assert committed, f"the source refuses every change of {table.name}"
            # This row is the last change, so equal tables mean that the sink has applied all records.
            self._sql(self.source, table, "insert into # values (-1000, null, -1000, 0)")
        self._compare()
        for name in self.worker.call("GET", "/connectors").body:
            self.worker.call("DELETE", f"/connectors/{name}")
        if self.is_postgres:
            self.database.sql("select pg_drop_replication_slot(slot_name) from pg_replication_slots where not active")

    def _sql(self, schema: str, table: TiedTable, statement: str) -> list[tuple[int, ...]]:
        return self.database.sql(statement.replace("#", f"@.{table.name}").replace("@", schema))

    def _plant(self, table: TiedTable) -> None:
        """Fills the source with a tree, whose snapshot has children before their parents."""
        keys = self.dice.sample(range(FIRST_ROWS), FIRST_ROWS)
        rows = (f"({key}, {self.dice.choice(keys[:at]) if at else 'null'}, {key}, 0)" for at, key in enumerate(keys))
        self._sql(self.source, table, f"insert into # values {', '.join(rows)}")

    def _transact(self, table: TiedTable) -> bool:
        """Returns whether the constraints allow a random transaction."""
        keys = [key for (key,) in self._sql(self.source, table, "select id from # order by id")] or ["null"]
        statements = ["begin", *["set constraints all deferred"] * self.is_postgres]
        for change in self.dice.choices(CHANGES + table.changes * 3, k=self.dice.randint(1, 3)):
            self.new += 100
            statements.append(change.format(a=self.dice.choice(keys), b=self.dice.choice(keys), new=self.new))
        try:
            self._sql(self.source, table, "; ".join([*statements, "commit"]))
        except self.database.driver().DatabaseError:
            self.database.sql("rollback")
            return False
        return True

    def _start(self) -> None:
        database = self.database
        kind = "postgresql.Postgres" if self.is_postgres else "mariadb.MariaDb" if isinstance(database, MariaDb) else "mysql.MySql"
        own = ({"database.dbname": database.DATABASE, "slot.name": self.name, "publication.name": self.name,
                "publication.autocreate.mode": "filtered"} if self.is_postgres else {"database.server.id": "77"})
        self.worker.configure(f"{self.name}-in", own | {
            "connector.class": f"io.debezium.connector.{kind}Connector", "database.hostname": "127.0.0.1",
            "database.port": str(database.port), "database.user": database.USER, "database.password": database.PASSWORD,
            "topic.prefix": self.name, "table.include.list": ",".join(f"{self.source}.{table.name}" for table in self.tables),
            "tombstones.on.delete": self.dice.choice(["true", "false"])})
        for size, schema in self.targets.items():
            self.worker.configure(f"{self.name}-{size}", {
                "consumer.override.max.poll.records": str(size), "batch.size": str(self.dice.choice(BATCH_SIZES)),
                "connector.class": CHANGES_SINK, "connection.url": database.url, "connection.username": database.USER,
                "connection.password": database.PASSWORD, "topics.regex": f"{self.name}[.].+", "insert.mode": "upsert",
                "collection.name.format": schema + ".${source.table}", "primary.key.mode": "record_key", "delete.enabled": "true",
                "consumer.override.metadata.max.age.ms": "500"})

    def _rows(self, schema: str, table: TiedTable) -> list[tuple[int, ...]]:
        ledger = self._sql(schema, table, f"select id, n from @.{table.ledger} order by number") if table.ledger else []
        return self._sql(schema, table, "select * from # order by id") + ledger

    def _compare(self) -> None:
        for table in self.tables:
            for schema in self.targets.values():
                self._wait_for_copy(schema, table)

    def _wait_for_copy(self, schema: str, table: TiedTable) -> None:
        expected = self._rows(self.source, table)

        def is_equal() -> bool:
            states = self.worker.call("GET", "/connectors?expand=status").body.values()
            traces = [task["trace"] for state in states for task in state["status"]["tasks"] if task["state"] != "RUNNING" and task.get("trace")]
            assert not traces, traces
            return self._rows(schema, table) == expected

        until(f"{schema}.{table.name} is {expected}", is_equal, lambda: self._rows(schema, table), pause_s=0.3)


def check(kind: type[Database], rounds: int, node: Node) -> None:
    """The seeds are new each time. A failure names its seed, and `OTTLA_SEED` makes that the first."""
    first = int(os.environ.get("OTTLA_SEED") or random.randrange(10 ** 9))
    with contextlib.ExitStack() as stack:
        database = stack.enter_context(kind(node.directory))
        worker = stack.enter_context(Worker(node, f"tied-{database.port}", WORKER))
        worker.start()
        for seed in range(first, first + rounds):
            try:
                TiedRound(seed, database, worker).run()
            except Exception as error:
                raise RuntimeError(f"OTTLA_SEED={seed}: {error}") from error
