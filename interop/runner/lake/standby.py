"""The table of a mirror topic."""
import json

from .. import expect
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
