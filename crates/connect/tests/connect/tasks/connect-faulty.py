#!/usr/bin/env python3
"""A source that misbehaves in its first poll, and sends one record after its restart."""
import json
import os
import pathlib
import sys
import time
from typing import Any

if sys.argv[1:] == ["--about"]:
    rows = [{"name": name, "type": "string", "required": True} for name in ("fault", "marker")]
    print(json.dumps({"name": "Faulty", "kind": "source", "version": "1", "settings": rows}))
    sys.exit()

for request in sys.stdin:
    [(name, call)] = json.loads(request).items()
    result: dict[str, Any] = {}
    if name == "open":
        fault, marker = call["settings"]["fault"], pathlib.Path(call["settings"]["marker"])
    elif name == "partitions":
        result = {"partitions": [{"fault": fault}]}
    elif name == "read":
        is_sent = call["from"] is not None
    elif name == "poll" and not marker.exists():
        marker.write_text(str(os.getpid()))
        if fault == "exit":
            sys.exit("the last words")
        if fault == "garbage":
            print("hello", flush=True)
        time.sleep(600)
    elif name == "poll" and not is_sent:
        is_sent = True
        value = os.environ.get("CARGO_MANIFEST_DIR", "clean environment")
        result = {"records": [{"topic": fault, "value": value, "value_schema": {"type": "string"}}], "cursor": {"sent": 1}}
    print(json.dumps(result), flush=True)
