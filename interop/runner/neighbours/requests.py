"""The requests of the heavy clients, which cost a client much less than a broker."""
import base64
import functools
import hashlib
import hmac
import secrets
import socket
import ssl
import struct
from collections.abc import Iterable, Mapping

from ..expect import equal
from ..tier.raw import FETCH, LIST_OFFSETS
from ..waiting import PATIENCE_S

METADATA, SASL_HANDSHAKE, SASL_AUTHENTICATE = 3, 17, 36
MECHANISM = "SCRAM-SHA-512"
ABSENT_TOPICS = 10_000


def connect(host: str, port: int) -> socket.socket:
    connection = socket.create_connection((host, port), PATIENCE_S)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def call(connection: socket.socket, frame: bytes) -> memoryview:
    """Returns the response after its correlation id."""
    connection.sendall(frame)
    return _receive(connection, int.from_bytes(_receive(connection, 4), "big"))[4:]


def fetch_sizes(connection: socket.socket, topic: str, offsets: Mapping[int, int]) -> dict[int, int]:
    """Fetches with the default limits of a consumer, and returns the bytes of each partition."""
    partitions = _array(struct.pack(">iqi", partition, offset, 1 << 20) for partition, offset in offsets.items())
    response = call(connection, _frame(FETCH, 4, struct.pack(">iiiib", -1, 500, 1, 50 << 20, 0) + _array([_string(topic) + partitions])))
    header = struct.Struct(">ih20xi")
    at = 14 + len(topic)
    sizes = {}
    while at < len(response):
        partition, code, size = header.unpack_from(response, at)
        assert code == 0, f"Fetch has the error {code}"
        sizes[partition] = size
        at += header.size + size
    return sizes


def look_up(connection: socket.socket, topic: str, partitions: Iterable[int], timestamp: int) -> int:
    """Finds the first record from a time on in each partition, and returns their number."""
    wanted = _array(struct.pack(">iq", partition, timestamp) for partition in partitions)
    response = call(connection, _frame(LIST_OFFSETS, 1, struct.pack(">i", -1) + _array([_string(topic) + wanted])))
    found = list(struct.iter_unpack(">4xhq8x", response[10 + len(topic):]))
    assert all(code == 0 and time >= timestamp for code, time in found), f"ListOffsets for {timestamp} has the errors and times {found}"
    return len(found)


def describe_many(connection: socket.socket, topic: str) -> None:
    """Requests the metadata of a topic, and of many absent ones whose names begin alike."""
    frame = _huge_metadata_request(topic)
    assert len(call(connection, frame)) > len(frame), "the metadata lacks topics"


@functools.cache
def _huge_metadata_request(topic: str) -> bytes:
    return _frame(METADATA, 4, _array(map(_string, [topic, *(f"{topic}-{number}" for number in range(ABSENT_TOPICS))])) + b"\0")


def log_in(host: str, port: int, user: str, password: str) -> socket.socket:
    """Returns a new connection after a full handshake of TLS and a login by SCRAM."""
    connection = _unverified_tls().wrap_socket(connect(host, port))
    equal(bytes(call(connection, _frame(SASL_HANDSHAKE, 1, _string(MECHANISM)))[:2]), b"\0\0")
    first = f"n={user},r={secrets.token_hex(12)}"
    challenge = _authenticate(connection, f"n,,{first}")
    fields = dict(field.split("=", 1) for field in challenge.split(","))
    key = _client_key(password, fields["s"], int(fields["i"]))
    final = f"c=biws,r={fields['r']}"
    signature = hmac.digest(hashlib.sha512(key).digest(), f"{first},{challenge},{final}".encode(), "sha512")
    proof = (int.from_bytes(key) ^ int.from_bytes(signature)).to_bytes(len(key))
    equal(_authenticate(connection, f"{final},p={base64.b64encode(proof).decode()}")[:2], "v=")
    return connection


@functools.cache
def _unverified_tls() -> ssl.SSLContext:
    """The server is the lane's own, and a check of its certificate would only load the client."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


@functools.cache
def _client_key(password: str, salt: str, iterations: int) -> bytes:
    return hmac.digest(hashlib.pbkdf2_hmac("sha512", password.encode(), base64.b64decode(salt), iterations), b"Client Key", "sha512")


def _authenticate(connection: socket.socket, message: str) -> str:
    response = bytes(call(connection, _frame(SASL_AUTHENTICATE, 0, struct.pack(">i", len(message)) + message.encode())))
    code, text_length = struct.unpack_from(">hh", response)
    assert code == 0, f"the login has failed: {response!r}"
    return response[8 + max(text_length, 0):].decode()


def _receive(connection: socket.socket, size: int) -> memoryview:
    whole = rest = memoryview(bytearray(size))
    while rest:
        count = connection.recv_into(rest)
        assert count, "the broker has closed the connection"
        rest = rest[count:]
    return whole


def _frame(key: int, version: int, body: bytes) -> bytes:
    message = struct.pack(">hhi", key, version, 0) + _string("heavy") + body
    return struct.pack(">i", len(message)) + message


def _string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def _array(items: Iterable[bytes]) -> bytes:
    listed = list(items)
    return struct.pack(">i", len(listed)) + b"".join(listed)
