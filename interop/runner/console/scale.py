"""The cost of a large cluster: the time of each list in the browser, and the CPU and memory of the console."""
import argparse
import contextlib
import pathlib
import statistics
import time

from ..processes import cpu_s, memory_mib
from ..servers import free_ports
from ..site import kafka
from ..tally import Tally
from ..waiting import until
from .browser import Way, chromium
from .stage import PATIENCE_S, ConsoleSite, Stage
from .visitor import Visitor

NAMES_PER_ROUND = 2000
OFFSETS_PER_GROUP = 10
AT_ONCE = 500
PATHS = ["/", "/topics", "/topics?sort=-behind", "/topics?find=7", "/groups", "/groups?find=topic-0001", "/groups?sort=name", "/brokers/1"]
LOADS = 7
# From the start of the navigation until the page is laid out.
LOAD_MS = "() => { document.body.offsetHeight; return performance.getEntriesByType('navigation')[0].loadEventEnd }"
# The console stops counting a person as looking after 30 s, and then makes one round a minute.
LOOKING_S, IDLE_S = 30, 62


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Creates 2,000 topics and 2,000 groups for each of `--rounds`. `--rounds 0` has 100 of each, and waits only briefly."""
    count, loads, share = (options.rounds * NAMES_PER_ROUND, LOADS, 1.0) if options.rounds else (100, 1, 0.05)
    with chromium(folder) as browser, contextlib.ExitStack() as ending:
        stage = Stage(browser, Way.MOUSE, options.server, folder, ending)
        site = stage.site()
        _fill(site, count)
        # A process of its own shows what the console costs without the broker.
        [port] = free_ports(1)
        console = stage.console({"bootstrap.servers": site.node.address, "ottla.console.listeners": f"http://127.0.0.1:{port}"})
        until("the console's link", lambda: any(str(port) in log.read_text() for log in folder.glob("console-*.log")))
        before_mib, processes = memory_mib(console.pid, "VmRSS"), {"console": console.pid, "broker": site.node.running().pid}

        def measure() -> None:
            me = stage.visit(f"http://127.0.0.1:{port}", "/groups")
            me.checks_accessibility = False
            me.sees(f"Groups {count:,}")
            for path in PATHS:
                print(f"     {path} of {count:,} topics and groups: {_load_ms(me, path, loads):.0f} ms in the browser", flush=True)
            me.open("/groups")
            _print_cpu("one page open", processes, LOOKING_S * share)
            me.page.goto("about:blank")
            time.sleep(LOOKING_S * share)
            _print_cpu("nobody looks", processes, IDLE_S * share)
            added, peak = (memory_mib(console.pid, field) - before_mib for field in ("VmRSS", "VmHWM"))
            print(f"     memory that the visits have added: {added:.0f} MiB, at most {peak:.0f} MiB", flush=True)

        return bool(tally.check("each list has its rows", measure))


def _fill(site: ConsoleSite, count: int) -> None:
    """Each topic has two records, and each group has read one or both in ten topics."""
    admin, topics = kafka().admin.AdminClient(site.client), [f"topic-{number:05}" for number in range(count)]
    for first in range(0, count, AT_ONCE):
        for created in admin.create_topics([kafka().admin.NewTopic(topic, 1) for topic in topics[first:first + AT_ONCE]]).values():
            created.result(PATIENCE_S)
    producer = kafka().Producer(site.client)
    producer.list_topics(timeout=PATIENCE_S)
    for topic in topics * 2:
        producer.produce(topic, b"record", partition=0)
    assert producer.flush(PATIENCE_S) == 0
    for first in range(0, count, AT_ONCE):
        committed = []
        for group in range(first, min(count, first + AT_ONCE)):
            offsets = [kafka().TopicPartition(topics[(group + step) % count], 0, 1 + group % 2) for step in range(OFFSETS_PER_GROUP)]
            committed += admin.alter_consumer_group_offsets([kafka().ConsumerGroupTopicPartitions(f"group-{group:05}", offsets)]).values()
        for result in committed:
            result.result(PATIENCE_S)


def _load_ms(me: Visitor, path: str, loads: int) -> float:
    times = []
    for _ in range(loads):
        me.open(path)
        me.page.wait_for_function(LOAD_MS)
        times.append(me.page.evaluate(LOAD_MS))
        assert me.page.locator("tbody tr").count() > 0, f"{path} has no rows"
    return float(statistics.median(times))


def _print_cpu(what: str, processes: dict[str, int], seconds: float) -> None:
    before = {name: cpu_s(pid) for name, pid in processes.items()}
    time.sleep(seconds)
    shares = [f"{name} {(cpu_s(pid) - before[name]) / seconds:.2%}" for name, pid in processes.items()]
    print(f"     part of a core while {what}: {', '.join(shares)}", flush=True)
