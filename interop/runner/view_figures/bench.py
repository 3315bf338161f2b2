"""The lane `view-figures`: the CPU of materialized views beside Kafka Streams and Flink SQL, their latency, and the cost of large and of idle ones."""
import argparse
import collections
import contextlib
import functools
import json
import pathlib
import statistics
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from . import peer, processes
from .expect import equal
from .processes import Process, cpu_s, memory_mib
from .sql.site import ordered
from .sql_figures import DECLARATIONS, IDLE_S, PARTITIONS, RECORDS, Bench
from .sql_flink import FlinkScript
from .sql_state_figures import ROWS, StateBench
from .tally import Tally
from .waiting import PATIENCE_S, until

TOTALS = "SELECT {0}, SUM(price) AS total FROM bids GROUP BY {0}"
# The name of each sum in `Nexmark.java`, and its query. There are 10,000 auctions, 100 channels and 100,000 bidders.
SUMS = {
    "sum by the key": ("auction", TOTALS.format("auction")),
    "sum by a column": ("channel", TOTALS.format("channel")),
    "sum of many groups": ("bidder", TOTALS.format("bidder")),
    "sum in windows": ("sum", "SELECT auction, DATE_BIN(INTERVAL '10 seconds', ROWTIME) AS began, SUM(price) AS total FROM bids GROUP BY 1, 2"),
}
# Flink gets the same text, without `AS OF NOW`.
FLINK_QUERIES = {
    "sum": TOTALS.format("auction"),
    "top ten": f"{TOTALS.format('auction')} ORDER BY total DESC, auction LIMIT 10",
    "grouped join": "SELECT category, SUM(price) AS total FROM bids JOIN auctions ON auction = id GROUP BY category",
}
# Without small batches, Flink would write a result for each bid.
FLINK_BATCH_ROWS = 100_000
LIVE_RECORDS_PER_S = 1000
SHOPS = 100
IDLE_VIEWS = 100
# The state of a view has each page three times: in the accumulator, in the group's last result, and in the published row.
PAGE_COPIES = 3


class RunCost(NamedTuple):
    """CPU seconds for a million bids."""

    own: float
    broker: float

    def __float__(self) -> float:
        return self.own + self.broker

    def __str__(self) -> str:
        return f"{self.own:.2f} + {self.broker:.2f}"


# Runs a query that writes to a topic, and returns its cost. It calls the function while the topic has the whole result.
SideRun = Callable[[str, Callable[[], None]], RunCost]


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks whose names hold a part of `--only`. Only wrong rows fail."""
    records = options.records or ROWS
    bench = ViewBench(folder, records, [])
    state = functools.partial(StateBench, bench.node, bench.kafka, "MATERIALIZED VIEW")
    checks = {f"streams: {name}": functools.partial(bench.beside_streams, name) for name in SUMS}
    checks |= {f"flink: {name}": functools.partial(bench.beside_flink, name) for name in FLINK_QUERIES}
    checks |= {"latency: each record is counted": functools.partial(bench.latency, options.seconds),
               "growth: a change, a read by key and a restart": lambda: state().sizes(records),
               "memory: a state beyond the budget": lambda: state().memory(records // PAGE_COPIES, [(1, PARTITIONS)]),
               "idle: each view takes the next record": bench.idle_views}
    return all(tally.check(name, check) for name, check in checks.items() if any(part in name for part in (options.only or "").split(",")))


class ViewBench(Bench):
    """All sides run exactly once over a backlog of bids, and commit as often as a view does that is behind."""

    COMMIT_MS = 1000
    # A compiler's thread must not end, because its CPU time is left out.
    JVM_FLAGS = ("-XX:-UseDynamicNumberOfCompilerThreads",)

    def beside_streams(self, name: str) -> None:
        topology, select = SUMS[name]
        self._compare(name, select, "Kafka Streams", functools.partial(self._run_streams, topology))

    def beside_flink(self, name: str) -> None:
        self._compare(name, FLINK_QUERIES[name], "Flink SQL", functools.partial(self._run_flink, FLINK_QUERIES[name]))

    def _compare(self, name: str, select: str, side: str, run_peer: SideRun) -> None:
        """The view must have the rows of its `SELECT`. The peer writes its keys in another format, so only its totals are compared."""
        def check_view(topic: str) -> None:
            assert self._rows(f"SELECT * FROM {topic}") == wanted, "the view differs from its SELECT"

        def check_peer(topic: str) -> None:
            assert sorted(row["total"] for row in self._table(topic)) == sorted(row[-1] for row in wanted), f"{side} has other totals"

        def median_cost(side: str, run_side: SideRun, check: Callable[[str], None]) -> RunCost:
            checks = [check]

            def once() -> RunCost:
                topic = f"RESULT_{next(self.numbers)}"
                cost = run_side(topic, lambda: checks.pop()(topic) if checks else None)
                self._topics("--delete", "--topic", f"{topic}(-.*)?")
                return cost

            return peer.warm(side, name, once)

        self._fill("json")
        own_select = select.replace("FROM bids", "FROM bids_json").replace("JOIN auctions", "JOIN auctions_json AS OF NOW")
        processes.output(self._sql(DECLARATIONS.format("json")))
        wanted = self._rows(own_select)
        assert wanted
        ours, theirs = median_cost("ottla", functools.partial(self._run_view, own_select), check_view), median_cost(side, run_peer, check_peer)
        print(f"     CPU s per million bids, own + broker: view {ours}, {side} {theirs}: {float(theirs) / float(ours):.1f} times; {len(wanted)} rows")

    def _run_view(self, select: str, topic: str, check: Callable[[], None]) -> RunCost:
        with self._metered(self.worker.running()) as costs:
            processes.output(self._sql(f"SET 'commit.interval.ms'='{self.COMMIT_MS}'; CREATE MATERIALIZED VIEW {topic} AS {select}"))
            self._wait_for_commits(self.worker.running(), self._group(topic), "json")
            # The worker still indexes the keys of the result.
            time.sleep(1)
        check()
        processes.output(self._sql(f"DROP VIEW {topic}"))
        return costs[0]

    def _run_streams(self, topology: str, topic: str, check: Callable[[], None]) -> RunCost:
        def has_summed_all() -> bool:
            """The last offset of a partition is the marker of a transaction."""
            moved = f"{topic}-prices-repartition"
            ends = self.node.ends(moved)
            return not ends or all(max(offset, 0) >= end - 1 for offset, end in zip(self.node.committed(topic, moved, len(ends)), ends, strict=True))

        self.node.create_topic(topic, PARTITIONS)
        with contextlib.ExitStack() as application, self._metered(self._jvm) as costs:
            application.enter_context(self._java(topology, "json", topic))
            self._wait_for_commits(self._jvm, topic, "json")
            self._jvm.until("all prices are summed", has_summed_all, pause_s=0.5)
        check()
        return costs[0]

    def _run_flink(self, select: str, topic: str, check: Callable[[], None]) -> RunCost:
        self.node.create_topic(topic)
        statements = FlinkScript(self.node.address, self.registry, "json", RECORDS).view(select, topic)
        batches = (f"table.exec.mini-batch.{each}" for each in ("enabled=true", f"allow-latency={self.COMMIT_MS} ms", f"size={FLINK_BATCH_ROWS}"))
        with contextlib.ExitStack() as meter, self._flink_job(statements, *batches) as jvm:
            costs = meter.enter_context(self._metered(jvm))
        check()
        return costs[0]

    @contextlib.contextmanager
    def _metered(self, process: Process) -> Iterator[list[RunCost]]:
        """Yields a list that gets the cost of the block at its end."""
        def used_s() -> tuple[float, float]:
            return cpu_s(process.pid) - _compilers_s(process.pid), cpu_s(self.node.running().pid)

        costs: list[RunCost] = []
        before = used_s()
        yield costs
        costs.append(RunCost(*((now - then) * 1e6 / self.bids for now, then in zip(used_s(), before, strict=True))))

    def latency(self, seconds: float) -> None:
        """A record has its result when a reader of committed records gets a count of its shop that includes it."""
        def acknowledge(error: object, record: Any) -> None:
            assert not error, error
            acknowledged[record.key().decode()].append(time.monotonic())

        self._count_sales("LIVE", 1)
        acknowledged: dict[str, list[float]] = collections.defaultdict(list)
        counted: dict[str, list[float]] = collections.defaultdict(list)
        producer = self.node.producer({"enable.idempotence": True})
        sent, total, began = 0, int(seconds * LIVE_RECORDS_PER_S), time.monotonic()
        with self._reader("LIVE_0") as consumer:
            while len(producer) or sum(map(len, counted.values())) < total:
                assert time.monotonic() < began + seconds + PATIENCE_S, "the view has not counted all records"
                while sent < min(total, (time.monotonic() - began) * LIVE_RECORDS_PER_S):
                    producer.produce("LIVE", "{}", f"shop-{sent % SHOPS}", on_delivery=acknowledge)
                    sent += 1
                producer.poll(0)
                if (record := consumer.poll(0.001)) is not None and not record.error():
                    shop, count = json.loads(record.value()).values()
                    counted[shop] += [time.monotonic()] * (count - len(counted[shop]))
        equal(self._rows("SELECT * FROM LIVE_0"), ordered((shop, len(times)) for shop, times in acknowledged.items()))
        delays_ms = [(end - start) * 1000 for shop, times in acknowledged.items() for start, end in zip(times, counted[shop], strict=True)]
        percentiles = statistics.quantiles(delays_ms, n=100)
        print(f"     {total} records in {seconds:.0f} s: p50 {percentiles[49]:.0f} ms, p99 {percentiles[98]:.0f} ms, at most {max(delays_ms):.0f} ms")
        processes.output(self._sql("DROP VIEW LIVE_0"))

    def idle_views(self) -> None:
        def rest() -> tuple[float, ...]:
            pids = self.worker.running().pid, self.node.running().pid
            time.sleep(IDLE_S)
            before = list(map(cpu_s, pids))
            time.sleep(2 * IDLE_S)
            return *((cpu_s(pid) - then) / (2 * IDLE_S) for pid, then in zip(pids, before, strict=True)), memory_mib(pids[0], "VmRSS")

        def sell(count: int) -> None:
            self.node.produce("QUIET", [{"key": "shop", "value": "{}"}])
            counts = ";".join(f"SELECT sales FROM QUIET_{number}" for number in range(IDLE_VIEWS))
            until(f"each view has counted {count}", lambda: self._rows(counts) == [(count,)] * IDLE_VIEWS)

        self.worker.stop()
        self.worker.start()
        empty = rest()
        self._count_sales("QUIET", IDLE_VIEWS)
        sell(1)
        worker, broker, resident = (after - before for after, before in zip(rest(), empty, strict=True))
        sell(2)
        print(f"     {IDLE_VIEWS} views add {worker:.1%} of a core and {resident:.0f} MiB to the worker, and {broker:.1%} to the broker")

    def _count_sales(self, topic: str, views: int) -> None:
        """Creates a topic, and views with default settings whose names end with their numbers."""
        stream = f"CREATE STREAM {topic} (shop STRING KEY, cents BIGINT) WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='JSON', PARTITIONS={PARTITIONS})"
        counts = (f"CREATE MATERIALIZED VIEW {topic}_{number} AS SELECT shop, COUNT(*) AS sales FROM {topic} GROUP BY shop" for number in range(views))
        processes.output(self._sql(";".join([stream, *counts])), within_s=processes.LINE_S)

    def _rows(self, statements: str) -> list[tuple[Any, ...]]:
        return ordered(tuple(json.loads(line).values()) for line in processes.output(self._sql("--json", statements)).splitlines())

    def _table(self, topic: str) -> list[dict[str, Any]]:
        """Returns the last value of each key that is not deleted."""
        values: dict[bytes, bytes | None] = {}
        with self._reader(topic) as consumer:
            unread = {place.partition for place in consumer.assignment()}
            while unread:
                record = consumer.poll(PATIENCE_S)
                if record.error():
                    equal(record.error().name(), "_PARTITION_EOF")
                    unread.discard(record.partition())
                else:
                    values[record.key()] = record.value()
        return [json.loads(value) for value in values.values() if value]

    @contextlib.contextmanager
    def _reader(self, topic: str) -> Iterator[Any]:
        settings = {"group.id": "reader", "enable.auto.commit": False, "enable.partition.eof": True, "isolation.level": "read_committed"}
        with contextlib.closing(self.kafka.Consumer(self.node.client | settings)) as consumer:
            consumer.assign([self.kafka.TopicPartition(topic, number, 0) for number in range(len(self.node.ends(topic)))])
            yield consumer


def _compilers_s(pid: int) -> float:
    """Returns the CPU time of a JVM's compilers. Flink generates code for each job, so they never come to rest."""
    used_s = 0.0
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if "CompilerThre" in (thread / "comm").read_text():
                used_s += int((thread / "schedstat").read_text().split()[0]) / 1e9
    return used_s
