"""Random programs for Kafka Streams and `ottla-streams`, in the language of `crates/streams/tests/scenarios`."""
import random
import re

RECORDS = [40, 120]
VALUES = ["x", "y", "z", "xy", "zx", "a", "b", "c", "-", "\"x y\""]
KEYS = ["a", "b", "c", "d"]
FOR_EVER = "retention=100000"


class Program:
    """A topology that is written statement by statement. Names of results are kept by kind, so that later ones can use them.

    Some results of Kafka Streams depend on what its cache happens to hold, so no program has them. Expired windows are found as
    long as they are cached, and final ones are forgotten if they expire first: those that a record may meet are kept for ever here. Without a cache, the
    first change of an aggregate has its initial value as the old one: aggregates begin with the first value then. A null key stops
    Kafka Streams in stores of processors and in joins with a grace period: it is left out before them.
    If one record changes both sides of a join of tables, Kafka Streams reads the other side's row from its cache. `ottla-streams` reads the
    last forwarded row for old values, for the deletions of an inner join, and for changes that pass no cache. So two different tables
    of one topic meet only if no table has a cache, or if all have one and a left or outer join ends in a stream.

    Kafka Streams gives wrong rows in three more cases, which `table_joins.rs` tests instead. If one table feeds both sides of a join, it
    misses deletions and invents old values, so that join is a left or outer one that ends in a stream. A suppression forwards an old
    value that it has withheld, so it ends in a stream too. An inner join by a foreign key can discard the response that deletes a
    result, so its left side is a source table that does not feed its right side.

    A record of a punctuator has no topic. It stops Kafka Streams with a NullPointerException where it waits, in a join with a grace
    period or in a suppression, unless a repartition topic lies between. The optimizer moves such topics in front of the punctuator,
    but not those of `.repartition`.
    """

    def __init__(self, seed):
        self.dice = random.Random(seed)
        self.lines = [f"# Random program {seed}.", ""]
        self.topics = {}
        self.origins: dict[str, set[str]] = {}
        self.streams, self.tables, self.global_tables, self.versioned = [], [], [], []
        self.stored, self.shared = [], []
        self.count = 0
        self.is_cached = self.dice.random() < 0.8
        self.is_optimized = False

    def text(self):
        """The topology and its records."""
        dice = self.dice
        if not self.is_cached:
            self.lines.append("set statestore.cache.max.bytes 0")
        elif dice.random() < 0.3:
            self.is_optimized = True
            self.lines.append("set topology.optimization all")
        self.lines += ["set __emit.interval.ms.kstreams.windowed.aggregation__ 0", ""]
        self._sources()
        operators = [self._of_stream] * 3 + [self._of_table] * 3 + [self._group, self._windows, self._windows, self._cogroup]
        for _ in range(dice.randint(2, 7)):
            dice.choice(operators)()
        for stream in self.streams:
            self.lines.append(f"{stream} .to out-{stream}")
        for table in self.tables:
            self.lines.append(f"{table} .to_stream .to out-{table}")
        return "\n".join([*self.lines, "", *self._records()]) + "\n"

    def _sources(self):
        dice = self.dice
        for _ in range(dice.randint(1, 2)):
            topic = self._topic("stream")
            self._add(self.streams, f"stream {topic}" + (f",{self._topic('stream')}" if dice.random() < 0.15 else ""))
        if dice.random() < 0.15:
            self._add(self.streams, self.lines[-1].split(" = ")[1])
        for _ in range(dice.randint(1, 2)):
            self._add(self.tables, f"table {self._topic('table')}{self._store(0.5)}")
        if dice.random() < 0.25:
            self._add(self.global_tables, f"global_table {self._topic('global')}{self._store(1)}")
        if dice.random() < 0.25:
            self._add(self.tables, f"table {self._topic('versioned')}{self._store(1)} versioned=100")
            self.versioned.append(self.tables[-1])

    def _topic(self, kind):
        name = f"{kind}{len(self.topics)}"
        self.topics[name] = kind
        self.origins[name] = {name}
        return name

    def _store(self, chance):
        """Tables that need no store may have one, and one that hands on each change at once."""
        if self.dice.random() >= chance:
            return ""
        return f" store=r{self.count}" + (" cached=no" if chance < 1 and self.dice.random() < 0.2 else "")

    def _add(self, names, expression):
        name = f"r{self.count}"
        self.count += 1
        self.lines.append(f"{name} = {expression}")
        names.append(name)
        self.origins[name] = {name} | {topic for word in re.findall(r"\w+", expression) for topic in self.origins.get(word, ())}
        is_stored = expression.rpartition("store=")[2].split(" ")[0] == name
        if names is self.tables and is_stored and "versioned" not in expression and ".count" not in expression:
            self.stored.append(name)

    def _condition(self):
        return self.dice.choice(["$v !~ x", "$v != y", "$v < m", "$k != b", "$v ~ a"])

    def _value(self):
        return self.dice.choice(["$v", "$v:upper", "$k$v", "$v:first", "$v:rest", "$v!"])

    def _key(self):
        return self.dice.choice(["$v:first", "$k", "$v", "$k$k"])

    def _of_stream(self):
        dice, stream = self.dice, self.dice.choice(self.streams)
        other, table = dice.choice(self.streams), dice.choice(self.tables)
        window = f"within={dice.choice([0, 5, 10, 20])} grace={dice.choice([0, 5, 20])}"
        window += dice.choice(["", "", " before=0", " after=0", " before=15"])
        choices = [
            f".filter {self._condition()}", f".map_values {self._value()}", f".select_key {self._key()}",
            f".map {self._key()} {self._value()}", f".flat_map_values {self._value()}", f".flat_map {self._key()} {self._value()}",
            f".merge {other}", ".repartition", f".split {self._condition()}", self._process,
            f".join_table {table} $v+$o", f".left_join_table {table} $v+$o", f".join {other} $v+$o {window}",
            f".left_join {other} $v+$o {window}", f".outer_join {other} $v+$o {window}"]
        for rows in self.global_tables:
            choices += [f".join_global {rows} {self._key()} $v+$o", f".left_join_global {rows} {self._key()} $v+$o"]
        for rows in self.versioned:
            choices += [f".filter $k != null .{kind}join_table {rows} $v+$o grace={dice.choice([5, 20])}" for kind in ("", "left_")]
        chosen = dice.choice(choices)
        self._add(self.streams, f"{stream} {chosen() if callable(chosen) else chosen}")

    def _process(self):
        """A processor with a store of its own, with that of another processor or with that of a table."""
        if self.stored and self.dice.random() < 0.2:
            return f".filter $k != null .process looks {self.dice.choice(self.stored)}"
        if self.shared and self.dice.random() < 0.2:
            return f".filter $k != null .process changes {self.dice.choice(self.shared)}"
        name = f"state{self.count}"
        behind = " .repartition" if self.is_optimized else ""
        store, processor = self.dice.choice([
            (f"store {name}", f"process changes {name}"),
            (f"store {name}", f"process_values changes {name}"),
            (f"store {name}", f"process ticks {name} stream=10{behind}"),
            (f"store {name}", f"process ticks {name} clock=20{behind}"),
            (f"window_store {name} size=10 {FOR_EVER}", f"process recent {name} back=20"),
            (f"session_store {name} {FOR_EVER}", f"process spans {name} gap=6"),
            (f"versioned_store {name} history=100", f"process versions {name} back=15")])
        self.lines.append(f"{name} = {store}")
        if store == f"store {name}":
            self.shared.append(name)
        return f".filter $k != null .{processor}"

    def _of_table(self):
        dice, table = self.dice, self.dice.choice(self.tables)
        other = dice.choice(self.tables)
        shared = self.origins[table] & self.origins[other]
        may_differ = shared if self.is_cached else shared.intersection(self.tables)
        mixes_caches = self.is_cached and table != other and re.search("cached=no|versioned=", "".join(self.lines))
        if may_differ and dice.random() < 0.4 and not mixes_caches:
            self._add(self.streams, f"{table} .{dice.choice(['left', 'outer'])}_join {other} $v+$o{self._store(0.4)} .to_stream .map $k $v")
            return
        kinds = [] if may_differ else ["", "left_", "outer_"]
        is_source = any(line.startswith(f"{table} = table ") for line in self.lines)
        foreign = "join_foreign" if is_source and not shared else "left_join_foreign"
        operator = dice.choice([
            f".filter {self._condition()}", f".map_values {self._value()}", *(f".{kind}join {other} $v+$o" for kind in kinds),
            f".{foreign} {other} $v:first $v+$o",
            f".left_join_foreign {other} $v:first $v+$o", f".filter {self._condition()}" if self.versioned else self._suppress(), self._transform])
        operator = operator() if callable(operator) else operator
        if "suppress" in operator:
            self._add(self.streams, f"{table} {operator} .to_stream .map $k $v")
        else:
            self._add(self.tables, f"{table} {operator}" + ("" if "store=" in operator else self._store(0.4)))

    def _transform(self):
        """Rows that are computed with a store are stored, because Kafka Streams cannot join them otherwise."""
        name = f"last{self.count}"
        self.lines.append(f"{name} = store {name}")
        return f".transform_values {name} {name} store=r{self.count}"

    def _suppress(self):
        return f".suppress until={self.dice.choice([0, 5, 20])}" + self.dice.choice(["", " rows=2"])

    def _group(self):
        dice = self.dice
        if dice.random() < 0.4:
            aggregate = dice.choice([f".reduce $a+$v $a-$v{self._store(1)}", f".count{self._store(1)} .map_values $v"])
            self._add(self.tables, f"{dice.choice(self.tables)} .group_by {self._key()} $v {aggregate}")
            return
        elif dice.random() < 0.2:
            self._add(self.tables, f"{dice.choice(self.streams)} .to_table{self._store(0.5)}")
            return
        self._add(self.tables, f"{self._grouped()} {self._aggregate()}{self._store(1)}")

    def _grouped(self, name=""):
        return f"{self.dice.choice(self.streams)} " + self.dice.choice([".group_by_key", f".group_by {self._key()}"]) + name

    def _aggregate(self, merge=""):
        if not self.is_cached:
            return ".reduce $a$v"
        return self.dice.choice([".reduce $a$v", f".aggregate \"\" $a$v{merge}"])

    def _window(self):
        window = self.dice.choice(["tumbling=10", "hopping=10 by=4", "sliding=10", "session=6"])
        return f".windowed_by {window} grace={self.dice.choice([0, 5, 30])}"

    def _windows(self):
        dice = self.dice
        window = self._window() if dice.random() < 0.9 else ".windowed_by unlimited=60"
        aggregate = self._aggregate(" $a$v" if "session" in window else "")
        final = dice.random() < 0.3 and "unlimited" not in window
        kept = f" {FOR_EVER}" if final or "session" in window or "sliding" in window else ""
        rows = f"{self._grouped()} {window} {aggregate}{self._store(1)}{' final=yes' if final else ''}{kept}"
        after = dice.choice(["", "", f" .filter {self._condition()}", f" .map_values {self._value()}",
                             "" if final else " .suppress close", f" {self._suppress()}"])
        # Without a cache, Kafka Streams forwards wrong old values of sessions and sliding windows. `window_joins.rs` tests those.
        has_wrong_old = kept and not final and (not self.is_cached or "cached=no" in rows)
        if has_wrong_old and ".map_values" not in after:
            after = ""
        if dice.random() < 0.2 and not has_wrong_old and "suppress" not in after:
            self._add(self.tables, f"{rows}{after} .group_by {self._key()} $v .reduce $a+$v $a-$v store=regrouped{self.count}")
        else:
            self._add(self.streams, f"{rows}{after} .to_stream .map $k $v")

    def _cogroup(self):
        if not self.is_cached:
            return
        groups = [f"g{self.count}", f"h{self.count}"]
        self.lines += [f"{group} = {self._grouped(f' name={group}')}" for group in groups]
        both = f"{groups[0]} .cogroup $a$v .cogroup {groups[1]} $a($v)"
        if self.dice.random() < 0.5:
            self._add(self.tables, f"{both} .aggregate \"\"{self._store(1)}")
            return
        window = self._window()
        merge = " $a+$v" if "session" in window else ""
        self._add(self.streams, f"{both} {window} .aggregate \"\"{merge}{self._store(1)} {FOR_EVER} .to_stream .map $k $v")

    def _records(self):
        dice, now = self.dice, 50
        for _ in range(dice.choice(RECORDS)):
            now += dice.choice([0, 0, 1, 1, 2, 5, 15])
            late = dice.choice([0, 0, 0, 0, 1, 5, 12, 30])
            key = "-" if dice.random() < 0.04 else dice.choice(KEYS)
            header = " from=here" if dice.random() < 0.1 else ""
            yield f"> {dice.choice(list(self.topics))} {key} {dice.choice(VALUES)} @{now - late}{header}"
            if dice.random() < 0.05:
                yield f"> advance {dice.choice([5, 20, 50])}"
