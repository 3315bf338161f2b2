"""The queries of the lanes `sql-figures` and `view-figures` in Flink SQL.

The sources end at the last record, so that the last window closes and the join does not wait for a later auction.
Flink's windows write only their final rows, which is less work than the changes that the other sides write at each commit.
"""
TYPES = {"long": "BIGINT", "string": "STRING"}
# The key of a window has the auction and then the start, as the other sides write it.
WINDOW_KEY = "UNHEX(LPAD(HEX(auction), 16, '0') || LPAD(HEX(UNIX_TIMESTAMP(CAST(window_start AS STRING)) * 1000), 16, '0'))"
# The type of the result's key, and the query that returns key, time and fields.
QUERIES = {
    "filter": ("BIGINT", "SELECT auction, at_time, bidder, price, channel, url FROM bids WHERE price > 5000"),
    "sum": ("BYTES", f"SELECT {WINDOW_KEY}, MAX(at_time), SUM(price) FROM TUMBLE(TABLE bids, DESCRIPTOR(at_time), INTERVAL '10' SECONDS) "
                     "GROUP BY auction, window_start, window_end"),
    "join": ("BIGINT", "SELECT auction, bids.at_time, bidder, price, item, seller FROM bids JOIN auctions FOR SYSTEM_TIME AS OF bids.at_time ON auction = id"),
}
TIME = "at_time TIMESTAMP_LTZ(3) METADATA FROM 'timestamp'"
WATERMARK = "WATERMARK FOR at_time AS at_time - INTERVAL '1' SECOND"


class FlinkScript:
    """Writes the statements for one format. `records` has the fields of each record with their types in Avro."""

    def __init__(self, address: str, registry: str, form: str, records: dict[str, dict[str, str]]) -> None:
        self.form = form
        self.records = records
        value = {"value.format": "json"} if form == "json" else {"value.format": "avro-confluent", "value.avro-confluent.url": registry}
        self.options = {"properties.bootstrap.servers": address, "key.format": "raw", "value.fields-include": "EXCEPT_KEY"} | value

    def statements(self, query: str, record: str, topic: str) -> list[str]:
        key_type, select = QUERIES[query]
        results = self._results(f"id {key_type}, {TIME}, {self._fields(record)}", topic, {"connector": "kafka", "key.fields": "id"})
        return [*self._sources(topic, f", {TIME}, {WATERMARK}"), results, f"INSERT INTO results {select}"]

    def view(self, select: str, topic: str) -> list[str]:
        """Keeps the rows of a query up to date, which returns a number as its key and then a total. It needs no times."""
        results = self._results("id BIGINT, total BIGINT, PRIMARY KEY (id) NOT ENFORCED", topic, {"connector": "upsert-kafka"})
        return [*self._sources(topic, ""), results, f"INSERT INTO results {select}"]

    def _sources(self, topic: str, times: str) -> list[str]:
        source = _bounded(topic)
        return [
            self._table("bids", f"auction BIGINT, {self._fields('Bid')}{times}",
                        source | {"connector": "kafka", "topic": f"bids_{self.form}", "key.fields": "auction", "scan.startup.mode": "earliest-offset"}),
            self._table("auctions", f"id BIGINT, {self._fields('Auction')}{times}, PRIMARY KEY (id) NOT ENFORCED",
                        source | {"connector": "upsert-kafka", "topic": f"auctions_{self.form}"}),
        ]

    def _results(self, columns: str, topic: str, options: dict[str, str]) -> str:
        return self._table("results", columns, options | _exactly_once(topic))

    def _fields(self, record: str) -> str:
        return ", ".join(f"`{name}` {TYPES[kind]}" for name, kind in self.records[record].items())

    def _table(self, name: str, columns: str, options: dict[str, str]) -> str:
        return f"CREATE TABLE {name} ({columns}) {_with(self.options | options)}"


def json_statements(address: str, tables: dict[str, str], select: str, key: str | None, topic: str) -> list[str]:
    """Writes the rows of a query over topics with JSON values. `tables` has their columns. `key` is None if no row changes, and empty if rows have no key."""
    cluster = {"properties.bootstrap.servers": address}
    source = cluster | _bounded(topic) | {"connector": "kafka", "format": "json", "scan.startup.mode": "earliest-offset"}
    if key:
        sink = {"connector": "upsert-kafka", "key.format": "json", "value.format": "json"}
    else:
        sink = {"connector": "kafka", "format": "json" if key is None else "debezium-json"}
    constraint = f"(PRIMARY KEY ({key}) NOT ENFORCED)" if key else ""
    return [*(f"CREATE TABLE {table} ({columns}) {_with(source | {'topic': table.upper()})}" for table, columns in tables.items()),
            f"CREATE TABLE results {constraint} {_with(cluster | sink | _exactly_once(topic))} AS {select}"]


def _bounded(group: str) -> dict[str, str]:
    return {"scan.bounded.mode": "latest-offset", "properties.group.id": group, "properties.isolation.level": "read_committed"}


def _exactly_once(topic: str) -> dict[str, str]:
    return {"topic": topic, "sink.delivery-guarantee": "exactly-once", "sink.transactional-id-prefix": topic,
            "sink.transaction-naming-strategy": "POOLING", "properties.transaction.timeout.ms": "600000"}


def _with(options: dict[str, str]) -> str:
    listed = ", ".join(f"'{option}' = '{value}'" for option, value in options.items())
    return f"WITH ({listed})"
