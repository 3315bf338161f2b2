"""Random histories of parents and children in PostgreSQL give equal copies, although their topics and partitions have no common order."""
import contextlib
import os
import random

from ...connect.worker import Worker
from ...servers import Node
from ...waiting import until
from ..servers import Database, Postgres
from .bench import CHANGES_SINK, WORKER
from .ties import BATCH_SIZES, MERGE

FOLLOWING = "on delete cascade on update cascade"
# Each table has the columns `id`, `parent` and `n`. These are its parent table, and the actions of its foreign key.
TABLES = {"regions": ("regions", "on delete cascade"), "shops": ("regions", FOLLOWING), "sales": ("shops", FOLLOWING),
          "items": ("sales", "on delete cascade"), "notes": ("shops", "on delete set null on update cascade")}
# There are few keys, so that they come again. The source has a partition for each half of the keys of `shops`.
KEYS, TRANSACTIONS = 16, 60
# `@` is the schema, `#` a table and `%` one of its children. `{a}` and `{b}` are keys of its rows, and `{parent}` is that of a parent.
CHANGES = (
    "insert into # values ({free}, {parent}, 0)", "update # set n = n + 1 where id in ({a}, {b})", "update # set parent = {parent} where id = {a}",
    "delete from # where id = {a}", "update % set parent = {b} where parent = {a}; delete from # where id = {a}",
    "delete from # where id = {a}; insert into # values ({a}, {parent}, 0); insert into % values ({child}, {a}, 0)",
    "update # set id = {free} where id = {a}", "update # set id = {free} where id = {a}; insert into # values ({a}, {parent}, 0)",
    "with moved as (delete from # where id = {a} returning id) update % set parent = {b} where parent in (table moved)", MERGE)


class FamilyRound:
    """One source feeds a sink for each size of batches. The sinks' user is no superuser."""

    def __init__(self, seed: int, source: Postgres, target: Database, worker: Worker) -> None:
        self.dice = random.Random(seed)
        self.source = source
        self.target = target
        self.worker = worker
        self.name = f"family{target.port}_{seed}"
        self.schema = f"s{seed}"
        self.copies = {size: f"t{seed}_{size}" for size in BATCH_SIZES}
        self.partitions = 1 + 2 * (seed % 2)

    def run(self) -> None:
        self._create()
        self._fill()
        self._start()
        self._compare()
        for number in range(TRANSACTIONS):
            self._transact()
            if number % 10 == 9:
                self._fill()
        self._compare()
        for name in self.worker.call("GET", "/connectors").body:
            self.worker.call("DELETE", f"/connectors/{name}")
        self.source.sql("select pg_drop_replication_slot(slot_name) from pg_replication_slots where not active")

    def _create(self) -> None:
        for database, schema in ((self.source, self.schema), *((self.target, copy) for copy in self.copies.values())):
            database.sql(f"create schema {schema}")
            for table, (parent, actions) in TABLES.items():
                is_partitioned = table == "shops" and isinstance(database, Postgres)
                database.sql(f"create table {schema}.{table} (id int primary key, parent int, n int, foreign key (parent) "
                             f"references {schema}.{parent} (id) {actions}) {'partition by range (id)' * is_partitioned}")
                for half, bounds in enumerate((f"from (0) to ({KEYS // 2})", f"from ({KEYS // 2}) to ({KEYS})") * is_partitioned):
                    database.sql(f"create table {schema}.{table}{half} partition of {schema}.{table} for values {bounds}")
        for copy in self.copies.values():
            self.target.sql(f"grant usage, create on schema {copy} to copier; grant all on all tables in schema {copy} to copier"
                            if isinstance(self.target, Postgres) else f"grant all on {copy}.* to copier")

    def _keys(self, table: str) -> list[int]:
        return [key for (key,) in self.source.sql(f"select id from {self.schema}.{table} order by id")]

    def _free(self, table: str) -> int:
        return self.dice.choice(sorted(set(range(KEYS)) - set(self._keys(table))) or [0])

    def _used(self, table: str) -> int | str:
        keys = self._keys(table)
        return self.dice.choice(keys) if keys else "null"

    def _parent(self, table: str) -> int | str:
        """Most regions are roots, or one delete would empty all tables."""
        return "null" if table == "regions" and self.dice.random() < 0.6 else self._used(TABLES[table][0])

    def _fill(self) -> None:
        for table in TABLES:
            for _ in range(KEYS * 2 // 3 - len(self._keys(table))):
                self.source.sql(f"insert into {self.schema}.{table} values ({self._free(table)}, {self._parent(table)}, 0)")

    def _transact(self) -> None:
        child = self.dice.choice(list(TABLES))
        table = TABLES[child][0]
        change = self.dice.choice(CHANGES).format(a=self._used(table), b=self._used(table), parent=self._parent(table),
                                                  free=self._free(table), child=self._free(child))
        with contextlib.suppress(self.source.driver().IntegrityError):
            self.source.sql(change.replace("#", f"@.{table}").replace("%", f"@.{child}").replace("@", self.schema))

    def _start(self) -> None:
        source = self.source
        self.worker.configure(f"{self.name}-in", {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector", "database.hostname": "127.0.0.1",
            "database.port": str(source.port), "database.user": source.USER, "database.password": source.PASSWORD,
            "database.dbname": source.DATABASE, "slot.name": self.name, "publication.name": self.name, "topic.prefix": self.name,
            "publication.autocreate.mode": "filtered", "publish.via.partition.root": "true",
            "table.include.list": ",".join(f"{self.schema}.{table}" for table in TABLES),
            "topic.creation.default.partitions": str(self.partitions), "topic.creation.default.replication.factor": "1",
            "tombstones.on.delete": self.dice.choice(["true", "false"])})
        for size, copy in self.copies.items():
            self.worker.configure(f"{self.name}-{size}", {
                "consumer.override.max.poll.records": str(size), "tasks.max": str(self.dice.randint(1, 2)),
                "connector.class": CHANGES_SINK, "connection.url": self.target.url, "connection.username": "copier",
                "connection.password": "secret", "topics.regex": f"{self.name}[.].+", "insert.mode": "upsert",
                "collection.name.format": copy + ".${source.table}", "primary.key.mode": "record_key", "delete.enabled": "true",
                "offsets.table": f"{copy}.offsets", "consumer.override.metadata.max.age.ms": "500"})

    def _compare(self) -> None:
        def rows(database: Database, schema: str) -> dict[str, object]:
            return {table: database.sql(f"select * from {schema}.{table} order by id") for table in TABLES}

        def statuses() -> list[dict[str, str]]:
            return [task for state in self.worker.call("GET", "/connectors?expand=status").body.values() for task in state["status"]["tasks"]]

        def differences() -> list[object]:
            failed = [task for task in statuses() if task["state"] != "RUNNING" and task.get("trace")]
            assert not failed, failed
            return [(copy, table, found, expected[table]) for copy in self.copies.values()
                    for table, found in rows(self.target, copy).items() if found != expected[table]]

        expected = rows(self.source, self.schema)
        until("the copies equal their source", lambda: not differences(), lambda: (differences(), statuses()), pause_s=0.5)


def check(kind: type[Database], rounds: int, node: Node) -> None:
    """The seeds are new each time. A failure names its seed, and `OTTLA_SEED` makes that the first."""
    first = int(os.environ.get("OTTLA_SEED") or random.randrange(10 ** 9))
    with contextlib.ExitStack() as stack:
        source = stack.enter_context(Postgres(node.directory))
        target = source if kind is Postgres else stack.enter_context(kind(node.directory))
        target.sql("create user copier password 'secret'" if kind is Postgres
                   else f"create user copier identified by 'secret'; grant select on {target.DATABASE}.* to copier")
        worker = stack.enter_context(Worker(node, f"families-{target.port}", WORKER))
        worker.start()
        for seed in range(first, first + rounds):
            try:
                FamilyRound(seed, source, target, worker).run()
            except Exception as error:
                raise RuntimeError(f"OTTLA_SEED={seed}: {error}") from error
