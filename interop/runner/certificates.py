"""The lane `certificates`: OpenSSL shows unusual certificates to the brokers and to the clients of Apache Kafka and of Ottla."""
import argparse
import contextlib
import dataclasses
import pathlib
import socket
import ssl
import struct
from collections.abc import Callable, Iterator
from subprocess import DEVNULL, PIPE

from . import cache, processes
from .processes import Process
from .programs import REPOSITORY, ottla_binary
from .servers import Node, free_ports, write_properties
from .tally import Tally

EDGES = REPOSITORY / "crates/base/net/tests/data/edges"
TRUST = {"ssl.truststore.type": "PEM", "ssl.truststore.location": EDGES / "trusted.crt"}
RECORDED = EDGES / "kafka.txt"
HEADING = "# Apache Kafka on Java 25: edge | a client's verdict on such a server | a broker's principal for such a client\n"
REFUSED = "refused"
WITHIN_S = 120
# The response to CreateDelegationToken names the principal of the connection.
CREATE_TOKEN = struct.pack(">hhihiq", 38, 1, 1, -1, 0, -1)

# Has a client connect to an address.
Visit = Callable[[str], contextlib.AbstractContextManager[object]]


@dataclasses.dataclass(frozen=True)
class Verdict:
    as_server: str
    as_client: str


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Compares both with the recorded verdicts of Kafka; true when none differs. `--only` names one of the two."""
    for server in [options.only] if options.only else ["kafka", "ottla"]:
        found = _verdicts(server, folder / server)
        if options.renew and server == "kafka":
            RECORDED.write_text(HEADING + "".join(f"{edge} | {one.as_server} | {one.as_client}\n" for edge, one in found.items()))
        for edge, verdict in found.items():
            expected = _expected(server, edge)
            if verdict == expected:
                tally.ok(f"{server}: {edge}")
            else:
                tally.fail(f"{server}: {edge}", f"{verdict}, but expected {expected}")
    return not tally.failed


def _expected(server: str, edge: str) -> Verdict:
    if server == "ottla" and edge in _rows(EDGES / "stricter.txt"):
        return Verdict(REFUSED, REFUSED)
    return Verdict(*_rows(RECORDED)[edge])


def _rows(path: pathlib.Path) -> dict[str, list[str]]:
    rows = [line.split(" | ") for line in path.read_text().splitlines()[1:]]
    return {row[0]: row[1:] for row in rows}


@processes.scope()
def _verdicts(server: str, folder: pathlib.Path) -> dict[str, Verdict]:
    node = Node(folder)
    port = free_ports(1)[0]
    listeners = f"PLAINTEXT://{node.address},SSL://{node.host}:{port}"
    node.configure(TRUST | {
        "listeners": f"{listeners},CONTROLLER://{node.host}:{node.controller_port}",
        "advertised.listeners": listeners,
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": EDGES / "by-ca.pem",
        "ssl.client.auth": "required",
        "delegation.token.secret.key": "known to all nodes",
    })
    settings = folder / "client.properties"
    write_properties(settings, {"security.protocol": "SSL"} | TRUST)
    node.start_new(server)
    with _java_client(settings) if server == "kafka" else contextlib.nullcontext(_own_client(settings)) as visit:
        return {edge.stem: Verdict(_serve(edge, visit), _principal(edge, port)) for edge in sorted(EDGES.glob("*.pem"))}


@contextlib.contextmanager
def _java_client(settings: pathlib.Path) -> Iterator[Visit]:
    with Process([*cache.java_program(cache.INTEROP / "lanes/certificates", "Visitor"), settings], stdin=PIPE, stderr=DEVNULL) as java:
        @contextlib.contextmanager
        def visit(address: str) -> Iterator[None]:
            java.write(f"{address}\n")
            yield

        yield visit


def _own_client(settings: pathlib.Path) -> Visit:
    command = [ottla_binary(), "topics", "--list", "--command-config", str(settings), "--bootstrap-server"]
    return lambda address: Process([*command, address], stderr=DEVNULL)


def _showing(edge: pathlib.Path, context: ssl.SSLContext) -> ssl.SSLContext:
    # OpenSSL would refuse to load weak certificates.
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.load_cert_chain(edge)
    return context


def _serve(edge: pathlib.Path, visit: Visit) -> str:
    """Returns whether a client sends a request to a server that shows the edge."""
    context = _showing(edge, ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))
    host = "127.0.0.1" if edge.stem.startswith("address-") else "localhost"
    port = free_ports(1)[0]
    with socket.create_server(("127.0.0.1", port)) as listener, visit(f"{host}:{port}"):
        listener.settimeout(WITHIN_S)
        plain, _ = listener.accept()
        plain.settimeout(WITHIN_S)
        try:
            with context.wrap_socket(plain, server_side=True) as stream:
                return "trusted" if stream.recv(1) else REFUSED
        except (ssl.SSLError, ConnectionError):
            return REFUSED


def _principal(edge: pathlib.Path, port: int) -> str:
    """Returns who a client that shows the edge is to the broker."""
    context = _showing(edge, ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
    plain = socket.create_connection(("127.0.0.1", port), WITHIN_S)
    try:
        with context.wrap_socket(plain) as stream, stream.makefile("rb") as response:
            stream.sendall(struct.pack(">i", len(CREATE_TOKEN)) + CREATE_TOKEN)
            if not response.read(struct.calcsize(">iih")):
                return REFUSED
            return ":".join(response.read(int.from_bytes(response.read(2), "big")).decode() for _ in ("type", "name"))
    except (ssl.SSLError, ConnectionError):
        return REFUSED
