"""Transactions, cancellation, limits and malformed messages."""
import concurrent.futures
import contextlib
import json
import socket
import struct
from collections.abc import Callable

from ..expect import contains, equal
from ..waiting import PATIENCE_S, until
from .statements import result
from .twins import Twins

ENDLESS = "SELECT count(*) FROM generate_series(1, 90000) a(n), generate_series(1, 90000) b(n) WHERE a.n + b.n < 0"
THREADS = 4
START = struct.pack(">II", 18, 3 << 16) + b"user\0ada\0\0"


class Guards:
    def __init__(self, twins: Twins) -> None:
        self.twins = twins

    def transactions(self) -> None:
        with self.twins.connect(self.twins.ours, autocommit=False) as connection:
            connection.execute("SELECT 1")
            with contextlib.suppress(connection.Error), connection.transaction():
                connection.execute("SELECT 1 / 0")
            equal(connection.execute("SELECT count(*) FROM items").fetchall(), [(3,)])
            equal(result(connection, "DROP MATERIALIZED VIEW totals")[:5], "25001")
            equal(result(connection, "SELECT 1")[:5], "25P02")

    def cancellation(self) -> None:
        """If a cancelled or an abandoned query kept its thread, the last one would wait."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            for _ in range(THREADS):
                with self.twins.connect(self.twins.ours) as connection:
                    running = pool.submit(result, connection, ENDLESS)
                    until("the query is cancelled", lambda: connection.cancel_safe() or running.done(), within_s=30)  # noqa: B023
                    contains(running.result(), "57014 canceling")
                self._exchange(START + b"Q" + struct.pack(">I", len(ENDLESS) + 5) + ENDLESS.encode() + b"\0")
            with self.twins.connect(self.twins.ours) as connection:
                equal(pool.submit(result, connection, "SELECT 1").result(30)[1], [(1,)])

    def dashboard(self) -> None:
        def panel(_: int) -> object:
            with self.twins.connect(self.twins.ours) as connection:
                return result(connection, "SELECT count(*) FROM generate_series(1, 50000) n")[1]

        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            equal(list(pool.map(panel, range(20))), [[(50000,)]] * 20)

    def incomplete(self) -> None:
        twins = self.twins
        twins.site.create_topic("shares")
        twins.site.produce("shares", ({"value": json.dumps({"n": n})} for n in (0, 4)))
        with twins.connect(twins.ours) as connection:
            connection.execute("CREATE MATERIALIZED VIEW inverses AS SELECT n, 1 / n AS inverse FROM shares")
            contains(result(connection, "SELECT * FROM inverses"), "22000 The view INVERSES leaves out rows that fail")
            connection.execute("SET ottla.incomplete_results = warning")
            equal(result(connection, "SELECT inverse FROM inverses")[1], [(0.25,)])
            connection.execute("DROP MATERIALIZED VIEW inverses DELETE TOPIC")
        twins.site.tool("topics", "--delete", "--topic", "shares")

    def stalled(self) -> None:
        """Each client asks for one row of a large result, as a driver with a fetch size does, and then waits."""
        def message(tag: bytes, body: bytes) -> bytes:
            return tag + struct.pack(">I", len(body) + 4) + body

        query = b"SELECT repeat('x', 1000) FROM generate_series(1, 2000)"
        first = message(b"P", b"\0" + query + bytes(3)) + message(b"B", bytes(8)) + message(b"E", b"\0\0\0\0\1") + message(b"H", b"")
        with contextlib.ExitStack() as opened:
            clients = [opened.enter_context(socket.create_connection(("127.0.0.1", self.twins.port), timeout=30)) for _ in range(20)]
            for client in clients:
                client.sendall(START + first)
                received = b""
                while not received.endswith(message(b"s", b"")):
                    received += (part := client.recv(4096))
                    assert part, received
            with self.twins.connect(self.twins.ours) as connection, concurrent.futures.ThreadPoolExecutor() as pool:
                equal(pool.submit(result, connection, "SELECT 1").result(10)[1], [(1,)])
            clients[0].sendall(message(b"E", bytes(5)) + message(b"X", b""))
            assert clients[0].makefile("rb").read().count(b"x" * 1000) > 1000

    def dropped(self) -> None:
        twins = self.twins
        create = "CREATE MATERIALIZED VIEW places AS SELECT id, address, address->'zip' AS zip, address->>'city' AS city FROM orders"
        with twins.connect(twins.ours) as ours, twins.connect(twins.theirs) as theirs:
            for _ in range(2):
                for connection in ours, theirs:
                    connection.execute(create)
                equal(*(result(it, "SELECT * FROM places ORDER BY id") for it in (ours, theirs)))
                for connection in ours, theirs:
                    connection.execute("DROP MATERIALIZED VIEW places")
                equal(result(ours, "SELECT * FROM places")[:5], "42P01")
            twins.site.tool("topics", "--create", "--topic", "PLACES", "--config", "cleanup.policy=compact")
            contains(result(ours, create), "the topic PLACES exists already")
            twins.site.sql("CREATE MATERIALIZED VIEW places AS SELECT id FROM orders")
            contains(result(ours, "DROP MATERIALIZED VIEW places"), "Add DELETE TOPIC")
            ours.execute("DROP MATERIALIZED VIEW places DELETE TOPIC")

    def limits(self) -> None:
        contains(self._exchange(START + b"Q\x7f\xff\xff\xff"), "C54000")
        contains(self._exchange(START + b"B\0\0\0\x08\0\0\xff\xff"), "C08P01")
        equal(self._exchange(b"\x7f\xff\xff\xff"), "")
        with socket.create_connection(("127.0.0.1", self.twins.port), timeout=PATIENCE_S) as silent, contextlib.ExitStack() as opened:
            try:
                for _ in range(41):
                    opened.enter_context(self.twins.connect(self.twins.ours))
                raise AssertionError("the connections have no limit")
            except self.twins.psycopg.OperationalError as error:
                contains(str(error), "ottla.connections.max")
            equal(silent.recv(1), b"")

    def _exchange(self, request: bytes) -> str:
        """Sends bytes, closes that direction, and returns the whole response."""
        with socket.create_connection(("127.0.0.1", self.twins.port), timeout=PATIENCE_S) as raw:
            raw.sendall(request)
            raw.shutdown(socket.SHUT_WR)
            return raw.makefile("rb").read().decode(errors="replace")


def checks(twins: Twins) -> dict[str, Callable[[], None]]:
    guards = Guards(twins)
    return {"guards: a transaction has savepoints, and changes no view": guards.transactions,
            "guards: a cancelled or abandoned query ends": guards.cancellation,
            "guards: twenty panels wait their turn": guards.dashboard,
            "guards: clients that take no rows block no other": guards.stalled,
            "guards: a dropped view leaves no rows": guards.dropped,
            "guards: an incomplete result is an error": guards.incomplete,
            "guards: messages, connections and the time of a login have limits": guards.limits}
