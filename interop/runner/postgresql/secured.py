"""A separate REST proxy with TLS, before a broker with users and ACLs."""
import pathlib
from collections.abc import Callable

from .. import processes
from ..databases.servers import Postgres
from ..expect import contains, equal
from ..programs import ottla_binary
from ..servers import free_ports, listens, write_properties
from ..sql.site import single_node, start_services
from ..waiting import until

LOGINS = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_ada="secret";'


class SecuredStory:
    """The plain listener belongs to the administrator and the worker."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.users, self.http, self.port = free_ports(3)
        self.node, self.site = single_node(folder, {"schema.registry.listeners": ""})
        self.site.registry_port = None
        listeners = f"PLAINTEXT://{self.node.address},USERS://127.0.0.1:{self.users}"
        self.node.add_settings({
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{self.node.controller_port}", "advertised.listeners": listeners,
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.users.plain.sasl.jaas.config": LOGINS, "super.users": "User:ANONYMOUS",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"})

    def run(self) -> None:
        self.node.start_new("ottla")
        start_services(self.site)
        self.site.create_topic("clicks")
        self.site.produce("clicks", ({"value": f'{{"id": {number % 3000}}}'} for number in range(3001)))
        self.site.sql("CREATE MATERIALIZED VIEW counts AS SELECT id, COUNT(*) AS n FROM clicks GROUP BY id")
        contains(processes.run(self._proxy("0.0.0.0", {})).stderr, "passwords would cross the network in the clear")
        self._start_proxy()
        contains(self._psql("SELECT 1", password="wrong"), "The name or the password is wrong")
        self._acl("--add", "COUNTS")
        until("a view is not read as its history", lambda: "42501: the topic COUNTS may belong to a view" in self._psql('SELECT n FROM "COUNTS"'))
        self._acl("--add", "__ottla_sql")
        until("ada reads the view", lambda: self._psql("SELECT current_user, n FROM counts WHERE id = 0") == "ada|2\n")
        contains(self._psql("SELECT * FROM clicks"), "42501")
        contains(self._psql("DROP MATERIALIZED VIEW counts"), "ERROR")
        self._acl("--remove", "COUNTS", "--force")
        until("ada has lost the right", lambda: "42501" in self._psql("SELECT n FROM counts WHERE id = -1"), within_s=10)
        equal(self._psql("SELECT count(*) FROM information_schema.columns"), "0\n")
        for action in "PAUSE", "RESUME":
            contains(self._psql(f"{action} counts"), "42501")
        equal(self.site.rows("SELECT n FROM counts WHERE id = 0"), [(2,)])

    def _proxy(self, host: str, more: dict[str, str]) -> list[str]:
        file = self.folder / "proxy.properties"
        write_properties(file, more | {
            "listeners": f"http://127.0.0.1:{self.http}", "ottla.postgresql.listener": f"{host}:{self.port}", "schema.registry.url": "",
            "ottla.connect.url": f"http://{self.site.workers[0].id}", "bootstrap.servers": f"127.0.0.1:{self.users}",
            "client.security.protocol": "SASL_PLAINTEXT", "client.sasl.mechanism": "PLAIN",
            "client.sasl.jaas.config": 'org.apache.kafka.common.security.plain.PlainLoginModule required username="ada" password="secret";'})
        return [ottla_binary(), "kafka-rest", str(file)]

    def _start_proxy(self) -> None:
        key, store = self.folder / "key.pem", self.folder / "store.pem"
        processes.output(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost",
                          "-keyout", str(key), "-out", str(self.folder / "cert.pem")])
        store.write_text(key.read_text() + (self.folder / "cert.pem").read_text())
        proxy = processes.Process(self._proxy("127.0.0.1", {"ssl.keystore.type": "PEM", "ssl.keystore.location": str(store)}), self.folder / "proxy.log")
        proxy.until("the proxy listens", lambda: listens(self.port))

    def _acl(self, action: str, topic: str, *more: str) -> None:
        self.site.tool("acls", action, "--allow-principal", "User:ada", "--operation", "Read", "--topic", topic, *more)

    def _psql(self, command: str, password: str = "secret") -> str:
        url = f"postgresql://ada:{password}@localhost:{self.port}/ottla?hostaddr=127.0.0.1&sslmode=verify-full&sslrootcert={self.folder}/cert.pem"
        done = processes.run([str(Postgres.programs() / "psql"), "-XAt", "-v", "VERBOSITY=verbose", url, "-c", command])
        return done.stderr if done.returncode else done.stdout


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    return {"secured: a Kafka user logs in over TLS, and has only that user's rights": lambda: SecuredStory(folder).run()}
