"""The table sink and the query source behind PgBouncer, which gives each transaction the next of its sessions."""
import contextlib
import os
from collections.abc import Iterator
from typing import Any

from ... import cache, processes
from ...processes import Process
from ...servers import free_ports
from ..servers import Database
from ..tables.bench import Bench, struct

SESSIONS = 3
STATE = """select current_setting('search_path'), current_setting('IntervalStyle'), current_setting('extra_float_digits'),
           current_setting('TimeZone'), current_setting('lock_timeout'), current_setting('transaction_isolation'),
           current_setting('idle_in_transaction_session_timeout'), (select count(*) from pg_prepared_statements)"""


@contextlib.contextmanager
def pgbouncer(database: Database) -> Iterator[int]:
    """Yields the port of a pooler whose sessions are all open."""
    root = database.folder / "pgbouncer"
    # The server's user cannot read the cache.
    processes.output(["cp", "-r", f"{cache.debian_packages('pgbouncer', 'libevent-2.1-7', 'libc-ares2')}/usr", str(root)])
    (port,) = free_ports(1)
    (root / "users").write_text(f'"{database.USER}" "{database.PASSWORD}"\n')
    (root / "pool.ini").write_text(
        f"[databases]\n* = host=127.0.0.1 port={database.port}\n[pgbouncer]\nlisten_addr=127.0.0.1\nlisten_port={port}\nunix_socket_dir=\n"
        f"auth_type=scram-sha-256\nauth_file=users\npool_mode=transaction\ndefault_pool_size={SESSIONS}\nserver_round_robin=1\n")
    environment = {"PATH": os.defpath, "LD_LIBRARY_PATH": ":".join(map(str, root.glob("lib/*-linux-gnu")))}
    with Process([root / "sbin/pgbouncer", "pool.ini"], database.log, cwd=root, user=database.OWNER, env=environment) as pooler:
        pooler.until("PgBouncer has its sessions", lambda: _is_ready(database, port), pause_s=0.2)
        yield port


def _is_ready(database: Database, port: int) -> bool:
    with contextlib.suppress(database.driver().OperationalError):
        return bool(states(database, port))
    return False


def states(database: Database, port: int) -> list[Any]:
    """Returns what other clients find in each session of the pool. Their open transactions make each take another one."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(database.driver().connect(host="127.0.0.1", port=port, user=database.USER, password=database.PASSWORD,
                                                                 dbname=database.DATABASE, prepare_threshold=None)) for _ in range(SESSIONS)]
        return [client.execute(STATE).fetchone() for client in clients]


def rows_keep_their_schema_and_no_setting_leaks(bench: Bench) -> None:
    bench.sql("""create schema mine; create type mine.mood as enum ('good');
                 create table mine.pooled (id int primary key, mood mine.mood default 'good', at timestamptz default '1970-01-01 00:00:01Z');
                 create table public.pooled (id int); alter database shop set timezone = 'Asia/Tokyo'""")
    with pgbouncer(bench.database) as port:
        before = states(bench.database, port)
        url = {"connection.url": f"jdbc:postgresql://127.0.0.1:{port}/shop?currentSchema=mine&options=-c%20lock_timeout=77s"}
        bench.sink("pooled", url)
        query = "select *, current_setting('lock_timeout') as patience, current_setting('transaction_isolation') as level from pooled"
        bench.source("read", url | {"mode": "incrementing", "incrementing.column.name": "id", "query": query,
                                    "transaction.isolation.mode": "REPEATABLE_READ"})
        numbers = range(1, 2 * SESSIONS)
        for number in numbers:
            bench.send("pooled", (number, struct(id=number)))
            bench.wait_for_rows("select max(id) from mine.pooled", [(number,)])
        assert [value["payload"] for value in bench.wait_for_values("read", len(numbers))] == [
            {"id": number, "mood": "good", "at": 1000, "patience": "77s", "level": "repeatable read"} for number in numbers]
        assert bench.sql("select count(*), to_regclass('public.ottla_connect_offsets') from public.pooled") == [(0, None)]
        assert states(bench.database, port) == before
        assert "restarts at its last commit" not in bench.worker.log.read_text()
        changes = {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "database.hostname": "127.0.0.1",
                   "database.port": str(port), "database.user": bench.database.USER, "database.password": bench.database.PASSWORD,
                   "database.dbname": "shop", "topic.prefix": "pooled"}
        assert "name no pooler" in str(bench.errors(changes))


STORIES = [rows_keep_their_schema_and_no_setting_leaks]
