"""MIT's KDC on the loopback interface, with files of its own and without DNS."""
import os
import pathlib

from .. import cache, processes
from ..processes import Process
from ..servers import free_ports, listens

# The KDC with its tools, and kcat on a librdkafka that has GSSAPI, each with its libraries.
PACKAGES = ("krb5-kdc", "krb5-admin-server", "krb5-user", "libkrb5-3", "libk5crypto3", "libkrb5support0", "libgssapi-krb5-2",
            "libgssrpc4", "libkadm5srv-mit12", "libkadm5clnt-mit12", "libkdb5-10", "libverto1", "libverto-libev1", "libev4", "libss2",
            "libcom-err2", "libkeyutils1", "kcat", "librdkafka1", "libsasl2-2", "libsasl2-modules-gssapi-mit", "libyajl2", "libavro23",
            "libjansson4", "libsnappy1v5")
CIPHERS = ("aes256-cts-hmac-sha1-96", "aes128-cts-hmac-sha1-96", "aes256-cts-hmac-sha384-192", "aes128-cts-hmac-sha256-128")
MODULE = "com.sun.security.auth.module.Krb5LoginModule required"


class Realm:
    """A realm and its KDC. `config` is the `krb5.conf` of its clients and services."""

    def __init__(self, folder: pathlib.Path, name: str) -> None:
        self.folder = folder
        self.name = name
        self.port = free_ports(1)[0]
        self.config = folder / "krb5.conf"
        self.log = folder / "kdc.log"
        self._root = cache.debian_packages(*PACKAGES)
        self._process: Process | None = None
        folder.mkdir(parents=True)
        self.config.write_text(self.profile())
        (folder / "kdc.conf").write_text(self._kdc_profile())
        self.run("kdb5_util", "create", "-s", "-P", "master")

    def profile(self, defaults: str = "", others: tuple["Realm", ...] = ()) -> str:
        """Returns a `krb5.conf` with further lines in `[libdefaults]`, and the KDCs of other realms."""
        realms = "".join(f"  {realm.name} = {{\n    kdc = 127.0.0.1:{realm.port}\n  }}\n" for realm in (self, *others))
        return (f"[libdefaults]\n  default_realm = {self.name}\n  dns_lookup_kdc = false\n  dns_lookup_realm = false\n  rdns = false\n"
                f'  dns_canonicalize_hostname = false\n  qualify_shortname = ""\n  udp_preference_limit = 1\n  {defaults}\n'
                f"[realms]\n{realms}")

    def _kdc_profile(self) -> str:
        plugins = next(self._root.glob("usr/lib/*/krb5/plugins/kdb"))
        return (f"[kdcdefaults]\n  kdc_listen = 127.0.0.1:{self.port}\n  kdc_tcp_listen = 127.0.0.1:{self.port}\n"
                f"[realms]\n  {self.name} = {{\n    database_name = {self.folder}/database\n    key_stash_file = {self.folder}/stash\n"
                f"    max_renewable_life = 1d\n    supported_enctypes = {' '.join(f'{cipher}:normal' for cipher in CIPHERS)}\n  }}\n"
                f"[dbmodules]\n  db_module_dir = {plugins}\n[logging]\n  default = FILE:{self.log}\n")

    def environment(self) -> list[str]:
        """Returns the words before a command that make it use this realm's files and no others."""
        return ["env", f"KRB5_CONFIG={self.config}", f"KRB5CCNAME=FILE:{self.folder}/no-cache"]

    def with_java(self) -> list[str]:
        """Like `environment`, also for a JVM."""
        return [*self.environment(), f"JAVA_TOOL_OPTIONS=-Djava.security.krb5.conf={self.config}"]

    def command(self, program: str, *arguments: object) -> list[str]:
        """Returns the command line of a program of the packages."""
        libraries = [*self._root.glob("usr/lib/*-gnu"), *self._root.glob("lib/*-gnu")]
        return [*self.environment(), f"LD_LIBRARY_PATH={':'.join(map(str, libraries))}", f"SASL_PATH={libraries[0]}/sasl2",
                f"PATH={self._root}/usr/bin:{self._root}/usr/sbin:{os.environ['PATH']}",
                f"KRB5_KDC_PROFILE={self.folder}/kdc.conf", program, *map(str, arguments)]

    def run(self, program: str, *arguments: object) -> str:
        return processes.output(self.command(program, *arguments))

    def admin(self, *words: object) -> None:
        self.run("kadmin.local", "-p", "admin", *words)

    def add(self, principal: str, *options: str) -> pathlib.Path:
        """Creates a principal, and returns its keytab."""
        keytab = self.folder / f"{principal.replace('/', '-')}.keytab"
        self.admin("addprinc", "-randkey", *options, principal)
        self.admin("ktadd", "-norandkey", "-k", keytab, principal)
        return keytab

    def login(self, principal: str, keytab: pathlib.Path) -> str:
        """Returns the JAAS string of a principal."""
        return f'{MODULE} useKeyTab=true storeKey=true keyTab="{keytab}" principal="{principal}@{self.name}";'

    def start(self) -> None:
        self._process = Process(self.command("krb5kdc", "-n"), self.log)
        self._process.until("the KDC listens", lambda: listens(self.port))

    def stop(self) -> None:
        if self._process is not None:
            self._process.stop()
            self._process = None
