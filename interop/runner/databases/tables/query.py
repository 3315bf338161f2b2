"""What the query source reads, and that it misses no row."""
import contextlib
import time
from typing import Any

from ...waiting import until
from .bench import Bench

DATA = "org.apache.kafka.connect.data."
# The column's type, a literal, and the type and value in the record. The types are those of Confluent's connector.
Cases = list[tuple[str, str, str, object]]
COMMON: Cases = [
    ("smallint", "-2", "int16", -2), ("int", "3", "int32", 3), ("bigint", "-9223372036854775808", "int64", -2**63),
    ("float(24)", "1.5", "float", 1.5), ("double precision", "0.1", "double", 0.1), ("decimal(5,2)", "1.5", f"{DATA}Decimal", "AJY="),
    ("varchar(9)", "'ä😀'", "string", "ä😀"), ("text", "null", "string", None), ("json", "'[1]'", "string", "[1]"),
    ("date", "'9999-12-31'", f"{DATA}Date", 2932896), ("time(3)", "'01:00:00.5'", f"{DATA}Time", 3600500),
]
POSTGRES: Cases = [
    ("boolean", "true", "boolean", True), ("bytea", r"'\x00ff'", "bytes", "AP8="), ("money", "-1234.5", "double", -1234.5),
    ("numeric", "1.50", f"{DATA}Decimal", "AJY="), ("uuid", f"'{'0' * 32}'", "string", "00000000-0000-0000-0000-000000000000"),
    ("timestamp", "'1970-01-01 00:00:01.0009'", f"{DATA}Timestamp", 1000), ("timestamptz", "'1970-01-01 01:00:01+01'", f"{DATA}Timestamp", 1000),
]
MYSQL: Cases = [
    ("boolean", "true", "int8", 1), ("int unsigned", "4294967295", "int64", 2**32 - 1), ("blob", "x'00ff'", "bytes", "AP8="),
    ("bit(3)", "b'101'", "int8", 5), ("enum('a','b')", "'b'", "string", "b"), ("year", "1971", f"{DATA}Date", 365),
    ("datetime(6)", "'1970-01-01 00:00:01.0009'", f"{DATA}Timestamp", 1000), ("timestamp null", "'1970-01-01 00:00:01'", f"{DATA}Timestamp", 1000),
]
TIMESTAMPS = {"mode": "timestamp", "timestamp.column.name": "at"}


def create(bench: Bench, name: str, key: str = "primary key") -> None:
    number, time_type = ("serial", "timestamp") if bench.is_postgres else ("int not null" + " auto_increment" * bool(key), "datetime(6)")
    bench.sql(f"create table {name} (id {number} {key}, at {time_type} not null default current_timestamp(6))")


def ids(bench: Bench, name: str, count: int) -> list[int]:
    return [value["payload"]["id"] for value in bench.wait_for_values(name, count)]


def offsets(bench: Bench, name: str) -> Any:
    return bench.call("GET", name, "/offsets")["offsets"]


def columns_have_the_types_of_jdbc(bench: Bench) -> None:
    cases = COMMON + (POSTGRES if bench.is_postgres else MYSQL)
    bench.sql(f"create table typed ({', '.join(f'c{at} {case[0]}' for at, case in enumerate(cases))})")
    bench.sql(f"insert into typed values ({', '.join(case[1] for case in cases)})")
    bench.source("typed", {"mode": "bulk", "poll.interval.ms": "1000"})
    value = bench.wait_for_values("typed", 2)[1]
    assert value["schema"]["name"] == "typed"
    for case, field in zip(cases, value["schema"]["fields"], strict=True):
        assert (field.get("name", field["type"]), value["payload"][field["field"]]) == case[2:], (case, field, value["payload"])


def late_commits_are_not_skipped(bench: Bench) -> None:
    """The connector that does not wait shows that the story provokes the loss, and that enough time has passed."""
    modes = {"late_numbers": {"mode": "incrementing"}, "late_times": TIMESTAMPS, "late_both": TIMESTAMPS | {"mode": "timestamp+incrementing"}}
    create(bench, "late")
    with contextlib.closing(bench.database.connect()) as slow, slow.cursor() as cursor:
        cursor.execute("begin")
        cursor.execute("insert into late (id) values (default)")
        bench.sql("insert into late (id) values (default)")
        for name, mode in modes.items():
            bench.source(name, mode | {"query": "select * from late where id > 0;"})
        for name in modes:
            bench.worker.wait_for(bench.prefix + name, "RUNNING", "RUNNING")
        bench.source("late", TIMESTAMPS | {"transaction.wait.max.ms": "0"})
        assert ids(bench, "late", 1) == [2]
        time.sleep(1)
        cursor.execute("commit")
    bench.sql("insert into late (id) values (default)")
    for name in modes:
        until(f"{name} has the last row", lambda name=name: 3 in ids(bench, name, 1), pause_s=0.5)  # type: ignore[misc]
        assert ids(bench, name, 1) == [1, 2, 3], name
    assert ids(bench, "late", 2) == [2, 3]


def kills_between_equal_timestamps_lose_nothing(bench: Bench) -> None:
    """Each start makes one pass, which ends in the middle of a timestamp."""
    create(bench, "equal")
    bench.sql("insert into equal values " + ", ".join(f"({n}, '2020-01-01 00:00:0{n // 10}.000001')" for n in reversed(range(1, 16))))
    bench.source("equal", TIMESTAMPS | {"query.suffix": "limit 6", "batch.max.rows": "4", "poll.interval.ms": "3600000"})
    for count in (6, 12):
        assert ids(bench, "equal", count) == list(range(1, count + 1))
        bench.worker.kill()
        bench.worker.start()
    assert ids(bench, "equal", 15) == list(range(1, 16))


def equal_timestamps_without_a_key_share_a_chunk(bench: Bench) -> None:
    create(bench, "keyless", key="")
    bench.sql("insert into keyless values " + ", ".join(f"({n}, '2020-01-01 00:00:0{n // 10}')" for n in range(1, 16)))
    bench.source("keyless", TIMESTAMPS | {"batch.max.rows": "4"})
    assert sorted(ids(bench, "keyless", 15)) == list(range(1, 16))
    assert offsets(bench, "keyless")[0]["offset"] == {"timestamp": 1577836801000, "timestamp_nanos": 0}


def offset_of_java_is_continued_also_after_a_restart_of_the_database(bench: Bench) -> None:
    create(bench, "moved")
    partition = {"protocol": "1", "table": f"{'public' if bench.is_postgres else 'shop'}.moved"}
    offset = {"timestamp": 1577836800123, "timestamp_nanos": 123456000, "incrementing": 2}
    bench.source("moved", TIMESTAMPS | {"mode": "timestamp+incrementing", "db.timezone": "+01:00"})
    bench.stop("moved")
    bench.call("PATCH", "moved", "/offsets", {"offsets": [{"partition": partition, "offset": offset}]})
    bench.sql("insert into moved values " + ", ".join(f"({n}, '2020-01-01 01:00:00.123456')" for n in (1, 2, 3)))
    bench.call("PUT", "moved", "/resume")
    assert ids(bench, "moved", 1) == [3]
    assert offsets(bench, "moved") == [{"partition": partition, "offset": offset | {"incrementing": 3}}]
    bench.database.restart()
    bench.sql("update moved set at = '2021-01-01' where id = 1")
    assert ids(bench, "moved", 2) == [3, 1]


def plain_user_reads_and_bad_input_names_its_remedy(bench: Bench) -> None:
    bench.sql(f"create user reader {'password' if bench.is_postgres else 'identified by'} 'secret'")
    bench.source("odd", {"mode": "incrementing", "connection.user": bench.database.USER})
    bench.fails_with("odd", "table.whitelist")
    bench.sql("create table odd (id int); insert into odd values (1); grant select on odd to reader")
    bench.fails_with("odd", "incrementing.column.name")
    settings = {"mode": "incrementing", "incrementing.column.name": "ID", "connection.user": "reader"}
    bench.source("odd", settings)
    bench.fails_with("odd", "validate.non.null=false")
    bench.source("odd", settings | {"validate.non.null": "false"})
    assert ids(bench, "odd", 1) == [1]


STORIES = [
    columns_have_the_types_of_jdbc, late_commits_are_not_skipped, kills_between_equal_timestamps_lose_nothing,
    equal_timestamps_without_a_key_share_a_chunk, offset_of_java_is_continued_also_after_a_restart_of_the_database,
    plain_user_reads_and_bad_input_names_its_remedy,
]
