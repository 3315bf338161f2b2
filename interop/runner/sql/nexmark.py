"""The queries of the auction benchmark Nexmark (github.com/nexmark/nexmark) in PostgreSQL's dialect, and data for them.

Two of its 23 queries are missing: q10 writes partitioned files, and q12 has windows by the time of processing.
Windows are groups by `DATE_BIN`, sessions come from `LAG`, and q14 has an expression in place of a function in Java.
Groups name their keys, because Flink SQL runs the same texts and has no ordinals there. Where Nexmark leaves a tie open, the earlier bid wins.
"""

# An event happens every 50 ms, with Nexmark's 3 auctions and 46 bids for each person, and midnight passes. No two bids have the same time.
# Some sellers, auctions and prices are frequent. Every 20th bid is hours early or late.
_TABLES = """
    CREATE MACRO draw(n, salt, bound) AS CAST(HASH(n || salt) % bound AS BIGINT);
    CREATE MACRO event_time(n) AS TIMESTAMP '2026-03-31 23:58:00' + n * INTERVAL '50 milliseconds';
    CREATE TABLE person AS SELECT n AS id, 'person ' || n AS name, 'city ' || draw(n, 'city', 9) AS city,
        ['AZ', 'CA', 'ID', 'OR', 'WA'][1 + draw(n, 'state', 5)] AS state, event_time(50 * n) AS created FROM range(getvariable('persons')) t(n);
    CREATE TABLE auction AS SELECT n AS id, 'item ' || n AS item, draw(n, 'reserve', 9999) AS reserve, event_time(50 * n // 3) AS opened,
        event_time(50 * n // 3 + draw(n, 'expires', 900)) AS expires, IF(n % 5 = 0, 7, n // 3 - draw(n, 'seller', 6)) AS seller,
        10 + draw(n, 'category', 5) AS category FROM range(3 * getvariable('persons')) t(n);
    CREATE TABLE bid AS SELECT IF(n % 9 = 0, 123, n * 3 // 46 + 3 - draw(n, 'auction', 30)) AS auction, draw(n, 'bidder', 100) AS bidder,
        IF(n % 7 = 0, 10000, CAST(10 ** (2 + draw(n, 'price', 600) / 100) AS BIGINT)) AS price,
        ['Apple', 'Google', 'Facebook', 'Baidu', 'first', 'second'][1 + draw(n, 'channel', 6)] AS channel,
        FORMAT('https://example.org/a{}/b{}/c{}/item?query=1{}', n % 3, n % 5, n % 7, IF(n % 3 = 0, '', '&channel_id=' || n)) AS url,
        event_time(n * 50 // 46) + IF(n % 20 = 0, draw(n, 'hours', 24) - 12, 0) * INTERVAL '1 hour' AS placed, LEFT(MD5(n || ''), 12) AS extra
        FROM range(46 * getvariable('persons')) t(n);
    CREATE TABLE side_input AS SELECT n AS id, 'label ' || n AS label FROM range(250) t(n)"""
# DuckDB has other names for these functions of PostgreSQL.
FUNCTIONS = """
    CREATE MACRO date_bin(size, at_time, origin) AS TIME_BUCKET(size, at_time, origin);
    CREATE MACRO regexp_like(text, pattern) AS REGEXP_MATCHES(text, pattern);
    CREATE MACRO to_char(at_time, pattern) AS STRFTIME(at_time, REPLACE(pattern, 'HH24:MI', '%H:%M'))"""

TEN_SECONDS = "INTERVAL '10 seconds'"
VALID_BIDS = "auction a JOIN bid b ON b.auction = a.id AND b.placed BETWEEN a.opened AND a.expires"
WINNERS = f"""(SELECT * FROM (SELECT a.*, b.bidder, b.price, b.placed, ROW_NUMBER() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.placed) AS place
    FROM {VALID_BIDS}) ranked WHERE place = 1) winners"""
PRICE_BANDS = {"low": "price < 10000", "middle": "price >= 10000 AND price < 1000000", "high": "price >= 1000000"}
CHANNELS = ("apple", "google", "facebook", "baidu")


def tables(bids: int) -> str:
    """Returns DuckDB's statements that make about so many bids, with their auctions and persons."""
    return f"SET VARIABLE persons = {bids // 46}; {_TABLES}"


def _window(column: str, seconds: int = 10) -> str:
    return f"DATE_BIN(INTERVAL '{seconds} seconds', {column}, TIMESTAMP '2000-01-01 00:00:00')"


def _counts(**counted: str) -> str:
    """Returns the columns that count each expression, in total and in each band of prices."""
    return ", ".join(f"COUNT({what}) AS {name}, " + ", ".join(f"COUNT({what}) FILTER (WHERE {band}) AS {level}_{name}" for level, band in PRICE_BANDS.items())
                     for name, what in counted.items())


DAY = "CAST(placed AS DATE)"
HOP = f"{_window('placed', 2)} - hop * INTERVAL '2 seconds'"
STATISTICS = _counts(bids="*", bidders="DISTINCT bidder", auctions="DISTINCT auction")
QUERIES = {
    0: "SELECT auction, bidder, price, placed, extra FROM bid",
    1: "SELECT auction, bidder, price * 0.908 AS euros, placed, extra FROM bid",
    2: "SELECT auction, price FROM bid WHERE auction % 123 = 0",
    3: "SELECT p.name, p.city, p.state, a.id FROM person p JOIN auction a ON a.seller = p.id WHERE p.state IN ('CA', 'ID', 'OR') AND a.category = 10",
    4: f"SELECT category, AVG(price) AS mean FROM (SELECT a.category, MAX(b.price) AS price FROM {VALID_BIDS} GROUP BY a.id, a.category) won GROUP BY category",
    5: f"""WITH hops AS (SELECT auction, {HOP} AS began, COUNT(*) AS bids FROM bid CROSS JOIN GENERATE_SERIES(0, 4) s(hop) GROUP BY auction, {HOP})
        SELECT h.auction, h.bids FROM hops h JOIN (SELECT began, MAX(bids) AS bids FROM hops GROUP BY began) m ON h.began = m.began AND h.bids >= m.bids""",
    6: f"SELECT seller, AVG(price) OVER (PARTITION BY seller ORDER BY placed ROWS BETWEEN 10 PRECEDING AND CURRENT ROW) AS mean FROM {WINNERS}",
    7: f"""SELECT b.auction, b.price, b.bidder, b.placed, b.extra FROM bid b
        JOIN (SELECT {_window('placed')} AS began, MAX(price) AS price FROM bid GROUP BY {_window('placed')}) m
        ON b.price = m.price AND b.placed BETWEEN m.began AND m.began + {TEN_SECONDS}""",
    8: f"""SELECT p.* FROM (SELECT DISTINCT id, name, {_window('created')} AS began FROM person) p
        JOIN (SELECT DISTINCT seller, {_window('opened')} AS began FROM auction) a ON a.seller = p.id AND a.began = p.began""",
    9: f"SELECT id, item, reserve, opened, expires, seller, category, bidder, price, placed FROM {WINNERS}",
    11: f"""WITH gaps AS (SELECT bidder, placed,
                CASE WHEN placed <= LAG(placed) OVER (PARTITION BY bidder ORDER BY placed) + {TEN_SECONDS} THEN 0 ELSE 1 END AS gap FROM bid),
            visits AS (SELECT bidder, placed, SUM(gap) OVER (PARTITION BY bidder ORDER BY placed) AS visit FROM gaps)
        SELECT bidder, COUNT(*) AS bids, MIN(placed) AS began, MAX(placed) + {TEN_SECONDS} AS ended FROM visits GROUP BY bidder, visit""",
    13: "SELECT b.auction, b.bidder, b.price, b.placed, s.label FROM bid b JOIN side_input s ON s.id = b.auction % 10000",
    14: """SELECT auction, bidder, price * 0.908 AS euros,
            CASE WHEN EXTRACT(HOUR FROM placed) BETWEEN 8 AND 18 THEN 'day' WHEN EXTRACT(HOUR FROM placed) IN (7, 19) THEN 'other' ELSE 'night' END AS period,
            placed, extra, LENGTH(extra) - LENGTH(REPLACE(extra, 'c', '')) AS letters
        FROM bid WHERE price * 0.908 > 1000000 AND price * 0.908 < 50000000""",
    15: f"SELECT {DAY} AS bid_day, {STATISTICS} FROM bid GROUP BY {DAY}",
    16: f"SELECT channel, {DAY} AS bid_day, MAX(TO_CHAR(placed, 'HH24:MI')) AS last_minute, {STATISTICS} FROM bid GROUP BY channel, {DAY}",
    17: f"""SELECT auction, {DAY} AS bid_day, {_counts(bids='*')},
        MIN(price) AS lowest, MAX(price) AS highest, AVG(price) AS mean, SUM(price) AS total FROM bid GROUP BY auction, {DAY}""",
    18: """SELECT auction, bidder, price, channel, url, placed, extra
        FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY auction, bidder ORDER BY placed DESC) AS place FROM bid) ranked WHERE place = 1""",
    19: "SELECT * FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY auction ORDER BY price DESC, placed) AS place FROM bid) ranked WHERE place <= 10",
    20: "SELECT b.*, a.item, a.reserve, a.opened, a.expires, a.seller, a.category FROM bid b JOIN auction a ON a.id = b.auction WHERE a.category = 10",
    21: rf"""SELECT auction, bidder, price, channel, CASE LOWER(channel) {' '.join(f"WHEN '{name}' THEN '{at}'" for at, name in enumerate(CHANNELS))}
            ELSE REGEXP_REPLACE(url, '^(.*&)?channel_id=([^&]*).*', '\2', 'g') END AS channel_id
        FROM bid WHERE LOWER(channel) IN {CHANNELS} OR REGEXP_LIKE(url, '^(.*&)?channel_id=')""",
    22: """SELECT auction, bidder, price, channel, SPLIT_PART(url, '/', 4) AS folder_1, SPLIT_PART(url, '/', 5) AS folder_2,
        SPLIT_PART(url, '/', 6) AS folder_3 FROM bid""",
}
