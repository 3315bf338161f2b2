#!/usr/bin/env python3
"""A source: each line of each file in a directory becomes a record, exactly once."""
import json
import pathlib
import sys
from typing import Any, BinaryIO

Json = dict[str, Any]
ABOUT = {"name": "DirectorySource", "kind": "source", "version": "1", "settings": [
    {"name": "directory", "type": "string", "required": True, "doc": "Directory whose files are followed."},
    {"name": "topic", "type": "string", "required": True, "doc": "Topic for their lines."},
]}


class Source:
    def open(self, call: Json) -> Json:
        self.directory = pathlib.Path(call["settings"]["directory"])
        self.topic = call["settings"]["topic"]
        self.files: dict[int, BinaryIO] = {}
        return {} if self.directory.is_dir() else {"fault": {"stuck": f"{self.directory} is no directory"}}

    def partitions(self, call: Json) -> Json:
        return {"partitions": [{"file": path.name} for path in self.directory.iterdir() if path.is_file()]}

    def read(self, call: Json) -> Json:
        file = self.files[call["reader"]] = (self.directory / call["partition"]["file"]).open("rb")
        file.seek(call["from"]["position"] if call["from"] else 0)
        return {}

    def poll(self, call: Json) -> Json:
        file = self.files[call["reader"]]
        records: list[Json] = []
        while len(records) < call["room"]:
            line = file.readline()
            if not line.endswith(b"\n"):
                file.seek(file.tell() - len(line))  # Half a line waits for its end.
                break
            text = line.decode("utf-8-sig", errors="replace").rstrip("\r\n")
            records.append({"topic": self.topic, "key": pathlib.Path(file.name).name, "value": text})
        return {"records": records, "cursor": {"position": file.tell()}}


if __name__ == "__main__":
    if sys.argv[1:] == ["--about"]:
        print(json.dumps(ABOUT))
        sys.exit()
    source = Source()
    for request in sys.stdin.buffer:
        [(name, call)] = json.loads(request).items()
        print(json.dumps(getattr(source, name)(call) if hasattr(source, name) else {}), flush=True)
