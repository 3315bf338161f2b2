"""The table of a mirror topic."""
import json

from .. import expect
from ..servers import write_properties
from ..waiting import until
from .random_records import avro_long
from .site import LakeSite

SCHEMA = json.dumps({"type": "record", "name": "Late", "fields": [{"name": "n", "type": "long"}]})


def late_schema(source: LakeSite, standby: LakeSite) -> None:
    """a standby's table waits for a schema that comes after its records"""
    next_id = int.from_bytes(standby.register("early-value", "AVRO", '"long"'), "big") + 1
    frame = next_id.to_bytes(5, "big")
    source.create_topic("late")
    source.send("late", [frame + avro_long(7)])
    standby.tool("migrate", "--from", source.address, "--topics", "late")
    standby.alter("late", "enable=true")
    until("the table says that it waits", lambda: "has not copied the schema of offset 0" in standby.report("late"))
    expect.equal(standby.register("late-value", "AVRO", SCHEMA), frame)
    expect.equal([row["n"] for row in standby.rows("late")], [7])


def failback(standby: LakeSite, primary: LakeSite) -> None:
    """a table takes the records that replace a lost tail at a failback"""
    def mirror(target: LakeSite, action: str) -> None:
        target.tool("cluster-mirrors", "--mirror", "trip", action, "--topics", "trip")

    def send(site: LakeSite, *numbers: int) -> None:
        for number in numbers:
            site.send("trip", [json.dumps({"n": number})])

    primary.create("trip")
    send(primary, 1)
    for source, target in ((primary, standby), (standby, primary)):
        write_properties(target.folder / "trip.properties", {"bootstrap.servers": source.address})
        target.tool("cluster-mirrors", "--mirror", "trip", "--create", "--mirror-config", str(target.folder / "trip.properties"))
    mirror(standby, "--start")
    until("the first record is copied", lambda: standby.ends("trip") == [1])
    mirror(standby, "--stop")
    send(primary, 2)
    primary.wait("trip")
    send(standby, 3, 4, 5)
    mirror(primary, "--start")
    primary.wait("trip")
    mirror(primary, "--recover")
    until("the later records are copied", lambda: primary.ends("trip") == standby.ends("trip"))
    expect.equal(sorted(row["n"] for row in primary.rows("trip")), [1, 2, 3, 4, 5])
