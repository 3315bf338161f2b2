"""Containers without an engine: bubblewrap gives each its own root and its own pid, mount, uts and ipc namespaces.

A plain user can map only one user id, so all files of a container belong to its user. Each file gets as its owner's
permissions those that the image grants to that user. Root runs the lane in the same way. `volumes.py` does that for mounts.
"""
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

from .. import processes
from ..processes import Process
from ..waiting import until
from .archive import Image, tool
from .network import Network, program
from .volumes import Ownership, User, Volumes

# The upper bound of each wait.
WITHIN_S = 180
# Docker's default for a health check.
CHECK_TIMEOUT = "30s"


@dataclasses.dataclass
class Spec:
    """The options of `docker run`."""

    name: str = "kafka"
    environment: dict[str, str] = dataclasses.field(default_factory=dict)
    # None is the image's command.
    command: list[str] | None = None
    # Folders of this machine by their paths in the container; those in `read_only` cannot be written. `/` is the root.
    mounts: dict[str, pathlib.Path] = dataclasses.field(default_factory=dict)
    read_only: set[str] = dataclasses.field(default_factory=set)
    # User and group; None is the image's user.
    user: User | None = None
    # The names of volumes by their paths in the container.
    volumes: dict[str, str] = dataclasses.field(default_factory=dict)


class Container:
    """One container. It may be started again after it has ended, and keeps its files until then."""

    def __init__(self, docker: "Engine", folder: pathlib.Path, spec: Spec) -> None:
        image, volumes = docker.image, docker.volumes
        self.image, self.network, self.spec, self._volumes = image, docker.network, spec, volumes
        self.mounts = {path: volumes.bound(source) for path, source in spec.mounts.items()}
        self.mounts |= {path: volumes.named(name, path) for path, name in spec.volumes.items()}
        self.mounts |= {path: volumes.anonymous(path) for path in image.config["Volumes"] if path not in self.mounts}
        self.root, self._out, self._err = folder / "root", folder / "stdout", folder / "stderr"
        self._user = spec.user or (int(image.config["User"]),) * 2
        self._process: Process | None = None
        self._pid = 0
        self._environment = dict(pair.split("=", 1) for pair in image.config["Env"])
        self._environment |= {"HOSTNAME": spec.name.split(".")[0], "HOME": "/home/appuser"} | spec.environment
        self._make_root()

    def start(self) -> None:
        """Starts the command."""
        for source in self.mounts.values():
            self._volumes.admit(self._user, source)
        reader, writer = os.pipe()
        words = [*self.network.entered(), tool("bubblewrap=0.11", "bwrap"), *self._sandbox(), "--info-fd", str(writer)]
        with self._out.open("wb") as out, self._err.open("wb") as err:
            self._process = Process(
                [*words, "--", *(self.spec.command or self.image.config["Cmd"])], env=self._environment,
                stdout=out, stderr=err, pass_fds=[writer])
        os.close(writer)
        with os.fdopen(reader) as info:
            text = info.read()
        assert text, f"bubblewrap has not started: {self.errors()}"
        self._pid = json.loads(text)["child-pid"]
        until("the command to begin", lambda: not self.is_running() or self.first_process() != "bwrap", pause_s=0.005)

    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def first_process(self) -> str:
        """Returns the name of the process with the id 1."""
        try:
            return pathlib.Path(f"/proc/{self._pid}/comm").read_text().strip()
        except OSError:
            return ""

    def execute(self, *command: str, text: str = "", within_s: float = WITHIN_S) -> subprocess.CompletedProcess[str]:
        """Runs a command in the container, as `docker exec` does, with `text` as its input."""
        inside = [f"--target={self._pid}", "--user", "--mount", "--pid", "--uts", "--ipc", "--root", "--wd", "--preserve-credentials"]
        words = [*self.network.entered(), program("nsenter"), *inside, *command]
        return processes.run(words, text, within_s, env=self._environment)

    def until_succeeds(self, *command: str) -> None:
        """Repeats a command in the container, as a health check does."""
        self.until(lambda: self.execute(*command).returncode == 0, " ".join(command))

    def until_healthy(self, check: dict[str, Any] | None = None) -> None:
        """Repeats the `healthcheck` of a compose file, or the image's. An attempt that exceeds its timeout has failed."""
        def passes() -> bool:
            try:
                return self.execute(*command, within_s=timeout_s).returncode == 0
            except subprocess.TimeoutExpired:
                return False

        given = check or {}
        test = given.get("test") or self.image.config["Healthcheck"]["Test"]
        kind, *words = ["CMD-SHELL", test] if isinstance(test, str) else test
        command = words if kind == "CMD" else ["/bin/sh", "-c", *words]
        timeout_s = float(given.get("timeout", CHECK_TIMEOUT).removesuffix("s"))
        self.until(passes, " ".join(command))

    def shell(self, line: str) -> str:
        """Returns the output of a line of `sh` that has to succeed."""
        done = self.execute("sh", "-c", line)
        assert done.returncode == 0, f"`{line}` ended with {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout

    def put(self, path: str, content: str | bytes, mode: int = 0o644) -> None:
        """Adds a file that root owns, as `docker cp` does."""
        point = max((point for point in self.mounts if path.startswith(f"{point}/")), key=len, default="/")
        target = self.mounts.get(point, self.root) / pathlib.PurePath(path).relative_to(point)
        partial, before = target.with_name(f"{target.name}.partial"), target.parent.stat().st_mode
        target.parent.chmod(0o700)
        partial.write_bytes(content.encode() if isinstance(content, str) else content)
        partial.chmod((mode & 0o7) << 6)
        partial.rename(target)
        target.parent.chmod(before)

    def output(self) -> str:
        return self._out.read_text()

    def errors(self) -> str:
        return self._err.read_text()

    def until(self, is_done: Callable[[], object], what: str) -> None:
        """Waits for something that needs the container to run."""
        until(f"{what} in {self.spec.name}", lambda: is_done() or not self.is_running(), lambda: self.errors()[-2000:])
        assert self.is_running(), f"{self.spec.name} has ended before {what}: {self.output()}{self.errors()[-2000:]}"

    def until_logged(self, pattern: str) -> None:
        """Waits for a line on standard output."""
        self.until(lambda: re.search(pattern, self.output()), pattern)

    def send(self, number: signal.Signals) -> None:
        """Sends a signal to the process with the id 1."""
        if self.is_running():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._pid, number)

    def wait(self) -> int:
        """Returns the exit code."""
        assert self._process is not None
        return self._process.wait(WITHIN_S)

    def remove(self) -> None:
        if self._process is not None:
            self.send(signal.SIGKILL)
            self.wait()
        for entry in self.image.entries:
            if entry.isdir():
                (self.root / entry.name).chmod(0o700)
        self.root.chmod(0o700)
        shutil.rmtree(self.root)

    def _sandbox(self) -> list[str]:
        def bind(path: str, source: pathlib.Path) -> list[str]:
            return ["--ro-bind" if path in self.spec.read_only else "--bind", str(source), path]

        words = ["--unshare-user", "--uid", str(self._user[0]), "--gid", str(self._user[1]), "--cap-drop", "ALL"]
        words += ["--unshare-pid", "--as-pid-1", "--unshare-ipc", "--unshare-uts", "--hostname", self._environment["HOSTNAME"]]
        words += ["--die-with-parent", *bind("/", self.root), "--proc", "/proc", "--dev", "/dev"]
        for path, source in sorted(self.mounts.items()):
            words += bind(path, source)
        return [*words, "--chdir", self.image.config["WorkingDir"]]

    def _make_root(self) -> None:
        self.root.mkdir(parents=True)
        for entry in self.image.entries:
            path = self.root / entry.name
            if entry.isdir():
                path.mkdir()
            elif entry.issym():
                path.symlink_to(entry.linkname)
            else:
                # Containers share the files that no user may change.
                (shutil.copyfile if entry.uid else os.link)(self.image.files / entry.name, path)
        for mount in self.mounts:
            (self.root / mount.lstrip("/")).mkdir(parents=True, exist_ok=True)
        (self.root / "etc/hosts").write_text(self.network.hosts())
        for entry in self.image.entries:
            if not entry.issym():
                (self.root / entry.name).chmod(Ownership(entry.uid, entry.gid, entry.mode).granted(self._user))
        self.root.chmod(0o500)


class Engine:
    """Makes the containers of one network."""

    def __init__(self, image: Image, folder: pathlib.Path, names: list[str]) -> None:
        self.image, self.folder, self.network = image, folder, Network(names)
        self.volumes = Volumes(image, folder / "engine-volumes")
        self.containers: list[Container] = []

    def create(self, spec: Spec) -> Container:
        self.containers.append(Container(self, self.folder / f"{spec.name}-{len(self.containers)}", spec))
        return self.containers[-1]

    def run(self, spec: Spec) -> Container:
        container = self.create(spec)
        container.start()
        return container

    def volume(self, name: str) -> pathlib.Path:
        """Returns a folder that belongs to the user of each container which mounts it."""
        path = self.folder / "volumes" / name
        path.mkdir(parents=True, exist_ok=True)
        return path


@contextlib.contextmanager
def engine(image: Image, folder: pathlib.Path, names: list[str] | None = None) -> Iterator[Engine]:
    """Gives a network with these host names, or with `kafka`. Its containers are removed at the end, and their logs stay."""
    made = Engine(image, folder, names or ["kafka"])
    try:
        yield made
    finally:
        for container in made.containers:
            container.remove()
        made.volumes.release()
        made.network.close()
