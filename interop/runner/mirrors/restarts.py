"""Applications of seven clients and Kafka Streams restart against the target at each step of a switch, with their defaults.

Each program of `lanes/switch` reads lines `VERB ADDRESS TOPIC`, and starts a new client for each. The group has the topic's name.
It prints `TOPIC VERB RESULT`: an offset or a count for each record, `done`, or `failed` with the first error that the application sees.
"""
import contextlib
import functools
import pathlib
import signal
import time
from collections.abc import Callable
from subprocess import PIPE

from .. import cache
from ..processes import Process
from ..site import kafka
from ..waiting import PATIENCE_S, until
from . import records, sites
from .sites import MirrorSite, Running

PROGRAMS = cache.INTEROP / "lanes" / "switch"
CLIENTS: dict[str, Callable[[], list[str]]] = {
    "java": lambda: cache.java_program(PROGRAMS / "java", "Applications", "streams"),
    "librdkafka": lambda: [*cache.python_program("librdkafka", PROGRAMS / "python" / "applications.py"), "confluent_kafka"],
    "aiokafka": lambda: [*cache.python_program("aiokafka", PROGRAMS / "python" / "applications.py"), "aiokafka"],
    "kafkajs": lambda: cache.node_program(PROGRAMS / "kafkajs", "applications.js"),
    "franz-go": lambda: [*cache.go_program(PROGRAMS / "go"), "franz-go"],
    "sarama": lambda: [*cache.go_program(PROGRAMS / "go"), "sarama"],
    "kafka-go": lambda: [*cache.go_program(PROGRAMS / "go"), "kafka-go"],
}
# The least time for which an application waits, as the manual's table has it. Those that are missing outlast the long wait.
WAITS_S = {"java produce": 120, "aiokafka produce": 40, "kafkajs produce": 120, "sarama produce": 30,
           "franz-go consume": 40, "sarama consume": 100, "kafka-go consume": 60}
LONG_WAIT_S = 150
OLD = records.numbered("old", 10)
NEW = ["0", "1", "2"]
# Where the groups stand on the source in the end.
FINAL_OFFSET = 6


def story(folder: pathlib.Path, _rounds: int, *, steps: range = range(1, 6), pause_s: int = 2) -> dict[str, Callable[[], None]]:
    """The parts `restarts` and `patience`. The command rests for `pause_s` at each of the steps."""
    move = Move(folder, steps, pause_s)
    of_clients = {f"{client} loses, repeats and skips nothing": functools.partial(move.check, client) for client in CLIENTS}
    return {"the switch ends beside waiting applications": move.switch, **of_clients, "Kafka Streams counts each record once": move.check_streams}


class Move:
    """Each client has a topic and a group for each step."""

    def __init__(self, folder: pathlib.Path, steps: range, pause_s: int) -> None:
        self.steps = steps
        self.pause_s = pause_s
        self.programs = {name: Process(command(), folder / f"{name}.log", stdin=PIPE, cwd=folder) for name, command in CLIENTS.items()}
        self.source = sites.ottla(folder / "source")
        self.target = sites.ottla(folder / "target")
        self.topics = [f"{client}-{step}" for client in CLIENTS for step in steps]
        self.counted = [f"streams-{step}" for step in steps]
        self.started_at: dict[int, float] = {}
        # The seconds after which an application was first seen to have failed, by its topic and verb.
        self.failed_after: dict[str, float] = {}

    def _results(self, client: str, topic: str, verb: str) -> list[str]:
        return [line.split(" ", 2)[2] for line in self.programs[client].logged().splitlines() if line.startswith(f"{topic} {verb} ")]

    def _commit(self, offset: int) -> None:
        for topic in self.topics:
            with contextlib.closing(kafka().Consumer(self.source.client | {"group.id": topic})) as consumer:
                consumer.commit(offsets=[kafka().TopicPartition(topic, 0, offset)], asynchronous=False)

    def _count_on(self, site: MirrorSite, total: int) -> None:
        """Gives each Streams application ten more records, and waits for its count."""
        for topic in self.counted:
            site.produce(topic, ({"key": b"key", "value": value} for value in OLD))
        for topic in self.counted:
            self.programs["java"].until_logged(f"{topic} count {total}\n")

    def _prepare(self) -> None:
        admin = kafka().admin.AdminClient(self.source.client)
        for created in admin.create_topics([kafka().admin.NewTopic(topic, 1) for topic in self.topics + self.counted]).values():
            created.result(PATIENCE_S)
        for topic in self.topics:
            self.source.produce(topic, ({"value": value} for value in OLD))
        self._commit(FINAL_OFFSET - 2)
        for program in self.programs.values():
            program.until_logged("ready")
        self.programs["java"].write("".join(f"count {self.source.address} {topic}\n" for topic in self.counted))
        self._count_on(self.source, 10)
        assert "Safe to switch." in self.target.tool("migrate", *self.source.origin)

    def switch(self) -> None:
        """The old applications go on working after the first new ones have started, as in a rolling restart."""
        self._prepare()
        with Running(self.target, "migrate", *self.source.origin, "--switch") as tool:
            for step in self.steps:
                tool.until_said(f"Step {step}")
                tool.send_signal(signal.SIGSTOP)
                self._restart(step)
                if step == min(2, self.steps[-1]):
                    self._count_on(self.source, 20)
                    self.programs["java"].write("".join(f"close {self.source.address} {topic}\n" for topic in self.counted))
                    self._commit(FINAL_OFFSET)
                tool.send_signal(signal.SIGCONT)
            tool.until_said("Switched")

    def _restart(self, step: int) -> None:
        self.started_at[step] = time.monotonic()
        for client, program in self.programs.items():
            program.write("".join(f"{verb} {self.target.address} {client}-{step}\n" for verb in ("produce", "consume")))
        self.programs["java"].write(f"count {self.target.address} streams-{step}\n")
        while time.monotonic() < self.started_at[step] + self.pause_s:
            time.sleep(1)
            self._note_failures()

    def _note_failures(self) -> None:
        for client in CLIENTS:
            for step, started in self.started_at.items():
                for verb in ("produce", "consume"):
                    if any(result.startswith("failed") for result in self._results(client, f"{client}-{step}", verb)):
                        self.failed_after.setdefault(f"{client}-{step} {verb}", time.monotonic() - started)

    def _outcome(self, client: str, topic: str, verb: str, last: str) -> list[str] | None:
        """Returns the results up to `last`, or None if the application has got an error, which must not come early."""
        def results() -> list[str]:
            return self._results(client, topic, verb)

        until(f"{topic} {verb} ends", lambda: any(result == last or result.startswith("failed") for result in results()), results)
        if last in results():
            return results()
        self._note_failures()
        seconds = self.failed_after[f"{topic} {verb}"]
        print(f"     {topic} {verb} within {seconds:.0f} s: {results()[-1][:200]}")
        assert len(results()) == 1 and seconds >= WAITS_S.get(f"{client} {verb}", LONG_WAIT_S), results()
        return None

    def check(self, client: str) -> None:
        """An application waits and goes on at the right place, or gets an error and has done nothing."""
        for topic in (f"{client}-{step}" for step in self.steps):
            wanted = OLD + NEW if self._outcome(client, topic, "produce", "done") else OLD
            read = self._outcome(client, topic, "consume", str(len(wanted) - 1))
            assert read in (None, [str(offset) for offset in range(FINAL_OFFSET, len(wanted))]), f"{topic}: {read}"
            records.check_equal(topic, records.values(self.target, topic, 1), [wanted])

    def check_streams(self) -> None:
        """An instance that had restored its store during the switch would count to 20."""
        self._count_on(self.target, 30)
        for topic in self.counted:
            until(f"{topic} commits", functools.partial(self._has_committed, topic))
            assert self._results("java", topic, "count")[-1] == "30"

    def _has_committed(self, topic: str) -> bool:
        return self.target.committed(topic, topic, 1) == [30]
