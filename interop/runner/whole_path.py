"""The lane `whole-path`: rows of PostgreSQL pass a source, a stored query, a sink and a consumer on a cluster of `ottla secure`.

Each stage is broken in turn. `ottla health` and the console have to name it within two minutes, and to turn green after the repair.
The commands are those of the manual, with free ports.
"""
import argparse
import contextlib
import itertools
import json
import os
import pathlib
import re
import shlex
import time
from collections.abc import Iterator
from typing import Any

from . import processes
from .console.browser import chromium
from .databases.servers import Postgres
from .expect import contains
from .packages.files import commands
from .processes import Process
from .programs import ottla_binary
from .servers import free_ports
from .tally import Tally
from .waiting import until

PAGE = "deploy/secure-cluster.md"
NAMED_WITHIN_S = 120
AVRO = "io.confluent.connect.avro.AvroConverter"
TOLERANT = {"value.converter": AVRO, "errors.tolerance": "all"}
QUERY = "SET 'errors.tolerance'='all'; CREATE STREAM paid AS SELECT id AS `id`, cents AS `cents` FROM `shop.public.orders`"


class Shop:
    """One machine, its operator's terminal, and a tab of the browser."""

    def __init__(self, folder: pathlib.Path, database: Postgres, browser: Any) -> None:
        self.folder, self.database = folder, database
        self.ports = dict(zip(["8080", "8081", "8083", "9092", "9093", "9094"], map(str, free_ports(6)), strict=True))
        self.console = self._local("https://localhost:8080")
        (folder / "ottla").symlink_to(ottla_binary())
        own = {"PATH": f"{folder}:{os.environ['PATH']}", "XDG_CONFIG_HOME": str(folder / "config"), "TMPDIR": str(folder)}
        self.terminal: dict[str, Any] = {"cwd": folder, "env": {name: value for name, value in os.environ.items() if name != "OTTLA_PROFILE"} | own}
        # The browser does not have the cluster's own certificate authority.
        self.tab = browser.new_context(ignore_https_errors=True).new_page()
        self.ids = itertools.count(1)
        self.running: dict[str, Process] = {}

    def _local(self, text: str) -> str:
        return re.sub(r"(?<=:)\d{4}\b", lambda port: self.ports.get(port[0], port[0]), text.replace("kafka1.example.com", "localhost"))

    def typed(self, line: str) -> str:
        return processes.output(["bash", "-c", line], **self.terminal)

    def tried(self, line: str) -> str:
        return processes.run(shlex.split(line), **self.terminal).stdout

    def start(self, name: str, line: str) -> None:
        self.running[name] = Process(shlex.split(line), self.folder / f"{name}.log", **self.terminal)

    def start_worker(self) -> None:
        self.start("worker", "ottla connect-distributed ottla-secure/connect-distributed.properties")
        self.running["worker"].until("the worker responds", lambda: "CONNECTOR" in self.tried("ottla connectors list"))

    def start_consumer(self) -> None:
        self.start("consumer", "ottla console-consumer --topic PAID --group billing --from-beginning "
                               "--formatter io.confluent.kafka.formatter.AvroMessageFormatter")

    def apply(self, name: str, config: dict[str, str]) -> None:
        (self.folder / f"{name}.json").write_text(json.dumps({"name": name, "config": TOLERANT | config}))
        self.typed(f"ottla connectors apply {name}.json")

    def apply_source(self, tables: str = "public.orders") -> None:
        self.apply("orders-in", {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector", "topic.prefix": "shop", "table.include.list": tables,
            "database.hostname": "127.0.0.1", "database.port": str(self.database.port), "database.dbname": Postgres.DATABASE,
            "database.user": Postgres.USER, "database.password": Postgres.PASSWORD, "key.converter": AVRO,
            "transforms": "row,number", "transforms.row.type": "io.debezium.transforms.ExtractNewRecordState",
            "transforms.number.type": "org.apache.kafka.connect.transforms.Cast$Value", "transforms.number.spec": "cents:int32"})

    def order(self, cents: str = "5") -> int:
        number = next(self.ids)
        self.database.sql("insert into orders values (%s, %s)", number, cents)
        return number

    def findings(self) -> list[str]:
        """The disk of this machine may be nearly full, and its processors busy."""
        health = json.loads(self.tried("ottla health --json --ignore disk-filling,broker-slow,broker-saturated"))
        return [f"{finding['summary']}. {finding['consequence']}" for finding in health["findings"] + health["notices"]]

    def page(self, path: str = "/") -> str:
        self.tab.goto(self.console + path)
        return str(self.tab.inner_text("main"))

    def until_green(self) -> None:
        """Waits until a new row has reached both ends, and health finds nothing."""
        number = self.order()
        until("the sink has the row", lambda: self.database.sql("select 1 from copies where id = %s", number), self.findings)
        self.running["consumer"].until_logged(f'"id":{{"int":{number}}}')
        until("health is green", lambda: not self.findings(), self.findings, pause_s=3)

    @contextlib.contextmanager
    def named(self, words: str, on_page: str | None = None) -> Iterator[None]:
        """Waits until health and the console name a fault. The block repairs it."""
        began = time.monotonic()
        until(f"health says {words!r}", lambda: re.search(words, "\n".join(self.findings())), self.findings, pause_s=3, within_s=NAMED_WITHIN_S)
        print(f"     named after {time.monotonic() - began:.0f} s", flush=True)
        shown = re.compile(on_page or words, re.DOTALL)
        until("the console says so", lambda: shown.search(self.page()), self.page, pause_s=3, within_s=NAMED_WITHIN_S)
        yield
        self.until_green()
        until("the console no longer says so", lambda: not shown.search(self.page()), self.page, pause_s=3)

    def set_up(self) -> None:
        secure, serve = commands(PAGE, "One machine")
        self.typed(self._local(secure))
        for file in (self.folder / "ottla-secure").glob("*.properties"):
            file.write_text(self._local(file.read_text()))
        for line in commands(PAGE, "The registry, Connect and the console"):
            self.typed(self._local(line))
        self.start("node", f"{serve} --override ottla.http.listener=")
        self.start_worker()
        self.page()
        self.tab.get_by_label("Name").fill("admin")
        self.tab.get_by_label("Password").fill(re.findall(r'password="(\w+)"', (self.folder / "ottla-secure/admin.properties").read_text())[0])
        self.tab.get_by_role("button", name="Log in").click()

    def flows(self) -> None:
        self.database.sql("create table orders (id int primary key, cents text); create table copies (id int, cents int check (cents > 0))")
        self.order()
        self.apply_source()
        until("the first row is in its topic", lambda: '"cents":5' in self.tried("ottla consume shop.public.orders"), self.findings)
        contains(self.typed("ottla schemas list"), "shop.public.orders-value")
        self.typed(f"ottla sql {shlex.quote(QUERY)}")
        self.apply("orders-out", {
            "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": "PAID", "table.name.format": "copies",
            "connection.url": self.database.url, "connection.user": Postgres.USER, "connection.password": Postgres.PASSWORD,
            "key.converter": "ByteArrayConverter", "errors.deadletterqueue.topic.name": "rejects", "errors.deadletterqueue.topic.replication.factor": "1"})
        self.start_consumer()
        self.until_green()

    def source_without_table(self) -> None:
        self.apply_source("orders")
        with self.named("orders-in is held up.*No table"):
            self.apply_source()

    def source_skips(self) -> None:
        self.order("five")
        with self.named("orders-in has skipped.*Cast"):
            contains(self.page("/connectors"), "skips records")

    def query_skips(self) -> None:
        self.typed("seq 20 | ottla console-producer --topic shop.public.orders")
        with self.named("The query PAID has skipped"):
            contains(self.typed("ottla sql 'SHOW QUERIES'"), "RUNNING")

    def query_without_groups(self) -> None:
        self.typed("ottla sql " + shlex.quote("CREATE TABLE unused AS SELECT NULLIF(id, id) AS n, COUNT(*) AS orders FROM paid GROUP BY NULLIF(id, id)"))
        for _ in range(3):
            self.order()
        with self.named("The query UNUSED is held up.*GROUP BY value is NULL"):
            self.typed("ottla sql 'DROP TABLE unused'")

    def sink_skips(self) -> None:
        self.order("-5")
        with self.named("orders-out has skipped.*copies_cents_check"):
            flow = json.loads(self.typed("ottla connectors status orders-out --json"))["flow"]
            assert (flow["skipped"], flow["dead_letter_topic"], flow["topics"]) == (1, "rejects", ["PAID"]) and flow["lag"] is not None, flow
            contains(self.page("/connectors/orders-out"), "copies_cents_check")
            self.tab.get_by_role("link", name="rejects").click()
            contains(self.tab.url, "/topics/rejects/records")

    def sink_without_table(self) -> None:
        self.database.sql("alter table copies rename to former")
        self.order()
        with self.named("The connector orders-out"):
            self.database.sql("alter table former rename to copies")
            self.typed("ottla connectors restart orders-out")

    def consumer_dies(self) -> None:
        self.running["consumer"].kill()
        self.order()
        with self.named("billing has no members, and records wait in PAID"):
            contains(self.tried("ottla health"), "notice group-without-members")
            self.typed(*commands("operate/health.md", "Say what delay a group may have"))
            until("health warns", lambda: "warning group-late" in self.tried("ottla health"), self.findings)
            self.start_consumer()

    def worker_dies(self) -> None:
        self.running["worker"].kill()
        with self.named("The query PAID has no worker", on_page="The state of the connectors is unknown"):
            self.start_worker()

    def database_stops(self) -> None:
        self.database.stop()
        with self.named("The connector orders-in"):
            self.database.start()


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    with chromium(folder / "browser") as browser, Postgres(folder) as database:
        shop = Shop(folder, database, browser)
        start = {"one profile reaches the secured node and its worker": shop.set_up, "a row reaches the sink and the consumer": shop.flows}
        faults = {
            "the source's list matches no table": shop.source_without_table,
            "the source skips a row": shop.source_skips,
            "the query skips records": shop.query_skips,
            "a query finds no group": shop.query_without_groups,
            "the sink writes a dead letter, and shows its figures": shop.sink_skips,
            "the sink's table is gone": shop.sink_without_table,
            "the consumer is killed": shop.consumer_dies,
            "the worker is killed": shop.worker_dies,
            "the database stops": shop.database_stops,
        }
        checks = start | {name: check for name, check in faults.items() if (options.only or "") in name}
        return all(tally.check(name, check) for name, check in checks.items())
