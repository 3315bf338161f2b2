"""The lane `truncations`: logs lose their ends, grow again and are created again, while their readers are away.

Each reader then equals its topic, or has reported the loss. These readers have threads of their own, so the simulation cannot host them.
Each check waits for the newest record, which a wrong reader gets too, and then compares.
"""
import argparse
import contextlib
import functools
import json
import os
import pathlib
import signal
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from . import processes, replicas
from .expect import contains, equal
from .image.network import Network
from .lake.readers import Readers
from .processes import Process
from .programs import built, ottla_binary
from .servers import Node, write_properties
from .tally import Tally

SETTINGS = {"offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0}
# The topics of the example `word-count`.
LINES, COUNTS, CHANGELOG = "lines", "word-counts", "word-count-counts-changelog"


class PrivateNode(Node):
    """A node in a network of its own, on the address that the examples use. In its topics, each word is one letter."""

    def __init__(self, folder: pathlib.Path, network: Network) -> None:
        super().__init__(folder)
        self.prefix = network.entered()
        self.address = "127.0.0.1:9092"
        self.configure(SETTINGS)

    def command(self, name: str, *words: str) -> list[str]:
        return [*self.prefix, *super().command(name, *words)]

    def answers(self) -> bool:
        return self.attempt("topics", "--list").returncode == 0

    def write(self, words: Sequence[str]) -> None:
        """Writes a record for each word to `lines`."""
        self.tool("produce", LINES, input_text="".join(f"{word}\n" for word in words))

    def records(self, topic: str, *options: str) -> list[dict[str, Any]]:
        return [json.loads(line) for line in self.tool("consume", topic, *options).splitlines()]

    def truncate(self, topic: str) -> None:
        """Stops the node, and starts it with only the first batch of a topic, which must have one record."""
        self.stop()
        log = self.data / f"{topic}-0"
        [segment] = log.glob("*.log")
        os.truncate(segment, len(next(replicas.batches(log, 0, 1))))
        self.start("ottla")
        self.running().until(f"{topic} has one record", lambda: self.ends(topic) == [1])

    def create_again(self, topic: str, *settings: str) -> None:
        self.tool("topics", "--delete", "--topic", topic)
        self.create_topic(topic, 1, *settings)


class ReaderProcess:
    """A program in the node's network. It has a folder of its own, with its output and its errors."""

    def __init__(self, node: PrivateNode, name: str, *command: str) -> None:
        self.folder = node.directory / name
        self.folder.mkdir(exist_ok=True)
        self.command = [*node.prefix, *command]
        self.start()

    def start(self) -> None:
        with (self.folder / "output").open("a") as output:
            self.process = Process(self.command, self.folder / "errors", cwd=self.folder, stdout=output)

    def stop(self) -> None:
        assert self.process.stop() == 0, self.process.logged()

    def printed(self) -> str:
        """Returns the words of its output."""
        return (self.folder / "output").read_text().replace("\n", "")


Absence = Callable[[ReaderProcess], contextlib.AbstractContextManager[None]]


@contextlib.contextmanager
def paused(reader: ReaderProcess) -> Iterator[None]:
    reader.process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, reader.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
    yield
    reader.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def stopped(reader: ReaderProcess) -> Iterator[None]:
    reader.stop()
    yield
    reader.start()


def follow(node: PrivateNode) -> None:
    """The first follower gets `b` and `c` as new records, and the second as stored ones."""
    def start(name: str) -> ReaderProcess:
        return ReaderProcess(node, name, ottla_binary(), "consume", LINES, "--bootstrap-server", node.address, "--follow", "--format", "raw")

    def expect(follower: ReaderProcess, words: str) -> None:
        follower.process.until(f"{words[-1]} is printed", lambda: words[-1] in follower.printed())
        equal(follower.printed(), words)

    first = start("first")
    expect(first, "a")
    node.write("bc")
    second = start("second")
    for follower in first, second:
        expect(follower, "abc")
    with paused(first), paused(second):
        node.truncate(LINES)
        node.write("xyz")
    for follower in first, second:
        expect(follower, "abcxyz")
        contains(follower.process.logged(), "Partition 0 was truncated from offset 3 to 1.")
    with paused(first), paused(second):
        node.create_again(LINES)
        node.write("klmno")
    for follower in first, second:
        equal((follower.process.wait(), follower.printed()), (1, "abcxyz"))
        contains(follower.process.logged(), "was deleted and created again")


def fill_table(away: Absence, node: PrivateNode) -> None:
    """A table keeps the rows that its topic has lost."""
    settings, table, readers = node.directory / "lake.properties", node.directory / "lake" / "kafka" / LINES, Readers()
    table.parents[1].mkdir()
    write_properties(settings, {"bootstrap.servers": node.address, "ottla.lake.topics": LINES, "ottla.lake.location": table.parents[1],
                                "ottla.lake.state.dir": node.directory, "ottla.lake.commit.interval.ms": 200})

    def rows() -> str:
        if not (table / "metadata" / "version-hint.text").exists():
            return ""
        return "".join(sorted(row["value"].decode() for row in readers.table(str(table)).scan().to_arrow().to_pylist()))

    def expect(words: str) -> None:
        lake.process.until(f"the table has {words[-1]}", lambda: words[-1] in rows(), pause_s=0.2)
        equal(rows(), "".join(sorted(words)))

    node.write("bc")
    lake = ReaderProcess(node, "writer", ottla_binary(), "lake", str(settings))
    expect("abc")
    with away(lake):
        node.truncate(LINES)
        node.write("xyz")
    expect("abcxyz")
    contains(lake.process.logged(), "lines-0 was truncated from 3 to 1")
    with away(lake):
        node.create_again(LINES)
        node.write("klmno")
    expect("abcxyzklmno")
    contains(lake.process.logged(), "the topic lines was created anew")


class WordCount(ReaderProcess):
    """An instance of the example, whose store stays in its folder."""

    def __init__(self, node: PrivateNode, name: str) -> None:
        self.node = node
        super().__init__(node, name, built("ottla-examples"), "word-count")

    def counts(self, awaited: str, start: int = 0) -> dict[str, int]:
        """Waits for a count of each awaited word from an offset on, and returns all counts from there."""
        def found() -> dict[str, int]:
            return {record["key"]: int(record["value"]) for record in self.node.records(COUNTS) if record["offset"] >= start}

        self.process.until(f"{awaited} are counted", lambda: set(awaited) <= found().keys())
        return found()

    def count(self, words: str) -> dict[str, int]:
        """Has each word counted once more, and returns the counts that the store had before."""
        [end] = self.node.ends(COUNTS)
        self.node.write(words)
        return {word: count - 1 for word, count in self.counts(words, end).items()}


def first_instance(node: PrivateNode) -> WordCount:
    """Returns an instance that has counted `a`, and then in another commit `b` and `c`."""
    node.create_topic(COUNTS)
    instance = WordCount(node, "first")
    instance.counts("a")
    instance.count("bc")
    instance.process.until("the input is committed", lambda: committed(node) == 3)
    return instance


def committed(node: PrivateNode) -> int | None:
    """Returns the offset of the example's group in `lines`."""
    rows = map(str.split, node.tool("consumer-groups", "--describe", "--group", "word-count").splitlines())
    return next((int(row[3]) for row in rows if row[1:2] == [LINES] and row[3].isdigit()), None)


def count_input(away: Absence, node: PrivateNode) -> None:
    """The counts keep the words that the input has lost."""
    instance = first_instance(node)
    with away(instance):
        node.truncate(LINES)
        node.write("xyz")
    equal(instance.counts("z"), dict.fromkeys("abcxyz", 1))
    instance.process.until("the input is committed", lambda: committed(node) == 4)
    with away(instance):
        node.create_again(LINES)
        node.write("klmno")
    equal(instance.counts("o"), dict.fromkeys("abcxyzklmno", 1))


def restore_store(lose: Callable[[PrivateNode, str], None], regrowth: str, node: PrivateNode) -> None:
    """The store's checkpoint has the offset 3. Another instance counts the words of `regrowth` after the loss."""
    instance = first_instance(node)
    with stopped(instance):
        lose(node, CHANGELOG)
        if regrowth:
            other = WordCount(node, "other")
            other.count(regrowth)
            other.stop()
        logged = {record["key"]: record["value"] for record in node.records(CHANGELOG, "--value-format", "long")}
    words = f"abc{regrowth}"
    stored, wanted = instance.count(words), dict.fromkeys(words, 0) | logged
    assert stored == wanted, f"the store has {stored}, and its changelog {wanted}"


CHECKS: dict[str, Callable[[PrivateNode], None]] = {
    "consume --follow prints the new records and names each loss": follow,
    "a paused lake takes the new records and names each loss": functools.partial(fill_table, paused),
    "a stopped lake takes the new records and names each loss": functools.partial(fill_table, stopped),
    "a paused Streams application counts the new records of its input": functools.partial(count_input, paused),
    "a stopped Streams application counts the new records of its input": functools.partial(count_input, stopped),
    "a store equals a changelog that ends before its checkpoint": functools.partial(restore_store, PrivateNode.truncate, ""),
    "a store equals a changelog that was created again": functools.partial(
        restore_store, lambda node, topic: node.create_again(topic, "cleanup.policy=compact"), "klmno"),
}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks whose names have the words of `--only`. Each gets a new node, whose topic `lines` has the word `a`."""
    def on_new_node(number: int, check: Callable[[PrivateNode], None]) -> None:
        with contextlib.closing(Network([])) as network, processes.scope():
            node = PrivateNode(folder / str(number), network)
            node.start_new("ottla")
            node.create_topic(LINES)
            node.write("a")
            check(node)

    passed = [tally.check(f"truncations: {name}", functools.partial(on_new_node, number, check))
              for number, (name, check) in enumerate(CHECKS.items()) if (options.only or "") in name]
    return all(passed)
