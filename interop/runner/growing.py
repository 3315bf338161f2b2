"""A cluster gains, loses and replaces machines under load, by the commands that the manual shows."""
import argparse
import pathlib
import re
import shlex
import shutil
import signal
from collections.abc import Callable
from subprocess import PIPE, STDOUT

from . import cache, processes
from .cluster import Program
from .nodes import Cluster, Peer
from .processes import Process
from .programs import REPOSITORY, ottla_binary
from .tally import Tally
from .transactions import LANES as COPIERS
from .waiting import until

WITHIN_S = 180
# Bytes a second at which no partition of the topic `history` is copied before a check has ended.
CRAWL = "1000"
OPERATOR_RATE = "leader.replication.throttled.rate=77000000"
OPERATOR_LIST = "follower.replication.throttled.replicas=0:1"
# Partitions of `orders`, `history` and the offsets topic. Each has three replicas.
PARTITIONS = 3 + 8 + 5


@processes.scope()
def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Tells the story with the four nodes that `--nodes` names. `--only short` ends it after the first broker has left."""
    kinds = [*(options.nodes.split(",") if options.nodes else []), *[options.server] * 4][:4]
    story = Story(folder, kinds)
    checks = [
        ("three nodes take records, and a drain that they cannot hold is refused", story.begin),
        ("a fourth broker gets its share, and the next plan is empty", story.add),
        ("a drain that is interrupted leaves nothing behind, and can be undone", story.interrupt),
        ("a drain that is killed goes on when it is run again", story.remove),
    ]
    if options.only != "short":
        checks.insert(2, ("a partition without a leader is explained, with what each replica holds", story.lose_leader))
        checks += [("an empty machine replaces a dead voter", story.replace),
                   ("a broker that returns is filled again, by the balancer if it is Ottla", story.refill),
                   ("a dead broker is explained and drained", story.remove_dead),
                   ("three brokers go on without a dead one, by the commands that the tools name", story.shrink)]
        if set(kinds) == {"ottla"}:
            checks += [("the nodes are upgraded one by one", story.upgrade),
                       ("a backup brings back the cluster with a deleted topic", story.restore)]
    checks.append(("each acknowledged record was read once and in order", story.count))
    return all(tally.check(name, check) for name, check in checks)


def recipe(page: str, heading: str) -> list[str]:
    """Returns the lines of the code blocks under a heading of the manual."""
    section = (REPOSITORY / "docs" / page).read_text().split(f"# {heading}\n")[1].split("\n#")[0]
    return [line for block in section.split("```")[1::2] for line in block.strip().splitlines()]


class Story:
    """Three nodes with both roles, a fourth broker that comes and goes, a writer and a reader."""

    def __init__(self, folder: pathlib.Path, kinds: list[str]) -> None:
        self.folder = folder
        self.cluster = Cluster(folder, kinds[:3], {"ottla.http.listener": ""})
        self.fourth = Peer(folder / "node-4", 4, f"{kinds[3]}:broker", None)
        shared = dict(line.split("=", 1) for line in self.cluster.nodes[0].properties.read_text().splitlines())
        del shared["log.dirs"], shared["advertised.listeners"]
        self.fourth.configure(shared | {"node.id": "4"} | self.fourth.role_settings())
        self.programs: list[Program] = []
        self.cluster_id = ""
        self.throttles: list[str] = []

    def begin(self) -> None:
        """Starts three nodes and the clients, and sets throttles as an operator would."""
        self.cluster.start()
        self.tool("topics --create --topic orders --partitions 3")
        self.tool("topics --create --topic history --partitions 8")
        self.tool("producer-perf-test --topic history --num-records 2400 --record-size 10000 --throughput -1")
        self.tool(f"configs --alter --broker 1 --add-config {OPERATOR_RATE}")
        self.tool(f"configs --alter --topic history --add-config {OPERATOR_LIST}")
        for name, words in (("writer", ["100", "100"]), ("reader", ["readers"])):
            program = cache.python_program("librdkafka", COPIERS / "librdkafka" / f"{name}.py")
            self.programs.append(Program(name, [*program, self.cluster.address, "orders", *words], self.folder / f"{name}.log"))
        until("the offsets topic is made", lambda: len(self.placement()) == PARTITIONS)
        self.settle()
        self.throttles = self.read_throttles()
        assert len(self.throttles) == 2, self.throttles
        assert "Add a broker first" in self.tool("drain 3 --sample-seconds 0", code=1)
        assert "has no broker 9" in self.tool("drain 9 --sample-seconds 0", code=1)
        assert "has no partition orders-3" in self.tool("explain orders-3", code=1)

    def add(self) -> None:
        """Types "Add a broker"."""
        *_, plan, moved = self.type(recipe("operate/cluster.md", "Add a broker"), self.fourth)
        assert "broker 4 has 0" in plan and "Nothing was changed" in plan and "Moved" in moved, plan + moved
        self.check_share()
        assert "The cluster is balanced" in self.tool("balance --sample-seconds 1")

    def lose_leader(self) -> None:
        """Stops the two replicas of a partition in turn, and starts the one that has missed records."""
        third = self.cluster.nodes[2]
        write = "producer-perf-test --topic lonely --num-records 5 --record-size 10 --throughput -1"
        self.tool("topics --create --topic lonely --replica-assignment 4:3 --config min.insync.replicas=1")
        self.tool(write)
        third.stop()
        self.tool(write)
        self.fourth.stop()
        self.cluster.start_again([third])
        held = r"Broker 3 holds offsets from 0 on: log end 5, leader epoch 0\. As the leader it loses an unknown number"
        until("the replica shows its log", lambda: re.search(held, self.tool("explain lonely-0", code=None)))
        said = self.tool("explain lonely-0")
        assert "What broker 4 holds is unknown" in said and "\nStart broker 4." in said, said
        self.start(self.fourth, [])
        self.settle()
        self.tool("topics --delete --topic lonely")
        until("the topic is gone", lambda: len(self.placement()) == PARTITIONS)

    def interrupt(self) -> None:
        """Presses Ctrl-C during a slow drain."""
        drain = self.slow_drain()
        drain.send_signal(signal.SIGINT)
        said = drain.finish()
        assert drain.returncode == 1 and "Cancelled" in said and "Broker 4 stays cordoned" in said, said
        self.check_at_rest()
        assert "Broker 4 gets nothing" in self.tool("balance --sample-seconds 0")
        self.tool("drain 4 --undo")
        until("the cordon is lifted", lambda: "cordoned" not in self.tool("balance --sample-seconds 0"))

    def remove(self) -> None:
        """Kills a slow drain, then types "Remove a broker"."""
        drain = self.slow_drain()
        drain.kill()
        assert self.read_throttles() != self.throttles
        assert "Going on with the moves of an earlier command" in self.type_removal()

    def replace(self) -> None:
        """Destroys the active controller with its disk, and types "Replace a dead machine"."""
        node = self.cluster.controller()
        node.kill()
        shutil.rmtree(node.data)
        self.go_on()
        *start, identity, quorum, missing = recipe("operate/cluster.md", "Replace a dead machine")
        self.type(start, node)
        directory = self.type([identity], node)[0].strip().removeprefix("directory.id=")

        def votes() -> bool:
            rows = [row.split() for row in self.type([quorum], node)[0].splitlines()[1:]]
            voters = {int(row[0]): row[1] for row in rows if row[-1] != "Observer"}
            return len(voters) == 3 and voters[node.number] == directory

        until("the new disk has a vote", votes)
        until("the replicas are copied", lambda: not self.type([missing], node)[0].strip())
        self.settle()

    def refill(self) -> None:
        """Starts the drained broker again, which is still cordoned."""
        self.start(self.fourth, ["ottla.balancer.enable=true", "ottla.balancer.interval.ms=500"])
        assert self.held(4) == 0
        self.tool("drain 4 --undo")
        if self.fourth.server == "ottla":
            until("the balancer moves", lambda: re.search(r"balancer: Moved [1-9]", self.fourth.log.read_text()))
        else:
            until("the cordon is lifted", lambda: self.tool("balance --execute", code=None) and self.held(4))
        self.check_share()

    def remove_dead(self) -> None:
        """Kills the fourth broker, and types "Remove a broker"."""
        place = next(place for place, replicas in self.placement().items() if 4 in replicas)
        self.fourth.kill()
        until("the broker is missed", lambda: "broker 4 is fenced" in self.tool(f"explain {place}", code=None))
        self.type_removal()
        assert "3 of 3 replicas in sync" in self.tool(f"explain {place}")

    def shrink(self) -> None:
        """Kills one of three brokers, follows the advice until it is drained, and gives it its replicas again."""
        third = self.cluster.nodes[2]
        self.tool("topics --create --topic pair --replica-assignment 1:3")
        third.kill()
        until("the broker is missed", lambda: "broker 3 is fenced" in self.tool("explain orders-0", code=None))
        assert "`ottla topics --alter --topic orders --replication-factor 2`" in self.tool("explain orders-0")
        said = self.tool("drain 3 --sample-seconds 0", code=1)
        assert sorted(self.placement()["pair-0"]) == [1, 2], said
        for command in sorted(set(re.findall(r"`ottla (topics [^`]*)`", said))):
            self.tool(command)
        assert "Broker 3 holds nothing" in self.tool("drain 3 --sample-seconds 0")
        self.go_on()
        self.tool("topics --delete --topic pair")
        self.cluster.start_again([third])
        self.tool("topics --alter --topic orders,history,__consumer_offsets --replication-factor 3")
        until("the broker has its replicas again", lambda: self.held(3) == PARTITIONS)
        self.check_at_rest()

    def upgrade(self) -> None:
        """Types the rolling upgrade."""
        *each, elect, features = recipe("operate/upgrading.md", "A cluster, node by node")
        for node in self.cluster.nodes:
            self.type(each, node)
        self.settle()
        self.type([elect, features], self.cluster.nodes[0])

    def restore(self) -> None:
        """Types the backup, deletes a topic, and types the restore. The clients sleep, so that they miss nothing."""
        ends = self.tool("get-offsets --topic history")
        for program in self.programs:
            program.process.send_signal(signal.SIGSTOP)
        self.while_stopped(lambda node: self.type(recipe("operate/backup.md", "A copy of the disks"), node))
        self.tool("topics --delete --topic history")

        def put_back(node: Peer) -> None:
            shutil.rmtree(node.data)
            node.data.mkdir()
            self.type(recipe("operate/backup.md", "Starting from such a copy"), node)

        self.while_stopped(put_back)
        assert self.tool("get-offsets --topic history") == ends
        for program in self.programs:
            program.process.send_signal(signal.SIGCONT)
        self.settle()

    def count(self) -> None:
        """Ends the writer. The reader has checked the order of all records."""
        wrote = self.programs[0].finish()
        until(f"{wrote} records of each partition are read", lambda: self.progress()[1] == wrote)
        assert self.tool("get-offsets --topic orders").split() == [f"orders:{index}:{wrote}" for index in range(3)]

    def type(self, lines: list[str], node: Peer) -> list[str]:
        """Runs lines of the manual on a node's machine; returns what each printed."""
        said = []
        for line in lines:
            line = line.replace("kafka1:9092", self.cluster.address).replace("CLUSTER-ID", self.cluster_id)
            words = shlex.split(line.replace("/var/lib/ottla", str(node.data)))
            if words[:2] == ["ottla", "server"]:
                self.start(node, words[5::2])
            elif words[:2] == ["systemctl", "restart"]:
                node.stop()
                node.start(node.server)
            else:
                said.append(_output([ottla_binary() if words[0] == "ottla" else words[0], *words[1:]], 0, node.directory))
                self.cluster_id = said[-1].partition("Cluster ID: ")[2].strip() or self.cluster_id
        return said

    def type_removal(self) -> str:
        """Types "Remove a broker"; returns what the drain printed."""
        drain, unregister = recipe("operate/cluster.md", "Remove a broker")
        said = self.type([drain], self.fourth)[0]
        assert said.endswith("Broker 4 holds nothing and may be switched off.\n"), said
        until("no partition names the broker", lambda: self.held(4) == 0)
        self.check_at_rest()
        if self.fourth.process is not None:
            self.fourth.stop()
        self.type([unregister], self.fourth)
        self.go_on()
        return said

    def start(self, node: Peer, overrides: list[str]) -> None:
        """Starts a node as its own server, which may be Apache Kafka."""
        node.properties.write_text(node.properties.read_text() + "".join(f"{line}\n" for line in overrides))
        node.start(node.server)
        until(f"{node} serves", lambda: node.number in self.serving())

    def while_stopped(self, work: Callable[[Peer], object]) -> None:
        """Stops all nodes at once, works on each, and starts them."""
        for node in self.cluster.nodes:
            node.running().terminate()
        for node in self.cluster.nodes:
            node.running().wait(WITHIN_S)
        for node in self.cluster.nodes:
            work(node)
        self.cluster.start_again(self.cluster.nodes)
        self.cluster.wait_until_whole()

    def slow_drain(self) -> Process:
        """Begins a drain, and returns when its throttle holds a partition back."""
        places = [place for place, replicas in self.placement().items() if 4 in replicas and place.startswith("history")]
        command = [ottla_binary(), "drain", "4", "--throttle", CRAWL, "--sample-seconds", "0", "--bootstrap-server", self.cluster.address]
        drain = Process(command, stdout=PIPE, stderr=STDOUT)

        def is_throttled() -> bool:
            assert drain.poll() is None, drain.finish()
            moving = [place for place in places if f"{place}:" in self.tool("reassign-partitions --list")]
            return bool(moving) and "throttled to 1.0 kB/s" in self.tool(f"explain {moving[0]}")

        until("a move is throttled", is_throttled)
        return drain

    def check_share(self) -> None:
        """Checks that the fourth broker has a quarter of the replicas, and leads some."""
        self.check_at_rest()
        assert abs(self.held(4) - PARTITIONS * 3 / 4) <= 1, self.placement()
        assert "Leader: 4" in self.tool("topics --describe")

    def check_at_rest(self) -> None:
        """Checks that nothing moves, and that only the operator's throttles are there."""
        assert "No partition reassignments" in self.tool("reassign-partitions --list")
        until(f"the throttles are {self.throttles}", lambda: self.read_throttles() == self.throttles)
        self.settle()

    def settle(self) -> None:
        """Waits until all replicas are in sync and the clients go on."""
        self.cluster.wait_until_whole()
        self.go_on()

    def go_on(self) -> None:
        """Waits until the reader has read something that is written from now on."""
        written = self.progress()[0]
        until("the clients go on", lambda: self.progress()[1] > written)

    def progress(self) -> tuple[int, int]:
        """Returns how many records of each partition were acknowledged, and read."""
        writer, reader = self.programs
        assert reader.process.poll() is None, str(reader)
        assert writer.process.poll() in (None, 0), str(writer)
        return writer.progress(), int(reader.said.get("read", 0))

    def read_throttles(self) -> list[str]:
        """Returns the throttles of all topics and running brokers."""
        said = [self.tool(f"configs --describe --broker {number}") for number in self.serving()]
        said.append(self.tool("configs --describe --entity-type topics"))
        return sorted(re.findall(r"_CONFIG:(\S*throttled[^ }]*)", "".join(said)))

    def serving(self) -> list[int]:
        """Returns the brokers that are not fenced."""
        return [int(row.split()[0]) for row in self.tool("cluster list-endpoints").splitlines()[1:]]

    def placement(self) -> dict[str, list[int]]:
        """Returns the replicas of each partition."""
        rows = re.findall(r"Topic: (\S+)\s+Partition: (\d+).*?Replicas: ([\d,]+)", self.tool("topics --describe"))
        return {f"{topic}-{index}": [int(id) for id in replicas.split(",")] for topic, index, replicas in rows}

    def held(self, broker: int) -> int:
        """Returns the number of replicas on a broker."""
        return sum(broker in replicas for replicas in self.placement().values())

    def tool(self, line: str, code: int | None = 0) -> str:
        """Runs one of Ottla's tools, which has to end with `code` if that is given."""
        name, *words = line.split()
        return _output([ottla_binary(), name, "--bootstrap-server", self.cluster.address, *words], code, self.folder)


def _output(command: list[str], code: int | None, directory: pathlib.Path) -> str:
    done = processes.run(command, cwd=directory)
    with (directory / "typed.log").open("a") as log:
        log.write(f"$ {shlex.join(command[1:])}\n{done.stdout}{done.stderr}")
    assert code in (None, done.returncode), f"{shlex.join(command)} ended with {done.returncode}: {done.stdout}{done.stderr}"
    return done.stdout + (done.stderr if done.returncode else "")
