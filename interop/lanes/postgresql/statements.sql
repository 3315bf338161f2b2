-- Each line has PostgreSQL's values, types and names. A line that begins with a SQLSTATE fails with that code in Ottla.

-- Tables, topics and views.
SELECT * FROM items ORDER BY id
SELECT * FROM public.orders ORDER BY id
SELECT * FROM "public"."totals" ORDER BY 1
SELECT * FROM totals WHERE customer = 'Ada'
SELECT T.Customer, "t"."cents" FROM Totals t WHERE customer IN ('Bob', 'none')
SELECT * FROM orders o JOIN totals t ON o.customer = t.customer ORDER BY o.id
SELECT * FROM items i LEFT JOIN numbered n USING (id) ORDER BY id
SELECT id, id, 1, 2 AS "Two", 3 AS Three FROM items ORDER BY 1
SELECT E'shop\\.orders', 'shop.orders' ~ e'^(shop\\.orders)$'
WITH paid AS (SELECT customer, cents FROM orders WHERE is_paid) SELECT * FROM paid UNION ALL SELECT 'x', 1 ORDER BY 1
SELECT (SELECT max(id) FROM items), EXISTS (SELECT 1 FROM items), CASE WHEN true THEN 1 END, ARRAY[1, 2], NULL, 'a', true
SELECT * FROM (VALUES (1, 'a'), (2, NULL)) v(n, t) ORDER BY t
SELECT customer FROM orders WHERE id > 100

-- The differences of the other dialect.
SELECT CAST(2.7 AS INT), 2.5::int, -2.5::int, 2.5::float8::int, CAST(price AS bigint) FROM items ORDER BY id
SELECT log(100), log(1000::float8)
SELECT round(-2.5), round(2.5::float8), round(7), round(price, 1), round(2.345, 2), trunc(ratio), ceil(price), floor(-1.5), sign(price) FROM items ORDER BY id
SELECT regexp_replace('a1b2', '(\d)', '<\1>'), regexp_replace('a1b2', '\d', '$1', 'g')
SELECT 'ab' ~ '^a.$', 'AB' ~* 'b', 'a$' !~ '[$]', name ~ '_' FROM items ORDER BY id
22000 SELECT 'a b' ~ '\bb'
SELECT 1/3.0*3000000, 7/2, 7/2.0, 10000000000/3.0, 0.001/7, price / 3, big / 3, ratio / 4 FROM items ORDER BY id
SELECT cents / 2, cents * 1.5, cents % 2, -cents FROM orders ORDER BY id
SELECT seen, seen::timestamp, seen::date, '2026-01-02 03:00+05'::timestamp, '2026-01-02 03:00+05'::timestamptz, '2026-01-02 01:00+05'::date FROM items ORDER BY id
SELECT seen AT TIME ZONE '+02:00', seen AT TIME ZONE 'Asia/Tokyo', TIMESTAMP '2026-07-01 12:00' AT TIME ZONE 'Europe/Berlin' FROM items ORDER BY id
SELECT tags[1], tags[0], tags[-1], tags[9] FROM items ORDER BY id
SELECT initcap('jean-luc o''neil 2b'), lower(name), upper(name), name ILIKE 'äB%' FROM items ORDER BY id
SELECT ratio::text, 1e10::float8::text, 1e15::float8::text, 0.00001::float8::text, seen::text, flag::text, day::text, tags::text, 'x' || ratio || seen FROM items ORDER BY id
SELECT address, address->'city', address->>'city', address->'none', address::text, '{"bb":[1,{"c":null}],"a":1}'::jsonb->>'bb' FROM orders ORDER BY id
SELECT address->'city' IS NULL, address->'zip', address->>'zip', to_jsonb(address) FROM orders ORDER BY id
0A000 SELECT '{"a":1}'::jsonb = '{"a": 1}'::jsonb
SELECT substring('abcdef', -1, 3), substring('abcdef', 0), substr('abcdef', 2, 100), substring('abcdef' FROM 2 FOR 2)
SELECT name LIKE 'a\_b', 'axb' LIKE 'a\_b', 'a%' LIKE 'a!%' ESCAPE '!' FROM items ORDER BY id
22012 SELECT ratio / 0 FROM items
SELECT x FROM unnest(ARRAY['b', 'B', 'ä', 'a', '2026-01-01T01:00+02:00', '2026-01-01T00:00Z']) x ORDER BY x
SELECT placed FROM orders WHERE placed = '2026-03-01 10:00:00Z' OR placed > '2026-03-02' ORDER BY 1
SELECT 1 + 1, id + 1, id::text, 1::bigint, DATE '2026-01-01', INTERVAL '1 hour', coalesce(id, 0), trim(' a '), position('b' IN 'ab'), 2 ^ 3 FROM items ORDER BY id

-- Aggregates and windows.
SELECT count(*), count(big), count(DISTINCT flag), sum(id), sum(big), sum(price), sum(ratio), min(name), max(day), bool_or(flag) FROM items
SELECT avg(id), avg(big), avg(price), avg(ratio), avg(id) FILTER (WHERE flag), round(avg(ratio)::numeric, 2), stddev(ratio) > 1 FROM items
SELECT id, id / 2.0, big / 3.0 FROM items GROUP BY id, big ORDER BY 1
SELECT sum(id), avg(id), array_agg(id), string_agg(name, ',') FROM items WHERE false
SELECT customer, array_agg(id ORDER BY id DESC), percentile_cont(0.5) WITHIN GROUP (ORDER BY cents) FROM orders GROUP BY customer HAVING count(*) > 0 ORDER BY 1
SELECT id, row_number() OVER w, ntile(2) OVER w, avg(cents) OVER w, sum(cents) OVER (PARTITION BY customer), lag(customer) OVER w FROM orders WINDOW w AS (ORDER BY id) ORDER BY id
0A000 SELECT stddev(id) FROM items
0A000 SELECT sqrt(2.0)

-- Other functions and casts.
SELECT 1e3, 1.5e-3, sqrt(4), power(2, 10), abs(-3), mod(7, 3), greatest(1, 2.5), nullif(1, 1), (0.1::float8 + 0.2::float8)::numeric
SELECT concat(id, flag, NULL, ratio), concat_ws('-', name, day), length(name), left(name, 2), lpad(name, 5, '*'), replace(name, '', 'x'), split_part(name, '_', 2), md5(name) FROM items ORDER BY id
SELECT date_trunc('month', seen), date_trunc('day', seen::timestamp), date_trunc('year', day), date_bin('5 minutes', seen, TIMESTAMPTZ '2026-01-01'), to_char(seen, 'YYYY-MM-DD HH24') FROM items ORDER BY id
SELECT extract(epoch FROM seen), extract(year FROM day), extract(second FROM seen), date_part('dow', seen), to_timestamp(1.5) FROM items ORDER BY id
SELECT day + 1, day - DATE '2026-01-01', day + INTERVAL '1 month', seen - TIMESTAMPTZ '2026-01-01', seen - INTERVAL '90 minutes', -INTERVAL '1 day 2 hours' FROM items ORDER BY id
SELECT '{1,NULL}'::int[], '\x00ff'::bytea, 't'::bool, ARRAY['a b', '', NULL, 'q"'], cardinality(tags), 2 = ANY (tags), 12.345::numeric(5, 1) FROM items ORDER BY id
SELECT generate_series(1, 3), current_schema IS NULL AS n
SELECT now() > TIMESTAMPTZ '2020-01-01' AS a, current_date = now()::date AS b, quote_ident('a b'), quote_ident('select'), quote_ident('ab')
SELECT string_agg(DISTINCT x, ','), array_agg(DISTINCT x), string_agg(DISTINCT x, ',') FILTER (WHERE x > 'a') FROM unnest(ARRAY['c', NULL, 'a', 'b', 'a']) x
SELECT string_to_array('', ','), string_to_array('a_b', ''), string_to_array('ab', NULL), string_to_array(NULL, ','), string_to_array('a,,b,', ',')
SELECT to_jsonb(seen), to_jsonb(seen::timestamp), to_jsonb(day), to_jsonb(clock), to_jsonb(name), to_jsonb(tags), to_jsonb(flag), to_jsonb(ratio * 10)::text FROM items ORDER BY id
SELECT array_to_string(ARRAY[seen], ','), array_to_string(ARRAY[flag, true], ','), array_to_string(ARRAY[ratio * 10], ','), array_to_string(tags, '') FROM items ORDER BY id
SELECT 'Äb c' ~* 'ä', 'Äb c' ~* 'ÄB', regexp_replace('Ää aA', 'ä?a?$', 'x', 'i'), regexp_replace('Ää aA', '[a]', 'x', 'gi'), regexp_replace('<a><b>', '<.*?>', ''), regexp_replace('a bc', '(\w+) (\w+)', '\2')
22000 SELECT 'Ä' ~* '[ä]'
0A000 SELECT regexp_replace('aab', 'a*(ab)?', 'x')
SELECT lpad('a', 3, ''), rpad('abc', 2, ''), lpad('a', -1), rpad('ä', 4, 'xy'), lpad('a', 2), lpad('a', 2, NULL)
SELECT '2026-01-01 00:00:00.1234567'::timestamp, '00:00:00.1234564'::time, x::timestamptz, x::timestamp FROM unnest(ARRAY['2026-12-31T23:59:59.9999999+02:00']) x
0A000 SELECT INTERVAL '-1 day 2 hours'
SELECT to_regtype('hstore') IS NULL AS a, (SELECT typname::text FROM pg_type WHERE oid = to_regtype('integer')) AS b
SELECT parse_ident('Public . "A.""b"'), parse_ident('_ä$1'), (parse_ident('a.b'))[2]
22P02 SELECT parse_ident('a-b')
SELECT id, unnest(tags), generate_subscripts(tags, 1) FROM items ORDER BY 1, 3
22000 SELECT json_build_object('a', NULL)
42883 SELECT json_build_object('a', id) FROM items

-- What Grafana's macros become: $__time, $__timeEpoch, $__timeGroup, $__timeFilter, $__timeFrom, $__timeTo and their forms for $__unixEpoch.
SELECT seen AS "time", floor(extract(epoch from seen)/0.05)*0.05, floor(extract(epoch from seen)/2.592e+06)*2.592e+06 FROM items WHERE seen > '2026-03-01T09:59:59.123456789Z' AND big <= 1772359200000000000 ORDER BY 1
SELECT floor(extract(epoch from seen)/300)*300 AS "time", sum(price) FROM items WHERE seen BETWEEN '2026-03-01T09:00:00.123Z' AND '2026-03-01T11:00:00Z' GROUP BY 1 ORDER BY 1
SELECT extract(epoch from seen) as "time", ratio FROM items WHERE seen >= '2026-03-01T10:00:00.001Z' ORDER BY 1
SELECT floor((big)/60)*60 AS "time", count(*) FROM items WHERE big >= 0 AND big <= 20000000000 GROUP BY 1
SELECT floor(extract(epoch from placed::timestamptz)/3600)*3600 AS "time", avg(cents) FROM orders WHERE placed::timestamptz BETWEEN '2026-03-01T00:00:00Z' AND '2026-03-02T00:00:00Z' GROUP BY 1

-- Errors.
22012 SELECT 1 / 0
22P02 SELECT 'x'::int
22P02 SELECT name::int FROM items
22003 SELECT '99999999999'::int
22003 SELECT big::int FROM items
22003 SELECT id + 2147483647 FROM items
42803 SELECT id, count(*) FROM items
42703 SELECT nothing FROM items
42P01 SELECT * FROM nowhere
42601 SELECT FROM WHERE
42883 SELECT unix_timestamp()
0A000 SELECT 1::smallint
0A000 SELECT * FROM items EMIT CHANGES
0A000 COPY items TO STDOUT
0A000 INSERT INTO items (id) VALUES (1)
0A000 BEGIN ISOLATION LEVEL SERIALIZABLE
42601 SELECT E'a\tb' || 'c'
