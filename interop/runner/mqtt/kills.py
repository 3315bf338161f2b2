"""The worker is killed while messages arrive."""
import contextlib
import random
import select
import socket
import socketserver
import time
from collections.abc import Iterator
from typing import NamedTuple

from ..background import listening
from ..servers import Node
from ..waiting import until
from .mosquitto import Mosquitto
from .source import SESSION, SourceWorker

MESSAGES_PER_STEP = 20


class Trial(NamedTuple):
    name: str
    qos: int
    rounds: int
    is_old: bool = False


@contextlib.contextmanager
def old_front(server: Mosquitto) -> Iterator[str]:
    """Yields the address of a front that refuses version 5, which Mosquitto itself cannot."""
    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", server.port)) as inner:
                connect = self.request.recv(1024)
                if b"MQTT\x05" in connect:
                    self.request.sendall(b"\x20\x02\0\x01")
                    return
                inner.sendall(connect)
                while True:
                    for end in select.select([inner, self.request], [], [])[0]:
                        if not (piece := end.recv(65536)):
                            return
                        (self.request if end is inner else inner).sendall(piece)

    with listening(Relay) as address:
        yield f"tcp://{address}"


def check(trial: Trial, node: Node) -> None:
    sent: list[str] = []
    with Mosquitto(node.directory / trial.name) as server, old_front(server) as front, SourceWorker(node, trial.name, SESSION) as worker:
        def publish() -> None:
            payloads = [str(len(sent) + n) for n in range(MESSAGES_PER_STEP)]
            server.publish(f"{trial.name}/device", [payload.encode() for payload in payloads], trial.qos)
            sent.extend(payloads)

        def kill_while_writing() -> None:
            before = worker.count()
            publish()
            until("the worker writes", lambda: worker.count() > before, worker.task, pause_s=0.02)
            for _ in range(random.randint(1, 10)):
                publish()
            time.sleep(random.uniform(0, 0.004))
            worker.kill()

        worker.subscribe(front if trial.is_old else server.uri, {"mqtt.qos": str(trial.qos), "tasks.max": "3"})
        for _ in range(trial.rounds):
            kill_while_writing()
            publish()
            worker.start()
        values = worker.wait_for_values(sent)
        assert worker.offset()["lost_sessions"] == 0
        # Mosquitto calls version 3.1.1 `p2`.
        assert f"as {worker.offset()['client_id']} ({'p2' if trial.is_old else 'p5'}, c0" in server.log.read_text()
    print(f"     {len(sent)} messages, {len(values) - len(sent)} repeated")
