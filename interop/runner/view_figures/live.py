"""Views that follow their sources: the time until a record is counted, the CPU for that, and the cost of views without records."""
import collections
import json
import statistics
import time
from typing import Any

from ..expect import equal
from ..processes import cpu_s, memory_mib
from ..sql_figures import IDLE_S, PARTITIONS
from ..waiting import PATIENCE_S, until
from .bench import ViewBench

IDLE_VIEWS = 100
# A prime. Successive sales are this far apart in the order of the shops, so they share no block of a file.
SHOP_STRIDE = 104_729


class LiveBench:
    """Views with default settings that count the sales of each shop."""

    def __init__(self, bench: ViewBench) -> None:
        self.bench = bench

    def latency(self, shops: int, records_per_s: int, seconds: float) -> None:
        """Each shop has had a sale before. A record has its result when a reader of committed records gets a count that includes it."""
        def acknowledge(error: object, record: Any) -> None:
            assert not error, error
            acknowledged[record.key().decode()].append(time.monotonic())

        bench, topic = self.bench, f"LIVE_{shops}"
        self._create_stream(topic)
        bench.produce(topic, ((f"shop-{number}", "{}") for number in range(shops)))
        [view] = self._count_sales(topic, 1)
        bench.wait_for_view(view)
        acknowledged: dict[str, list[float]] = collections.defaultdict(list)
        counted: dict[str, list[float]] = collections.defaultdict(list)
        producer = bench.node.producer({"enable.idempotence": True})
        sent, results, total = 0, 0, int(seconds * records_per_s)
        with bench.reader(view, bench.node.ends(view)) as consumer:
            began, before_s = time.monotonic(), self._cpu_s()
            while len(producer) or results < total:
                assert time.monotonic() < began + seconds + PATIENCE_S, "the view has not counted all records"
                while sent < min(total, (time.monotonic() - began) * records_per_s):
                    producer.produce(topic, "{}", f"shop-{sent * SHOP_STRIDE % shops}", on_delivery=acknowledge)
                    sent += 1
                producer.poll(0)
                for record in (record for record in consumer.consume(1000, 0.002) if not record.error()):
                    shop, count = json.loads(record.value()).values()
                    new = count - 1 - len(counted[shop])
                    counted[shop] += [time.monotonic()] * new
                    results += new
            worker, broker = ((now - then) / (time.monotonic() - began) for now, then in zip(self._cpu_s(), before_s, strict=True))
        equal(bench.rows(f"SELECT COUNT(*), SUM(sales) FROM {view}"), [(shops, shops + total)])
        delays_ms = [(end - start) * 1000 for shop, times in acknowledged.items() for start, end in zip(times, counted[shop], strict=True)]
        percentiles = statistics.quantiles(delays_ms, n=100)
        print(f"     {total} records in {seconds:.0f} s: p50 {percentiles[49]:.0f} ms, p99 {percentiles[98]:.0f} ms, at most {max(delays_ms):.0f} ms; "
              f"the worker takes {worker:.1%} of a core, and the broker {broker:.1%}")
        bench.sql(f"DROP VIEW {view}")

    def idle_views(self) -> None:
        def rest() -> tuple[float, ...]:
            time.sleep(IDLE_S)
            before_s = self._cpu_s()
            time.sleep(2 * IDLE_S)
            cores = ((now - then) / (2 * IDLE_S) for now, then in zip(self._cpu_s(), before_s, strict=True))
            return *cores, memory_mib(bench.worker.running().pid, "VmRSS")

        def sell(count: int) -> None:
            bench.node.produce("QUIET", [{"key": "shop", "value": "{}"}])
            counts = ";".join(f"SELECT sales FROM {view}" for view in views)
            until(f"each view has counted {count}", lambda: bench.rows(counts) == [(count,)] * IDLE_VIEWS)

        bench = self.bench
        bench.worker.stop()
        bench.worker.start()
        empty = rest()
        self._create_stream("QUIET")
        views = self._count_sales("QUIET", IDLE_VIEWS)
        sell(1)
        worker, broker, resident = (after - before for after, before in zip(rest(), empty, strict=True))
        sell(2)
        print(f"     {IDLE_VIEWS} views add {worker:.1%} of a core and {resident:.0f} MiB to the worker, and {broker:.1%} to the broker")

    def _cpu_s(self) -> tuple[float, float]:
        """Returns the CPU time of the worker and that of the broker."""
        return cpu_s(self.bench.worker.running().pid), cpu_s(self.bench.node.running().pid)

    def _create_stream(self, topic: str) -> None:
        self.bench.sql(f"CREATE STREAM {topic} (shop STRING KEY, cents BIGINT) WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='JSON', PARTITIONS={PARTITIONS})")

    def _count_sales(self, topic: str, count: int) -> list[str]:
        """Creates views, and returns their names."""
        views = [f"{topic}_{number}" for number in range(count)]
        self.bench.sql(";".join(f"CREATE MATERIALIZED VIEW {view} AS SELECT shop, COUNT(*) AS sales FROM {topic} GROUP BY shop" for view in views))
        return views
