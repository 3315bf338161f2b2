"""Kafka Streams and ottla-streams: word counts whose applications are killed, and one at which both take turns."""

from . import cache, client, processes
from .processes import Process

SOURCES = cache.INTEROP / "lanes" / "streams"
LINES = 20000
# So that the broker soon gives up what a killed instance has left.
QUICK = {"group.min.session.timeout.ms": "1000", "transaction.abort.timed.out.transaction.cleanup.interval.ms": "200"}


def run(node, tally):
    """Kills the application while it counts, and lets it go on with its state directory."""
    program = cache.java_program(SOURCES, "WordCount", "platform")
    state = node.directory / "streams-state"

    def step(name, *arguments):
        return processes.output([*program, name, node.address, *map(str, arguments)])

    def while_running(use):
        with Process([*program, "run", node.address, state], node.directory / "streams.log"):
            use()

    step("topics")
    step("feed", 0, LINES)
    return (tally.check("Kafka Streams counts words with exactly_once_v2",
                        lambda: while_running(lambda: step("await", LINES // 10)))
            and tally.check("killed with -9, it restores its counts and counts each word once",
                            lambda: while_running(lambda: step("check", LINES))))


def take_turns(node, tally):
    """Stops an application of Kafka Streams, has ottla-streams go on with it, and Kafka Streams again."""
    java = "\n".join(cache.java_program(SOURCES, "Shared", "streams"))
    return tally.run_program(client.test_command(
        "streams", node, "--nocapture", "--ignored", "java_and_rust_take_turns", KAFKA_STREAMS_APPLICATION=java), processes.BUILD_S)


def run_on_kafka(folder, tally):
    """Runs the examples of ottla-streams."""
    name = f"the examples of ottla-streams on Apache Kafka {cache.release('broker')}: results are right over kill -9"
    return client.run_on_kafka(folder, lambda node: tally.check(name, lambda: client.run_test("streams", "examples::", node)), QUICK)
