-- The workload whose topics are compared with Debezium's. A line that begins with "mysql:" or "mariadb:" is for that server only.
set sql_mode = '';
create table numbers (id int auto_increment primary key, t tinyint, tu tinyint unsigned, flag boolean, s smallint, su smallint unsigned,
  m mediumint, mu mediumint unsigned, i int, y year, iu int unsigned, z int(5) zerofill, b bigint, bu bigint unsigned, f float, fs float(7,3), d double, r real,
  n decimal, price decimal(10,2), wide decimal(65,30), part decimal(4,4) unsigned, one bit, few bit(5), many bit(12), most bit(64));
create table times (id int primary key, d date, t time, t2 time(2), t4 time(4), t6 time(6), dt datetime, dt3 datetime(3), dt4 datetime(4), dt6 datetime(6),
  ts timestamp null, ts2 timestamp(2) null, ts6 timestamp(6) null, rd date not null, rdt datetime not null);
create table texts (id int primary key, c char(5), long_char char(200), v varchar(10), long_v varchar(300), tt tinytext, t text, mt mediumtext, lt longtext,
  b binary(4), vb varbinary(9), tb tinyblob, bl blob, mb mediumblob, lb longblob, e enum('a','b,c','it''s','ü'), s set('x','y','z'), j json);
create table charsets (id int primary key, latin varchar(9) charset latin1, cyrillic text charset cp1251, polish char(9) charset latin2, sjis varchar(9) charset sjis,
  gbk varchar(9) charset gbk, big5 varchar(9) charset big5, euckr varchar(9) charset euckr, ujis varchar(9) charset ujis, ucs2 varchar(9) charset ucs2,
  utf16 char(9) charset utf16, utf32 varchar(9) charset utf32, three varchar(9) charset utf8mb3, plain varchar(9) charset ascii,
  e enum('é','ö') charset latin1, binary_text varchar(9) collate utf8mb4_bin);
create table shapes (id int primary key, p point, g geometry, l linestring, name varchar(5) charset latin1, a polygon, mp multipoint, ml multilinestring, ma multipolygon,
  gc geometrycollection, other varchar(5));
create table defaults (id int primary key, i int not null default -7, u bigint unsigned default 9, flag boolean not null default true, f float default 1.5, d double not null default 2.25,
  n decimal(5,2) not null default 3.5, v varchar(9) not null default 'abc', blank varchar(9) default '', e enum('a','b') not null default 'b', s set('x','y') default 'x,y',
  one bit default 1, bits bit(10) default b'1000000011', y year default 2001, day date default '2020-02-03', t time(3) default '01:02:03.4',
  dt datetime(6) default '2020-02-03 04:05:06.7', ts timestamp null default '2020-02-03 04:05:06', now datetime default current_timestamp,
  changed timestamp not null default current_timestamp on update current_timestamp, sum int default (1 + 2), twice int as (id * 2) virtual, kept int as (id + 1) stored comment 'one more');
create table edges (id int primary key, y year, t time, t6 time(6), d date, dt datetime, ts timestamp null, bu bigint unsigned, e enum('a'));
create table pairs (a varchar(5), b int, v int, primary key (b, a));
create table only_unique (v int, u int not null, unique key (u));
create table nullable_unique (v int, u int, unique key (u));
create table no_key (v int, w text);
mariadb: create table own (id int primary key, u uuid, long_key text, unique key (long_key(10)));
-- rows
insert into numbers values ($1, -128, 255, true, -32768, 65535, -8388608, 16777215, -2147483648, 1901, 4294967295, 42, -9223372036854775808, 9223372036854775807, -1.5, 1234.5, -1e300, 0.1,
  -9999999999, -12345678.91, 12345678901234567890123456789012345.123456789012345678901234567890, 0.0001, 1, b'10101', b'101000000001', x'8000000000000001'),
  ($2, 127, 0, false, 32767, 0, 8388607, 0, 2147483647, 2155, 0, 0, 9223372036854775807, 0, 0.25, 0, 5e-324, 0, 0, 0.05, -0.000000000000000000000000000001, 0, 0, 0, 0, 0);
insert into numbers (id) values ($3);
insert into times values ($1, '1000-01-01', '23:59:59', '00:00:00.01', '12:00:00.0001', '01:02:03.456789', '1000-01-01 00:00:00', '1969-12-31 23:59:59.999', '2024-02-29 01:02:03.4567',
  '9999-12-31 23:59:59.999999', '1970-01-01 00:00:01', '2020-06-01 12:00:00.50', '2038-01-19 03:14:07.000001', '9999-12-31', '2001-02-03 04:05:06'),
  ($2, '0000-00-00', '00:00:00', null, null, null, '0000-00-00 00:00:00', '2020-00-10 00:00:00', null, null, null, null, null, '0000-00-00', '0000-00-00 00:00:00');
insert into texts values ($1, 'ab ', repeat('😀', 200), ' a ', repeat('é', 300), 'tiny', 'line\none', 'medium', 'long', x'0100', x'00ff00', x'01', x'fbff', x'03', x'04', 'b,c', 'x,z',
  '{"a": [1, -2.5, "x\\"\\n", true, null, {}], "big": 9007199254740993, "ü": 70000, "e": 1e20}'),
  ($2, '', '', '', '', '', '', '', '', '', '', '', '', '', '', 'ü', '', 'null');
insert into texts (id, e, j) values ($3, 'it''s', json_array(1.50, cast('2020-01-02' as date)));
insert into charsets values ($1, 'é€ü', 'Привет', 'żółć', '日本ｱ', '中文', '繁體', '한글', '日本ｱ', 'aé中', 'a😀', 'a😀', 'é中', 'abc', 'ö', 'é');
insert into shapes values ($1, point(1.5, -2), st_geomfromtext('POINT(1 2)', 3857), st_geomfromtext('LINESTRING(0 0, 1 1)'), 'é', st_geomfromtext('POLYGON((0 0, 1 0, 1 1, 0 0))'),
  st_geomfromtext('MULTIPOINT(0 0, 1 1)'), st_geomfromtext('MULTILINESTRING((0 0, 1 1))'), st_geomfromtext('MULTIPOLYGON(((0 0, 1 0, 1 1, 0 0)))'),
  st_geomfromtext('GEOMETRYCOLLECTION(POINT(1 1))'), 'é');
insert into defaults (id, now, changed) values ($1, '2020-01-01', '2020-01-01');
insert into pairs values ('a', $1, 1), ('b', $1, 2);
insert into only_unique values (1, $1);
insert into nullable_unique values (1, $1);
insert into no_key values ($1, 'a'), ($1, 'a');
mariadb: insert into own values ($1, '123e4567-e89b-12d3-a456-426614174001', 'key$1');
insert into edges values ($1, 69, '-838:59:59', '-00:00:00.000001', '0001-01-01', '0099-12-31 01:02:03', '0000-00-00 00:00:00', 18446744073709551615, 'none');
-- changes
begin;
update numbers set i = 5 where id <= 2;
update pairs set b = b + 100 where a = 'a';
delete from texts where id = 1;
update no_key set w = 'b' limit 1;
commit;
begin;
delete from pairs;
rollback;
delete from no_key;
replace into only_unique values (2, 1);
flush binary logs;
alter table pairs add column w varchar(5) not null default 'new';
-- pause
insert into pairs values ('c', 1, 1, 'w');
truncate table only_unique;
create table later (id char(3) primary key, v varchar(5));
-- pause
insert into later values (1, 'a');
rename table later to renamed;
-- pause
drop table renamed;
create table `end` (id char(3) primary key);
insert into `end` values (1);
