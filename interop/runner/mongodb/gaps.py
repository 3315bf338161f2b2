"""What could leave a collection or a topic incomplete while its task runs."""
import json

from ..sinks.topics import SinkWorker
from ..waiting import until
from .faults import DOCUMENTS, numbered, numbers, stopped_offsets
from .rig import Rig, wait_for_token
from .sink_cases import DELETES, ids, texts

COPY = DOCUMENTS | {"startup.mode": "copy_existing"}
ONLY_N = {"output.format.value": "schema",
          "output.schema.value": json.dumps({"type": "record", "name": "item", "fields": [{"name": "n", "type": "int"}]})}


def dropped_collection(rig: Rig) -> None:
    admin = rig.admin()
    rig.node.create_topic("refill", 3)
    rig.produce("refill", ((str(n), json.dumps({"n": n})) for n in range(30)))
    with SinkWorker(rig.node, "refill") as worker:
        for is_dropped in [False, *[False, True] * 10, False]:
            if is_dropped:
                rig.client.refill.refill.drop()
            # With small fetches, the partitions take turns, so that the first creates the collection before the last looks.
            worker.configure("refill", rig.sink("refill", "refill", {"consumer.override.fetch.max.bytes": "1"}))
            worker.wait_for_commit("refill", 30)
            assert sorted(numbers(rig, "refill", "refill", 0)) == list(range(30))
            worker.call("DELETE", "/connectors/refill")
            until("the group is deleted", lambda: admin.delete_consumer_groups(["connect-refill"])["connect-refill"].exception() is None)


def restored_database(rig: Rig) -> None:
    rig.produce("restored", numbered(range(10)))
    with SinkWorker(rig.node, "restored") as worker:
        worker.configure("restored", rig.sink("restored", "restored"))
        worker.wait_for_commit("restored", 10)
        (offset,) = stopped_offsets(worker, "restored")
        rig.client.restored.restored.delete_many({"n": {"$gte": 4}})
        rig.client.restored.ottla_connect_offsets.update_one({"next": 10}, {"$inc": {"next": -6}})
        rig.produce("restored", numbered(range(10, 12)))
        worker.call("PUT", "/connectors/restored/resume")
        until("the sink has decided", lambda: "FAILED" in worker.task("restored") or worker.committed("restored") == 12)
        assert "has lost the records from offset 4 to 9" in worker.task("restored")
        stopped_offsets(worker, "restored")
        earlier = json.dumps({"offsets": [{"partition": offset["partition"], "offset": {"kafka_offset": 4}}]})
        until("the offset is altered", lambda: worker.call("PATCH", "/connectors/restored/offsets", earlier).status == 200)
        worker.call("PUT", "/connectors/restored/resume")
        assert numbers(rig, "restored", "restored", 12) == list(range(12))
        assert worker.task("restored") == "RUNNING: "


def refusing_collection(rig: Rig) -> None:
    rig.client.closed.create_collection("closed", validator={"n": {"$lt": 5}})
    rig.produce("closed", (record for n in range(50) for record in texts(({"_id": n}, {"n": n}), ({"_id": -1}, None))))
    with SinkWorker(rig.node, "closed") as worker:
        worker.configure("closed", rig.sink("closed", "closed", ids("ProvidedInKey") | DELETES | {"errors.tolerance": "all"}))
        until("the sink has decided", lambda: "refuses" in worker.task("closed") or worker.committed("closed") == 100)
        assert "refuses every record of closed-0 from offset 10" in worker.task("closed")
        rig.client.closed.command("collMod", "closed", validator={})
        assert numbers(rig, "closed", "closed", 50) == list(range(50))


def majority(rig: Rig) -> None:
    """The server has the default of a replica set with an arbiter."""
    rig.client.admin.command("setDefaultRWConcern", defaultWriteConcern={"w": 1})
    rig.client.admin.command("profile", 0, slowms=-1)
    rig.produce("majority", numbered(range(1)))
    with SinkWorker(rig.node, "majority") as worker:
        worker.configure("majority", rig.sink("majority", "majority", {"connection.uri": f"{rig.server.uri}/?wtimeoutMS=54321"}))
        worker.wait_for_commit("majority", 1)
    rig.client.admin.command("profile", 0, slowms=100)
    rig.client.admin.command("setDefaultRWConcern", defaultWriteConcern={"w": "majority"})
    commits = [line for line in rig.server.log.read_text().splitlines() if "commitTransaction" in line and '"wtimeout":54321' in line]
    assert commits and all('"w":"majority"' in line for line in commits), commits


def renamed_collection(rig: Rig) -> None:
    """A document that does not fit the schema interrupts the copy."""
    with SinkWorker(rig.node, "renamed") as worker:
        for name, collection in (("one", "items"), ("whole", "")):
            items = rig.client[name].items
            items.insert_many([{"_id": n, "n": "five" if n == 5 else n} for n in range(10)])
            worker.configure(name, rig.source(name, collection, COPY | ONLY_N))
            worker.wait_for_words(name, "FAILED", "cannot become a record")
            items.rename("archive")
            items.insert_one({"_id": -1})
            worker.configure(name, rig.source(name, collection, COPY))
            assert keys_up_to(rig, f"{name}.items", -1) == set(range(-1, 10))


def split_event(rig: Rig) -> None:
    items = rig.client.split.create_collection("items", changeStreamPreAndPostImages={"enabled": True})
    items.insert_one({"_id": 1, "text": "x" * (8 << 20)})
    settings = ONLY_N | {"pipeline": "[{$changeStreamSplitLargeEvent: {}}]", "change.stream.full.document.before.change": "whenAvailable"}
    with SinkWorker(rig.node, "split") as worker:
        worker.configure("split", rig.source("split", "items", DOCUMENTS | settings))
        wait_for_token(worker, "split")
        items.replace_one({"_id": 1}, {"n": 1, "text": "y" * (9 << 20)})
        items.insert_one({"_id": 2, "n": 2})
        assert keys_up_to(rig, "split.items", 2) == {1, 2}
        worker.configure("copied", rig.source("split", "items", COPY | settings | {"topic.prefix": "copied"}))
        assert keys_up_to(rig, "copied.split.items", 2) == {1, 2}


def filtered_restart(rig: Rig) -> None:
    orders = rig.client.paid.orders
    orders.insert_one({"_id": 1, "state": "new"})
    settings = rig.source("paid", "orders", DOCUMENTS | {"pipeline": '[{"$match": {"fullDocument.state": "paid"}}]'})
    with SinkWorker(rig.node, "paid") as worker:
        worker.configure("paid", settings)
        wait_for_token(worker, "paid")
        orders.update_one({"_id": 1}, {"$set": {"state": "paid"}})
        keys_up_to(rig, "paid.orders", 1)
        worker.stop()
        orders.update_one({"_id": 1}, {"$set": {"state": "sent"}})
        orders.insert_many([{"_id": 2, "state": "new"}, {"_id": 3, "state": "paid"}])
        worker.start()
        assert keys_up_to(rig, "paid.orders", 3) == {1, 3} and len(rig.consume("paid.orders")) == 2


def changed_hosts(rig: Rig) -> None:
    items = rig.client.moved.items
    settings = rig.source("moved", "items", DOCUMENTS)
    host = settings["connection.uri"].split("/")[2]
    with SinkWorker(rig.node, "moved") as worker:
        worker.configure("moved", settings)
        wait_for_token(worker, "moved")
        other = host.replace("127.0.0.1", "localhost")
        worker.configure("moved", settings | {"connection.uri": f"mongodb://{other}"})
        worker.wait_for_words("moved", "FAILED", f"offset.partition.name=mongodb://{host}/moved.items")
        items.insert_one({"_id": 1})
        worker.configure("moved", settings | {"connection.uri": f"mongodb://{host},{other}"})
        assert keys_up_to(rig, "moved.items", 1) == {1}
        worker.configure("moved", settings)
        items.insert_one({"_id": 2})
        keys_up_to(rig, "moved.items", 2)
        assert [json.loads(record.key or "")["_id"] for record in rig.consume("moved.items")] == [1, 2]


def keys_up_to(rig: Rig, topic: str, last: int) -> set[int]:
    """Returns the ids in a topic once `last` is among them."""
    def keys() -> set[int]:
        return {json.loads(record.key or "")["_id"] for record in rig.consume(topic)}

    until(f"{topic} has the id {last}", lambda: last in keys(), keys, pause_s=0.2)
    return keys()
