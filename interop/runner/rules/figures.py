"""The CPU time of a produce request with all off, with the audit, with the schema check, and of the binary in `OTTLA_OLDER_BIN`.

The brokers take turns with the same requests, so that a change of the machine's speed meets them all. A figure is the median of the turns.
"""
import argparse
import contextlib
import os
import pathlib
import random
import statistics
from typing import NamedTuple

from ..processes import Process
from ..programs import ottla_binary
from ..servers import Node
from ..tally import Tally
from ..waiting import until
from .schemas import Registry
from .wire import CHECKED, Connection, framed, request

TURNS_PER_ROUND = 8
BASE = "all off"


class Load(NamedTuple):
    name: str
    records: int
    record_bytes: int
    requests_per_turn: int
    is_compressed: bool = False


LOADS = [Load("1 record of 100 B", 1, 100, 1000), Load("16 records of 1 kB", 16, 1000, 200), Load("150 records of 100 B", 150, 100, 200),
         Load("150 records of 100 B, gzip", 150, 100, 200, is_compressed=True)]


class Broker:
    def __init__(self, folder: pathlib.Path, binary: str, settings: dict[str, str], *of_topic: str) -> None:
        node = Node(folder, settings | {"ottla.http.listener": ""})
        node.format("ottla")
        node.process = Process([binary, "server", "--config", node.properties], node.log)
        node.wait("ottla")
        node.create_topic("orders", 1, *of_topic)
        until("the partition has its leader", lambda: node.ends("orders"))
        self.threads = pathlib.Path(f"/proc/{node.process.pid}/task")
        self.connection = Connection(node.port)

    def micros_per_request(self, frame: bytes, count: int) -> float:
        before = self._nanoseconds()
        for _ in range(count):
            [result] = self.connection.call(frame)
            assert result.code == 0, result
        return sum(now - before.get(thread, 0) for thread, now in self._nanoseconds().items()) / count / 1000

    def _nanoseconds(self) -> dict[str, int]:
        """The scheduler's count is exact, while that of the process has steps of 10 ms."""
        times = {}
        for thread in self.threads.iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                times[thread.name] = int((thread / "schedstat").read_text().split()[0])
        return times


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Prints a line for each load."""
    brokers = {BASE: Broker(folder / "off", ottla_binary(), {})}
    if older := os.environ.get("OTTLA_OLDER_BIN"):
        brokers["older binary"] = Broker(folder / "older", older, {})
    brokers["audit"] = Broker(folder / "audit", ottla_binary(), {"ottla.audit.enable": "true"})
    brokers["schema check"] = Broker(folder / "check", ottla_binary(), {"confluent.schema.registry.url": Registry().url}, CHECKED)
    for load in LOADS:
        tally.ok(f"{load.name}: {_compare(brokers, load, TURNS_PER_ROUND * options.rounds)}")
    return True


def _compare(brokers: dict[str, Broker], load: Load, turns: int) -> str:
    chance = random.Random(1)
    values = [framed(1, bytes(chance.choices(b"0123456789abcdef", k=load.record_bytes - 5))) for _ in range(load.records)]
    frame = request("orders", values, is_compressed=load.is_compressed)
    times: dict[str, list[float]] = {name: [] for name in brokers}
    for _ in range(turns):
        for name in chance.sample(list(brokers), len(brokers)):
            times[name].append(brokers[name].micros_per_request(frame, load.requests_per_turn))
    base = times.pop(BASE)
    changes = [f"{name} {statistics.median(own / off for own, off in zip(micros, base)) - 1:+.1%}" for name, micros in times.items()]
    return f"{BASE} {statistics.median(base):.1f} µs of CPU, {', '.join(changes)}"
