"""A realm with a node of Ottla whose every listener demands Kerberos, and the clients that log in to it."""
import itertools
import pathlib

from .. import cache, processes
from ..programs import ottla_binary
from ..servers import Node, write_properties
from ..waiting import until
from .realm import Realm

SERVICE = "kafka/localhost"
Settings = dict[str, object]


class Domain:
    """`alice` may do everything, and has a keytab. The KDC demands pre-authentication of her."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.realm = Realm(folder / "realm", "EXAMPLE.COM")
        self.keytab = self.realm.add(SERVICE)
        self.alice_keytab = self.realm.add("alice", "+requires_preauth")
        self.alice: Settings = {"sasl.jaas.config": self.realm.login("alice", self.alice_keytab)}
        self.node = self.new_node("node", {})
        self._numbers = itertools.count()

    def start(self) -> None:
        self.realm.start()
        self.node.start_new("ottla")

    def new_node(self, name: str, settings: Settings) -> Node:
        node = Node(self.folder / name)
        node.prefix = self.realm.with_java()  # type: ignore[assignment]
        self.configure(node, settings)
        return node

    def configure(self, node: Node, settings: Settings) -> None:
        login = self.realm.login(SERVICE, self.keytab)
        node.configure({
            "listeners": f"CLIENTS://{node.address},CONTROLLER://{node.host}:{node.controller_port}",
            "advertised.listeners": f"CLIENTS://{address(node)},CONTROLLER://localhost:{node.controller_port}",
            "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "inter.broker.listener.name": "CLIENTS",
            "controller.quorum.voters": f"1@localhost:{node.controller_port}",
            "listener.name.clients.gssapi.sasl.jaas.config": login,
            "listener.name.controller.gssapi.sasl.jaas.config": login,
            "sasl.kerberos.service.name": "kafka",
            "sasl.kerberos.principal.to.local.rules": r"RULE:[1:$1@$0](.*@PARTNER\\.COM)s/@.*/-of-partner/,DEFAULT",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:kafka;User:alice;User:carol-of-partner",
            "connections.max.reauth.ms": 2000,
            "group.initial.rebalance.delay.ms": 0,
            "offsets.topic.num.partitions": 1,
            "ottla.http.listener": "",
        } | settings)

    def unique(self, stem: str) -> str:
        return f"{stem}-{next(self._numbers)}"

    def write(self, text: str) -> pathlib.Path:
        path = self.folder / self.unique("file")
        path.write_text(text)
        return path

    def properties(self, settings: Settings) -> pathlib.Path:
        path = self.folder / self.unique("file")
        write_properties(path, settings)
        return path

    def kinit(self, principal: str, keytab: pathlib.Path, *options: str) -> str:
        """Returns the variable that names a new ticket cache of a principal."""
        name = f"FILE:{self.folder / self.unique('cache')}"
        self.realm.run("kinit", *options, "-c", name, "-k", "-t", keytab, principal)
        return f"KRB5CCNAME={name}"

    def tool(self, node: Node, login: Settings, *words: str, variables: tuple[str, ...] = ()) -> list[str]:
        """Returns the command line of one of our tools."""
        file = self.properties({"security.protocol": "SASL_PLAINTEXT"} | login)
        return [*self.realm.environment(), *variables, ottla_binary(), *words, "--bootstrap-server", address(node),
                "--command-config", str(file)]

    def create(self, node: Node, login: Settings, *options: str, variables: tuple[str, ...] = ()) -> str:
        """Creates a topic, and returns its name."""
        topic = self.unique("topic")
        processes.output(self.tool(node, login, "topics", "--create", "--topic", topic, *options, variables=variables))
        return topic

    def write_and_read(self, node: Node, login: Settings, topic: str) -> None:
        processes.output(self.tool(node, login, "console-producer", "--topic", topic, "--sync"), "one\ntwo\n")
        read = processes.output(self.tool(node, login, "console-consumer", "--topic", topic, "--from-beginning", "--max-messages", "2"))
        assert read == "one\ntwo\n", read

    def kcat(self, ticket_cache: str, *words: str) -> list[str]:
        """Returns the command line of kcat. librdkafka must not run `kinit` itself."""
        return self.realm.command("env", ticket_cache, "kcat", "-b", address(self.node), "-X", "security.protocol=SASL_PLAINTEXT",
                                  "-X", "sasl.kerberos.min.time.before.relogin=0", *words)

    def java(self, topic: str, seconds: int) -> list[str]:
        """Returns the command line of Java's clients, which write and read for some seconds."""
        file = self.properties({"address": address(self.node), "protocol": "SASL_PLAINTEXT", "kerberos": self.alice["sasl.jaas.config"],
                                "seconds": seconds})
        program = cache.java_program(cache.INTEROP / "lanes" / "secured", "Secured")
        return [*self.realm.with_java(), *program, "served", str(file), topic]


def address(node: Node) -> str:
    """Returns a node's address with the host name of its principal."""
    return f"localhost:{node.port}"


def fails(command: list[str], reason: str) -> None:
    done = processes.run(command)
    assert done.returncode != 0 and reason in done.stdout + done.stderr, f"expected {reason!r}: {done.stdout}{done.stderr}"


def logs(node: Node, text: str) -> None:
    until(f"the log has {text!r}", lambda: text in node.log.read_text(), node.log_tail, within_s=30)
