"""A broker with logins, a registry and a console, its controller, and the events in their audit topic."""
import base64
import json
import pathlib
import time
import urllib.error
import urllib.request
from typing import Any

from ..nodes import Cluster
from ..servers import free_ports, write_properties
from ..site import Site, kafka
from ..waiting import until

TOPIC = "__ottla_audit"
PASSWORD = "hunter2"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
OAUTH = "org.apache.kafka.common.security.oauthbearer"
Event = dict[str, Any]


class World:
    """Clients without a login are super users. In the file of groups, dana is in `ops` and eve in `guests`."""

    def __init__(self, folder: pathlib.Path, controller: str) -> None:
        self.folder = folder
        self.groups = folder / "groups"
        self.cluster = Cluster(folder, [f"{controller}:controller", "ottla:broker"], {
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
            "ottla.audit.enable": "true", "ottla.audit.summary.interval.ms": "1000", "ottla.http.listener": "",
            "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"})
        self.controller, self.broker = self.cluster.nodes
        users, console, registry, proxy = (f"127.0.0.1:{port}" for port in free_ports(4))
        self.users = Site(users)
        self.console = f"http://{console}"
        self.registry = f"http://{registry}"
        self.proxy = f"http://{proxy}"

    def start(self) -> None:
        self.groups.write_text("ops=User:dana\nguests=User:eve\n")
        listeners = f"PLAINTEXT://{self.broker.address},USERS://{self.users.address}"
        passwords = " ".join(f'user_{name}="{PASSWORD}"' for name in ("dana", "eve", "proxy", "tess"))
        self.broker.add_settings({
            "listeners": listeners, "advertised.listeners": listeners, "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
            "listener.name.users.plain.sasl.jaas.config": f"{PLAIN} {passwords};",
            "listener.name.users.oauthbearer.sasl.jaas.config": f'{OAUTH}.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="b";',
            "listener.name.users.oauthbearer.sasl.server.callback.handler.class":
                f"{OAUTH}.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
            "ottla.groups.file": self.groups, "ottla.groups.claim": "realm_access.roles", "ottla.console.listeners": self.console,
            "schema.registry.listeners": self.registry, "schema.registry.ottla.login.enable": "true"})
        self.cluster.start()
        self.acl("--deny-principal Group:guests --operation Delete --topic *")
        self.acl("--allow-principal User:eve --allow-principal Group:ops --topic * --group *")
        until("the ACLs hold", lambda: TOPIC in self.run("dana", "topics --list"))

    def acl(self, words: str) -> None:
        self.broker.tool("acls", "--add", *words.split())

    def login(self, user: str, password: str = PASSWORD) -> dict[str, str]:
        return {"bootstrap.servers": self.users.address, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                "sasl.username": user, "sasl.password": password}

    def run(self, user: str, line: str, password: str = PASSWORD) -> str:
        """Runs a tool as a user, and returns both of its outputs. Only spaces separate the words of `line`."""
        file = self.folder / "login.properties"
        write_properties(file, self.login(user, password))
        done = self.users.attempt(*line.split(" "), "--command-config", str(file))
        return done.stdout + done.stderr

    def admin_with_roles(self, *roles: str) -> Any:
        """Returns librdkafka's admin client with a token of the user olga."""
        ends = time.time() + 3600
        parts = {"alg": "none"}, {"sub": "olga", "exp": ends, "realm_access": {"roles": roles}}
        token = "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in parts)
        admin = kafka().admin.AdminClient(self.users.client | {
            "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "oauth_cb": lambda _: (token, ends)})
        admin.poll(0)
        return admin

    def events(self, partition: int) -> list[Event]:
        count = self.broker.ends(TOPIC)[partition]
        words = f"--topic {TOPIC} --partition {partition} --offset earliest --max-messages {count}".split()
        return [json.loads(line) for line in self.broker.tool("console-consumer", *words).split("\n") if line] if count else []

    def expect(self, sentence: str, partition: int = 0) -> list[Event]:
        """Waits for the events that read `SERVER USER ACTION NAMES OUTCOME`."""
        found: list[Event] = []

        def look() -> list[Event]:
            found.extend(event for event in self.events(partition) if _sentence(event) == sentence)
            return found

        until(sentence, look, lambda: [_sentence(event) for event in self.events(partition)], within_s=60)
        return found

    def log_lines(self, *parts: str) -> list[str]:
        """Returns the lines of both nodes that have all of `parts`."""
        lines = [line for node in self.cluster.nodes for line in node.log.read_text().split("\n")]
        return [line for line in lines if all(part in line for part in parts)]


def _sentence(event: Event) -> str:
    names = [resource["name"] for resource in event.get("resources", [])]
    return " ".join([event["dst_endpoint"]["svc_name"], event["actor"]["user"]["name"], event["metadata"]["event_code"], *names, event["status_code"]])


def call(user: str, method: str, url: str, body: object = None) -> int:
    """Returns the status of a request with a user's login."""
    headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode(), "Content-Type": "application/json"}
    request = urllib.request.Request(url, json.dumps(body).encode() if body else None, headers, method=method)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as response:
            return int(response.status)
    except urllib.error.HTTPError as refusal:
        return refusal.code
