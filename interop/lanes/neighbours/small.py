"""`small.py BROKERS TOPIC GROUP...` writes to two partitions with acks=all. One member of each group reads and commits.

A line `SECONDS PERIOD` writes for that time, and prints `sent`. The line `report` then waits for those records, and prints their delays.
Each delay begins when its record was due, so a stall counts for every record that it holds up.
"""
import json
import sys
import threading
import time
from typing import Any

from confluent_kafka import Consumer, Producer

BROKERS, TOPIC, *GROUPS = sys.argv[1:]
CLIENT = {"bootstrap.servers": BROKERS, "client.id": "small", "socket.nagle.disable": True}
# With the shortest session that brokers allow, a rebalance can happen within one row.
MEMBER = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 2000, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
# The role of the loaded node for each partition.
ROLES = ("leader", "follower")
RECORDS_PER_COMMIT = 10
TIMEOUT_S = 90


class SmallClient:
    def __init__(self) -> None:
        # The limit is that of an idempotent producer. With idempotence, librdkafka would spin while it waits at that limit.
        self.producer = Producer(CLIENT | {"acks": "all", "linger.ms": 0, "max.in.flight": 5})
        self._reset()
        threading.Thread(target=self._poll_deliveries, daemon=True).start()
        self.members = [GroupMember(self, group) for group in GROUPS]

    def _reset(self) -> None:
        self.delays: dict[str, list[float]] = {step: [] for step in (*ROLES, "read", "commit")}
        self.errors: list[str] = []
        self.rebalances = 0
        self.sent = 0

    def write(self, seconds: float, period_s: float) -> None:
        start = time.monotonic()
        self.sent = round(seconds / period_s)
        for number in range(self.sent):
            due = start + number * period_s
            time.sleep(max(0, due - time.monotonic()))
            self.producer.produce(TOPIC, str(due).ljust(100), partition=number % len(ROLES), on_delivery=self._delivered)

    def report(self) -> dict[str, Any]:
        deadline = time.monotonic() + TIMEOUT_S
        while not self._is_finished() and time.monotonic() < deadline:
            time.sleep(0.02)
        if not self._is_finished():
            self.errors.append(f"of {self.sent} records, these steps are done: { {step: len(own) for step, own in self.delays.items()} }")
        report = {"delays": self.delays, "rebalances": self.rebalances, "errors": self.errors}
        self._reset()
        return report

    def _is_finished(self) -> bool:
        return (sum(len(self.delays[role]) for role in ROLES) >= self.sent and len(self.delays["read"]) >= self.sent * len(GROUPS)
                and not any(member.uncommitted for member in self.members))

    def _poll_deliveries(self) -> None:
        while True:
            self.producer.poll(1)

    def _delivered(self, error: object, record: Any) -> None:
        self.note(ROLES[record.partition()], error, record)

    def note(self, step: str, error: object, record: Any) -> None:
        if error:
            self.errors.append(f"{step}: {error}")
        else:
            self.delays[step].append(time.monotonic() - float(record.value()))


class GroupMember:
    """Commits after every few records, with one commit in flight. A commit stands for all that were due when it began."""

    def __init__(self, client: SmallClient, group: str) -> None:
        self.client = client
        self.uncommitted: list[float] = []
        self.in_flight = 0
        self.seen: set[bytes] = set()
        self.consumer = Consumer(CLIENT | MEMBER | {"group.id": group, "on_commit": self._committed})
        self.consumer.subscribe([TOPIC], on_revoke=self._revoked)
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        last = None
        while True:
            if (record := self.consumer.poll(0.05)) is not None and self._is_new(record):
                if not record.error() and record.offset() % RECORDS_PER_COMMIT == RECORDS_PER_COMMIT // 2 * record.partition():
                    last = record
                    self.uncommitted.append(time.monotonic())
                self.client.note("read", record.error(), record)
            if self.uncommitted and not self.in_flight:
                self.in_flight = len(self.uncommitted)
                self.consumer.commit(message=last)

    def _is_new(self, record: Any) -> bool:
        """A retry or a rebalance can repeat a record."""
        is_new = record.value() not in self.seen
        self.seen.add(record.value())
        return is_new

    def _committed(self, error: object, _offsets: object) -> None:
        if error:
            print(f"a commit is repeated: {error}", file=sys.stderr)
        else:
            self.client.delays["commit"] += [time.monotonic() - due for due in self.uncommitted[:self.in_flight]]
            del self.uncommitted[:self.in_flight]
        self.in_flight = 0

    def _revoked(self, _consumer: Consumer, _partitions: object) -> None:
        self.client.rebalances += 1


client = SmallClient()
for line in sys.stdin:
    if line.strip() == "report":
        print(json.dumps(client.report()))
    else:
        client.write(*map(float, line.split()))
        print("sent")
