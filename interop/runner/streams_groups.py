"""The lane `streams-groups`: an application with state moves to a streams group, scales, visits Apache Kafka, and moves back."""
import argparse
import json
import pathlib
import signal
import urllib.request
from collections.abc import Callable
from subprocess import PIPE

from . import cache, client, processes
from .processes import Process
from .servers import Node, free_ports, write_properties
from .tally import Tally
from .waiting import until

SOURCES = cache.INTEROP / "lanes" / "streams-groups"
SETTINGS = {
    "group.initial.rebalance.delay.ms": "0",
    "group.streams.initial.rebalance.delay.ms": "0",
    "group.streams.min.heartbeat.interval.ms": "1000",
    "group.streams.heartbeat.interval.ms": "1000",
    "group.streams.min.task.offset.interval.ms": "1000",
    "group.streams.task.offset.interval.ms": "1000",
    "group.streams.acceptable.recovery.lag": "500",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "log.cleaner.backoff.ms": "500",
}

# Returns the command line of a word count from `lines` to `word-counts`, given a file of settings. SIGTERM closes it.
Application = Callable[[pathlib.Path], list[str]]


def java(settings: pathlib.Path) -> list[str]:
    """The word count of Kafka Streams."""
    return [*cache.java_program(SOURCES, "WordCount", "streams"), str(settings)]


def rust(settings: pathlib.Path) -> list[str]:
    """The example of ottla-streams. It is started without Cargo, so that signals reach it."""
    *build, _ = client.cargo_test("streams")
    messages = map(json.loads, processes.output([*build, "--no-run", "--message-format=json"], within_s=3600).splitlines())
    [program] = (each["executable"] for each in messages if each.get("executable") and each["target"]["name"] == "streams")
    return ["env", f"OTTLA_STREAMS_SETTINGS={settings}", program, "examples::word_count::instance", "--exact", "--ignored", "--nocapture"]


APPLICATIONS: dict[str, Application] = {"Kafka Streams": java, "ottla-streams": rust}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Tells the story with each application, or with those whose names hold `--only`."""
    chosen = [name for name in APPLICATIONS if (options.only or "") in name]
    return all(Story(folder / name.replace(" ", "-"), name).run(tally) for name in chosen)


class Story:
    """One broker, instances of one application, and a witness that feeds them and checks every count."""

    def __init__(self, folder: pathlib.Path, name: str) -> None:
        self.name = name
        self.http = f"127.0.0.1:{free_ports(1)[0]}"
        self.node = Node(folder, SETTINGS | {"ottla.http.listener": self.http})
        self.instances: dict[str, Process] = {}

    @processes.scope()
    def run(self, tally: Tally) -> bool:
        """Runs the steps until one fails."""
        steps = {
            "counts in a classic group": self.begin,
            "a new instance with group.protocol=streams waits for the classic one, and goes on from its offsets": self.migrate,
            "the group survives compaction and kill -9 of the broker": self.compact_and_crash,
            "a second instance warms up its tasks, and the other tasks never pause": self.scale,
            "ottla streams-groups describes the group as Kafka's tool does": self.describe,
            "Apache Kafka opens the same group, serves it, and Ottla takes it back": self.visit_kafka,
            "returns to the classic protocol with its offsets": self.go_back,
            "ottla streams-groups moves its offsets as Kafka's tool does, and deletes it with its internal topics": self.remove,
        }
        command = [*cache.java_program(SOURCES, "Witness", "streams"), self.node.address]
        self.witness = Process(command, self.node.directory / "witness.log", stdin=PIPE, stdout=PIPE)
        self.node.start_new("ottla")
        return all(tally.check(f"{self.name}: {name}", step) for name, step in steps.items())

    def begin(self) -> None:
        self._ask("begin")
        self._start("classic", "classic")
        self._ask("counted")

    def migrate(self) -> None:
        self._start("first", "streams")
        until("a heartbeat of the new instance", lambda: "StreamsGroupHeartbeat" in self._requests())
        self._ask("counted")
        self._ask("listed Classic Stable")
        self._stop("classic")
        self._ask("settled 1")
        self._ask("counted")

    def compact_and_crash(self) -> None:
        end = int(self.node.tool("get-offsets", "--topic", "__consumer_offsets").split(":")[-1])
        self.node.tool("configs", "--alter", "--topic", "__consumer_offsets", "--add-config",
                       "segment.ms=500,min.cleanable.dirty.ratio=0,delete.retention.ms=0")
        until("the compaction of __consumer_offsets", lambda: self._compacted_to() >= end)
        self._change_server(self.node.kill, "ottla")

    def scale(self) -> None:
        first = self._ask("settled 1").split()[0]
        self._start("second", "streams")
        print(f"     {self._ask(f'handover {first}')}", flush=True)
        self._ask("counted")

    def describe(self) -> None:
        self._ask("settled 2")
        self._compare("--list", "--state")
        self._compare("--describe", "--group", "word-count", "--members")
        lag = self.node.tool("streams-groups", "--describe", "--group", "word-count")
        assert "OFFSET-LAG" in lag and "lines" in lag and "word-count-counts-repartition" in lag, lag
        refusal = self.node.tool("streams-groups", "--delete", "--group", "word-count", "--delete-all-internal-topics", code=1)
        assert "could not be deleted" in refusal and "word-count-counts-changelog" in self.node.tool("topics", "--list"), refusal

    def remove(self) -> None:
        self._stop("classic")
        self._start("first", "streams")
        self._ask("settled 1")
        self._ask("counted")
        self._stop("first")
        self._ask("listed Streams Empty")
        reset = ("--reset-offsets", "--group", "word-count", "--all-input-topics")
        self._compare(*reset, "--shift-by", "-3", "--dry-run")
        self.node.tool("streams-groups", *reset, "--to-offset", "2", "--execute")
        moved = self.node.tool("streams-groups", *reset, "--to-current", "--dry-run", "--export").split()
        assert moved and all(line.startswith("lines,") and line.endswith(",2") for line in moved), moved
        self.node.tool("streams-groups", "--delete-offsets", "--group", "word-count", "--all-input-topics")
        assert not self.node.tool("streams-groups", *reset, "--to-current", "--dry-run", "--export").split()
        self.node.tool("streams-groups", "--delete", "--group", "word-count", "--delete-all-internal-topics")
        assert not self.node.tool("streams-groups", "--list").split()
        until("the deletion of the internal topics", lambda: "word-count-" not in self.node.tool("topics", "--list"))

    def _compare(self, *arguments: str) -> None:
        command = cache.java("tools", "org.apache.kafka.tools.streams.StreamsGroupCommand", "--bootstrap-server", self.node.address)
        texts = self.node.tool("streams-groups", *arguments), processes.output([*command, *arguments])
        ours, theirs = (sorted(line.split() for line in text.splitlines() if line.strip()) for text in texts)
        assert ours == theirs, f"{' '.join(arguments)} prints {ours}, and Kafka's tool {theirs}"

    def visit_kafka(self) -> None:
        self._change_server(self.node.stop, "kafka")
        # Apache Kafka writes records of its own for Ottla to read.
        self._stop("second")
        self._ask("settled 1")
        self._start("second", "streams")
        self._ask("settled 2")
        self._ask("counted")
        self._change_server(self.node.stop, "ottla")

    def go_back(self) -> None:
        self._stop("first")
        self._stop("second")
        self._ask("listed Streams Empty")
        self._start("classic", "classic")
        self._ask("listed Classic Stable")
        self._ask("counted")

    def _change_server(self, end: Callable[[], None], server: str) -> None:
        """The instances are frozen meanwhile, so the next server must describe the group as the last one did."""
        self._ask(f"settled {len(self.instances)}")
        self._signal_all(signal.SIGSTOP)
        before = self._ask("described")
        end()
        self.node.start(server)
        after = self._ask("described")
        self._signal_all(signal.SIGCONT)
        if before != after:
            raise AssertionError(f"the group was {before}, and at {server} it is {after}")
        self._ask("counted")

    def _signal_all(self, number: int) -> None:
        for instance in self.instances.values():
            instance.send_signal(number)

    def _start(self, name: str, protocol: str) -> None:
        settings = {
            "application.id": "word-count",
            "bootstrap.servers": self.node.address,
            "group.protocol": protocol,
            "state.dir": self.node.directory / f"state-{name}",
            "processing.guarantee": "exactly_once_v2",
            "commit.interval.ms": 300,
            "num.stream.threads": 1,
            "statestore.cache.max.bytes": 0,
        } | ({"session.timeout.ms": 10000} if protocol == "classic" else {})
        file = self.node.directory / f"{name}.properties"
        write_properties(file, settings)
        self.instances[name] = Process(APPLICATIONS[self.name](file), self.node.directory / f"{name}.log")

    def _stop(self, name: str) -> None:
        self.instances.pop(name).stop()

    def _ask(self, command: str) -> str:
        verdict, _, text = self.witness.ask(command).strip().partition(" ")
        if verdict != "ok":
            raise AssertionError(f"{command}: {text}")
        return text

    def _requests(self) -> str:
        with urllib.request.urlopen(f"http://{self.http}/metrics") as response:
            return "\n".join(line for line in response.read().decode().splitlines() if "requests_total" in line)

    def _compacted_to(self) -> int:
        checkpoint = self.node.data / "cleaner-offset-checkpoint"
        lines = checkpoint.read_text().splitlines() if checkpoint.exists() else []
        return max((int(line.split()[2]) for line in lines if line.startswith("__consumer_offsets 0 ")), default=-1)
