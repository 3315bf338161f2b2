"""The company's own programs: an exactly-once job of Kafka Streams, and two workers of a queue with librdkafka."""
import contextlib
import json
import pathlib
import subprocess

from ... import cache
from ...processes import Process
from .. import journal
from .region import PASSWORD, USER, Region

SOURCES = cache.INTEROP / "lanes" / "drill"
JOB = "shop.summing"
QUEUE = "shop.packing"
STOP_S = 20


class Applications:
    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.packed = folder / "packed.txt"
        self.packed.touch()
        self._running: list[Process] = []
        self._starts = 0

    def start(self, region: Region) -> None:
        """Starts all programs without local state, as on new machines."""
        self._starts += 1
        login = f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{USER}" password="{PASSWORD}";'
        settings = region.write_client_file(self.folder / "job.properties", {
            "application.id": JOB, "processing.guarantee": "exactly_once_v2", "sasl.jaas.config": login,
            "state.dir": str(self.folder / f"state-{self._starts}")})
        job = cache.java_program(SOURCES, "Sums", "streams", [f"-Djava.io.tmpdir={self.folder}"])
        packer = [*cache.python_program("librdkafka", SOURCES / "packer.py"), json.dumps(region.client | {"group.id": QUEUE})]
        with self.packed.open("a") as packed:
            packers = [Process(packer, self.folder / "packers.log", stdout=packed) for _ in range(2)]
        self._running = [Process([*job, settings], self.folder / "job.log"), *packers]

    def stop(self) -> None:
        """Kills a program that does not stop, as Kafka Streams may not after its input was deleted."""
        for process in self._running:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.stop(within_s=STOP_S)
        self.kill()

    def kill(self) -> None:
        while self._running:
            self._running.pop().kill()

    def supervise(self, region: Region) -> None:
        """Starts the programs again if one has given up, which Kafka's clients may do after a long outage."""
        if ended := [process for process in self._running if process.poll() is not None]:
            journal.announce(f"an application has ended, and is started again; see {ended[0].log}")
            self.stop()
            self.start(region)

    def orders(self, verb: str) -> list[int]:
        """Returns the orders that the workers have `done`, or whose acceptance was `confirmed`."""
        lines = self.packed.read_text().split("\n")[:-1]
        return [int(line.removeprefix(verb)) for line in lines if line.startswith(verb)]
