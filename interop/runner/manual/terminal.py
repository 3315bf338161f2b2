"""A user's terminal on a machine of its own, where the default ports are free."""
import contextlib
import dataclasses
import os
import pathlib
import re
from collections.abc import Iterator
from subprocess import PIPE

from ..image.network import Network
from ..processes import Process
from ..programs import ottla_binary
from ..waiting import until

WITHIN_S = 180
# PostgreSQL refuses to run as root. All processes of the namespace end with its shell.
AS_NOBODY = ["unshare", "--map-user=65534", "--map-group=65534", "--pid", "--fork", "--kill-child"]
# The last line of the banner.
READY = "Ctrl-C"


@dataclasses.dataclass
class Terminal:
    """A shell in a folder, with `ottla` on its PATH."""

    folder: pathlib.Path
    network: Network
    shell: Process

    def run(self, commands: str) -> str:
        """Types commands, and returns their standard output. Fails if one of them fails."""
        (self.folder / "typed.sh").write_text(commands)
        code = self.shell.ask(f"timeout --foreground {WITHIN_S} bash -eo pipefail typed.sh </dev/null >typed.out 2>typed.err; echo $?")
        printed = self.read("typed.out")
        assert code == "0", f"{commands.strip()} has ended with {code}: {printed}{self.read('typed.err')[-3000:]}"
        return printed

    def start(self, command: str, name: str) -> None:
        """Starts a command that keeps running. Its output goes to the files NAME.out and NAME.err."""
        self.run(f"{command.strip()} >{name}.out 2>{name}.err &")

    def start_ottla(self, command: str) -> str:
        """Starts servers, and returns their banner."""
        self.start(command, "ottla")
        until("the banner is printed", lambda: READY in self.read("ottla.out"), lambda: self.read("ottla.err")[-3000:])
        return self.read("ottla.out")

    def read(self, name: str) -> str:
        """Returns a file of the folder, or nothing if it does not exist yet."""
        path = self.folder / name
        return path.read_text() if path.exists() else ""


@contextlib.contextmanager
def terminal(folder: pathlib.Path, *paths: pathlib.Path) -> Iterator[Terminal]:
    """Opens a terminal in a new folder, with further folders on its PATH."""
    (folder / "bin").mkdir(parents=True)
    (folder / "bin" / "ottla").symlink_to(pathlib.Path(ottla_binary()).absolute())
    path = os.pathsep.join([str(folder / "bin"), *map(str, paths), os.environ["PATH"]])
    environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")} | {"PATH": path}
    environment |= {"XDG_CONFIG_HOME": str(folder), "OTTLA_PROFILE": ""}
    with (contextlib.closing(Network([])) as network,
          Process([*network.entered(), *AS_NOBODY, "bash"], cwd=folder, env=environment, stdin=PIPE, stdout=PIPE) as shell):
        yield Terminal(folder, network, shell)
        shell.finish()


def missing_lines(expected: str, printed: str) -> list[str]:
    """Returns the expected lines that were not printed, in whichever order. `…` stands for any text, and columns may have any width."""
    lines = [re.sub("  +", "  ", line.strip()) for line in printed.splitlines()]
    missing = []
    for wanted in expected.strip().splitlines():
        pattern = ".*".join(re.escape(piece) for piece in re.sub("  +", "  ", wanted.strip()).replace("  …  ", "  …").split("…"))
        found = next((line for line in lines if re.fullmatch(pattern, line)), None)
        if found is None:
            missing.append(wanted)
        else:
            lines.remove(found)
    return missing


def expect(expected: str, printed: str) -> None:
    """Fails unless each expected line was printed."""
    missing = missing_lines(expected, printed)
    assert not missing, f"{missing} is missing in:\n{printed[-3000:]}"
