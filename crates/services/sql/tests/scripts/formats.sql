CREATE STREAM plain (k STRING KEY, n BIGINT, d DECIMAL(6, 2), t TIMESTAMP, b BYTES, parts STRUCT<list ARRAY<INT>, m MAP<STRING, DOUBLE>>)
  WITH (VALUE_FORMAT='JSON');
INSERT INTO plain VALUES
  ('a', -9223372036854775807, -12.5, '2026-12-23T03:57:00.123', TO_BYTES('00ff', 'hex'), STRUCT(list := ARRAY[1, 2], m := MAP('x' := 0.5e0)));

--@test: every type passes through each format with a schema
CREATE STREAM avro WITH (VALUE_FORMAT='AVRO') AS SELECT * FROM plain;
CREATE STREAM proto WITH (VALUE_FORMAT='PROTOBUF') AS SELECT * FROM avro;
CREATE STREAM unregistered WITH (VALUE_FORMAT='PROTOBUF_NOSR') AS SELECT * FROM proto;
CREATE STREAM described WITH (VALUE_FORMAT='JSON_SR') AS SELECT * FROM unregistered;
ASSERT VALUES described (k, n, d, t, b, parts) VALUES
  ('a', -9223372036854775807, -12.50, '2026-12-23T03:57:00.123', TO_BYTES('00ff', 'hex'), STRUCT(list := ARRAY[1, 2], m := MAP('x' := 0.5e0)));

--@test: a declaration without columns takes those of the registered schema
CREATE STREAM avro WITH (VALUE_FORMAT='AVRO') AS SELECT k, n, d FROM plain;
CREATE STREAM inferred WITH (KAFKA_TOPIC='AVRO', VALUE_FORMAT='AVRO');
ASSERT VALUES inferred (n, d) VALUES (-9223372036854775807, -12.5);

--@test: CSV quotes its delimiter, and a first cell that begins with a sign
CREATE STREAM csv WITH (VALUE_FORMAT='DELIMITED') AS SELECT k, d, 'x,"y"' AS words FROM plain;
CREATE STREAM raw (line STRING) WITH (KAFKA_TOPIC='CSV', VALUE_FORMAT='KAFKA');
ASSERT VALUES raw (line) VALUES ('"-12.50","x,""y"""');

--@test: a key of several columns becomes JSON
CREATE STREAM keyed AS SELECT k, n, d FROM plain PARTITION BY k, n;
CREATE STREAM raw (k STRING KEY, line STRING) WITH (KAFKA_TOPIC='KEYED', FORMAT='KAFKA');
ASSERT VALUES raw (k, line) VALUES ('{"K":"a","N":-9223372036854775807}', '{"D":-12.50}');
