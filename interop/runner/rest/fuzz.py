"""Schemathesis sends right and wrong requests by the proxy's own OpenAPI description. None may get a server error."""
import argparse
import json
import pathlib
from typing import Any

from .. import cache, processes
from ..registry import call
from ..tally import Tally
from .proxy import Platform, platform

EXAMPLES_PER_ROUND = 3
BROKER = {"auto.create.topics.enable": "true", "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
          "super.users": "User:ANONYMOUS"}
PROXY = "producer.max.block.ms=2000\nconsumer.request.timeout.ms=1\n"
CONFIGS = ["compression.type", "min.insync.replicas", "colour"]


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    program = pathlib.Path(cache.python_program("schemathesis", "")[0])
    with platform(folder, options.server, BROKER, PROXY) as started:
        return bool(tally.check("fuzz: no request gets a server error, and each error has its form", lambda: _fuzz(program, started, options.rounds)))


def _fuzz(python: pathlib.Path, started: Platform, rounds: int) -> None:
    cluster = call(started.port, "/v3/clusters")[1]["data"][0]["cluster_id"]
    assert call(started.port, f"/v3/clusters/{cluster}/topics", {"topic_name": "t"})[0] == 201
    assert call(started.port, "/consumers/g", {"name": "i"})[0] == 200
    file = started.log.with_name("openapi.json")
    file.write_text(json.dumps(_aimed(call(started.port, "/openapi.json")[1], cluster)))
    done = processes.run(
        [python, "-c", "from schemathesis.cli import schemathesis; schemathesis()", "run", file, "--url", started.url, "--mode", "all",
         "--phases", "fuzzing", "--max-examples", str(rounds * EXAMPLES_PER_ROUND), "--request-timeout", "90",
         "--checks", "not_a_server_error,content_type_conformance,response_schema_conformance", "--no-shrink", "--suppress-health-check", "all", "--no-color"],
        cwd=file.parent, within_s=3600)
    file.with_name("schemathesis.log").write_text(done.stdout + done.stderr)
    assert done.returncode == 0, (done.stdout + done.stderr)[-6000:]


def _aimed(description: Any, cluster: str) -> Any:
    """Names things that exist, so that requests get past a 404, and keeps new topics small."""
    known = {"cluster_id": [cluster], "topic_name": ["t"], "broker_id": [1], "partition_id": [0], "name": CONFIGS, "group": ["g"],
             "consumer_group_id": ["g"], "instance": ["i"], "timeout": [1]}
    # Deleting the topic or the instance would leave nothing to the other operations.
    for path in ("/v3/clusters/{cluster_id}/topics/{topic_name}", "/consumers/{group}/instances/{instance}"):
        del description["paths"][path]["delete"]
    for operations in description["paths"].values():
        for parameter in (parameter for operation in operations.values() for parameter in operation["parameters"]):
            if parameter["name"] in known:
                parameter["schema"]["enum"] = known[parameter["name"]]
    schemas = description["components"]["schemas"]
    schemas["ConfigChange"]["properties"]["name"]["enum"] = CONFIGS
    for name in ("NewTopic", "PartitionsCount"):
        schemas[name]["properties"]["partitions_count"]["maximum"] = 3
    return description
