"""What a user outside of the containers has: librdkafka as a client, and certificates."""
import pathlib
from typing import Any

from .. import processes
from ..site import kafka
from ..waiting import until
from .engine import WITHIN_S

STORE_PASSWORD = "store-secret"
Settings = dict[str, str]


def _config(port: int, settings: Settings | None) -> dict[str, Any]:
    fixed = {"bootstrap.servers": f"localhost:{port}", "broker.address.family": "v4", "log_level": 0}
    return fixed | {"error_cb": lambda _error: None} | (settings or {})


def send(port: int, value: str, settings: Settings | None = None, topic: str = "greetings") -> None:
    """Sends a record, and waits for its acknowledgement."""
    outcomes: list[object] = []
    producer = kafka().Producer(_config(port, settings) | {"enable.idempotence": True})
    producer.produce(topic, value.encode(), partition=0, on_delivery=lambda error, _record: outcomes.append(error))
    producer.flush(WITHIN_S)
    assert outcomes == [None], outcomes


def read(port: int, count: int, settings: Settings | None = None, topic: str = "greetings") -> list[str]:
    """Returns the first records of a topic. Its offsets are committed, so the group coordinator has to work too."""
    values = list[str]()
    consumer = kafka().Consumer(_config(port, settings) | {"group.id": "readers", "enable.auto.commit": False, "fetch.wait.max.ms": 50})

    def has_all() -> bool:
        record = consumer.poll(1)
        values.extend([record.value().decode()] if record is not None and not record.error() else [])
        return len(values) == count

    try:
        consumer.assign([kafka().TopicPartition(topic, 0, 0)])
        until(f"{count} records", has_all)
        until("a commit", lambda: _commits(consumer))
    finally:
        consumer.close()
    return values


def _commits(consumer: Any) -> bool:
    try:
        return all(partition.error is None for partition in consumer.commit(asynchronous=False))
    except kafka().KafkaException as failure:
        # The coordinator begins to work after the first request for it.
        if "COORD" in failure.args[0].name():
            return False
        raise


def round_trip(port: int, settings: Settings | None = None) -> None:
    send(port, "hello", settings)
    assert read(port, 1, settings) == ["hello"]


def metadata(port: int, settings: Settings | None = None) -> Any:
    return kafka().Producer(_config(port, settings)).list_topics(timeout=WITHIN_S)


def is_refused(port: int, settings: Settings) -> bool:
    """Returns whether the broker turns a client away before it has sent it any metadata."""
    errors = list[Any]()
    producer = kafka().Producer(_config(port, settings) | {"error_cb": errors.append})

    def is_served() -> bool:
        try:
            return bool(producer.list_topics(timeout=0.3))
        except kafka().KafkaException:
            producer.poll(0)
            return False

    until("a response or an error", lambda: is_served() or errors)
    return not is_served()


def certificates(folder: pathlib.Path, hosts: list[str]) -> None:
    """Writes an authority and a certificate for these hosts: ca.pem, node.pem, node.key, keystore.p12 and password."""
    def run(line: str) -> None:
        processes.output(["openssl", *line.split()], cwd=folder)

    folder.mkdir(exist_ok=True)
    new = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
    names = ",".join(f"DNS:{host}" for host in ["localhost", *hosts])
    # Python's default TLS context refuses an authority without a key usage.
    run(f"{new} -subj /CN=authority -keyout ca.key -out ca.pem -addext keyUsage=critical,keyCertSign")
    run(f"{new} -subj /CN=node -keyout node.key -out node.pem -CA ca.pem -CAkey ca.key "
        f"-addext basicConstraints=CA:FALSE -addext subjectAltName={names}")
    run(f"pkcs12 -export -in node.pem -inkey node.key -out keystore.p12 -passout pass:{STORE_PASSWORD}")
    (folder / "password").write_text(f"{STORE_PASSWORD}\n")
