"""Ottla's administrative tools beside Apache Kafka's: each line is typed into both, which print the same and exit alike."""
import base64
import json
import re
from subprocess import DEVNULL, PIPE

from . import cache, processes
from .processes import Process
from .programs import ottla_binary

TOOLS = "org.apache.kafka.tools"
CLASSES = {
    "broker-api-versions": f"{TOOLS}.BrokerApiVersionsCommand",
    "client-metrics": f"{TOOLS}.ClientMetricsCommand",
    "cluster": f"{TOOLS}.ClusterTool",
    "configs": "kafka.admin.ConfigCommand",
    "delete-records": f"{TOOLS}.DeleteRecordsCommand",
    "features": f"{TOOLS}.FeatureCommand",
    "leader-election": f"{TOOLS}.LeaderElectionCommand",
    "log-dirs": f"{TOOLS}.LogDirsCommand",
    "metadata-quorum": f"{TOOLS}.MetadataQuorumCommand",
    "reassign-partitions": f"{TOOLS}.reassign.ReassignPartitionsCommand",
    "streams-application-reset": f"{TOOLS}.StreamsResetter",
    "topics": f"{TOOLS}.TopicCommand",
    "consumer-perf-test": f"{TOOLS}.ConsumerPerformance",
    "e2e-latency": f"{TOOLS}.EndToEndLatency",
    "producer-perf-test": f"{TOOLS}.ProducerPerformance",
    "verifiable-consumer": f"{TOOLS}.VerifiableConsumer",
    "share-groups": f"{TOOLS}.consumer.group.ShareGroupCommand",
    "groups": f"{TOOLS}.GroupsCommand",
    "console-share-consumer": f"{TOOLS}.consumer.ConsoleShareConsumer",
    "share-consumer-perf-test": f"{TOOLS}.ShareConsumerPerformance",
    "verifiable-share-consumer": f"{TOOLS}.VerifiableShareConsumer",
    "dump-log": f"{TOOLS}.DumpLogSegments",
}
SEPARATOR = "\x1f"
STACK_TRACE = r"\tat |\t\.\.\. |Caused by: |(java|org|com)\.[\w.$]+(Exception|Error)\b"

# BROKER and CONTROLLER stand for the addresses, and FOLDER for a folder with the files below. What a line changes is there
# for the next; Kafka's tool is the first.
LINES = [
    "broker-api-versions BROKER",
    "cluster cluster-id BROKER",
    "cluster cluster-id CONTROLLER",
    "cluster list-endpoints BROKER",
    "cluster list-endpoints BROKER --include-fenced-brokers",
    "cluster list-endpoints CONTROLLER",
    "cluster unregister BROKER --id 7",
    "configs BROKER --describe --topic typed",
    "configs BROKER --describe --topic no-such-topic",
    "configs BROKER --describe --topic typed --all",
    "configs BROKER --alter --topic typed --add-config retention.ms=86400000,cleanup.policy=[compact,delete]",
    "configs BROKER --describe --entity-type topics --entity-name typed",
    "configs BROKER --alter --topic typed --delete-config retention.ms,cleanup.policy",
    "configs BROKER --alter --topic typed --add-config no.such=1",
    "configs BROKER --alter --topic typed",
    "configs BROKER --alter --topic typed --add-config a=b=c",
    "configs BROKER --describe --topic typed --broker 1",
    "configs BROKER --describe --entity-type gaga",
    "configs BROKER --describe --broker 7",
    "configs BROKER --describe --broker x",
    "configs BROKER --describe --broker-defaults",
    "configs BROKER --alter --broker-defaults --add-config log.cleaner.threads=1",
    "configs BROKER --alter --broker 1 --add-config log.cleaner.threads=x",
    "configs BROKER --alter --broker-defaults --delete-config log.cleaner.threads",
    "configs BROKER --alter --group typed --add-config consumer.session.timeout.ms=50000",
    "configs BROKER --describe --group typed",
    "configs BROKER --alter --group typed --delete-config consumer.session.timeout.ms",
    "delete-records BROKER --offset-json-file FOLDER/delete.json",
    "delete-records BROKER --offset-json-file FOLDER/twice.json",
    "delete-records BROKER --offset-json-file FOLDER/fields.json",
    "features BROKER describe",
    "features BROKER upgrade",
    "features BROKER upgrade --feature gaga",
    "features version-mapping --release-version 4.0",
    "features version-mapping --release-version 4.3-IV0",
    "features feature-dependencies --feature eligible.leader.replicas.version=1 --feature metadata.version=20",
    "features feature-dependencies --feature share.version=7",
    "log-dirs BROKER --describe --topic-list typed",
    "log-dirs BROKER --describe --broker-list 1,5",
    "leader-election BROKER --election-type preferred --topic typed --partition 0",
    "leader-election BROKER --election-type preferred --path-to-json-file FOLDER/delete.json",
    "leader-election BROKER --election-type unclean --topic no-such-topic --partition 0",
    "leader-election BROKER --election-type preferred --topic typed",
    "leader-election BROKER --topic typed --partition 0",
    "metadata-quorum BROKER describe --status",
    "metadata-quorum CONTROLLER describe --replication",
    "metadata-quorum BROKER describe --replication --human-readable",
    "metadata-quorum BROKER describe",
    "metadata-quorum BROKER remove-controller -i 1 -d AAAAAAAAAAAAAAAAAAAAAA --dry-run",
    "streams-application-reset BROKER --application-id typed",
    "streams-application-reset BROKER --application-id typed --input-topics typed --dry-run",
    "streams-application-reset BROKER --application-id typed --input-topics typed,no-such-topic --by-duration P1D",
    "streams-application-reset BROKER --application-id typed --input-topics typed --to-offset 99",
    "streams-application-reset BROKER --application-id typed --input-topics typed --shift-by -5",
    "streams-application-reset BROKER --application-id typed --intermediate-topics typed",
]
REASSIGN_LINES = [
    "reassign-partitions BROKER --list",
    "reassign-partitions CONTROLLER --list",
    "reassign-partitions BROKER --generate --topics-to-move-json-file FOLDER/topics.json --broker-list 1",
    "reassign-partitions BROKER --generate --topics-to-move-json-file FOLDER/topics.json --broker-list 1,1",
    "reassign-partitions BROKER --generate --topics-to-move-json-file FOLDER/topics.json",
    "reassign-partitions BROKER --execute --reassignment-json-file FOLDER/replicas.json",
    "reassign-partitions BROKER --execute --reassignment-json-file FOLDER/replicas.json --throttle 1000000 --replica-alter-log-dirs-throttle 1000000",
    "configs BROKER --describe --topic typed",
    "reassign-partitions BROKER --verify --reassignment-json-file FOLDER/replicas.json --preserve-throttles",
    "reassign-partitions BROKER --verify --reassignment-json-file FOLDER/replicas.json",
    "configs BROKER --describe --broker 1",
    "reassign-partitions BROKER --cancel --reassignment-json-file FOLDER/replicas.json",
    "reassign-partitions BROKER --execute --reassignment-json-file FOLDER/unknown.json",
    "reassign-partitions BROKER --execute --reassignment-json-file FOLDER/delete.json",
    "reassign-partitions BROKER --execute --reassignment-json-file FOLDER/missing.json",
    "reassign-partitions BROKER --verify --reassignment-json-file FOLDER/missing.json",
    "reassign-partitions BROKER --list --additional",
    "reassign-partitions BROKER --list --verify",
]
# Their figures differ, the form of their lines does not.
MEASURED_LINES = [
    "producer-perf-test BROKER --topic typed --num-records 1000 --record-size 100 --throughput -1 --warmup-records 10",
    "consumer-perf-test BROKER --topic typed --num-records 1000",
    "consumer-perf-test BROKER --topic typed --num-records 1000 --hide-header --date-format HH",
    "e2e-latency BROKER --topic typed --num-records 10 --producer-acks all --record-size 10",
    "e2e-latency BROKER --topic typed --num-records 10 --producer-acks 0 --record-size 10",
    "verifiable-consumer BROKER --topic typed --group-id typed-verifiable --max-messages 10 --group-protocol consumer",
]
MEASURING = {line.split()[0] for line in MEASURED_LINES}
FILES = {
    "replicas.json": [{"topic": "typed", "partition": 0, "replicas": [1]}, {"topic": "typed", "partition": 1, "replicas": [1]}],
    "unknown.json": [{"topic": "typed", "partition": 0, "replicas": [5]}],
    "missing.json": [{"topic": "no-such-topic", "partition": 0, "replicas": [1]}],
    "delete.json": [{"topic": "typed", "partition": 1, "offset": -1}, {"topic": "typed", "partition": 0, "offset": 99}],
    "twice.json": [{"topic": "typed", "partition": 1, "offset": 1}, {"topic": "typed", "partition": 1, "offset": 0}],
    "fields.json": [{"topic": "typed", "partition": 1}],
}
# Quotas, credentials and client metrics, in which Kafka's tool and ours take turns.
CLIENT_LINES = [
    "configs BROKER --alter --user alice --add-config producer_byte_rate=1024,consumer_byte_rate=20480000",
    "configs BROKER --alter --entity-type users --entity-name alice --entity-type clients --entity-default --add-config request_percentage=50",
    "configs BROKER --alter --user alice --add-config SCRAM-SHA-256=[iterations=8192,password=secret]",
    "configs BROKER --alter --user alice --add-config SCRAM-SHA-512=[password=secret],producer_byte_rate=1",
    "configs BROKER --alter --client-defaults --add-config gaga=1",
    "configs BROKER --alter --ip 127.0.0.1 --add-config connection_creation_rate=10000",
    "configs BROKER --describe --entity-type users",
    "configs BROKER --describe --entity-type users --entity-type clients",
    "configs BROKER --describe --user alice --client-defaults",
    "configs BROKER --describe --user alice",
    "configs BROKER --describe --ip 127.0.0.1",
    "configs BROKER --alter --user alice --delete-config request_percentage",
    "client-metrics BROKER --alter --name m1 --interval 60000 --metrics org.apache. --match client_id=a.*",
    "client-metrics BROKER --list",
    "client-metrics BROKER --describe",
    "client-metrics BROKER --describe --name gaga",
    "configs BROKER --describe --client-metrics m1",
    "client-metrics BROKER --delete --name m1",
    "client-metrics BROKER --alter --name m1 --match gaga=1",
    "client-metrics BROKER --alter --name m1 --interval x",
]


def run(node, tally, lines=(*LINES, *CLIENT_LINES, *REASSIGN_LINES, *MEASURED_LINES)):
    """Types every line into both tools; false at the first difference."""
    folder = node.directory / "typed"
    folder.mkdir(exist_ok=True)
    for name, partitions in FILES.items():
        (folder / name).write_text(json.dumps({"version": 1, "partitions": partitions}))
    (folder / "topics.json").write_text('{"version":1,"topics":[{"topic":"typed"}]}')
    words = {
        "BROKER": f"--bootstrap-server {node.address}",
        "CONTROLLER": f"--bootstrap-controller 127.0.0.1:{node.controller_port}",
        "FOLDER": str(folder),
    }
    with Typed() as kafka:
        kafka.run("topics", "--bootstrap-server", node.address, "--create", "--topic", "typed", "--partitions", "2")
        return all(tally.check(f"ottla as kafka: {line}", lambda line=line: _same(kafka, _fill(line, words)))
                   for line in lines)


def _fill(line, words):
    for word, value in words.items():
        line = line.replace(word, value)
    return line.split()


def _same(kafka, typed):
    theirs = _shown(*kafka.run(*typed))
    done = processes.run([ottla_binary(), *typed])
    ours = _shown(done.returncode, done.stdout, re.sub(r"This build is unoptimized.*\n", "", done.stderr))
    if typed[0] in MEASURING:
        theirs, ours = ((code, sorted({re.sub(r"[\d.]+(E-?\d+)?", "0", line) for line in lines})) for code, lines in (theirs, ours))
    if theirs != ours:
        raise AssertionError(f"Kafka's tool {theirs!r}, ours {ours!r}")


def _shown(code, out, err):
    """Exit code, lines in any order, and the first line of complaints; figures that grow meanwhile are left out."""
    lines = [_bare(line) for line in out.splitlines() if not re.match(STACK_TRACE, line)]
    if code:
        lines += [_bare(line) for line in err.splitlines()[:1]]
    return code, sorted(line for line in lines if line)


def _bare(line):
    if line.startswith("{"):
        return _sorted(json.loads(line))
    line = re.sub(r"(Epoch: |HighWatermark: +)\d+", r"\1…", line)
    line = re.sub(r"\t\d+ +\t0  \t.*\t.*\tLeader", "\t…\t0\t…\tLeader", line)
    # Kafka's tool is of 4.3 and does not know what came later.
    line = re.sub(r" \[usable: \d+]", "", line).replace("removing  KRaft", "removing KRaft")
    line = re.sub(r"(UNKNOWN 33|4\.4-IV2) *", "4.4-IV2 ", line)
    line = re.sub(r"^\t\w+\((93|94)\).*", "", line).rstrip(",")
    line = line.replace("java.util.concurrent.ExecutionException: ", "")
    # Scala's names for lists, and prose of errors.
    line = re.sub(r"(?:\w+Buffer|Set)\((.*)\)|requirement failed: ", r"\1", line)
    return re.sub(r"(org\.apache\.kafka\.common\.errors\.\w+).*", r"\1", line)


def _sorted(value):
    """JSON with its lists in one order."""
    if isinstance(value, dict):
        return json.dumps({key: _sorted(each) for key, each in value.items()}, sort_keys=True)
    return json.dumps(sorted(_sorted(each) for each in value)) if isinstance(value, list) else json.dumps(value)


class Typed(Process):
    """Kafka's tools in one JVM, because each start of it costs a second or two."""

    def __init__(self):
        command = cache.java_program(cache.INTEROP / "lanes" / "typed", "Typed", "tools")
        super().__init__(command, stdin=PIPE, stdout=PIPE, stderr=DEVNULL)

    def run(self, tool, *arguments):
        """Exit code, standard output and standard error."""
        code, *texts = self.ask(SEPARATOR.join((CLASSES[tool], *arguments))).split()
        return int(code), *(base64.b64decode(text[1:]).decode() for text in texts)
