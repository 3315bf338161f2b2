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
            "guards: an incomplete result is an error": guards.incomplete,
            "guards: messages, connections and the time of a login have limits": guards.limits}
