"""Which records `ottla consume` prints, and how."""
import base64
import csv
import time
from subprocess import PIPE

from ..expect import contains, equal
from ..processes import Process
from .user import User, json_lines

START_MS = 1_700_000_000_000


def options_select_records_in_the_order_of_time(user: User) -> None:
    user.create("timed", options="--partitions 3")
    records = [{"key": str(n % 7), "timestamp": START_MS + n, "value": {"n": n}} for n in range(100)]
    user.run("ottla produce timed --format records", json_lines(records))
    for options, wanted in [("", range(100)), ("--last 10", range(90, 100)), ("--last 3 --filter 'value.n < 50'", range(47, 50)),
                            (f"--since {START_MS + 5} --until {START_MS + 9}", range(5, 9)), ("--key 3 --limit 2", range(3, 11, 7)),
                            ("--since -1h", range(0))]:
        equal(user.values(f"timed {options}"), [{"n": n} for n in wanted])
    contains(user.refused("ottla consume timed --filter 'value.n >'"), "The filter is wrong")
    equal(user.run("ottla consumer-groups --list"), b"")


def old_record_at_its_end_does_not_hide_a_partition(user: User) -> None:
    _write_times(user, "resent", [2, 4, 6, 0], [1, 3, 5])
    equal([[value["n"] for value in user.values(f"resent --last {count}")] for count in (1, 3, 7)], [[0], [5, 6, 0], [1, 2, 3, 4, 5, 6, 0]])


def records_before_since_do_not_count_among_the_last(user: User) -> None:
    _write_times(user, "backfilled", [100, 101, *[0] * 8000])
    equal(user.values(f"backfilled --since {START_MS + 100} --last 1"), [{"n": 101}])


def old_record_at_any_offset_does_not_hide_those_before_it(user: User) -> None:
    for old, size in [(84, 0), (85, 0), (88, 0), (96, 20_000)]:
        times = [0 if offset == old else 1000 + offset for offset in range(100)]
        _write_times(user, f"resent-{old}", times, *[list(range(50))] * 3, size=size)
        equal([value["n"] for value in user.values(f"resent-{old} --last 20")], times[80:])


def old_record_at_the_end_of_a_fetch_does_not_hide_those_before_it(user: User) -> None:
    for old in range(7, 12):
        times = [0 if offset == old else 1000 + offset for offset in range(12)]
        _write_times(user, f"large-{old}", times, [1, 2], size=900_000)
        equal([value["n"] for value in user.values(f"large-{old} --last 12")], times)


def newest_records_may_exceed_the_memory_of_a_search(user: User) -> None:
    times = list(range(1000, 1030))
    _write_times(user, "heavy", list(range(8)), times, size=900_000)
    equal([value["n"] for value in user.values("heavy --last 28")], times[2:])


def record_from_the_future_does_not_hide_other_partitions(user: User) -> None:
    _write_times(user, "early", [1, int(time.time() * 1000) + 1_800_000 - START_MS, 2, 3], [4, 5])
    equal(user.values("early --last 2"), [{"n": 4}, {"n": 5}])


def _write_times(user: User, topic: str, *partitions: list[int], size: int = 0) -> None:
    user.create(topic, options=f"--partitions {len(partitions)}")
    for partition, times in enumerate(partitions):
        records = [{"timestamp": START_MS + n, "key": "k" * size, "value": {"n": n}} for n in times]
        user.run(f"ottla produce {topic} --format records --partition {partition}", json_lines(records))


def copy_has_the_same_bytes(user: User) -> None:
    user.create("odd", "odd-copy", options="--partitions 2")
    odd = [b"", b"null", b"{\n}", b'{"a": "\\u00f6"}', b"\0\0\0\7", b"\x08\x01", b"\xff\xfe\x1b[2J", b"\x81\xa1a\xcd\0\1", b"\0\0\0\1\1x"]
    texts = [base64.b64encode(value).decode() for value in odd]
    records = [{"key_base64": text, "value_base64": text, "value": None,
                "headers": [{"name": "a", "base64": text}, {"name": "a"}, {"name": "", "name_base64": "/w=="}]} for text in texts]
    user.run("ottla produce odd --format records --partition 1", json_lines([*records, {"value": None}]))
    user.run("ottla consume odd | ottla produce odd-copy")
    shown = " ".join(f"--property print.{part}=true" for part in ("key", "headers", "timestamp", "partition"))
    read = f"ottla console-consumer --from-beginning --max-messages {len(odd) + 1} {shown} --property null.literal=NIL --topic"
    equal(user.run(f"{read} odd-copy"), user.run(f"{read} odd"))
    equal(user.run("ottla consume odd-copy --format raw"), b"\n".join([*odd, b"", b""]))


def csv_has_every_field_and_no_formula(user: User) -> None:
    user.create("sheet", "sheet-copy")
    user.run("ottla produce sheet", json_lines([{"a": "=1+1"}, {"a": "007", "b": {"c": "\x1b[2J"}}]))
    rows = csv.DictReader(user.run("ottla consume sheet --format csv").decode("utf-8-sig").splitlines())
    equal([(row["value.a"], row["value.b.c"]) for row in rows], [("'=1+1", ""), ("'007", "\x1b[2J")])
    assert b"\x1b" not in user.run("ottla consume sheet --format table; ottla consume sheet --format text")
    user.run("ottla consume sheet --format csv | ottla produce sheet-copy --format csv")
    equal([value["a"] for value in user.values("sheet-copy")], ["=1+1", "007"])


def csv_keeps_numbers_and_texts_apart(user: User) -> None:
    user.create("kinds", "kinds-copy")
    user.run("ottla produce kinds", json_lines([{"a": -0.75, "b": "1.10", "c": "true"}, {"a": "12", "b": 2**60, "c": True}]))
    contains(user.run("ottla consume kinds --format csv | tee kinds.csv").decode(), ",-0.75,")
    user.run("ottla produce kinds-copy --file kinds.csv")
    equal(user.values("kinds-copy"), user.values("kinds"))


def several_topics_name_their_records(user: User) -> None:
    user.create("left", "right")
    user.run("ottla produce left --literal-value a; ottla produce right --literal-value b")
    for options in "", "--follow --limit 2":
        equal([(it["topic"], it["value"]) for it in user.records(f"left right {options}")], [("left", "a"), ("right", "b")])
    rows = csv.DictReader(user.run("ottla consume left right --format csv").decode("utf-8-sig").splitlines())
    equal([row["topic"] for row in rows], ["left", "right"])


def follower_reads_a_new_partition(user: User) -> None:
    user.create("live")
    user.run("ottla produce live", b"a\nb\n")
    with Process(user.command("exec timeout 120 ottla consume live --last 1 --follow --limit 2 --format raw"), stdout=PIPE) as follower:
        assert follower.stdout
        equal(follower.stdout.readline(), "b\n")
        user.run("ottla topics --alter --topic live --partitions 2; until ottla get-offsets --topic-partitions live:1; do sleep 0.1; done")
        user.run("ottla produce live --partition 1", b"c\n")
        equal(follower.stdout.read(), "c\n")


def records_that_vanish_meanwhile_fail_the_export(user: User) -> None:
    user.create("cut")
    user.run("ottla produce cut", (b"x" * 100_000 + b"\n") * 160)
    user.run("cat >cut.json", json_lines([{"version": 1, "partitions": [{"topic": "cut", "partition": 0, "offset": 159}]}]))
    errors = user.refused("ottla consume cut --format raw | { head -c 1; ottla delete-records --offset-json-file cut.json; cat; }")
    contains(errors, "to 158 of cut-0 were deleted before they were read")


CHECKS = [options_select_records_in_the_order_of_time, copy_has_the_same_bytes, csv_has_every_field_and_no_formula,
          follower_reads_a_new_partition, records_that_vanish_meanwhile_fail_the_export, csv_keeps_numbers_and_texts_apart,
          several_topics_name_their_records, old_record_at_its_end_does_not_hide_a_partition,
          old_record_at_any_offset_does_not_hide_those_before_it, old_record_at_the_end_of_a_fetch_does_not_hide_those_before_it,
          newest_records_may_exceed_the_memory_of_a_search, records_before_since_do_not_count_among_the_last,
          record_from_the_future_does_not_hide_other_partitions]
