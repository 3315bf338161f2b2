"""One workload over all column types gives the same topics with Debezium and with Ottla, in each group of modes."""
from ...connect.worker import Settings
from ...servers import Node
from .. import debezium
from ..debezium import ChangesWorker, Topics, payload
from ..servers import Postgres
from .configs import config, wait_for_reader

WORKLOAD = debezium.RECORDINGS / "postgres"
TYPES = "public.(numbers|texts|times|ranges|arrays|defaults|required|large|words)"

MODES: dict[str, Settings] = {
    "pg_default": {},
    "pg_text": {
        "table.include.list": TYPES, "decimal.handling.mode": "string", "time.precision.mode": "isostring",
        "interval.handling.mode": "string", "binary.handling.mode": "hex", "hstore.handling.mode": "map",
        "include.unknown.datatypes": "true", "unavailable.value.placeholder": "unchanged", "message.prefix.include.list": "aud.*",
    },
    "pg_connect": {
        "table.include.list": TYPES, "decimal.handling.mode": "double", "time.precision.mode": "connect",
        "binary.handling.mode": "base64", "column.propagate.source.type": "public.(numbers|texts|times|arrays)..*",
        "message.prefix.exclude.list": ".*", "snapshot.mode": "no_data",
    },
    "pg_transactions": {
        "table.include.list": "public.(numbers|no_key|by_index|two_keys|parts|words|Odd.*)", "provide.transaction.metadata": "true",
        "skipped.operations": "none", "publication.name": "chosen", "publication.autocreate.mode": "filtered",
        "publish.via.partition.root": "true", "replica.identity.autoset.values": "public.words:FULL", "money.fraction.digits": "1",
        "schema.name.adjustment.mode": "avro", "field.name.adjustment.mode": "avro", "tombstones.on.delete": "false",
        "column.exclude.list": "public.numbers.(one|three|ten|varying)", "message.key.columns": "public.no_key:a",
        "column.mask.with.3.chars": "public.two_keys.note", "message.prefix.exclude.list": "audit.bytes",
    },
}


def record(node: Node) -> None:
    debezium.record("postgres/topics", _run(node, "debezium"))


def compare(node: Node) -> None:
    debezium.compare(debezium.recorded("postgres/topics"), _run(node, "ottla"))


def _run(node: Node, kind: str) -> Topics:
    with Postgres(node.directory) as database, ChangesWorker(node, f"equal-{kind}") as worker:
        database.sql((WORKLOAD / "tables.sql").read_text())
        worker.start(kind)
        # Each connector waits for its slot, because two that create one publication at once would collide.
        for name, modes in MODES.items():
            worker.configure(name, config(database, name, modes))
            wait_for_reader(database, worker, name)
        copying = [name for name in MODES if "snapshot.mode" not in MODES[name]]
        debezium.wait_for_topics(node, "pg_", lambda topics: all(_has_word(topics, name, 0) for name in copying))
        for statements in (WORKLOAD / "changes.sql").read_text().split("\n\n"):
            database.sql(statements)
            if statements.endswith("(-1);"):
                debezium.wait_for_topics(node, "pg_", lambda topics: all(_has_word(topics, name, -1) for name in MODES))
        topics = debezium.final_topics(node, "pg_", _is_complete, lambda: [worker.trace(name) for name in MODES])
    _name_messages(topics)
    return debezium.masked(topics)


def _name_messages(topics: Topics) -> None:
    """Debezium counts a logical message under the address of a Java object, which also decides its place in the list."""
    for mark in topics["pg_transactions.transaction"]:
        counts = payload(mark.value)["data_collections"] or []
        for count in counts:
            if "LogicalDecodingMessageId" in count["data_collection"]:
                count["data_collection"] = "LOGICAL_DECODING_MESSAGE"
        counts.sort(key=lambda count: count["data_collection"] == "LOGICAL_DECODING_MESSAGE")


def _has_word(topics: Topics, name: str, word: int) -> bool:
    """The table `words` is the last that is copied, and the last that is changed."""
    return any(payload(record.key) == {"id": word} for record in topics.get(f"{name}.public.words", []))


def _is_complete(topics: Topics) -> bool:
    marks = [payload(record.value) for record in topics.get("pg_transactions.transaction", [])]
    last_word = [payload(record.value)["source"]["txId"] for record in topics.get("pg_transactions.public.words", [])][-1:]
    has_ended = any(mark["status"] == "END" and [int(mark["id"].split(":")[0])] == last_word for mark in marks)
    return has_ended and all(_has_word(topics, name, -2) for name in MODES)
