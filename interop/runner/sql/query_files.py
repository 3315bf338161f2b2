"""DuckDB judges the results in `crates/services/sql/tests/queries`, which the tests of that crate compare with ours.

A record behind `skipif duckdb` has our own syntax, or differs on purpose. DuckDB has to refuse what we refuse.
"""
import datetime
import decimal
import json
import math
import pathlib
import re
from collections.abc import Callable
from typing import Any

from .. import cache
from ..lake.readers import DUCKDB
from .slt import FileRecord, file_records

FOLDER = pathlib.Path(__file__).parents[3] / "crates/services/sql/tests/queries"
# With these, DuckDB divides and sorts as PostgreSQL does.
SETTINGS = {"autoinstall_known_extensions": False, "threads": 1, "integer_division": True,
            "default_null_order": "nulls_last_on_asc_first_on_desc"}


def _records(file: pathlib.Path) -> list[FileRecord]:
    return [record for record in file_records(file) if not record.skips_duckdb]


def _interval(length: datetime.timedelta) -> str:
    sign = "-" if length < datetime.timedelta() else ""
    days, seconds = abs(length).days, abs(length).seconds
    clock = f"{sign}{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}"
    whole = f"{sign}{days} day{'' if days == 1 and not sign else 's'}"
    return " ".join([whole] * bool(days) + [clock] * bool(seconds or not days))


def _cell(value: object) -> str:
    """Writes a value as the files have it."""
    if isinstance(value, bool | list):
        return json.dumps(value, separators=(",", ":"))
    if isinstance(value, datetime.datetime):
        return value.isoformat(timespec="milliseconds")
    if isinstance(value, datetime.timedelta):
        return _interval(value)
    return "NULL" if value is None else str(value) or "(empty)"


def _is_same(ours: str, value: object) -> bool:
    """Numbers may differ in their type, and so in their last digits."""
    if isinstance(value, int | float | decimal.Decimal) and not isinstance(value, bool) and ours != "NULL":
        return math.isclose(float(ours), float(value), rel_tol=1e-12)
    return ours == _cell(value)


def _has_rows(record: FileRecord, rows: list[tuple[Any, ...]]) -> bool:
    for line in record.lines:
        cells = line.split("|")
        candidates = rows[:1] if "nosort" in record.head else rows
        same = next((row for row in candidates if len(row) == len(cells) and all(map(_is_same, cells, row, strict=True))), None)
        if same is None:
            return False
        rows.remove(same)
    return not rows


def _judge(file: pathlib.Path) -> None:
    duckdb = cache.python_module("duckdb", f"duckdb=={DUCKDB}")
    connection = duckdb.connect(config=SETTINGS)
    for record in _records(FOLDER / "data.slt"):
        connection.execute(re.sub(r" WITH \(.*|( PRIMARY)? KEY", "", record.sql).replace("STREAM", "TABLE").replace("ARRAY<VARCHAR>", "VARCHAR[]"))
    wrong = []
    for record in _records(file):
        try:
            rows = connection.execute(record.sql).fetchall()
        except duckdb.Error as error:
            wrong += [f"{record.sql}\n  DuckDB: {error}"] * ("error" not in record.head)
            continue
        if "error" in record.head or not _has_rows(record, list(rows)):
            wrong.append(f"{record.sql}\n  ours: {record.lines}\n  DuckDB: {['|'.join(map(_cell, row)) for row in rows]}")
    assert not wrong, "\n".join(wrong)


def checks() -> dict[str, Callable[[], None]]:
    files = sorted(file for file in FOLDER.glob("*.slt") if file.stem != "data")
    assert files, f"{FOLDER} has no queries"
    return {f"DuckDB has the results of {file.name}": lambda file=file: _judge(file) for file in files}
