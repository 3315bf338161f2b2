#!/usr/bin/env python3
"""A source that writes the records of a JSON file once."""
import json
import pathlib
import sys
from typing import Any

ABOUT = {"name": "Cases", "kind": "source", "version": "1", "settings": [{"name": "file", "type": "string", "required": True}]}


def main() -> None:
    records: list[Any] = []
    for request in sys.stdin.buffer:
        [(name, call)] = json.loads(request).items()
        result: dict[str, Any] = {}
        if name == "open":
            records = json.loads(pathlib.Path(call["settings"]["file"]).read_text())
        elif name == "partitions":
            result = {"partitions": [{"only": 1}]}
        elif name == "poll":
            result = {"records": records, "cursor": {"done": True}}
            records = []
        print(json.dumps(result), flush=True)


if __name__ == "__main__":
    if sys.argv[1:] == ["--about"]:
        print(json.dumps(ABOUT))
    else:
        main()
