"""A config that was written for Debezium 1 and Kafka 3."""
from ...servers import Node
from ..debezium import JSON, ChangesWorker, final_topics
from ..servers import Postgres
from .configs import config

TABLES = """
    create table accounts (id int primary key); insert into accounts values (1);
    create table people (id int primary key, name text, card text, note text, seen timestamptz);
    insert into people values (1, 'Ann', 'hidden', 'hidden', '2024-07-01 12:00Z')"""
OLD = {
    "database.server.name": "old-db",
    "database.history.kafka.topic": "history",
    "table.whitelist": "public.people",
    "column.blacklist": "public.people.card",
    "key.converter": JSON,
    "key.converter.schemas.enable": "true",
    "value.converter": JSON,
    "value.converter.schemas.enable": "true",
    "transforms": "zone,route,unwrap,drop",
    "transforms.zone.type": "io.debezium.transforms.TimezoneConverter",
    "transforms.zone.converted.timezone": "+02:00",
    "transforms.route.type": "io.debezium.transforms.ByLogicalTableRouter",
    "transforms.route.topic.regex": r"\Qold-db.public.\E(.*)",
    "transforms.route.topic.replacement": "old-db.$1",
    "transforms.unwrap.type": "io.debezium.transforms.UnwrapFromEnvelope",
    "transforms.drop.type": "org.apache.kafka.connect.transforms.ReplaceField$Value",
    "transforms.drop.blacklist": "note",
}


def hide(node: Node) -> None:
    with Postgres(node.directory) as database, ChangesWorker(node, "pg-old") as worker:
        database.sql(TABLES)
        worker.start()
        settings = config(database, "old", OLD)
        del settings["topic.prefix"]
        worker.configure("old", settings)
        topics = final_topics(node, "old-db", lambda topics: "old-db.people" in topics, lambda: worker.trace("old"))
        assert list(topics) == ["old-db.people"], f"the topics are {list(topics)}"
        [record] = topics["old-db.people"]
        assert record.key["payload"] == {"id": 1, "__dbz__physicalTableIdentifier": "old-db.public.people"}, record.key
        assert record.value["payload"] == {"id": 1, "name": "Ann", "seen": "2024-07-01T14:00:00+02:00"}, record.value
