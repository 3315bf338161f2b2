#!/usr/bin/env python3
"""Stands in for the JVM. The setting `script` of a task says how it behaves, and each start is noted in the file `starts`."""
import json
import os
import pathlib
import socket
import sys
from typing import Any

Json = dict[str, Any]
HOME = pathlib.Path(__file__).parent.parent
CLASSES = [{"class": "a.FakeSourceConnector", "type": "source", "version": "7"}, {"class": "a.Numbers", "type": "source", "version": "8"},
           {"class": "org.apache.kafka.connect.storage.StringConverter", "type": "converter", "version": "4"},
           {"class": "org.apache.kafka.connect.storage.SimpleHeaderConverter", "type": "header_converter", "version": "4"}]
LINK = socket.socket(fileno=0).makefile("rwb")


def send(message: Json) -> None:
    LINK.write(json.dumps(message).encode() + b"\n")
    LINK.flush()


def start(call: Json) -> None:
    def tell(**news: object) -> None:
        send({"number": call["number"], "news": news})

    config = call["config"]
    if config.get("script") == "dawdle":
        tell(waits="still waiting for start()")
        return
    tell(running=True)
    if "task" not in call:
        tell(tasks=[{"password": config.get("password"), "unset": None}])
        return
    script = config.get("script")
    if script == "fail":
        tell(failed=f"Exception: {call['task_config']['password']} is wrong")
    elif script == "halt":
        tell(halted="Tolerance exceeded\n")
    elif script == "exhaust":
        print("Terminating due to java.lang.OutOfMemoryError: Java heap space")
        sys.exit(3)
    elif script == "exit":
        tell(exits="it has called System.exit")
        sys.exit(7)
    elif script == "babble":
        send({"bytes": "many"})
    elif script == "write":
        send({"id": 1, "question": {"write": [[["n", {"stream": 0}], {"next": 5}]]}})


def main() -> None:
    with (HOME / "starts").open("a") as starts:
        print(os.getpid(), file=starts)
    scripts = {}
    for line in LINK:
        call = json.loads(line) if line.strip() else {}
        result: object = None
        match call.get("call"):
            case None:
                continue
            case "open":
                assert all(call["settings"]["plugin.path"].split(",")), "Kafka scans the current folder for an empty entry"
                result = CLASSES
            case "resolve":
                texts = {reference: "hunter2" for reference in call["references"] if "sealed" not in reference}
                result = {"texts": texts, "errors": {"${safe:sealed}": "the safe is sealed"}, "lifetimes_ms": []}
            case "validate":
                result = {"infos": {"name": "", "error_count": 0, "groups": [], "configs": []}, "errors": {}}
            case "start":
                start(call)
                scripts[call["number"]] = call["config"].get("script") if "task" in call else None
            case "target":
                send({"number": call["number"], "news": {"running": not call["is_paused"]}})
            case "stop" if scripts.get(call["number"]) == "freeze":
                continue
            case "stop":
                result = scripts.get(call["number"]) != "hang"
        send({"id": call["id"], "result": result})


main()
