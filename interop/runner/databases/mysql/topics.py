"""One workload over all column types of MySQL and MariaDB: Ottla's topics equal Debezium's."""
import re

from ...connect.worker import Settings
from ...servers import Node
from ...waiting import until
from .. import debezium
from ..debezium import ChangesWorker, Topics
from ..servers import MySql
from .steps import SERVERS, config

VARIANTS: dict[str, Settings] = {
    "plain": {},
    "modes": {
        "table.include.list": r"shop\.(defaults|end|numbers|only_unique|texts|times)",
        "decimal.handling.mode": "string",
        "time.precision.mode": "connect",
        "binary.handling.mode": "hex",
        "bigint.unsigned.handling.mode": "precise",
        "skipped.operations": "none",
        "provide.transaction.metadata": "true",
        "include.schema.changes": "false",
        "column.propagate.source.type": r"shop\.(numbers|texts|times)\..*",
        "converters": "flags",
        "flags.type": "io.debezium.connector.binlog.converters.TinyIntOneToBooleanConverter",
    },
}


def equals_recording(server: str, node: Node) -> None:
    recording, topics = run_workload(node, server, "ottla")
    debezium.compare(debezium.recorded(recording), topics)


def record(server: str, node: Node) -> None:
    debezium.record(*run_workload(node, server, "debezium"))


def run_workload(node: Node, server: str, kind: str) -> tuple[str, Topics]:
    """Returns the name of the recording, and the masked topics. The rows are inserted before and after the snapshot."""
    with SERVERS[server](node.directory, {"binlog_rows_query_log_events": "ON"} if "MySQL" in server else {}) as db:
        run = f"{kind}{db.port}"
        tables, rows, changes = sections(db)
        db.sql(tables + numbered(rows, 0))
        with ChangesWorker(node, f"worker-{run}") as worker:
            worker.start(kind)
            for number, (name, settings) in enumerate(VARIANTS.items()):
                # The router keeps the runs apart, while the names of their schemas stay equal.
                routed = {"transforms": "run", "transforms.run.type": "org.apache.kafka.connect.transforms.RegexRouter",
                          "transforms.run.regex": ".*", "transforms.run.replacement": f"{run}-$0"}
                own = {"schema.history.internal.kafka.topic": f"history-{run}-{name}",
                       "include.query": str(name == "modes" and db.SCHEME == "mysql").lower()}
                worker.configure(name, config(node, db, name, 1000 + number) | settings | routed | own)
            debezium.wait_for_topics(node, run, lambda topics: all(f"{run}-{name}.shop.times" in topics for name in VARIANTS),
                                     lambda: [worker.trace(name) for name in VARIANTS])
            until("the snapshots are complete", lambda: all(is_streaming(worker, name, kind) for name in VARIANTS))
            for number, part in enumerate((numbered(rows, 10) + changes).split("-- pause")):
                db.sql(part)
                # A schema change shows its table as the catalogue has it when the statement is read.
                wait_for_statements(node, run, number + 1)
            topics = debezium.final_topics(node, run, lambda topics: all(is_complete(topics, run, name) for name in VARIANTS),
                                           lambda: [worker.trace(name) for name in VARIANTS])
        return db.SCHEME, debezium.masked({name.removeprefix(f"{run}-"): records for name, records in topics.items()})


def is_streaming(worker: ChangesWorker, name: str, kind: str) -> bool:
    offset = worker.offset(name)
    return kind == "debezium" or (bool(offset) and "snapshot" not in offset)


def wait_for_statements(node: Node, run: str, part: int) -> None:
    start = ("alter table pairs", "create table later", "rename table", "create table `end`")[part - 1]
    topic = f"{run}-plain"
    debezium.wait_for_topics(node, topic, lambda topics: any(
        debezium.payload(record.value)["ddl"].lower().startswith(start) for record in topics.get(topic, [])))


def is_complete(topics: Topics, run: str, name: str) -> bool:
    ends = [debezium.payload(record.value) for record in topics.get(f"{run}-{name}.transaction", [])[-1:]]
    return bool(topics.get(f"{run}-{name}.shop.end")) and all("shop.end" in str(end) for end in ends)


def sections(db: MySql) -> list[str]:
    lines = (debezium.RECORDINGS / "mysql.sql").read_text().splitlines()[1:]
    own = [line.removeprefix(f"{db.SCHEME}: ") for line in lines]
    text = "\n".join(line for line in own if not re.match("mysql:|mariadb:", line))
    return re.split("-- rows|-- changes", text)


def numbered(rows: str, first: int) -> str:
    return re.sub(r"\$(\d)", lambda match: str(first + int(match[1])), rows)
