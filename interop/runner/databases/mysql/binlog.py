"""What a binlog can hold beyond plain transactions, and the keys by which a snapshot can go."""
import concurrent.futures
import contextlib
import re
import time
from collections.abc import Callable
from typing import Any

from ...servers import Node
from ...waiting import until
from ..debezium import ChangesWorker, Record, read_topics
from ..servers import MySql
from .steps import (
    GTIDS,
    SERVERS,
    finish,
    numbers,
    plain_config,
    resume,
    stop,
    wait_until_streaming,
)

# A type and values in its order. Neighbours differ only where a careless comparison would not see it.
KEYS = {
    "bigint unsigned": "1, 9223372036854775807, 9223372036854775808, 18446744073709551614, 18446744073709551615",
    "decimal(40,20)": "-1, 1.00000000000000000001, 1.00000000000000000002, 1.00000000000000000003",
    "float": "-0.1, 0.1, 0.2, 0.3",
    "double": "0.1, 0.30000000000000004, 1e300",
    "bit(12)": "0, 48, 255, 256, 4095",
    "year": "0, 1901, 2000, 2155",
    "date": "'0000-00-00', '1000-01-01', '2020-01-01', '9999-12-31'",
    "time(3)": "'-838:59:59', '-00:00:01.5', '-00:00:00.001', '00:00:00', '100:00:00.001'",
    "datetime(6)": "'2020-01-01', '2020-01-01 00:00:00.000001', '2020-01-01 00:00:00.000002'",
    "timestamp(3)": "'2020-10-25 00:30:00.001', '2020-10-25 00:30:00.002', '2020-10-25 01:30:00'",
    "enum('z','y','10','x')": "'z', 'y', '10', 'x'",
    "set('z','y','x')": "'', 'z', 'y', 'z,y', 'x'",
    "varchar(9)": "'', 'a', 'B', 'c''', 'D\\\\', 'é'",
    "varchar(9) charset latin1": "'a', 'z', 'å', 'ä', 'ö'",
    "varchar(9) charset cp932": "'a', 'あ', '①', '髙'",
    "varchar(9) charset eucjpms": "'a', 'é', 'ｱ', '丂'",
    "varchar(9) charset utf16le": "'a', 'é', '😀'",
    "varchar(9) charset gb18030": "'a', 'ñ', '中', '😀'",
    "varbinary(9)": "x'', x'00', x'0000', x'80', x'ff'",
    "binary(3)": "x'00', x'01', x'ff00ff'",
    "uuid": "'00000000-0000-0000-0000-000000000000', '6ccd780c-baba-1026-9564-5b8c656024db', '123e4567-e89b-42d3-a456-426614174000'",
    "inet6": "'::', '::ffff:10.0.0.1', '2001:db8::'",
    "inet4": "'0.0.0.0', '10.0.0.0', '10.0.0.1'",
}
LACKING = {"mysql": "uuid|inet", "mariadb": ".*gb18030"}


class Story:
    """A running connector for one server."""

    def __init__(self, node: Node, db: MySql, worker: ChangesWorker) -> None:
        self.node, self.db, self.worker, self.name = node, db, worker, f"binlog{db.port}"
        self.config = plain_config(node, db, self.name) | {"snapshot.fetch.size": "1", "skipped.operations": "none"}

    def start(self) -> None:
        self.worker.start()
        self.worker.configure(self.name, self.config)
        wait_until_streaming(self.worker, self.name)

    def records(self, table: str) -> list[Record]:
        return finish(self.node, self.worker, self.db, self.name).get(table, [])

    def expect(self, table: str, expected: list[Any], part: Callable[[Any], Any] = lambda value: value["after"]["id"]) -> None:
        found = [part(record.value) for record in self.records(table) if record.value]
        assert found == expected, f"{table} has {len(found)} records {found[:20]}, not {len(expected)} {expected[:20]}"

    def lasting(self) -> str:
        """Returns a statement that no rollback undoes. It makes MariaDB log what it rolls back. MySQL's GTIDs forbid it."""
        return "do 0" if self.db.settings.get("gtid_mode") else "insert into plain values (1)"

    def savepoints(self) -> None:
        self.db.sql(f"""create table saved (id int primary key); create table plain (id int) engine=MyISAM;
            begin; insert into saved values (1); savepoint a; insert into saved values (2);
            savepoint b; insert into saved values (3); {self.lasting()}; rollback to b; rollback to a; insert into saved values (4); commit;
            begin; insert into saved values (5); {self.lasting()}; rollback""")
        events = self.db.sql(f"show binlog events in '{self.db.sql('show binary logs')[-1][0]}'")
        assert "ROLLBACK TO" in str(events) or self.db.SCHEME == "mysql", "the binlog has no rollback"
        self.expect("saved", [1, 4])

    def large_transaction(self) -> None:
        self.db.sql(f"""create table large (id int primary key, note mediumtext);
            begin; insert into large select n, repeat('x', 200000) from {numbers(25)};
            savepoint a; insert into large values (99, ''); {self.lasting()}; rollback to a; insert into large values (25, ''); commit""")
        self.expect("large", list(range(26)))

    def prepared_transactions(self) -> None:
        self.db.sql("create table xa (id int primary key)")
        with contextlib.ExitStack() as stack:
            sessions = [stack.enter_context(self.db.connect()).cursor() for _ in range(5)]
            for number, session in enumerate(sessions):
                for statement in (f"xa start '{number}'", f"insert into xa values ({number})", f"xa end '{number}'", f"xa prepare '{number}'"):
                    session.execute(statement)
                if number == 2:
                    self.db.sql("flush binary logs")
            sessions[0].execute("xa rollback '0'")
            sessions[1].execute("xa commit '1'")
            self.expect("xa", [1])
            stop(self.worker, self.name)
            resume(self.worker, self.name)
            for number in (4, 2, 3):
                sessions[number].execute(f"xa commit '{number}'")
        for statement in ("xa start 'x'", "insert into xa values (5)", "xa end 'x'", "xa commit 'x' one phase"):
            self.db.sql(statement)
        self.expect("xa", [1, 4, 2, 3, 5])

    def tables_that_have_changed_since(self) -> None:
        stop(self.worker, self.name)
        self.db.sql("""create table old (id int primary key, a tinyint unsigned, e enum('x','y')); insert into old values (1, 200, 'y');
            alter table old change a b varchar(5) charset latin1 first, modify e enum('y','x'); insert into old values ('é', 2, 'y');
            truncate old; drop table old""")
        resume(self.worker, self.name)
        self.expect("old", [{"id": 1, "a": 200, "e": "y"}, {"b": "é", "id": 2, "e": "y"}, None], lambda value: value["after"])

    def rows_without_names_or_blobs(self) -> None:
        self.db.sql("create table bare (id int unsigned primary key, note text, version int); set global binlog_row_metadata = MINIMAL")
        self.db.sql("insert into bare values (4000000000, 'é', 1); set global binlog_row_metadata = FULL")
        self.db.sql("set binlog_row_image = NOBLOB; update bare set version = 2; set binlog_row_image = FULL")
        self.expect("bare", [[4000000000, "é", 1], [4000000000, "__debezium_unavailable_value", 2]], lambda value: list(value["after"].values()))

    def compressed_and_tagged(self) -> None:
        self.db.sql(f"""create table packed (id int primary key, note mediumtext); set binlog_transaction_compression = ON;
            insert into packed values (0, repeat('x', 999)); insert into packed select n + 1, repeat('x', 200000) from {numbers(25)};
            set binlog_transaction_compression = OFF""")
        if self.db.settings.get("gtid_mode"):
            self.db.sql("set gtid_next = 'AUTOMATIC:blue'")
        self.db.sql("insert into packed values (26, ''); set gtid_next = 'AUTOMATIC'")
        self.expect("packed", list(range(27)))
        stop(self.worker, self.name)
        resume(self.worker, self.name)
        self.expect("packed", list(range(27)))

    def restart_of_the_server(self) -> None:
        self.db.sql("create table kept (id int primary key); insert into kept values (1)")
        self.db.restart()
        self.db.sql("insert into kept values (2)")
        self.expect("kept", [1, 2])


def unusual_events(server: str, node: Node) -> None:
    with SERVERS[server](node.directory, {}) as db, ChangesWorker(node, f"events{db.port}") as worker:
        story = Story(node, db, worker)
        story.start()
        story.savepoints()
        story.large_transaction()
        story.prepared_transactions()
        story.tables_that_have_changed_since()
        story.rows_without_names_or_blobs()
        if db.SCHEME == "mysql":
            story.compressed_and_tagged()
        story.restart_of_the_server()


def keys_of_all_types(server: str, node: Node) -> None:
    """Chunks of one row miss and repeat none, and each row equals the one that the binlog has."""
    unusual = {"default_time_zone": "+02:00", "binlog_checksum": "NONE", "sql_mode": "ANSI,NO_BACKSLASH_ESCAPES"}
    with SERVERS[server](node.directory, unusual) as db, ChangesWorker(node, f"keys{db.port}") as worker:
        keys = {f"k{number}": pair for number, pair in enumerate(KEYS.items()) if not re.match(LACKING[db.SCHEME], pair[0])}
        db.sql("set sql_mode = ''")
        for table, (kind, values) in keys.items():
            rows = ", ".join(f"({value}, {second})" for value in values.split(", ") for second in (1, 2))
            db.sql(f"create table {table} (a {kind}, b int, primary key (a, b)); insert into {table} values {rows}")
        story = Story(node, db, worker)
        story.config |= {"bigint.unsigned.handling.mode": "precise"}
        story.start()
        db.sql(";".join(f"delete from {table} order by a, b" for table in keys))
        topics = finish(node, worker, db, story.name)
        for table, (kind, values) in keys.items():
            read, deleted = ([record.value[image] for record in topics[table] if record.value and record.value[image]] for image in ("after", "before"))
            assert read == deleted and len(read) == 2 * len(values.split(", ")), f"{kind}: the snapshot has {read}, the binlog {deleted}"


def invisible_commit(server: str, node: Node) -> None:
    """A commit that waits for a semi-synchronous replica is in the binlog before a connector starts, but no snapshot sees it."""
    is_mysql = "MySQL" in server
    switch = "rpl_semi_sync_source" if is_mysql else "rpl_semi_sync_master"
    settings = {f"{switch}_timeout": "600000"} | ({"plugin_load_add": "semisync_source.so"} if is_mysql else {f"{switch}_wait_point": "AFTER_SYNC"})
    with SERVERS[server](node.directory, settings) as db, ChangesWorker(node, f"invisible{db.port}") as worker:
        story = Story(node, db, worker)
        db.sql(f"create table late (id int primary key, version int); insert into late values (1, 1); set global {switch}_enabled = ON")
        with concurrent.futures.ThreadPoolExecutor(1) as thread, db.connect() as connection:
            commit = thread.submit(connection.cursor().execute, "update late set version = 2")
            try:
                until("the commit waits", lambda: "semi-sync" in str(db.sql("show processlist")))
                worker.start()
                worker.configure(story.name, story.config)
                until("the snapshot has begun", lambda: worker.offset(story.name), lambda: worker.trace(story.name))
                # A connector that does not wait copies the old row in this time.
                time.sleep(2)
            finally:
                db.sql(f"set global {switch}_enabled = OFF")
            commit.result()
        wait_until_streaming(worker, story.name)
        versions = [record.value["after"]["version"] for record in story.records("late")]
        assert set(versions) == {2}, versions


def own_options(node: Node) -> None:
    """The options that only this connector has, and the queries that it makes of common ones."""
    foreign = "11111111-1111-1111-1111-111111111111"
    with MySql(node.directory, GTIDS) as db, ChangesWorker(node, f"options{db.port}") as worker:
        db.sql(f"""create table chosen (id int primary key, hidden int, note text); insert into chosen select n, 1, 'a' from {numbers(9)};
            create table signals (id varchar(42) primary key, type varchar(32), data text)""")
        story = Story(node, db, worker)
        story.config |= {
            "table.include.list": "shop.chosen,shop.end", "signal.data.collection": "shop.signals", "gtid.source.excludes": "1{8}-.*",
            "schema.history.internal.store.only.captured.tables.ddl": "true", "database.initial.statements": "set @a = ';;'; set @least = 7",
            "snapshot.select.statement.overrides": "shop.chosen",
            "snapshot.select.statement.overrides.shop.chosen": "select id, @a as note from shop.chosen where id >= @least"}
        story.start()
        db.sql(f"set gtid_next = '{foreign}:1'; insert into chosen values (20, 1, 'b'); set gtid_next = 'AUTOMATIC'; create table unseen (id int)")
        story.expect("chosen", [[7, None, ";"], [8, None, ";"]], lambda value: list(value["after"].values()))
        assert not any("unseen" in record.value["ddl"] for record in read_topics(node, story.name)[story.name])
        stop(worker, story.name)
        db.sql("""insert into chosen values (21, 1, 'c'); insert into signals values ('1', 'execute-snapshot', '{"data-collections": ["shop.chosen"],
            "additional-conditions": [{"data-collection": "shop.chosen", "filter": "id = 7 or id = 20"}]}')""")
        resume(worker, story.name, story.config | {"gtid.ignore.on.recovery": "true"})
        until("the signal's snapshot is complete", lambda: len(story.records("chosen")) >= 5)
        story.expect("chosen", [7, 8, 21, 7, 20])
        # The next file begins with all earlier GTIDs.
        db.sql("flush binary logs")
        until("the offset has GTIDs again", lambda: foreign in worker.offset(story.name).get("gtids", ""))


def failover(node: Node) -> None:
    """With GTIDs, the connector goes on at a replica whose files have other names and positions."""
    with MySql(node.directory, GTIDS) as source, MySql(node.directory, GTIDS | {"server_id": "2", "log_bin": "other"}) as replica, \
            ChangesWorker(node, f"failover{source.port}") as worker:
        replica.sql(f"""change replication source to source_host = '127.0.0.1', source_port = {source.port}, source_user = '{source.USER}',
            source_password = '{source.PASSWORD}', source_auto_position = 1, get_source_public_key = 1; start replica""")
        story = Story(node, source, worker)
        source.sql("flush binary logs; create table moved (id int primary key); insert into moved values (1)")
        story.start()
        source.sql("insert into moved values (2)")
        story.expect("moved", [1, 2])
        stop(worker, story.name)
        source.sql("insert into moved values (3)")
        replica.sql("select wait_for_executed_gtid_set(%s)", source.sql("select @@gtid_executed")[0][0])
        source.kill()
        replica.sql("stop replica; insert into moved values (4)")
        story.db = replica
        resume(worker, story.name, story.config | {"database.port": str(replica.port)})
        story.expect("moved", [1, 2, 3, 4])
