"""The time from the start of a container's command to the first acknowledged record, on a new volume.

The client sends raw requests and repeats them each millisecond, so that no back-off of a library is measured.
"""
import os
import pathlib
import socket
import statistics
import struct
import time

from .archive import Image
from .engine import WITHIN_S, Engine, Spec, engine

TOPIC = struct.pack(">h5s", 5, b"first")
PAUSE_S = 0.001
GOAL_MS = 100


def measure(image: Image, folder: pathlib.Path, starts: int) -> None:
    print(f"     the archive has {image.archive.stat().st_size / 1e6:.1f} MB")
    for command in ("/etc/kafka/docker/run", "/etc/confluent/docker/run"):
        times, memory = [], []
        for number in range(starts):
            with engine(image, folder / f"{command.split('/')[2]}-{number}") as docker:
                times.append(_first_record_ms(docker, command))
                memory.append(docker.containers[0].resident_bytes() / 1e6)
        print(f"     {command}: median {statistics.median(times):.0f} ms, from {min(times):.0f} to {max(times):.0f} ms in {starts} starts "
              f"(the goal is below {GOAL_MS} ms); {statistics.median(memory):.0f} MB resident")


def _first_record_ms(docker: Engine, command: str) -> float:
    # Metadata 4 creates the topic, and Produce 3 sends one record with acks=all.
    batch = _batch()
    metadata = _request(3, 4, struct.pack(">i", 1) + TOPIC + b"\x01")
    produce = _request(0, 3, struct.pack(">hhii", -1, -1, 30_000, 1) + TOPIC + struct.pack(">iii", 1, 0, len(batch)) + batch)
    gate, opener = os.pipe()
    container = docker.create(Spec(command=[command]))
    container.start(gate)
    # The engine's own work, the namespaces and mounts, is not measured. Neither is the writeback of the root's files.
    os.sync()
    time.sleep(0.2)
    began = time.monotonic()
    os.write(opener, b"x")
    with _connect(docker, began) as connection:
        _exchange(connection, metadata)
        # The response ends with the error code, the offset, the time of the append and the throttle time.
        while _exchange(connection, produce)[-22:-20] != b"\0\0":
            _pause(began)
        elapsed = time.monotonic() - began
    os.close(gate)
    os.close(opener)
    return 1000 * elapsed


def _connect(docker: Engine, began: float) -> socket.socket:
    while True:
        try:
            return docker.network.connect("kafka", 9092)
        except ConnectionRefusedError:
            _pause(began)


def _pause(began: float) -> None:
    assert time.monotonic() - began < WITHIN_S, "no record is acknowledged"
    time.sleep(PAUSE_S)


def _exchange(connection: socket.socket, request: bytes) -> bytes:
    connection.sendall(request)
    [length] = struct.unpack(">i", connection.recv(4, socket.MSG_WAITALL))
    return connection.recv(length, socket.MSG_WAITALL)


def _request(key: int, version: int, body: bytes) -> bytes:
    frame = struct.pack(">hhih", key, version, 1, -1) + body
    return struct.pack(">i", len(frame)) + frame


def _batch() -> bytes:
    """Returns a batch with one record, which has no key and the value `x`."""
    now = int(time.time() * 1000)
    checked = struct.pack(">hiqqqhii", 0, 0, now, now, -1, -1, -1, 1) + bytes([14, 0, 0, 0, 1, 2]) + b"x\0"
    crc = 0xFFFFFFFF
    for byte in checked:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc ^ 0xFFFFFFFF) + checked
