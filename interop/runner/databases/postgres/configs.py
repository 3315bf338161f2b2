"""Configs as a user of Debezium has them."""
from ...connect.worker import Settings
from ...waiting import until
from ..debezium import JSON, ChangesWorker
from ..servers import Postgres

CLASS = "io.debezium.connector.postgresql.PostgresConnector"
WITHOUT_SCHEMAS = {"key.converter": JSON, "key.converter.schemas.enable": "false",
                   "value.converter": JSON, "value.converter.schemas.enable": "false"}


def config(database: Postgres, name: str, settings: Settings | None = None) -> Settings:
    """Returns the config of a connector whose topics and slot have this name."""
    return {
        "connector.class": CLASS,
        "plugin.name": "pgoutput",
        "database.hostname": "127.0.0.1",
        "database.port": str(database.port),
        "database.user": database.USER,
        "database.password": database.PASSWORD,
        "database.dbname": database.DATABASE,
        "topic.prefix": name,
        "slot.name": name,
    } | (settings or {})


def wait_for_reader(database: Postgres, worker: ChangesWorker, name: str) -> None:
    """Returns when the connector streams from its slot."""
    streaming = "select 1 from pg_replication_slots join pg_stat_replication on pid = active_pid where slot_name = %s and state <> 'startup'"
    until(f"{name} streams", lambda: database.sql(streaming, name), lambda: worker.trace(name), pause_s=0.2)
