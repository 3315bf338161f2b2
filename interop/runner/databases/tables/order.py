"""Histories of Debezium's records, whose topics reach the table sink in a chosen order."""
import json
import os
import random
from collections.abc import Sequence
from typing import Any

from ...sinks.topics import dead_letters
from ...waiting import until
from .bench import Bench, struct
from .sink import UPSERT
from .ties import BATCH_SIZES

# A row has the fields `id` and `parent`.
Row = tuple[int | None, int | None]
# The old and the new row. A change without rows is a truncate.
Change = tuple[Row | None, Row | None]


def _line(operation: str, before: Row | None, after: Row | None, header: str, origin: dict[str, object]) -> str:
    def fields(kind: str, *names: str) -> list[dict[str, Any]]:
        return [{"field": name, "type": kind, "optional": True} for name in names]

    row = {"type": "struct", "optional": True, "fields": fields("int32", "id", "parent")}
    source = {"field": "source", "type": "struct", "fields": fields("string", "connector") + fields("int64", "txId")}
    schema = {"type": "struct", "name": "t.Envelope", "fields": [row | {"field": "before"}, row | {"field": "after"}, source, *fields("string", "op")]}
    rows = {name: values and dict(zip(("id", "parent"), values, strict=True)) for name, values in (("before", before), ("after", after))}
    payload = rows | {"source": origin, "op": operation}
    return f"{header}\t{struct(id=(after or before or (0,))[0])}\t{json.dumps({'schema': schema, 'payload': payload})}\n"


def send(bench: Bench, name: str, *changes: Change, connector: str = "postgresql") -> None:
    _send_transactions(bench, name, [changes], connector)


def _send_transactions(bench: Bench, name: str, transactions: Sequence[Sequence[Change]], connector: str) -> None:
    """Writes the records that Java's Debezium would write."""
    lines = []
    for number, changes in enumerate(transactions):
        origin = {"connector": connector, "txId": number if connector == "postgresql" else None}
        for before, after in changes:
            if before and after and before[0] != after[0]:
                lines += [_line("d", before, None, f"__debezium.newkey={after[0]}", origin),
                          _line("c", None, after, f"__debezium.oldkey={before[0]}", origin)]
            else:
                lines.append(_line("u" if before and after else "c" if after else "d" if before else "t", before, after, "none=0", origin))
    properties = ("parse.key=true", "parse.headers=true", "headers.key.separator==")
    bench.node.tool("console-producer", "--topic", bench.prefix + name, *(word for it in properties for word in ("--reader-property", it)),
                    input_text="".join(lines))


def _child(bench: Bench, table: str, parent: str, rows: str) -> None:
    bench.sql(f"create table {table} (id int primary key, parent int, foreign key (parent) references {parent} (id) on delete cascade)")
    bench.sql(f"insert into {table} values {rows}")


def delete_waits_for_the_connector_of_its_children(bench: Bench) -> None:
    """No sink writes `toys` and `pets`. The record behind the waiting delete is applied once, also by a second writer."""
    bench.sql("create table mothers (id int primary key, parent int); insert into mothers values (1, 0), (2, 0), (3, 0)")
    _child(bench, "kids", "mothers", "(1, 1)")
    _child(bench, "toys", "kids", "(1, 1)")
    _child(bench, "pets", "mothers", "(1, 3)")
    send(bench, "kids", (None, (2, 2)))
    bench.sink("kids", UPSERT)
    bench.wait_for_rows("select count(*) from kids", [(2,)])
    send(bench, "mothers", ((1, 0), None), ((3, 0), None), (None, (4, 0)))
    bench.sink("mothers", UPSERT | {"errors.tolerance": "all"})
    bench.fails_with("mothers", "offset 0", "would cascade to rows of", "kids", "drop the foreign key")
    bench.stop("mothers")
    bench.sql("update mothers set parent = 7 where id = 4")
    bench.call("PUT", "mothers", "/resume")
    send(bench, "kids", ((1, 1), (1, 2)))
    bench.wait_for_rows("select * from mothers order by id", [(2, 0), (4, 7)])
    assert [bench.sql(f"select count(*) from {table}") for table in ("kids", "toys", "pets")] == [[(2,)], [(1,)], [(0,)]]
    assert bench.sql("select * from ottla_connect_offsets where topic like '% %'") == []


def first_record_of_a_restored_table_precedes_each_cascade(bench: Bench) -> None:
    """A dump has filled the tables, so `desks` has no mark when the second room is deleted."""
    bench.sql("create table rooms (id int primary key, parent int); insert into rooms values (1, 0), (2, 0), (3, 0)")
    _child(bench, "desks", "rooms", "(1, 2)")
    _child(bench, "pens", "desks", "(1, 1)")
    send(bench, "rooms", ((1, 0), None))
    bench.node.tool("topics", "--create", "--topic", f"{bench.prefix}desks")
    for table in ("desks", "rooms"):
        bench.sink(table, UPSERT)
    bench.wait_for_rows("select id from rooms order by id", [(2,), (3,)])
    send(bench, "rooms", ((2, 0), None))
    send(bench, "desks", ((1, 2), (1, 3)))
    bench.wait_for_rows("select id from rooms", [(3,)])
    assert bench.sql("select * from desks union all select * from pens order by parent") == [(1, 1), (1, 3)]


def truncate_keeps_the_children_of_reloaded_rows(bench: Bench) -> None:
    bench.sql("create table lists (id int primary key, parent int); insert into lists values (1, 0), (2, 0)")
    _child(bench, "entries", "lists", "(1, 2)")
    settings = UPSERT | {"truncate.enabled": "true"}
    send(bench, "entries", (None, None), (None, (5, 1)))
    bench.sink("entries", settings)
    bench.wait_for_rows("select * from entries", [(5, 1)])
    send(bench, "lists", (None, None), (None, (1, 9)))
    bench.sink("lists", settings)
    bench.wait_for_rows("select * from lists", [(1, 9)])
    assert bench.sql("select * from entries") == [(5, 1)]


def key_with_a_null_is_changed_and_truncated_like_any_other(bench: Bench) -> None:
    """The inserted row stands for an earlier delivery of the second change of key."""
    bench.sql("create table codes (id int unique, parent int); insert into codes values (null, 0), (1, 1)")
    _child(bench, "labels", "codes", "(1, 1)")
    settings = UPSERT | {"truncate.enabled": "true"}
    send(bench, "labels", (None, (2, 1)))
    bench.sink("labels", settings)
    bench.wait_for_rows("select count(*) from labels", [(2,)])
    send(bench, "codes", ((None, 0), (5, 2)))
    bench.sink("codes", settings)
    bench.wait_for_rows("select * from codes order by parent", [(1, 1), (5, 2)])
    bench.sql("insert into codes values (null, 3)")
    send(bench, "codes", ((5, 2), (None, 3)))
    bench.wait_for_rows("select * from codes order by parent", [(1, 1), (None, 3)])
    send(bench, "codes", (None, None), (None, (1, 9)))
    bench.wait_for_rows("select * from codes", [(1, 9)])
    send(bench, "codes", (None, (None, 4)))
    bench.wait_for_rows("select count(*) from codes", [(2,)])
    send(bench, "codes", ((None, 4), None))
    bench.wait_for_rows("select * from codes", [(1, 9)])
    assert bench.sql("select count(*) from labels") == [(2,)]


def truncate_keeps_the_child_of_a_reloaded_row_whose_key_is_null(bench: Bench) -> None:
    bench.sql("create table tags (id int unique, parent int unique); insert into tags values (null, 1), (1, 2), (2, 3)")
    bench.sql("create table notes (id int primary key, parent int, foreign key (parent) references tags (parent) on delete cascade)")
    settings = UPSERT | {"truncate.enabled": "true"}
    send(bench, "notes", (None, (1, 1)), (None, (2, 2)))
    bench.sink("notes", settings)
    bench.wait_for_rows("select count(*) from notes", [(2,)])
    send(bench, "tags", (None, None), (None, (1, 2)), (None, (None, 1)))
    bench.sink("tags", settings)
    bench.wait_for_rows("select * from tags order by parent", [(None, 1), (1, 2)])
    assert bench.sql("select count(*) from notes") == [(2,)]


def binlog_relies_on_the_cascades_of_the_target(bench: Bench) -> None:
    bench.sql("create table carts (id int primary key, parent int); insert into carts values (1, 0), (2, 0)")
    _child(bench, "goods", "carts", "(1, 1)")
    send(bench, "goods", (None, (2, 2)), connector="mysql")
    bench.sink("goods", UPSERT)
    bench.wait_for_rows("select count(*) from goods", [(2,)])
    send(bench, "carts", ((1, 0), None), (None, (1, 5)), connector="mysql")
    bench.sink("carts", UPSERT)
    bench.wait_for_rows("select * from goods", [(2, 2)])


def move_that_a_cascade_of_the_binlog_has_overtaken_is_refused(bench: Bench) -> None:
    bench.sql("create table towns (id int primary key, parent int); insert into towns values (1, 0), (2, 0)")
    _child(bench, "roads", "towns", "(1, 1)")
    _child(bench, "houses", "roads", "(1, 1)")
    send(bench, "towns", ((1, 0), None), connector="mysql")
    bench.sink("towns", UPSERT)
    bench.wait_for_rows("select id from towns", [(2,)])
    send(bench, "roads", ((1, 1), (1, 2)), (None, (2, 2)), ((2, 2), (2, None)), connector="mysql")
    bench.sink("roads", UPSERT)
    bench.fails_with("roads", "offset 0", "Copy those rows from the source", "one topic with one partition")
    bench.sql("insert into roads values (1, 2)")
    bench.wait_for_rows("select * from roads order by id", [(1, 2), (2, None)])


def rows_that_refer_to_each_other_are_deleted(bench: Bench) -> None:
    bench.sql("create table teams (id int primary key, parent int); insert into teams values (1, 1), (2, 2)")
    _child(bench, "staff", "teams", "(1, 1), (2, 2)")
    bench.sql("alter table teams add foreign key (parent) references staff (id) on delete set null")
    for table in ("teams", "staff"):
        send(bench, table, (None, (3, None)))
        bench.sink(table, UPSERT)
        bench.wait_for_rows(f"select count(*) from {table}", [(3,)])
    for table in ("teams", "staff"):
        send(bench, table, ((1, 1), None))
    bench.wait_for_rows("select * from teams union all select * from staff order by id", [(2, 2), (2, 2), (3, None), (3, None)])


def _shuffle_keys(dice: random.Random, rows: list[Row]) -> list[Change]:
    """Changes the rows in one transaction. Their keys and values are few, and the keys are unique only at its end."""
    changes: list[Change] = []
    moved = dice.sample(range(len(rows)), dice.randint(1, 4))
    free = sorted(set(range(12)) - {key for at, (key, _) in enumerate(rows) if at not in moved})
    passing = [(dice.choice(moved), dice.randrange(12)) for _ in range(dice.randrange(3))]
    for at, key in passing + list(zip(moved, dice.sample(free, len(moved)), strict=True)):
        after = (key, dice.choice([rows[at][1], dice.randrange(3)]))
        changes.append((rows[at], after))
        rows[at] = after
    return changes


def rows_that_share_a_key_in_debeziums_records_all_stay(bench: Bench) -> None:
    seed = int(os.environ.get("OTTLA_SEED") or random.randrange(10 ** 9))
    dice = random.Random(seed)
    rows: list[Row] = [(key, key % 3) for key in range(8)]
    transactions = [[(None, row) for row in rows], *(_shuffle_keys(dice, rows) for _ in range(30))]
    for size in BATCH_SIZES:
        table = f"shifted{size}_seed{seed}"
        bench.sql(f"create table {table} (id int primary key, parent int)")
        _send_transactions(bench, table, transactions, "postgresql")
        bench.sink(table, UPSERT | {"consumer.override.max.poll.records": str(size)})
    for size in BATCH_SIZES:
        bench.wait_for_rows(f"select * from shifted{size}_seed{seed} order by id", sorted(rows))


def key_that_cannot_be_updated_changes_without_a_cascade(bench: Bench) -> None:
    """The row 1 has no child. The old row 2 stays until its child is moved."""
    key = "int generated always as identity" if bench.is_postgres else "int auto_increment"
    bench.sql(f"create table counted (id {key} primary key, parent int); insert into counted (parent) values (0), (0)")
    _child(bench, "tallies", "counted", "(1, 2)")
    send(bench, "counted", ((1, 0), (10, 0)), ((2, 0), (20, 0)), connector="mysql")
    bench.sink("counted", UPSERT)
    bench.fails_with("counted", "would cascade to rows of", "update or delete them")
    assert bench.sql("select id from counted order by id") == [(2,), (10,), (20,)]
    bench.sql("update tallies set parent = 20")
    bench.wait_for_rows("select id from counted order by id", [(10,), (20,)])
    assert bench.sql("select * from tallies") == [(1, 20)]


def held_orphan_becomes_a_dead_letter_without_a_restart(bench: Bench) -> None:
    bench.sql("create table strays (id int primary key, parent int, foreign key (parent) references strays (id))")
    bench.send("strays", *((key, struct(parent=parent)) for key, parent in ((2, 1), (3, 9), (1, 1), (4, 9), (5, 2))))
    bench.sink("strays", UPSERT | dead_letters(f"{bench.prefix}strayed") | {"consumer.override.max.poll.records": "1"})
    until("both orphans are dead letters", lambda: len(bench.values("strayed")) == 2, lambda: bench.status("strays"), pause_s=0.5)
    bench.wait_for_rows(f"select next_offset from ottla_connect_offsets where topic = '{bench.prefix}strays'", [(5,)])
    assert bench.sql("select id from strays order by id") == [(1,), (2,), (5,)]
    assert f"{bench.prefix}strays-0: the target rejects" not in bench.worker.log.read_text()


def _send_deletes_before_their_cascades(bench: Bench, name: str, bosses: range) -> None:
    _send_transactions(bench, name, [
        [*((None, (key, None)) for key in bosses), *((None, (-key, key)) for key in bosses)],
        [*(((key, None), None) for key in bosses), *(((-key, key), (-key, None)) for key in bosses)]], "postgresql")


def bulk_delete_gets_the_updates_of_its_children_behind_it(bench: Bench) -> None:
    """More deletes wait than one attempt usually postpones."""
    bench.sql("create table clerks (id int primary key, parent int, foreign key (parent) references clerks (id) on delete set null)")
    _send_deletes_before_their_cascades(bench, "clerks", range(1, 1051))
    bench.sink("clerks", UPSERT)
    bench.wait_for_rows("select count(*), count(parent), max(id) from clerks", [(1050, 0, -1)])


def bulk_delete_on_a_slow_database_outlasts_the_progress_timeout(bench: Bench) -> None:
    """Two partitions share one connection, so one of them also waits for longer than the timeout."""
    if not bench.is_postgres:
        return
    bench.sql("create table aides (id int primary key, parent int references aides on delete set null)")
    bench.sql("create function dawdle() returns trigger language plpgsql as 'begin perform pg_sleep(0.1); return null; end'")
    bench.sql("create trigger slow before delete on aides for each statement execute function dawdle()")
    _send_deletes_before_their_cascades(bench, "aides", range(1, 21))
    _send_deletes_before_their_cascades(bench, "helpers", range(21, 41))
    bench.sink("aides", UPSERT | {"topics": f"{bench.prefix}aides,{bench.prefix}helpers", "connection.pool.max_size": "1",
                                  "task.progress.timeout.ms": "8000"})
    bench.wait_for_rows("select count(*), count(parent), max(id) from aides", [(40, 0, -1)])
    assert "task.progress.timeout.ms=8000" not in bench.worker.log.read_text()


def replica_role_copies_tables_that_refer_to_each_other(bench: Bench) -> None:
    if not bench.is_postgres:
        return
    bench.sql("create table crews (id int primary key, parent int not null)")
    bench.sql("create table chiefs (id int primary key, parent int not null references crews on delete cascade)")
    bench.sql("alter table crews add foreign key (parent) references chiefs")
    send(bench, "crews", (None, (1, 7)), (None, (2, 7)), ((2, 7), None))
    send(bench, "chiefs", (None, (7, 2)), ((7, 2), (7, 1)))
    for table in ("crews", "chiefs"):
        bench.sink(table, UPSERT | {"connection.options": "-c session_replication_role=replica"})
    bench.wait_for_rows("select * from crews union all select * from chiefs order by id", [(1, 7), (7, 1)])


STORIES = [
    bulk_delete_on_a_slow_database_outlasts_the_progress_timeout,
    bulk_delete_gets_the_updates_of_its_children_behind_it, replica_role_copies_tables_that_refer_to_each_other,
    delete_waits_for_the_connector_of_its_children, truncate_keeps_the_children_of_reloaded_rows, binlog_relies_on_the_cascades_of_the_target,
    move_that_a_cascade_of_the_binlog_has_overtaken_is_refused, rows_that_refer_to_each_other_are_deleted,
    rows_that_share_a_key_in_debeziums_records_all_stay, key_that_cannot_be_updated_changes_without_a_cascade,
    held_orphan_becomes_a_dead_letter_without_a_restart, first_record_of_a_restored_table_precedes_each_cascade,
    key_with_a_null_is_changed_and_truncated_like_any_other, truncate_keeps_the_child_of_a_reloaded_row_whose_key_is_null,
]
