"""The results as a table, and the rule by which a cell of Ottla is worse than that of Apache Kafka."""
from typing import NamedTuple

from .faults import Outage
from .scene import PARTITIONS

RUNS = "runs"
STARTS = "starts"
TRANSACTIONAL_LAG = "librdkafka lag after a transaction"
# A client is much slower if it needs more than FACTOR times as long, plus MARGIN_S for retries and a busy machine.
FACTOR = 2
MARGIN_S = 6
# The margin if the replica that consumers read from is killed. librdkafka pauses for 5 s after each quick change of its replica.
NEAR_KILLED_MARGIN_S = MARGIN_S + 10
# A replaced leader gives up within two seconds, in which a producer sends at most three bursts.
LOST_MAX = 3 * PARTITIONS


class Outcome(NamedTuple):
    """How one client has fared in one outage."""

    longest_s: float
    # Records that were acknowledged, or sent with `acks=0`, and that are missing after the outage.
    lost: int
    # The last error of a step that was not served.
    error: str | None

    def __str__(self) -> str:
        served = "no" if self.error else f"{self.longest_s:.1f}"
        return f"{served}, {self.lost} lost" if self.lost else served

    def is_worse_than(self, other: Outcome, margin_s: float) -> bool:
        """Serving a client is no merit if its records are lost."""
        if self.lost and not other.lost:
            return True
        if other.error or other.lost:
            return False
        return bool(self.error) or self.longest_s > FACTOR * other.longest_s + margin_s


# The outcomes of one server in one outage, by client.
Column = dict[str, Outcome]


def expect_no_worse(outage: Outage, kafka: Column, ottla: Column, near: int | None) -> None:
    """Fails with all cells that are worse. Kafka's replaced leader goes on serving, so Ottla's has to meet a rule of its own too.

    `near` is the node to which a subnet map sends Ottla's consumers.
    """
    margin_s = NEAR_KILLED_MARGIN_S if near in outage.killed else MARGIN_S
    assert kafka.keys() == ottla.keys(), "Apache Kafka's results are those of other clients; run the lane without --reuse"
    # Without the controller and a follower, node 1 cannot know whether a successor has newer offsets of transactions.
    refused = {row for row in ottla if outage.leaves_no_proof and row.startswith(TRANSACTIONAL_LAG)}
    assert all(ottla[row].error for row in refused), "a coordinator gives offsets of transactions that nobody confirms"
    worse = [f"\n       {row}: {outcome} against {kafka[row]} {outcome.error or ''}" for row, outcome in ottla.items()
             if row not in refused
             and (outcome.is_worse_than(kafka[row], margin_s) or (outage.replaces_leader and not _has_moved_on(row, outcome)))]
    assert not worse, "".join(worse)


def _has_moved_on(row: str, outcome: Outcome) -> bool:
    """Returns whether the client is served by the successor of a replaced leader. Only a running client may lose its last records."""
    return not outcome.error and outcome.lost <= (LOST_MAX if row.endswith(RUNS) else 0)


def markdown(servers: dict[str, dict[Outage, Column]]) -> str:
    """Returns a table with a row for each client and a column for each outage."""
    first = next(iter(servers.values()))
    rows = [["client", *(outage.name for outage in first)], ["---"] * (1 + len(first))]
    for client in next(iter(first.values())):
        rows.append([client, *(" / ".join(str(columns[outage].get(client, "?")) for columns in servers.values()) for outage in first)])
    legend = f"Each cell has {' / '.join(servers)}: the seconds of the client's longest step, or \"no\" if a step was not served."
    return "\n".join(["", legend, "", *(f"| {' | '.join(row)} |" for row in rows), ""])
