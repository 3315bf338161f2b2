"""The worker is killed during the snapshot and after it, while writers change the tables."""
import argparse
import functools
import json
import random
import time
from collections.abc import Callable

from ..connect import Checks
from ..connect.kills import SHORTEST_SESSION
from ..connect.worker import Settings
from ..servers import Node
from ..waiting import until
from .debezium import ChangesWorker
from .servers import Database, MariaDb, MySql, Postgres
from .writers import JOURNAL, TABLES, WRITERS, Replay, Writers, connector, topic_prefix

ROWS_PER_KILL = 10_000
# With small chunks, the snapshot outlasts the first half of the kills.
SLOW_SNAPSHOT = {"snapshot.fetch.size": "20"}
GTIDS = {"gtid_mode": "ON", "enforce_gtid_consistency": "ON"}
SERVERS: dict[str, tuple[type[Database], Settings]] = {
    "PostgreSQL": (Postgres, {}), "MySQL with GTIDs": (MySql, GTIDS), "MySQL without GTIDs": (MySql, {}), "MariaDB": (MariaDb, {})}


def checks(options: argparse.Namespace) -> Checks:
    rounds = options.rounds
    return {
        "PostgreSQL alone": functools.partial(of_server, Postgres, {}, rounds),
        "PostgreSQL with a slow synchronous standby, and a failover to it": functools.partial(with_failover, rounds),
        "MySQL with GTIDs": functools.partial(of_server, MySql, GTIDS, rounds),
        "MySQL without GTIDs": functools.partial(of_server, MySql, {}, rounds),
        "MariaDB": functools.partial(of_server, MariaDb, {}, rounds),
    }


class Trial:
    """A connector with its worker and its writers."""

    def __init__(self, node: Node, database: Database, rounds: int) -> None:
        self.node, self.name = node, f"kills{database.port}"
        self.writers = Writers(database, ROWS_PER_KILL * rounds)
        self.worker = ChangesWorker(node, self.name, SHORTEST_SESSION)
        self.kills = {"during the snapshot": 0, "after it": 0}

    def start(self, database: Database) -> None:
        """Returns when the start of the stream is fixed, so that all later changes must get records."""
        self.worker.start()
        self.configure(database, SLOW_SNAPSHOT | {"snapshot.delay.ms": "3600000"})
        self._until("the first offset is committed", lambda: self.worker.offset(self.name))

    def configure(self, database: Database, settings: Settings) -> None:
        constant = {"skipped.operations": "none", "errors.restart.backoff.max.ms": "1000"}
        self.worker.configure(self.name, connector(database, self.name) | constant | settings)

    def kill(self, count: int) -> None:
        """Each kill comes at a random moment after the worker has made progress."""
        for _ in range(count):
            self._until("the connector makes progress", functools.partial(self._has_left, self._progress()))
            time.sleep(random.uniform(0, 0.1))
            self.worker.kill()
            self.worker.start()
            self.kills["during the snapshot" if self._is_copying() else "after it"] += 1

    def complete_snapshot(self, database: Database) -> None:
        self.configure(database, {})
        self._until("the snapshot is complete", lambda: self._progress() and not self._is_copying())

    def check(self, database: Database) -> None:
        prefix, last_id = topic_prefix(database, self.name), self.writers.ids + WRITERS
        self.writers.finish(database)
        # The stream keeps the order of commits, so the journal's last row is the last record of all.
        self._until("the last change has arrived", lambda: f'"id":{last_id},' in self._last_records(prefix + JOURNAL))
        Replay(self.node, prefix).check(database, self.writers)
        print(f"     {self.writers.ids // 2 * len(TABLES)} rows, {len(self.writers.committed)} changes; kills: {self.kills}")

    def _last_records(self, topic: str) -> str:
        end = int(self.node.tool("get-offsets", "--topic", topic).strip().rpartition(":")[2])
        return self.node.tool("console-consumer", "--topic", topic, "--partition", "0", "--offset", str(max(end - 10, 0)),
                              "--isolation-level", "read_committed", "--timeout-ms", "1000")

    def _has_left(self, place: object) -> bool:
        return self._progress() not in (place, None)

    def _is_copying(self) -> bool:
        return "snapshot" in self.worker.offset(self.name)

    def _progress(self) -> object:
        """Returns the place of the snapshot, or else the offset. It also points the writers at that place."""
        offset = self.worker.offset(self.name)
        if place := json.loads(offset.get("ottla_first_copy", "{}")).get("place"):
            key = (place["after"] or ["0"])[0]
            self.writers.focus = (place["table"]["name"], int("".join(filter(str.isdigit, key)) or 0))
            return place
        return offset or None

    def _until(self, what: str, condition: Callable[[], object]) -> None:
        until(what, condition, lambda: (self.worker.offset(self.name), self.worker.trace(self.name)), pause_s=0.02)


def of_server(kind: type[Database], settings: Settings, rounds: int, node: Node) -> None:
    with kind(node.directory, settings) as database:
        trial = Trial(node, database, rounds)
        with trial.worker:
            trial.start(database)
            with trial.writers.running(database):
                trial.configure(database, SLOW_SNAPSHOT)
                trial.kill(rounds - rounds // 2)
                trial.complete_snapshot(database)
                trial.kill(rounds // 2)
            trial.check(database)


def with_failover(rounds: int, node: Node) -> None:
    """Each commit is in the log for 100 ms before it is visible. The primary is lost in the middle of the snapshot."""
    with Postgres(node.directory) as primary:
        trial = Trial(node, primary, rounds)
        with _slow_standby(primary) as standby, trial.worker:
            # The standby gets a new slot only when that advances, which it does not during the first snapshot.
            primary.sql("create publication dbz_publication for all tables")
            primary.sql("select pg_create_logical_replication_slot('debezium', 'pgoutput', failover => true)")
            primary.sql("select pg_switch_wal()")
            until("the standby has the slot", lambda: _advance(primary, standby) and _has_slot(primary, standby), pause_s=0.5)
            for setting in ("synchronous_commit = remote_apply", "synchronous_standby_names = heir", "synchronized_standby_slots = heir"):
                primary.sql(f"alter system set {setting}")
            primary.sql("select pg_reload_conf()")
            trial.start(primary)
            with trial.writers.running(primary):
                trial.configure(primary, SLOW_SNAPSHOT)
                trial.kill(rounds - rounds // 2)
                # The changes from here on are left for the standby to stream.
                trial.worker.kill()
                count = len(trial.writers.committed)
                until("more changes are committed", lambda: len(trial.writers.committed) > count + 50)
            assert _has_slot(primary, standby)
            primary.kill()
            assert standby.sql("select pg_promote()") == [(True,)]
            with trial.writers.running(standby):
                trial.worker.start()
                trial.configure(standby, SLOW_SNAPSHOT)
                trial.kill(rounds // 4)
                trial.complete_snapshot(standby)
                trial.kill(rounds // 2 - rounds // 4)
            trial.check(standby)


def _slow_standby(primary: Postgres) -> Postgres:
    primary.sql("select pg_create_physical_replication_slot('heir', true)")
    login = f"host=127.0.0.1 port={primary.port} user={primary.USER} password={primary.PASSWORD} dbname={primary.DATABASE}"
    return primary.standby({"primary_conninfo": f"{login} application_name=heir", "primary_slot_name": "heir",
                            "hot_standby_feedback": "on", "recovery_min_apply_delay": "100ms"})


def _advance(primary: Postgres, standby: Postgres) -> bool:
    """Moves the slot to the standby's position. Returns false if the standby is still behind it."""
    ((replayed,),) = standby.sql("select pg_last_wal_replay_lsn()::text")
    return bool(primary.sql(f"select pg_replication_slot_advance(slot_name, '{replayed}') from pg_replication_slots "
                            f"where slot_name = 'debezium' and confirmed_flush_lsn <= '{replayed}'"))


def _has_slot(primary: Postgres, standby: Postgres) -> bool:
    """The copy of a slot is kept only if the original has reached the standby's own position, which needs a quiet moment."""
    primary.sql("select pg_log_standby_snapshot()")
    standby.sql("select pg_sync_replication_slots()")
    return bool(standby.sql("select 1 from pg_replication_slots where synced and not temporary"))
