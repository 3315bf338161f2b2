"""The command line: which lanes, against which server."""
import argparse
import concurrent.futures
import contextlib
import io
import multiprocessing
import os
import pathlib
import shutil
import signal
import tempfile
import tomllib
import traceback

from . import (answers, applications, backups, cache, client, clients, cluster, compaction, connect, corpus, cuts, databases, dependency, elections, exchange,
               groups, image, java_plugins, kerberos, lake, members, mirrors, mongodb, monitoring, mqtt, outages, packages, postgresql, processes, promises,
               quick, registry, repairs, rest, rules, s3_sink, security, share, sinks, sql, sql_figures,
               streams, streams_groups, streams_judge, streams_random, strimzi, terminal, tier, tools, transactions, truncations, typed, zones)
from . import earlier_tests, stored_lane, view_figures, whole_path
from .audit import run as run_audit
from .audit import run_with_kafka as run_audit_with_kafka
from .certificates import run as run_certificates
from .client_figures import run as client_figures
from .confluent_rust import run as confluent_rust
from .console import releases as console_releases
from .console import run as run_console
from .console import run_short as run_console_short
from .console import scale as console_scale
from .databases.change_figures import run as databases_figures
from .distance import run as run_distance
from .distance import run_figures as distance_figures
from .drill import run as run_drill
from .drill import run_planted as run_drill_planted
from .growing import run as growing
from .hand_overs import run as hand_overs
from .manual import book, examples, picture, tutorial
from .mirrors.figures import run as mirror_figures
from .neighbours import run as run_neighbours
from .peer import command as peer_command
from .peer import use as use_peer
from .packages import temporary
from .programs import GATE_PROGRAMS, bench, prebuilt
from .postgresql.figures import run as read_figures
from .round_figures import run as round_figures
from .select_figures import run as select_figures
from .servers import Node
from .share.figures import run as share_figures
from .tally import Tally
from .team import run as run_team
from .tier import apache as tier_apache
from .tier import kills as tier_kills

SERVERS = ("ottla", "kafka")


def main(arguments):
    """Runs the lanes named, or all of them; returns the exit code."""
    options = _parse(arguments)
    if options.peer_jvm or any(name.endswith("figures") for name in options.lane):
        use_peer(options.prepare)
    if options.classpath:
        classpath = cache.classes(options.sources, options.classpath) if options.sources else cache.jars(options.classpath)
        print("\n".join(peer_command(classpath, ["-Xmx1g"])) if options.peer_jvm else classpath)
        return 0
    if options.list:
        print("\n".join(LANES))
        return 0
    if options.promise:
        promises.extend()
        return 0
    lanes = options.lane or (GATE if options.gate else [name for name in LANES if name not in SEARCHES])
    unknown = [name for name in lanes if name not in LANES]
    if unknown:
        raise SystemExit(f"no lane {', '.join(unknown)}; there are {', '.join(LANES)}")
    if options.gate and (missing := [name for name in GATE_PROGRAMS if not prebuilt(name)]):
        raise SystemExit(f"the gate's lanes never call Cargo: build the workspace, and set OTTLA_BIN. Its folder lacks {', '.join(missing)}")
    # SIGTERM unwinds the scopes of processes, as Ctrl-C does.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="ottla-interop-"))
    total = Tally()
    for tally in _side_by_side(lanes, options, folder) if options.at_once > 1 else (_run(name, options, folder) for name in lanes):
        total.passed += tally.passed
        total.failed += tally.failed
        if tally.failed:
            print(f"     directories and server logs: {folder}")
            break
    print(f"{total.passed} passed, {total.failed} failed")
    if not total.failed and not options.keep:
        shutil.rmtree(folder)
    return 1 if total.failed else 0


def _run(name, options, folder):
    tally = Tally()
    print(f"{name} against {options.server}", flush=True)
    before = os.times()
    try:
        with processes.scope():
            if not LANES[name](options, folder / name, tally) and not tally.failed:
                tally.fail(name, "the lane ended early")
    except Exception:  # noqa: BLE001 - an error between two checks fails the lane, whose earlier lines are still printed
        tally.fail(name, traceback.format_exc())
    *cpu, elapsed = (now - then for now, then in zip(os.times(), before))
    print(f"     {name} took {elapsed:.0f} s, and {sum(cpu):.0f} s of CPU", flush=True)
    return tally


def _side_by_side(lanes, options, folder):
    """Runs some lanes at once, each in a process of its own, and prints the lines of each when it ends."""
    with concurrent.futures.ProcessPoolExecutor(options.at_once, multiprocessing.get_context("fork")) as pool:
        runs = [pool.submit(_run_and_keep_lines, name, options, folder) for name in lanes]
        try:
            for run in concurrent.futures.as_completed(runs):
                lines, tally = run.result()
                print(lines, end="", flush=True)
                yield tally
        finally:
            pool.shutdown(cancel_futures=True)


def _run_and_keep_lines(name, options, folder):
    lines = io.StringIO()
    with contextlib.redirect_stdout(lines):
        tally = _run(name, options, folder)
    return lines.getvalue(), tally


def _client_lane(name):
    return lambda options, folder, tally: _with_node(
        options, folder, lambda node: clients.run_all(name, node, folder, tally))


def _part(run, only):
    return lambda options, folder, tally: run(argparse.Namespace(**{**vars(options), "only": only}), folder, tally)


def _cross_lane(options, folder, tally):
    return _with_node(options, folder, lambda node: clients.run_cross(node, folder, tally))


@processes.scope()
def _with_node(options, folder, use, settings=None):
    node = Node(folder, settings)
    corpus.write(folder / "corpus")
    corpus.write(folder / "corpus-without-null-headers", null_headers=False)
    node.start_new(options.server)
    return use(node)


def _golden_lane(options, folder, tally):
    jars = cache.jars("broker").removesuffix("/*")
    return tally.run_program([str(cache.INTEROP / "golden" / "run"), jars], processes.BUILD_S)


def _kill9_lane(options, folder, tally):
    folder.mkdir(parents=True)
    name = f"{options.rounds} times kill -9 under idempotent load: nothing lost, nothing twice"
    return tally.check(name, lambda: bench(
        "kill9", "--server", options.server, "--rounds", str(options.rounds), "--end", "move" if options.only == "move" else "kill", "--folder", str(folder)))


def _mixed_lane(options, folder, tally):
    if options.only == "elections":
        return elections.run(folder, tally)
    mixed = argparse.Namespace(**{**vars(options), "nodes": "ottla,ottla,kafka"})
    passed = options.only == "shares" or (cluster.run(mixed, folder, tally) and elections.run(folder, tally))
    return passed and share.turns.in_one_cluster(folder, tally)


LANES = {name: _client_lane(name) for name in clients.CLIENTS} | {
    "tools": lambda options, folder, tally: _with_node(options, folder, lambda node: all(
        part.run(node, tally) for part in (typed, tools, groups))),
    "cross": _cross_lane,
    "groups": lambda options, folder, tally: _with_node(
        options, folder, lambda node: members.run(node, options.server, tally, options.only), members.SETTINGS),
    "transactions": lambda options, folder, tally: _with_node(
        options, folder, lambda node: transactions.run(node, options.server, tally, options.only), transactions.SETTINGS),
    "client": lambda options, folder, tally: client.run(folder, tally, options.kafka),
    "client-figures": client_figures,
    "confluent-rust": confluent_rust,
    "dependency": lambda options, folder, tally: _with_node(
        options, folder, lambda node: dependency.run(node, folder, tally), {"auto.create.topics.enable": "true"}),
    "answers": lambda options, folder, tally: answers.run(
        folder, tally, options.only, answers.ASYNCHRONOUS if options.gate else ()),
    "streams": lambda options, folder, tally: _with_node(
        options, folder, lambda node: streams.run(node, tally) and streams.take_turns(node, tally),
        {"group.initial.rebalance.delay.ms": "0"}) and streams.run_on_kafka(folder / "kafka", tally),
    "connect": connect.run,
    "connect-short": connect.run_short,
    "connect-java": connect.run_java,
    "sql": sql.run,
    "sql-short": sql.run_short,
    "java-plugins": java_plugins.run,
    "java-plugins-short": java_plugins.run_short,
    "databases": databases.run,
    "databases-short": databases.run_short,
    "databases-debezium": databases.run_with_debezium,
    "databases-figures": databases_figures,
    "sinks": sinks.run,
    "s3-sink": s3_sink.run,
    "s3-sink-figures": s3_sink.run_figures,
    "mqtt": mqtt.run,
    "mongodb": mongodb.run,
    "mongodb-short": mongodb.run_short,
    "console": run_console,
    "console-short": run_console_short,
    "console-kafka": console_releases.run,
    "console-scale": console_scale.run,
    "console-team": run_team,
    "book": book.run,
    "tutorial": tutorial.run,
    "terminal": terminal.run,
    "terminal-figures": terminal.run_figures,
    "examples": examples.run,
    "readme-picture": picture.run,
    "golden": _golden_lane,
    "packages": packages.run,
    "temporary": temporary.run,
    "temporary-short": temporary.run_short,
    "promises": promises.run,
    "streams-groups": streams_groups.run,
    "streams-judge": lambda options, folder, tally: (
        streams_judge.run(folder / "scenarios", tally) and streams_random.run(options.rounds, folder / "random", tally)),
    "oracle": exchange.run,
    "compaction": compaction.run,
    "security": security.run,
    "audit": run_audit,
    "audit-kafka": run_audit_with_kafka,
    "certificates": run_certificates,
    "kerberos": kerberos.run,
    "kerberos-short": kerberos.run_short,
    "registry": registry.run,
    "registry-short": _part(registry.run, "clients"),
    "stored": stored_lane.run,
    "earlier-tests": earlier_tests.run,
    "quick": quick.run,
    "quick-short": quick.run_short,
    "rest": rest.run,
    "rest-short": _part(rest.run, "scripts"),
    "share": share.run,
    "share-figures": share_figures,
    "sql-figures": sql_figures.run,
    "select-figures": select_figures,
    "view-figures": view_figures.run,
    "postgresql": postgresql.run,
    "postgresql-short": _part(postgresql.run, postgresql.SHORT),
    "read-figures": read_figures,
    "round-figures": round_figures,
    "tier": tier.run,
    "tier-short": tier.run_short,
    "mirrors": mirrors.run,
    "mirrors-short": mirrors.run_short,
    "mirror-figures": mirror_figures,
    "backups": backups.run,
    "backups-short": backups.run_short,
    "backup-growth": backups.run_growth,
    "rules": rules.run,
    "rules-short": _part(rules.run, "schemas"),
    "monitoring": monitoring.run,
    "monitoring-short": _part(monitoring.run, "rules"),
    "image": image.run,
    "strimzi": strimzi.run,
    "image-short": image.run_short,
    "kill9": _kill9_lane,
    "tier-kills": tier_kills.run,
    "lake": lake.run,
    "lake-short": lake.run_short,
    "lake-faults": lake.run_faults,
    "lake-kills": lake.run_kills,
    "lake-java": lake.run_java,
    "lake-figures": lake.run_figures,
    "tier-apache": tier_apache.run,
    "cluster": cluster.run,
    "network": cuts.run,
    "distance": run_distance,
    "distance-figures": distance_figures,
    "outages": outages.run,
    "neighbours": run_neighbours,
    "growing": growing,
    "applications": applications.run,
    "whole-path": whole_path.run,
    "hand-overs": hand_overs,
    "zones": zones.run,
    "mixed": _mixed_lane,
    "drill": run_drill,
    "drill-planted": run_drill_planted,
    "repairs": repairs.run,
    "truncations": truncations.run,
}


# Lanes that look for new differences, measure, or are a part of another. They run only if they are named, so that the gate has the same result for the same tree.
SEARCHES = {name for name in LANES if name.endswith(("figures", "-short"))} | {
    "streams-judge", "connect-java", "java-plugins", "databases-debezium", "sinks", "mqtt", "mongodb", "console-scale", "readme-picture", "tier-apache", "lake-java",
    "drill", "backup-growth", "neighbours", "earlier-tests"}

# The lanes of `.ci/run`. docs/internals/testing.md has the reasons.
GATE = list(tomllib.loads((cache.INTEROP / "gate.toml").read_text())["lanes"])


def _parse(arguments):
    parser = argparse.ArgumentParser(prog="interop/run", description=__doc__)
    parser.add_argument("lane", nargs="*", help=f"any of {', '.join(LANES)}; all but {', '.join(SEARCHES)} without one")
    parser.add_argument("--gate", action="store_true", help=f"run the named lanes as .ci/run does, or all of its lanes: {', '.join(GATE)}")
    parser.add_argument("--list", action="store_true", help="only print the names of all lanes")
    parser.add_argument("--promise", action="store_true", help="only add today's names to the lists in interop/promises")
    parser.add_argument("--server", choices=SERVERS, default="ottla",
                        help="the server under test; `kafka` proves the lanes themselves")
    parser.add_argument("--rounds", type=int, default=5, help="kills of the lanes kill9, connect, java-plugins and registry, rounds of streams-judge, seeds of drill, runs of distance-figures, and kills and seeds of sql (default 5)")
    parser.add_argument("--seed", type=int, default=1, help="of the lanes drill and sql, the first seed (default 1)")
    parser.add_argument("--minutes", type=float, default=4, help="of the lane drill, the time after which a seed begins no further event (default 4)")
    parser.add_argument("--seconds", type=float, default=12, help="of the lanes neighbours, distance-figures, read-figures and view-figures, the time for which each load or latency is measured (default 12)")
    parser.add_argument("--workers", default="1,2,8,64", help="of the lane neighbours, Ottla's worker threads in each run (default 1,2,8,64)")
    parser.add_argument("--megabytes", type=int, default=1000, help="of the lanes lake-figures and terminal-figures, the size of the load, at most 220 and 1000 (default 1000)")
    parser.add_argument("--records", type=int, help="of the lanes select-figures, sql-figures and view-figures, the records of a topic (default 2000000); of read-figures, the rows (1000000); of neighbours, those that are searched (200000); "
                                                    "of distance-figures, those of a run (50000); of client-figures, those of 100 bytes (4000000); "
                                                    "of databases-figures, mirror-figures and share-figures, those of a run (200000, 500000 and 1000000)")
    parser.add_argument("--peers", help="of the lane sql-figures, some of library,streams,flink (default all)")
    parser.add_argument("--nodes", help="of the lane cluster, the server of each node, such as ottla,ottla,kafka; "
                                        "ottla:broker or kafka:controller has one role")
    parser.add_argument("--without-transactions", action="store_true", help="in the lane cluster, leave out the transactional copier")
    parser.add_argument("--become", choices=SERVERS, help="in the lane cluster, the server as which each node is restarted")
    parser.add_argument("--network", action="store_true",
                        help="in the lane cluster, also cut links and slow them down; needs root")
    parser.add_argument("--round-trip-ms", type=float, default=0, help="of the lanes distance, drill and cluster --network, the delay between any two machines")
    parser.add_argument("--loss-percent", type=float, default=0, help="of the same lanes, the share of the packets that is lost")
    parser.add_argument("--only", help="of the lanes groups, transactions, network, outages, connect, java-plugins, kerberos, databases, sinks, mqtt, mongodb and truncations, only checks whose names hold this; "
                                       "of the lane answers, one file of stories; `identities` of the lane oracle; `shares` of oracle and mixed; "
                                       "`elections` of mixed; `move` of kill9; of drill, events such as kill+store-down,switch; of sql, parts such as errors,duckdb; "
                                       "of neighbours, parts such as replay,memory; of stored, parts such as sql,stamps; of view-figures, parts such as streams,idle; "
                                       "of earlier-tests, parts such as sql-scripts,stored")
    parser.add_argument("--classpath", choices=("broker", "tools", "platform", "streams"),
                        help="only fetch Apache Kafka's jars and print their classpath")
    parser.add_argument("--sources", type=pathlib.Path, metavar="DIRECTORY",
                        help="with --classpath, also compile the Java programs of a directory")
    parser.add_argument("--peer-jvm", action="store_true",
                        help="use the JDK and the flags of the lanes that measure; with --classpath, print that command, one word in each line")
    parser.add_argument("--prepare", type=float, default=600, metavar="SECONDS",
                        help="in the lanes that measure, the limit for the warm-up of a JVM with one workload (default 600)")
    parser.add_argument("--at-once", type=int, default=1, metavar="N", help="run N lanes side by side (default 1)")
    parser.add_argument("--kafka", metavar="VERSION", help="of the lanes client and console-kafka, another release of Apache Kafka, such as 3.9.1")
    parser.add_argument("--release", metavar="COMMIT", default=earlier_tests.LAST_RELEASE,
                        help="of the lane earlier-tests, the commit whose tests run (default %(default)s)")
    parser.add_argument("--renew", action="store_true", help="of the lane console, keep today's pictures as the right ones; of certificates, connect-java and databases-debezium, record the peer's results; of sql, stored and promises, write their archive of stored queries; "
                        "of view-figures, draw the picture")
    parser.add_argument("--reuse", action="store_true", help="of the lanes outages and neighbours, take Apache Kafka's results from its last run")
    parser.add_argument("--keep", action="store_true", help="keep the directories and logs")
    return parser.parse_args(arguments)
