"""A real Kafka cluster for one test: `with ottla.start() as cluster`, or the fixture `ottla` of pytest."""
from __future__ import annotations

import collections
import contextlib
import importlib.metadata
import json
import pathlib
import subprocess
import threading
import warnings
from collections.abc import Mapping
from typing import IO, Any, cast, final

__all__ = ["Cluster", "Fault", "OttlaError", "program", "start"]

_LOG_LINES_MAX = 1000


class OttlaError(Exception):
    """The cluster has not started, has ended, or has refused a command."""


def program() -> str:
    """Returns the path of the program that came with this package. It need not be on the PATH."""
    # The first place is that of `pip install --target`, whose list of files is wrong.
    places = [pathlib.Path(__file__).parent.parent / "bin/ottla"]
    places += [pathlib.Path(file.locate()) for file in importlib.metadata.files("ottla") or [] if file.name == "ottla"]
    for place in places:
        if place.is_file():
            return str(place.resolve())
    raise OttlaError(f"the program is missing at {places[-1]}: install the wheel again")


def start(*, nodes: int = 1, settings: Mapping[str, object] | None = None) -> Cluster:
    """Returns a cluster that serves, with these settings of server.properties."""
    command = [program(), "--temporary", f"--nodes={nodes}"]
    for name, value in (settings or {}).items():
        command.append(f"--override={name}={str(value).lower() if isinstance(value, bool) else value}")
    return Cluster(_Process(command))


class _Process:
    """The program, which prints a line at its start and one for each command."""

    def __init__(self, command: list[str]) -> None:
        pipe = subprocess.PIPE
        # In a session of its own it survives a kill of the test's process group, and can remove its files.
        self._child = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, encoding="utf-8", errors="replace", start_new_session=True)
        self._input = cast(IO[str], self._child.stdin)
        self._output = cast(IO[str], self._child.stdout)
        self._turn = threading.Lock()
        self.log: collections.deque[str] = collections.deque(maxlen=_LOG_LINES_MAX)
        self._reader = threading.Thread(target=self.log.extend, args=[self._child.stderr], daemon=True)
        self._reader.start()

    def read(self) -> Any:
        try:
            line = self._output.readline()
        except BaseException:
            # After an interruption, the next command would get this reply.
            self.close()
            raise
        if not line:
            self.close()
            raise OttlaError(f"ottla has ended with code {self._child.returncode}:\n{''.join(self.log)}")
        return json.loads(line)

    def send(self, command: str, **fields: object) -> Any:
        with self._turn:
            if self._input.closed:
                raise OttlaError("the cluster is closed")
            # The read reports why the process has ended.
            with contextlib.suppress(BrokenPipeError):
                print(json.dumps({"command": command, **fields}), file=self._input, flush=True)
            reply = self.read()
        if "error" in reply:
            raise OttlaError(reply["error"])
        return reply

    def close(self) -> None:
        # Closing the input would not suffice, because a forked worker of the test may hold it open.
        with contextlib.suppress(BrokenPipeError), self._child:
            self._child.terminate()
            self._reader.join()


class Fault:
    """A planned fault. The faults of one API are met in the order in which they were planned."""

    def __init__(self, process: _Process, command: str, **fields: object) -> None:
        self._process = process
        self._id = process.send(command, **fields)["fault"]

    def met(self) -> int:
        """Returns how many requests have met the fault."""
        return int(self._process.send("met", fault=self._id)["met"])

    def end(self) -> None:
        """Lets later requests pass."""
        self._process.send("end", fault=self._id)


@final
class Cluster:
    """The result of `start`. A fault meets the next `times` requests of an API, or with None all until it is ended."""

    def __init__(self, process: _Process) -> None:
        self._process = process
        found = process.read()
        self.bootstrap_servers: str = found["bootstrap_servers"]
        self.schema_registry_url: str | None = found["schema_registry_url"]
        self.rest_proxy_url: str | None = found["rest_proxy_url"]
        self.connect_url: str | None = found["connect_url"]
        self.console_url: str | None = found["console_url"]
        self.iceberg_catalog_url: str | None = found["iceberg_catalog_url"]
        self.cluster_id: str = found["cluster_id"]
        self.directory = pathlib.Path(found["directory"])
        self.nodes: list[dict[str, Any]] = found["nodes"]
        with contextlib.ExitStack() as on_error:
            # A filter may turn a warning into an exception.
            on_error.callback(self.close)
            for text in found["warnings"]:
                warnings.warn(f"ottla: {text}", stacklevel=3)
            on_error.pop_all()

    def fail(self, api: str, error: str, *, times: int | None = 1, topic: str | None = None, partition: int | None = None) -> Fault:
        """Refuses requests, as in `fail("Produce", "NOT_ENOUGH_REPLICAS")`, or one topic or partition of them. They have no effect."""
        return Fault(self._process, "fail", api=api, error=error, times=times, topic=topic, partition=partition)

    def delay(self, api: str, *, seconds: float, times: int | None = 1) -> Fault:
        """Carries requests out, and sends their responses late."""
        return Fault(self._process, "delay", api=api, ms=round(seconds * 1000), times=times)

    def lose_answer(self, api: str, *, times: int | None = 1) -> Fault:
        """Carries requests out, and closes their connections instead of responding."""
        return Fault(self._process, "lose_answer", api=api, times=times)

    def disconnect(self, api: str, *, times: int | None = 1) -> Fault:
        """Closes the connections of requests. They have no effect."""
        return Fault(self._process, "disconnect", api=api, times=times)

    def stop(self, node: int | None = None) -> None:
        """Stops one node or all. Their records and ports stay for `start`."""
        self._process.send("stop", node=node)

    def start(self, node: int | None = None) -> None:
        """Starts one stopped node or all, and waits until they serve, unless they are too few for a quorum."""
        self._process.send("start", node=node)

    def restart(self, node: int | None = None) -> None:
        """Stops and starts one node or all."""
        self._process.send("restart", node=node)

    def log(self) -> str:
        """Returns the latest lines of the cluster's log."""
        return "".join(self._process.log.copy())

    def close(self) -> None:
        """Ends the cluster and removes its files."""
        self._process.close()

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
