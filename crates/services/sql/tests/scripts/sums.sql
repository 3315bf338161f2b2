CREATE STREAM sales (shop STRING KEY, n INT, price DECIMAL(2, 0)) WITH (VALUE_FORMAT='AVRO');
CREATE TABLE totals AS SELECT shop, SUM(n) AS total, SUM(price) AS revenue FROM sales GROUP BY shop;

--@test: a sum outgrows the type of its argument
INSERT INTO sales VALUES ('a', 2000000000, 90), ('a', 2000000000, 90);
ASSERT VALUES totals (total, revenue) VALUES (2000000000, 90);
ASSERT VALUES totals (total, revenue) VALUES (4000000000, 180);

--@test: a function that needs an INT takes a wide sum, also through a further query
CREATE TABLE doubled AS SELECT shop, 2 * total AS width FROM totals;
CREATE TABLE bars AS SELECT shop, LPAD('', width, '*') AS bar FROM doubled;
INSERT INTO sales VALUES ('a', 2, 1);
ASSERT VALUES bars (bar) VALUES ('****');

--@test: a wide sum joins a key of INT
CREATE TABLE levels (id INT PRIMARY KEY, title STRING) WITH (VALUE_FORMAT='JSON');
CREATE TABLE titled AS SELECT shop, title FROM totals JOIN levels ON total = id;
INSERT INTO levels VALUES (2, 'silver');
INSERT INTO sales VALUES ('a', 2, 1);
ASSERT VALUES titled (title) VALUES ('silver');

--@test: a reader that needs an INT fails at a larger total
--@expected.message: TOTAL
CREATE TABLE cut AS SELECT shop, LPAD('', total % 3, '*') AS bar FROM totals;
INSERT INTO sales VALUES ('a', 2000000000, 1), ('a', 2000000000, 1);

--@test: arithmetic on a wide sum takes a total that has outgrown its argument
CREATE TABLE taxed AS SELECT shop, revenue * 1.19 AS gross, revenue / (revenue * 3.0) AS third FROM totals;
INSERT INTO sales VALUES ('a', 1, 90), ('a', 1, 90);
ASSERT VALUES taxed (gross, third) VALUES (107.10, 0.333333);
ASSERT VALUES taxed (gross, third) VALUES (214.20, 0.333333);
