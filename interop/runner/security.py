"""The lane `security`: real clients log in and show certificates, and those that cannot prove who they are get nowhere."""
import re
import socket

from . import cache, processes
from .programs import ottla_binary
from .provider import Provider
from .servers import Node, free_ports, random_id, write_properties
from .waiting import until

LANES = cache.INTEROP / "lanes" / "secured"
CLIENTS = {
    "java": lambda: cache.java_program(LANES, "Secured"),
    "librdkafka": lambda: cache.python_program("librdkafka", LANES / "librdkafka.py"),
    "python": lambda: cache.python_program("python", LANES / "python.py"),
    "go": lambda: cache.go_program(LANES / "go"),
    "kafkajs": lambda: cache.node_program(LANES / "kafkajs", "secured.js"),
}
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
# The user of PLAIN stands in the settings of the listener, those of SCRAM in the metadata from the first start on.
PASSWORD = "alice's secret, 1"
SCRAM_PASSWORD = "alice-secret"
MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")
BEARER = "OAUTHBEARER"
STORE_PASSWORD = "store-secret"
# Name and protocol of the listeners for clients.
LISTENERS = {"CLIENTS": "SASL_PLAINTEXT", "SECRET": "SASL_SSL", "ENCRYPTED": "SSL", "CERTIFIED": "SSL"}


def run(options, folder, tally):
    """Every mechanism and kind of certificate with every client; true when none failed."""
    world = World(folder)
    world.node.format(options.server, world.users())
    world.node.start(options.server)
    try:
        if not all(tally.check(name, check) for name, check in world.checks()):
            return False
        if options.server == "ottla" and not tally.check("go: negotiates X25519MLKEM768", world.check_key_exchange):
            return False
    finally:
        world.node.kill()
    tokens = {
        "listener.security.protocol.map": "CONTROLLER:SSL,BROKERS:SASL_SSL,PLAINTEXT:PLAINTEXT",
        "sasl.mechanism.inter.broker.protocol": BEARER,
        "listener.name.brokers.sasl.enabled.mechanisms": BEARER,
        "sasl.login.callback.handler.class": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
        "sasl.oauthbearer.token.endpoint.url": f"file://{world.provider.token}",
    } | world.provider.settings("brokers")
    return tally.check("two nodes replicate over connections with certificates",
                       lambda: replicate(options.server, folder / "certified", world, {})) \
        and tally.check("two nodes replicate over connections with tokens",
                        lambda: replicate(options.server, folder / "bearer", world, tokens)) \
        and tally.check("`ottla secure` makes a start that only its administrator reaches", lambda: start_secured(folder))


class Certificates:
    """An authority and what it signs, made by openssl and keytool."""

    def __init__(self, folder):
        self.folder = folder
        folder.mkdir(parents=True, exist_ok=True)
        self.ca = folder / "ca.pem"
        self._openssl("req", "-x509", *self._key("ca"), "-out", self.ca, "-days", "2", "-subj", "/CN=ca")
        self.truststore = folder / "ca.jks"
        processes.output(["keytool", "-importcert", "-noprompt", "-storetype", "JKS", "-alias", "ca", "-file", str(self.ca),
                          "-keystore", str(self.truststore), "-storepass", STORE_PASSWORD])

    def sign(self, name):
        """Settings for the clients of this lane that have a certificate of `name`."""
        request, extensions, certificate, key, store = (self.folder / f"{name}.{end}" for end in ("csr", "ext", "pem", "key", "p12"))
        extensions.write_text("subjectAltName=IP:127.0.0.1\n")
        self._openssl("req", *self._key(name), "-out", request, "-subj", f"/O=Shop/CN={name}")
        self._openssl("x509", "-req", "-in", request, "-CA", self.ca, "-CAkey", self.folder / "ca.key", "-CAcreateserial",
                      "-days", "2", "-extfile", extensions, "-out", certificate)
        self._openssl("pkcs12", "-export", "-in", certificate, "-inkey", key, "-certfile", self.ca, "-name", name,
                      "-out", store, "-passout", f"pass:{STORE_PASSWORD}")
        return {"certificate": certificate, "key": key, "store": store, "store.password": STORE_PASSWORD}

    def _key(self, name):
        return ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", self.folder / f"{name}.key"]

    def _openssl(self, *arguments):
        processes.output(["openssl", *map(str, arguments)])

    def server(self, store):
        """Settings of a node: its own store and whom it trusts."""
        return {
            "ssl.keystore.type": "PKCS12",
            "ssl.keystore.location": store,
            "ssl.keystore.password": STORE_PASSWORD,
            "ssl.truststore.location": self.truststore,
            "ssl.truststore.password": STORE_PASSWORD,
        }


class World:
    """A node with a listener for each way in, besides the one for other brokers."""

    def __init__(self, folder):
        self.folder = folder
        self.certificates = Certificates(folder)
        self.own = self.certificates.sign("node")
        self.provider = Provider(folder)
        self.ports = dict(zip(LISTENERS, free_ports(len(LISTENERS))))
        self.node = Node(folder)
        self.node.configure(self._settings())

    def _settings(self):
        node = self.node
        ways = "".join(f",{name}://{node.host}:{port}" for name, port in self.ports.items())
        protocols = "".join(f",{name}:{protocol}" for name, protocol in LISTENERS.items())
        logins = {}
        for name in ("clients", "secret"):
            logins |= {
                f"listener.name.{name}.sasl.enabled.mechanisms": ",".join((*MECHANISMS, BEARER)),
                f"listener.name.{name}.plain.sasl.jaas.config": f'{PLAIN} user_alice="{PASSWORD}";',
                f"listener.name.{name}.scram-sha-256.sasl.jaas.config": SCRAM,
                f"listener.name.{name}.scram-sha-512.sasl.jaas.config": SCRAM,
            } | self.provider.settings(name)
        return logins | self.certificates.server(self.own["store"]) | {
            "listeners": f"PLAINTEXT://{node.address}{ways},CONTROLLER://{node.host}:{node.controller_port}",
            "advertised.listeners": f"PLAINTEXT://{node.address}{ways}",
            "listener.security.protocol.map": f"CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT{protocols}",
            "listener.name.certified.ssl.client.auth": "required",
            "connections.max.reauth.ms": "4000",
            "delegation.token.secret.key": "known to all nodes",
        }

    def users(self):
        """Options of `storage format` that add the users of SCRAM."""
        return [word for mechanism in MECHANISMS[1:]
                for word in ("--add-scram", f"{mechanism}=[name=alice,password={SCRAM_PASSWORD}]")]

    def checks(self):
        logins = {mechanism: {"mechanism": mechanism, "user": "alice", "password": SCRAM_PASSWORD} for mechanism in MECHANISMS}
        logins["PLAIN"]["password"] = PASSWORD
        logins[BEARER] = {"mechanism": BEARER, "token": self.provider.token}
        certificate = self.certificates.sign("alice")
        # Before others are turned away, because the log has few lines for all of them.
        yield "a client without TLS is named in the log", self._check_plaintext
        for client in CLIENTS:
            for mechanism, login in logins.items():
                wrong = {"token": self.provider.forged} if mechanism == BEARER else {"password": "guessed"}
                yield f"{client}: {mechanism} is served", self._check(client, "served", "CLIENTS", login)
                yield f"{client}: {mechanism} over TLS is served", self._check(client, "served", "SECRET", login)
                yield f"{client}: {mechanism} with a wrong secret is refused", \
                    self._check(client, "refused", "CLIENTS", login | wrong)
            yield f"{client}: TLS is served", self._check(client, "served", "ENCRYPTED", {})
            yield f"{client}: a certificate is served", self._check(client, "served", "CERTIFIED", certificate)
            yield f"{client}: no certificate is refused where one is demanded", self._check(client, "refused", "CERTIFIED", {})
        yield "kafka-delegation-tokens and ours print the same", self._check_tokens
        yield "java: logs in again on its connections and goes on", \
            self._check("java", "served", "CLIENTS", logins["SCRAM-SHA-512"] | {"seconds": "10"})

    def check_key_exchange(self) -> None:
        self._check("go", "served", "SECRET", {"key.exchange": "X25519MLKEM768", "mechanism": "PLAIN", "user": "alice", "password": PASSWORD})()

    def _check(self, client, expected, listener, settings):
        name = f"{client}-{listener}-{settings.get('mechanism', 'none')}-{expected}-{settings.get('seconds', 0)}{settings.get('key.exchange', '')}".lower()

        def check():
            path = self.folder / f"{name}.properties"
            protocol = LISTENERS[listener]
            given = {"address": f"{self.node.host}:{self.ports[listener]}", "protocol": protocol} | settings
            if protocol.endswith("SSL"):
                given["ca"] = self.certificates.ca
            write_properties(path, given)
            processes.output([*CLIENTS[client](), expected, str(path), name])

        return check

    def _check_tokens(self):
        """Both tools create, describe, renew and expire tokens; only what is new in each token may differ."""
        path = self.folder / "tokens.properties"
        path.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
                        f'sasl.jaas.config={SCRAM[:-1]} username="alice" password="{SCRAM_PASSWORD}";\n')
        tools = cache.java("tools", "org.apache.kafka.tools.DelegationTokenCommand"), [ottla_binary(), "delegation-tokens"]
        common = ["--bootstrap-server", f"{self.node.host}:{self.ports['CLIENTS']}", "--command-config", str(path)]

        def both(*arguments, hmacs=("", "")):
            said = [processes.output([*tool, *common, *arguments, *(["--hmac", hmac] if hmac else [])]).rstrip("\n")
                    for tool, hmac in zip(tools, hmacs)]
            masked = [re.sub(r"\d{4}-\d\d-\d\dT\d\d:\d\d", "TIME", re.sub(r"[\w+/]{86}==|\b[\w-]{22}(?=\s)", "NEW", one)) for one in said]
            assert masked[0] == masked[1], f"{arguments}: Kafka's tool prints {said[0]!r}, ours {said[1]!r}"
            return said

        made = both("--create", "--max-life-time-period", "-1", "--renewer-principal", "User:bob")
        hmacs = [re.search(r"[\w+/]{86}==", one).group() for one in made]
        # Without an owner, Kafka's tool asks for the tokens of nobody, although its help promises those of the user.
        described = ("--describe", "--owner-principal", "User:alice")
        both(*described)
        both("--renew", "--renew-time-period", "3600000", hmacs=hmacs)
        both("--expire", "--expiry-time-period", "-1", hmacs=hmacs)
        assert "Total number of tokens : 0" in both(*described)[0]

    def _check_plaintext(self):
        with socket.create_connection((self.node.host, self.ports["ENCRYPTED"]), 10) as client:
            client.sendall(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff")
            assert client.recv(1) == b"\x15", "the answer is no alert"
            client.recv(100)
            assert client.recv(100) == b"", "the connection stays"

        def levels() -> list[str]:
            return [line.split()[1] for line in self.node.log.read_text().splitlines() if "does not speak TLS" in line]

        # The audit notes the denied login, and the warning is written right behind the end of the connection.
        until("the warning in the log", lambda: "WARN" in levels())
        assert levels() == ["INFO", "WARN"], levels()


@processes.scope()
def replicate(server, folder, world, settings):
    """A second node joins, and both prove to each other who they are."""
    first, second = Node(folder / "first"), Node(folder / "second")
    brokers = dict(zip((first, second), free_ports(2)))
    cluster_id = random_id()
    for number, node in enumerate(brokers, 1):
        listeners = f"PLAINTEXT://{node.address},BROKERS://{node.host}:{brokers[node]}"
        controller = f",CONTROLLER://{node.host}:{node.controller_port}" if node is first else ""
        node.configure(world.certificates.server(world.own["store"]) | {
            "process.roles": "broker,controller" if node is first else "broker",
            "node.id": number,
            "listeners": listeners + controller,
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "CONTROLLER:SSL,BROKERS:SSL,PLAINTEXT:PLAINTEXT",
            "inter.broker.listener.name": "BROKERS",
            "controller.quorum.voters": f"1@{first.host}:{first.controller_port}",
            "ssl.client.auth": "required",
        } | settings)
        node.format(server, cluster_id=cluster_id)
    first.launch(server)
    second.launch(server)
    first.wait(server)
    second.wait(server)
    topics = [ottla_binary(), "topics", "--bootstrap-server", first.address, "--topic", "both"]
    _until_registered(first)
    processes.output([*topics, "--create", "--replication-factor", "2", "--config", "min.insync.replicas=2"])
    producer = [ottla_binary(), "console-producer", "--bootstrap-server", second.address, "--topic", "both", "--sync"]
    processes.output(producer, "".join(f"{number}\n" for number in range(100)))
    described = processes.output([*topics, "--describe"])
    assert "Isr: 1,2" in described or "Isr: 2,1" in described, described


def _until_registered(node):
    """Returns when both brokers are known to clients. The port of a node is open before."""
    command = [ottla_binary(), "broker-api-versions", "--bootstrap-server", node.address]
    until("the second node joins", lambda: processes.output(command).count("(id: ") >= 2)


@processes.scope()
def start_secured(folder):
    """Starts what `ottla secure` has made, at free ports."""
    ottla, made, node = ottla_binary(), folder / "secured", Node(folder / "admin")
    processes.output([ottla, "secure", "--dir", str(made), "--host", node.host])
    settings = (made / "server.properties").read_text()
    for usual, port in zip(("9092", "9093", "9094"), (node.port, node.controller_port, *free_ports(1))):
        settings = settings.replace(f":{usual}", f":{port}")
    node.properties.write_text(settings)
    node.start("ottla")
    topics = [ottla, "topics", "--bootstrap-server", node.address]
    login = ["--command-config", str(made / "admin.properties")]
    processes.output([*topics, *login, "--create", "--topic", "mine"])
    assert processes.output([*topics, *login, "--list"]).split() == ["mine"]
    try:
        processes.output([*topics, "--list"])
    except RuntimeError as error:
        assert "speaks TLS" in str(error), error
    else:
        raise AssertionError("a client without a login is served")
