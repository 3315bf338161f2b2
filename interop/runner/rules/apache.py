"""Apache Kafka runs a directory that has rules and a topic with the schema check."""
import pathlib

from .. import processes
from ..expect import contains, equal
from ..servers import Node
from ..tally import Tally
from .wire import CHECKED

RULES = "ottla.rules.partitions.max=2,ottla.rules.delete.enable=false"


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """The part `kafka`."""
    node = Node(folder)

    def enforced() -> None:
        refused = node.attempt("topics", "--delete", "--topic", "orders")
        contains(refused.stdout + refused.stderr, "ottla.rules.delete.enable=false")
        contains(node.tool("topics", "--describe", "--topic", "orders"), CHECKED)

    def there_and_back() -> None:
        node.start_new("ottla")
        node.tool("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", RULES)
        node.create_topic("orders", 1, CHECKED)
        node.produce("orders", [{"value": None}])
        enforced()
        node.stop()
        node.start("kafka")
        node.produce("orders", [{"value": b"unchecked"}])
        node.create_topic("wide", 3)
        node.stop()
        node.start("ottla")
        equal(node.ends("orders"), [2])
        enforced()

    return bool(tally.check("Apache Kafka serves a directory with rules and the schema check, and both hold again afterwards", there_and_back))
