"""Clients log in to Ottla, and each mistake is named."""
import socket
import sys

from .. import cache
from ..servers import ottla_binary
from .realm import CIPHERS, MODULE, Realm
from .site import SERVICE, Settings, Site, fails, logs


def tools_log_in(site: Site) -> None:
    site.write_and_read(site.node, site.alice, site.create(site.node, site.alice))
    site.create(site.node, {"sasl.kerberos.keytab": site.alice_keytab, "sasl.kerberos.principal": "alice"})
    jaas = site.write(f"KafkaClient {{ {site.alice['sasl.jaas.config']} }};")
    site.create(site.node, {}, variables=(f"KAFKA_OPTS=-Djava.security.auth.login.config={jaas}",))
    tickets = site.kinit("alice", site.alice_keytab)
    site.create(site.node, {}, variables=(tickets,))
    site.create(site.node, {"sasl.jaas.config": f'{MODULE} useTicketCache=true ticketCache="{tickets.split("=")[1]}";'})
    site.create(site.node, {"sasl.jaas.config": site.realm.login("alice", site.alice_keytab).replace("storeKey", "useTicketCache")})


def each_cipher_works(site: Site) -> None:
    for cipher in CIPHERS:
        profile = site.write(site.realm.profile(f"permitted_enctypes = {cipher}"))
        site.create(site.node, site.alice, variables=(f"KRB5_CONFIG={profile}",))


def kdc_is_found(site: Site) -> None:
    folder = site.folder / "included"
    folder.mkdir()
    (folder / "realm.conf").write_text(site.realm.profile())
    (folder / "realm.conf~").write_text("[broken")
    # The node's own listener is no KDC, so the next one is tried.
    first = site.write(f"[realms]\nEXAMPLE.COM = {{\nkdc = {site.node.address}\n}}\nincludedir {folder}\n")
    site.create(site.node, site.alice, variables=(f"KRB5_CONFIG={first}",))
    properties = f"KAFKA_OPTS=-Djava.security.krb5.realm=EXAMPLE.COM -Djava.security.krb5.kdc=127.0.0.1:{site.realm.port}"
    site.create(site.node, site.alice, variables=(f"KRB5_CONFIG={site.write('')}", properties))


def silent_kdc_is_passed_over(site: Site) -> None:
    """The connection's own deadline ends the wait for the first KDC."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        first = site.write(f"[realms]\nEXAMPLE.COM = {{\nkdc = 127.0.0.1:{silent.getsockname()[1]}\n}}\n")
        impatient = site.alice | {"socket.connection.setup.timeout.ms": 1500}
        site.create(site.node, impatient, variables=(f"KRB5_CONFIG={first}:{site.realm.config}",))


def librdkafka_logs_in(site: Site) -> None:
    topic = site.create(site.node, site.alice)
    tickets = site.kinit("alice", site.alice_keytab)
    cache.output(site.kcat(tickets, "-P", "-t", topic), "one\n")
    assert cache.output(site.kcat(tickets, "-C", "-t", topic, "-c", "1")) == "one\n"


def java_logs_in(site: Site) -> None:
    cache.output(site.java("of-java", 3))


def replay_is_refused(site: Site) -> None:
    program = cache.INTEROP / "lanes" / "kerberos" / "raw.py"
    site.realm.run("env", site.kinit("alice", site.alice_keytab), sys.executable, "-B", program, site.node.port)
    logs(site.node, "the login of alice@EXAMPLE.COM is a replay")


def rights_are_those_of_the_short_name(site: Site) -> None:
    bob: Settings = {"sasl.jaas.config": site.realm.login("bob/laptop", site.realm.add("bob/laptop"))}
    fails(site.tool(site.node, bob, "topics", "--create", "--topic", "of-bob"), "uthoriz")
    cache.output(site.tool(site.node, site.alice, "acls", "--add", "--allow-principal", "User:bob", "--operation", "Create", "--cluster"))
    site.create(site.node, bob)


def other_realms_are_crossed(site: Site) -> None:
    for name, user in (("PARTNER.COM", "carol"), ("STRANGER.COM", "alice")):
        other = Realm(site.folder / name, name)
        for realm in (site.realm, other):
            realm.admin("addprinc", "-pw", "trust", f"krbtgt/EXAMPLE.COM@{name}")
        login: Settings = {"sasl.jaas.config": other.login(user, other.add(user))}
        profile = site.write(other.profile(others=(site.realm,)) + "[domain_realm]\nlocalhost = EXAMPLE.COM\n")
        variables = (f"KRB5_CONFIG={profile}",)
        other.start()
        try:
            if user == "carol":
                site.create(site.node, login, variables=variables)
            else:
                fails(site.tool(site.node, login, "topics", "--list", variables=variables), "invalid credentials")
                logs(site.node, "No rules apply to alice@STRANGER.COM")
        finally:
            other.stop()


def mistakes_of_clients_are_named(site: Site) -> None:
    def refused(login: Settings, reason: str, *variables: str) -> None:
        fails(site.tool(site.node, login, "topics", "--list", variables=variables), reason)

    refused({}, "does not exist: run `kinit -c FILE:")
    refused({}, "the ticket cache KEYRING:persistent:0 is not a file", "KRB5CCNAME=KEYRING:persistent:0")
    refused({"sasl.jaas.config": f"{MODULE} useTicketCache=true principal=eve;"}, "belongs to alice@EXAMPLE.COM, not to eve",
            site.kinit("alice", site.alice_keytab))
    refused({"sasl.jaas.config": site.realm.login("eve", site.alice_keytab)}, "has no key for eve@EXAMPLE.COM; it has alice@")
    refused(site.alice, "KDCs are not looked up in DNS", f"KRB5_CONFIG={site.write('')}")
    refused(site.alice | {"sasl.kerberos.service.name": "none"}, "no ticket for none/localhost@EXAMPLE.COM: it does not know the service")
    stale: Settings = {"sasl.kerberos.keytab": site.realm.add("stale", "+requires_preauth")}
    site.realm.admin("cpw", "-randkey", "stale")
    refused(stale, "the client's key is wrong")
    site.realm.add("http/localhost")
    refused(site.alice | {"sasl.kerberos.service.name": "http"}, "the broker's log has the cause")
    logs(site.node, "the ticket is for the service http/localhost@EXAMPLE.COM")


def mistakes_stop_the_start(site: Site) -> None:
    node = site.new_node("mistaken", {})
    node.format("ottla")
    jaas = "listener.name.clients.gssapi.sasl.jaas.config"
    mistakes: list[tuple[Settings, str]] = [
        ({jaas: None}, f"{jaas} is missing"),
        ({jaas: site.realm.login(SERVICE, site.folder / "none")}, "none does not exist"),
        ({jaas: site.realm.login(SERVICE, site.realm.config)}, "is damaged or no keytab"),
        ({jaas: site.realm.login("kafka/other", site.keytab)}, f"it has {SERVICE}@EXAMPLE.COM"),
        ({jaas: f"{MODULE} useTicketCache=true;"}, "needs useKeyTab=true"),
        ({"sasl.kerberos.principal.to.local.rules": "RULE:[1]"}, "Invalid rule: `RULE:[1]`"),
    ]
    for settings, reason in mistakes:
        site.configure(node, settings)
        fails([*node.prefix, ottla_binary(), "server", "--config", str(node.properties)], reason)


def keytab_is_read_again(site: Site) -> None:
    former = site.kinit("alice", site.alice_keytab)
    cache.output(site.kcat(former, "-L"))
    site.realm.admin("ktadd", "-k", site.keytab, SERVICE)
    site.create(site.node, site.alice)
    cache.output(site.kcat(former, "-L"))
    site.realm.admin("ktremove", "-k", site.keytab, SERVICE, "old")
    fails(site.kcat(former, "-L", "-m", "1"), "invalid credentials")
    logs(site.node, "the keytab has no key of version 1")
    keys = site.keytab.read_bytes()
    site.keytab.write_bytes(keys[:20])
    site.create(site.node, site.alice)
    site.keytab.write_bytes(keys)
    logs(site.node, "the former keys stay")


CHECKS = {
    "our tools log in by a keytab, a JAAS file and a ticket cache": tools_log_in,
    "each cipher works": each_cipher_works,
    "the KDC is found in included files and in Java's properties": kdc_is_found,
    "a silent KDC is passed over": silent_kdc_is_passed_over,
    "librdkafka logs in": librdkafka_logs_in,
    "Java logs in, and again on its connections": java_logs_in,
    "tokens without a header are served, and a replay is refused": replay_is_refused,
    "rights are those of the short name": rights_are_those_of_the_short_name,
    "a user of another realm needs a rule": other_realms_are_crossed,
    "mistakes of clients are named": mistakes_of_clients_are_named,
    "mistakes in the settings stop the start": mistakes_stop_the_start,
    "a changed keytab is read again, and a damaged one is not": keytab_is_read_again,
}
