"""What the table sink does with records, and with a database that resists."""
import contextlib
import signal

from ...connect.worker import Worker
from ...sinks.topics import dead_letters
from ...waiting import until
from .bench import JSON, WORKER, Bench, struct

UPSERT = {"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": "true"}
UNAVAILABLE = "__debezium_unavailable_value"
ODD = "it's \\ \"odd\"; -- 😀"


def upserts_create_and_evolve_their_table(bench: Bench) -> None:
    bench.send("items", (9, None), (1, struct(a="old")), (2, struct(a="gone")), (1, struct(a=ODD)), (2, None), (3, struct(a="x", Select=7)))
    bench.sink("items", UPSERT | {"auto.create": "true", "auto.evolve": "true"})
    bench.wait_for_rows("select * from items order by id", [(1, ODD, None), (3, "x", 7)])


def unavailable_values_stay(bench: Bench) -> None:
    bench.sql("create table large (id int primary key, body varchar(9) not null, n int); insert into large values (1, 'kept', 0)")
    bench.send("large", (1, struct(body=UNAVAILABLE, n=1)), (2, struct(body="new", n=1)), (2, struct(body=UNAVAILABLE, n=2)),
               (3, struct(body=UNAVAILABLE, n=3)))
    bench.sink("large", UPSERT)
    bench.wait_for_rows("select * from large order by id", [(1, "kept", 1), (2, "new", 2)])


def updates_add_no_rows(bench: Bench) -> None:
    bench.sql("create table known (id int primary key, day date, n int); insert into known (id) values (1), (2)")
    bench.send("known", *((key, struct(day="2020-01-02", n=key)) for key in (3, 2, 1)))
    bench.sink("known", UPSERT | {"insert.mode": "update"})
    bench.wait_for_rows("select id, n from known where day = '2020-01-02' order by id", [(1, 1), (2, 2)])


def unique_values_change_their_owner(bench: Bench) -> None:
    bench.sql("create table users (id int primary key, mail varchar(9) unique); insert into users values (1, 'a'), (2, 'b')")
    bench.send("users", (2, struct(mail="c")), (1, struct(mail="b")), (2, struct(mail="a")))
    bench.sink("users", UPSERT)
    bench.wait_for_rows("select * from users order by id", [(1, "b"), (2, "a")])


def second_unique_index_merges_no_keys(bench: Bench) -> None:
    key = "int" if bench.is_postgres else "int auto_increment"
    bench.sql(f"create table mails (id {key} primary key, mail varchar(9) unique, n int); insert into mails values (1, 'a', 1)")
    bench.send("mails", (2, struct(mail="a", n=2)))
    bench.sink("mails", UPSERT)
    bench.fails_with("mails", "rejects offset 0", "unique")
    assert bench.sql("select * from mails") == [(1, "a", 1)]


def key_of_two_columns_is_found_in_any_character_set(bench: Bench) -> None:
    """In Latin-1, `Ã¼` has the bytes that `ü` has in UTF-8."""
    charset = "" if bench.is_postgres else "character set latin1"
    bench.sql(f"create table towns (name varchar(9) {charset}, id int, primary key (name, id))")
    bench.sql("insert into towns values ('ü', 1), ('ü', 2), ('ü', 3), ('Ã¼', 1)")
    bench.send("towns", *((struct(name="ü", id=key), None) for key in (1, 2)))
    bench.sink("towns", UPSERT)
    bench.wait_for_rows("select * from towns order by id", [("Ã¼", 1), ("ü", 3)])


def generated_key_is_left_to_the_database(bench: Bench) -> None:
    bench.sql("create table computed (n int not null, a text, id int generated always as (n * 2) stored unique)")
    bench.send("computed", (2, struct(n=1, a="old")), (4, struct(n=2, a="gone")))
    bench.sink("computed", UPSERT)
    bench.wait_for_rows("select count(*) from computed", [(2,)])
    bench.send("computed", (2, struct(n=1, a="new")), (4, None))
    bench.wait_for_rows("select * from computed", [(1, "new", 2)])


def bad_rows_become_dead_letters(bench: Bench) -> None:
    bench.sql("create table picky (n int not null check (n <> 13), word varchar(3))")
    bad = [struct(n=13, word="ok"), struct(n=1, word="too long"), struct(n="text", word="ok"), struct(n=None, word="ok"), None]
    bench.send("picky", *((1, value) for at, each in enumerate(bad) for value in (struct(n=at, word="ok"), each)))
    bench.sink("picky", {})
    bench.fails_with("picky", "rejects offset", "errors.tolerance=all")
    bench.sink("picky", {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": f"{bench.prefix}dead",
                         "errors.deadletterqueue.topic.replication.factor": "1"})
    bench.wait_for_rows("select n from picky order by n", [(at,) for at in range(len(bad))])
    assert len(bench.values("dead")) == len(bad), bench.values("dead")


def record_that_spoils_its_whole_request_is_skipped(bench: Bench) -> None:
    """The encoding lacks a character. In PostgreSQL a text is no `tsquery`, and in MySQL a row exceeds the largest packet."""
    if bench.is_postgres:
        bench.sql("create database narrow encoding 'LATIN1' template template0")
    else:
        bench.sql("create database narrow character set latin1; set global max_allowed_packet = 65536")
    spoiled = [struct(word="5 😀", other="a"), struct(word="a", other="& &" if bench.is_postgres else "x" * 70000)]
    good = struct(word="café", other="a")
    bench.send("narrow", *enumerate([spoiled[0], good, *spoiled, good, spoiled[1], good]))
    with contextlib.closing(bench.database.connect("narrow")) as narrow, narrow.cursor() as cursor:
        def keys() -> list[int]:
            cursor.execute("select id from narrow where word = 'café' order by id")
            return [key for (key,) in cursor.fetchall()]

        cursor.execute(f"create table narrow (id int primary key, word text, other {'tsquery' if bench.is_postgres else 'longtext'})")
        url = bench.database.url.replace(bench.database.DATABASE, "narrow")
        bench.sink("narrow", UPSERT | dead_letters(f"{bench.prefix}spoiled") | {"connection.url": url})
        until("the other rows are written", lambda: keys() == [1, 4, 6], lambda: (keys(), bench.status("narrow")), pause_s=0.2)
    assert len(bench.values("spoiled")) == 4, bench.values("spoiled")
    if not bench.is_postgres:
        bench.sql("set global max_allowed_packet = default")


def foreign_key_that_is_added_later_loses_no_row(bench: Bench) -> None:
    bench.sql("create table tree (id int primary key, parent int)")
    bench.send("tree", (1, struct(parent=1)), (2, struct(parent=1)), (3, struct(parent=2)), (4, struct(parent=3)), (9, None))
    bench.sink("tree", UPSERT)
    bench.wait_for_rows("select count(*) from tree", [(4,)])
    bench.sql("alter table tree add foreign key (parent) references tree (id) on delete cascade")
    bench.send("tree", (9, None), (3, struct(parent=1)), (2, None))
    bench.wait_for_rows("select * from tree order by id", [(1, 1), (3, 1), (4, 3)])


def user_with_privileges_on_one_table_loses_no_row(bench: Bench) -> None:
    bench.sql("create table own (id int primary key, parent int, foreign key (parent) references own (id) on delete cascade)")
    bench.sql(f"create user tenant {'password' if bench.is_postgres else 'identified by'} 'secret'; grant all on own to tenant")
    bench.sql("insert into own values (1, 1), (2, 1), (3, 2), (4, 3)")
    bench.send("own", (3, struct(parent=1)), (2, None))
    bench.sink("own", UPSERT | {"connection.user": "tenant"})
    bench.wait_for_rows("select * from own order by id", [(1, 1), (3, 1), (4, 3)])


def refused_change_of_a_key_starts_no_cascade(bench: Bench) -> None:
    """The row 2 would get the key 20 with a bad value. Under `set null`, a refused update becomes a delete and an insert."""
    for table, rule, n, expected in (("kept", "cascade", 13, [(1, 1), (2, 1), (3, 2), (5, 1)]),
                                     ("moved", "set null", 0, [(1, 1), (3, None), (5, 1), (20, 1)])):
        bench.sql(f"create table {table} (id int primary key, parent int, n int check (n <> 13), "
                  f"foreign key (parent) references {table} (id) on delete {rule})")
        bench.sql(f"insert into {table} values (1, 1, 0), (2, 1, 0), (3, 2, 0)")
        lines = [f'__debezium.newkey={{"id":20}}\t{struct(id=2)}\tNULL', f'__debezium.oldkey={{"id":2}}\t{struct(id=20)}\t{struct(parent=1, n=n)}']
        properties = ("parse.key=true", "parse.headers=true", "headers.key.separator==", "null.marker=NULL")
        bench.node.tool("console-producer", "--topic", bench.prefix + table, *(word for it in properties for word in ("--reader-property", it)),
                        input_text="".join(f"{line}\n" for line in lines))
        bench.send(table, (5, struct(parent=1, n=0)))
        bench.sink(table, UPSERT | {"errors.tolerance": "all", "consumer.override.max.poll.records": "1"})
        bench.wait_for_rows(f"select id, parent from {table} order by id", expected)


def row_whose_parent_never_comes_is_bad(bench: Bench) -> None:
    """Each record is a batch, so the orphan is rejected after its own batch. The row 2 only precedes its parent."""
    settings = UPSERT | {"consumer.override.max.poll.records": "1"}
    bench.sql("create table orphans (id int primary key, parent int, foreign key (parent) references orphans (id))")
    bench.send("orphans", (2, struct(parent=1)), (1, struct(parent=1)), (3, struct(parent=9)))
    bench.sink("orphans", settings)
    bench.fails_with("orphans", "rejects offset 2", "errors.tolerance=all", "FAILED")
    bench.send("orphans", (4, struct(parent=2)))
    bench.sink("orphans", settings | dead_letters(f"{bench.prefix}orphaned"))
    bench.wait_for_rows("select id from orphans order by id", [(1,), (2,), (4,)])
    assert len(bench.wait_for_values("orphaned", 1)) == 1, bench.values("orphaned")
    # A restart for each of these orphans would take more than ten minutes.
    for number in range(10, 34, 2):
        bench.send("orphans", (number, struct(parent=9)), (number + 1, struct(parent=1)))
        bench.wait_for_rows("select max(id) from orphans", [(number + 1,)])
    assert len(bench.wait_for_values("orphaned", 13)) == 13, bench.values("orphaned")


def partitions_that_share_a_transaction_keep_their_own_fate(bench: Bench) -> None:
    """With one connection, all partitions but the first wait for it. One has a bad row, and later one has lost its claim."""
    def fill(numbers: range) -> None:
        bench.send("wide", *((n, struct(n=n)) for n in numbers))
        bench.wait_for_rows("select count(*), count(distinct n) from wide", [(numbers.stop - 1, numbers.stop - 1)])

    bench.sql("create table wide (n int check (n <> 13))")
    bench.node.tool("topics", "--create", "--topic", f"{bench.prefix}wide", "--partitions", "30")
    bench.sink("wide", {"errors.tolerance": "all", "connection.pool.max_size": "1"})
    fill(range(300))
    fill(range(300, 600))
    bench.sql(f"update ottla_connect_offsets set writer = 1 where topic = '{bench.prefix}wide' and kafka_partition = 17")
    fill(range(600, 900))
    assert f"{bench.prefix}wide-17: another writer has taken" in bench.worker.log.read_text()
    assert bench.sql(f"select sum(next_offset) from ottla_connect_offsets where topic = '{bench.prefix}wide'") == [(900,)]


def table_that_refuses_every_row_drains_no_topic(bench: Bench) -> None:
    bench.sql("create table closed (id int primary key, n int, constraint small check (n < 2))")
    bench.send("closed", *((n, struct(n=n)) for n in range(5)), (99, None))
    bench.sink("closed", UPSERT | {"errors.tolerance": "all"})
    bench.wait_for_rows("select count(*) from closed", [(2,)])
    bench.send("closed", *(record for n in range(5, 30) for record in ((n, struct(n=n)), (99, None))))
    bench.fails_with("closed", "refuses every record", "from offset 2")
    bench.sql("alter table closed drop constraint small")
    bench.wait_for_rows("select n from closed order by n", [(n,) for n in range(30)])


def null_stays_if_the_converter_keeps_it(bench: Bench) -> None:
    bench.send("nulls", (1, struct(word=None).replace('"optional"', '"default": "usual", "optional"')))
    bench.sink("nulls", {"auto.create": "true", "value.converter": JSON, "value.converter.replace.null.with.default": "false"})
    bench.wait_for_rows("select word from nulls", [(None,)])


def two_writers_apply_each_record_once(bench: Bench) -> None:
    """The second worker is in another group, so both believe that they own the partition."""
    def fill(numbers: range) -> None:
        bench.send("shared", *((n, struct(n=n)) for n in numbers))
        until("all rows are there", lambda: bench.rows("select count(distinct n) from shared") == [(numbers.stop,)])

    bench.sink("shared", {"auto.create": "true"})
    fill(range(100))
    with Worker(bench.node, f"{bench.prefix}second", WORKER) as second:
        second.start()
        before = bench.sql("select * from ottla_connect_offsets")
        second.configure(f"{bench.prefix}shared", bench.sink_settings("shared") | {"consumer.override.group.id": f"{bench.prefix}other"})
        until("the second writer has claimed the partition", lambda: bench.sql("select * from ottla_connect_offsets") != before)
        fill(range(100, 200))
        until("the first writer is fenced", lambda: "another writer has taken" in bench.worker.log.read_text())
        fill(range(200, 300))
    assert bench.sql("select count(*) from shared") == [(300,)]


def frozen_writer_blocks_its_successor_only_for_a_while(bench: Bench) -> None:
    """An uncommitted row with the same key holds the first writer in its transaction until it is frozen."""
    bench.sql("create table frozen (n int primary key)")
    bench.send("frozen", (1, struct(n=1)))
    bench.sink("frozen", {})
    bench.wait_for_rows("select n from frozen", [(1,)])
    with contextlib.closing(bench.database.connect()) as other, other.cursor() as cursor:
        cursor.execute("begin")
        cursor.execute("insert into frozen values (2)")
        bench.send("frozen", (2, struct(n=2)))
        until("the writer holds its offset", lambda: bench.rows("select * from ottla_connect_offsets for update nowait") is None)
        bench.worker.running().send_signal(signal.SIGSTOP)
        cursor.execute("rollback")
    with Worker(bench.node, f"{bench.prefix}successor", WORKER) as second:
        second.start()
        second.configure(f"{bench.prefix}frozen", bench.sink_settings("frozen") | {"consumer.override.group.id": f"{bench.prefix}next"})
        until("the successor writes", lambda: bench.sql("select n from frozen order by n") == [(1,), (2,)], pause_s=0.5)
    bench.worker.running().send_signal(signal.SIGCONT)
    bench.send("frozen", (3, struct(n=3)))
    bench.wait_for_rows("select n from frozen order by n", [(1,), (2,), (3,)])


def changed_offsets_reach_the_target(bench: Bench) -> None:
    bench.send("again", *((n, struct(n=n)) for n in range(3)))
    bench.sink("again", {"auto.create": "true"})
    bench.wait_for_rows("select count(*) from again", [(3,)])
    last = {"partition": {"kafka_topic": f"{bench.prefix}again", "kafka_partition": 0}, "offset": {"kafka_offset": 2}}
    for method, body, count in (("DELETE", None, 6), ("PATCH", {"offsets": [last]}, 7)):
        bench.stop("again")
        bench.call(method, "again", "/offsets", body)
        bench.call("PUT", "again", "/resume")
        bench.wait_for_rows("select count(*) from again", [(count,)])


def topic_that_is_made_anew_is_read_from_its_start(bench: Bench) -> None:
    """The first topic has an offset without a topic's mark. The second is made while the sink stands, the third while it runs."""
    def make_anew(numbers: range) -> None:
        bench.node.tool("topics", "--delete", "--topic", f"{bench.prefix}anew")
        bench.node.tool("topics", "--create", "--if-not-exists", "--topic", f"{bench.prefix}anew")
        bench.send("anew", *((n, struct(n=n)) for n in numbers))

    def expect(end: int) -> None:
        bench.wait_for_rows("select n from anew order by n", [(n,) for n in range(2, end)])

    bench.sql(f"insert into ottla_connect_offsets values ('{bench.prefix}anew', '{bench.prefix}anew', 0, 2, {2 ** 62 - 1})")
    bench.send("anew", *((n, struct(n=n)) for n in range(5)))
    bench.sink("anew", {"auto.create": "true", "consumer.override.metadata.max.age.ms": "500"})
    expect(5)
    bench.stop("anew")
    make_anew(range(5, 10))
    bench.call("PUT", "anew", "/resume")
    expect(10)
    make_anew(range(10, 20))
    expect(20)
    bench.stop("anew")
    # Only the table's offset can now keep the third topic from being written again.
    bench.node.tool("consumer-groups", "--delete", "--group", f"connect-{bench.prefix}anew")
    bench.send("anew", (20, struct(n=20)))
    bench.call("PUT", "anew", "/resume")
    expect(21)


def user_of_a_java_connector_needs_no_further_privilege(bench: Bench) -> None:
    bench.sql(f"create user plain {'password' if bench.is_postgres else 'identified by'} 'secret'")
    bench.sql("create table granted (n int); grant select, insert on granted to plain")
    bench.send("granted", (1, struct(n=1)))
    bench.sink("granted", {"connection.user": "plain", "exactly.once.support": "required"})
    bench.fails_with("granted", "cannot store offsets", "CREATE TABLE")
    bench.sink("granted", {"connection.user": "plain"})
    bench.wait_for_rows("select * from granted", [(1,)])


def bad_input_names_its_remedy(bench: Bench) -> None:
    for name, value, remedy in (("connection.password", "wrong", "connection.password"), ("connection.url", "jdbc:oracle:thin:@x", "connector.runtime=java"),
                                ("insert.mode", "upsert", "pk.mode"), ("connection.url", bench.database.url + "x", "connection.url")):
        errors = bench.errors(bench.sink_settings("none") | {name: value})
        assert remedy in str(list(errors.values())), (name, errors)
    bench.send("mended", (1, struct(a="x", b="y")))
    bench.sink("mended", UPSERT)
    bench.fails_with("mended", "is missing", "auto.create=true")
    bench.sql("create table mended (id int primary key, a text, b text)")
    bench.wait_for_rows("select count(*) from mended", [(1,)])
    bench.sql("alter table mended drop b")
    bench.send("mended", (2, struct(a="x", b="y")))
    bench.fails_with("mended", "auto.evolve=true", "ALTER TABLE")
    bench.sql("alter table mended add b text")
    bench.wait_for_rows("select count(*) from mended", [(2,)])


def restart_of_the_database_is_outlasted(bench: Bench) -> None:
    bench.send("patient", (1, struct(n=1)))
    bench.sink("patient", {"auto.create": "true"})
    bench.wait_for_rows("select n from patient", [(1,)])
    bench.database.stop()
    bench.send("patient", (2, struct(n=2)))
    bench.fails_with("patient", "cannot be reached")
    bench.database.start()
    bench.wait_for_rows("select n from patient order by n", [(1,), (2,)])


STORIES = [
    upserts_create_and_evolve_their_table, unavailable_values_stay, updates_add_no_rows, unique_values_change_their_owner,
    bad_rows_become_dead_letters, table_that_refuses_every_row_drains_no_topic, null_stays_if_the_converter_keeps_it,
    two_writers_apply_each_record_once, frozen_writer_blocks_its_successor_only_for_a_while,
    changed_offsets_reach_the_target, user_of_a_java_connector_needs_no_further_privilege, bad_input_names_its_remedy,
    topic_that_is_made_anew_is_read_from_its_start, second_unique_index_merges_no_keys, generated_key_is_left_to_the_database,
    record_that_spoils_its_whole_request_is_skipped, foreign_key_that_is_added_later_loses_no_row, row_whose_parent_never_comes_is_bad,
    user_with_privileges_on_one_table_loses_no_row, refused_change_of_a_key_starts_no_cascade,
    key_of_two_columns_is_found_in_any_character_set, partitions_that_share_a_transaction_keep_their_own_fate, restart_of_the_database_is_outlasted,
]
