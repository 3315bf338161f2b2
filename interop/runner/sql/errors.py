"""A statement that fails names its reason and leaves nothing behind, and a query that has stopped can go on."""
import json
import pathlib
from collections.abc import Callable

from .. import processes
from ..expect import contains, equal
from ..mirrors.sites import AUTHORIZER
from ..programs import ottla_binary
from ..registry import call
from ..servers import free_ports, write_properties
from ..waiting import until
from .site import SqlSite, single_node, start_services

TWO_MESSAGES = {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3"; message Order { int32 cents = 1; } message Refund { int32 cents = 1; }'}
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SHOP = """
CREATE STREAM orders (id STRING KEY, customer STRING, amount BIGINT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=1);
CREATE STREAM salaries (name STRING KEY, amount BIGINT) WITH (KAFKA_TOPIC='salaries', VALUE_FORMAT='JSON', PARTITIONS=1);
CREATE TABLE sales WITH (VALUE_FORMAT='AVRO') AS SELECT customer, SUM(amount) AS total FROM orders GROUP BY customer;
"""
SALES = "SELECT customer, total FROM sales"
# Statements, and parts of their errors.
WRONG = {
    "CREATE STREAM large AS\nSELECT id, amount FORM orders WHERE amount > 1": ("line 2", "SELECT id, amount FORM orders", "^"),
    "CREATE STREAM large AS SELECT id, amuont FROM orders": ("amuont", "^", "AMOUNT?"),
    "CREATE STREAM large AS SELECT id, amount FROM orders WHERE customer > 1": ("STRING", "INTEGER", "^"),
    "CREATE STREAM large AS SELECT id, amount FROM (SELECT * FROM orders)": ("subquer", "^"),
    "CREATE STREAM large AS SELECT * FROM nowhere": ("no stream, table or view nowhere",),
    "CREATE STREAM large (n INT) WITH (KAFKA_TOPIC='nowhere', VALUE_FORMAT='AVRO')": ("nowhere does not exist", "PARTITIONS"),
    "CREATE STREAM large WITH (VALUE_FORMAT='AVRO', REPLICAS=3) AS SELECT * FROM orders": ("the topic LARGE cannot be created",),
}


class ErrorStory:
    """One node and one worker. The lane is a super user, and alice logs in at a listener of her own."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.node, self.site = single_node(folder, AUTHORIZER)
        self.users = f"127.0.0.1:{free_ports(1)[0]}"
        self.login = folder / "alice.properties"
        self.file = folder / "shop.sql"
        clients = f"PLAINTEXT://{self.node.address},USERS://{self.users}"
        self.node.add_settings({
            "listeners": f"{clients},CONTROLLER://127.0.0.1:{self.node.controller_port}", "advertised.listeners": clients,
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.users.plain.sasl.jaas.config": f'{PLAIN} user_alice="alice-secret";'})
        write_properties(self.login, {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                                      "sasl.jaas.config": f'{PLAIN} username="alice" password="alice-secret";'})

    def file_twice(self) -> None:
        site = self.site
        self.node.start_new("ottla")
        start_services(site)
        self.file.write_text(SHOP)
        site.sql("--file", str(self.file))
        site.sql("INSERT INTO orders VALUES ('1', 'Ada', 10)")
        site.until_rows(SALES, [("Ada", 10)])
        before = self._belongings()
        site.sql("--file", str(self.file))
        equal(self._belongings(), before)
        site.sql("INSERT INTO orders VALUES ('2', 'Ada', 5)")
        site.until_rows(SALES, [("Ada", 15)])

    def wrong_statements(self) -> None:
        before = self._belongings()
        for statement, parts in WRONG.items():
            error = self.site.refused(statement)
            for part in parts:
                contains(error, part)
        equal(self._belongings(), before)

    def missing_rights(self) -> None:
        site = self.site
        site.tool("acls", "--add", "--allow-principal", "User:alice", "--operation", "All", "--topic", "*", "--group", "*", "--transactional-id", "*")
        site.tool("acls", "--add", "--deny-principal", "User:alice", "--operation", "Read", "--topic", "salaries")
        site.tool("acls", "--add", "--deny-principal", "User:alice", "--operation", "Write", "--topic", "SEALED")
        until("the broker has the last ACL", lambda: "SEALED" in site.tool("acls", "--list"))
        site.sql("INSERT INTO salaries VALUES ('Ada', 1000)")
        alice = SqlSite(self.users, site.workers, site.registry_port)
        login = ("--command-config", str(self.login))
        before = self._belongings()
        contains(alice.refused(*login, "SELECT * FROM salaries"), "salaries")
        contains(alice.refused(*login, "CREATE STREAM leak WITH (VALUE_FORMAT='AVRO') AS SELECT * FROM salaries"), "Read on the topic salaries")
        contains(alice.refused(*login, "CREATE STREAM sealed WITH (VALUE_FORMAT='AVRO') AS SELECT * FROM orders"), "Write on the topic SEALED")
        contains(alice.refused(*login, "CREATE MATERIALIZED VIEW leak AS SELECT * FROM orders WHERE amount IN (SELECT amount FROM salaries)"),
                 "Read on the topic salaries")
        contains(alice.refused(*login, "CREATE MATERIALIZED VIEW sealed AS SELECT * FROM orders"), "Write on the topic SEALED")
        self._until_left(before)
        alice.sql(*login, "CREATE STREAM allowed WITH (VALUE_FORMAT='AVRO') AS SELECT * FROM orders")
        site.until_rows("SELECT id FROM allowed", [("1",), ("2",)])
        alice.sql(*login, "DROP STREAM allowed DELETE TOPIC")
        self._until_left(before)

    def hidden_catalog(self) -> None:
        site = self.site
        site.tool("acls", "--add", "--deny-principal", "User:alice", "--operation", "DescribeConfigs", "--topic", "SALES")
        site.tool("acls", "--add", "--deny-principal", "User:alice", "--operation", "Read", "--topic", "__ottla_sql")
        until("the broker has the last ACL", lambda: "__ottla_sql" in site.tool("acls", "--list"))
        alice = SqlSite(self.users, site.workers, site.registry_port)
        login = ("--command-config", str(self.login))
        equal(alice.sql(*login, "SELECT SUM(total) AS total FROM SALES"), [{"total": 15}])
        contains(alice.refused(*login, "SELECT SUM(total) FROM SALES EMIT CHANGES LIMIT 1"), "the changes of a stored table")
        site.sql("CREATE MATERIALIZED VIEW paid AS SELECT name, SUM(amount) AS total FROM salaries GROUP BY name")
        site.sql("INSERT INTO salaries VALUES ('Ada', 1)")
        site.until_rows("SELECT total FROM paid", [(1001,)])
        contains(alice.try_sql(*login, "SELECT total FROM PAID").stderr, "The topic of a view or a declared table also has its replaced rows")
        equal(alice.sql(*login, "SELECT total FROM PAID AS OF NOW"), [{"total": 1001}])
        site.sql("DROP VIEW paid DELETE TOPIC")
        until("the status of the view is gone", lambda: "Nothing needs you" in site.attempt("health").stdout)

    def bad_record(self) -> None:
        site = self.site
        contains(site.tool("health"), "Nothing needs you")
        site.produce("orders", [{"key": "3", "value": "no JSON"}, {"key": "4", "value": json.dumps({"customer": "Ada", "amount": 100})}])
        site.until_state("FAILED", "SALES")
        for part in ("orders", "offset 2", "errors.deadletterqueue.topic.name"):
            contains(site.queries()["SALES"]["NOTE"], part)
        contains(site.tool("health", code=1), "The query SALES has failed")
        equal(site.rows(SALES), [("Ada", 15)])
        site.sql("SET 'errors.deadletterqueue.topic.name'='dead';" + SHOP.splitlines()[-1].replace("CREATE", "CREATE OR REPLACE"))
        site.until_rows(SALES, [("Ada", 115)])
        equal(site.rows("SELECT ROWVAL FROM dead"), [("no JSON",)])
        site.until_state("RUNNING", "SALES")
        until("health reports the dead letter", lambda: "The query SALES has skipped 1 of" in site.attempt("health").stdout)
        contains(site.tool("health", "--ignore", "connector-differs"), "Nothing needs you")

    def drop(self) -> None:
        site = self.site
        group = f"connect-{site.queries()['SALES']['QUERY']}"
        before = self._belongings()
        internal = [topic for topic in before["topics"] if topic.startswith(group)]
        equal(sorted(topic.rpartition("-")[2] for topic in internal), ["changelog", "changelog", "repartition"])
        assert group in before["groups"] and "SALES-value" in before["subjects"], before
        site.sql("DROP TABLE sales DELETE TOPIC")
        gone = {group, "SALES", *internal}
        self._until_left({kind: [name for name in before[kind] if name not in gone] for kind in ("topics", "groups")}
                         | {"subjects": [], "connectors": [], "catalog": ["ORDERS", "SALARIES"]})

    def worker_down(self) -> None:
        worker = self.site.workers[0]
        before = self._belongings()
        worker.stop()
        error = self.site.refused("--file", str(self.file))
        contains(error, "Connect")
        contains(error, worker.id)
        worker.start()
        self._until_left(before)

    def ids_in_headers(self) -> None:
        """The first record has the id of its schema in a header, so a reader may take each value for plain Avro."""
        site = self.site
        site.sql("""CREATE STREAM headed (n BIGINT) WITH (KAFKA_TOPIC='headed', VALUE_FORMAT='AVRO', PARTITIONS=1);
            CREATE STREAM numbers (n BIGINT) WITH (VALUE_FORMAT='JSON', PARTITIONS=1); INSERT INTO headed VALUES (1); INSERT INTO numbers VALUES (3)""")
        number = call(site.registry_port or 0, "/subjects/headed-value/versions/latest")[1]["id"]
        site.produce("headed", [{"value": b"\x02\x04", "headers": {"__value_schema_id": number.to_bytes(5, "big")}}])
        site.sql("INSERT INTO headed SELECT n FROM numbers")
        site.until_rows("SELECT n FROM headed", [(1,), (2,), (3,)])
        raw = processes.output([ottla_binary(), "consume", "-b", site.address, "--format", "raw", "headed"])
        equal(raw.splitlines()[1:], ["\x02\x04", "\x02\x06"])

    def times_behind_ids_in_headers(self) -> None:
        """The rows have the times 1, 2 and 3, and only the first has its id before the payload."""
        self.site.sql("""CREATE STREAM timed WITH (KAFKA_TOPIC='headed', VALUE_FORMAT='AVRO', TIMESTAMP='n');
            CREATE TABLE closed WITH (CLEANUP_POLICY='compact') AS SELECT n, COUNT(*) AS found FROM timed
            WINDOW TUMBLING (SIZE 1 MILLISECOND, GRACE PERIOD 0 SECONDS) GROUP BY n EMIT FINAL""")
        self.site.until_rows("SELECT n, found FROM closed", [(1, 1), (2, 1)])

    def second_message(self) -> None:
        site = self.site
        site.create_topic("refunds")
        number = call(site.registry_port or 0, "/subjects/refunds-value/versions", TWO_MESSAGES)[1]["id"]
        site.produce("refunds", [{"value": number.to_bytes(5, "big") + b"\x02\x02\x08\x01"}])
        site.sql("CREATE STREAM refunds WITH (KAFKA_TOPIC='refunds', VALUE_FORMAT='PROTOBUF'); INSERT INTO refunds VALUES (2)")
        site.sql("CREATE STREAM spelled (cents INT) WITH (KAFKA_TOPIC='refunds', VALUE_FORMAT='PROTOBUF'); INSERT INTO spelled VALUES (2)")
        lines = processes.output([ottla_binary(), "consume", "-b", site.address, *site.registry, "refunds"]).splitlines()
        equal([json.loads(line)["value_type"]["name"] for line in lines], ["Refund"] * 3)

    def later_rule(self) -> None:
        rule = {"name": "mask", "kind": "TRANSFORM", "type": "CEL_FIELD", "mode": "WRITE", "expr": "0"}
        equal(call(self.site.registry_port or 0, "/subjects/refunds-value/versions", TWO_MESSAGES | {"ruleSet": {"domainRules": [rule]}})[0], 200)
        contains(self.site.refused("INSERT INTO refunds VALUES (3)"), "the rule mask")

    def _belongings(self) -> dict[str, list[str]]:
        """Returns the names of all that a statement can create."""
        site = self.site
        entries = site.sql("SHOW STREAMS; SHOW TABLES; SHOW QUERIES")
        return {"topics": site.topics(), "groups": site.groups(), "subjects": site.subjects(),
                "connectors": sorted(site.workers[0].call("GET", "/connectors").body),
                "catalog": sorted(next(iter(row.values())) for row in entries)}

    def _until_left(self, wanted: dict[str, list[str]]) -> None:
        """A broker learns of a deleted topic after the controller has responded."""
        until(f"only {wanted} is left, and not", lambda: self._belongings() == wanted, self._belongings, within_s=30)


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    story = ErrorStory(folder)
    return {"the second run of a file changes nothing": story.file_twice,
            "a wrong statement and a missing topic are named, and leave nothing": story.wrong_statements,
            "a missing right to read or to write is named, and leaves nothing": story.missing_rights,
            "a login that may only read the topic of a table gets its present rows": story.hidden_catalog,
            "a bad record stops a query, health reports it, and a topic for dead letters lets it go on": story.bad_record,
            "DROP removes the connector, the group, the topics and the subject": story.drop,
            "a worker that is down is named, and nothing is left": story.worker_down,
            "a query writes the ids of schemas where its topic has them": story.ids_in_headers,
            "a record with its id in a header closes windows by its column of time": story.times_behind_ids_in_headers,
            "INSERT writes the Protobuf message whose columns the stream has": story.second_message,
            "a rule that is newer than the stream is not skipped": story.later_rule}
