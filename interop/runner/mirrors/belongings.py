"""What a mirror copies beside the records, what stands in its way, and what the console shows of it."""
import json
import pathlib
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable
from typing import Any

from ..servers import free_ports
from ..site import kafka
from ..waiting import PATIENCE_S, until
from . import records, sites
from .sites import AUTHORIZER

SHARES = {"share.coordinator.state.topic.num.partitions": "1"}


def story(folder: pathlib.Path, _rounds: int) -> dict[str, Callable[[], None]]:
    """The part `belongings`."""
    move = Move(folder)
    return {
        "wrong addresses and files create no mirror": move.mistakes,
        "each obstacle is named, and the rest is copied": move.obstacles,
        "settings, partitions, ACLs, quotas, schemas and share groups follow the source": move.follows,
        "what the source removes is removed, and what was made here stays": move.removals,
        "a group that has read on here is named, and follows the source when it moves there": move.ahead,
        "a copy that begins later than the source is named, with the groups that would skip records": move.late_start,
        "the console shows the lag, and says when it is unknown": move.console,
        "a failover makes topics and registry writable without the source": move.failover,
    }


def call(url: str, path: str, body: object = None, method: str | None = None) -> Any:
    """Returns the JSON of a registry's response, also of a refusal."""
    request = urllib.request.Request(url + path, json.dumps(body).encode() if body else None, {"Content-Type": "application/json"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
            return json.load(response)
    except urllib.error.HTTPError as refusal:
        return json.load(refusal)


def _record(name: str, field: str = "int") -> str:
    return json.dumps({"type": "record", "name": name, "fields": [{"name": "a", "type": field}]})


class Move:
    """Two single nodes with authorizers and schema registries."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.old, self.new, self.page = (f"http://127.0.0.1:{port}" for port in free_ports(3))
        self.source = sites.ottla(folder / "source", 1, AUTHORIZER | SHARES | {"schema.registry.listeners": self.old, "log.retention.ms": "-1"})
        self.target = sites.ottla(folder / "target", 1,
                                  AUTHORIZER | SHARES | {"schema.registry.listeners": self.new, "ottla.console.listeners": self.page})
        self.file = folder / "from.properties"
        self.file.write_text(f"schema.registry.url={self.old}\ntarget.schema.registry.url={self.new}\n")

    def _migrate(self, code: int = 0) -> str:
        return self.target.tool("migrate", *self.source.origin, "--from-config", str(self.file), code=code)

    def mistakes(self) -> None:
        """The address that nobody serves is one of this lane's own ports."""
        file = self.file.with_name("wrong.properties")
        cases = {f"bootstrap.servers={self.target.address}": "this cluster itself",
                 f"bootstrap.servers=127.0.0.1:{free_ports(1)[0]}": "The source cannot be reached",
                 "bootstrap.server=a:1": "Did you mean bootstrap.servers?",
                 f"bootstrap.servers={self.source.address}\ngroups.exclude=(": "is no regular expression"}
        for text, words in cases.items():
            file.write_text(text)
            said = self.target.mirrors("wrong", "--create", "--mirror-config", str(file), code=1)
            assert words in said, said
        assert "the same cluster" in self.target.tool("migrate", *self.target.origin, code=1)
        assert "no mirror copies" in self.target.tool("migrate", *self.source.origin, "--switch", code=1)
        assert "has no mirror" in self.target.tool("cluster-mirrors", "--list")

    def obstacles(self) -> None:
        """Both clusters have a topic with records, an empty one, and a schema with the id 1."""
        for site, registry, field in ((self.source, self.old, "int"), (self.target, self.new, "string")):
            site.create("taken", 1)
            site.create("empty", 1)
            records.write(site, "taken", [field], 1)
            assert call(registry, "/subjects/part/versions", {"schema": _record("Part", field)})["id"] == 1
        self.source.create("orders", records.PARTITIONS, "segment.ms=77777777", "min.insync.replicas=1")
        self.source.create("payments", 1)
        records.write(self.source, "empty", ["first"], 1)
        settings = self.file.read_text()
        self.file.write_text("replication.factor=3")
        said = self._migrate(code=1)
        assert "Lower replication.factor" in said and "The same holds for payments." in said, said
        self.file.write_text(settings)
        said = self._migrate(code=1)
        assert "Topic taken is not copied, because it exists here with other records." in said, said
        assert "Version 1 of subject part with the id 1 is refused here" in said and "Subject part has that id here" in said and said.count("\n- ") == 2, said
        records.check_bytes(self.source, self.target, "empty")
        self.target.tool("topics", "--delete", "--topic", "taken")
        for query in ("", "?permanent=true"):
            assert call(self.new, f"/subjects/part{query}", method="DELETE") == [1]
        assert "Safe to switch." in self._migrate()
        assert records.values(self.target, "taken", 1) == [["int"]]

    def follows(self) -> None:
        """One round after the changes, everything is equal."""
        source, target = self.source, self.target
        records.write(source, "orders", records.numbered("first", 10))
        source.tool("topics", "--alter", "--topic", "orders", "--partitions", "4")
        source.tool("acls", "--add", "--allow-principal", "User:alice", "--topic", "orders", "--operation", "Read", "--operation", "Write")
        source.tool("configs", "--alter", "--user", "alice", "--add-config", "producer_byte_rate=1000,consumer_byte_rate=2000")
        source.tool("configs", "--alter", "--user", "bob", "--add-config", "SCRAM-SHA-256=[password=secret]")
        source.tool("share-groups", "--group", "queue", "--topic", "orders:0", "--reset-offsets", "--to-latest", "--execute")
        reference = {"schema": _record("Whole", "Part"), "references": [{"name": "Part", "subject": "part", "version": 1}]}
        for subject, schema in (("a whole/1", reference), (":.eu:other", {"schema": _record("Other")}), ("gone", {"schema": '"long"'})):
            assert "id" in call(self.old, f"/subjects/{urllib.parse.quote(subject, safe='')}/versions", schema)
        call(self.old, "/subjects/gone", method="DELETE")
        call(self.old, "/config/part", {"compatibility": "FULL"}, "PUT")
        said = self._migrate()
        assert "the offsets of 1 group, 2 ACLs, 2 quotas and 4 schema versions" in said and "for these users: bob." in said, said
        assert target.ends("orders") == [10, 10, 10, 0]
        ours = target.overrides("orders")
        assert ours["segment.ms"] == "77777777" and ours["retention.ms"] == "-1" and "min.insync.replicas" not in ours, ours
        for words in (("acls", "--list"), ("configs", "--describe", "--user", "alice")):
            assert sorted(target.tool(*words).splitlines()) == sorted(source.tool(*words).splitlines())
        assert ["queue", "orders", "0", "10"] in [row.split()[:4] for row in target.tool("share-groups", "--describe", "--group", "queue").splitlines()]
        old, new = ([{**version, "ts": 0} for version in call(url, "/schemas?deleted=true&subjectPrefix=:*:")] for url in (self.old, self.new))
        assert old == new and call(self.new, "/config/part") == {"compatibilityLevel": "FULL"}, new
        assert "error_code" in call(self.new, "/subjects/own/versions", {"schema": '"bytes"'}), "the registry imports"
        errors: list[Any] = []
        client = target.producer()
        client.produce("orders", "for a copy", on_delivery=lambda error, _: errors.append(error and error.code()))
        client.flush(PATIENCE_S)
        assert errors == [kafka().KafkaError.POLICY_VIOLATION], errors

    def removals(self) -> None:
        """The task has to remember its copies across a kill."""
        source, target = self.source, self.target
        target.tool("acls", "--add", "--allow-principal", "User:local", "--topic", "orders", "--operation", "Read")
        target.tool("configs", "--alter", "--user", "local", "--add-config", "producer_byte_rate=5")
        source.tool("consumer-groups", "--group", "billing", "--topic", "orders", "--reset-offsets", "--to-latest", "--execute")
        self._migrate()
        target.nodes[0].kill()
        source.tool("acls", "--remove", "--force", "--allow-principal", "User:alice", "--topic", "orders", "--operation", "Write")
        source.tool("configs", "--alter", "--user", "alice", "--delete-config", "producer_byte_rate")
        source.tool("configs", "--alter", "--topic", "orders", "--delete-config", "segment.ms")
        source.tool("consumer-groups", "--group", "billing", "--topic", "orders:0", "--reset-offsets", "--to-offset", "4", "--execute")
        target.restart(target.nodes[0])
        assert "part" in call(self.new, "/subjects")
        self._migrate()
        acls, quotas = target.tool("acls", "--list"), target.tool("configs", "--describe", "--entity-type", "users")
        assert "User:local" in acls and "User:alice" in acls and "WRITE" not in acls, acls
        assert "producer_byte_rate=5" in quotas and "consumer_byte_rate=2000" in quotas and "=1000" not in quotas, quotas
        assert "segment.ms" not in target.overrides("orders")
        assert target.committed("billing", "orders", 3) == [4, 10, 10]

    def ahead(self) -> None:
        """A drill on the standby must not make the real application skip records in silence."""
        move = ("consumer-groups", "--group", "billing", "--topic", "orders:0", "--reset-offsets", "--execute", "--to-offset")
        self.target.tool(*move, "9")
        self.source.tool("share-groups", "--group", "jobs", "--topic", "orders:0", "--reset-offsets", "--to-earliest", "--execute")
        said = self._migrate()
        assert "have read further here than on the source: billing." in said and "moves it on: jobs." in said, said
        self.source.tool(*move, "5")
        assert "have read further" not in self._migrate()
        assert self.target.committed("billing", "orders", 1) == [5]

    def late_start(self) -> None:
        """The records are deleted here while the topic is stopped, as in a failback."""
        source, target = self.source, self.target
        records.write(source, "payments", records.numbered("first", 10), 1)
        source.tool("consumer-groups", "--group", "slow", "--topic", "payments", "--reset-offsets", "--to-offset", "2", "--execute")
        target.until_copied(source, "payments")
        target.mirrors("source", "--stop", "--topics", "payments")
        cut = self.file.with_name("cut.json")
        cut.write_text(json.dumps({"version": 1, "partitions": [{"topic": "payments", "partition": 0, "offset": 6}]}))
        target.tool("delete-records", "--offset-json-file", str(cut))
        said = target.mirrors("source", "--start", "--topics", "payments", code=1)
        assert "payments-0 (offsets 0 to 5)" in said and "would skip records: slow." in said, said
        target.tool("topics", "--delete", "--topic", "payments")
        assert "older records" not in self._migrate()
        records.check_bytes(source, target, "payments")

    def _now(self) -> str:
        with urllib.request.urlopen(self.page, timeout=PATIENCE_S) as response:
            return str(response.read().decode())

    def console(self) -> None:
        """The source ends here."""
        until("the console lists the mirror", lambda: "Lag in time" in self._now() and "mirror source" not in self._now(), self._now)
        self.source.cluster.kill()
        until("the console names the source", lambda: "The source cannot be reached" in self._now(), self._now)
        until("the lag is unknown", lambda: self.target.described("source")["lag"] is None)

    def failover(self) -> None:
        """A share group goes on from its copied start."""
        target = self.target
        assert "use --stop first" in target.mirrors("source", "--delete", code=1)
        said = target.mirrors("source", "--stop", "--topics", ".*")
        assert "Stopped 4 topics" in said and "takes new schemas again" in said, said
        assert call(self.new, "/subjects/own/versions", {"schema": '"bytes"'})["id"] > 10_003, "the next ids of the source stay unused"
        records.write(target, "orders", ["after the failover"], 1)
        read = target.tool("console-share-consumer", "--group", "queue", "--topic", "orders", "--max-messages", "1")
        assert "after the failover" in read, read
        assert "Deleted mirror source." in target.mirrors("source", "--delete")
        assert "ottla.mirror" not in target.tool("configs", "--describe", "--entity-type", "brokers", "--entity-default")
