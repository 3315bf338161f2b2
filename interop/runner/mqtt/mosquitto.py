"""Mosquitto on loopback, and a publisher for it."""
import getpass
import os
import pathlib
import socket
import struct
from collections.abc import Sequence
from typing import Self

from .. import cache, processes
from ..processes import Process
from ..servers import free_ports
from ..waiting import PATIENCE_S

PACKAGES = ("mosquitto", "mosquitto-clients", "libmosquitto1", "libdlt2", "libwebsockets17", "libwrap0", "libcjson1", "libev4", "libuv1")
# The messages that a publisher sends before it reads their acknowledgements.
WINDOW = 1000


class Mosquitto:
    """It runs within a `with` block. Everybody may use `port`; `guarded` has the settings of a second listener on `guarded_port`."""

    def __init__(self, directory: pathlib.Path, guarded: str = "") -> None:
        self.port, self.guarded_port = free_ports(2)
        self.uri = f"tcp://127.0.0.1:{self.port}"
        self.directory = directory
        self.log = directory / "output.log"
        self.root = pathlib.Path(cache.debian_packages(*PACKAGES))
        self.environment = os.environ | {"LD_LIBRARY_PATH": ":".join(map(str, [self.root / "usr/lib", *self.root.glob("usr/lib/*-linux-gnu")]))}
        directory.mkdir(parents=True, exist_ok=True)
        second = f"listener {self.guarded_port} 127.0.0.1\n{guarded}" if guarded else ""
        (directory / "mosquitto.conf").write_text(
            f"per_listener_settings true\nuser {getpass.getuser()}\nmax_queued_messages 0\nset_tcp_nodelay true\n"
            f"persistence true\npersistence_location {directory}/\nlistener {self.port} 127.0.0.1\nallow_anonymous true\n{second}\n")

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()

    def start(self) -> None:
        self.log.unlink(missing_ok=True)
        self.process = Process([self.root / "usr/sbin/mosquitto", "-c", self.directory / "mosquitto.conf"], self.log, env=self.environment)
        self.process.until_logged(" running")

    def stop(self) -> None:
        """Mosquitto saves its sessions when it stops."""
        self.process.stop()

    def add_user(self, file: pathlib.Path, user: str, password: str) -> None:
        processes.output([self.root / "usr/bin/mosquitto_passwd", "-b", "-c", file, user, password], env=self.environment)

    def publish(self, topic: str, payloads: Sequence[bytes], qos: int = 1) -> None:
        """Returns when the server has taken each message over, with QoS 1 or 2."""
        with socket.create_connection(("127.0.0.1", self.port), PATIENCE_S) as link, link.makefile("rb") as responses:
            link.sendall(packet(0x10, text("MQTT") + b"\x04\x02\0\0" + text("")))
            assert responses.read(4) == b"\x20\x02\0\0"
            name = text(topic)
            # Mosquitto drops messages of QoS 2 beyond 20 unreleased ones.
            window = WINDOW if qos == 1 else 20
            for first in range(0, len(payloads), window):
                part = payloads[first:first + window]
                ids = [struct.pack(">H", n + 1) for n in range(len(part))]
                link.sendall(b"".join(packet(0x30 | qos << 1, name + number + payload) for number, payload in zip(ids, part, strict=True)))
                assert len(responses.read(4 * len(part))) == 4 * len(part)
                if qos == 2:
                    link.sendall(b"".join(packet(0x62, number) for number in ids))
                    assert len(responses.read(4 * len(part))) == 4 * len(part)


def text(value: str) -> bytes:
    return struct.pack(">H", len(value.encode())) + value.encode()


def packet(first: int, body: bytes) -> bytes:
    head, length = [first], len(body)
    while length >= 128:
        head.append(length % 128 | 128)
        length //= 128
    return bytes([*head, length]) + body
