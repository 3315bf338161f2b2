-- The tables and their rows before the connector starts. Both Debezium and Ottla copy them.
create extension hstore; create extension ltree; create extension citext; create extension isn;

-- Connectors know the types of PostGIS and pgvector by their names and read their text, so plain text types stand in.
do $$ declare name text; begin
  foreach name in array array['geometry', 'geography', 'vector', 'halfvec', 'sparsevec'] loop
    execute format($f$create type %1$s;
      create function %1$s_in(cstring) returns %1$s as 'textin' language internal strict immutable;
      create function %1$s_out(%1$s) returns cstring as 'textout' language internal strict immutable;
      create type %1$s (input = %1$s_in, output = %1$s_out, like = text)$f$, name);
  end loop;
end $$;

create type mood as enum ('sad', 'ok', 'very happy');
create type pair as (a int, b text);
create domain price as numeric(8, 3) not null;
create domain discount as price;
create domain code as varchar(5);
create domain flags as bit(3);

create table numbers (id serial primary key, small smallint, whole integer, big bigint, object oid, yes boolean, single real,
  double double precision, fixed numeric(10, 2), integral numeric(30), free numeric, cash money, cost price, less discount,
  one bit, three bit(3), ten bit(10), varying varbit, at_most varbit(20), marks flags);
insert into numbers values
  (1, -32768, 2147483647, -9223372036854775808, 4294967295, true, 1.5, -2.25e100, -12345678.9, 1e29, 1234.56000, -1234567.89,
   1.5, 0, '1', '101', '1000000001', '00000000011', '0', '011'),
  (2, 0, 0, 0, 0, false, 'NaN', '-Infinity', 0, -1, 1200, 0.05, 0, -0.001, '0', '000', '0000000001', '', '11110000111100001111', '000'),
  (3, null, null, null, null, null, null, null, null, null, null, null, 1, 1, null, null, null, null, null, null),
  (4, 1, 1, 1, 1, true, 1e-30, 0.1, 'NaN', 'NaN', 'Infinity', 92233720368547758.07, 1, 1, '1', '001', '0100000000', '1', '1', '100');

create table texts (id int primary key, plain text, short varchar(10), padded char(5), letter "char", folded citext, document json,
  binary_document jsonb, markup xml, identifier uuid, address inet, network cidr, mac macaddr, mac8 macaddr8, bytes bytea,
  feeling mood, label code, path ltree, book isbn, words tsvector, pairs hstore, both_ pair, query tsquery, place pg_lsn);
insert into texts values
  (1, e'a "b" \\ ü 😀\n', 'short', 'ab', 'x', 'MiXed', '{"b": 1,  "a": [null]}', '{"b": 1,  "a": [null]}', '<a>b</a>',
   'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11', '192.168.0.1/24', '10.0.0.0/8', '08:00:2b:01:02:03', '08:00:2b:01:02:03:04:05',
   '\x00fbff10', 'very happy', 'abc', 'a.b.c', '978-0-393-04002-9', 'a fat cat',
   'zebra=>1, apple=>NULL, "a \"b\""=>"c\\d", mango=>"", kiwi=>"NULL"', '(1,"a b")', 'a & b', '1/2'),
  (2, '', '', '', 'y', '', '[]', 'null', 'text', '00000000-0000-0000-0000-000000000000', '::1', '::/0', '00:00:00:00:00:00',
   '00:00:00:00:00:00:00:00', '', 'sad', '', '', '978-0-393-04002-9', '', '', '(,)', 'a', '0/0');
insert into texts (id) values (3);

create table times (id int primary key, day date, clock time, clock0 time(0), clock3 time(3), zoned_clock timetz, stamp timestamp,
  stamp0 timestamp(0), stamp3 timestamp(3), stamp4 timestamp(4), instant timestamptz, instant0 timestamptz(0),
  instant2 timestamptz(2), span interval, span_in_days interval day to second(2));
insert into times values
  (1, '2024-02-29', '13:51:30.123456', '13:51:30', '13:51:30.12', '13:51:30.1+02', '2024-02-29 13:51:30.123456',
   '2024-02-29 13:51:30', '2024-02-29 13:51:30.12', '2024-02-29 13:51:30.1234', '2024-02-29 13:51:30.1+05:30',
   '2024-02-29 13:51:00+00', '2024-02-29 13:51:30+00', '1 year 2 months 3 days 04:05:06.78', '3 days 0.25 seconds'),
  (2, '1969-12-31', '24:00:00', '00:00', '23:59:59.999', '23:30:00-05:30', '1969-12-31 23:59:59.999999', '1900-01-01',
   '1969-12-31 23:59:59.999', '1970-01-01', '1500-01-01 00:00+00', '0044-03-15 12:00+00 BC', '20000-01-01 00:00+00',
   '-1 year -2 months 3 days -04:05:06.5', '0'),
  (3, '9999-12-31', '00:00', '00:00', '00:00', '24:00:00+00', 'infinity', '-infinity', 'infinity', '-infinity', 'infinity',
   '-infinity', 'infinity', '1000 hours', '-0.5 seconds');
insert into times (id, day) values (4, null), (5, 'infinity'), (6, '-infinity');

create table ranges (id int primary key, whole int4range, big int8range, exact numrange, stamps tsrange, instants tstzrange,
  days daterange, several int4multirange);
insert into ranges values
  (1, '[1,5]', '(,10)', '[1.5,2.5)', '[2024-01-01,2024-02-01)', '[2024-01-01 00:00+02,infinity)', '[2024-01-01,2024-01-31]', '{[1,2)}'),
  (2, 'empty', '(,)', null, null, null, null, null);

create table figures (id int primary key, dot point, ring circle, straight line, rectangle box, segment lseg, way path, area polygon,
  shape geometry, on_earth geography, embedding vector, half halfvec, sparse sparsevec);
insert into figures values
  (1, '(1.5,-2)', '<(1,2),3>', '{1,-1,0}', '((0,0),(2,3))', '[(0,0),(1,1)]', '[(0,0),(1,1),(2,0)]', '((0,0),(1,1),(2,0))',
   '0101000020E6100000000000000000F03F0000000000000040', '0101000020E6100000000000000000F03F0000000000000040',
   '[1,2.5,-3]', '[0.5,1]', '{1:0.5,3:2}/5'),
  (2, '(1e100,0)', null, null, null, null, '((0,0),(1,1),(2,0))', '((0,0),(1,1),(2,0),(0,0))',
   '0101000000000000000000F03F0000000000000040', null, null, null, '{}/3');

create table arrays (id int primary key, small smallint[], whole int[], big bigint[], objects oid[], yes boolean[], single real[],
  double float8[], fixed numeric(6, 2)[], free numeric[], plain text[], short varchar(5)[], padded char(3)[], folded citext[],
  documents jsonb[], identifiers uuid[], addresses inet[], bytes bytea[], feelings mood[], paths ltree[], pairs hstore[], days date[],
  clocks time[], zoned_clocks timetz[], stamps timestamp[], stamps3 timestamp(3)[], instants timestamptz[], spans interval[],
  ranges int4range[], labels code[]);
insert into arrays values
  (1, '{1,NULL}', '[2:3]={4,5}', '{9223372036854775807}', '{7}', '{t,f,NULL}', '{1.5}', '{-0.25}', '{1.5,NULL}', '{1.50,100}',
   array['a,b', 'c"d', e'e\\f', 'NULL', null, '', ' {g} '], '{a}', '{a}', '{Ab}', array['{"a": 1}'::jsonb],
   '{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}', '{10.0.0.1}', array['\x00ff'::bytea], '{ok,"very happy"}', '{a.b,c}',
   array['a=>1'::hstore], '{2024-02-29,NULL}', '{13:51:30.123}', '{13:51:30.1+02}', '{"2024-02-29 13:51:30.123456"}',
   '{"2024-02-29 13:51:30.123"}', '{"2024-02-29 13:51:30.5+02"}', '{"1 day"}', '{"[1,3)"}', null);
insert into arrays (id, whole, plain) values (2, '{}', '{}');

create table defaults (id bigint generated by default as identity primary key, counter bigserial, small smallint default -3,
  big bigint not null default 9223372036854775807, sum int default 1 + 2, yes boolean not null default true, single real default 1.25,
  double float8 default random(), fixed numeric(6, 2) default 1.5, free numeric default 2.5, plain text not null default 'it''s',
  nothing varchar(5) default null, padded char(3) default 'a', computed text default md5('a'), document jsonb default '{"a": 1}',
  markup xml default '<a/>', identifier uuid default gen_random_uuid(), one bit default '1', three bit(3) default '101',
  day date default '2020-02-03', today date default current_date, clock time default '12:34:56.5',
  stamp timestamp default '2020-02-03 04:05:06', now_ timestamp(3) default now(), instant timestamptz not null default current_timestamp,
  fixed_instant timestamptz default '2020-02-03 04:05:06+02', span interval default '1 day 2 hours', feeling mood default 'ok',
  bytes bytea default '\x01', label code default 'x', list int[] default '{1}', cash money default 1);
insert into defaults (id, double, identifier, today, now_, instant) values (1, 0.5, null, null, null, '2020-01-01 00:00+00');

-- The old row of a delete has only the key, so each NOT NULL column gets a zero.
create table required (id int primary key, yes boolean not null, whole int not null, double float8 not null, fixed numeric(4, 1) not null,
  free numeric not null, cash money not null, plain text not null, document jsonb not null, markup xml not null, identifier uuid not null,
  bytes bytea not null, three bit(3) not null, feeling mood not null, pairs hstore not null, day date not null, clock time not null,
  zoned_clock timetz not null, stamp timestamp not null, instant timestamptz not null, span interval not null, dot point not null,
  ring circle not null, straight line not null, rectangle box not null, segment lseg not null, way path not null, area polygon not null,
  shape geometry not null, embedding vector not null, list int[] not null);
insert into required values (1, true, 1, 1, 1, 1, 1, 'a', '1', 'a', md5('a')::uuid, 'a', '101', 'ok', 'a=>1', '2020-01-01', '01:00',
  '01:00+00', '2020-01-01', '2020-01-01', '1 day', '(1,1)', '<(1,1),1>', '{1,1,1}', '(1,1),(0,0)', '(1,1),(0,0)', '(1,1),(0,0)',
  '(1,1),(0,0),(0,1)', '0101000000000000000000F03F0000000000000040', '[1]', '{1}');

create table two_keys (note text, second text, first int, primary key (first, second) include (note));
insert into two_keys values ('x', 'a', 1), ('y', e'b''\\', 1), ('z', 'a', 2);
create table no_key (a int, b text);
alter table no_key replica identity full;
insert into no_key values (1, 'x'), (1, 'x'), (2, null);
create table by_index (a int not null, b text not null);
create unique index by_index_a on by_index (a);
alter table by_index replica identity using index by_index_a;
insert into by_index values (1, 'x');
create table loose_index (a int unique, b text);
alter table loose_index replica identity full;
insert into loose_index values (1, 'x'), (null, 'y');
create table "Odd name" ("The-Key" int primary key, "2 words" text);
insert into "Odd name" values (1, 'x');
create table parts (id int primary key, note text) partition by range (id);
create table parts_low partition of parts for values from (0) to (100);
insert into parts values (1, 'x');

-- A value of 2,100 bytes is stored out of line, and an update that leaves it unchanged does not log it.
create table large (id int primary key, note text, plain text, document jsonb, bytes bytea, pairs hstore, texts text[], numbers int[],
  identifiers uuid[], doubles float8[], exact numeric, feelings mood[], twice int generated always as (id * 2) stored);
create table large_full (id int primary key, note text, plain text);
alter table large_full replica identity full;
alter table large_full alter plain set storage external;
alter table large set (toast_tuple_target = 128), alter plain set storage external, alter document set storage external,
  alter bytes set storage external, alter pairs set storage external, alter texts set storage external,
  alter numbers set storage external, alter identifiers set storage external, alter doubles set storage external,
  alter exact set storage external, alter feelings set storage external;

create table words (id int primary key);
insert into words values (0);
