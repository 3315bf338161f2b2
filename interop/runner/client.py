"""The lane `client`: tests of the Rust client that need no broker of their own, against Apache Kafka."""
import os
from subprocess import STDOUT

from . import cache, processes
from .programs import REPOSITORY, WHOLE_WORKSPACE, cargo_profile
from .servers import Node
from .share.queue import ALONE


def run(folder, tally, release=None):
    """Runs the programs on Apache Kafka; true when each has ended well."""
    if release:
        cache.RELEASES["broker"] = release
    name = f"what users of ottla-client write first, on Apache Kafka {release or cache.release('broker')}"
    settings = ALONE | {"group.share.min.record.lock.duration.ms": "1000"}
    return run_on_kafka(folder, lambda node: tally.check(name, lambda: run_test("client", "programs::", node)), settings)


@processes.scope()
def run_on_kafka(folder, use, settings=None):
    """Starts Apache Kafka, and returns what `use` makes of it."""
    node = Node(folder, {"group.initial.rebalance.delay.ms": "0"} | (settings or {}))
    node.start_new("kafka")
    return use(node)


def run_test(name, module, node):
    """Runs a module of an integration test of the workspace on a broker."""
    processes.output(test_command(name, node, module), within_s=processes.BUILD_S, stderr=STDOUT)


def test_command(name, node, *arguments, **environment):
    """Command line of an integration test of the workspace that uses a broker."""
    return cargo_test(name, *arguments, KAFKA_URL=f"kafka://{node.address}", **environment)


def cargo_test(name, *arguments, **environment):
    """Command line of an integration test of the workspace. The gate has built it already."""
    profile = cargo_profile(os.environ.get("OTTLA_BIN", ""))
    return ["env", *(f"{key}={value}" for key, value in environment.items()),
            "cargo", "test", "--quiet", "--manifest-path", str(REPOSITORY / "Cargo.toml"), *WHOLE_WORKSPACE, "--locked",
            "--profile", profile, "--test", name, "--", *arguments]
