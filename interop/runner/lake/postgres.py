"""A table of PostgreSQL passes our connector into the lake while the node with the worker and the lake is killed."""
import hashlib
import json
import pathlib
import random
import time
import urllib.request

from ..background import repeated
from ..databases.servers import Postgres
from ..servers import free_ports
from ..waiting import until
from .site import LakeSite, running

TOPIC = "shop.public.items"
TABLE = ("CREATE TABLE items (id int PRIMARY KEY, n int, price numeric(10, 2), at timestamptz, local timestamp, day date, uid uuid, "
         "tags text[], large text); ALTER TABLE items ALTER large SET STORAGE EXTERNAL")
CHANGES = ["ALTER TABLE items ADD note text", "ALTER TABLE items ALTER n TYPE bigint", "ALTER TABLE items ALTER price TYPE numeric(20, 2)",
           "UPDATE items SET note = 'n' || id, n = 5000000000 WHERE id < 20"]


def _change(database: Postgres) -> None:
    key = random.randrange(60)
    large = "".join(hashlib.sha256(random.randbytes(8)).hexdigest() for _ in range(60))
    database.sql(random.choice([
        f"INSERT INTO items VALUES ({key}, 0, -1.25, now(), now(), now(), gen_random_uuid(), '{{a,b}}', '{large}') ON CONFLICT DO NOTHING",
        # The log leaves out the large value of this update.
        f"UPDATE items SET n = n + 1, price = price + 0.01 WHERE id BETWEEN {key} AND {key + 3}",
        f"DELETE FROM items WHERE id = {key} AND id % 3 = 0"]))


def _connect(url: str, database: Postgres, converter: str) -> None:
    config = {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "database.hostname": "127.0.0.1", "database.port": database.port,
              "database.user": database.USER, "database.password": database.PASSWORD, "database.dbname": database.DATABASE,
              "topic.prefix": "shop", "key.converter": converter, "value.converter": converter}
    request = urllib.request.Request(f"{url}/connectors/shop/config", json.dumps(config).encode(), {"Content-Type": "application/json"}, method="PUT")
    urllib.request.urlopen(request, timeout=120).close()


def _compare(site: LakeSite, database: Postgres) -> None:
    database.sql("INSERT INTO items (id) VALUES (1000)")
    path = site.path("shop_public_items")
    until("the last row arrives", lambda: site.readers.sql(f"SELECT 1 FROM iceberg_scan('{path}') WHERE _kafka_key = '{{\"id\":1000}}'"),
          lambda: site.report(TOPIC), pause_s=0.5)
    names = ["id", "n", "price", "at", "local", "day", "uid", "tags", "large", "note"]
    found = sorted(tuple(row[name] for name in names) for row in site.rows(TOPIC))
    wanted = database.sql(f"SELECT {', '.join(names)} FROM items ORDER BY id")
    assert found == wanted, f"{len(found)} rows for {len(wanted)}: {[pair for pair in zip(found, wanted, strict=False) if pair[0] != pair[1]][:1]}"


def run(folder: pathlib.Path, rounds: int, converter: str) -> None:
    """Each kill also loses the index."""
    worker = f"http://127.0.0.1:{free_ports(1)[0]}"
    settings = {"ottla.quick.start": "local", "ottla.connect.listeners": worker, "ottla.console.listeners": "", "ottla.rest.listeners": "",
                "ottla.connect.offset.flush.interval.ms": "500", "ottla.connect.scheduled.rebalance.max.delay.ms": "0"}
    with running(folder, settings=settings) as site, Postgres(folder) as database:
        database.sql(TABLE)
        database.sql("INSERT INTO items (id, n) VALUES (100, 0)")
        site.create(TOPIC, partitions=2)
        _connect(worker, database, converter)
        hint = pathlib.Path(site.path("shop_public_items")) / "metadata" / "version-hint.text"
        until("the snapshot arrives", lambda: site.status(TOPIC).get("ROWS") == "1", lambda: site.report(TOPIC), pause_s=0.25)
        changes = {rounds * (number + 1) // (len(CHANGES) + 1): CHANGES[:number + 1] for number in range(len(CHANGES))}
        done = 0
        with repeated(lambda: _change(database), pause_s=0.02), database.connect() as other:
            for number in range(rounds):
                for statement in changes.get(number, [])[done:]:
                    other.execute(statement)
                    done += 1
                before = hint.read_text()
                until("the table advances", lambda before=before: hint.read_text() != before, lambda: site.report(TOPIC))  # type: ignore[misc]
                time.sleep(random.random())
                site.cluster.kill()
                site.cluster.start_again(site.cluster.nodes)
        _compare(site, database)
