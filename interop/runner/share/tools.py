"""Ottla's tools of share groups beside Apache Kafka's: the same flags, the same lines, the same exit code."""
import json
import re

from .. import processes
from ..expect import contains, equal
from ..programs import run_as_script
from ..servers import Node
from ..tally import Tally
from ..typed import Typed
from .members import Member
from .queue import Queue

# Each line is typed into both tools. None of them changes anything.
SHOWN = [
    "--describe --group busy",
    "--describe --group busy --group idle --offsets --verbose",
    "--describe --group busy --members",
    "--describe --group busy --group idle --members --verbose",
    "--describe --group idle --state",
    "--describe --group busy --state --verbose",
    "--describe --group nobody",
    "--describe --group plain",
    "--reset-offsets --group idle --topic idle:1 --to-earliest --dry-run",
    "--reset-offsets --group idle --all-topics --to-latest --dry-run",
    "--reset-offsets --group fresh --topic idle --to-datetime 2020-01-01T00:00:00.000 --dry-run",
    "--reset-offsets --group busy --all-topics --to-latest --dry-run",
    "--reset-offsets --group idle --all-topics --to-latest",
    "--reset-offsets --group idle --all-topics --to-latest --to-earliest --execute",
    "--delete --group busy",
    "--delete --group plain",
    "--delete-offsets --group busy --topic busy",
    "--delete-offsets --group nobody --topic busy",
    "--delete-offsets --group idle --topic nothing",
    "--describe",
    "--list --state bogus",
]
# Each tool does these to a group of its own.
CHANGES = [
    "--reset-offsets --group {} --topic idle --to-earliest --execute",
    "--describe --group {}",
    "--delete-offsets --group {} --topic idle",
    "--describe --group {}",
    "--delete --group {}",
]


@processes.scope()
def run(node: Node, tally: Tally) -> bool:
    busy, idle = Queue(node.address, "busy", 2), Queue(node.address, "idle", 2)
    for queue in (busy, idle):
        queue.send((f"key-{number}", number) for number in range(10))
    node.tool("consumer-groups", "--group", "plain", "--reset-offsets", "--topic", "idle", "--to-latest", "--execute")
    idle.consume(10)
    idle.send([("late", 10)])
    Member("rust", busy)
    both = Both(node)
    checks = {
        "share-groups prints what kafka-share-groups prints": both.show,
        "share-groups changes what kafka-share-groups changes": both.change,
        "share-groups continues a consumer group's work as a queue": lambda: _from_a_consumer_group(idle),
        "console-share-consumer accepts, releases and rejects as Kafka's does": both.console,
        "share-consumer-perf-test and verifiable-share-consumer have Kafka's lines": both.measure,
        "dump-log decodes __share_group_state as kafka-dump-log does": both.dump,
    }
    busy.wait_until_finished()
    return all(tally.check(name, check) for name, check in checks.items())


def _from_a_consumer_group(idle: Queue) -> None:
    exported = idle.site.tool("consumer-groups", "--group", "plain", "--reset-offsets", "--all-topics", "--to-current", "--dry-run", "--export")
    idle.site.tool("share-groups", "--group", "heir", "--reset-offsets", "--from-file", "/dev/stdin", "--execute", input_text=exported)
    equal(idle.site.tool("share-groups", "--group", "heir", "--reset-offsets", "--all-topics", "--to-current", "--dry-run", "--export"), exported)
    equal(idle.site.tool("console-share-consumer", "--group", "heir", "--topic", "idle", "--max-messages", "1"), "10\n")


class Both:
    """Types a line into Kafka's tool and into ours."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.java = Typed()

    def show(self) -> None:
        for line in SHOWN:
            self._same("share-groups", line)
        for tool, line in [("share-groups", "--list"), ("share-groups", "--list --state"), ("share-groups", "--list --state stable"),
                           ("groups", "--list"), ("groups", "--list --share")]:
            self._same(tool, line)

    def change(self) -> None:
        for line in CHANGES:
            theirs, ours = self._kafka("share-groups", line.format("a-group")), self._ours("share-groups", line.format("b-group"))
            equal(_lines(ours), [each.replace("a-group", "b-group") for each in _lines(theirs)])

    def console(self) -> None:
        shown = "--formatter-property print.delivery=true --formatter-property print.offset=true --formatter-property print.key=true"
        for name, typed in (("console-kafka", self._kafka), ("console-ours", self._ours)):
            queue = Queue(self.node.address, name, 1)
            queue.send([("k", "a"), ("k", "b")])
            for flag, deliveries in (("--release", 1), ("--reject", 2)):
                said = typed("console-share-consumer", f"--topic {name} --group {name} --max-messages 2 {flag} {shown}")
                equal(said, (0, f"Offset:0\tDelivery:{deliveries}\tk\ta\nOffset:1\tDelivery:{deliveries}\tk\tb\n", "Processed a total of 2 messages\n"))
            queue.wait_until_finished()
            equal(queue.dead_letters(), [(0, 0), (0, 1)])

    def measure(self) -> None:
        shapes = []
        for name, typed in (("measured-kafka", self._kafka), ("measured-ours", self._ours)):
            queue = Queue(self.node.address, name, 1)
            queue.send(("k", number) for number in range(50))
            _, rates, _ = typed("share-consumer-perf-test", f"--topic {name} --group {name} --num-records 50 --threads 2 --show-consumer-stats --timeout 60000")
            contains(rates.splitlines()[-1], ", 50, ")
            queue.send([("k", "last")])
            _, events, _ = typed("verifiable-share-consumer", f"--topic {name} --group-id {name} --max-messages 1 --verbose --acknowledgement-mode sync")
            parsed = [json.loads(line) | {"timestamp": 0} for line in events.replace(name, "topic").splitlines()]
            shapes.append((re.sub(r"[\d.]+", "0", rates), parsed))
        equal(shapes[1], shapes[0])

    def dump(self) -> None:
        segment = max(self.node.data.glob("__share_group_state-*/*.log"), key=lambda path: path.stat().st_size)
        copy = self.node.directory / segment.name
        copy.write_bytes(segment.read_bytes())
        theirs, ours = (typed("dump-log", f"--share-group-state-decoder --files {copy}") for typed in (self._kafka, self._ours))
        contains(ours[1], '"startOffset"')
        equal(_lines(ours), _lines(theirs))

    def _same(self, tool: str, line: str) -> None:
        theirs, ours = _lines(self._kafka(tool, line)), _lines(self._ours(tool, line))
        if theirs != ours:
            raise AssertionError(f"{tool} {line}: Kafka's prints {theirs}, ours {ours}")

    def _words(self, tool: str, line: str) -> list[str]:
        return ([] if tool == "dump-log" else ["--bootstrap-server", self.node.address]) + line.split()

    def _ours(self, tool: str, line: str) -> tuple[int, str, str]:
        done = run_as_script(tool, *self._words(tool, line))
        return done.returncode, done.stdout, done.stderr

    def _kafka(self, tool: str, line: str) -> tuple[int, str, str]:
        return self.java.run(tool, *self._words(tool, line))


def _lines(said: tuple[int, str, str]) -> list[str]:
    """The exit code and the sorted lines, since Kafka prints some in the order of a hash table. A refusal is followed by the usage there."""
    code, out, err = said
    # The tools of Kafka 4.3 name another exception than those of 4.4.
    out = out.replace("java.lang.IllegalArgumentException: Group", "org.apache.kafka.common.errors.GroupIdNotFoundException: Group")
    reason = sorted(err.partition("\n")[0].replace(",", "").split()) if code else []
    return [str(code), *reason, *sorted(out.splitlines())]
