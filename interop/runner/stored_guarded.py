"""A part of the lane `stored`: the guard's token, the backup, the audit topic and a profile of commit a7ede9c open and continue.

`interop/stored/guarded.tar.xz` has one node as kill -9 left it, with its backup and a user's profile `shop` for port 19092.
The topic `orders` has the records a and b, and the topic `gone` was created and deleted.
The guard knows a store by its absolute path, so the backup is below `/proc/self/cwd`.
"""
import json
import pathlib
import tarfile

from . import cache, processes
from .expect import contains, equal
from .programs import ottla_binary
from .servers import Node
from .stored import BROKER
from .tally import Tally
from .waiting import until

ARCHIVE = cache.INTEROP / "stored" / "guarded.tar.xz"
SETTINGS = BROKER | {"ottla.backup.location": "/proc/self/cwd/backups", "ottla.backup.interval.ms": "1000",
                     "ottla.audit.enable": "true", "ottla.audit.retention.ms": "-1"}
STORED_ADDRESS = "127.0.0.1:19092"


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """Starts the node on the directory, and checks each part."""
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(folder, filter="data")
    node = Node(folder, SETTINGS)
    node.start("ottla")
    return all([tally.check("a stored profile names its cluster", lambda: _profile(node)),
                tally.check("a stored audit topic keeps its events, and takes new ones", lambda: _audit(node)),
                tally.check("a cluster keeps its stored token, and continues its backup", lambda: _backup(node))])


def _profile(node: Node) -> None:
    config = node.directory / "config"
    profile = config / "ottla" / "profiles" / "shop.properties"
    profile.write_text(profile.read_text().replace(STORED_ADDRESS, node.address))
    command = ["env", f"XDG_CONFIG_HOME={config}", ottla_binary(), "--profile", "shop", "topics", "--list"]
    contains(processes.output(command), "orders")


def _audit(node: Node) -> None:
    def changes() -> list[tuple[str, str]]:
        events = [json.loads(line)["value"] for line in node.tool("consume", "__ottla_audit", "--json").splitlines()]
        return [(event["api"]["operation"], resource["name"]) for event in events for resource in event.get("resources", [])
                if resource["name"] in ("gone", "later")]

    node.tool("topics", "--create", "--topic", "later")
    until("the new event", lambda: ("CreateTopics", "later") in changes(), node.log_tail, pause_s=0.5)
    equal(changes(), [("CreateTopics", "gone"), ("DeleteTopics", "gone"), ("CreateTopics", "later")])


def _backup(node: Node) -> None:
    location = ("--from", str(node.directory / "backups"))

    def has_new_record() -> bool:
        return ["orders", "1", "3"] in [line.split() for line in node.tool("backup", *location, "--list").splitlines()]

    node.tool("console-producer", "--topic", "orders", input_text="c\n")
    # A cluster that has moved to another machine waits a minute before it changes its store.
    until("a point has the new record", has_new_record, node.log_tail, pause_s=1, within_s=300)
    node.tool("restore", *location, "--topic", "orders", "--as", "copy")
    equal(node.tool("console-consumer", "--topic", "copy", "--partition", "0", "--offset", "0", "--max-messages", "3").split(), ["a", "b", "c"])
