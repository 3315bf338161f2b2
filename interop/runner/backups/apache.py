"""`ottla backup` reads Apache Kafka with the rights that the manual names, and writes encrypted objects to S3."""
import pathlib
from collections.abc import Callable

from .. import processes
from ..expect import contains, equal
from ..mirrors import records, sites
from ..programs import REPOSITORY, ottla_binary
from ..servers import write_properties
from ..tier import stores

LOCATION = f"s3://{stores.BUCKET}/backups"
KEYS = REPOSITORY / "crates/node/tier/tests/data/plugin"
ENCRYPTION = {"ottla.backup.encryption.enabled": "true", "ottla.backup.encryption.key.pair.id": "one", "ottla.backup.encryption.key.pairs": "one"} | {
    f"ottla.backup.encryption.key.pairs.one.{half}.key.file": str(KEYS / f"{half}.pem") for half in ("public", "private")}


def bucket_settings(port: int) -> dict[str, str]:
    """Returns the settings of a backup in a store on loopback."""
    return {"ottla.backup.location": LOCATION, "ottla.backup.s3.endpoint.url": f"http://127.0.0.1:{port}", "ottla.backup.s3.region": stores.REGION,
            "ottla.backup.s3.access.key.id": stores.ACCESS_KEY, "ottla.backup.s3.secret.access.key": stores.SECRET_KEY}


def story(folder: pathlib.Path, _rounds: int) -> dict[str, Callable[[], None]]:
    store = stores.Minio(folder / "store")
    source = sites.secured_kafka(folder / "source", 1)
    target = sites.ottla(folder / "target", 1, sites.AUTHORIZER)
    config = folder / "backup.properties"
    write_properties(config, bucket_settings(store.port) | ENCRYPTION)
    once = [ottla_binary(), "backup", "--once", "--config", str(config), "--bootstrap-server", source.origin[1], "--command-config", source.origin[3]]

    def back_up() -> None:
        source.tool("acls", "--add", "--allow-principal", "User:mover", "--group", "ottla-backup", "--resource-pattern-type", "prefixed", "--operation", "Read")
        source.tool("configs", "--alter", "--user", "alice", "--add-config", "producer_byte_rate=1000")
        source.create("mixed", records.PARTITIONS, "retention.ms=-1")
        source.create("table", records.PARTITIONS, "cleanup.policy=compact")
        load = records.Mixed(source, "mixed", "table")
        for _ in range(3):
            load.write()
            load.transact()
            records.write(source, "mixed", ["plain secret"])
            contains(processes.output(once), "is current")
        load.finish()
        processes.output(once)
        assert not any(b"plain secret" in store.get(key) for key in store.all_keys("backups/"))

    def refuse() -> None:
        write_properties(folder / "keyless.properties", bucket_settings(store.port))
        contains(target.tool("restore", "--config", str(folder / "keyless.properties"), code=1), "encrypted for the key pair one")
        contains(target.tool("restore", "--config", str(config), "--from", f"{LOCATION}-typo", code=1), "has no backup")
        contains(target.tool("restore", "--config", str(config), "--override", "ottla.backup.s3.secret.access.key=wrong", code=1), "the store fails")
        equal(target.tool("topics", "--list").strip(), "")
        contains(source.tool("restore", "--config", str(config), "--topic", "mixed", "--as", "copy", code=1), "all nodes must run Ottla")

    def restore() -> None:
        contains(target.tool("restore", "--config", str(config)), "Set them anew for mover")
        for topic in ("mixed", "table"):
            records.check_bytes(source, target, topic)
        for words in (("acls", "--list"), ("configs", "--describe", "--user", "alice")):
            equal(sorted(target.tool(*words).splitlines()), sorted(source.tool(*words).splitlines()))
        equal(target.overrides("mixed")["retention.ms"], "-1")

    return {"points are added, and no record is readable in the bucket": back_up,
            "a missing key, a wrong location and a wrong target change nothing": refuse,
            "batches, settings, ACLs and quotas come back": restore}
