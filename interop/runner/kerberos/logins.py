"""Clients log in to Ottla, and each mistake is named."""
import socket
import sys

from .. import cache, processes
from ..programs import ottla_binary
from .domain import SERVICE, Domain, Settings, fails, logs
from .realm import CIPHERS, MODULE, Realm


def tools_log_in(domain: Domain) -> None:
    domain.write_and_read(domain.node, domain.alice, domain.create(domain.node, domain.alice))
    domain.create(domain.node, {"sasl.kerberos.keytab": domain.alice_keytab, "sasl.kerberos.principal": "alice"})
    jaas = domain.write(f"KafkaClient {{ {domain.alice['sasl.jaas.config']} }};")
    domain.create(domain.node, {}, variables=(f"KAFKA_OPTS=-Djava.security.auth.login.config={jaas}",))
    tickets = domain.kinit("alice", domain.alice_keytab)
    domain.create(domain.node, {}, variables=(tickets,))
    domain.create(domain.node, {"sasl.jaas.config": f'{MODULE} useTicketCache=true ticketCache="{tickets.split("=")[1]}";'})
    domain.create(domain.node, {"sasl.jaas.config": domain.realm.login("alice", domain.alice_keytab).replace("storeKey", "useTicketCache")})


def each_cipher_works(domain: Domain) -> None:
    for cipher in CIPHERS:
        profile = domain.write(domain.realm.profile(f"permitted_enctypes = {cipher}"))
        domain.create(domain.node, domain.alice, variables=(f"KRB5_CONFIG={profile}",))


def kdc_is_found(domain: Domain) -> None:
    folder = domain.folder / "included"
    folder.mkdir()
    (folder / "realm.conf").write_text(domain.realm.profile())
    (folder / "realm.conf~").write_text("[broken")
    # The node's own listener is no KDC, so the next one is tried.
    first = domain.write(f"[realms]\nEXAMPLE.COM = {{\nkdc = {domain.node.address}\n}}\nincludedir {folder}\n")
    domain.create(domain.node, domain.alice, variables=(f"KRB5_CONFIG={first}",))
    properties = f"KAFKA_OPTS=-Djava.security.krb5.realm=EXAMPLE.COM -Djava.security.krb5.kdc=127.0.0.1:{domain.realm.port}"
    domain.create(domain.node, domain.alice, variables=(f"KRB5_CONFIG={domain.write('')}", properties))


def silent_kdc_is_passed_over(domain: Domain) -> None:
    """The connection's own deadline ends the wait for the first KDC."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        first = domain.write(f"[realms]\nEXAMPLE.COM = {{\nkdc = 127.0.0.1:{silent.getsockname()[1]}\n}}\n")
        impatient = domain.alice | {"socket.connection.setup.timeout.ms": 1500}
        domain.create(domain.node, impatient, variables=(f"KRB5_CONFIG={first}:{domain.realm.config}",))


def librdkafka_logs_in(domain: Domain) -> None:
    topic = domain.create(domain.node, domain.alice)
    tickets = domain.kinit("alice", domain.alice_keytab)
    processes.output(domain.kcat(tickets, "-P", "-t", topic), "one\n")
    assert processes.output(domain.kcat(tickets, "-C", "-t", topic, "-c", "1")) == "one\n"


def java_logs_in(domain: Domain) -> None:
    processes.output(domain.java("of-java", 3))


def replay_is_refused(domain: Domain) -> None:
    program = cache.INTEROP / "lanes" / "kerberos" / "raw.py"
    domain.realm.run("env", domain.kinit("alice", domain.alice_keytab), sys.executable, "-B", program, domain.node.port)
    logs(domain.node, "the login of alice@EXAMPLE.COM is a replay")


def rights_are_those_of_the_short_name(domain: Domain) -> None:
    bob: Settings = {"sasl.jaas.config": domain.realm.login("bob/laptop", domain.realm.add("bob/laptop"))}
    fails(domain.tool(domain.node, bob, "topics", "--create", "--topic", "of-bob"), "uthoriz")
    processes.output(domain.tool(domain.node, domain.alice, "acls", "--add", "--allow-principal", "User:bob", "--operation", "Create", "--cluster"))
    domain.create(domain.node, bob)


def other_realms_are_crossed(domain: Domain) -> None:
    for name, user in (("PARTNER.COM", "carol"), ("STRANGER.COM", "alice")):
        other = Realm(domain.folder / name, name)
        for realm in (domain.realm, other):
            realm.admin("addprinc", "-pw", "trust", f"krbtgt/EXAMPLE.COM@{name}")
        login: Settings = {"sasl.jaas.config": other.login(user, other.add(user))}
        profile = domain.write(other.profile(others=(domain.realm,)) + "[domain_realm]\nlocalhost = EXAMPLE.COM\n")
        variables = (f"KRB5_CONFIG={profile}",)
        other.start()
        try:
            if user == "carol":
                domain.create(domain.node, login, variables=variables)
            else:
                fails(domain.tool(domain.node, login, "topics", "--list", variables=variables), "invalid credentials")
                logs(domain.node, "No rules apply to alice@STRANGER.COM")
        finally:
            other.stop()


def mistakes_of_clients_are_named(domain: Domain) -> None:
    def refused(login: Settings, reason: str, *variables: str) -> None:
        fails(domain.tool(domain.node, login, "topics", "--list", variables=variables), reason)

    refused({}, "does not exist: run `kinit -c FILE:")
    refused({}, "the ticket cache KEYRING:persistent:0 is not a file", "KRB5CCNAME=KEYRING:persistent:0")
    refused({"sasl.jaas.config": f"{MODULE} useTicketCache=true principal=eve;"}, "belongs to alice@EXAMPLE.COM, not to eve",
            domain.kinit("alice", domain.alice_keytab))
    refused({"sasl.jaas.config": domain.realm.login("eve", domain.alice_keytab)}, "has no key for eve@EXAMPLE.COM; it has alice@")
    refused(domain.alice, "KDCs are not looked up in DNS", f"KRB5_CONFIG={domain.write('')}")
    refused(domain.alice | {"sasl.kerberos.service.name": "none"}, "no ticket for none/localhost@EXAMPLE.COM: it does not know the service")
    stale: Settings = {"sasl.kerberos.keytab": domain.realm.add("stale", "+requires_preauth")}
    domain.realm.admin("cpw", "-randkey", "stale")
    refused(stale, "the client's key is wrong")
    domain.realm.add("http/localhost")
    refused(domain.alice | {"sasl.kerberos.service.name": "http"}, "the broker's log has the cause")
    logs(domain.node, "the ticket is for the service http/localhost@EXAMPLE.COM")


def mistakes_stop_the_start(domain: Domain) -> None:
    node = domain.new_node("mistaken", {})
    node.format("ottla")
    jaas = "listener.name.clients.gssapi.sasl.jaas.config"
    mistakes: list[tuple[Settings, str]] = [
        ({jaas: None}, f"{jaas} is missing"),
        ({jaas: domain.realm.login(SERVICE, domain.folder / "none")}, "none does not exist"),
        ({jaas: domain.realm.login(SERVICE, domain.realm.config)}, "is damaged or no keytab"),
        ({jaas: domain.realm.login("kafka/other", domain.keytab)}, f"it has {SERVICE}@EXAMPLE.COM"),
        ({jaas: f"{MODULE} useTicketCache=true;"}, "needs useKeyTab=true"),
        ({"sasl.kerberos.principal.to.local.rules": "RULE:[1]"}, "Invalid rule: `RULE:[1]`"),
    ]
    for settings, reason in mistakes:
        domain.configure(node, settings)
        fails([*node.prefix, ottla_binary(), "server", "--config", str(node.properties)], reason)


def keytab_is_read_again(domain: Domain) -> None:
    former = domain.kinit("alice", domain.alice_keytab)
    processes.output(domain.kcat(former, "-L"))
    domain.realm.admin("ktadd", "-k", domain.keytab, SERVICE)
    domain.create(domain.node, domain.alice)
    processes.output(domain.kcat(former, "-L"))
    domain.realm.admin("ktremove", "-k", domain.keytab, SERVICE, "old")
    fails(domain.kcat(former, "-L"), "invalid credentials")
    logs(domain.node, "the keytab has no key of version 1")
    keys = domain.keytab.read_bytes()
    domain.keytab.write_bytes(keys[:20])
    domain.create(domain.node, domain.alice)
    domain.keytab.write_bytes(keys)
    logs(domain.node, "the former keys stay")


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
