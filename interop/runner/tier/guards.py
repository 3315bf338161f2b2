"""What a broker does and logs when its disk, its mount, its certificates, its ACLs or its settings are wrong."""
import functools
import pathlib
import re
from collections.abc import Callable
from typing import Any

from .. import processes
from ..nodes import Cluster
from ..servers import Node
from ..site import kafka
from ..tally import Tally
from ..waiting import until
from . import raw, stores
from .broker import SETTINGS, Broker, Topic

METADATA = "__remote_log_metadata"
SMALL_SEGMENTS = "--config=segment.bytes=1048576"
# The words before a command that move its formatted directory to a disk of 24 MB.
SMALL_DISK = ("unshare", "--map-root-user", "--mount", "sh", "-c",
              'cp -a data formatted && mount -t tmpfs -o size=24m data data && cp -a formatted/. data && exec "$@"', "sh")
# Other failures of the metadata topic are logged after 30 s.
AT_ONCE_S = 20


def run(folder: pathlib.Path, tally: Tally) -> bool:
    """Runs each check on nodes of its own; false at the first that fails."""
    checks = {
        "the store is away and the disk fills: producers get an error, lose nothing, and go on afterwards": _full_disk,
        "a deletion waits while the directory is not mounted": _unmounted,
        "a retention of the metadata topic that would lose segments gives a warning": _short_retention,
        "HTTPS: an unknown authority gives one line with the remedy, and a trusted one works": _https,
        "a missing ACL gives one warning at once, and a broker without the switch warns of a tiered topic": _cluster,
    }

    def play(check: Callable[[pathlib.Path], None]) -> None:
        place = folder / check.__name__.strip("_")
        (place / "store").mkdir(parents=True)
        with processes.scope():
            check(place)

    return all(tally.check(f"guards: {name}", functools.partial(play, check)) for name, check in checks.items())


def _logged(node: Node, words: str) -> list[str]:
    return [line for line in node.log.read_text().splitlines() if re.search(r"\b(WARN|ERROR)\b", line) and words in line]


def _until_logged_once(node: Node, words: str, within_s: int = 60) -> str:
    until(f"the log says: {words}", lambda: _logged(node, words), node.log_tail, within_s=within_s)
    [line] = _logged(node, words)
    return line


def _tiered(broker: Broker) -> Topic:
    topic = Topic(broker.address, "orders", SMALL_SEGMENTS)
    topic.tier(1)
    topic.write(1.5)
    topic.until_remote(0)
    return topic


def _full_disk(folder: pathlib.Path) -> None:
    broker = Broker(folder / "node", {"rsm.config.storage.root": str(folder / "store")}, prefix=SMALL_DISK)
    topic = _tiered(broker)
    Topic(broker.address, "other")
    (folder / "store").rename(folder / "away")
    topic.write(15)
    report = topic.tool("tier", "--seconds", "0.1")
    assert re.search(r"Copies lag in orders-0: at least 1\d\.\d MB wait.*\n.* \d\.\d MB free", report), report
    error = _fill(topic)
    assert error.code() == kafka().KafkaError.KAFKA_STORAGE_ERROR, error
    assert "create or mount it" in _until_logged_once(broker, "cannot use its store")
    assert _logged(broker, "disk is nearly full") or _logged(broker, "disk full, append refused"), broker.log_tail()
    _use_up(broker)
    assert "Copies lag in orders-0" in topic.tool("tier", "--seconds", "0.1")
    assert topic.mark(raw.EARLIEST_LOCAL) < 1500, "segments that are not copied stay on the disk"
    (folder / "away").rename(folder / "store")
    topic.until_remote(topic.count - 1500)
    topic.write(1)
    topic.read()


def _use_up(broker: Broker) -> None:
    """Takes the last blocks, and those that are left in the last page of the metadata topic."""
    client = broker.producer({"retries": 0, "enable.idempotence": False})
    for topic, value in (("other", bytes(4000)), (METADATA, None)):
        errors: list[Any] = []
        while not any(errors):
            client.produce(topic, value, on_delivery=lambda error, _, errors=errors: errors.append(error))
            client.flush()


def _fill(topic: Topic) -> Any:
    """Writes until a record is refused, and returns the error."""
    client = topic.producer({"retries": 0, "enable.idempotence": False})
    errors: list[Any] = []
    while True:
        topic.send(client, topic.count, errors)
        client.flush()
        if errors:
            return errors[0]
        topic.count += 1


def _unmounted(folder: pathlib.Path) -> None:
    store, away = folder / "store", folder / "away"
    broker = Broker(folder / "node", {"rsm.config.storage.root": str(store), "ottla.tier.leftover.delay.ms": "1000"})
    topic = _tiered(broker)
    store.rename(away)
    store.mkdir()
    topic.tool("topics", "--delete", "--topic", "orders")
    assert "mount the directory" in _until_logged_once(broker, "deletions of remote segments wait")
    assert list(away.glob("orders-*/0/*"))
    store.rename(folder / "mount-point")
    away.rename(store)
    until("the objects are gone", lambda: not list(store.glob("orders-*/0/*")))


def _short_retention(folder: pathlib.Path) -> None:
    broker = Broker(folder / "node", {"rsm.config.storage.root": str(folder / "store")})
    topic = _tiered(broker)
    assert not broker.problems(), broker.problems()
    topic.tool("configs", "--alter", "--topic", METADATA, "--add-config", "retention.ms=604800000")
    assert "topic orders" in _until_logged_once(broker, "set retention.ms=-1")


def _https(folder: pathlib.Path) -> None:
    store = stores.SecureMinio(folder / "minio")
    broker = Broker(folder / "node", stores.settings(store.port, "") | {"rsm.config.storage.s3.endpoint.url": f"https://127.0.0.1:{store.port}"})
    assert "SSL_CERT_FILE" in _until_logged_once(broker, "is not trusted")
    broker.prefix = ("env", f"SSL_CERT_FILE={store.authority}")
    broker.restart()
    topic = Topic(broker.address, "orders", "--config=segment.bytes=10485760")
    topic.write(11)
    topic.tier(1)
    topic.until_remote(0)
    topic.read()
    assert len(broker.problems()) == 1, broker.problems()


def _cluster(folder: pathlib.Path) -> None:
    """Broker 1 leads the metadata topic, broker 2 reads it from there, and broker 3 has no tiered storage."""
    settings = SETTINGS | {"rsm.config.storage.root": str(folder / "store"), "ottla.http.listener": "", "allow.everyone.if.no.acl.found": "true",
                           "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    cluster = Cluster(folder, ["ottla", "ottla:broker", "ottla:broker"], settings)
    first, denied, plain = cluster.nodes
    plain.add_settings({"remote.log.storage.system.enable": "false"})
    cluster.start()
    Topic(first.address, METADATA, "--replica-assignment=1")
    topic = Topic(first.address, "orders", "--replica-assignment=2:3", "--config=remote.storage.enable=true")
    assert "topic orders is tiered" in _until_logged_once(plain, "set remote.log.storage.system.enable=true")
    topic.tool("acls", "--add", "--allow-principal", "User:another", "--operation", "Read", "--topic", METADATA)
    assert "super.users" in _until_logged_once(denied, "TOPIC_AUTHORIZATION_FAILED", AT_ONCE_S)
