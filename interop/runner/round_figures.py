"""The lane `round-figures`: what brokers do in user space for one round of replication, as Valgrind's callgrind counts it.

A round is a produce request with a small batch for each of 16 partitions, the fetches and appends of both followers, the acknowledgement,
and a consumer's fetch. Each run adds a step to the run before it, so the cost of a step is the difference between two runs.
"""
import argparse
import os
import pathlib
import re
import signal
import struct
from typing import NamedTuple

from . import cache, processes
from .expect import equal
from .nodes import SETTINGS, Cluster
from .rules.wire import Connection, request
from .tally import Tally
from .waiting import until

PARTITIONS = 16
VALUES = [b"v" * 1000] * 3
# Each fetch waits for the batches of all partitions, so the number of fetches does not depend on timing.
FETCH_BYTES_MIN = PARTITIONS * sum(map(len, VALUES))
WARM_ROUNDS = 50
ROUNDS_PER_UNIT = 60
# The caches are named, so that the misses do not depend on the machine.
CALLGRIND = ("valgrind", "--tool=callgrind", "--instr-atstart=no", "--cache-sim=yes", "--I1=32768,8,64", "--D1=32768,8,64", "--LL=1048576,16,64",
             "--compress-strings=no", "--compress-pos=no", "--callgrind-out-file=callgrind.out")
# Valgrind removes the vDSO, whose address rustix would still get from PR_GET_AUXV. If that call fails, rustix reads Valgrind's vector.
WITHOUT_PRCTL = ("strace", "--daemonize", "--interruptible=anywhere", "--output=/dev/null", "--trace=prctl", "--inject=prctl:error=EINVAL")
ALLOCATOR_CALLS = re.compile(r"^cfn=mi_(?:malloc|zalloc|realloc)(?:_aligned)?\ncalls=(\d+)", re.MULTILINE)


class RoundCost(NamedTuple):
    instructions: float
    allocations: float
    instruction_misses: float

    def less(self, other: RoundCost) -> RoundCost:
        return RoundCost(*(own - others for own, others in zip(self, other, strict=True)))


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """With `--keep`, the files `node-*/callgrind.out.3` have the profiles of whole rounds."""
    for program in "valgrind", "strace":
        cache.debian_program(program, program)
    return tally.check("each round is acknowledged, and read in one fetch", lambda: _print_steps(CountedCluster(folder, options.rounds * ROUNDS_PER_UNIT)))


def _print_steps(cluster: CountedCluster) -> None:
    alone, *_ = cluster.count("alone", "1", consumers=0)
    replicated, *_ = cluster.count("replicated", "1:2:3", consumers=0)
    leader, *followers = cluster.count("consumed", "1:2:3", consumers=1)
    steps = {
        "the leader appends and acknowledges": alone,
        "the leader serves both followers": replicated.less(alone),
        "both followers fetch and append": _total(followers),
        "the leader serves the consumer": leader.less(replicated),
        "the whole round": _total([leader, *followers]),
    }
    print("     | step | instructions | allocations | misses of the instruction cache |")
    for step, cost in steps.items():
        print(f"     | {step} | {' | '.join(f'{count:,.0f}' for count in cost)} |")


def _total(costs: list[RoundCost]) -> RoundCost:
    return RoundCost(*map(sum, zip(*costs, strict=True)))


class CountedCluster:
    """Three brokers with default timeouts under callgrind, and a controller that is not counted."""

    def __init__(self, folder: pathlib.Path, rounds: int) -> None:
        self.rounds = rounds
        self.dumps = 0
        settings = dict.fromkeys(SETTINGS) | {"min.insync.replicas": "1", "replica.fetch.min.bytes": str(FETCH_BYTES_MIN)}
        self.cluster = Cluster(folder, ["ottla:broker"] * 3 + ["ottla:controller"], settings)
        for broker in self.cluster.brokers:
            broker.prefix = WITHOUT_PRCTL + CALLGRIND
        self.cluster.start()
        # strace has to detach, because callgrind_control traces the brokers too.
        for broker in self.cluster.brokers:
            status = pathlib.Path(f"/proc/{broker.running().pid}/status").read_text()
            [tracer] = re.findall(r"TracerPid:\s+([1-9]\d*)", status)
            os.kill(int(tracer), signal.SIGTERM)

    def count(self, topic: str, replicas: str, consumers: int) -> list[RoundCost]:
        """Returns each broker's mean cost of a round in a new topic."""
        self.cluster.tool("topics", "--create", "--topic", topic, "--replica-assignment", ",".join([replicas] * PARTITIONS))
        until("each partition has its leader", lambda: len(self.cluster.ends(topic)) == PARTITIONS)
        port = self.cluster.brokers[0].port
        producer = Connection(port)
        readers = [SessionReader(port, topic) for _ in range(consumers)]
        offsets = range(0, (WARM_ROUNDS + self.rounds) * len(VALUES), len(VALUES))
        frames = [request(topic, VALUES, sequence=offset, partitions=PARTITIONS) for offset in offsets]
        self._control("--instr=on")
        for number, (offset, frame) in enumerate(zip(offsets, frames, strict=True)):
            if number == WARM_ROUNDS:
                self._control("--zero")
            for reader in readers:
                reader.send(offset)
            equal(producer.call(frame)[0][:2], (0, offset))
            for reader in readers:
                reader.receive()
        self._control("--dump")
        self.dumps += 1
        return [self._cost((broker.directory / f"callgrind.out.{self.dumps}").read_text()) for broker in self.cluster.brokers]

    def _control(self, command: str) -> None:
        processes.output(["callgrind_control", command, *(str(broker.running().pid) for broker in self.cluster.brokers)])

    def _cost(self, dump: str) -> RoundCost:
        names, totals = (dump.split(f"\n{line}: ")[1].split("\n")[0].split() for line in ("events", "totals"))
        events = dict(zip(names, map(int, totals), strict=False))
        allocations = sum(map(int, ALLOCATOR_CALLS.findall(dump)))
        return RoundCost(*(count / self.rounds for count in (events["Ir"], allocations, events["I1mr"])))


class SessionReader:
    """A consumer with a fetch session, in version 11."""

    def __init__(self, port: int, topic: str) -> None:
        self.connection = Connection(port)
        self.topic = topic.encode()
        self.session = 0
        self.epoch = 0

    def send(self, offset: int) -> None:
        body = struct.pack(">hhihiiiibiiih", 1, 11, 0, -1, -1, 30_000, FETCH_BYTES_MIN, 1 << 24, 0, self.session, self.epoch, 1, len(self.topic))
        body += self.topic + struct.pack(">i", PARTITIONS)
        body += b"".join(struct.pack(">iiqqi", index, 0, offset, -1, 1 << 20) for index in range(PARTITIONS)) + struct.pack(">ih", 0, 0)
        self.connection.socket.sendall(struct.pack(">i", len(body)) + body)

    def receive(self) -> None:
        body = self.connection.response()
        code, self.session = struct.unpack_from(">8xhi", body)
        self.epoch += 1
        equal((code, body.count(VALUES[0])), (0, PARTITIONS * len(VALUES)))
