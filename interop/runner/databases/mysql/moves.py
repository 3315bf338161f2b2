"""Debezium, Ottla and Debezium again continue each other's offsets in MySQL and MariaDB.

A transform fails at the row of a gate table. Both workers write in transactions, so each stops behind the poll before that row.
"""
import collections
from functools import partial
from typing import Any

from ...connect.worker import Settings
from ...servers import Node
from ...waiting import until
from ..debezium import ChangesWorker, Record
from ..servers import MySql
from .steps import (
    SERVERS,
    finish,
    numbers,
    plain_config,
    resume,
    stop,
    wait_for_trace,
    wait_until_streaming,
)

ROWS = 4000
# The connectors are named after the place at which they are stopped. Each has tables of its own.
STOPPED = ("snapshot", "large", "first")
CASES = (*STOPPED, "altered")
TABLES = ("a", "b_gate", "c", "d_gate", "e", "end")
TRANSFORMS = "org.apache.kafka.connect.transforms"
FAILURE = "no_such_field"


def gate(table: str) -> Settings:
    return {"transforms": "gate", "transforms.gate.type": f"{TRANSFORMS}.ExtractField$Key", "transforms.gate.field": FAILURE,
            "transforms.gate.predicate": "at", "predicates": "at", "predicates.at.type": f"{TRANSFORMS}.predicates.TopicNameMatches",
            "predicates.at.pattern": f".*{table}", "errors.restart.max": "0"}


class Move:
    def __init__(self, node: Node, db: MySql, worker: ChangesWorker) -> None:
        self.node, self.db, self.worker = node, db, worker
        # The event of the large transaction at which Debezium has stopped.
        self.first_stop = 0

    def name(self, case: str) -> str:
        return f"{case}{self.db.port}"

    def config(self, case: str) -> Settings:
        return plain_config(self.node, self.db, self.name(case), 1000 + CASES.index(case)) | {
            "table.include.list": rf"shop\.{case}_.*", "include.schema.changes": "false", "snapshot.fetch.size": "500",
            "task.buffer.bytes": str(2 << 20)}

    def create_tables(self) -> None:
        for case in CASES:
            for table in TABLES[:-1]:
                self.db.sql(f"create table {case}_{table} (id bigint primary key, version int, note mediumtext)")
                count = ROWS if case == "snapshot" and "gate" not in table else 1
                self.db.sql(f"insert into {case}_{table} select -1 - n, 0, '' from {numbers(count)}")
            self.db.sql(f"create table {case}_end (id bigint primary key)")

    def begin_with_debezium(self) -> None:
        for case in CASES:
            self.worker.configure(self.name(case), self.config(case) | (gate("b_gate") if case == "snapshot" else {}))
        for case in CASES[1:]:
            # Only a streamed change gives an offset that is surely behind the snapshot.
            until("Debezium has an offset", partial(self.worker.offset, self.name(case)), partial(self.worker.trace, self.name(case)))
            finish(self.node, self.worker, self.db, self.name(case), f"{case}_end")
            wait_until_streaming(self.worker, self.name(case))
        for case, settings in (("large", {}), ("first", {"max.batch.size": "1"})):
            stop(self.worker, self.name(case))
            resume(self.worker, self.name(case), self.config(case) | gate("b_gate") | settings)
        self.db.sql(f"""begin; insert into large_a select n, 1, '' from {numbers(ROWS)}; delete from large_a where id between 0 and 99;
            insert into large_b_gate values (1, 1, '');
            insert into large_c select n, 1, '' from {numbers(ROWS)}; insert into large_d_gate values (1, 1, '');
            update large_c set version = 2 where id % 2 = 0; commit;
            begin; insert into first_a values (1, 1, ''); insert into first_b_gate values (1, 1, '');
            update first_a set version = 2; commit""")
        offsets = self.stop_at_gates()
        assert offsets["snapshot"]["snapshot"] and offsets["large"]["event"] > 1 and offsets["first"]["row"] == 1, offsets
        self.first_stop = offsets["large"]["event"]

    def go_on_with_ottla(self) -> None:
        if self.db.settings.get("gtid_mode"):
            self.db.sql("set gtid_next = 'AUTOMATIC:blue'; insert into altered_c values (1, 1, ''); set gtid_next = 'AUTOMATIC'")
        # The large row fills a poll, so that Ottla's offset is behind the first event.
        self.db.sql("""begin; insert into first_c values (1, 1, repeat('x', 800000)); insert into first_d_gate values (1, 1, '');
            update first_c set version = 2, note = ''; commit; update snapshot_a set version = 1 where id % 7 = 0;
            alter table altered_a add column more int default 5; insert into altered_a values (1, 1, '', 6)""")
        for case in CASES:
            resume(self.worker, self.name(case), self.config(case) | gate("d_gate"))
        finish(self.node, self.worker, self.db, self.name("altered"), "altered_end")
        offsets = self.stop_at_gates()
        assert offsets["snapshot"]["snapshot"] and offsets["large"]["event"] > self.first_stop and offsets["first"]["row"] == 1, offsets

    def end_with_debezium(self) -> None:
        self.db.sql("update snapshot_c set version = 2 where id % 5 = 0; update altered_a set version = 2, more = 7")
        for case in CASES:
            # Debezium makes a new history of schemas from the catalogue. An incomplete snapshot does that by itself.
            history = {"schema.history.internal.kafka.topic": f"second-history-{self.name(case)}"}
            # The old history is still right for tables without DDL.
            changed = {"snapshot": history, "first": {}}.get(case, history | {"snapshot.mode": "recovery"})
            resume(self.worker, self.name(case), self.config(case) | changed)
        for case in CASES:
            topics = finish(self.node, self.worker, self.db, self.name(case), f"{case}_end")
            for table in TABLES[:-1]:
                self.check(case, f"{case}_{table}", topics[f"{case}_{table}"])

    def stop_at_gates(self) -> dict[str, dict[str, Any]]:
        for case in STOPPED:
            wait_for_trace(self.worker, self.name(case), FAILURE)
        for case in CASES:
            stop(self.worker, self.name(case))
        return {case: self.worker.offset(self.name(case)) for case in CASES}

    def check(self, case: str, table: str, records: list[Record]) -> None:
        values = [(record.key["id"], record.value) for record in records if record.value]
        newest = {key: value["after"] for key, value in values}
        rows = {tuple(row.values()) for row in newest.values() if row}
        assert rows == set(self.db.sql(f"select * from {table}")), f"the newest records of {table} are not its rows"
        changes = collections.Counter((key, value["op"], (value["after"] or {}).get("version")) for key, value in values)
        repeated = [change for change, count in changes.items() if count > 1]
        assert case == "snapshot" or not repeated, f"{table} has {len(repeated)} records twice, such as {repeated[0]}"


def there_and_back(server: str, node: Node) -> None:
    with SERVERS[server](node.directory, {}) as db, ChangesWorker(node, f"moves{db.port}", {"exactly.once.source.support": "enabled"}) as worker:
        move = Move(node, db, worker)
        move.create_tables()
        for kind, turn in (("debezium", move.begin_with_debezium), ("ottla", move.go_on_with_ottla), ("debezium", move.end_with_debezium)):
            worker.start(kind)
            turn()
            worker.stop()
