"""Logins, a server that is away, and a message that Kafka refuses."""
import json

from .. import processes
from ..servers import Node
from ..waiting import until
from .mosquitto import Mosquitto
from .source import SourceWorker

PASSWORD = "open-sesame"
WRONG_PASSWORD = "open-barley"
STORE_PASSWORD = "store-secret"


def encrypted(node: Node) -> None:
    """One certificate serves both ends."""
    key, certificate, store, users = (node.directory / name for name in ("mqtt.key", "mqtt.pem", "mqtt.p12", "users"))
    processes.output(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=mqtt", "-keyout", str(key), "-out", str(certificate),
                      "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE"])
    processes.output(["openssl", "pkcs12", "-export", "-inkey", str(key), "-in", str(certificate), "-out", str(store), "-passout", f"pass:{STORE_PASSWORD}"])
    server = Mosquitto(node.directory / "encrypted",
                       f"cafile {certificate}\ncertfile {certificate}\nkeyfile {key}\nrequire_certificate true\npassword_file {users}")
    server.add_user(users, "ann", PASSWORD)
    uri = f"ssl://127.0.0.1:{server.guarded_port}"
    login = {"mqtt.username": "ann", "mqtt.password": PASSWORD}
    stores = {"mqtt.ssl.trust.store.path": str(certificate), "mqtt.ssl.key.store.path": str(store), "mqtt.ssl.key.store.password": STORE_PASSWORD}
    with server, SourceWorker(node, "encrypted") as worker:
        wrong = worker.config(uri, login | stores | {"mqtt.password": WRONG_PASSWORD})
        response = worker.call("PUT", "/connectors/encrypted/config", json.dumps(wrong))
        assert response.status == 400 and "check mqtt.username and mqtt.password" in str(response.body), response
        worker.configure("encrypted", worker.config(uri, login))
        worker.wait_for_words("RUNNING", "mqtt.ssl.trust.store.path")
        worker.subscribe(uri, login | stores)
        server.publish("encrypted/a", [b"1"])
        worker.wait_for_values(["1"])
        shown = worker.log.read_text() + worker.task() + str(response.body)
    assert not any(secret in shown for secret in (PASSWORD, WRONG_PASSWORD, STORE_PASSWORD)), "a secret is shown"


def away(node: Node) -> None:
    with Mosquitto(node.directory / "away") as server, SourceWorker(node, "away") as worker:
        worker.subscribe(server.uri)
        server.stop()
        worker.wait_for_words("RUNNING", f"{server.uri} cannot be reached")
        server.start()
        server.publish("away/a", [b"1"])
        worker.wait_for_values(["1"])
        assert worker.task() == "RUNNING: ", worker.task()
        server.stop()
        (server.directory / "mosquitto.db").unlink()
        server.start()
        worker.wait_for_words("RUNNING", "has lost the session")
        until("the source has subscribed again", lambda: (offset := worker.offset())["lost_sessions"] == 1 and offset["has_session"])
        server.publish("away/a", [b"2"])
        worker.wait_for_values(["1", "2"])
        metrics = worker.call("GET", "/metrics").body
        assert 'mqtt_lost_sessions_total{connector="away",task="0"} 1\n' in metrics, metrics


def refused(node: Node) -> None:
    """The task fails at the message and finds it again. With tolerance, it is the only one of its kind that is missing."""
    large = "x" * 20_000
    small = {"producer.override.max.request.size": "10000"}
    with Mosquitto(node.directory / "refused") as server, SourceWorker(node, "refused") as worker:
        worker.subscribe(server.uri, small)
        server.publish("refused/a", [b"1", large.encode(), b"2"])
        worker.wait_for_words("FAILED", "max.request.size")
        worker.subscribe(server.uri)
        worker.wait_for_values(["1", large, "2"])
        connections = server.log.read_text().count(", c0")
        worker.subscribe(server.uri, small | {"errors.tolerance": "all"})
        until("the task has started again", lambda: server.log.read_text().count(", c0") > connections)
        server.publish("refused/a", [b"3", b"y" * 20_000, b"4"])
        worker.wait_for_values(["1", large, "2", "3", "4"])


def shares(node: Node) -> None:
    """A session is left by a reset of the offsets, by another client id, and by the deletion of its connector."""
    shared = {"mqtt.topics": "$share/ottla/shares/#"}
    with Mosquitto(node.directory / "shares") as server, SourceWorker(node, "shares") as worker:
        worker.subscribe(server.uri, shared)
        worker.call("PUT", "/connectors/shares/stop")
        worker.wait_for("shares", "STOPPED")
        assert worker.call("DELETE", "/connectors/shares/offsets").status == 200
        worker.call("PUT", "/connectors/shares/resume")
        until("the source has subscribed again", lambda: worker.offset().get("has_session"))
        worker.configure("shares", worker.config(server.uri, shared | {"mqtt.client.id": "fixed"}))
        until("the new id has subscribed", lambda: (offset := worker.offset())["client_id"] == "fixed" and offset["has_session"])
        assert worker.call("DELETE", "/connectors/shares").status == 204
        worker.name = "heir"
        worker.subscribe(server.uri, shared)
        server.publish("shares/a", [b"%d" % number for number in range(20)])
        worker.wait_for_values([str(number) for number in range(20)])
