"""A router with two shards, of which one is also the config server."""
import json

from .. import cache
from ..processes import Process
from ..servers import free_ports
from ..sinks.topics import SinkWorker, dead_letters
from ..waiting import until
from .faults import DOCUMENTS, numbered
from .mongod import PACKAGE, Mongod, driver
from .rig import Rig, running, wait_for_token

COUNT = 200


def check(rig: Rig) -> None:
    folder = rig.node.directory
    (port,) = free_ports(1)
    # A shard is quiet for this long before it lets the events of the others pass.
    quick = ["--setParameter", "periodicNoopIntervalSecs=1"]
    with (Mongod(folder, replica_set="config", flags=["--configsvr", *quick]) as config,
          Mongod(folder, replica_set="second", flags=["--shardsvr", *quick]) as second,
          Process([cache.conda_package(PACKAGE) / "bin" / "mongos", "--configdb", f"config/{config.address}", "--bind_ip", "127.0.0.1",
                   "--port", str(port), "--nounixsocket", "--quiet"], folder / "mongos.log")):
        through_router(rig, f"mongodb://127.0.0.1:{port}", second)


def through_router(rig: Rig, uri: str, second: Mongod) -> None:
    with driver().MongoClient(uri) as client, SinkWorker(rig.node, "shards") as worker:
        client.admin.command("transitionFromDedicatedConfigServer")
        client.admin.command("addShard", f"second/{second.address}")
        client.admin.command("shardCollection", "shards.spread", key={"_id": "hashed"})
        client.shards.spread.insert_many({"_id": n, "n": n} for n in range(COUNT))
        running(worker, "out", rig.source("shards", "spread", DOCUMENTS | {"connection.uri": uri, "startup.mode": "copy_existing"}))
        wait_for_token(worker, "out")
        rig.produce("spread", [*numbered(range(COUNT, 2 * COUNT)), (None, '{"_id": [1]}')])
        # This collection does not exist yet.
        rig.produce("new", numbered(range(COUNT)))
        running(worker, "in", rig.sink("shards", "spread,new", {"connection.uri": uri, "exactly.once.support": "required"} | dead_letters("shards.dead")))
        found = [json.loads(record.value or "")["n"] for record in rig.wait_for_records("shards.spread", 2 * COUNT)]
        assert sorted(found) == list(range(2 * COUNT))
        until("the new collection is full", lambda: client.shards.new.count_documents({}) == COUNT, lambda: worker.task("in"))
        assert len(rig.wait_for_records("shards.dead", 1)) == 1
