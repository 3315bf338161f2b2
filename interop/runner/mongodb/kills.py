"""The worker is killed while a source and a sink copy one collection to another."""
import json
import random
import time

from ..connect.worker import Worker
from ..waiting import until
from .rig import Rig, running, wait_for_token
from .sink_cases import ids

# The new worker joins its group sooner.
SESSION = {"session.timeout.ms": "1000", "offset.flush.interval.ms": "30"}
EXISTING = 200
ADDED = 120
BACKLOG_ROUNDS = 10
SMALL_STEPS = {"batch.size": "7", "poll.max.batch.size": "5", "publish.full.document.only": "true"}


def check(rounds: int, rig: Rig) -> None:
    """The sinks generate their ids, so a record that is repeated anywhere shows. The copy is slowed down, so that it is interrupted too."""
    database = rig.client.kills
    # The ids have three types, which a copy must pass in their order.
    database.old.insert_many([{"_id": (n, f"{n}", {"n": n})[n % 3], "n": n} for n in range(EXISTING * rounds)])
    rig.node.create_topic("keyed", 3)
    generated = ids("Uuid") | {"document.id.strategy.overwrite.existing": "true", "max.batch.size": "10"}
    with Worker(rig.node, "kills", SESSION) as worker:
        worker.start()
        running(worker, "changes", rig.source("kills", "new", SMALL_STEPS))
        wait_for_token(worker, "changes")
        running(worker, "copies", rig.sink("copies", "kills.new,keyed", generated))
        delay = {"failCommands": ["getMore"], "appName": "slow", "blockConnection": True, "blockTimeMS": 200}
        rig.client.admin.command("configureFailPoint", "failCommand", mode="alwaysOn", data=delay)
        slow_copy = {"startup.mode": "copy_existing", "connection.uri": f"{rig.server.uri}/?appName=slow"}
        worker.configure("first", rig.source("kills", "old", SMALL_STEPS | slow_copy))
        for turn in range(rounds):
            numbers = range(turn * ADDED, (turn + 1) * ADDED)
            database.new.insert_many([{"_id": n, "n": n} for n in numbers])
            rig.produce("keyed", ((f"{n}", json.dumps({"n": n})) for n in numbers))
            # Otherwise a busy machine would leave a backlog that outlasts the last wait.
            rig.wait_for_documents("copies", "kills.new", (turn - BACKLOG_ROUNDS) * ADDED)
            kill_at_work(rig, worker)
            worker.start()
        rig.client.admin.command("configureFailPoint", "failCommand", mode="off")
        check_results(rig, rounds)


def kill_at_work(rig: Rig, worker: Worker) -> None:
    target = rig.client.copies.keyed
    before = target.count_documents({})
    until("the sink writes", lambda: target.count_documents({}) > before or before >= rig.client.kills.new.estimated_document_count(), pause_s=0.01)
    time.sleep(random.random() * 0.05)
    worker.kill()


def check_results(rig: Rig, rounds: int) -> None:
    added = list(range(ADDED * rounds))
    assert [json.loads(record.value or "")["n"] for record in rig.wait_for_records("kills.new", len(added))] == added
    copied = [json.loads(record.value or "")["n"] for record in rig.wait_for_records("kills.old", EXISTING * rounds)]
    assert sorted(copied) == list(range(EXISTING * rounds)), "the copy has lost or repeated documents"
    for collection in ("kills.new", "keyed"):
        found = [document["n"] for document in rig.wait_for_documents("copies", collection, len(added))]
        assert (found if collection == "kills.new" else sorted(found)) == added, f"{collection} has lost, repeated or reordered records"
