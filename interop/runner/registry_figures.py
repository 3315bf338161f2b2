"""Figures of a schema registry with 100,000 schemas: time to load, reads by id, memory."""
import json
import os
import pathlib
import random
import socket
import time

from . import processes
from .processes import cpu_s
from .programs import ottla_binary
from .registry import BROKER, Registry, call, running, schema
from .servers import Node, free_ports
from .tally import Tally

SCHEMAS = 100_000
CONNECTIONS = 32
READ_S = 5


def run(folder: pathlib.Path, tally: Tally) -> bool:
    with running(Node(folder, BROKER), "ottla") as broker:
        _fill(broker)
        begun = time.monotonic()
        node = Registry(broker, free_ports(1)[0])
        return bool(tally.check(f"a registry serves {SCHEMAS} schemas", lambda: _measure(node, begun)))


def _fill(broker: Node) -> None:
    """Each schema has a subject of its own, which takes the most memory."""
    def line(number: int) -> str:
        place = {"subject": f"orders-{number}-value", "version": 1}
        record = ({"keytype": "SCHEMA", **place, "magic": 1}, {**place, "id": number, "schema": schema(number), "deleted": False})
        return "\t".join(json.dumps(part, separators=(",", ":")) for part in record) + "\n"

    topic = ["--bootstrap-server", broker.address, "--topic", "_schemas"]
    processes.output([ottla_binary(), "topics", *topic, "--create", "--partitions", "1", "--config", "cleanup.policy=compact"])
    processes.output([ottla_binary(), "console-producer", *topic, "--property", "parse.key=true"], "".join(map(line, range(1, SCHEMAS + 1))))


def _measure(node: Registry, begun: float) -> None:
    node.wait()
    print(f"     first response {time.monotonic() - begun:.2f} s after the start")
    assert call(node.port, f"/schemas/ids/{SCHEMAS}")[1]["schema"] == schema(SCHEMAS)
    process = pathlib.Path(f"/proc/{node.process.pid}")
    for thread in (process / "task").iterdir():
        os.sched_setaffinity(int(thread.name), {min(os.sched_getaffinity(0))})
    before, reads = cpu_s(node.process.pid), _read(node.port)
    print(f"     {reads / READ_S:.0f} reads by id a second on one core, {reads / (cpu_s(node.process.pid) - before):.0f} per CPU second")
    status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    print(f"     memory: {status['VmRSS'].strip()}, at most {status['VmHWM'].strip()}")


def _read(port: int) -> int:
    """Reads random ids, with one request in flight on each connection. Returns their count."""
    connections = [socket.create_connection(("127.0.0.1", port)) for _ in range(CONNECTIONS)]
    reads, end = 0, time.monotonic() + READ_S
    while time.monotonic() < end:
        for connection in connections:
            connection.sendall(b"GET /schemas/ids/%d HTTP/1.1\r\nHost: registry\r\n\r\n" % random.randint(1, SCHEMAS))
        for connection in connections:
            assert connection.recv(4096).startswith(b"HTTP/1.1 200")
        reads += CONNECTIONS
    return reads
