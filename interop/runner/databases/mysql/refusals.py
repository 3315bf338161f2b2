"""Wrong settings of MySQL, MariaDB and their connectors: each error names what mends it."""
import json

from ...connect.worker import Settings
from ...servers import Node, free_ports
from ...waiting import until
from ..debezium import ChangesWorker
from ..servers import MySql
from .steps import (
    SERVERS,
    finish,
    plain_config,
    resume,
    stop,
    wait_for_trace,
    wait_until_streaming,
)


def expect_error(worker: ChangesWorker, config: Settings, setting: str, words: str) -> None:
    """Checks that the form of a config shows an error at a setting."""
    path = f"/connector-plugins/{config['connector.class']}/config/validate"
    body = worker.call("PUT", path, json.dumps(config | {"name": "validated"})).body
    errors = {entry["value"]["name"]: entry["value"]["errors"] for entry in body["configs"] if entry["value"]["errors"]}
    assert words in str(errors.get(setting)), f"no {words} at {setting}: {errors}"


def bad_input(server: str, node: Node) -> None:
    with SERVERS[server](node.directory, {}) as db, ChangesWorker(node, f"refusals{db.port}") as worker:
        worker.start()
        name = f"refused{db.port}"
        config = plain_config(node, db, name)
        wrong_settings(worker, db, config)
        missing_privileges(worker, db, config)
        db.sql("create table rows_ (id int primary key, version int); insert into rows_ values (1, 1)")
        worker.configure(name, config | {"database.user": "reader", "database.password": "pw"})
        wait_until_streaming(worker, name)
        minimal_image(node, worker, db, config)
        purged_binlog(node, worker, db, config)


def wrong_settings(worker: ChangesWorker, db: MySql, config: Settings) -> None:
    expect_error(worker, config | {"database.password": "wrong"}, "database.user", "Correct database.user and database.password")
    expect_error(worker, config | {"database.port": str(free_ports(1)[0])}, "database.hostname", "cannot be reached")
    expect_error(worker, config | {"database.server.id": "1"}, "database.server.id", "the id of the server itself")
    expect_error(worker, config | {"database.ssl.mode": "always"}, "database.ssl.mode", "verify_identity")
    expect_error(worker, config | {"gtid.source.includes": "("}, "gtid.source.includes", "no regular expression")
    variables = {"binlog_row_metadata": ("MINIMAL", "FULL"), "binlog_format": ("MIXED", "ROW"), "binlog_row_image": ("MINIMAL", "FULL")}
    variables |= {"binlog_row_value_options": ("PARTIAL_JSON", "")} if db.SCHEME == "mysql" else {"log_bin_compress": ("ON", "OFF")}
    for variable, (wrong, right) in variables.items():
        db.sql(f"set global {variable} = '{wrong}'")
        expect_error(worker, config, "database.hostname", f"{variable} = '{right}'")
        db.sql(f"set global {variable} = '{right}'")


def missing_privileges(worker: ChangesWorker, db: MySql, config: Settings) -> None:
    """Leaves the user `reader` with the privileges that the manual lists."""
    db.sql("create user reader identified by 'pw'; grant select on shop.* to reader")
    for privilege in ("REPLICATION CLIENT", "REPLICATION SLAVE"):
        grant = f"GRANT {privilege} ON *.* TO reader"
        expect_error(worker, config | {"database.user": "reader", "database.password": "pw"}, "database.user", grant)
        db.sql(grant)


def minimal_image(node: Node, worker: ChangesWorker, db: MySql, config: Settings) -> None:
    name = config["topic.prefix"]
    db.sql("set binlog_row_image = MINIMAL; update rows_ set version = 2; set binlog_row_image = FULL")
    wait_for_trace(worker, name, "event.processing.failure.handling.mode=warn")
    assert "binlog_row_image=MINIMAL" in worker.trace(name)
    worker.configure(name, config | {"event.processing.failure.handling.mode": "warn"})
    assert len(finish(node, worker, db, name)["rows_"]) == 1


def purged_binlog(node: Node, worker: ChangesWorker, db: MySql, config: Settings) -> None:
    name = config["topic.prefix"]
    stop(worker, name)
    db.sql("update rows_ set version = 3; flush binary logs")
    newest = db.sql("show binary logs")[-1][0]
    until("the old files are purged", lambda: len(db.sql(f"purge binary logs to '{newest}'; show binary logs")) == 1, pause_s=0.2)
    resume(worker, name)
    wait_for_trace(worker, name, "snapshot.mode=when_needed")
    before = worker.offset(name)
    worker.configure(name, config | {"snapshot.mode": "when_needed"})
    until("the connector has a new offset", lambda: worker.offset(name) != before)
    wait_until_streaming(worker, name)
    newest = finish(node, worker, db, name)["rows_"][-1].value
    assert (newest["op"], newest["after"]["version"]) == ("r", 3), newest
