"""Certificates as the manuals of the databases make them, in each mode of TLS."""
import pathlib
import shutil
from typing import NamedTuple

from ... import processes
from ..servers import Database
from ..tables.bench import Bench

MODES = ("disable", "allow", "prefer", "require", "verify-ca", "verify-full")
NEW_KEY = ("-newkey", "rsa:2048", "-nodes")


class Certificate(NamedTuple):
    file: pathlib.Path
    key: pathlib.Path


def self_signed(database: Database, name: str, common_name: str, *extensions: str) -> Certificate:
    made = Certificate(database.folder / f"{name}.crt", database.folder / f"{name}.key")
    added = [word for extension in extensions for word in ("-addext", extension)]
    processes.output(["openssl", "req", "-x509", *NEW_KEY, "-subj", f"/CN={common_name}", *added, "-out", str(made.file), "-keyout", str(made.key)])
    return _given_to(database, made)


def signed(database: Database, authority: Certificate, common_name: str) -> Certificate:
    """Returns a certificate without extensions, which has version 1 if OpenSSL is older than 3.2."""
    made = Certificate(database.folder / "signed.crt", database.folder / "signed.key")
    request = processes.output(["openssl", "req", *NEW_KEY, "-subj", f"/CN={common_name}", "-keyout", str(made.key)])
    processes.output(["openssl", "x509", "-req", "-CA", str(authority.file), "-CAkey", str(authority.key), "-set_serial", "1",
                      "-out", str(made.file)], request)
    return _given_to(database, made)


def _given_to(database: Database, certificate: Certificate) -> Certificate:
    if database.OWNER:
        shutil.chown(certificate.key, database.OWNER)
    return certificate


def error_of(bench: Bench, parameters: str, host: str = "localhost") -> str:
    url = f"{bench.database.url.replace('127.0.0.1', host)}?{parameters}"
    return " ".join(bench.errors(bench.sink_settings("none") | {"connection.url": url}).values())


def libpq_connects(database: Database, host: str, parameters: dict[str, str]) -> bool:
    try:
        database.driver().connect(host=host, hostaddr="127.0.0.1", port=database.port, user=database.USER, password=database.PASSWORD,
                                  dbname=database.DATABASE, **parameters).close()
    except database.driver().OperationalError:
        return False
    return True


def serve(database: Database, certificate: Certificate, hba_type: str = "host", method: str = "scram-sha-256") -> None:
    (database.data / "pg_hba.conf").write_text(f"{hba_type} all all all {method}\n")
    database.restart({"ssl": "on", "ssl_cert_file": str(certificate.file), "ssl_key_file": str(certificate.key)})


def names_are_matched_as_by_libpq(bench: Bench) -> None:
    database = bench.database
    authority = self_signed(database, "authority", "authority")
    common = self_signed(database, "common", "localhost")
    other = self_signed(database, "other", "localhost", "subjectAltName=DNS:other.example")
    address = self_signed(database, "address", "localhost", "subjectAltName=IP:127.0.0.1")
    for certificate, root in ((common, common), (other, other), (address, address), (signed(database, authority, "localhost"), authority),
                              (common, authority)):
        serve(database, certificate)
        for host in ("localhost", "127.0.0.1"):
            for mode in ("verify-ca", "verify-full"):
                error = error_of(bench, f"sslmode={mode}&sslrootcert={root.file}", host)
                expected = libpq_connects(database, host, {"sslmode": mode, "sslrootcert": str(root.file)})
                assert expected != bool(error), (certificate.file.name, host, mode, error)


def transports_are_tried_as_by_libpq(bench: Bench) -> None:
    database = bench.database
    certificate = self_signed(database, "transports", "localhost")
    for hba_type in ("hostssl", "hostnossl", "host"):
        serve(database, certificate, hba_type)
        for mode in MODES:
            error = error_of(bench, f"sslmode={mode}&sslrootcert={certificate.file}")
            expected = libpq_connects(database, "localhost", {"sslmode": mode, "sslrootcert": str(certificate.file)})
            assert expected != bool(error), (hba_type, mode, error)
    for mode, is_encrypted in (("allow", False), ("prefer", True)):
        query = "select ssl from pg_stat_ssl where pid = pg_backend_pid()"
        bench.source(mode, {"mode": "bulk", "query": query, "connection.sslmode": mode})
        assert bench.wait_for_values(mode, 1)[0]["payload"] == {"ssl": is_encrypted}, mode
    assert not error_of(bench, "sslmode=require&sslrootcert=/none")


def required_binding_refuses_each_login_without_it(bench: Bench) -> None:
    certificate = self_signed(bench.database, "binding", "any")
    serve(bench.database, certificate)
    assert not error_of(bench, "sslmode=require&channelBinding=require")
    assert "channelBinding" in error_of(bench, "sslmode=disable&channelBinding=require")
    for method in ("password", "trust"):
        serve(bench.database, certificate, method=method)
        assert "channelBinding" in error_of(bench, "sslmode=require&channelBinding=require"), method


def password_of_a_url_is_not_repeated(bench: Bench) -> None:
    url = bench.database.url
    for settings in ({"connection.url": f"{url}?password=hush"}, {"connection.url": f"{url};password=hush"},
                     {"connection.url": url.replace("//", "//ottla:hush@")}, {"tasks.max": f"{url}?password=hush"}):
        config = bench.sink_settings("none") | settings
        assert bench.errors(config), settings
        assert "hush" not in str(bench.validation(config)), settings
    assert "hush" not in bench.worker.log.read_text()


def mysql_takes_what_its_jdbc_drivers_take(bench: Bench) -> None:
    database = bench.database
    authority = self_signed(database, "authority", "authority")
    common = self_signed(database, "common", "localhost")
    stranger = self_signed(database, "stranger", "stranger")
    unchecked, checks_chain, checks_name, trust = (("REQUIRED", "VERIFY_CA", "VERIFY_IDENTITY", "trustCertificateKeyStoreUrl=file:")
                                                   if database.SCHEME == "mysql" else ("trust", "verify-ca", "verify-full", "serverSslCert="))
    for certificate, root in ((common, common), (signed(database, authority, "localhost"), authority)):
        database.restart({"ssl_cert": str(certificate.file), "ssl_key": str(certificate.key), "ssl_ca": str(root.file)})
        bench.sql("set global require_secure_transport = on")
        for parameters in ("", f"sslMode={unchecked}", f"sslMode={checks_name}&{trust}{root.file}"):
            assert not (error := error_of(bench, parameters)), (parameters, error)
        assert not error_of(bench, f"sslMode={checks_chain}&{trust}{root.file}", "127.0.0.1")
        assert "not valid for name" in error_of(bench, f"sslMode={checks_name}&{trust}{root.file}", "127.0.0.1")
        assert "TLS to the database" in error_of(bench, f"sslMode={checks_chain}&{trust}{stranger.file}")
        assert "Access denied" in error_of(bench, "password=wrong")


OF_POSTGRES = [
    password_of_a_url_is_not_repeated, names_are_matched_as_by_libpq, transports_are_tried_as_by_libpq,
    required_binding_refuses_each_login_without_it,
]
OF_MYSQL = [mysql_takes_what_its_jdbc_drivers_take]
