"""Fetch and ListOffsets without a client library, so that two servers can be compared byte for byte."""
import dataclasses
import socket
import struct

FETCH, LIST_OFFSETS = 1, 2
LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD = -1, -2, -3, -4, -5, -6
# Base offset and length of a batch, which the length does not count.
PREFIX_BYTES = 12
LAST_DELTA_AT = 23


@dataclasses.dataclass(frozen=True)
class Listed:
    """A response to ListOffsets."""

    error: int
    timestamp: int
    offset: int
    leader_epoch: int


@dataclasses.dataclass(frozen=True)
class Fetched:
    """A response to Fetch, with its complete batches."""

    error: int
    watermark: int
    log_start: int
    batches: list[bytes]


def list_offset(address: str, topic: str, timestamp: int) -> Listed:
    """Asks the leader of partition 0 in version 11."""
    name = bytes([len(topic) + 1]) + topic.encode()
    # The first byte ends the flexible header.
    body = struct.pack(">bibb", 0, -1, 0, 2) + name + struct.pack(">biiqbbib", 2, 0, -1, timestamp, 0, 0, 30_000, 0)
    response = _exchange(address, LIST_OFFSETS, 11, body)
    return Listed(*struct.unpack_from(">hqqi", response, 1 + 4 + 1 + len(name) + 1 + 4))


def fetch(address: str, topic: str, offset: int) -> Fetched:
    """Fetches partition 0 in version 10, without a session."""
    name = struct.pack(">h", len(topic)) + topic.encode()
    limits = struct.pack(">iiiibiii", -1, 500, 1, 1 << 20, 0, 0, -1, 1)
    response = _exchange(address, FETCH, 10, limits + name + struct.pack(">iiiqqii", 1, 0, -1, offset, -1, 400_000, 0))
    at = 4 + 2 + 4 + 4 + len(name) + 4 + 4
    error, watermark, _, log_start, aborted = struct.unpack_from(">hqqqi", response, at)
    return Fetched(error, watermark, log_start, split(response[at + 30 + 16 * max(aborted, 0) + 4:]))


def split(records: bytes) -> list[bytes]:
    """Returns the complete batches."""
    batches = []
    while len(records) >= PREFIX_BYTES and len(records) >= (size := PREFIX_BYTES + struct.unpack_from(">i", records, 8)[0]):
        batches.append(records[:size])
        records = records[size:]
    return batches


def next_offset(batch: bytes) -> int:
    """Returns the offset after the last record of a batch."""
    return int(struct.unpack_from(">q", batch)[0] + struct.unpack_from(">i", batch, LAST_DELTA_AT)[0] + 1)


def _exchange(address: str, key: int, version: int, body: bytes) -> bytes:
    """Returns the response after its correlation id."""
    host, port = address.rsplit(":", 1)
    request = struct.pack(">hhih", key, version, 1, -1) + body
    with socket.create_connection((host, int(port)), 60) as connection, connection.makefile("rb") as stream:
        connection.sendall(struct.pack(">i", len(request)) + request)
        return stream.read(struct.unpack(">i", stream.read(4))[0])[4:]
