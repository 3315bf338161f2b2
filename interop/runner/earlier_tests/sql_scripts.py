"""Runs the SQL files of another tree with today's program: its scripts for `ottla sql test`, and its queries with their rows.

A statement that the release refused is left out, because a program cannot rely on it. So are warnings, and queries that read the clock,
whose rows in the files are those of a fixed day.
"""
import csv
import io
import pathlib
import re

from .. import processes
from ..programs import ottla_binary
from ..sql.site import SqlSite, single_node
from ..sql.slt import FileRecord, file_records
from .outcomes import CheckOutcome, printed_outcomes

TESTS = "crates/services/sql/tests"
# Each file of queries runs behind this one.
DATA = "data.slt"
DECLARED = re.compile(r"CREATE (?:STREAM|TABLE) (\w+) \(")
READS_CLOCK = re.compile(r"NOW\(\)|CURRENT_|\bAGE\(\w+\)")


def run(tree: pathlib.Path, folder: pathlib.Path) -> list[CheckOutcome]:
    scripts = sorted((tree / TESTS / "scripts").glob("*.sql"))
    assert scripts, f"the release has no scripts in {TESTS}/scripts"
    outcomes = [outcome for script in scripts for outcome in _script(script)]
    for file in sorted((tree / TESTS / "queries").glob("*.slt")):
        outcomes += _queries(file, folder / file.stem) if file.name != DATA else []
    return outcomes


def _script(script: pathlib.Path) -> list[CheckOutcome]:
    done = processes.run([ottla_binary(), "sql", "test", script.name], cwd=script.parent)
    as_lane = re.sub(r"^(passed|FAILED): ", lambda mark: f"{'ok' if mark[1] == 'passed' else 'FAIL'} {script.name}: ", done.stdout, flags=re.M)
    return printed_outcomes(as_lane + done.stderr, r"\d+ tests? (passed\.|failed)$")


@processes.scope()
def _queries(file: pathlib.Path, folder: pathlib.Path) -> list[CheckOutcome]:
    node, site = single_node(folder)
    node.start_new("ottla")
    outcomes, settings = [], ""
    for record in file_records(file.with_name(DATA)) + file_records(file):
        if "error" in record.head or READS_CLOCK.search(record.sql):
            continue
        # The crate's own tests run these files without a broker, so their declarations do not ask for topics.
        for name in DECLARED.findall(record.sql):
            site.create_topic(name.upper(), 1)
        outcomes.append(_outcome(site, file.name, settings, record))
        # Each statement has a session of its own.
        if record.sql.startswith("SET "):
            settings += f"{record.sql};"
    assert outcomes, f"{file.name} has no record in the format of sqllogictest"
    return outcomes


def _outcome(site: SqlSite, file: str, settings: str, record: FileRecord) -> CheckOutcome:
    name = f"{file}: {' '.join(record.sql.split())}"
    done = site.attempt("sql", *site.registry, "--format=csv", "--no-marks", "--", settings + record.sql)
    if done.returncode != 0 or record.head.startswith("statement"):
        return CheckOutcome(done.returncode == 0, f"{name}: {done.stderr}")
    # CSV has one spelling for null and for an empty text.
    wanted = [re.sub(r"(?<![^|])(NULL|\(empty\))(?![^|])", "", row) for row in record.lines if not row.startswith("warning: ")]
    rows = ["|".join(row) for row in csv.reader(io.StringIO(done.stdout))][1:]
    if "nosort" not in record.head:
        wanted, rows = sorted(wanted), sorted(rows)
    return CheckOutcome(rows == wanted, f"{name}: {rows} instead of {wanted}")
