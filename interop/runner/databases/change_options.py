"""The options that all connectors for changes have in common, on PostgreSQL."""
import argparse
import json
from typing import Any

from ..connect import Checks
from ..connect.worker import Settings
from ..servers import Node
from ..waiting import until
from . import debezium
from .debezium import ChangesWorker, Topics, payload, read_topics, wait_for_topics
from .servers import Postgres
from .writers import connector, fill

TABLES = """
create table "order-lines" (id int primary key, "1st name" varchar(30) not null, card varchar(16), mail varchar(40), token text,
                            remark text, price numeric(8, 2), picture bytea, made timestamp(3), secret int);
create table visits (page text not null, day date not null, count int);
create table zero (id int primary key);
create table ignored (id int primary key);
alter table "order-lines" replica identity full;
alter table visits replica identity full;
insert into "order-lines" select n, 'Ann', '1234', 'a@b.c', 'ä😀', 'a long remark', 1.5, 'ab', '2020-01-02 03:04:05.6', 7
  from generate_series(1, 3) n;
insert into visits values ('home', '2020-01-02', 1);
"""
CHANGES = [
    """insert into "order-lines" (id, "1st name") values (4, 'Bo'); insert into visits values ('shop', '2020-01-03', 2)""",
    """update "order-lines" set secret = 8 where id = 1; update "order-lines" set id = 5, price = 2 where id = 2""",
    """update visits set page = 'start' where page = 'home'; delete from "order-lines" where id = 3""",
    "truncate visits",
    "insert into zero values (0)",
]
OPTIONS = {
    "key.converter.schemas.enable": "true", "value.converter.schemas.enable": "true", "topic.delimiter": "-",
    "table.exclude.list": "public.IGN.*", "column.exclude.list": ".*secret", "message.key.columns": "public.visits:day,page",
    "column.mask.with.4.chars": ".*card", "column.mask.hash.SHA-256.with.salt.pepper": ".*token",
    "column.mask.hash.v2.MD5.with.salt.pepper": ".*mail", "column.truncate.to.6.chars": ".*remark",
    "column.propagate.source.type": ".*price", "datatype.propagate.source.type": ".*\\.date",
    "schema.name.adjustment.mode": "avro", "field.name.adjustment.mode": "avro", "decimal.handling.mode": "string",
    "binary.handling.mode": "hex", "time.precision.mode": "isostring", "skip.messages.without.change": "true",
    "skipped.operations": "none", "provide.transaction.metadata": "true", "topic.transaction": "log.transaction",
    "snapshot.select.statement.overrides": "public.visits",
    "snapshot.select.statement.overrides.public.visits": "select * from visits where count > 0",
}


def checks(_: argparse.Namespace) -> Checks:
    return {
        "signals from a table and a topic start snapshots; heartbeats": signals,
        "initial_only needs no slot, and when_needed copies again": modes,
    }


def debezium_checks(_: argparse.Namespace) -> Checks:
    return {"masks, keys, names and modes give Debezium's records": beside_debezium}


def beside_debezium(node: Node) -> None:
    debezium.compare(*(debezium.masked(_workload(node, kind)) for kind in ("debezium", "ottla")))


def _workload(node: Node, kind: str) -> Topics:
    """Both kinds have the same prefix, because records show it. A transform keeps their topics apart."""
    router = {"transforms": "apart", "transforms.apart.type": "org.apache.kafka.connect.transforms.RegexRouter",
              "transforms.apart.regex": "(.*)", "transforms.apart.replacement": f"{kind}.$1"}
    with Postgres(node.directory) as database, ChangesWorker(node, f"options-{kind}") as worker:
        database.sql(TABLES)
        worker.start(kind)
        worker.configure("options", connector(database, "options") | OPTIONS | router)
        wait_for_topics(node, f"{kind}.options", lambda topics: len(topics) == 2, lambda: worker.trace("options"))
        until("the snapshot is complete", lambda: worker.offset("options").get("snapshot_completed", True))
        for transaction in CHANGES:
            database.sql(transaction)
        topics = debezium.final_topics(node, f"{kind}.options", lambda topics: _ends(topics) == len(CHANGES), lambda: worker.trace("options"))
    return {name.removeprefix(kind): records for name, records in topics.items()}


def _ends(topics: Topics) -> int:
    return sum(payload(record.value)["status"] == "END" for name in topics if name.endswith("transaction") for record in topics[name])


def signals(node: Node) -> None:
    settings = {"snapshot.mode": "no_data", "signal.data.collection": "public.signals", "table.include.list": "public.items",
                "signal.enabled.channels": "source,kafka", "signal.kafka.bootstrap.servers": node.address,
                "notification.enabled.channels": "sink", "notification.sink.topic.name": "signals.news",
                "incremental.snapshot.chunk.size": "7", "heartbeat.interval.ms": "200", "topic.heartbeat.name": "signals.beats",
                "heartbeat.action.query": "update beats set version = version + 1"}
    with Postgres(node.directory) as database, ChangesWorker(node, "signals") as worker:
        fill(database, "items", 50)
        fill(database, "beats", 1)
        database.sql("create table signals (id varchar(42) primary key, type varchar(32) not null, data varchar(2048))")
        worker.start()
        worker.configure("signals", connector(database, "signals") | settings)
        until("the first offset is committed", lambda: worker.offset("signals"), lambda: worker.trace("signals"))
        for name, data in [("damaged", "{"), ("wrong", json.dumps(_execute("no_column > 1"))), ("table", json.dumps(_execute("id >= 40")))]:
            database.sql("insert into signals values (%s, 'execute-snapshot', %s)", name, data)
        _wait_for_snapshot(node, worker, "table")
        _send(node, "other", {"id": "other", "type": "execute-snapshot", "data": _execute("true")})
        _send(node, "signals", {"id": "topic", "type": "execute-snapshot", "data": _execute("id < 5")})
        _wait_for_snapshot(node, worker, "topic")
        worker.stop()
        worker.start()
        _send(node, "signals", {"id": "again", "type": "execute-snapshot", "data": _execute("id = 20")})
        topics = _wait_for_snapshot(node, worker, "again")
        reads = [(record.key["id"], record.value["source"]["snapshot"]) for record in topics["signals.public.items"]]
        assert reads == [(key, "incremental") for key in [*range(40, 50), *range(5), 20]], reads
        statuses = [record.value["additional_data"].get("status") for record in topics["signals.news"] if record.key["id"] == "wrong"]
        assert statuses == [None, "SQL_EXCEPTION", None], statuses
        wait_for_topics(node, "signals.beats", bool)
        assert database.sql("select version > 0 from beats") == [(True,)]


def _execute(condition: str) -> dict[str, Any]:
    return {"data-collections": ["public.it.*"], "additional-conditions": [{"data-collection": "public.items", "filter": condition}]}


def _send(node: Node, key: str, signal: dict[str, Any]) -> None:
    node.tool("console-producer", "--topic", "signals-signal", "--property", "parse.key=true", "--property", "key.separator=|",
              input_text=f"{key}|{json.dumps(signal)}\n")


def _wait_for_snapshot(node: Node, worker: ChangesWorker, name: str) -> Topics:
    def is_complete(topics: Topics) -> bool:
        return any((record.value["id"], record.value["type"]) == (name, "COMPLETED") for record in topics.get("signals.news", []))

    wait_for_topics(node, "signals.news", is_complete, lambda: worker.trace("signals"))
    return read_topics(node, "signals.")


def modes(node: Node) -> None:
    def run(settings: Settings, count: int) -> list[str]:
        worker.configure("modes", connector(database, "modes") | settings)
        topics = wait_for_topics(node, "modes.", lambda topics: len(topics.get("modes.public.items", [])) >= count, lambda: worker.trace("modes"))
        return [record.value["source"]["snapshot"] for record in topics["modes.public.items"]]

    with Postgres(node.directory) as database, ChangesWorker(node, "modes") as worker:
        fill(database, "items", 3)
        worker.start()
        assert run({"snapshot.mode": "initial_only"}, 3) == ["first", "true", "last"]
        assert not database.sql("select 1 from pg_replication_slots")
        run({"snapshot.mode": "initial"}, 3)
        until("the offset has a position", lambda: "lsn" in worker.offset("modes"), lambda: worker.trace("modes"))
        database.sql("update items set version = 1 where id = 0")
        assert run({"snapshot.mode": "initial"}, 4)[3:] == ["false"]
        worker.stop()
        until("the slot is free", lambda: not database.sql("select 1 from pg_replication_slots where active"))
        database.sql("select pg_drop_replication_slot('debezium')")
        worker.start()
        until("the task names the remedy", lambda: "when_needed" in worker.trace("modes"), lambda: worker.trace("modes"))
        assert run({"snapshot.mode": "when_needed"}, 7)[4:] == ["first", "true", "last"]
