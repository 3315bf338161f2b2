"""The rules of the drill. Each is a pure function from the evidence to its objections."""
import bisect
import collections
import dataclasses
import itertools
import statistics
import time
from collections.abc import Callable, Iterable, Iterator

from ..company import Span
from .evidence import Entry, Evidence
from .watch import Look

GREEN_MAX_S = 30
# The product names the times at which records were written. An order is sold up to this long before that.
TRANSIT_S = 2
# After a failover, groups repeat the records of their last commits and of the last copy of their offsets.
REPEATED_S = 10
# A gauge may exceed its earlier peak by a quarter and this much. Steady growth reaches 1.6 times that peak.
SLACK = {"MiB": 24, "descriptors": 100, "objects": 150}
GROWTH_MAX = 1.25
# A shorter life of a process shows only its start.
SAMPLES_MIN = 20


@dataclasses.dataclass(frozen=True)
class Rule:
    name: str
    objections: Callable[[Evidence], Iterable[str]]

    def check_of(self, evidence: Evidence) -> Callable[[], None]:
        def check() -> None:
            objections = list(self.objections(evidence))
            assert not objections, "; ".join(objections)

        return check


def _named(evidence: Evidence, lead_s: float, before_stall_s: float = 0) -> set[int]:
    """Returns the orders in the times that the product has named."""
    named: set[int] = set()
    for loss in evidence.losses:
        written = loss.begin - lead_s
        backlog_s = _backlog_s(evidence, written)
        begin = written - backlog_s - (before_stall_s if backlog_s else 0)
        named |= {order.id for order in evidence.orders if begin <= order.sold <= loss.end}
    return named


def _backlog_s(evidence: Evidence, moment: float) -> float:
    """Returns the age of the oldest order that another fault was holding up at that moment. Only the next look shows a stall that has just begun."""
    following = bisect.bisect(evidence.looks, moment, key=lambda look: look.time)
    held_since = moment
    for look in evidence.looks[following - 1:following + 1]:
        oldest = next(order.sold for order in evidence.orders if order.id > look.shipped)
        if look.time - oldest > TRANSIT_S:
            held_since = min(held_since, oldest)
    return moment - held_since


def _owed(evidence: Evidence) -> set[int]:
    """Returns the orders that every copy must have. A named loss excuses only those that the topic lacks too."""
    lost = _named(evidence, TRANSIT_S) - {entry.id for entry in evidence.regions["east"].topic}
    return {order.id for order in evidence.orders} - lost


def _listed(text: str, numbers: Iterable[int]) -> Iterator[str]:
    if found := sorted(numbers):
        yield f"{text}: {len(found)}, from {found[0]} to {found[-1]}"


def _twice(ids: Iterable[int]) -> set[int]:
    return {order for order, count in collections.Counter(ids).items() if count > 1}


def _compare(evidence: Evidence, name: str, entries: list[Entry], before_stall_s: float = 0) -> Iterator[str]:
    amounts = {order.id: order.amount for order in evidence.orders}
    yield from _listed(f"{name} lacks orders", _owed(evidence) - {entry.id for entry in entries})
    yield from _listed(f"{name} repeats orders", _twice(entry.id for entry in entries) - _named(evidence, REPEATED_S, before_stall_s))
    yield from _listed(f"{name} has wrong orders", (entry.id for entry in entries if amounts.get(entry.id) != entry.amount))


def _topics(evidence: Evidence) -> Iterator[str]:
    named = _named(evidence, REPEATED_S)
    for name, region in evidence.regions.items():
        yield from _compare(evidence, f"the topic of {name}", region.topic)
        entries = sorted((entry for entry in region.topic if entry.id not in named), key=lambda entry: entry.partition)
        late = (after.id for before, after in itertools.pairwise(entries) if before.partition == after.partition and before.id > after.id)
        yield from _listed(f"the topic of {name} has orders out of sequence", late)
        if region.customers_topic != evidence.customers:
            yield f"the topic of {name} has the customers {region.customers_topic} for {evidence.customers}"


def _tables(evidence: Evidence) -> Iterator[str]:
    for name, region in evidence.regions.items():
        yield from _compare(evidence, f"the table of {name}", region.table)
        if sorted(region.customers_table) != sorted(map(list, evidence.customers.items())):
            yield f"the table of {name} has the customers {region.customers_table} for {evidence.customers}"


def _sums(evidence: Evidence) -> Iterator[str]:
    owed = _owed(evidence)
    named = _named(evidence, REPEATED_S)
    least: collections.Counter[int] = collections.Counter()
    for order in evidence.orders:
        least[order.invoice] += order.amount * (order.id in owed)
    may_be_higher = {order.invoice for order in evidence.orders if order.id in named}
    for name, region in evidence.regions.items():
        yield from _listed(f"invoices with too low a sum in {name}", (invoice for invoice in least if region.sums.get(invoice, 0) < least[invoice]))
        higher = {invoice for invoice, amount in region.sums.items() if amount > least[invoice]}
        yield from _listed(f"invoices with too high a sum in {name}", higher - may_be_higher)


def _sink(evidence: Evidence) -> Iterator[str]:
    """The sink writes before it commits. If it stood still, no copy has the commit of its last seconds before that."""
    return _compare(evidence, "the sink", evidence.sink, before_stall_s=REPEATED_S)


def _queue(evidence: Evidence) -> Iterator[str]:
    yield from _listed("no worker has done orders", _owed(evidence) - set(evidence.done))
    copied = max(evidence.queue_copies, default=0)
    later = {order.id for order in evidence.orders if order.sold > copied}
    yield from _listed("orders were accepted twice", _twice(evidence.confirmed) & later)


def _stalls(looks: list[Look]) -> Iterator[Span]:
    for _, same in itertools.groupby(looks, lambda look: look.shipped):
        times = [look.time for look in same]
        yield Span("no order reaches the sink", times[0], times[-1])


def _health(evidence: Evidence) -> Iterator[str]:
    for outage in [*evidence.outages, *_stalls(evidence.looks)]:
        green_since: float | None = outage.begin
        for look in (look for look in evidence.looks if outage.begin <= look.time <= outage.end):
            green_since = None if look.findings else green_since or look.time
            if green_since and look.time - green_since > GREEN_MAX_S:
                yield f"it was green from {time.strftime('%T', time.localtime(green_since))} on, while {outage.what}"
                break


def _growth(unit: str) -> Callable[[Evidence], Iterator[str]]:
    def objections(evidence: Evidence) -> Iterator[str]:
        """Compares the last quarter of each gauge with its first half. Quantiles leave out the peaks of single events."""
        for gauge, samples in evidence.samples.items():
            if gauge.unit == unit and len(samples) >= SAMPLES_MIN:
                early = statistics.quantiles(samples[:len(samples) // 2], n=10)[-1]
                late = min(samples[-len(samples) // 4:])
                if late > early * GROWTH_MAX + SLACK[unit]:
                    yield f"{gauge.owner} has grown from {early:.0f} to {late:.0f} {unit}"

    return objections


RULES = [
    Rule("the topics agree with the database", _topics),
    Rule("the tables agree with the database", _tables),
    Rule("the job's sums agree with the database", _sums),
    Rule("the sink agrees with the database", _sink),
    Rule("the queue has delivered every order", _queue),
    Rule("the backup is intact", lambda evidence: filter(None, [evidence.backup_errors])),
    Rule(f"ottla health was never green for {GREEN_MAX_S} s of an outage", _health),
    Rule("ottla health is green at the end", lambda evidence: evidence.last_findings),
    Rule("memory does not keep growing", _growth("MiB")),
    Rule("descriptors do not keep growing", _growth("descriptors")),
    Rule("the objects in the store do not keep growing", _growth("objects")),
]
