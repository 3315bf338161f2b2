"""Bad records, and servers that are away, slow or lack something."""
import json
import signal

from ..connect.worker import Worker
from ..sinks.topics import SinkWorker, dead_letters
from ..waiting import until
from .mongod import Mongod
from .rig import Rig, Text, running, wait_for_token
from .sink_cases import DELETES, handler, ids, model, partial, texts

DOCUMENTS = {"publish.full.document.only": "true", "poll.await.time.ms": "200"}
REASON = "__connect.errors.exception.message"


def numbered(numbers: range) -> list[tuple[Text, Text]]:
    return texts(*((None, {"n": n}) for n in numbers))


def numbers(rig: Rig, database: str, collection: str, count: int) -> list[int]:
    return [document["n"] for document in rig.wait_for_documents(database, collection, count)]


def malformed(rig: Rig) -> None:
    topic = f"bad-{rig.server.port}"
    rig.client.bad.create_collection(topic, validator={"n": {"$ne": 500}})
    rig.produce(topic, numbered(range(1000)))
    with SinkWorker(rig.node, topic) as worker:
        worker.configure(topic, rig.sink("bad", topic))
        worker.wait_for_words(topic, "FAILED", "offset 500")
        assert numbers(rig, "bad", topic, 500) == list(range(500))
        worker.configure(topic, rig.sink("bad", topic, dead_letters(f"{topic}.dead")))
        worker.wait_for_commit(topic, 1000)
    assert numbers(rig, "bad", topic, 999) == [n for n in range(1000) if n != 500]
    (letter,) = rig.consume(f"{topic}.dead")
    assert letter.value == b'{"n": 500}' and b"error 121: Document failed validation" in letter.headers[REASON], letter


def alternating(rig: Rig) -> None:
    """Each write needs the unique value that the delete before it frees. Two sinks meet a server without `bulkWrite` of 8.0."""
    topic = f"alternating-{rig.server.port}"
    rig.produce(topic, texts(*(record for n in range(200) for record in (({"_id": n - 1}, None), ({"_id": n}, {"n": n, "seat": 1})))))
    deletes = {}
    with SinkWorker(rig.node, topic) as worker:
        for server, code in (("since8", None), ("before7", 59), ("only7", 40415)):
            lacking = {"failCommands": ["bulkWrite"], "errorCode": code, "appName": server}
            refused = rig.client.admin.command("configureFailPoint", "failCommand", mode="alwaysOn", data=lacking)["count"] if code else None
            name = f"{topic}-{server}"
            rig.client[server].create_collection(topic, validator={"n": {"$ne": 100}}).create_index("seat", unique=True)
            before = _commands(rig, "delete")
            settings = DELETES | ids("ProvidedInKey") | dead_letters(f"{name}.dead") | {"connection.uri": f"{rig.server.uri}/?appName={server}"}
            settings["consumer.override.max.poll.records"] = "100"
            worker.configure(name, rig.sink(server, topic, settings))
            worker.wait_for_commit(name, 400)
            deletes[server] = _commands(rig, "delete") - before
            assert numbers(rig, server, topic, 1) == [199]
            (letter,) = rig.consume(f"{name}.dead")
            assert letter.key == b'{"_id": 100}' and b"error 121" in letter.headers[REASON], letter
            count = rig.client.admin.command("configureFailPoint", "failCommand", mode="off")["count"]
            assert refused is None or count - refused == 1, f"{server} has got bulkWrite {count - refused} times"
    assert deletes["since8"] < 20 and min(deletes["before7"], deletes["only7"]) >= 200, deletes


def alternating_collections(rig: Rig) -> None:
    """No collection exists before its first insert."""
    topic = f"spread-{rig.server.port}"
    rig.produce(topic, texts(*((None, {"n": n, "to": f"c{n % 5}"}) for n in range(200))))
    mapper = {"namespace.mapper": "FieldPathNamespaceMapper", "namespace.mapper.value.collection.field": "to"}
    before = _commands(rig, "insert")
    with SinkWorker(rig.node, topic) as worker:
        worker.configure(topic, rig.sink("spread", topic, mapper))
        worker.wait_for_commit(topic, 200)
    assert [numbers(rig, "spread", f"c{first}", 40) for first in range(5)] == [list(range(first, 200, 5)) for first in range(5)]
    assert _commands(rig, "insert") - before < 20


def _commands(rig: Rig, name: str) -> int:
    return int(rig.client.admin.command("serverStatus")["metrics"]["commands"][name]["total"])


def texts_stay_texts(rig: Rig) -> None:
    database = rig.client.texts
    for collection in ("by-id", "by-fields", "by-event"):
        database[collection].insert_one({"_id": "victim", "name": "victim"})
    rig.produce("by-id", texts(({"_id": {"$ne": None}}, None), ({"_id": {"$regex": "^v", "$options": ""}}, None), ({"_id": {"$gt": ""}}, {"name": "x"}),
                               ({"_id": "victim"}, {"$unset": {"name": 1}})))
    rig.produce("by-fields", texts((None, {"$where": "true"}), (None, {"name": {"$ne": 1}}), (None, {"other": 1})))
    rig.produce("by-event", texts((None, {"operationType": "delete", "documentKey": {"_id": {"$exists": True}}}),
                                  (None, {"operationType": "delete", "documentKey": {}})))
    targets = (("admin", "a"), ("a.b", "a"), ("texts", "system.js"), ("texts", "ottla_connect_offsets"))
    rig.produce("by-name", texts(*((None, {"db": db, "to": to}) for db, to in targets)))
    cases = {"by-id": ids("ProvidedInKey") | DELETES, "by-fields": partial("value", "AllowList", "name.*,$where") | model("DeleteOneBusinessKey"),
             "by-event": handler("mongodb.ChangeStream"),
             "by-name": {"namespace.mapper": "FieldPathNamespaceMapper", "namespace.mapper.value.database.field": "db",
                         "namespace.mapper.value.collection.field": "to"}}
    overrides = {f"topic.override.{topic}.{name}": value for topic, settings in cases.items() for name, value in settings.items()}
    with SinkWorker(rig.node, "texts") as worker:
        worker.configure("texts", rig.sink("texts", ",".join(cases), overrides | dead_letters("texts.dead")))
        worker.wait_for_commit("texts", 13)
    for collection in ("by-id", "by-fields", "by-event"):
        assert list(database[collection].find()) == [{"_id": "victim", "name": "victim"}], collection
    assert len(rig.consume("texts.dead")) == 9


def away(rig: Rig) -> None:
    server = rig.server
    with SinkWorker(rig.node, "away") as worker:
        rig.node.create_topic("idle", 1)
        running(worker, "away-in", rig.sink("away", "away", dead_letters("away.dead")))
        running(worker, "away-out", rig.source("away", "away", DOCUMENTS))
        wait_for_token(worker, "away-out")
        rig.produce("away", numbered(range(100)))
        rig.wait_for_records("away.away", 100)
        server.kill()
        rig.produce("away", numbered(range(100, 200)))
        wait_for_both(worker, "Connection refused")
        worker.configure("idle", rig.sink("away", "idle"))
        worker.wait_for_words("idle", "RUNNING", "Connection refused")
        server.start()
        rig.wait_for_records("away.away", 200)
        assert server.process
        server.process.send_signal(signal.SIGSTOP)
        rig.produce("away", numbered(range(200, 300)))
        wait_for_both(worker, "does not respond")
        server.process.send_signal(signal.SIGCONT)
        assert [json.loads(record.value or "")["n"] for record in rig.wait_for_records("away.away", 300)] == list(range(300))
        until("the reasons are gone", lambda: worker.task("idle") == worker.task("away-in") == worker.task("away-out") == "RUNNING: ")
    # The server's recovery changes the order in which a collection is read. The topic of its changes has shown the order of writes.
    assert sorted(numbers(rig, "away", "away", 300)) == list(range(300)) and not rig.consume("away.dead")


def wait_for_both(worker: SinkWorker, words: str) -> None:
    for name in ("away-in", "away-out"):
        worker.wait_for_words(name, "RUNNING", words)


def lost_responses(rig: Rig) -> None:
    """The server fails commands after it has run them, or closes their connections."""
    faults: list[dict[str, object]] = [
        {"failCommands": ["commitTransaction"], "writeConcernError": {"code": 64, "errmsg": "timed out"}},
        {"failCommands": ["commitTransaction", "getMore"], "closeConnection": True}, {"failCommands": ["insert", "aggregate"], "errorCode": 189}]
    with SinkWorker(rig.node, "lost") as worker:
        running(worker, "lost-in", rig.sink("lost", "lost"))
        running(worker, "lost-out", rig.source("lost", "lost", DOCUMENTS))
        wait_for_token(worker, "lost-out")
        for turn, fault in enumerate(faults):
            rig.client.admin.command("configureFailPoint", "failCommand", mode={"times": 4}, data=fault | {"appName": "faulty"})
            for name, settings in (("lost-in", rig.sink("lost", "lost")), ("lost-out", rig.source("lost", "lost", DOCUMENTS))):
                worker.configure(name, settings | {"connection.uri": f"{rig.server.uri}/?appName=faulty"})
            rig.produce("lost", numbered(range(turn * 20, turn * 20 + 20)))
            worker.wait_for_commit("lost-in", turn * 20 + 20)
        assert [json.loads(record.value or "")["n"] for record in rig.wait_for_records("lost.lost", 60)] == list(range(60))
    assert numbers(rig, "lost", "lost", 60) == list(range(60))


def stream_survives(rig: Rig) -> None:
    collection = rig.client.dropped.items
    inserts = DOCUMENTS | {"pipeline": "[{$match: {operationType: 'insert'}}]"}
    with SinkWorker(rig.node, "dropped") as worker:
        running(worker, "all", rig.source("dropped", "items", {"heartbeat.interval.ms": "1", "heartbeat.topic.name": "beats"} | DOCUMENTS))
        running(worker, "inserts", rig.source("dropped", "items", inserts | {"topic.prefix": "inserts"}))
        for name in ("all", "inserts"):
            wait_for_token(worker, name)
        for n in range(3):
            collection.insert_one({"n": n})
            collection.drop()
        for topic in ("dropped.items", "inserts.dropped.items"):
            assert [json.loads(record.value or "")["n"] for record in rig.wait_for_records(topic, 3)] == [0, 1, 2]
        log = worker.log.read_text()
        assert 'no collection named "items"' in log and "ns.db" not in log, log
        assert (rig.wait_for_records("beats", 1)[0].key or b"").startswith(b'{"_data": "82')
        (offset,) = stopped_offsets(worker, "all")
        assert offset["partition"] == {"ns": f"{rig.server.uri}/dropped.items"}, offset
        worker.call("DELETE", "/connectors/inserts")
        # An oplog has at least 990 MB, so the server is told to report its end.
        rig.client.admin.command("configureFailPoint", "failCommand", mode={"times": 1}, data={"failCommands": ["aggregate"], "errorCode": 286})
        assert worker.call("PUT", "/connectors/all/resume").status == 202
        worker.wait_for_words("all", "FAILED", "offset.partition.name")


def stopped_offsets(worker: Worker, name: str) -> list[dict[str, dict[str, str]]]:
    worker.call("PUT", f"/connectors/{name}/stop")
    worker.wait_for(name, "STOPPED")
    return list(worker.call("GET", f"/connectors/{name}/offsets").body["offsets"])


def quiet_copy(rig: Rig) -> None:
    """The time of the stream's first token lies behind the last write."""
    with SinkWorker(rig.node, "quiet") as worker:
        rig.client.quiet.items.insert_one({"_id": 1})
        worker.configure("quiet", rig.source("quiet", "items", DOCUMENTS | {"startup.mode": "copy_existing"}))
        assert rig.wait_for_records("quiet.items", 1)[0].value == b'{"_id": 1}'


def replay(rig: Rig) -> None:
    rig.client.replay.create_collection("capped", capped=True, size=1 << 20)
    for topic in ("replay", "capped"):
        rig.produce(topic, numbered(range(3)))
    with SinkWorker(rig.node, "replay") as worker:
        worker.configure("replay", rig.sink("replay", "replay,capped"))
        worker.wait_for_commit("replay", 6)
        assert "a crash can repeat writes" in worker.log.read_text()
        stopped_offsets(worker, "replay")
        until("the offsets are deleted", lambda: worker.call("DELETE", "/connectors/replay/offsets").status == 200)
        worker.call("PUT", "/connectors/replay/resume")
        for collection in ("replay", "capped"):
            assert numbers(rig, "replay", collection, 6) == [0, 1, 2] * 2


def reload(rig: Rig) -> None:
    """Only the consumer group is deleted between the runs of a connector."""
    def run(collection: str) -> list[int]:
        worker.configure("reload", rig.sink("reload", "reload", {"collection": collection, "max.batch.size": "2"}))
        worker.wait_for_commit("reload", 5)
        worker.call("DELETE", "/connectors/reload")
        until("the group is deleted", lambda: admin.delete_consumer_groups(["connect-reload"])["connect-reload"].exception() is None)
        return [document["n"] for document in rig.client.reload[collection].find()]

    admin = rig.admin()
    rig.produce("reload", numbered(range(5)))
    rig.client.reload.create_collection("second")
    with SinkWorker(rig.node, "reload") as worker:
        assert run("first") == run("first") == run("second") == list(range(5))
        rig.client.reload.first.drop()
        assert run("first") == list(range(5))


def standalone(rig: Rig) -> None:
    with Mongod(rig.node.directory, replica_set=None) as server, SinkWorker(rig.node, "standalone") as worker:
        alone = Rig(rig.node, server)
        malformed(alone)
        for settings, words in ((alone.source("a", "b"), "--replSet"), (alone.sink("a", "b", {"exactly.once.support": "required"}), "exactly")):
            response = worker.call("PUT", "/connectors/refused/config", json.dumps(settings))
            assert response.status == 400 and words in response.body["message"], response
