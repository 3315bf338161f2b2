"""Sources that differ from a plain cluster: an IAM login, other registries, hidden parts, and a log with an empty tail."""
import base64
import contextlib
import functools
import http.server
import json
import os
import pathlib
import socket
import socketserver
import struct
import threading
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

from ..servers import free_ports
from ..waiting import until
from . import records, sites
from .belongings import call
from .sites import AUTHORIZER, MirrorSite

AMAZON = "software.amazon.msk.auth.iam"
IAM_FILES = [(f"sasl.mechanism=AWS_MSK_IAM\nsasl.jaas.config={AMAZON}.IAMLoginModule required;\n"
             f"sasl.client.callback.handler.class={AMAZON}.IAMClientCallbackHandler"),
             ("sasl.mechanism=OAUTHBEARER\nsasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;\n"
             f"sasl.login.callback.handler.class={AMAZON}.IAMOAuthBearerLoginCallbackHandler\n"
             f"sasl.client.callback.handler.class={AMAZON}.IAMOAuthBearerLoginCallbackHandler")]
KEYS = {"AWS_ACCESS_KEY_ID": "EXAMPLEID", "AWS_SECRET_ACCESS_KEY": "example", "AWS_REGION": "eu-west-1", "AWS_EC2_METADATA_DISABLED": "true"}
SASL_HANDSHAKE, API_VERSIONS, SASL_AUTHENTICATE = 17, 18, 36


def story(folder: pathlib.Path, _rounds: int) -> dict[str, Callable[[], None]]:
    """The part `sources`."""
    checks = {"both forms of MSK's IAM login reach a source": iam,
              "registries without pages, contexts or GET /schemas are copied, and their levels follow": registries,
              "hidden topics, hidden groups and a source that is open by default are obstacles": hidden,
              "only the file's topics are switched, also with an empty tail, and a comparison names the others": empty_tail}
    return {name: functools.partial(check, folder / check.__name__) for name, check in checks.items()}


def short_story(folder: pathlib.Path, _rounds: int) -> dict[str, Callable[[], None]]:
    """The part of the gate."""
    return {"a new schema is copied without a round": functools.partial(new_schema, folder)}


def _migrate(target: MirrorSite, address: str, settings: str, *words: str, code: int = 0) -> str:
    file = target.folder / "from.properties"
    file.write_text(settings)
    return target.tool("migrate", "--from", address, "--from-config", str(file), *words, code=code)


@contextlib.contextmanager
def _serving(port: int, handler: Any) -> Iterator[None]:
    with http.server.ThreadingHTTPServer(("127.0.0.1", port), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield
        server.shutdown()


def _with_listener(folder: pathlib.Path, protocol: str, port: int, advertised: int, settings: dict[str, str]) -> MirrorSite:
    site = MirrorSite(folder, ["ottla"], settings | {"listener.security.protocol.map": f"CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OUTER:{protocol}"})
    [node] = site.nodes
    node.add_settings({"listeners": f"PLAINTEXT://{node.address},OUTER://127.0.0.1:{port},CONTROLLER://{node.controller_address}",
                       "advertised.listeners": f"PLAINTEXT://{node.address},OUTER://127.0.0.1:{advertised}"})
    return site.start()


def _frame(stream: Any) -> bytes:
    return bytes(stream.read(int.from_bytes(stream.read(4))))


def _consent(request: bytes) -> bytes:
    """Returns the body of SaslAuthenticate 2 for a login with the lane's keys. The tests of `ottla-auth` check signatures."""
    if b"auth=Bearer " in request:
        url = base64.urlsafe_b64decode(request.partition(b"auth=Bearer ")[2].partition(b"\x01")[0] + b"==").decode()
        assert url.startswith("https://kafka.eu-west-1.amazonaws.com?") and "Credential=EXAMPLEID" in url, url
        answer = b""
    else:
        payload = json.loads(request[request.index(b'{"'):-1])
        assert payload["host"] == "127.0.0.1" and payload["x-amz-credential"].startswith("EXAMPLEID/"), payload
        answer = b'{"version":"2020_10_22","request-id":"1"}'
    return bytes(4) + bytes([len(answer) + 1]) + answer + bytes(9)


@mock.patch.dict(os.environ, KEYS)
def iam(folder: pathlib.Path) -> None:
    """A proxy in front of the source takes the login, and passes nothing else on before it."""
    inner, outer = free_ports(2)

    class Proxy(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            is_logged_in = False
            with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", inner)) as broker, broker.makefile("rb") as responses:
                while request := _frame(self.rfile):
                    api = int.from_bytes(request[:2])
                    if api in (SASL_HANDSHAKE, SASL_AUTHENTICATE):
                        is_logged_in = api == SASL_AUTHENTICATE
                        response = request[4:8] + (_consent(request) if is_logged_in else bytes(6))
                    else:
                        assert is_logged_in or api == API_VERSIONS
                        broker.sendall(struct.pack(">i", len(request)) + request)
                        response = _frame(responses)
                    self.wfile.write(struct.pack(">i", len(response)) + response)

    source = _with_listener(folder / "source", "PLAINTEXT", inner, outer, {})
    target = sites.ottla(folder / "target")
    source.create("orders", 1)
    with _serving(outer, Proxy):
        for file in IAM_FILES:
            assert "Safe to switch." in _migrate(target, f"127.0.0.1:{outer}", f"security.protocol=SASL_PLAINTEXT\n{file}")
            records.write(source, "orders", ["an order"], 1)
            records.check_bytes(source, target, "orders")


def _registry(version: dict[str, Any], paths: dict[str, object]) -> Any:
    """Returns the handler of a registry whose subject says how it serves `GET /schemas`. That list lacks the deleted version 2."""
    class Registry(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_: Any) -> None:
            pass

        def do_GET(self) -> None:
            url = urllib.parse.urlparse(self.path)
            query = dict(urllib.parse.parse_qsl(url.query))
            subject = version["subject"]
            found = [version] if subject == "unpaged" or not ("subjectPrefix" in query or int(query.get("offset", 0))) else []
            served = paths | {"/subjects": [subject for _ in found], f"/subjects/{subject}/versions": [1, 2] if "deleted" in query else [1],
                              f"/subjects/{subject}/versions/1": version,
                              f"/subjects/{subject}/versions/2": version | {"version": 2, "id": 1, "schema": '"long"'}}
            served |= {} if subject == "absent" else {"/schemas": found}
            body = json.dumps(served.get(url.path, {})).encode()
            self.send_response(200 if url.path in served else 404)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    return Registry


def registries(folder: pathlib.Path) -> None:
    """The three stand for Karapace, Confluent's 6.0, and Redpanda."""
    own = f"http://127.0.0.1:{free_ports(1)[0]}"
    source = sites.ottla(folder / "source")
    target = sites.ottla(folder / "target", 1, {"schema.registry.listeners": own})
    source.create("orders", 1)
    for number, subject in enumerate(("unpaged", "plain", "absent"), 7):
        [port] = free_ports(1)
        version = {"subject": subject, "version": 1, "id": number, "schema": f'{{"type":"fixed","name":"{subject}","size":1}}'}
        for level in ("FULL", "NONE", None):
            with _serving(port, _registry(version, {f"/config/{subject}": {"compatibilityLevel": level}} if level else {})):
                _migrate(target, source.address, f"schema.registry.url=http://127.0.0.1:{port}\ntarget.schema.registry.url={own}")
            assert call(own, f"/config/{subject}").get("compatibilityLevel") == level
        assert subject in call(own, f"/schemas/ids/{number}")["schema"]
        assert [call(own, f"/subjects/{subject}/versions{query}") for query in ("", "?deleted=true")] == [[1], [1, 2]]


def new_schema(folder: pathlib.Path) -> None:
    """The registry never lists the new subject, so only its record can lead to the copy."""
    own, other = free_ports(2)
    url = f"http://127.0.0.1:{own}"
    source = sites.ottla(folder / "source")
    target = sites.ottla(folder / "target", 1, {"schema.registry.listeners": url})
    for topic in ("orders", "_schemas"):
        source.create(topic, 1)
    old = {"subject": "plain", "version": 1, "id": 7, "schema": '"int"'}
    new = {"subject": "late", "version": 1, "id": 9, "schema": '"bytes"'}
    discarded = new | {"subject": "discarded", "id": 8}
    with _serving(other, _registry(old, {"/subjects/late/versions/1": new})):
        _migrate(target, source.address, f"schema.registry.url=http://127.0.0.1:{other}\ntarget.schema.registry.url={url}")
        records.write(source, "_schemas", ["no JSON", json.dumps(discarded), json.dumps(new)], 1)
        until("the schema is copied", lambda: call(url, "/schemas/ids/9").get("schema") == new["schema"])
    assert sorted(call(url, "/subjects")) == ["late", "plain"]


def hidden(folder: pathlib.Path) -> None:
    """Everything on the source is open to the login, apart from what has an ACL."""
    [port] = free_ports(1)
    module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    source = _with_listener(folder / "source", "SASL_PLAINTEXT", port, port, AUTHORIZER | {
        "allow.everyone.if.no.acl.found": "true", "listener.name.outer.sasl.enabled.mechanisms": "PLAIN",
        "listener.name.outer.plain.sasl.jaas.config": f'{module} user_mover="secret";'})
    target = sites.ottla(folder / "target", 1, AUTHORIZER)
    login = f'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={module} username="mover" password="secret";\n'
    for topic in ("orders", "pay"):
        source.create(topic, 1)
    source.tool("acls", "--add", "--allow-principal", "User:bank", "--topic", "pay")
    said = _migrate(target, f"127.0.0.1:{port}", login, code=1)
    assert "may not describe pay" in said and "has allow.everyone.if.no.acl.found=true" in said, said
    login += "topics.exclude=pay\ndifferences.accept=locked-out\n"
    assert "Note: Applications without ACLs" in _migrate(target, f"127.0.0.1:{port}", login)
    source.tool("acls", "--add", "--allow-principal", "User:bank", "--cluster", "--group", "*")
    said = _migrate(target, f"127.0.0.1:{port}", login, code=1)
    assert "Groups may lose their offsets" in said and "the source's ACLs" in said, said
    assert "User:bank" in target.tool("acls", "--list"), "ACLs that cannot be read count as removed"


def empty_tail(folder: pathlib.Path) -> None:
    """An empty segment at offset 12 is what compaction leaves if it removes the last two batches."""
    source = sites.ottla(folder / "source")
    target = sites.ottla(folder / "target", 3)
    source.create("table", 1, "cleanup.policy=compact")
    source.create("salaries", 1)
    records.write(source, "table", records.numbered("old", 10), 1)
    [node] = source.nodes
    node.stop()
    (node.data / "table-0" / f"{12:020}.log").touch()
    source.cluster.start_again([node])
    assert "left out: salaries." in _migrate(target, source.address, "topics.include=table\nreplication.factor=3")
    assert "Copied 1 topic" in target.tool("migrate", *source.origin)
    assert "Switched 1 topic" in target.tool("migrate", *source.origin, "--switch")
    assert not source.overrides("salaries")
    assert "No difference beside these notes." in target.tool("migrate", *source.origin, "--compare")
    records.write(target, "table", ["new"], 1)
    assert [message.offset() for message in records.read(target, "table", 1)[0]][-2:] == [9, 12]
    said = target.tool("migrate", *source.origin, "--compare", "--topics", ".*", code=1)
    assert "Obstacle missing-topic" in said and "- partition 0 (12 there, 13 here) in topic table" in said, said
    source.mirror("back", target)
    source.mirrors("back", "--start", "--topics", "table")
    source.until_copied(target, "table")
