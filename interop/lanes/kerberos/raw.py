"""Logs in with MIT's library and tokens without a header, as kafka-python does, then replays the first token. Usage: `raw.py PORT`."""
import ctypes
import socket
import struct
import sys

GSS = ctypes.CDLL("libgssapi_krb5.so.2")
MUTUAL_AND_SEQUENCE = 2 | 8
METADATA = 3
SASL_HANDSHAKE = 17


class Buffer(ctypes.Structure):
    _fields_ = (("length", ctypes.c_size_t), ("value", ctypes.c_void_p))


def given(data: bytes) -> object:
    return ctypes.byref(Buffer(len(data), ctypes.cast(ctypes.c_char_p(data), ctypes.c_void_p)))


def call(name: str, *arguments: object) -> None:
    minor = ctypes.c_uint()
    major = getattr(GSS, name)(ctypes.byref(minor), *arguments)
    assert major in (0, 1), f"{name}: {major:#x}, {minor.value}"


class Connection:
    def __init__(self, port: int) -> None:
        self.stream = socket.create_connection(("127.0.0.1", port), 60).makefile("rwb")
        assert self.request(SASL_HANDSHAKE, 0, b"\0\6GSSAPI").startswith(b"\0\0")

    def send(self, frame: bytes) -> None:
        self.stream.write(struct.pack(">i", len(frame)) + frame)
        self.stream.flush()

    def exchange(self, frame: bytes) -> bytes:
        self.send(frame)
        return self.stream.read(int.from_bytes(self.stream.read(4), "big"))

    def request(self, key: int, version: int, body: bytes) -> bytes:
        response = self.exchange(struct.pack(">hhih", key, version, 7, -1) + body)
        assert response.startswith(b"\0\0\0\7"), response
        return response[4:]


def main(port: int) -> None:
    name = ctypes.c_void_p()
    context = ctypes.c_void_p()
    out = Buffer()
    service = b"kafka@localhost"
    call("gss_import_name", given(service), ctypes.c_void_p.in_dll(GSS, "GSS_C_NT_HOSTBASED_SERVICE"), ctypes.byref(name))

    def step(token: bytes) -> bytes:
        call("gss_init_sec_context", None, ctypes.byref(context), name, None, MUTUAL_AND_SEQUENCE, 0, None, given(token), None,
             ctypes.byref(out), None, None)
        return ctypes.string_at(out.value or 0, out.length)

    connection = Connection(port)
    first = step(b"")
    offer = connection.exchange(step(connection.exchange(first)))
    call("gss_unwrap", context, given(offer), ctypes.byref(out), None, None)
    choice = ctypes.string_at(out.value, out.length) + service
    call("gss_wrap", context, 0, 0, given(choice), None, ctypes.byref(out))
    connection.send(ctypes.string_at(out.value, out.length))
    assert b"localhost" in connection.request(METADATA, 1, b"\0\0\0\0")
    assert Connection(port).exchange(first) == b"", "the replay is accepted"


main(int(sys.argv[1]))
