"""A fresh Debian system in namespaces of its own: a container without an engine. It needs root."""
import contextlib
import os
import pathlib
import platform
import shutil
import subprocess
from collections.abc import Iterator

from .. import cache, processes
from ..processes import Process
from ..waiting import until

BOOT = pathlib.Path(__file__).with_name("boot.sh")
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
PATIENCE_S = 180
# A program of a debug build needs the C library of this machine. A static one is tried on the oldest Debian that it supports.
OWN_SUITE = platform.freedesktop_os_release().get("VERSION_CODENAME", "stable")
OLDEST_SUITE = "bullseye"


def debian(suite: str, *packages: str) -> pathlib.Path:
    """A minimal system with some packages. It stays in the cache and is only copied."""
    def make(partial: pathlib.Path) -> None:
        cache.debian_program("debootstrap", "debootstrap")
        included = [f"--include={','.join(packages)}"] if packages else []
        processes.output(["unshare", "--mount", "--pid", "--kill-child", "debootstrap", "--variant=minbase", *included, suite, str(partial)], within_s=1800)
        shutil.rmtree(partial / "var/cache/apt/archives")
        (partial / "var/cache/apt/archives/partial").mkdir(parents=True)

    return pathlib.Path(cache.prepared("-".join(["root", suite, *packages]), make))


class Machine:
    """A copy of a system, with a PID 1 of its own while it is switched on."""

    def __init__(self, system: pathlib.Path, root: pathlib.Path) -> None:
        self.root = root
        self.pid = 0
        root.parent.mkdir(parents=True, exist_ok=True)
        processes.output(["cp", "-a", str(system), str(root)], within_s=600)
        (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        # No name is looked up outside of the machine.
        (root / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
        (root / "etc/hostname").write_text(f"{root.name}\n")

    @contextlib.contextmanager
    def switched_on(self, space: str | None = None) -> Iterator["Machine"]:
        """Boots systemd if the system has it. Without the name of a network namespace, the machine has only loopback."""
        has_systemd = (self.root / "lib/systemd/systemd").exists()
        first = ["/lib/systemd/systemd"] if has_systemd else ["sleep", "infinity"]
        cache.debian_program("ip", "iproute2")
        network = ["nsenter", f"--net=/run/netns/{space}"] if space else ["unshare", "--net"]
        with _control_group(self.root.name) if has_systemd else contextlib.nullcontext("/dev/null") as members:
            command = [*network, "sh", "-c", f'ip link set lo up && echo 0 >{members} && exec "$@"', "-", "unshare", "--mount",
                       "--pid", "--uts", "--ipc", "--cgroup", "--kill-child", str(BOOT), str(self.root), self.root.name, *first]
            # The end of PID 1 kills all processes of the machine, as a power loss does.
            with Process(command) as process:
                process.until(f"{self.root.name} has its root", lambda: self._find(process, pathlib.Path(first[0]).name))
                if has_systemd:
                    until(f"{self.root.name} has booted", lambda: self.tried("systemctl is-active multi-user.target").returncode == 0)
                yield self

    def _find(self, process: Process, name: str) -> bool:
        for entry in [pathlib.Path("/proc", number, "stat") for number in os.listdir("/proc") if number.isdigit()]:
            with contextlib.suppress(OSError):
                head, _, fields = entry.read_text().rpartition(") ")
                if head.endswith(f"({name}") and int(fields.split()[1]) == process.pid:
                    self.pid = int(entry.parent.name)
        return self.pid != 0

    def command(self, line: str) -> list[str]:
        """The command that runs a line of shell as root on the machine."""
        spaces = ["--mount", "--pid", "--uts", "--ipc", "--net", "--cgroup"]
        return ["nsenter", "--target", str(self.pid), *spaces, "env", "-i", f"PATH={PATH}", "HOME=/root",
                "bash", "-eo", "pipefail", "-c", f"cd; {line}"]

    def tried(self, line: str) -> subprocess.CompletedProcess[str]:
        """Runs a line of shell that may fail."""
        return processes.run(self.command(line), within_s=2 * PATIENCE_S)

    def run(self, line: str) -> str:
        """Runs a line of shell that must succeed, and returns its output."""
        return processes.output(self.command(line), within_s=2 * PATIENCE_S)

    def receive(self, file: pathlib.Path) -> str:
        """Copies a file to root's home, and returns its path from there."""
        shutil.copy(file, self.root / "root")
        return f"./{file.name}"


@contextlib.contextmanager
def _control_group(name: str) -> Iterator[str]:
    """Creates a control group below that of this process, for systemd to manage. Yields the file that takes its members."""
    mounts = [line.split() for line in pathlib.Path("/proc/mounts").read_text().splitlines()]
    top = next(mount[1] for mount in mounts if mount[2] == "cgroup2")
    own = pathlib.Path("/proc/self/cgroup").read_text().rpartition("0::")[2].strip()
    group = pathlib.Path(f"{top}{own}") / f"ottla-{os.getpid()}-{name}"
    group.mkdir()
    try:
        yield str(group / "cgroup.procs")
    finally:
        until(f"the processes of {name} have ended", lambda: "populated 0" in (group / "cgroup.events").read_text())
        for folder, _, _ in os.walk(group, topdown=False):
            os.rmdir(folder)
