"""A `SELECT` of topics that nobody has declared, as a user types it."""
import contextlib
import json
import os
import pathlib
import pty
import re
import select
import subprocess
import time
from collections.abc import Callable

from ..expect import contains, equal
from ..processes import Process
from ..waiting import PATIENCE_S
from .site import single_node

LONG_RECORDS = 2000
# `ottla sql` shows the progress after a second.
PROGRESS_AFTER_S = 1.1
PROGRESS = r"\r\d+ % read\x1b\[K"
ERASED = r"\r\x1b\[K"


class TopicStory:
    """One node without a worker."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.node, self.site = single_node(folder)

    def empty(self) -> None:
        site = self.site
        self.node.start_new("ottla")
        site.create_topic("empty", 2)
        equal(site.sql("SELECT COUNT(*) AS n, MAX(ROWTIME) AS last FROM empty; SELECT * FROM empty"), [{"n": 0, "last": None}])
        contains(site.refused("SELECT SUM(cents) FROM empty"), "the topic empty has no schema and no value to show its columns")
        site.produce("empty", [{"key": "deleted"}])
        equal(site.sql("SELECT ROWKEY, ROWVAL FROM empty"), [{"ROWKEY": "deleted", "ROWVAL": None}])

    def mixed(self) -> None:
        records = [{"detail": {"code": 7}, "zip": "123"}, {"detail": "5", "zip": "[4]"}, {"detail": 5, "zip": ""}]
        self.site.create_topic("mixed")
        self.site.produce("mixed", [{"value": json.dumps(record)} for record in records])
        contains(self.site.refused("SELECT JSON_BUILD_OBJECT('detail', detail) FROM mixed"), "ROWVAL->'name'")
        rows = self.site.sql("SELECT JSON_BUILD_OBJECT('detail', ROWVAL->'detail', 'zip', zip) AS v FROM mixed")
        equal([json.loads(row["v"]) for row in rows], records)

    def mixed_between_samples(self) -> None:
        self.site.create_topic("rare")
        self.site.produce("rare", [{"value": json.dumps({"zip": 5 if n == 2500 else "x", "code": "7"})} for n in range(5000)])
        warnings = self.site.try_sql("SELECT DISTINCT zip, code FROM rare").stderr
        equal(re.findall(r"another kind of JSON than the samples in the column (\w+)", warnings), ["zip"])

    def rare(self) -> None:
        site = self.site
        unusual = {"n": 1600, "price": 10.5, "error": {"code": 7}}
        # Only the small topic is checked for fractions before the first row.
        for topic, count in (("sales", 3000), ("large", 101_000)):
            site.create_topic(topic)
            site.produce(topic, [{"value": json.dumps(unusual if n == 1600 else {"n": n, "price": 11})} for n in range(count)])
        equal(site.rows("SELECT n FROM sales WHERE error->code = 7"), [(1600,)])
        equal(site.rows("SELECT SUM(price / 2) FROM sales WHERE ROWOFFSET < 10"), [(55,)])
        equal(sum(row["price"] for row in site.sql("SELECT n, price FROM sales")), 32999.5)
        equal(site.rows("SELECT price::text FROM sales EMIT CHANGES LIMIT 1"), [("11.0",)])
        for text in ("price::text = '11'", "'p' || price = 'p11'", "ARRAY[price]::text = '[11]'"):
            contains(site.refused(f"SELECT n FROM large WHERE {text} EMIT CHANGES LIMIT 2000"), "changes the rows so far")
        outer_name = "SELECT error FROM (SELECT 1 AS error) o WHERE error IN (SELECT error FROM sales)"
        # The name in the subquery means the rare field of its own source, not the column of the outer query.
        contains(site.refused(outer_name), "INTEGER cannot be compared with STRUCT")
        contains(site.try_sql("SELECT * FROM sales WHERE n = 1600").stderr, 'the field "error"')

    def csv(self) -> None:
        select_all = "SELECT DATE '2026-03-01' AS day, 1234567890123456789 AS n, '+49 30' AS phone"
        for options, mark in ((), "'"), (("--no-marks",), ""):
            shown = subprocess.check_output(self.site.command("sql", "--format", "csv", *options, select_all), text=True)
            equal(shown.splitlines()[-1], f'"2026-03-01",1234567890123456789,"{mark}+49 30"')

    def dates(self) -> None:
        self.site.create_topic("stays")
        self.site.produce("stays", [{"value": json.dumps({"came": "2026-12-20", "went": "2026-12-23", "paid": "2026-12-23T06:00:00Z"})}])
        contains(self.site.refused("SELECT went - came FROM stays"), "write ::date behind both")
        equal(self.site.rows("SELECT went::date - came::date, EXTRACT(EPOCH FROM paid - went) FROM stays"), [(3, 6 * 3600)])
        equal(self.site.rows("SELECT came + 3 = went FROM stays"), [(True,)])
        contains(self.site.refused("SELECT paid + 1 FROM stays"), "PARSE_DATE")

    def progress(self) -> None:
        """The terminal is not read for a while, which holds the scan up at its first rows."""
        site = self.site
        site.create_topic("long")
        site.produce("long", [{"value": json.dumps({"n": n, "text": "x" * 200})} for n in range(LONG_RECORDS)], {"batch.num.messages": 100})
        ours, theirs = pty.openpty()
        with open(ours, "rb", buffering=0) as terminal, Process(site.command("sql", "--json", "SELECT * FROM long"), stdout=theirs, stderr=theirs) as command:
            os.close(theirs)
            assert select.select([terminal], [], [], PATIENCE_S)[0], "the terminal gets no row"
            time.sleep(PROGRESS_AFTER_S)
            shown = b""
            # Linux ends a terminal with an error.
            with contextlib.suppress(OSError):
                while part := terminal.read(1 << 16):
                    shown += part
            equal(command.wait(), 0)
        rows, lines_of_progress = re.subn(f"(?:{PROGRESS})+{ERASED}", "", shown.decode())
        assert lines_of_progress, "the terminal shows no progress"
        equal([json.loads(line)["n"] for line in rows.splitlines()], list(range(LONG_RECORDS)))


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    story = TopicStory(folder)
    return {"an empty topic has no rows, and says why it lacks a column": story.empty,
            "a column of mixed JSON enters an object only as the JSON of its record": story.mixed,
            "a number among texts is reported, although no sample has it": story.mixed_between_samples,
            "a field or a fraction between the samples is found": story.rare,
            "CSV marks only texts, and those not with --no-marks": story.csv,
            "the difference of two dates needs a cast that says its type": story.dates,
            "a terminal shows the progress of a scan, and keeps only the rows": story.progress}
