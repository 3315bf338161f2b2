"""Reads files in the format of sqllogictest."""
import pathlib
import re
from typing import NamedTuple

RECORD = re.compile(r"^(?P<head>(?:statement|query) .*)\n(?P<sql>(?s:.*?))(?:\n----\n?(?P<lines>(?s:.*)))?\Z", re.M)


class FileRecord(NamedTuple):
    head: str
    sql: str
    lines: list[str]
    skips_duckdb: bool


def file_records(file: pathlib.Path) -> list[FileRecord]:
    found = filter(None, map(RECORD.search, file.read_text().strip().split("\n\n")))
    return [FileRecord(it["head"], it["sql"], (it["lines"] or "").splitlines(), "skipif duckdb\n" in it.string[:it.start()]) for it in found]
