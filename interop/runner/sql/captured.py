"""A view of a captured table equals that table in PostgreSQL, or has stopped with a remedy that works. So does its bare `SELECT`."""
import functools
import json
import pathlib
from collections.abc import Callable

from .. import processes
from ..databases.servers import Postgres
from ..expect import contains, equal
from ..waiting import until
from .site import SqlSite, ordered, single_node, start_services

CONVERTERS = {"json": "org.apache.kafka.connect.json.JsonConverter", "avro": "io.confluent.connect.avro.AvroConverter"}
TOPIC = "shop.public.tickets"
PRESENT = f"{TOPIC} AS OF NOW"
TABLES = """
    CREATE TABLE signals (id serial PRIMARY KEY, type text, data text);
    CREATE TABLE tickets (id int PRIMARY KEY, status text DEFAULT 'new', cents int, spare int, body text, image bytea, numbers int[], note text);
    ALTER TABLE tickets ALTER body SET STORAGE EXTERNAL, ALTER image SET STORAGE EXTERNAL, ALTER numbers SET STORAGE EXTERNAL"""
# PostgreSQL stores the three large values of these rows apart, and its log omits those that an update leaves unchanged.
ROWS = """INSERT INTO tickets (id, status, cents, body, image, numbers) SELECT n, 'open', 100 * n, repeat('refund ', 500 + n),
    convert_to(repeat('x', 3000 + n), 'UTF8'), array_fill(7, ARRAY[1000 + n]) FROM generate_series({0}, {1}) n"""
VIEWS = {
    "sizes": "SELECT id, status, LENGTH(body) AS body, LENGTH(image) AS image, CARDINALITY(numbers) AS numbers FROM {0}",
    "totals": "SELECT status, COUNT(*) AS n, SUM(cents) AS cents FROM {0} GROUP BY 1",
    "refunds": "SELECT MAX(LENGTH(body)) AS longest, COUNT(*) AS n FROM {0} WHERE status = 'open' AND body LIKE 'refund%'",
}


class CapturedStory:
    """The table `tickets`, and its source with the defaults of a converter."""

    def __init__(self, site: SqlSite, database: Postgres, converter: str, partitions: int) -> None:
        self.site = site
        self.database = database
        self.partitions = partitions
        self.views = dict(VIEWS)
        self.source = {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector", "database.hostname": "127.0.0.1",
            "database.port": str(database.port), "database.user": database.USER, "database.password": database.PASSWORD,
            "database.dbname": database.DATABASE, "topic.prefix": "shop", "table.include.list": "public.tickets",
            "signal.data.collection": "public.signals"}
        for part in "key", "value":
            self.source |= {f"{part}.converter": CONVERTERS[converter], f"{part}.converter.schema.registry.url": site.registry[1]}

    def run(self) -> None:
        for step in (self._create, self._large_values, self._changed_keys, self._wider_key, self._truncate, self._unused_columns,
                     self._added_columns, self._renamed_column, self._reused_name, self._dropped_column, self._other_primary_key):
            step()
            self._until_equal()
            print(f"     {step.__name__.strip('_')}: equal", flush=True)

    def _create(self) -> None:
        self.database.sql(f"{TABLES}; {ROWS.format(1, 6)}")
        self.site.create_topic(TOPIC, self.partitions)
        self.site.create_topic("shop.public.signals", 1)
        self.site.workers[0].configure("source", self.source)
        self._until_copied()
        warnings = "".join(self._define(view, select) for view, select in VIEWS.items())
        contains(warnings, "The connector source skips truncates")
        contains(warnings, f"A NULL in (status) reaches {TOPIC} as the column's default")
        contains(self.site.try_sql("EXPLAIN sizes").stderr, "by (id)")

    def _large_values(self) -> None:
        """The rows also leave the condition of a view, and return without their values."""
        self.database.sql("UPDATE tickets SET status = 'done'")
        self._until_equal()
        self.database.sql("UPDATE tickets SET status = 'open' WHERE id > 2; UPDATE tickets SET body = 'short' WHERE id = 6")

    def _changed_keys(self) -> None:
        self.database.sql("UPDATE tickets SET id = id + 10; UPDATE tickets SET id = id + 10, cents = 1 WHERE id > 13; UPDATE tickets SET id = 1 WHERE id = 25")

    def _wider_key(self) -> None:
        """Only the view that selects the key needs a wider column."""
        self.database.sql("ALTER TABLE tickets ALTER id TYPE bigint; DELETE FROM tickets WHERE id = 11; UPDATE tickets SET cents = 250 WHERE id = 13")
        self._until_equal()
        self.database.sql("INSERT INTO tickets (id, cents) VALUES (5000000000, 1)")
        self._until_stopped("sizes", "REFRESH")
        self.site.sql("REFRESH MATERIALIZED VIEW sizes")

    def _truncate(self) -> None:
        """The source gets the setting that CREATE has named. All changes of a transaction may have the same timestamp."""
        worker = self.site.workers[0]
        process = "SELECT active_pid FROM pg_replication_slots"
        former = self.database.sql(process)
        worker.configure("source", self.source | {"skipped.operations": "none"})
        until("the source has started again", lambda: self.database.sql(process) not in (former, [(None,)]))
        self.database.sql("TRUNCATE tickets")
        self._until_equal()
        self.database.sql(f"{ROWS.format(1, 6)}; TRUNCATE tickets; {ROWS.format(5, 9)}")

    def _unused_columns(self) -> None:
        self.database.sql("ALTER TABLE tickets DROP spare; ALTER TABLE tickets RENAME note TO remark; UPDATE tickets SET cents = 5 WHERE id = 5")

    def _added_columns(self) -> None:
        self.database.sql("ALTER TABLE tickets ADD owner text, ADD urgency int NOT NULL DEFAULT 3; UPDATE tickets SET owner = 'Ada', urgency = 1 WHERE id = 5")
        self._until_equal()
        until("an event has the columns", lambda: "Ada" in self.site.try_sql(f"SELECT owner FROM {PRESENT}").stdout)
        self._define("owners", "SELECT id, owner FROM {0}")
        self._until_equal()
        self._define("urgencies", "SELECT id, urgency FROM {0}")
        if self._differences():
            self._snapshot_for("urgencies")

    def _renamed_column(self) -> None:
        self.database.sql("ALTER TABLE tickets RENAME cents TO amount; UPDATE tickets SET amount = 6 WHERE id = 6")
        self._until_stopped("totals", "no longer has the column cents")
        self._define("totals", VIEWS["totals"].replace("(cents)", "(amount)"))
        self._snapshot_for("totals")

    def _reused_name(self) -> None:
        self.database.sql("ALTER TABLE tickets DROP amount; ALTER TABLE tickets ADD amount int; UPDATE tickets SET amount = 8 WHERE id = 8")
        self._until_stopped("totals", "may have got the name amount")
        self._snapshot()
        self.site.sql("REFRESH MATERIALIZED VIEW totals")

    def _dropped_column(self) -> None:
        self.database.sql("ALTER TABLE tickets DROP owner; UPDATE tickets SET amount = 7 WHERE id = 7")
        self._until_stopped("owners", "CAST(NULL AS STRING)")
        self._define("owners", "SELECT id, CAST(NULL AS text) AS owner FROM {0}")

    def _other_primary_key(self) -> None:
        self.database.sql("ALTER TABLE tickets DROP CONSTRAINT tickets_pkey, ADD PRIMARY KEY (id, urgency); UPDATE tickets SET urgency = 9 WHERE id = 8")
        for view in self.views:
            self._until_stopped(view, "Empty the topic, take a new snapshot of the table, and create each view anew")
        self.site.delete_records(TOPIC)
        self._snapshot()
        self._until_copied()
        for view, select in self.views.items():
            self.site.sql(f"DROP VIEW {view} DELETE TOPIC")
            self._define(view, select)

    def _define(self, view: str, select: str) -> str:
        """Returns the warnings."""
        self.views[view] = select
        done = self.site.try_sql(f"CREATE OR REPLACE MATERIALIZED VIEW {view} AS {select.format(PRESENT)}")
        assert done.returncode == 0, done.stderr
        return done.stderr

    def _snapshot(self) -> None:
        tables = json.dumps({"data-collections": ["public.tickets"]})
        self.database.sql("INSERT INTO signals (type, data) VALUES ('execute-snapshot', %s)", tables)

    def _snapshot_for(self, view: str) -> None:
        """No event has the value of the column in the older rows, and each reader is told so."""
        for select in f"SELECT * FROM {view}", self.views[view].format(PRESENT):
            contains(self.site.try_sql(select).stderr, "take a new snapshot")
        self._snapshot()

    def _until_copied(self) -> None:
        ((count,),) = self.database.sql("SELECT COUNT(*) FROM tickets")
        until("the snapshot", lambda: len(self.site.try_sql(f"SELECT id FROM {PRESENT}").stdout.splitlines()) == count, self._status)

    def _until_stopped(self, view: str, remedy: str) -> None:
        name = view.upper()
        until(f"{name} stops", lambda: self.site.queries()[name]["STATE"] == "FAILED", self._status, within_s=60)
        contains(self.site.queries()[name]["NOTE"], remedy)
        contains(self.site.try_sql(f"SELECT * FROM {name}").stderr, f"The view {name} has failed")

    def _until_equal(self) -> None:
        until("the views equal PostgreSQL:", lambda: not self._differences(), lambda: f"{self._differences()} {self._status()}", within_s=60)
        equal({row["STATE"] for row in self.site.queries().values()}, {"RUNNING"})

    def _differences(self) -> str:
        """Describes the first query that has other rows than PostgreSQL, or a warning."""
        for view, select in self.views.items():
            wanted = ordered(self.database.sql(select.format("tickets")))
            for ours in f"SELECT * FROM {view}", select.format(PRESENT):
                done = self.site.try_sql(ours)
                found = ordered(tuple(json.loads(line).values()) for line in done.stdout.splitlines())
                if found != wanted or done.stderr:
                    return f"{ours} has {found} instead of {wanted}. {done.stderr}"
        return ""

    def _status(self) -> str:
        return f"{self.site.workers[0].trace('source')} {[(name, row['STATE'], row['NOTE']) for name, row in self.site.queries().items()]}"


@processes.scope()
def _run(folder: pathlib.Path, converter: str, partitions: int) -> None:
    node, site = single_node(folder)
    node.start_new("ottla")
    start_services(site)
    with Postgres(folder) as database:
        CapturedStory(site, database, converter, partitions).run()


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    return {f"{converter}, partitions={partitions}: views follow large values, TRUNCATE, changed keys and ALTER TABLE":
            functools.partial(_run, folder / f"{converter}-{partitions}", converter, partitions)
            for converter, partitions in (("json", 1), ("avro", 3), ("json", 3), ("avro", 1))}
