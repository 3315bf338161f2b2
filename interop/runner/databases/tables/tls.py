"""Logins over TLS, with the certificates that MySQL makes for itself and with some of OpenSSL."""
import pathlib
import shutil

from ... import processes
from ...connect.worker import Worker
from ...servers import Node
from ..servers import MySql, Postgres
from .bench import WORKER, Bench


def modes(node: Node) -> None:
    with Worker(node, "tables-tls", WORKER) as worker:
        worker.start()
        with Postgres(node.directory) as postgres:
            _of_postgres(Bench(node, postgres, worker))
        with MySql(node.directory) as mysql:
            _of_mysql(Bench(node, mysql, worker))


def _expect(bench: Bench, cases: dict[str, str], host: str = "127.0.0.1") -> None:
    """Each case has the parameters of the URL, and a text of its error or nothing."""
    for parameters, expected in cases.items():
        url = f"{bench.database.url.replace('127.0.0.1', host)}?{parameters}"
        errors = " ".join(bench.errors(bench.sink_settings("none") | {"connection.url": url}).values())
        assert expected in errors and bool(expected) == bool(errors), (parameters, errors)


def _certificate(folder: pathlib.Path, name: str) -> tuple[pathlib.Path, pathlib.Path]:
    certificate, key = folder / f"{name}.crt", folder / f"{name}.key"
    processes.output(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
                      "-addext", "subjectAltName=IP:127.0.0.1", "-out", str(certificate), "-keyout", str(key)])
    return certificate, key


def _of_postgres(bench: Bench) -> None:
    database = bench.database
    _expect(bench, {"sslmode=prefer": "", "sslmode=require": "does not offer"})
    (server, server_key), (client, key) = _certificate(database.folder, "server"), _certificate(database.folder, database.USER)
    if database.OWNER:
        shutil.chown(server_key, database.OWNER)
    der = key.with_suffix(".pk8")
    processes.output(["openssl", "pkcs8", "-topk8", "-nocrypt", "-outform", "DER", "-in", str(key), "-out", str(der)])
    database.sql("create user certified")
    (database.data / "pg_hba.conf").write_text("hostssl all certified all trust clientcert=verify-ca\nhostssl all all all scram-sha-256\n")
    database.restart({"ssl": "on", "ssl_cert_file": str(server), "ssl_key_file": str(server_key), "ssl_ca_file": str(client)})
    _expect(bench, {
        "sslmode=disable": "pg_hba.conf", "sslmode=allow": "", "sslmode=require": "", "ssl=true": "invalid peer certificate",
        f"sslmode=verify-full&sslrootcert={server}": "", f"sslmode=verify-ca&sslrootcert={client}": "invalid peer certificate",
        "sslmode=verify-ca&sslrootcert=/none": "no such file", "user=certified": "client certificate",
        f"user=certified&sslcert={client}&sslkey={key}": "", f"user=certified&sslcert={client}&sslkey={der}": "",
    })
    _expect(bench, {f"sslmode=verify-ca&sslrootcert={server}": "", f"sslmode=verify-full&sslrootcert={server}": "not valid for name"}, "localhost")


def _of_mysql(bench: Bench) -> None:
    data, folder = bench.database.data, bench.database.folder
    store, (other, _) = folder / "client.p12", _certificate(folder, "other")
    processes.output(["openssl", "pkcs12", "-export", "-in", str(data / "client-cert.pem"), "-inkey", str(data / "client-key.pem"),
                      "-out", str(store), "-passout", "pass:secret"])
    bench.sql("create user certified identified by 'secret' require x509; grant all on shop.* to certified")
    trust = "trustCertificateKeyStoreUrl=file:"
    _expect(bench, {"useSSL=false": ""})
    bench.sql("set global require_secure_transport = on")
    _expect(bench, {
        "sslMode=DISABLED": "Turn TLS on", "sslMode=PREFERRED": "", "sslMode=REQUIRED": "", f"sslMode=VERIFY_CA&{trust}{data}/ca.pem": "",
        f"sslMode=VERIFY_CA&{trust}{other}": "invalid peer certificate", f"sslMode=VERIFY_IDENTITY&{trust}{data}/ca.pem": "not valid for name",
        "user=certified": "Access denied", f"user=certified&clientCertificateKeyStoreUrl=file:{store}&clientCertificateKeyStorePassword=secret": "",
    })
