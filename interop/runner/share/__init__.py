"""The lanes of share groups."""
import argparse
import pathlib

from .. import cache, processes
from ..nodes import Cluster
from ..servers import Node
from ..tally import Tally
from . import kills, operator, tools, turns
from .members import LANES
from .queue import ALONE, SETTINGS

__all__ = ["run", "turns"]


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `share`. `--only` takes one part: stories, tools, operator, order or kills; `stories:NAME` takes single stories."""
    part, _, story = (options.only or "").partition(":")
    if part != "kills" and not _on_one_node(options, folder / "node", tally, (part, story)):
        return False
    return part not in ("", "kills") or _on_a_cluster(options, folder, tally)


@processes.scope()
def _on_one_node(options: argparse.Namespace, folder: pathlib.Path, tally: Tally, only: tuple[str, str]) -> bool:
    node = Node(folder, SETTINGS | ALONE)
    parts = {
        "stories": lambda: tally.run_program([*cache.java_program(LANES / "java", "Stories"), node.address, options.server, only[1]]),
        "tools": lambda: tools.run(node, tally),
        "operator": lambda: operator.run(node.address, options.rounds, tally),
        "order": lambda: options.server != "ottla" or tally.check(
            "order by key: 16 members, 1,000 keys, members killed; no record overtakes another of its key",
            lambda: kills.order_by_key(node.address, options.rounds)),
    }
    if only[0] and only[0] not in parts:
        raise SystemExit(f"the lane share has no part {only[0]}; there are {', '.join(parts)} and kills")
    node.start_new(options.server)
    return all(part() for name, part in parts.items() if only[0] in ("", name))


@processes.scope()
def _on_a_cluster(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    kinds = options.nodes.split(",") if options.nodes else [options.server] * 3
    cluster = Cluster(folder, kinds, SETTINGS | (ALONE if len(kinds) < 3 else {}))
    cluster.start()
    cluster.tool("features", "upgrade", "--feature", "share.version=2")
    return tally.check(f"Java, franz-go, librdkafka and Rust in one group; members and brokers killed {options.rounds} times",
                       lambda: kills.members_and_brokers(cluster, options.rounds))
