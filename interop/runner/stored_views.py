"""A part of the lane `stored`: the first materialized views, with exact sums and a clock."""
import time
from typing import Any

from .sql.stored import START_MS
from .view_archive import ARCHIVED, FROM_CHANGELOGS, FROM_DIRECTORY, ViewArchive, inserts

STATEMENTS = """
    CREATE STREAM orders (account INT, cents INT, placed TIMESTAMP) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');
    CREATE TABLE accounts (id INT PRIMARY KEY, country STRING, balance DOUBLE, fee DECIMAL(6, 2)) WITH (KAFKA_TOPIC='accounts', FORMAT='JSON');
    CREATE MATERIALIZED VIEW sums AS SELECT country, SUM(balance) AS balance, SUM(fee) AS fees, MAX(fee) AS highest FROM accounts GROUP BY country;
    CREATE MATERIALIZED VIEW located AS
      SELECT a.country, SUM(o.cents) AS cents FROM orders o LEFT JOIN accounts a AS OF NOW ON o.account = a.id GROUP BY 1;
    CREATE MATERIALIZED VIEW top_ten AS SELECT id FROM accounts ORDER BY fee DESC LIMIT 10;
    CREATE MATERIALIZED VIEW rolling AS SELECT SUM(cents) AS cents FROM orders WHERE placed > NOW() - INTERVAL '30 seconds';
    CREATE MATERIALIZED VIEW best AS SELECT * FROM located ORDER BY cents DESC LIMIT 1;
"""
# The account 12 has the highest fee, and a balance beside which a double loses all others.
ACCOUNTS = [f"{number}, '{'DE' if number % 2 else 'FR'}', {1e18 if number == 12 else 0.25:e}, {number}.01" for number in range(1, 13)]
# The rows of each view after each stage.
ROWS: dict[str, tuple[list[tuple[Any, ...]], ...]] = {
    "sums": ([("DE", 1.5, 36.06, 11.01), ("FR", 1e18, 42.06, 12.01)],
             [("DE", 1.75, 36.07, 11.01), ("FR", 1.25, 30.05, 10.01)],
             [("DE", 1.5, 25.06, 9.01), ("FR", 1.25, 30.05, 10.01), ("IT", 2.0, 0.5, 0.5)]),
    "located": ([(None, 4), ("DE", 1), ("FR", 10)], [(None, 4), ("DE", 25), ("FR", 2)], [("DE", 24), ("FR", 34), ("IT", 5)]),
    "top_ten": ([(number,) for number in range(3, 13)], [(number,) for number in range(2, 12)], [(number,) for number in range(1, 11)]),
    "rolling": ([(15,)], [(23,)], [(55,)]),
    "best": ([("FR", 10)], [("DE", 25)], [("FR", 34)]),
}


def _statements(stage: int) -> str:
    # This order leaves the rolling sum after the worker has stopped.
    recent = _order(12, 8, int(time.time() * 1000))
    return {ARCHIVED: STATEMENTS + inserts("accounts", *ACCOUNTS) + inserts("orders", _order(11, 1), _order(2, 2), _order(13, 4), recent),
            FROM_DIRECTORY: inserts("accounts", "12, 'DE', 0.25, 0.01") + inserts("orders", _order(1, 16)),
            FROM_CHANGELOGS: inserts("accounts", "11, 'IT', 1, 0.5", "13, 'IT', 1, 0") + inserts("orders", _order(2, 32))}[stage]


def _order(account: int, cents: int, placed_ms: int = START_MS) -> str:
    return f"{account}, {cents}, FROM_UNIXTIME({placed_ms})"


FIRST_VIEWS = ViewArchive("views", "47482642", {"orders": "delete", "accounts": "compact,delete"}, _statements,
                          lambda stage: {f"SELECT * FROM {view}": rows[stage] for view, rows in ROWS.items()})
