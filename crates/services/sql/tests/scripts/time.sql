CREATE STREAM clicks (k STRING KEY, n INT) WITH (VALUE_FORMAT='JSON');
CREATE STREAM views (k STRING KEY, m INT) WITH (VALUE_FORMAT='JSON');

--@test: a final result has the rows within the grace, and no later one
CREATE TABLE r AS SELECT k, SUM(n) AS total FROM clicks
  WINDOW TUMBLING (SIZE 10 MILLISECONDS, GRACE PERIOD 5 MILLISECONDS) GROUP BY k EMIT FINAL;
INSERT INTO clicks (ROWTIME, k, n) VALUES (1, 'a', 1), (14, 'a', 10), (9, 'a', 2);
ASSERT NO MORE VALUES r;
INSERT INTO clicks (ROWTIME, k, n) VALUES (15, 'a', 20), (9, 'a', 4), (100, 'a', 0);
ASSERT VALUES r (k, WINDOWSTART, WINDOWEND, total) VALUES ('a', 0, 10, 3);
ASSERT VALUES r (k, WINDOWSTART, WINDOWEND, total) VALUES ('a', 10, 20, 30);
ASSERT NO MORE VALUES r;

--@test: a row counts in each hopping window around it
CREATE TABLE r AS SELECT k, COUNT(*) AS total FROM clicks
  WINDOW HOPPING (SIZE 10 MILLISECONDS, ADVANCE BY 5 MILLISECONDS) GROUP BY k;
INSERT INTO clicks (ROWTIME, k, n) VALUES (7, 'a', 1);
ASSERT VALUES r (WINDOWSTART, total) VALUES (0, 1);
ASSERT VALUES r (WINDOWSTART, total) VALUES (5, 1);
ASSERT NO MORE VALUES r;

--@test: a row between two sessions merges them, and the offsets decide which value is the latest
CREATE TABLE r AS SELECT k, SUM(n) AS total, LATEST_BY_OFFSET(n) AS last FROM clicks WINDOW SESSION (10 MILLISECONDS) GROUP BY k;
INSERT INTO clicks (ROWTIME, k, n) VALUES (20, 'a', 1), (0, 'a', 2), (10, 'a', 4);
ASSERT VALUES r (WINDOWSTART, total) VALUES (20, 1);
ASSERT VALUES r (WINDOWSTART, total) VALUES (0, 2);
ASSERT NULL VALUES r (k, WINDOWSTART) KEY ('a', 0);
ASSERT NULL VALUES r (k, WINDOWSTART) KEY ('a', 20);
ASSERT VALUES r (WINDOWSTART, WINDOWEND, total, last) VALUES (0, 20, 7, 4);

--@test: with a grace, a row without a partner is written only when none can come any more
CREATE STREAM r AS SELECT c.k AS k, n, m FROM clicks c LEFT JOIN views v WITHIN 10 MILLISECONDS GRACE PERIOD 0 MILLISECONDS ON c.k = v.k;
INSERT INTO clicks (ROWTIME, k, n) VALUES (0, 'a', 1), (1, 'b', 2);
INSERT INTO views (ROWTIME, k, m) VALUES (10, 'a', 3);
ASSERT VALUES r (k, n, m) VALUES ('a', 1, 3);
ASSERT NO MORE VALUES r;
INSERT INTO views (ROWTIME, k, m) VALUES (30, 'b', 4);
ASSERT VALUES r (k, n, m) VALUES ('b', 2, NULL);

--@test: without a grace, it is written at once, as in ksqlDB
CREATE STREAM r AS SELECT c.k AS k, n, m FROM clicks c LEFT JOIN views v WITHIN 10 MILLISECONDS ON c.k = v.k;
INSERT INTO clicks (ROWTIME, k, n) VALUES (0, 'a', 1);
INSERT INTO views (ROWTIME, k, m) VALUES (10, 'a', 3);
ASSERT VALUES r (n, m) VALUES (1, NULL);
ASSERT VALUES r (n, m) VALUES (1, 3);

--@test: a column can have the time of its row
CREATE STREAM dated (k STRING KEY, day STRING) WITH (VALUE_FORMAT='JSON', TIMESTAMP='day', TIMESTAMP_FORMAT='yyyy-MM-dd');
CREATE STREAM r AS SELECT k, ROWTIME AS ms FROM dated;
INSERT INTO dated (ROWTIME, k, day) VALUES (5, 'a', '1970-01-02');
ASSERT VALUES r (ROWTIME, ms) VALUES (86400000, 86400000);

--@test: the last days of a year can be in a week of the next one
CREATE STREAM r AS SELECT k, FORMAT_DATE(DATE '2026-12-26', 'YYYY') AS saturday, FORMAT_DATE(DATE '2026-12-27', 'YYYY') AS sunday FROM clicks;
INSERT INTO clicks VALUES ('a', 1);
ASSERT VALUES r (saturday, sunday) VALUES ('2026', '2027');

--@test: a row joins the row of its own time, and a deletion with an older timestamp still follows the change before it
CREATE TABLE prices (k STRING PRIMARY KEY, price INT) WITH (VALUE_FORMAT='JSON');
CREATE STREAM raw (k STRING KEY, line STRING) WITH (KAFKA_TOPIC='PRICES', FORMAT='KAFKA');
CREATE STREAM r AS SELECT c.k, n, price FROM clicks c LEFT JOIN prices p ON c.k = p.k;
INSERT INTO clicks (ROWTIME, k, n) VALUES (40, 'a', 40), (25, 'a', 25), (10, 'a', 10);
INSERT INTO prices (ROWTIME, k, price) VALUES (10, 'a', 1), (30, 'a', 3);
INSERT INTO raw (ROWTIME, k, line) VALUES (20, 'a', NULL);
ASSERT VALUES r (n, price) VALUES (40, NULL);
ASSERT VALUES r (n, price) VALUES (25, 1);
ASSERT VALUES r (n, price) VALUES (10, 1);

--@test: one busy key closes the windows of all partitions
CREATE STREAM spread (k STRING KEY, n INT) WITH (VALUE_FORMAT='JSON', PARTITIONS=4);
CREATE TABLE r AS SELECT k, COUNT(*) AS total FROM spread WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY k EMIT FINAL;
INSERT INTO spread (ROWTIME, k, n) VALUES (1, 'a', 1), (1001, 'b', 1), (2001, 'c', 1), (9000, 'd', 1);
ASSERT VALUES r (k) VALUES ('a');
ASSERT VALUES r (k) VALUES ('b');
ASSERT VALUES r (k) VALUES ('c');
ASSERT NO MORE VALUES r;
