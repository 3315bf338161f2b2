"""The queries of the lane `sql-figures` in Flink SQL.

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
        source = {"scan.bounded.mode": "latest-offset", "properties.group.id": topic, "properties.isolation.level": "read_committed"}
        return [
            self._table("bids", f"auction BIGINT, {TIME}, {self._fields('Bid')}, {WATERMARK}",
                        source | {"connector": "kafka", "topic": f"bids_{self.form}", "key.fields": "auction", "scan.startup.mode": "earliest-offset"}),
            self._table("auctions", f"id BIGINT, {TIME}, {self._fields('Auction')}, {WATERMARK}, PRIMARY KEY (id) NOT ENFORCED",
                        source | {"connector": "upsert-kafka", "topic": f"auctions_{self.form}"}),
            self._table("results", f"id {key_type}, {TIME}, {self._fields(record)}",
                        {"connector": "kafka", "topic": topic, "key.fields": "id", "sink.delivery-guarantee": "exactly-once",
                         "sink.transactional-id-prefix": topic, "sink.transaction-naming-strategy": "POOLING", "properties.transaction.timeout.ms": "600000"}),
            f"INSERT INTO results {select}",
        ]

    def _fields(self, record: str) -> str:
        return ", ".join(f"`{name}` {TYPES[kind]}" for name, kind in self.records[record].items())

    def _table(self, name: str, columns: str, options: dict[str, str]) -> str:
        listed = ", ".join(f"'{option}' = '{value}'" for option, value in (self.options | options).items())
        return f"CREATE TABLE {name} ({columns}) WITH ({listed})"
