"""Messages per second from a publisher through Mosquitto to their commit in Kafka."""
import time

from ..processes import cpu_s
from ..servers import Node
from ..waiting import until
from .mosquitto import Mosquitto
from .source import SourceWorker

GOAL = 20_000
MESSAGES = 200_000
MESSAGE_BYTES = 100


def check(node: Node) -> None:
    payloads = [str(n).zfill(MESSAGE_BYTES).encode() for n in range(MESSAGES)]
    with Mosquitto(node.directory / "figures") as server, SourceWorker(node, "figures") as worker:
        worker.subscribe(server.uri)
        began = time.monotonic()
        server.publish("figures/device", payloads)
        until("all messages are committed", lambda: worker.count() >= MESSAGES, worker.offset)
        rate = MESSAGES / (time.monotonic() - began)
        print(f"     {rate:,.0f} messages of {MESSAGE_BYTES} bytes per second; CPU s of the worker {cpu_s(worker.running().pid):.1f}, "
              f"of Mosquitto {cpu_s(server.process.pid):.1f}")
        assert worker.wait_for_values([payload.decode() for payload in payloads])[MESSAGES:] == [], "messages are repeated without a fault"
    assert rate >= GOAL, f"only {rate:,.0f} messages per second"
