"""The query source and the table sink say what they wait for, and wait only for what can end."""
import contextlib

from ...connect.worker import Worker
from ...servers import Node, free_ports
from ...waiting import until
from ..mysql.steps import GTIDS
from ..servers import MySql
from ..tables.bench import WORKER, Bench, struct
from ..tables.query import create, ids


def expect_wait(bench: Bench, name: str, words: str) -> None:
    def is_shown() -> bool:
        tasks = bench.worker.call("GET", f"/connectors/{bench.prefix}{name}/status").body.get("tasks", [])
        return any(task["state"] == "RUNNING" and words in task.get("trace", "") for task in tasks)

    until(f"{name} waits for {words}", is_shown, lambda: bench.status(name), pause_s=0.5)
    until(f"the log has {words}", lambda: words in bench.worker.log.read_text())


def expect_no_wait(bench: Bench, name: str) -> None:
    until(f"{name} shows no wait", lambda: "trace" not in bench.status(name), lambda: bench.status(name), pause_s=0.2)


def open_transaction_and_its_lock_are_named(bench: Bench) -> None:
    create(bench, "held")
    bench.sql("create table locked (id int primary key)")
    bench.sink("locked", {"insert.mode": "upsert", "pk.mode": "record_key"})
    with contextlib.closing(bench.database.connect()) as slow, slow.cursor() as cursor:
        cursor.execute("select pg_backend_pid()" if bench.is_postgres else "select connection_id()")
        (session,) = cursor.fetchone()
        for statement in ("begin", "insert into held (id) values (default)", "insert into locked values (1)"):
            cursor.execute(statement)
        bench.sql("insert into held (id) values (default)")
        bench.source("held", {"mode": "incrementing"})
        expect_wait(bench, "held", f"the open transaction of session {session},")
        bench.send("locked", (1, struct(id=1)))
        expect_wait(bench, "locked", "waits for a response of the database")
        cursor.execute("commit")
    assert ids(bench, "held", 2) == [1, 2]
    expect_no_wait(bench, "held")
    expect_no_wait(bench, "locked")


def group_replication(node: Node) -> None:
    (port,) = free_ports(1)
    settings = GTIDS | {"performance_schema": "ON", "report_host": "127.0.0.1", "plugin_load_add": "group_replication.so"} | {
        f"group_replication_{name}": value for name, value in {
            "start_on_boot": "OFF", "bootstrap_group": "ON", "group_name": "11111111-1111-1111-1111-111111111111",
            "local_address": f"127.0.0.1:{port}", "ip_allowlist": "127.0.0.1"}.items()}
    with MySql(node.directory, settings) as database, Worker(node, "group-replication", WORKER) as worker:
        worker.start()
        bench = Bench(node, database, worker)
        create(bench, "grouped")
        bench.sql("insert into grouped (id) values (default); start group_replication")
        bench.source("grouped", {"mode": "incrementing"})
        assert ids(bench, "grouped", 1) == [1]


STORIES = [open_transaction_and_its_lock_are_named]
