"""Produce requests of version 8 on a plain socket, so that a check decides what is in flight."""
import functools
import gzip
import socket
import struct
import time
from collections.abc import Sequence
from typing import NamedTuple

from ..waiting import PATIENCE_S

CHECKED = "confluent.value.schema.validation=true"


class Result(NamedTuple):
    code: int
    offset: int
    bad_records: list[int]
    message: str


def framed(schema_id: int, payload: bytes = b"") -> bytes:
    return struct.pack(">bi", 0, schema_id) + payload


def request(topic: str, values: Sequence[bytes | None], *, sequence: int = -1, is_compressed: bool = False, partitions: int = 1) -> bytes:
    """Returns a request with the same batch for each of the first partitions. With a sequence, its producer is idempotent."""
    return batch_request(topic, batch(values, sequence=sequence, is_compressed=is_compressed), range(partitions))


def batch(values: Sequence[bytes | None], *, keys: Sequence[bytes] = (), sequence: int = -1, is_compressed: bool = False) -> bytes:
    records = b"".join(_sized(b"\0\0" + _varint(index) + _sized(keys[index] if keys else None) + _sized(value) + b"\0") for index, value in enumerate(values))
    now = int(time.time() * 1000)
    producer = -1 if sequence < 0 else 7
    checked = struct.pack(">hiqqqhii", is_compressed, len(values) - 1, now, now, producer, min(producer, 0), sequence, len(values))
    checked += gzip.compress(records) if is_compressed else records
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, _crc32c(checked)) + checked


def batch_request(topic: str, records: bytes, partitions: Sequence[int]) -> bytes:
    body = struct.pack(">hhihhhiih", 0, 8, 0, -1, -1, -1, 60_000, 1, len(topic)) + topic.encode() + struct.pack(">i", len(partitions))
    body += b"".join(struct.pack(">ii", index, len(records)) + records for index in partitions)
    return struct.pack(">i", len(body)) + body


class Connection:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.responses = self.socket.makefile("rb")

    def call(self, *requests: bytes) -> list[Result]:
        """Sends all requests before it reads a response."""
        self.socket.sendall(b"".join(requests))
        return [self.result() for _ in requests]

    def response(self) -> bytes:
        return self.responses.read(int.from_bytes(self.responses.read(4), "big"))

    def result(self) -> Result:
        """Reads a response, and returns the result of its first partition."""
        body = self.response()
        partition = struct.Struct(">8xhq16xi")
        at = 10 + int.from_bytes(body[8:10], "big")
        code, offset, count = partition.unpack_from(body, at)
        at += partition.size
        bad_records = []
        for _ in range(count):
            index, length = struct.unpack_from(">ih", body, at)
            bad_records.append(index)
            at += 6 + length
        return Result(code, offset, bad_records, body[at + 2:][:max(0, int.from_bytes(body[at:at + 2], "big", signed=True))].decode())


def _sized(content: bytes | None) -> bytes:
    return _varint(-1) if content is None else _varint(len(content)) + content


def _varint(number: int) -> bytes:
    rest = (number << 1) ^ (number >> 31)
    encoded = bytearray()
    while rest >= 0x80:
        encoded.append(rest & 0x7f | 0x80)
        rest >>= 7
    return bytes([*encoded, rest])


def _crc32c(content: bytes) -> int:
    crc = 0xffffffff
    for byte in content:
        crc = (crc >> 8) ^ _crc_of_byte((crc ^ byte) & 0xff)
    return crc ^ 0xffffffff


@functools.cache
def _crc_of_byte(crc: int) -> int:
    for _ in range(8):
        crc = (crc >> 1) ^ (0x82f63b78 if crc & 1 else 0)
    return crc
