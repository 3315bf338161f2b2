"""Single histories of Debezium's records, whose topics reach the table sink in a chosen order."""
import json
from typing import Any

from ...sinks.topics import dead_letters
from ...waiting import until
from .bench import Bench, struct
from .sink import UPSERT

# A row has the fields `id` and `parent`.
Row = tuple[int, int | None]


def _line(operation: str, before: Row | None, after: Row | None, header: str, connector: str) -> str:
    def fields(kind: str, *names: str) -> list[dict[str, Any]]:
        return [{"field": name, "type": kind, "optional": True} for name in names]

    row = {"type": "struct", "optional": True, "fields": fields("int32", "id", "parent")}
    source = {"field": "source", "type": "struct", "fields": fields("string", "connector") + fields("int64", "txId")}
    schema = {"type": "struct", "name": "t.Envelope", "fields": [row | {"field": "before"}, row | {"field": "after"}, source, *fields("string", "op")]}
    rows = {name: values and dict(zip(("id", "parent"), values, strict=True)) for name, values in (("before", before), ("after", after))}
    payload = rows | {"source": {"connector": connector, "txId": 1 if connector == "postgresql" else None}, "op": operation}
    return f"{header}\t{struct(id=(after or before or (0,))[0])}\t{json.dumps({'schema': schema, 'payload': payload})}\n"


def send(bench: Bench, name: str, *changes: tuple[Row | None, Row | None], connector: str = "postgresql") -> None:
    """Writes the old and new rows of one transaction as Java's Debezium does. A change without rows is a truncate."""
    lines = []
    for before, after in changes:
        if before and after and before[0] != after[0]:
            lines += [_line("d", before, None, f"__debezium.newkey={after[0]}", connector),
                      _line("c", None, after, f"__debezium.oldkey={before[0]}", connector)]
        else:
            lines.append(_line("u" if before and after else "c" if after else "d" if before else "t", before, after, "none=0", connector))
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


def binlog_relies_on_the_cascades_of_the_target(bench: Bench) -> None:
    bench.sql("create table carts (id int primary key, parent int); insert into carts values (1, 0), (2, 0)")
    _child(bench, "goods", "carts", "(1, 1)")
    send(bench, "goods", (None, (2, 2)), connector="mysql")
    bench.sink("goods", UPSERT)
    bench.wait_for_rows("select count(*) from goods", [(2,)])
    send(bench, "carts", ((1, 0), None), (None, (1, 5)), connector="mysql")
    bench.sink("carts", UPSERT)
    bench.wait_for_rows("select * from goods", [(2, 2)])


def rows_that_share_a_key_in_debeziums_records_all_stay(bench: Bench) -> None:
    """All keys are shifted, and then the row with the value 10 passes through the key of another row."""
    bench.sql("create table shifted (id int primary key, parent int); insert into shifted values (1, 10), (2, 20), (3, 30), (7, 70)")
    send(bench, "shifted", ((1, 10), (2, 10)), ((2, 20), (3, 20)), ((3, 30), (4, 30)), ((2, 10), (7, 10)), ((7, 10), (8, 10)))
    bench.sink("shifted", UPSERT | {"consumer.override.max.poll.records": "1"})
    bench.wait_for_rows("select * from shifted order by id", [(3, 20), (4, 30), (7, 70), (8, 10)])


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


STORIES = [
    delete_waits_for_the_connector_of_its_children, truncate_keeps_the_children_of_reloaded_rows, binlog_relies_on_the_cascades_of_the_target,
    rows_that_share_a_key_in_debeziums_records_all_stay, key_that_cannot_be_updated_changes_without_a_cascade,
    held_orphan_becomes_a_dead_letter_without_a_restart,
]
