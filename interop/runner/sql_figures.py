"""Figures of continuous SQL: CPU beside Flink SQL and the same topologies written by hand, the cost of idle queries, and the time to a first row."""
import argparse
import contextlib
import csv
import functools
import itertools
import json
import pathlib
import random
import statistics
import time
from collections.abc import Callable, Iterable, Iterator
from subprocess import PIPE

from . import cache, peer, processes
from .connect.worker import Worker
from .processes import Process, cpu_s, memory_mib
from .programs import REPOSITORY, built, ottla_binary
from .registry import BROKER, call
from .servers import Node, free_ports
from .sql_flink import FlinkScript
from .sql_state_figures import StateBench
from .tally import Tally

BIDS_PER_ROUND = 400_000
BIDS_PER_MS = 10
AUCTIONS = 10_000
PARTITIONS = 4
IDLE_QUERIES = 10
IDLE_S = 10
FORMATS = ["json", "avro"]
# The names of `--peers`.
PEERS = {"library": "ottla-streams", "streams": "Kafka Streams", "flink": "Flink SQL"}
RECORDS = {
    "Bid": {"bidder": "long", "price": "long", "channel": "string", "url": "string"},
    "Auction": {"item": "string", "seller": "long", "category": "long"},
    "BidTotal": {"total": "long"},
    "ItemBid": {"bidder": "long", "price": "long", "item": "string", "seller": "long"},
}
DECLARATIONS = """
CREATE STREAM bids_{0} (auction BIGINT KEY, bidder BIGINT, price BIGINT, channel STRING, url STRING) WITH (KAFKA_TOPIC='bids_{0}', VALUE_FORMAT='{0}');
CREATE TABLE auctions_{0} (id BIGINT PRIMARY KEY, item STRING, seller BIGINT, category BIGINT) WITH (KAFKA_TOPIC='auctions_{0}', VALUE_FORMAT='{0}');
"""
# The kind of each result, its record and its query. Half of the bids pass the filter.
QUERIES = {
    "filter": ("STREAM", "Bid", "SELECT * FROM bids_{0} WHERE price > 5000"),
    "sum": ("TABLE", "BidTotal",
            "SELECT auction, SUM(price) AS total FROM bids_{0} WINDOW TUMBLING (SIZE 10 SECONDS, GRACE PERIOD 1 SECOND) GROUP BY auction"),
    "join": ("STREAM", "ItemBid", "SELECT auction, bidder, price, item, seller FROM bids_{0} JOIN auctions_{0} ON auction = id"),
}

# Key, timestamp and the values of the fields.
Row = tuple[int, int, list[int | str]]
# Runs a query over a format, and writes to a topic. Yields the process, its CPU time before the start, and its group unless it has finished.
Runner = Callable[[str, str, str], contextlib.AbstractContextManager[tuple[Process, float, str | None]]]


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks whose names hold `--only`."""
    peers = options.peers.split(",") if options.peers else list(PEERS)
    assert set(peers) <= set(PEERS), f"--peers takes {', '.join(PEERS)}"
    bench = Bench(folder, options.records or options.rounds * BIDS_PER_ROUND, [PEERS[name] for name in peers])
    checks = {f"first row, {form}": functools.partial(bench.first_row, form) for form in FORMATS}
    checks |= {f"{query} over {form}: equal results": functools.partial(bench.compare, query, form) for query in QUERIES for form in FORMATS}
    checks |= {f"idle queries: {query}": functools.partial(bench.idle, query) for query in QUERIES}
    checks |= {"state: change, restart and read by key": lambda: StateBench(bench.node, bench.kafka, "TABLE").sizes(),
               "state: memory": lambda: StateBench(bench.node, bench.kafka, "TABLE").memory()}
    return all(tally.check(name, check) for name, check in checks.items() if (options.only or "") in name)


class Bench:
    """A broker with a registry, and the bids and auctions in both formats."""

    COMMIT_MS = 100
    JVM_FLAGS: tuple[str, ...] = ()

    def __init__(self, folder: pathlib.Path, bids: int, peers: list[str]) -> None:
        self.bids = bids
        self.peers = peers
        self.written: set[str] = set()
        self.kafka = cache.python_module("confluent_kafka", *cache.PYTHON_CLIENTS["librdkafka"])
        self.numbers = itertools.count(1)
        [self.registry_port] = free_ports(1)
        self.registry = f"http://127.0.0.1:{self.registry_port}"
        self.node = Node(folder, BROKER | {"schema.registry.listeners": self.registry})
        self.node.start_new("ottla")
        self.node.running().until("the registry responds", lambda: call(self.registry_port, "/subjects")[0] == 200)
        self.worker = Worker(self.node, "sql", {"heartbeat.interval.ms": "3000", "ottla.state.dir": str(folder / "sql")})
        self.worker.start()

    def first_row(self, form: str) -> None:
        self._fill(form)

        def seconds(output: str) -> float:
            began = time.monotonic()
            with Process(self._sql("--format", output, f"SELECT * FROM bids_{form}"), stdout=PIPE) as select:
                while "https" not in select.read_line():
                    pass
                return time.monotonic() - began

        for output in "table", "json":
            print(f"     --format {output}: the first of {self.bids} rows after {statistics.median(seconds(output) for _ in range(5)):.3f} s")

    def compare(self, query: str, form: str) -> None:
        self._fill(form)
        runners: dict[str, Runner] = {"SQL": self._stored, "ottla-streams": self._rust, "Kafka Streams": self._java, "Flink SQL": self._flink}
        results: dict[str, tuple[int, int]] = {}

        def once(side: str) -> float:
            topic = f"RESULT_{next(self.numbers)}"
            self._topics("--create", "--topic", topic, "--partitions", str(PARTITIONS))
            with runners[side](query, form, topic) as (process, before_s, group):
                if group:
                    self._wait_for_commits(process, group, form)
                if side == "SQL":
                    process.until("the repartition topics are read", self._has_no_lag)
                used_s = cpu_s(process.pid) - before_s
            if side not in results:
                results[side] = self._digest(query, topic)
            self._topics("--delete", "--topic", topic)
            return used_s * 1e6 / self.bids

        costs = {side: peer.warm("ottla" if side in ("SQL", "ottla-streams") else side, query, functools.partial(once, side)) for side in ["SQL", *self.peers]}
        others = ", ".join(f"{side} {costs[side]:.2f} ({costs[side] / costs['SQL']:.2f} times as much)" for side in self.peers)
        print(f"     CPU s per million bids: SQL {costs['SQL']:.2f}, {others}; {results['SQL'][0]} rows")
        assert len(set(results.values())) == 1 and results["SQL"][0], results

    def idle(self, query: str) -> None:
        """The queries run in a new worker, and begin at the end of the bids. A join still reads all auctions."""
        def rest() -> tuple[float, float, float]:
            time.sleep(IDLE_S)
            before_s = cpu_s(pid)
            time.sleep(IDLE_S)
            return memory_mib(pid, "VmRSS"), memory_mib(pid, "RssAnon"), (cpu_s(pid) - before_s) / IDLE_S

        self._fill("json")
        self.worker.stop()
        self.worker.start()
        pid = self.worker.running().pid
        empty = rest()
        with contextlib.ExitStack() as queries:
            for _ in range(IDLE_QUERIES):
                queries.enter_context(self._stored(query, "json", f"RESULT_{next(self.numbers)}", start="latest"))
            resident, anonymous, cores = (after - before for after, before in zip(rest(), empty, strict=True))
            assert processes.output(self._sql("--json", "SHOW QUERIES")).count("RUNNING") == IDLE_QUERIES
        print(f"     {IDLE_QUERIES} queries add {resident:.1f} MiB of resident memory ({anonymous:.1f} MiB without code), and {cores:.1%} of a core")

    @contextlib.contextmanager
    def _stored(self, query: str, form: str, topic: str, start: str = "earliest") -> Iterator[tuple[Process, float, str]]:
        kind, _, select = QUERIES[query]
        before_s = cpu_s(self.worker.running().pid)
        create = f"SET 'auto.offset.reset'='{start}'; SET 'commit.interval.ms'='{self.COMMIT_MS}'; CREATE {kind} {topic} AS {select.format(form)}"
        processes.output(self._sql(DECLARATIONS.format(form) + create))
        yield self.worker.running(), before_s, self._group(topic)
        processes.output(self._sql(f"DROP {kind} {topic}"))

    def _group(self, topic: str) -> str:
        [connector] = (name for name in self.worker.call("GET", "/connectors").body if f"_{topic}_" in name.upper().replace("-", "_"))
        return f"connect-{connector}"

    @contextlib.contextmanager
    def _rust(self, query: str, form: str, topic: str) -> Iterator[tuple[Process, float, str]]:
        command: processes.Command = [built("ottla-nexmark"), query, form, self.node.address, topic, str(self.node.directory / "rust"), self.registry]
        with Process(command, self.node.directory / "rust.log") as process:
            yield process, 0, topic

    @contextlib.contextmanager
    def _java(self, query: str, form: str, topic: str) -> Iterator[tuple[Process, float, str]]:
        schema_id = self._register(topic, QUERIES[query][1]) if form == "avro" else 0
        before_s = cpu_s(self._jvm.pid)
        self._jvm.write("\t".join([query, form, self.node.address, topic, str(self.node.directory / "java"), str(schema_id), f"{self.COMMIT_MS}\n"]))
        yield self._jvm, before_s, topic
        self._jvm.write("close\n")
        while self._jvm.read_line() != "closed":
            pass

    @functools.cached_property
    def _jvm(self) -> Process:
        classpath = cache.classes(REPOSITORY / "bench" / "clients" / "nexmark", "streams")
        return Process([*peer.command(classpath, ["-Xmx1g", *self.JVM_FLAGS]), "Nexmark"], self.node.directory / "java.log", stdin=PIPE, stdout=PIPE)

    @contextlib.contextmanager
    def _flink(self, query: str, form: str, topic: str) -> Iterator[tuple[Process, float, None]]:
        with self._flink_job(FlinkScript(self.node.address, self.registry, form, RECORDS).statements(query, QUERIES[query][1], topic)) as jvm:
            before_s = cpu_s(jvm.pid)
        yield jvm, before_s, None

    @contextlib.contextmanager
    def _flink_job(self, statements: list[str], *settings: str) -> Iterator[Process]:
        """The block begins when the job is planned and its cluster has started, and its end waits for that of the job."""
        checkpoints = [f"execution.checkpointing.dir={(self.node.directory / 'flink').as_uri()}", f"execution.checkpointing.interval={self.COMMIT_MS} ms"]
        jvm = self._flink_jvm
        jvm.write("\t".join([";".join([*checkpoints, *settings]), *statements]) + "\n")
        while jvm.read_line() != "started":
            pass
        yield jvm
        while jvm.read_line() != "finished":
            pass

    @functools.cached_property
    def _flink_jvm(self) -> Process:
        classpath = cache.classes(REPOSITORY / "bench" / "clients" / "flink", "flink")
        return Process([*peer.command(classpath, ["-Xmx2g", *self.JVM_FLAGS]), "FlinkStatements"], self.node.directory / "flink.log", stdin=PIPE, stdout=PIPE)

    def _fill(self, form: str) -> None:
        if form not in self.written:
            self.written.add(form)
            start_ms = int(time.time() * 1000) - self.bids // BIDS_PER_MS
            self._write(f"auctions_{form}", form, "Auction", _auctions(start_ms - 1))
            self._write(f"bids_{form}", form, "Bid", _bids(start_ms, self.bids))

    def _wait_for_commits(self, process: Process, group: str, form: str) -> None:
        partitions = [self.kafka.TopicPartition(f"bids_{form}", number) for number in range(PARTITIONS)]
        settings = {"bootstrap.servers": self.node.address, "group.id": group, "isolation.level": "read_uncommitted"}
        with contextlib.closing(self.kafka.Consumer(settings)) as consumer:
            process.until("all bids are committed", lambda: sum(each.offset for each in consumer.committed(partitions, 60)) == self.bids)

    def _has_no_lag(self) -> bool:
        return all(json.loads(line)["LAG"] == 0 for line in processes.output(self._sql("--json", "SHOW QUERIES")).splitlines())

    def _digest(self, query: str, topic: str) -> tuple[int, int]:
        """Returns the count of the result's rows and a hash of their keys, timestamps and values. Of a table, the last row of each key counts."""
        kind, record, _ = QUERIES[query]
        consume = [ottla_binary(), "consume", "-b", self.node.address, "--registry", self.registry, "--format", "csv", "--key-format", "bytes", topic]
        lines = csv.reader(processes.output(consume).splitlines())
        names = [name.lower().removeprefix("value.") for name in next(lines)]
        columns = [names.index(name) for name in ("key", "timestamp", *RECORDS[record])]
        rows = [tuple(line[column] for column in columns) for line in lines]
        if kind == "TABLE":
            rows = list({row[0]: row for row in rows}.values())
        return len(rows), sum(map(hash, rows))

    def _write(self, topic: str, form: str, record: str, rows: Iterable[Row]) -> None:
        self._topics("--create", "--topic", topic, "--partitions", str(PARTITIONS))
        prefix = self._register(topic, record).to_bytes(5) if form == "avro" else b""
        producer = self.kafka.Producer({"bootstrap.servers": self.node.address, "partitioner": "murmur2", "enable.idempotence": True,
                                        "queue.buffering.max.messages": 0, "linger.ms": 100, "batch.size": 65536})
        for key, timestamp, values in rows:
            value = b"".join(map(_avro, values)) if prefix else json.dumps(dict(zip(RECORDS[record], values, strict=True))).encode()
            producer.produce(topic, prefix + value, key.to_bytes(8), timestamp=timestamp)
        assert not producer.flush(60)

    def _register(self, topic: str, record: str) -> int:
        schema = {"type": "record", "name": record, "fields": [{"name": name, "type": kind} for name, kind in RECORDS[record].items()]}
        return int(call(self.registry_port, f"/subjects/{topic}-value/versions", {"schema": json.dumps(schema)})[1]["id"])

    def _sql(self, *arguments: str) -> list[str]:
        return [ottla_binary(), "sql", "-b", self.node.address, "--registry", self.registry, "--connect", f"http://{self.worker.id}", *arguments]

    def _topics(self, *arguments: str) -> None:
        processes.output([ottla_binary(), "topics", "--bootstrap-server", self.node.address, *arguments])


def _auctions(timestamp: int) -> Iterator[Row]:
    for number in range(AUCTIONS):
        yield number, timestamp, [f"Item number {number}", number % 1000, number % 20]


def _bids(start_ms: int, count: int) -> Iterator[Row]:
    dice = random.Random(1)
    for number in range(count):
        auction = dice.randrange(AUCTIONS)
        values: list[int | str] = [number % 100_000, dice.randint(1, 10_000), f"channel-{number % 100}", f"https://www.example.com/item.htm?id={auction}"]
        yield auction, start_ms + number // BIDS_PER_MS, values


def _avro(value: int | str) -> bytes:
    """Returns a text of ASCII or a number that is not negative in Avro's encoding."""
    return _avro_long(len(value)) + value.encode() if isinstance(value, str) else _avro_long(value)


@functools.cache
def _avro_long(value: int) -> bytes:
    rest, encoded = value << 1, bytearray()
    while rest > 0x7F:
        encoded.append(rest & 0x7F | 0x80)
        rest >>= 7
    return bytes([*encoded, rest])
