"""Members of a share group as processes, with each of four clients.

A program in `lanes/share` takes ADDRESS GROUP TOPIC PATTERN WORK_MS. The pattern is a cycle of accept, release, reject and retry, of
which a record's offset selects one; retry releases the first delivery and accepts the next. For each poll the program prints
`got PARTITION OFFSET MS KEY` for every record, waits WORK_MS, acknowledges, and prints `confirmed PARTITION OFFSET MS DECISION`
for what the broker has confirmed. SIGTERM makes it leave. The Rust member is `ottla verifiable-share-consumer`.
"""
import collections
import json
import signal
import threading
from collections.abc import Iterable
from subprocess import PIPE
from typing import NamedTuple

from .. import cache
from ..processes import Process
from ..programs import ottla_binary
from .queue import WITHIN_S, Place, Queue

LANES = cache.INTEROP / "lanes" / "share"
CLIENTS = ("java", "go", "librdkafka", "rust")


class Delivery(NamedTuple):
    at_ms: int
    place: Place
    key: str
    # The member has acknowledged it no earlier than this.
    held_until_ms: int


class Member:
    """A process that is a member, and what it has printed."""

    def __init__(self, client: str, queue: Queue, pattern: str = "accept", work_ms: int = 0) -> None:
        self.client = client
        self.pattern = pattern.split(",")
        self.work_ms = 0 if client == "rust" else work_ms
        self.deliveries: list[Delivery] = []
        # When the acceptance of a record was confirmed.
        self.accepted: dict[Place, int] = {}
        self.complaints: collections.deque[str] = collections.deque(maxlen=5)
        self.process = Process(self._command(queue, pattern), stdout=PIPE, stderr=PIPE)
        self.readers = [threading.Thread(target=self._hear, args=[self.process.stdout], daemon=True),
                        threading.Thread(target=self.complaints.extend, args=[self.process.stderr], daemon=True)]
        for reader in self.readers:
            reader.start()

    def _command(self, queue: Queue, pattern: str) -> list[str]:
        if self.client == "rust":
            return [ottla_binary(), "verifiable-share-consumer", "--bootstrap-server", queue.address, "--topic", queue.name, "--group-id",
                    queue.name, "--verbose", "--acknowledgement-mode", "sync", "--ack-pattern", pattern.replace("retry", "accept")]
        programs = {
            "java": lambda: cache.java_program(LANES / "java", "Member"),
            "go": lambda: cache.go_program(LANES / "go"),
            "librdkafka": lambda: cache.python_program("librdkafka", LANES / "librdkafka" / "member.py"),
        }
        return [*programs[self.client](), queue.address, queue.name, queue.name, pattern, str(self.work_ms)]

    def _hear(self, lines: Iterable[str]) -> None:
        # A line without its end was cut off by a kill.
        for line in (line for line in lines if line.endswith("\n")):
            if line.startswith("{"):
                self._hear_json(line)
            elif line.startswith(("got ", "confirmed ")):
                verb, partition, offset, at_ms, last = line.split()
                self._note(verb, (int(partition), int(offset)), int(at_ms), last)

    def _hear_json(self, line: str) -> None:
        event = json.loads(line)
        if event["name"] == "record_data":
            self._note("got", (event["partition"], event["offset"]), event["timestamp"], event["key"])
        elif event["name"] == "offsets_acknowledged" and event["success"]:
            for each in event["partitions"]:
                for offset in each["offsets"]:
                    decision = self.pattern[offset % len(self.pattern)].replace("retry", "accept")
                    self._note("confirmed", (each["partition"], offset), event["timestamp"], decision)

    def _note(self, verb: str, place: Place, at_ms: int, last: str) -> None:
        if verb == "got":
            self.deliveries.append(Delivery(at_ms, place, last, at_ms + self.work_ms))
        elif last == "accept":
            self.accepted.setdefault(place, at_ms)

    def check_alive(self) -> None:
        if self.process.poll() is not None:
            raise AssertionError(f"a member has ended by itself: {self}")

    def kill(self) -> None:
        self.process.kill()
        self._ended()

    def leave(self) -> None:
        """Ends it by SIGTERM, so that it closes its sessions and leaves the group."""
        self.process.send_signal(signal.SIGTERM)
        self._ended()

    def freeze(self) -> None:
        """Stops the process where it stands: its connections stay open, and its locks run out."""
        self.process.send_signal(signal.SIGSTOP)

    def _ended(self) -> None:
        self.process.wait(WITHIN_S)
        for reader in self.readers:
            reader.join()

    def __str__(self) -> str:
        return f"{self.client} got {len(self.deliveries)} records and said {''.join(self.complaints)!r}"
