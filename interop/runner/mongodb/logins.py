"""A server with users and TLS."""
import json
import pathlib

from .. import processes
from ..sinks.topics import SinkWorker
from .faults import numbered, numbers
from .mongod import Mongod, driver
from .rig import Rig, running

PASSWORD = "open-sesame"
WRONG_PASSWORD = "open-barley"


def check(plain: Rig) -> None:
    folder = plain.node.directory
    flags = ["--keyFile", str(folder / "members"), "--tlsMode", "allowTLS", "--tlsCAFile", str(folder / "ca.crt"),
             "--tlsCertificateKeyFile", str(folder / "server.pem")]
    write_keys(folder)
    with Mongod(folder, flags=flags) as server, SinkWorker(plain.node, "logins") as worker:
        add_users(server)
        rig = Rig(plain.node, server)
        rig.produce("logins", numbered(range(3)))
        wrong = rig.sink("shop", "logins", {"connection.uri": f"mongodb://narrow:{WRONG_PASSWORD}@{server.address}/shop"})
        response = worker.call("PUT", "/connectors/wrong/config", json.dumps(wrong))
        assert response.status == 400 and "refuses the login" in response.body["message"], response
        assert "needs a login" in str(worker.call("PUT", "/connectors/nobody/config", json.dumps(rig.sink("shop", "logins"))).body)
        # This user has no rights for the offsets, and none for another collection.
        narrow = {"connection.uri": f"mongodb://narrow:{PASSWORD}@{server.address}/shop?socketTimeoutMS=1000"}
        running(worker, "narrow", rig.sink("shop", "logins", narrow))
        assert numbers(rig, "shop", "logins", 3) == [0, 1, 2]
        worker.configure("other", rig.sink("shop", "logins", narrow | {"collection": "other", "errors.tolerance": "all"}))
        worker.wait_for_words("other", "FAILED", "its roles")
        source = rig.source("shop", "logins", {"connection.uri": f"{server.uri}/?tls=true&authMechanism=MONGODB-X509", "startup.mode": "copy_existing"})
        worker.configure("tls", source)
        worker.wait_for_words("tls", "RUNNING", "certificate")
        worker.configure("tls", source | {"connection.ssl.truststore": str(folder / "ca.crt"), "connection.ssl.keystore": str(folder / "client.p12"),
                                          "connection.ssl.keystorePassword": PASSWORD})
        rig.wait_for_records("shop.logins", 3)
        shown = worker.log.read_text() + str(response.body)
    assert PASSWORD not in shown and WRONG_PASSWORD not in shown, "a secret is shown"


def write_keys(folder: pathlib.Path) -> None:
    def certify(name: str, *more: str) -> None:
        processes.output(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", f"/O={name}", "-keyout", f"{folder}/{name}.key",
                          "-out", f"{folder}/{name}.crt", *more])
        (folder / f"{name}.pem").write_text((folder / f"{name}.crt").read_text() + (folder / f"{name}.key").read_text())

    certify("ca")
    for name in ("server", "client"):
        certify(name, "-CA", f"{folder}/ca.pem", "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE")
    processes.output(["openssl", "pkcs12", "-export", "-in", f"{folder}/client.pem", "-out", f"{folder}/client.p12", "-passout", f"pass:{PASSWORD}"])
    (folder / "members").write_text("secretofthemembers")
    (folder / "members").chmod(0o600)


def add_users(server: Mongod) -> None:
    server.client.admin.command("createUser", "root", pwd=PASSWORD, roles=["root"])
    server.client.close()
    server.client = driver().MongoClient(server.uri, username="root", password=PASSWORD)
    privilege = {"resource": {"db": "shop", "collection": "logins"}, "actions": ["insert", "update", "remove"]}
    server.client.shop.command("createRole", "narrow", privileges=[privilege], roles=[])
    server.client.shop.command("createUser", "narrow", pwd=PASSWORD, roles=["narrow"])
    server.client["$external"].command("createUser", "O=client", roles=[{"role": "read", "db": "shop"}])
