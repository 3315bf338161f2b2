"""The lane `answers`: the same requests to Ottla and to Apache Kafka, their responses compared field by field."""
from . import cache, processes
from .servers import Node

ANSWERS = cache.INTEROP / "answers"
# Apache Kafka assigns partitions of KIP-848 groups later on another thread, unless it is told not to.
SETTINGS = {
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    "group.share.assignment.interval.ms": "0",
    "group.share.assignor.offload.enable": "false",
    "group.consumer.min.assignment.interval.ms": "0",
    "group.consumer.assignment.interval.ms": "0",
    "group.consumer.assignor.offload.enable": "false",
    "group.streams.initial.rebalance.delay.ms": "0",
    "group.streams.assignment.interval.ms": "0",
    # The records of the stories are from 1970, so retention would delete them in the middle of a story.
    "log.initial.task.delay.ms": "3600000",
    "log.retention.check.interval.ms": "3600000",
}
SERVERS = ("ottla", "kafka")
# Apache Kafka does parts of this work in the background, so its answers can depend on its speed. The gate leaves them out.
ASYNCHRONOUS = ("shares", "streams")


@processes.scope()
def run(folder, tally, only=None, left_out=()):
    """Starts both servers and runs every story, or those of the file `only`; true if no response differs."""
    nodes = {server: Node(folder / server, SETTINGS, has_dynamic_voters=True) for server in SERVERS}
    stories = sorted(path for path in (ANSWERS / "stories").glob(f"{only or '*'}.txt") if path.stem not in left_out)
    if not stories:
        raise SystemExit(f"no stories {only}.txt in {ANSWERS / 'stories'}")
    for server, node in nodes.items():
        node.start_new(server)
    command = cache.java_program(ANSWERS, "Compare")
    addresses = [node.address for node in nodes.values()]
    return tally.run_program([*command, *addresses, str(ANSWERS / "differs.txt"), *map(str, stories)])
