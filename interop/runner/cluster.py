"""Three nodes under load: they are killed, frozen and restarted, and no acknowledged record is lost, doubled or moved."""
import json
import threading
import time
from subprocess import PIPE

from . import cache, processes, replicas
from .members import LANES as MEMBERS
from .members import Member
from .network import Distance, Network
from .nodes import CHECKPOINT_EVERY_MS, Cluster
from .processes import Process
from .transactions import LANES as COPIERS
from .waiting import until

# Topics with three partitions of three replicas each. The copier reads orders and writes copies.
TOPICS = ("orders", "copies", "readings")
GROUP = "readers"
# Records each second and partition, and the bytes of their keys.
ORDERS, READINGS = ("100", "10"), ("500", "1000")
GOES_ON_WITHIN_S = 90
CAUGHT_UP_WITHIN_S = 90
# Longer than a session, so that others take over what a frozen node leads.
FROZEN_S = 7
# What a slow node may send.
SLOW = "8mbit"


def run(options, folder, tally):
    """Tells the story with the nodes that `--nodes` names; false at the first check that fails."""
    kinds = options.nodes.split(",") if options.nodes else [options.server] * 3
    story = Story(folder, kinds, options)
    change = f", each as {options.become}" if options.become else ""
    checks = [
        (f"{', '.join(kinds)} become one cluster", story.begin),
        ("writers, a group and a copier go on while the active controller is killed", story.lose_controller),
        ("they go on while a leader is frozen, and when it wakes up", story.freeze_leader),
        ("they go on after all nodes were killed at once", story.lose_all),
        (f"they go on while the nodes are restarted one by one{change}", story.restart_each),
        *(story.network_checks() if options.network else ()),
        *story.last_checks(),
    ]
    try:
        return all(tally.check(name, check) for name, check in checks)
    finally:
        story.end()


class Program:
    """A client that runs beside the faults and prints how far it is."""

    def __init__(self, name, command, log):
        self.name, self.command, self.log = name, command, log
        self.said = {}
        self.start()

    def start(self):
        self.process = Process(self.command, self.log, stdin=PIPE, stdout=PIPE)
        threading.Thread(target=self._follow, args=(self.process.stdout,), daemon=True).start()

    def _follow(self, lines):
        for line in lines:
            verb, _, rest = line.strip().partition(" ")
            # The copier prints the size of each transaction, writers print sums.
            self.said[verb] = self.said.get(verb, 0) + int(rest) if verb == "copied" else rest

    def progress(self):
        """A number that grows while the client gets on."""
        return int(self.said.get("copied", self.said.get("acked", 0)))

    def finish(self):
        """Asks a writer to end; how many records of each partition were acknowledged."""
        self.process.stdin.write("stop\n")
        self.process.stdin.close()
        if self.process.wait(CAUGHT_UP_WITHIN_S) != 0:
            raise AssertionError(f"{self}")
        return int(self.said["wrote"])

    def __str__(self):
        return f"{self.name} said {self.said}, then {self.log.read_text(errors='replace')[-800:]!r}"


class Story:
    """One cluster, its clients and its faults."""

    def __init__(self, folder, kinds, options, settings=None):
        self.folder = folder
        self.options = options
        self.network = Network(range(1, len(kinds) + 1), Distance.of(options)) if options.network else None
        self.cluster = Cluster(folder, kinds, settings, self.network)
        self.programs = []
        self.copier = None
        self.members = []

    def begin(self):
        """Starts the nodes and everything that uses them."""
        self.cluster.start()
        address = self.cluster.address
        self._desk("create", ",".join(f"{topic}:3:{self.cluster.replicas}" for topic in TOPICS))
        self._run("java", [*cache.java_program(COPIERS / "java", "Writer"), address, "orders", *ORDERS])
        self._run("librdkafka", [*cache.python_program("librdkafka", COPIERS / "librdkafka" / "writer.py"),
                                 address, "readings", *READINGS])
        if not self.options.without_transactions:
            self.copier = self._run("copier", [*cache.java_program(COPIERS / "java", "Copier"),
                                               address, "copier", "orders", "copies", "1000"])
        self.members = [Member(client, address, GROUP, "orders,readings", []) for client in ("java", "librdkafka")]
        self._go_on()
        self.cluster.wait_until_whole()

    def lose_controller(self):
        """Kills the active controller, and brings it back when the others have gone on."""
        node = self.cluster.controller()
        node.kill()
        self._go_on()
        self._return(node)

    def freeze_leader(self):
        """Freezes a leader for longer than its session, and lets it wake up as if it led still."""
        node = self.cluster.leader("orders")
        node.freeze()
        time.sleep(FROZEN_S)
        self._go_on()
        node.thaw()
        self._go_on()
        self.cluster.wait_until_whole()

    def lose_all(self):
        """Kills every node and starts them together."""
        self.cluster.kill()
        self._return(*self.cluster.nodes)

    def restart_each(self):
        """Stops one node after the other cleanly, and starts it again, as the other server if that is wanted."""
        for node in self.cluster.nodes:
            node.stop()
            node.server = self.options.become or node.server
            self._return(node)

    def network_checks(self):
        """Faults of links, which need nodes with a network of their own."""
        return [
            ("they go on while a follower does not hear its leader", self.deafen_follower),
            ("they go on while a leader does not hear the active controller", self.deafen_leader),
            ("they go on while a leader can send little", self.slow_leader),
        ]

    def last_checks(self):
        """What has to hold after all faults."""
        return [
            ("each acknowledged record is there once and in order, was copied once and was handled", self.count),
            ("the replicas are equal byte for byte", self.compare),
        ]

    def deafen_follower(self):
        """Loses what a leader sends to one of its followers, so that the follower's requests arrive and the answers do not."""
        leader = self.cluster.leader("orders")
        follower = next(node for node in self.cluster.brokers if node is not leader)
        # If both still reach the controller, both keep leading. A coordinator on one then cannot send its markers to the other.
        self._during(lambda: self.network.cut(leader.number, follower.number),
                     lambda: self.network.mend(leader.number, follower.number), self.copier)

    def deafen_leader(self):
        """Loses what the active controller sends to a leader: it is fenced and does not know it."""
        controller = self.cluster.controller()
        others = [node for node in self.cluster.brokers if node is not controller]
        leaders = [self.cluster.leader(topic) for topic in TOPICS]
        leader = next((node for node in leaders if node in others), others[0])
        self._during(lambda: self.network.cut(controller.number, leader.number),
                     lambda: self.network.mend(controller.number, leader.number))

    def slow_leader(self):
        """Lets a leader send less than its followers and consumers want."""
        leader = self.cluster.leader("readings")
        self._during(lambda: self.network.slow(leader.number, SLOW), lambda: self.network.quicken(leader.number))

    def _during(self, begin, end, blocked=None):
        """Waits until the clients go on in spite of a fault, and until all replicas are in sync after it."""
        begin()
        time.sleep(FROZEN_S)
        self._go_on(blocked)
        end()
        self.cluster.wait_until_whole()
        self._go_on()

    def count(self):
        """Ends the writers, lets the readers catch up, and counts."""
        orders, readings = (program.finish() for program in self.programs[:2])
        for topic, count in (("orders", orders), ("readings", readings), ("copies", orders if self.copier else 0)):
            ledger = [*cache.java_program(COPIERS / "java", "Ledger"), "check", self.cluster.address, topic, str(count)]
            self._keep_copying(lambda ledger=ledger: processes.output(ledger, within_s=CAUGHT_UP_WITHIN_S))
        self._wait("the group handles every record", lambda: not self._unhandled(), self._unhandled)
        for member in self.members:
            member.leave()
        offsets = self._offsets()
        wrong = {place: pair for place, pair in offsets.items() if pair[0] != pair[1]}
        if wrong:
            raise AssertionError(f"ends and commits differ: {wrong}")

    def compare(self):
        """Kills the nodes and compares what they have on their disks.

        They are not stopped one by one, because the last would wait for minutes for others that take over from it.
        """
        if self.copier is not None:
            self.copier.process.kill()
        self.cluster.wait_until_whole()
        watermark = self.cluster.metadata_watermark()
        time.sleep(4 * CHECKPOINT_EVERY_MS / 1000)
        self.cluster.kill()
        replicas.compare([node.data for node in self.cluster.nodes], watermark)

    def end(self):
        """Leaves no process behind."""
        for program in self.programs:
            program.process.kill()
        for member in self.members:
            member.kill()
        self.cluster.kill()
        if self.network is not None:
            self.network.close()

    def _run(self, name, command):
        program = Program(name, command, self.folder / f"{name}.log")
        self.programs.append(program)
        return program

    def _return(self, *nodes):
        """Starts nodes again; waits until they have all that they missed and the clients have gone on."""
        self.cluster.start_again(nodes)
        self.cluster.wait_until_whole()
        self._go_on()

    def _go_on(self, blocked: "Program | None" = None) -> None:
        """Waits until every client but the blocked one has done something new."""
        before = {program: program.progress() for program in self.programs if program is not blocked}
        handled = sum(len(member.handled) for member in self.members)
        self._wait("all clients go on", lambda: all(program.progress() > count for program, count in before.items())
                   and sum(len(member.handled) for member in self.members) > handled,
                   lambda: "; ".join(map(str, [*self.programs, *self.members])), GOES_ON_WITHIN_S)

    def _keep_copying(self, check):
        """Runs a check while the copier, which ends at a fatal error, is started again whenever it has ended."""
        result = []

        def call():
            try:
                result.append(check())
            except Exception as error:  # whatever the check raises is raised below
                result.append(error)

        thread = threading.Thread(target=call, daemon=True)
        thread.start()
        self._wait("a check ends", lambda: not thread.is_alive(), within_s=2 * CAUGHT_UP_WITHIN_S)
        if isinstance(result[0], Exception):
            raise result[0]

    def _wait(self, what, holds, found=str, within_s=CAUGHT_UP_WITHIN_S):
        """Waits, and starts the copier again whenever it has ended."""
        def look():
            if not (is_done := holds()) and self.copier is not None and self.copier.process.poll() is not None:
                self.copier.start()
            return is_done

        until(what, look, found, within_s=within_s)

    def _unhandled(self):
        unseen = {place: set(range(end)) for place, (end, _) in self._offsets().items()}
        for member in self.members:
            for place, first, last in list(member.handled):
                unseen[place].difference_update(range(first, last + 1))
        return {place: f"{min(gap)} … {max(gap)}" for place, gap in unseen.items() if gap}

    def _offsets(self):
        return json.loads(self._desk("offsets", GROUP, "orders,readings"))

    def _desk(self, *words):
        program = cache.python_program("librdkafka", MEMBERS / "librdkafka" / "desk.py")
        return processes.output([*program, self.cluster.address, *words])
