#!/usr/bin/env python3
"""A sink: each record becomes a row in SQLite, exactly once, because its offset is in the same transaction."""
import json
import sqlite3
import sys
from typing import Any

Json = dict[str, Any]
ABOUT = {"name": "SqliteSink", "kind": "sink", "version": "1", "settings": [
    {"name": "database", "type": "string", "required": True, "doc": "File of the database."},
]}
TABLES = """
    create table if not exists records (topic, key, value);
    create table if not exists offsets (place primary key, next);
"""


class Sink:
    def open(self, call: Json) -> Json:
        self.path = call["settings"]["database"]
        self.writers: dict[int, tuple[sqlite3.Connection, str]] = {}
        return {"exactly_once": True}

    def write(self, call: Json) -> Json:
        database, place = sqlite3.connect(self.path, timeout=30), f"{call['topic']}-{call['partition']}"
        self.writers[call["writer"]] = database, place
        database.executescript(TABLES)
        return {"next": self.next(database, place)}

    def put(self, call: Json) -> Json:
        database, place = self.writers[call["writer"]]
        if call["records"]:
            with database:
                database.execute("begin immediate")
                stored = self.next(database, place) or 0  # A task that has lost the partition may still write.
                rows = [(record["topic"], json.dumps(record["key"]), json.dumps(record["value"]))
                        for record in call["records"] if record["offset"] >= stored]
                database.executemany("insert into records values (?, ?, ?)", rows)
                database.execute("replace into offsets values (?, ?)", (place, max(stored, call["end"])))
        return {"safe": call["end"]}

    def close(self, call: Json) -> Json:
        self.writers.pop(call["writer"])[0].close()
        return {}

    def next(self, database: sqlite3.Connection, place: str) -> int | None:
        row = database.execute("select next from offsets where place = ?", (place,)).fetchone()
        return int(row[0]) if row else None


if __name__ == "__main__":
    if sys.argv[1:] == ["--about"]:
        print(json.dumps(ABOUT))
        sys.exit()
    sink = Sink()
    for request in sys.stdin.buffer:
        [(name, call)] = json.loads(request).items()
        print(json.dumps(getattr(sink, name)(call) if hasattr(sink, name) else {}), flush=True)
