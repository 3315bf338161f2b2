"""All that the company adds to the files of `ottla secure`. Only the spans of retention are short, so that things expire within a run."""
from ...lake.site import s3_settings
from ...tier import stores

SEGMENT_S = 20
PARTITIONS = 3
LAKE = f"s3://{stores.BUCKET}/lake"
TABLE = ["ottla.lake.enable=true", "ottla.lake.snapshot.retention.ms=60000"]
# The table keeps every record, so that a repeated one shows.
ORDERS_TOPIC = [*TABLE, "ottla.lake.mode=append", "remote.storage.enable=true", f"segment.ms={SEGMENT_S}000", f"local.retention.ms={SEGMENT_S}000"]
CUSTOMERS_TOPIC = [*TABLE, "cleanup.policy=compact", f"segment.ms={SEGMENT_S}000"]
AUDIT = {"ottla.audit.enable": "true"}


def of_region(name: str, store: stores.Store) -> dict[str, str]:
    return {"schema.registry.listeners": "https://:8081", "ottla.lake.location": f"{LAKE}/{name}"} | s3_settings(store)


def of_tier(store: stores.Store) -> dict[str, str]:
    return stores.settings(store.port, "tier/") | {
        "rsm.config.storage.s3.endpoint.url": store.url, "remote.log.storage.system.enable": "true", "log.retention.check.interval.ms": "30000"}


def of_backup(store: stores.Store) -> dict[str, str]:
    keys = {name.replace(".lake.", ".backup."): value for name, value in s3_settings(store).items()}
    return keys | {"ottla.backup.location": f"s3://{stores.BUCKET}/backup", "ottla.backup.retention.ms": "300000"}
