"""Starts, logs, awaits and ends every process of the lanes. Each wait has a deadline, and no process outlives its scope."""
import contextlib
import os
import pathlib
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator, Sequence
from subprocess import DEVNULL, PIPE
from typing import Any

from .waiting import PATIENCE_S, until

Command = Sequence[str | pathlib.Path]
# The deadline of builds and downloads.
BUILD_S = 7200
# A program may do a whole step of a story before it prints its next line.
LINE_S = 900

_STARTED: list["Process"] = []


@contextlib.contextmanager
def scope() -> Iterator[None]:
    """Kills the processes that were started during a block or a decorated function, also restarted ones. Each lane runs in a scope."""
    before = len(_STARTED)
    try:
        yield
    finally:
        with contextlib.ExitStack() as ending:
            for process in _STARTED[before:]:
                ending.callback(process.kill)
            del _STARTED[before:]


class Process(subprocess.Popen[str]):
    """A process in the background. It is killed at the end of a `with` block, or else with its scope.

    Both outputs are appended to `log`, unless `options` redirect them. Without a log, only its errors are shown.
    """

    def __init__(self, command: Command, log: pathlib.Path | None = None, **options: Any) -> None:
        self.log = log
        with log.open("ab") if log else contextlib.nullcontext() as file:
            streams: dict[str, Any] = {"stdin": DEVNULL, "stdout": file or DEVNULL, "stderr": file, "text": True}
            super().__init__(command, **streams | options)
        _STARTED.append(self)

    def __exit__(self, *_: object) -> None:
        self.kill()

    def wait(self, timeout: float | None = None) -> int:
        return super().wait(PATIENCE_S if timeout is None else timeout)

    def stop(self, how: signal.Signals = signal.SIGTERM, within_s: float = PATIENCE_S) -> int:
        """Sends a signal, and returns the exit code."""
        self.send_signal(how)
        return self.wait(within_s)

    def kill(self) -> None:
        self.stop(signal.SIGKILL)

    def logged(self) -> str:
        return self.log.read_text(errors="replace") if self.log else ""

    def until(self, what: str, holds: Callable[[], object], **timing: float) -> None:
        """Waits for something that needs this process, and fails at once if it ends."""
        def look() -> object:
            assert self.poll() is None, f"exit code {self.returncode} before: {what}\n{self.logged()[-4000:]}"
            return holds()

        until(what, look, lambda: self.logged()[-4000:], **timing)

    def until_logged(self, text: str) -> None:
        self.until(f"{self.log} has {text!r}", lambda: text in self.logged())

    def write(self, text: str) -> None:
        assert self.stdin, "the input is no pipe"
        with self._deadline():
            self.stdin.write(text)
            self.stdin.flush()

    def read_line(self) -> str:
        """Returns the next line of output, and fails if there is none."""
        assert self.stdout, "the output is no pipe"
        with self._deadline():
            line: str = self.stdout.readline()
        assert line, f"{self.args!r} has ended, or was silent for {LINE_S} s: {self.logged()[-4000:]}"
        return line.removesuffix("\n")

    def ask(self, line: str) -> str:
        self.write(f"{line}\n")
        return self.read_line()

    def finish(self, text: str | None = None) -> str:
        """Writes a last text, closes the input, and returns the remaining output when the process has ended."""
        return self.communicate(text, PATIENCE_S)[0]

    @contextlib.contextmanager
    def _deadline(self) -> Iterator[None]:
        timer = threading.Timer(LINE_S, self.kill)
        timer.start()
        try:
            yield
        finally:
            timer.cancel()


def run(command: Command, input_text: str | None = None, within_s: float = PATIENCE_S, **options: Any) -> subprocess.CompletedProcess[str]:
    """Runs a command to its end, and returns its exit code and both outputs. With `start_new_session`, its children end with it."""
    streams: dict[str, Any] = {"stdin": DEVNULL if input_text is None else PIPE, "stdout": PIPE, "stderr": PIPE, "text": True}
    with subprocess.Popen(command, **streams | options) as process:
        try:
            printed, errors = process.communicate(input_text, within_s)
        finally:
            process.kill()
            if options.get("start_new_session"):
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
    return subprocess.CompletedProcess(command, process.returncode, printed, errors)


def output(command: Command, input_text: str | None = None, within_s: float = PATIENCE_S, *, code: int = 0, **options: Any) -> str:
    """Returns the standard output of a command that has to end with `code`."""
    done = run(command, input_text, within_s, **options)
    if done.returncode != code:
        error = RuntimeError(f"exit code {done.returncode}: {(done.stdout + (done.stderr or ''))[-4000:]}")
        # Checks search the error's text, which therefore must not repeat the command.
        error.add_note(" ".join(map(str, command)))
        raise error
    return str(done.stdout)


def cpu_s(pid: int) -> float:
    """Returns the CPU time that a process has used."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_mib(pid: int, field: str = "VmHWM") -> float:
    """Returns the peak of a process's resident memory, or another field of its status."""
    return int(pathlib.Path(f"/proc/{pid}/status").read_text().partition(f"{field}:")[2].split()[0]) / 1024
