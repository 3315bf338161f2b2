"""The console for a team, in front of Apache Kafka or inside Ottla: SCRAM, a real identity provider, ACLs and the audit."""
import argparse
import contextlib
import html
import http.cookiejar
import json
import pathlib
import re
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass

from . import cache, processes
from .processes import Process
from .programs import REPOSITORY, ottla_binary
from .servers import Node, free_ports, listens, write_properties
from .tally import Tally
from .waiting import until

SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
WITHIN_S = 120
# A part of every name that alice may not see.
SECRET = "zsecret"
OPEN = ("/login", "/logout")
Fields = dict[str, str]


@dataclass
class Page:
    """A response, behind all redirections."""
    status: int
    url: str
    text: str

    @property
    def words(self) -> str:
        return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", self.text)).split())

    def links(self) -> list[str]:
        return [html.unescape(link) for link in re.findall(r' (?:href|data-more)="(/[^"#]*)', self.text)]

    def forms(self) -> list[tuple[str, Fields]]:
        """The address and the fields of each POST. A required field that is empty gets a 1."""
        found = []
        for head, body in re.findall(r"<form([^>]*)>(.*?)</form>", self.text, re.DOTALL):
            if 'method="post"' not in head:
                continue
            fields = {}
            for tag in re.findall(r"<(?:input|textarea)[^>]*>|<select.*?</select>", body, re.DOTALL):
                values = re.findall(r'value="([^"]*)" selected', tag) or re.findall(r' value="([^"]*)"', tag) or [""]
                fields[_attribute(tag, "name")] = html.unescape(values[0]) or ("1" if " required" in tag else "")
            for name in re.findall(r"Type <b>([^<]*)", body):
                fields["confirm"] = html.unescape(name)
            found.append((_attribute(head, "action"), fields))
        return found


def _attribute(tag: str, name: str) -> str:
    return html.unescape("".join(re.findall(f' {name}="([^"]*)"', tag)[:1]))


class Browser:
    """Keeps cookies and follows redirections, and runs no script."""

    def __init__(self, url: str) -> None:
        self.url = url
        cookies = urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar())
        self.opener = urllib.request.build_opener(cookies, urllib.request.ProxyHandler({}))

    def get(self, path: str) -> Page:
        return self._send(urllib.request.Request(urllib.parse.urljoin(self.url, path)))

    def post(self, path: str, fields: Fields, origin: str | None = None) -> Page:
        """Sends a form from a page of the console, or from `origin`; an empty one sends no header."""
        headers = {} if origin == "" else {"Origin": origin or self.url}
        data = urllib.parse.urlencode(fields).encode()
        return self._send(urllib.request.Request(urllib.parse.urljoin(self.url, path), data, headers))

    def is_logged_in(self) -> bool:
        return "/login" not in self.get("/access/add-rule").url

    def crawl(self) -> dict[str, Page]:
        """Loads every route and every link. Links that differ only in values count twice."""
        waiting = _paths("page|reading")
        pages: dict[str, Page] = {}
        shapes: list[str] = []
        while waiting:
            path = waiting.pop()
            shape = re.sub(r"=[^&]*", "", path)
            if path not in pages and shapes.count(shape) < 2:
                shapes.append(shape)
                pages[path] = self.get(path)
                waiting += pages[path].links()
        return pages

    def _send(self, request: urllib.request.Request) -> Page:
        try:
            with self.opener.open(request, timeout=WITHIN_S) as response:
                return Page(response.status, response.url, response.read().decode(errors="replace"))
        except urllib.error.HTTPError as refusal:
            return Page(refusal.code, refusal.url, refusal.read().decode(errors="replace"))


def _paths(kinds: str) -> list[str]:
    """The paths of the console's routes of some kinds, with names that are no secret."""
    sources = "".join(path.read_text() for path in (REPOSITORY / "crates/services/console/src/pages").rglob("*.rs"))
    routes = re.findall(rf'Route::(?:{kinds})\(\s*"([^"]+)"', sources)
    assert len(routes) > 5, "the routes are not found in the sources"
    return sorted({re.sub(r"\{\w+\}", "0", route.replace("{name}", name)) for route in routes for name in ("orders", "billing", "1")})


class World:
    """A broker with ACLs, a console on all addresses that is reached by 127.0.0.1, and an identity provider."""

    def __init__(self, folder: pathlib.Path, server: str) -> None:
        self.folder, self.server, self.node = folder, server, Node(folder)
        self.users_port, self.port, self.provider_port = free_ports(3)
        self.url = f"http://127.0.0.1:{self.port}"
        # Another host name is another site to a browser.
        self.provider = f"http://localhost:{self.provider_port}"
        self.admin = Browser(self.url)

    def _console_settings(self) -> Fields:
        return {f"ottla.console.{name}": value for name, value in {
            "listeners": f"http://0.0.0.0:{self.port}",
            "audit.topic": f"{SECRET}-audit",
            "login.check.interval.ms": "2000",
            "oidc.issuer": self.provider,
            "oidc.client.id": "console",
            "oidc.client.secret": "a secret: with + and %",
            "oidc.group.users": "developers:alice",
        }.items()}

    def _own_login(self) -> Fields:
        return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512",
                "sasl.jaas.config": f'{SCRAM} username="admin" password="admin-secret";'}

    def _broker_settings(self) -> Fields:
        node = self.node
        listeners = f"PLAINTEXT://{node.address},USERS://{node.host}:{self.users_port}"
        return {
            "listeners": f"{listeners},CONTROLLER://{node.host}:{node.controller_port}",
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
            "inter.broker.listener.name": "USERS",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "listener.name.users.scram-sha-512.sasl.jaas.config": self._own_login()["sasl.jaas.config"],
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS;User:admin",
            "delegation.token.secret.key": "known to all nodes",
            "offsets.topic.num.partitions": "1",
        }

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Ottla has its console inside. Apache Kafka gets `ottla console` beside it."""
        with processes.scope():
            self.node.configure(self._broker_settings() | (self._console_settings() if self.server == "ottla" else {}))
            self.node.format(self.server, ["--add-scram", "SCRAM-SHA-512=[name=admin,password=admin-secret]"])
            self.node.start(self.server)
            provider = cache.node_program(cache.INTEROP / "lanes" / "identity", "provider.js")
            Process([*provider, self.provider, f"{self.url}/login/done"], self.folder / "provider.log")
            self._fill()
            if self.server == "kafka":
                path = self.folder / "console.properties"
                settings = self._own_login() | self._console_settings()
                write_properties(path, settings)
                Process([ottla_binary(), "console", "--command-config", path, "--bootstrap-server", f"{self.node.host}:{self.users_port}"],
                        self.folder / "console.log")
            until("the console and the provider listen", lambda: listens(self.port) and listens(self.provider_port))
            yield

    def _fill(self) -> None:
        for topic in ("orders", f"{SECRET}-topic"):
            self.node.tool("topics", "--create", "--topic", topic)
            self.node.tool("console-producer", "--topic", topic, input_text=f"one of {topic}\n")
        for group in ("billing", f"{SECRET}-group"):
            self.node.tool("consumer-groups", "--reset-offsets", "--execute", "--to-earliest", "--group", group,
                           "--topic", "orders", "--topic", f"{SECRET}-topic")

    def _state(self) -> list[list[str]]:
        shown = [("topics", "--describe", "--exclude-internal"), ("acls", "--list"), ("consumer-groups", "--list"),
                 ("configs", "--describe", "--entity-type", "users"), ("get-offsets", "--topic", f"orders|{SECRET}-topic")]
        return [sorted(self.node.tool(*command).splitlines()) for command in shown]

    def _logged_in(self, name: str) -> Browser:
        browser = Browser(self.url)
        page = browser.post("/login", {"name": name, "password": f"{name}-secret"})
        assert browser.is_logged_in(), page.words
        return browser

    def _does(self, path: str, fields: Fields, words: str) -> Page:
        page = self.admin.post(path, fields)
        assert words in page.words, page.words
        return page

    def sets_up(self) -> None:
        assert not self.admin.is_logged_in()
        assert self.admin.post("/login", {"name": "admin", "password": "wrong"}).status == 401
        self.admin = self._logged_in("admin")
        for name in ("alice", "nobody", f"{SECRET}-user"):
            self._does("/access/password", {"user": name, "password": f"{name}-secret"}, f"{name} SCRAM-SHA-512")
        rule = {"effect": "allow", "user": "alice", "operation": "Read", "kind": "topic", "name": "orders"}
        self._does("/access/add-rule", rule, "alice may Read and Describe topic orders.")
        self._does("/access/quota", {"user": f"{SECRET}-user", "producer_byte_rate": "1000000"}, f"user {SECRET}-user 1")
        until("the survey has the groups", lambda: f"{SECRET}-group" in self.admin.get("/groups").text)

    @staticmethod
    def _sees_only_orders(browser: Browser) -> None:
        pages = browser.crawl()
        leaks = {path: page.words for path, page in pages.items() if SECRET in page.text}
        assert not leaks, leaks
        assert not (silent := [path for path, page in pages.items() if page.status >= 500]), silent
        assert "orders" in pages["/topics"].words and "billing" not in pages["/groups"].words
        assert any("one of orders" in page.words for page in pages.values()), "the records are not shown"
        assert browser.is_logged_in()

    def crawls(self) -> None:
        self._sees_only_orders(self._logged_in("alice"))

    def refuses_changes(self) -> None:
        posts = [form for page in self.admin.crawl().values() for form in page.forms()]
        posts += [(path, {}) for path in _paths("action")]
        nobody, before = self._logged_in("nobody"), self._state()
        for path, fields in {repr(post): post for post in posts if post[0] not in OPEN}.values():
            refusals = [self.admin.post(path, fields, origin).status for origin in ("", "http://127.0.0.1:1")]
            assert [*refusals, Browser(self.url).post(path, fields).status] == [403, 403, 401], path
            page = nobody.post(path, fields)
            # Kafka lets every user make a token for themselves.
            assert page.status >= 400 or path == "/access/new-token", f"{path}: {page.words}"
        assert self._state() == before

    def _by_provider(self, name: str) -> tuple[Browser, Page]:
        browser = Browser(self.url)
        page = browser.get("/login/provider?next=/topics")
        assert page.url.startswith(f"{self.provider}/interaction/"), page.words
        return browser, browser.get(f"{page.url}?person={name}")

    def uses_the_provider(self) -> None:
        _, page = self._by_provider("admin.sales")
        assert page.status == 401 and "none of the groups" in page.words, page.words
        dana, page = self._by_provider("dana.developers")
        assert page.url == f"{self.url}/topics" and "dana.developers" in page.words, page.words
        self._sees_only_orders(dana)
        assert "alice" in self.admin.get("/access/tokens").words
        dana.post("/logout", {})
        until("the token ends with the session", lambda: "alice" not in self.admin.get("/access/tokens").words)

    def ends_sessions(self) -> None:
        alice, (dana, _) = self._logged_in("alice"), self._by_provider("dana.developers")
        assert dana.is_logged_in()
        self._does("/access/password", {"user": "alice", "password": "another"}, "alice logs in with the new password")
        tokens = self.admin.get("/access/tokens").text
        token = re.findall(r'>alice</td><td[^>]*>([^<]+)<', tokens)[0]
        self._does("/access/end-token", {"id": token}, "The token of alice has ended.")
        until("both sessions end", lambda: not alice.is_logged_in() and not dana.is_logged_in())

    def audits(self) -> None:
        def entries() -> list[dict[str, str]]:
            count = self.node.tool("get-offsets", "--topic", f"{SECRET}-audit").strip().rpartition(":")[2]
            lines = self.node.tool("console-consumer", "--topic", f"{SECRET}-audit", "--partition", "0", "--offset", "earliest",
                                   "--max-messages", count)
            return [json.loads(line) for line in lines.splitlines()]

        read = {"user": "dana.developers", "principal": "User:alice", "from": "127.0.0.1", "names": "orders", "result": "done"}
        until("the audit has dana's read", lambda: any(read.items() <= entry.items() for entry in entries()))
        assert any(entry["user"] == "nobody" and "AUTHORIZATION_FAILED" in entry["result"] for entry in entries())
        assert "-secret" not in str(entries()), "a password is in the audit"


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """All steps; false at the first that fails."""
    world = World(folder, options.server)
    steps = [
        ("admin logs in by SCRAM and makes users, a rule and a quota", world.sets_up),
        ("a user with one ACL crawls every link and sees no other name", world.crawls),
        ("no change without origin, session and right", world.refuses_changes),
        ("a person of the identity provider has the rights of the group's user", world.uses_the_provider),
        ("sessions end with their password or token", world.ends_sessions),
        ("the audit topic has reads and refusals", world.audits),
    ]
    with world.running():
        return all(tally.check(f"console-team: {name}", step) for name, step in steps)
