"""Connectors of other projects, from an ordinary `plugin.path`."""
import json
import pathlib
import shutil

from ..databases.postgres import configs
from ..databases.servers import Postgres
from ..mongodb.mongod import Mongod, original_plugin
from ..servers import Node
from ..waiting import until
from .site import IN_JAVA, JSON, JavaWorker, plugin, records, wait_for_values

KAFKAS_DEFAULT = {"plugin.discovery": "hybrid_warn"}
PLAIN_JSON = {"value.converter": JSON, "value.converter.schemas.enable": "false"}


def mongodb(node: Node) -> None:
    with Mongod(node.directory) as server, JavaWorker(node, "mongodb", KAFKAS_DEFAULT, original_plugin()) as worker:
        server.client.shop.orders.insert_many([{"_id": number} for number in range(500)])
        worker.start()
        common = IN_JAVA | {"connection.uri": server.uri, "database": "shop"}
        worker.configure("from-mongo", common | {"connector.class": "com.mongodb.kafka.connect.MongoSourceConnector", "collection": "orders",
                                                 "startup.mode": "copy_existing", "publish.full.document.only": "true"})
        worker.configure("to-mongo", common | {"connector.class": "com.mongodb.kafka.connect.MongoSinkConnector", "collection": "copies",
                                               "topics": "shop.orders"})
        wait_for_values(node, "shop.orders", 500)
        server.client.shop.orders.insert_many([{"_id": number} for number in range(500, 1000)])
        until("all are copied", lambda: server.client.shop.copies.count_documents({}) == 1000, lambda: worker.trace("to-mongo"), pause_s=0.5)
        worker.stop()
        assert "not stopped in time" not in worker.log.read_text()


def debezium(node: Node) -> None:
    """The connector goes from Java to the built-in one and back. In the middle, its router is a Java step."""
    router = {"transforms": "r", "transforms.r.type": "io.debezium.transforms.ByLogicalTableRouter",
              "transforms.r.topic.regex": r"dbz\.public\.part\d", "transforms.r.topic.replacement": "dbz.all"}
    with Postgres(node.directory) as database, JavaWorker(node, "debezium", None, _debezium_for_postgres()) as worker:
        database.sql("create table part1 (id int primary key, price numeric(6, 2) default 1.5, day date default '2026-01-02');"
                     "create table part2 (like part1 including all); insert into part1 values (0)")
        worker.start()
        base = configs.config(database, "dbz", router | {"key.converter": JSON, "value.converter": JSON})
        for turn, side in enumerate([IN_JAVA, {"transforms.r.runtime": "java"}, IN_JAVA]):
            worker.configure("dbz", base | side)
            worker.call("PUT", "/connectors/dbz/resume")
            wait_for_values(node, "dbz.all", 2 * turn + 1)
            database.sql(f"insert into part1 values ({2 * turn + 1}); insert into part2 values ({2 * turn + 2})")
            wait_for_values(node, "dbz.all", 2 * turn + 3)
            worker.call("PUT", "/connectors/dbz/stop")
            worker.wait_for("dbz", "STOPPED")
        changes = records(node, "dbz.all")
        keys = [json.loads(change.key or "") for change in changes]
        assert [key["payload"]["id"] for key in keys] == list(range(7)), keys
        assert keys[4]["payload"]["__dbz__physicalTableIdentifier"] == "dbz.public.part2"
        values = [json.loads(change.value or "") for change in changes]
        assert keys[2]["schema"] == keys[4]["schema"] and values[2]["schema"] == values[4]["schema"], "the sides write other schemas"


def step_folder(node: Node) -> None:
    """Each folder has the converter, but it knows PostgreSQL only beside that connector."""
    folders = node.directory / "step-folders"
    for name, left_out in (("a", "*postgres*"), ("m", "none"), ("z", "*postgres*")):
        shutil.copytree(_debezium_for_postgres() / "debezium", folders / name, ignore=shutil.ignore_patterns(left_out))
    with Postgres(node.directory) as database, JavaWorker(node, "folders", None, folders) as worker:
        database.sql("create table items (id int primary key); insert into items values (0)")
        worker.start()
        worker.configure("cloud", configs.config(database, "cloud", {"value.converter": "io.debezium.converters.CloudEventsConverter"}))
        assert "specversion" in str(wait_for_values(node, "cloud.public.items", 1))
        assert worker.call("GET", "/connectors/cloud/status").body["runtime"] == "mixed"


def iceberg(node: Node) -> None:
    with JavaWorker(node, "iceberg", None, plugin("iceberg", "*.jar")) as worker:
        warehouse = worker.folder / "warehouse"
        _produce(node, "to-lake", [json.dumps({"id": number}) for number in range(100)])
        node.tool("topics", "--create", "--topic", "control-iceberg")
        worker.start()
        worker.configure("lake", PLAIN_JSON | {
            "connector.class": "org.apache.iceberg.connect.IcebergSinkConnector", "topics": "to-lake", "iceberg.tables": "shop.orders",
            "iceberg.tables.auto-create-enabled": "true", "iceberg.catalog.type": "hadoop", "iceberg.catalog.warehouse": warehouse.as_uri(),
            "iceberg.control.commit.interval-ms": "3000"})
        until("the table has all rows", lambda: _rows(warehouse) == 100, lambda: worker.trace("lake"), pause_s=0.5)


def mirror(node: Node) -> None:
    """The connector is among Kafka's own jars."""
    with JavaWorker(node, "mirror") as worker:
        _produce(node, "original", ["a", "b", "c"])
        worker.start()
        worker.configure("mirror", {
            "connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector", "topics": "original",
            "source.cluster.alias": "west", "source.cluster.bootstrap.servers": node.address, "target.cluster.bootstrap.servers": node.address,
            "replication.factor": "1", "offset-syncs.topic.replication.factor": "1", "sync.topic.acls.enabled": "false",
            "key.converter": "ByteArrayConverter", "value.converter": "ByteArrayConverter"})
        assert wait_for_values(node, "west.original", 3) == ["a", "b", "c"]


def _debezium_for_postgres() -> pathlib.Path:
    return plugin("debezium", "debezium-[aosuk]*", "debezium-config-*", "debezium-connect-*", "debezium-connector-[cp]*", "postgresql-*",
                  "protobuf-*", "sketches-*", "jackson-*")


def _produce(node: Node, topic: str, values: list[str]) -> None:
    node.tool("console-producer", "--topic", topic, input_text="\n".join(values) + "\n")


def _rows(warehouse: pathlib.Path) -> int:
    tables = [json.loads(file.read_text()) for file in warehouse.glob("shop/orders/metadata/v*.metadata.json")]
    return max((int(snapshot["summary"]["total-records"]) for table in tables for snapshot in table["snapshots"]), default=0)
