"""How the proxy starts: beside a quick start whose default port is taken, and not at all where it would be open to everyone."""
import argparse
import contextlib
import pathlib
import re
import socket

from .. import processes
from ..processes import Process
from ..programs import ottla_binary
from ..registry import call
from ..servers import free_ports
from ..tally import Tally

DEFAULT_PORT = 8082


def run(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    folder.mkdir(parents=True)
    return bool(tally.check("start: a quick start takes another port if the default one is taken", lambda: _quick(folder))
                and tally.check("start: an open address and a missing protection stop the start", lambda: _refusals(folder)))


@processes.scope()
def _quick(folder: pathlib.Path) -> None:
    banner = folder / "banner.txt"
    with socket.socket() as holder:
        # If another program has the port, it is taken all the same.
        with contextlib.suppress(OSError):
            holder.bind(("127.0.0.1", DEFAULT_PORT))
            holder.listen()
        process = Process([ottla_binary(), "--listen", "127.0.0.1:0", "--data", folder / "data"], banner)
        process.until_logged("Ctrl-C")
        found = re.search(r"REST proxy +http://localhost:(\d+)", banner.read_text())
        assert found and int(found[1]) != DEFAULT_PORT, banner.read_text()
        assert call(int(found[1]), "/brokers") == (200, {"brokers": [1]})
        assert process.stop() == 0, banner.read_text()


def _refusals(folder: pathlib.Path) -> None:
    file, (port, broker) = folder / "kafka-rest.properties", free_ports(2)
    for line, remedy in ((f"listeners=http://0.0.0.0:{port}", "no way to log in"),
                         (f"listeners=http://0.0.0.0:{port}\nottla.anonymous.enable=true\nottla.console.editors=dana", "no way to log in"),
                         ("api.endpoints.blocklist=api.v3.acls.*", "ACLs")):
        file.write_text(f"bootstrap.servers=127.0.0.1:{broker}\nschema.registry.url=\nport={port}\n{line}\n")
        done = processes.run([ottla_binary(), "kafka-rest", file])
        assert done.returncode == 1 and remedy in done.stderr, done.stderr
