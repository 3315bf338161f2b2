"""Tiered storage and the lake on Azure and Google, with each kind of credentials. Every address is one of an emulator."""
import json
import pathlib
import shutil

from .. import processes
from ..programs import ottla_binary
from ..servers import Node
from ..tally import Tally
from . import emulators, stores
from .broker import SETTINGS, WITH_TABLE, Broker, Topic
from .s3 import KEYS, MIB

PACKAGE = "io.aiven.kafka.tieredstorage.storage"


def run(folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks of both clouds; false at the first that fails."""
    return (tally.check("clouds: Azurite serves the tier, the lake and a restore", lambda: _azure(folder / "azure"))
            and tally.check("clouds: Google's XML API does", lambda: _google(folder / "google")))


@processes.scope()
def _azure(folder: pathlib.Path) -> None:
    server = emulators.Azurite(folder / "server")
    place = {"backend.class": f"{PACKAGE}.azure.AzureBlobStorage", "azure.container.name": stores.BUCKET}
    account = place | {"azure.account.name": emulators.ACCOUNT, "azure.endpoint.url": server.url}
    keyed = account | {"azure.account.key": emulators.KEY}
    connection = f"AccountName={emulators.ACCOUNT};AccountKey={emulators.KEY};BlobEndpoint={server.url};"
    for settings in (keyed, place | {"azure.connection.string": connection}, account | {"azure.sas.token": server.sas_token()}):
        _check(folder, settings)
    _check(folder, keyed | {"azure.account.key": "d3Jvbmc="}, "check rsm.config.storage.azure.account.key")
    _check(folder, keyed | {"azure.container.name": "absent"}, "correct rsm.config.storage.azure.container.name")
    _use(folder, keyed)


@processes.scope()
def _google(folder: pathlib.Path) -> None:
    server = emulators.Google(folder / "server")
    place = {"backend.class": f"{PACKAGE}.gcs.GcsStorage", "gcs.bucket.name": stores.BUCKET, "gcs.endpoint.url": f"http://{server.address}"}
    file = folder / "credentials.json"
    filed = place | {"gcs.credentials.path": str(file)}
    file.write_text('{"access_token": "revoked"}')
    _check(folder, filed, "check rsm.config.storage.gcs.credentials.path")
    _check(folder, place | {"gcs.credentials.json": '{"access_token": "given"}'})
    _check(folder, place | {"gcs.credentials.default": "true"}, variables={"GCE_METADATA_HOST": server.address, "GCE_METADATA_IP": server.address})
    assert server.tokens == {"given", "of-the-instance"}, server.tokens
    # A service account signs its own tokens, so no issuer is asked.
    file.write_text(json.dumps({"type": "service_account", "client_email": "lane@example.invalid", "private_key_id": "1",
                                "private_key": (KEYS / "private.pem").read_text()}))
    _use(folder, filed)
    assert any(token.count(".") == 2 for token in server.tokens), server.tokens


def _named(settings: dict[str, str]) -> dict[str, str]:
    return {f"rsm.config.storage.{name}": value for name, value in settings.items()}


def _check(folder: pathlib.Path, settings: dict[str, str], remedy: str = "", variables: dict[str, str] | None = None) -> None:
    """Runs `tier check` without the machine's environment. It must fail exactly if a remedy is expected."""
    node = Node(folder / "check", SETTINGS | _named(settings))
    environment = [f"{name}={value}" for name, value in (variables or {}).items()]
    checked = processes.run(["env", "-i", *environment, ottla_binary(), "tier", "check", node.properties])
    assert checked.returncode == bool(remedy) and remedy in checked.stdout, checked


def _use(folder: pathlib.Path, settings: dict[str, str]) -> None:
    """The first segment needs an upload in parts, and the lake takes the store of the tier."""
    broker = Broker(folder / "node", _named(settings))
    topic = Topic(broker.address, "orders", f"--config=segment.bytes={9 * MIB}", *WITH_TABLE)
    topic.write(10)
    topic.tier(0)
    topic.until_remote(topic.count - 1)
    topic.until_rows(topic.count)
    assert not broker.problems(), broker.problems()
    broker.stop()
    shutil.rmtree(broker.data)
    broker.format("ottla", ["--from-tier"])
    broker.start("ottla")
    topic.read()
