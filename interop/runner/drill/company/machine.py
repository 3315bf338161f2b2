"""A machine with its own address and disk, which runs a node and a Connect worker from the files of `ottla secure`."""
import pathlib
import shutil
import signal

from ... import processes
from ...network import Network, SmallDisk
from ...processes import Process
from ...servers import append_properties, listens

CLIENT_PORT = 9092
DISK_MEGABYTES = 384
# The limit is low, so that one client can exhaust it.
DESCRIPTORS = 1024
COMMANDS = {"node": ["server", "--config", "server.properties"], "worker": ["connect-distributed", "connect-distributed.properties"]}


class Machine:
    def __init__(self, folder: pathlib.Path, network: Network, number: int) -> None:
        self.number = number
        self.host: str = network.address(number)
        self.folder = folder / f"machine-{number}"
        self.data = self.folder / "disk" / "data"
        self.properties = self.folder / "server.properties"
        self.disk = SmallDisk(self.data.parent, DISK_MEGABYTES)
        self.binary = ""
        # The programs that are meant to run, by their names in COMMANDS.
        self.programs: dict[str, Process] = {}
        # `ip netns exec` would mount the disk anew for each start, which a node takes for a power loss.
        self._prefix = ["nsenter", f"--net=/run/netns/{network.space(number)}", "prlimit", f"--nofile={DESCRIPTORS}"]

    def __str__(self) -> str:
        return f"machine {self.number}"

    def install(self, files: pathlib.Path, binary: str, settings: dict[str, str]) -> None:
        """Copies this machine's folder of `ottla secure` to an empty disk."""
        self.binary = binary
        shutil.copytree(files, self.folder, dirs_exist_ok=True)
        self.replace_data(self.folder / "data")
        self.add_settings({"log.dirs": str(self.data), "schema.registry.host.name": self.host} | settings)
        worker = self.folder / "connect-distributed.properties"
        worker.write_text(worker.read_text().replace("org.apache.kafka.connect.json.JsonConverter", "io.confluent.connect.avro.AvroConverter"))

    def replace_data(self, other: pathlib.Path) -> None:
        if self.data.exists():
            shutil.rmtree(self.data)
        # Unlike Python, mv keeps the holes of index files.
        processes.output(["mv", other, self.data])

    def add_settings(self, settings: dict[str, str]) -> None:
        append_properties(self.properties, settings)

    def start(self, *names: str) -> None:
        for name in names:
            self.programs[name] = Process([*self._prefix, self.binary, *COMMANDS[name]], self.folder / f"{name}.log", cwd=self.folder)

    def wait_until_serving(self) -> None:
        self.programs["node"].until(f"{self} serves", lambda: listens(CLIENT_PORT, self.host), pause_s=0.2)

    def stop(self, *names: str) -> None:
        for name in names:
            process = self.programs.pop(name)
            assert process.stop() == 0, f"the {name} of {self} ends with {process.returncode}: {process.logged()[-2000:]}"

    def restart_node(self) -> None:
        self.stop("node")
        self.start("node")
        self.wait_until_serving()

    def kill(self) -> list[str]:
        """Kills all programs, and returns their names."""
        self.check_running()
        names = list(self.programs)
        for name in names:
            self.programs.pop(name).kill()
        return names

    def send(self, what: signal.Signals) -> None:
        for process in self.programs.values():
            process.send_signal(what)

    def check_running(self) -> None:
        for name, process in list(self.programs.items()):
            # An event on another thread takes a program off the list before it ends it.
            assert process.poll() is None or self.programs.get(name) is not process, f"the {name} of {self} has ended: {process.logged()[-2000:]}"

    def close(self) -> None:
        """Unmounts the disk. Its files stay beside the logs."""
        processes.run(["cp", "--archive", "--sparse=always", self.data, self.folder / "last-data"])
        self.disk.close()
