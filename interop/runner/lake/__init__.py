"""The lanes `lake*`: topics become Iceberg tables, and other programs judge them."""
import argparse
import functools
import pathlib
import urllib.request
from collections.abc import Callable

from .. import processes
from ..monitoring.world import scrape
from ..processes import Process
from ..programs import ottla_binary
from ..servers import free_ports
from ..tally import Tally
from ..tier import stores
from ..waiting import until
from . import brokers, figures, foreign, jvm, kills, postgres, random_records, signed, standby, stories
from .site import LakeSite, running

CONVERTERS = {"JSON": "org.apache.kafka.connect.json.JsonConverter", "Avro": "io.confluent.connect.avro.AvroConverter"}
run_figures = figures.run


def _tell(site: LakeSite, options: argparse.Namespace, tally: Tally) -> bool:
    chosen = [story for story in stories.ALL if (options.only or "") in story.__name__]
    results = [tally.check(f"lake: {story.__doc__}", functools.partial(story, site)) for story in chosen]
    return all(results)


def run_short(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `lake-short`: the stories on one node with a directory."""
    with running(folder / "open") as site, running(folder / "token", settings={"ottla.lake.token": "secret"}) as guarded:
        return all([_tell(site, options, tally), tally.check(f"lake: {stories.token.__doc__}", lambda: stories.token(guarded)),
                    tally.check(f"lake: {standby.late_schema.__doc__}", lambda: standby.late_schema(site, guarded)),
                    tally.check(f"lake: {standby.failback.__doc__}", lambda: standby.failback(site, guarded)),
                    tally.check("lake: random records are rebuilt from their rows", lambda: random_records.check(site, 0))])


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `lake`: `lake-short`, its stories on MinIO, nodes with different lakes, `ottla lake`, and the catalog of SeaweedFS."""
    with processes.scope(), running(folder / "bucket", store=stores.Minio(folder / "minio")) as site:
        results = [_tell(site, options, tally), tally.check("lake: `ottla lake` fills the tables of its pattern", lambda: _apart(site))]
    return all([*results, run_short(options, folder / "short", tally),
                tally.check("lake: no table starts if the nodes have different directories", lambda: _unshared(folder / "unshared")),
                tally.check("lake: a table needs the right Read, and the console shows it", lambda: _guarded(folder / "guarded")),
                tally.check("lake: a catalog takes the signatures of the right keys only", lambda: signed.run(folder / "signed"))])


@processes.scope()
def _apart(site: LakeSite) -> None:
    site.tool("topics", "--create", "--topic", "apart.a", "--config", "cleanup.policy=compact")
    site.send("apart.a", [("k", '{"n": 1}'), ("k", '{"n": 2}')])
    file = site.folder / "lake.properties"
    metrics = f"127.0.0.1:{free_ports(1)[0]}"
    file.write_text(f"ottla.http.listener={metrics}\nbootstrap.servers={site.address}\nottla.lake.topics=apart\\\\..*\nottla.lake.location={site.folder}/lake\n")
    process = Process([ottla_binary(), "lake", file], site.folder / "apart.log")
    site.wait("apart.a")
    assert [row["n"] for row in site.readers.rows(f"{site.folder}/lake/kafka/apart_a")] == [2]
    assert 'ottla_lake_rows{topic="apart.a"} 1' in scrape(metrics)
    site.cluster.kill()
    until("the table waits for the broker", lambda: 'ottla_lake_state{topic="apart.a",writer="0"} 2' in scrape(metrics), lambda: scrape(metrics), pause_s=1)
    assert process.stop(within_s=30) == 0


def _guarded(folder: pathlib.Path) -> None:
    console = f"http://127.0.0.1:{free_ports(1)[0]}"
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true",
                "ottla.console.listeners": console}
    with running(folder, settings=settings) as site:
        denial = ("--topic", "secret", "--deny-principal", "User:*", "--operation", "Read")
        site.tool("acls", "--add", "--topic", "secret", "--allow-principal", "User:*", "--operation", "All")
        site.tool("acls", "--add", *denial)

        def is_refused(*words: str) -> bool:
            done = site.attempt(*words, "ottla.lake.enable=true", "--topic", "secret")
            return done.returncode == 1 and "also needs the right Read" in done.stdout + done.stderr

        assert is_refused("topics", "--create", "--config")
        site.tool("topics", "--create", "--topic", "secret")
        assert is_refused("configs", "--alter", "--add-config")
        site.tool("acls", "--remove", "--force", *denial)
        site.alter("secret", "enable=true")
        site.send("secret", ['{"n": 1}'])
        assert [row["n"] for row in site.rows("secret")] == [1]

        def page() -> str:
            with urllib.request.urlopen(f"{console}/topics/secret/partitions", timeout=60) as response:
                return str(response.read().decode())

        until("the console shows the table", lambda: '<td>kafka.secret</td><td class="">running</td>' in page(), page, pause_s=0.25)


@processes.scope()
def _unshared(folder: pathlib.Path) -> None:
    site = LakeSite(folder, 2, None, {})
    site.cluster.nodes[1].add_settings({"ottla.lake.location": folder})
    site.cluster.start()
    site.create("split")
    until("the table stops", lambda: "do not see the same lake" in site.report("split"), lambda: site.report("split"), pause_s=0.25)


def run_faults(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `lake-faults`: tables that are stopped, taken or changed by others, and `--rounds` seeds of random records."""
    def random_values(place: pathlib.Path) -> None:
        with running(place) as site:
            for seed in range(1, options.rounds + 1):
                random_records.check(site, seed)

    checks: dict[str, Callable[[pathlib.Path], None]] = {
        "retention waits for a table": functools.partial(brokers.retention, is_tiered=False),
        "tiered storage waits for a table": functools.partial(brokers.retention, is_tiered=True),
        "compaction waits for a table": brokers.tombstones,
        "rights follow the effect of a change": brokers.rights,
        "tokens and keys are renewed": foreign.expiry,
        "the changes of another program hold": foreign.changes,
        "a token with a control character is named": foreign.unusable_token,
        "a stale copy leaves a foreign catalog alone": foreign.stale_copy,
        "random records are rebuilt from their rows": random_values}
    results = [tally.check(f"lake: {name}", functools.partial(check, folder / name.replace(" ", "-")))
               for name, check in checks.items() if (options.only or "") in name]
    return all(results)


def run_kills(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `lake-kills`. `--only` takes words of the checks' names."""
    @processes.scope()
    def story(nodes: int, place: str) -> None:
        store = stores.Minio(folder / f"minio-{nodes}") if place == "MinIO" else None
        with running(folder / f"kills-{nodes}-{place[-5:].lower()}", nodes, store) as site:
            kills.kill(site, options.rounds)
            kills.compare(site)

    checks = {f"{nodes} node(s) with {place}: each committed record is one row": functools.partial(story, nodes, place)
              for nodes in (1, 3) for place in ("a directory", "MinIO")}
    checks |= {f"PostgreSQL as {name}: the table equals the database's": functools.partial(postgres.run, folder / name, options.rounds, converter)
               for name, converter in CONVERTERS.items()}
    results = [tally.check(f"lake, {options.rounds} kills, {name}", check) for name, check in checks.items() if (options.only or "") in name]
    return all(results)


def run_java(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `lake-java`: Spark and Iceberg's library judge the tables of the stories and of `--rounds` kills.

    `--only foreign` leaves those out, and only writes to the library's catalog.
    """
    with running(folder / "judged") as site:
        checks = []
        if options.only != "foreign":
            checks += [_tell(site, options, tally), tally.check("lake: tables are written through kills", lambda: kills.kill(site, options.rounds)),
                       tally.check("lake: each committed record is one row", lambda: kills.compare(site))]
        with jvm.judges(folder / "jvm", site.catalog) as judges:
            if checks:
                checks.append(tally.check("lake: Spark and Iceberg's library agree with DuckDB and PyIceberg", lambda: judges.agree(site)))
            site.cluster.kill()
            checks.append(tally.check("lake: a table in a foreign catalog stays right while Spark rewrites, expires and rolls back",
                                      lambda: judges.maintain(folder / "foreign")))
    return all(checks)
