"""Users, ACLs, quotas and delegation tokens of one data directory, which Apache Kafka and Ottla open in turn."""
import re
import time

from . import processes
from .programs import ottla_binary
from .servers import Node, free_ports

SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
TOPICS = ("orders", "orders-eu", "private")
SHOWN_WITHIN_S = 60
# What is compared. The tools are Ottla's at both servers; the lane `tools` compares them with Kafka's.
SHOWN = (
    ("acls", "--list"),
    ("configs", "--describe", "--entity-type", "users"),
    ("configs", "--describe", "--entity-type", "clients"),
    ("configs", "--describe", "--entity-type", "users", "--entity-type", "clients"),
    ("configs", "--describe", "--entity-type", "ips"),
)


def run(server, folder, tally):
    """Each server opens what the other has made; false at the first failure."""
    pairs = [("kafka", "kafka")] if server == "kafka" else [(server, "kafka"), ("kafka", server)]
    return all(World(folder / f"identities-{writer}-{reader}", writer, reader).run(tally) for writer, reader in pairs)


class World:
    """A directory that `writer` fills, `reader` opens and adds to, and `writer` opens again."""

    def __init__(self, folder, writer, reader):
        self.folder, self.writer, self.reader = folder, writer, reader
        node = self.node = Node(folder)
        self.address = f"{node.host}:{free_ports(1)[0]}"
        node.configure({
            "listeners": f"PLAINTEXT://{node.address},CLIENTS://{self.address},CONTROLLER://{node.host}:{node.controller_port}",
            "advertised.listeners": f"PLAINTEXT://{node.address},CLIENTS://{self.address}",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
            "listener.name.clients.sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
            "listener.name.clients.scram-sha-256.sasl.jaas.config": f"{SCRAM};",
            "listener.name.clients.scram-sha-512.sasl.jaas.config": f"{SCRAM};",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS",
            "delegation.token.secret.key": "known to all nodes",
        })
        self.token = self.shown = None

    @processes.scope()
    def run(self, tally):
        """All steps; false at the first that fails."""
        steps = [
            (f"{self.writer} makes users, ACLs, quotas and a token", self.fill),
            (f"{self.reader} shows the same, and the users log in", self.read),
            (f"{self.reader} adds to them", self.add),
            (f"{self.writer} opens the directory again and shows the same", self.reopen),
        ]
        return all(tally.check(f"identities: {name}", step) for name, step in steps)

    def fill(self):
        self.node.start_new(self.writer)
        for topic in TOPICS:
            self.node.tool("topics", "--create", "--topic", topic)
        self._user("alice", "SCRAM-SHA-256", "SCRAM-SHA-512")
        self._alter("producer_byte_rate=1048576,request_percentage=50", "users", "alice")
        self._alter("consumer_byte_rate=2097152", "users", "alice", "clients", "shop")
        self._alter("controller_mutation_rate=10", "clients", None)
        self._alter("connection_creation_rate=500", "ips", "127.0.0.1")
        self._acl("--add", "--allow-principal", "User:alice", "--producer", "--topic", "orders", "--resource-pattern-type", "prefixed")
        self._acl("--add", "--deny-principal", "User:alice", "--deny-host", "10.0.0.0/8", "--operation", "All", "--topic", "*")
        self._acl("--add", "--allow-principal", "User:*", "--operation", "Read", "--group", "billing")
        # The user may see its own tokens without a right.
        made = self._as("alice", "SCRAM-SHA-512", "delegation-tokens", "--create", "--max-life-time-period", "-1",
                        "--renewer-principal", "User:bob")
        self.token = re.search(r"^(\S{22})\s+(\S{88})\s", made, re.MULTILINE).groups()
        self.shown = self._show_with(self.token[0])
        self.node.stop()

    def read(self):
        self.node.start(self.reader)
        self._check()

    def add(self):
        self._user("carol", "SCRAM-SHA-256")
        self._acl("--add", "--allow-principal", "User:carol", "--operation", "Describe", "--topic", "private")
        self._acl("--remove", "--force", "--allow-principal", "User:*", "--operation", "Read", "--group", "billing")
        self._alter("producer_byte_rate=3145728", "users", "alice")
        self.shown = self._show_with("3145728")
        self.node.stop()

    def reopen(self):
        self.node.start(self.writer)
        self._check()
        assert self._topics("carol", "SCRAM-SHA-256") == ["private"]

    def _check(self):
        shown = self._show()
        for command, wanted, got in zip((*SHOWN, ("delegation-tokens",)), self.shown, shown):
            assert got == wanted, f"{' '.join(command)} shows {got}, wanted {wanted}"
        for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
            assert self._topics("alice", mechanism) == ["orders", "orders-eu"], mechanism
        name, hmac = self.token
        assert self._topics(name, "SCRAM-SHA-256", password=hmac, options=' tokenauth="true"') == ["orders", "orders-eu"]
        try:
            self._topics("alice", "SCRAM-SHA-512", password="guessed")
        except RuntimeError as error:
            assert "invalid credentials" in str(error), error
        else:
            raise AssertionError("a wrong password is served")

    def _show_with(self, last):
        """What the admin calls return once they show the last change. A broker follows its controller a moment later."""
        deadline = time.monotonic() + SHOWN_WITHIN_S
        while last not in str(shown := self._show()):
            assert time.monotonic() < deadline, f"{last} is never shown: {shown}"
        return shown

    def _show(self):
        """What the admin calls return, in an order that does not depend on the server."""
        shown = [self.node.tool(*command) for command in SHOWN] \
            + [self._as("alice", "SCRAM-SHA-512", "delegation-tokens", "--describe")]
        return [sorted(" ".join(sorted(re.split(r"[ ,]+", line))) for line in text.split("\n")) for text in shown]

    def _user(self, name, *mechanisms):
        for mechanism in mechanisms:
            self._alter(f"{mechanism}=[iterations=8192,password={name}-secret]", "users", name)

    def _alter(self, settings, *entities):
        """Entities are pairs of type and name; None is the default of the type."""
        named = []
        for kind, name in zip(entities[::2], entities[1::2]):
            named += ["--entity-type", kind, *(["--entity-default"] if name is None else ["--entity-name", name])]
        self.node.tool("configs", "--alter", "--add-config", settings, *named)

    def _acl(self, *arguments):
        self.node.tool("acls", *arguments)

    def _topics(self, user, mechanism, **login):
        return sorted(self._as(user, mechanism, "topics", "--list", **login).split())

    def _as(self, user, mechanism, tool, *arguments, password=None, options=""):
        """The output of a tool that logs in."""
        path = self.folder / "client.properties"
        path.write_text("security.protocol=SASL_PLAINTEXT\n"
                        f"sasl.mechanism={mechanism}\n"
                        f'sasl.jaas.config={SCRAM} username="{user}" password="{password or user + "-secret"}"{options};\n')
        return processes.output([ottla_binary(), tool, "--bootstrap-server", self.address, "--command-config", str(path), *arguments])
