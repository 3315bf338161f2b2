"""Three brokers with a proxy each. A stream of events goes on at another node whenever its own is killed."""
import argparse
import contextlib
import functools
import http.client
import itertools
import json
import pathlib
import threading
from collections.abc import Iterator

from .. import processes
from ..nodes import Cluster
from ..registry import PATIENCE_S, call
from ..servers import free_ports
from ..tally import Tally
from ..waiting import until

PARTITIONS = 4
EVENTS_PER_KILL = 100
COMMENT_INTERVAL_S = 3
# Partition, offset and the number in the value.
Record = tuple[int, int, int]


@processes.scope()
def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    cluster, ports = Cluster(folder, ["ottla"] * 3), free_ports(3)
    for node, port in zip(cluster.nodes, ports):
        node.add_settings({"ottla.rest.listeners": f"http://127.0.0.1:{port}"})
    cluster.start()
    story = Story(cluster, ports)
    return bool(tally.check(f"kills: a stream has each record once and in order after {options.rounds} kills", lambda: story.tell(options.rounds))
                and tally.check("kills: a reassignment to a dead broker is listed", story.reassign))


class Story:
    def __init__(self, cluster: Cluster, ports: list[int]) -> None:
        self.cluster, self.ports = cluster, ports
        until("the proxies", lambda: all(call(port, "/")[0] == 200 for port in ports))
        self.topics = call(ports[0], "/v3/clusters")[1]["data"][0]["topics"]["related"].removeprefix(f"http://127.0.0.1:{ports[0]}")
        self.acknowledged: list[Record] = []
        self.seen: list[Record] = []
        self.last_id = ""
        self.is_over = False

    def tell(self, rounds: int) -> None:
        self._create({"topic_name": "t", "partitions_count": PARTITIONS})
        writer = threading.Thread(target=self._write, daemon=True)
        writer.start()
        for turn in range(rounds):
            node, port, before = self.cluster.nodes[turn % 3], self.ports[turn % 3], len(self.seen)
            for _ in self._follow(port):
                if len(self.seen) == before + EVENTS_PER_KILL:
                    node.kill()
            assert node.process is None, "the stream ended while its node was alive"
            # The next node serves the stream while this one is dead.
            for _ in itertools.islice(self._follow(self.ports[(turn + 1) % 3]), EVENTS_PER_KILL):
                pass
            self.cluster.start_again([node])
            until("full replicas", functools.partial(self._is_whole, port))
        self.is_over = True
        writer.join()
        self._compare()

    def reassign(self) -> None:
        self._create({"topic_name": "moved", "replicas_assignments": {"0": [1]}})
        self.cluster.nodes[2].kill()
        plan = self.cluster.nodes[0].directory / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "moved", "partition": 0, "replicas": [3]}]}))
        self.cluster.nodes[0].tool("reassign-partitions", "--reassignment-json-file", str(plan), "--execute")
        moved = call(self.ports[0], f"{self.topics}/moved/partitions/0/reassignment")[1]
        assert (moved.get("adding_replicas"), moved.get("removing_replicas")) == ([3], [1]), moved
        assert call(self.ports[1], f"{self.topics}/-/partitions/-/reassignment")[1]["data"][0]["topic_name"] == "moved"

    def _create(self, topic: dict[str, object]) -> None:
        assert call(self.ports[0], self.topics, topic)[0] == 201
        until("the topic", lambda: all(call(port, f"/topics/{topic['topic_name']}")[0] == 200 for port in self.ports))

    def _is_whole(self, port: int) -> bool:
        status, partitions = call(port, "/topics/t/partitions")
        return status == 200 and all(replica["in_sync"] for partition in partitions for replica in partition["replicas"])

    def _write(self) -> None:
        """Writes through all nodes in turn. A record without a result may or may not be in the log."""
        for start in itertools.takewhile(lambda _: not self.is_over, itertools.count(0, 10)):
            entries = [{"id": str(n), "partition_id": n % PARTITIONS, "value": {"type": "JSON", "data": {"n": n}}} for n in range(start, start + 10)]
            status, results = call(self.ports[start // 10 % 3], f"{self.topics}/t/records:batch", {"entries": entries})
            if status == 207:
                self.acknowledged += [(one["partition_id"], one["offset"], int(one["id"])) for one in results["successes"]]

    def _follow(self, port: int) -> Iterator[None]:
        """Reads as a browser does: an event counts when its empty line has arrived. Yields after each record."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)) as connection:
            connection.request("GET", f"{self.topics}/t/records?from=oldest", None, {"Accept": "text/event-stream", "Last-Event-ID": self.last_id})
            response, event, quiet = connection.getresponse(), dict[str, str](), 0
            assert response.status == 200, response.read()
            with contextlib.suppress(ConnectionError, http.client.IncompleteRead):
                for line in response:
                    if line != b"\n":
                        name, _, event[name] = line.decode().rstrip("\n").partition(": ")
                        continue
                    assert event.get("event") != "failure", event
                    self.last_id, quiet = event.get("id", self.last_id), 0 if "id" in event else quiet + 1
                    assert quiet * COMMENT_INTERVAL_S < PATIENCE_S, "the stream has only comments"
                    if "data" in event and "event" not in event:
                        record = json.loads(event["data"])
                        self.seen.append((record["partition"], record["offset"], record["value"]["n"]))
                        yield
                    event.clear()

    def _compare(self) -> None:
        ends = [call(self.ports[0], f"/topics/t/partitions/{partition}/offsets")[1]["end_offset"] for partition in range(PARTITIONS)]
        for _ in itertools.islice(self._follow(self.ports[0]), max(0, sum(ends) - len(self.seen))):
            pass
        for partition, end in enumerate(ends):
            assert [offset for of, offset, _ in self.seen if of == partition] == list(range(end)), f"partition {partition} has a gap or a repeat"
        assert len({number for _, _, number in self.seen}) == len(self.seen), "a record was written twice"
        # A broker that knows a batch from an earlier try may name no offset.
        places = {number: (partition, offset) for partition, offset, number in self.seen}
        wrong = [record for record in self.acknowledged if record[2] not in places or record[1] not in (-1, places[record[2]][1])]
        assert self.acknowledged and not wrong, f"acknowledged records are not where their results put them: {wrong[:5]}"
