"""Wrong settings, missing privileges, slots that are gone, restarts of the database, and tables without changes."""
import json
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from ...connect.worker import Settings
from ...security import Certificates
from ...servers import Node
from ...waiting import until
from ..debezium import JSON, ChangesWorker, read_topics, wait_for_topics
from ..servers import Postgres
from .configs import CLASS, WITHOUT_SCHEMAS, config, wait_for_reader

ITEMS = "create table items (id int primary key, note text); insert into items values (1, 'a');"
QUICK = WITHOUT_SCHEMAS | {"errors.restart.backoff.ms": "100", "errors.restart.backoff.max.ms": "500"}
MEGABYTE = 1_000_000


def bad_input(node: Node) -> None:
    with Postgres(node.directory, {"wal_level": "replica"}) as database, ChangesWorker(node, "pg-bad") as worker:
        database.sql(ITEMS + "set password_encryption = md5; create role reader login password 'old'")
        rules = database.data / "pg_hba.conf"
        rules.write_text("host all reader 127.0.0.1/32 md5\n" + rules.read_text())
        worker.start()
        good = config(database, "bad", QUICK)
        _assert_invalid(worker, good, "database.hostname", "ALTER SYSTEM SET wal_level = logical")
        database.restart({"wal_level": "logical"})
        reader = good | {"database.user": "reader", "database.password": "old", "publication.autocreate.mode": "filtered"}
        _assert_invalid(worker, reader, "database.user", 'ALTER ROLE "reader" REPLICATION')
        _assert_invalid(worker, good | {"database.password": "wrong"}, "database.user", "database.password")
        for name, value, words in [
            ("database.dbname", "none", "Create the database"),
            ("plugin.name", "decoderbufs", "only pgoutput"),
            ("slot.name", "Bad-Name", "small letters"),
            ("slot.drop.on.stop", "true", "pg_drop_replication_slot"),
            ("slot.stream.params", "binary=true", "remove it"),
            ("replica.identity.autoset.values", "public.items:ALL", "FULL"),
            ("message.prefix.include.list", "(", "no regular expression"),
        ]:
            _assert_invalid(worker, good | {name: value}, name, words)
        assert not _errors(worker, good)
        assert not database.sql("select 1 from pg_replication_slots union all select 1 from pg_publication"), "validation has changed the database"
        _follow_remedies(node, database, worker, reader)


def _follow_remedies(node: Node, database: Postgres, worker: ChangesWorker, reader: Settings) -> None:
    """The statements in the errors are run as they stand, and the task goes on by itself."""
    database.sql("alter role reader replication")
    database.sql("select pg_create_logical_replication_slot('bad', 'test_decoding')")
    worker.configure("bad", reader)
    for statement in ['CREATE PUBLICATION "dbz_publication" FOR TABLE ONLY "public"."items"', "SELECT pg_drop_replication_slot('bad')",
                      'GRANT SELECT ON "public"."items" TO "reader"']:
        _wait_for_error(worker, "bad", statement)
        database.sql(statement)
    _wait_for_items(node, "bad", [1])
    worker.configure("second", reader | {"topic.prefix": "second"})
    _wait_for_error(worker, "second", "a slot.name of its own")


def deep_array(node: Node) -> None:
    with Postgres(node.directory) as database, ChangesWorker(node, "pg-deep") as worker:
        database.sql("create table items (id int primary key, grid int[]); insert into items values (1, '{{1},{2}}')")
        worker.start()
        worker.configure("deep", config(database, "deep", QUICK))
        _wait_for_error(worker, "deep", "public.items.grid", "only one dimension")
        worker.configure("deep", config(database, "deep", QUICK | {"event.converting.failure.handling.mode": "warn"}))
        _wait_for_items(node, "deep", [1])


def certificates(node: Node) -> None:
    """The server accepts only TLS, and the client's certificate is its login."""
    authority = Certificates(node.directory / "pg-certificates")
    server, client = authority.sign("server"), authority.sign("reader")
    with Postgres(node.directory) as database, ChangesWorker(node, "pg-tls") as worker:
        database.sql(ITEMS + "create role reader login superuser")
        worker.start()
        settings = config(database, "tls", WITHOUT_SCHEMAS) | {
            "database.user": "reader", "database.password": "", "database.sslmode": "verify-full",
            "database.sslrootcert": str(authority.ca), "database.sslcert": str(client["certificate"]), "database.sslkey": str(client["key"])}
        assert "does not offer" in str(_errors(worker, settings))
        for name, file in {"server.crt": server["certificate"], "server.key": server["key"], "root.crt": authority.ca}.items():
            copy = shutil.copy(file, database.data / name)
            if database.OWNER:
                shutil.chown(copy, database.OWNER)
        rules = database.data / "pg_hba.conf"
        rules.write_text("hostssl all reader 127.0.0.1/32 cert\nhost all reader 127.0.0.1/32 reject\n" + rules.read_text())
        database.restart({"ssl": "on", "ssl_ca_file": "root.crt"})
        assert "pg_hba.conf" in str(_errors(worker, settings | {"database.sslmode": "disable"}))
        assert "TLS" in str(_errors(worker, settings | {"database.sslrootcert": str(client["certificate"])}))
        worker.configure("tls", settings)
        _wait_for_items(node, "tls", [1])
        database.sql("insert into items values (2)")
        _wait_for_items(node, "tls", [1, 2])


def slots(node: Node) -> None:
    with Postgres(node.directory, {"max_slot_wal_keep_size": "1MB"}) as database, ChangesWorker(node, "pg-slots") as worker:
        database.sql(ITEMS)
        worker.start()
        settings = config(database, "slots", QUICK)
        worker.configure("slots", settings)
        _wait_for_items(node, "slots", [1])

        _while_stopped(database, worker, "select pg_drop_replication_slot('slots')", "insert into items values (2)")
        _wait_for_error(worker, "slots", "slot slots does not exist", "snapshot.mode=when_needed")
        database.sql("select pg_create_logical_replication_slot('slots', 'pgoutput')")
        _wait_for_error(worker, "slots", "ahead of the offset", "offset.mismatch.strategy=trust_slot")
        database.sql("insert into items values (3)")
        worker.configure("slots", settings | {"offset.mismatch.strategy": "trust_slot"})
        _wait_for_items(node, "slots", [1, 3])

        _while_stopped(database, worker, *["update items set note = note || 'b'; select pg_switch_wal()", "checkpoint"] * 3)
        _wait_for_error(worker, "slots", "wal_status=lost", "max_slot_wal_keep_size", "snapshot.mode=when_needed")
        worker.configure("slots", settings | {"snapshot.mode": "when_needed"})
        _wait_for_items(node, "slots", [1, 3, 1, 2, 3])

        # After a restore from a backup, the offset lies ahead of the log. It must not reach the slot.
        _stop(database, worker)
        ahead = {"partition": {"server": "slots"}, "offset": dict.fromkeys(["lsn", "lsn_proc", "lsn_commit"], 1 << 40)}
        assert worker.call("PATCH", "/connectors/slots/offsets", json.dumps({"offsets": [ahead]})).status == 200
        worker.call("PUT", "/connectors/slots/resume")
        _wait_for_items(node, "slots", [1, 3, 1, 2, 3, 1, 2, 3])
        assert database.sql("select confirmed_flush_lsn <= pg_current_wal_lsn() from pg_replication_slots") == [(True,)]


def _stop(database: Postgres, worker: ChangesWorker) -> None:
    worker.call("PUT", "/connectors/slots/stop")
    worker.wait_for("slots", "STOPPED")
    until("the slot is free", lambda: not database.sql("select 1 from pg_replication_slots where active"))


def _while_stopped(database: Postgres, worker: ChangesWorker, *statements: str) -> None:
    _stop(database, worker)
    for statement in statements:
        database.sql(statement)
    worker.call("PUT", "/connectors/slots/resume")


def restart(node: Node) -> None:
    with Postgres(node.directory) as database, ChangesWorker(node, "pg-restart") as worker:
        database.sql(ITEMS)
        worker.start()
        worker.configure("restart", config(database, "restart", QUICK))
        _wait_for_items(node, "restart", [1])
        for number, end in [(2, database.stop), (4, database.kill)]:
            database.sql("insert into items values (%s)", number)
            end()
            _wait_for_error(worker, "restart", "database")
            database.start()
            database.sql("insert into items values (%s)", number + 1)
            _wait_for_items(node, "restart", list(range(1, number + 2)))
        worker.wait_for("restart", "RUNNING", "RUNNING")


def back_pressure(node: Node) -> None:
    """The broker is frozen for longer than the server waits for a status update."""
    sender = "select pid, extract(epoch from reply_time) from pg_stat_replication where reply_time is not null"
    with (Postgres(node.directory, {"wal_sender_timeout": "6s"}) as database,
          ChangesWorker(node, "pg-pressure", {"session.timeout.ms": "60000"}) as worker):
        database.sql(ITEMS)
        worker.start()
        worker.configure("pressure", config(database, "pressure", WITHOUT_SCHEMAS))
        _wait_for_items(node, "pressure", [1])
        until("the server has a status update", lambda: database.sql(sender))
        ((pid, frozen_at),) = database.sql(sender)
        node.running().send_signal(signal.SIGSTOP)
        try:
            database.sql("insert into items select n, repeat('x', 100000) from generate_series(2, 200) n")
            until("status updates go on", lambda: all(time > frozen_at + 9 for _, time in database.sql(sender)), pause_s=0.5)
        finally:
            node.running().send_signal(signal.SIGCONT)
        _wait_for_items(node, "pressure", list(range(1, 201)))
        assert database.sql(sender)[0][0] == pid, "the server has ended the connection"


def late_commit(node: Node) -> None:
    """A commit waits for a synchronous standby that does not exist, so the stream has it before the catalogue does."""
    with (Postgres(node.directory, {"synchronous_standby_names": "absent", "synchronous_commit": "local"}) as database,
          ChangesWorker(node, "pg-late") as worker, database.connect() as writer, ThreadPoolExecutor() as pool):
        database.sql(ITEMS)
        worker.start()
        worker.configure("late", config(database, "late", {"key.converter.schemas.enable": "false", "key.converter": JSON}))
        _wait_for_items(node, "late", [1])
        pid = writer.info.backend_pid
        commit = pool.submit(writer.execute, "set synchronous_commit = on; create type mood as enum ('calm', 'glad');"
                             "alter table items add column feeling mood not null default 'calm'; insert into items values (2, 'b', 'glad')")
        try:
            until("the commit waits", lambda: database.sql("select 1 from pg_stat_activity where wait_event = 'SyncRep'"))
            ((since,),) = database.sql("select clock_timestamp()")
            has_asked = "select 1 from pg_stat_activity where query like '%%virtualtransaction%%' and query_start > %s and pid <> pg_backend_pid()"
            until("the connector waits or writes", lambda: database.sql(has_asked, since) or worker.offset("late").get("txId"))
        finally:
            database.sql("select pg_cancel_backend(%s)", pid)
        commit.result()
        _wait_for_items(node, "late", [1, 2])
        value = read_topics(node, "late.public")["late.public.items"][1].value
        assert value["payload"]["after"] == {"id": 2, "note": "b", "feeling": "glad"}, value["payload"]["after"]
        column = value["schema"]["fields"][1]["fields"][2]
        assert (column["optional"], column.get("default")) == (False, "calm"), column


def quiet_table(rounds: int, node: Node) -> None:
    """Another database writes 100 MB of log for each round, in steps of 50 MB."""
    with Postgres(node.directory, {"max_wal_size": "256MB"}) as database, ChangesWorker(node, "pg-quiet") as worker:
        database.sql(ITEMS)
        database.sql("create database busy")
        worker.start()
        worker.configure("quiet", config(database, "quiet", WITHOUT_SCHEMAS))
        wait_for_reader(database, worker, "quiet")
        ((start,),) = database.sql("select pg_current_wal_lsn()")
        with database.connect("busy") as busy:
            busy.execute("create table filler (text text); alter table filler alter text set storage external")
            for _ in range(2 * rounds):
                busy.execute("truncate filler; insert into filler select repeat('x', 1000000) from generate_series(1, 50)")
        ((written,),) = database.sql("select pg_current_wal_lsn() - %s", start)
        assert written >= 100 * MEGABYTE * rounds

        def retained() -> int:
            # The slot's restart_lsn moves at the list of running transactions, which the server logs every 15 s.
            database.sql("select pg_log_standby_snapshot()")
            return int(database.sql("select pg_current_wal_lsn() - restart_lsn from pg_replication_slots")[0][0])

        until("the slot retains less than 50 MB", lambda: retained() < 50 * MEGABYTE, retained, pause_s=0.5)
        print(f"     {written // MEGABYTE} MB written, {retained() // 1000} kB retained")
        database.sql("insert into items values (2)")
        _wait_for_items(node, "quiet", [1, 2])


def _errors(worker: ChangesWorker, settings: Settings) -> dict[str, str]:
    response = worker.call("PUT", f"/connector-plugins/{CLASS}/config/validate", json.dumps(settings | {"name": "bad"}))
    values: list[dict[str, Any]] = [row["value"] for row in response.body["configs"]]
    return {value["name"]: " ".join(value["errors"]) for value in values if value["errors"]}


def _assert_invalid(worker: ChangesWorker, settings: Settings, name: str, words: str) -> None:
    errors = _errors(worker, settings)
    assert words in errors.get(name, ""), f"no error with {words!r} at {name}: {errors}"


def _wait_for_error(worker: ChangesWorker, name: str, *words: str) -> None:
    until(f"the error names {words}", lambda: all(part in worker.trace(name) for part in words), lambda: worker.trace(name))


def _wait_for_items(node: Node, name: str, ids: list[int]) -> None:
    topic = f"{name}.public.items"
    records = wait_for_topics(node, topic, lambda topics: len(topics.get(topic, [])) >= len(ids))[topic]
    assert [record.key["id"] for record in records] == ids, f"{topic} has {[record.key for record in records]}"
