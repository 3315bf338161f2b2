-- The changes behind the snapshot. A blank line ends a transaction.
insert into numbers select (jsonb_populate_record(n, jsonb_build_object('id', id + 10))).* from numbers n order by id;
insert into texts select (jsonb_populate_record(t, jsonb_build_object('id', id + 10))).* from texts t order by id;
insert into times select (jsonb_populate_record(t, jsonb_build_object('id', id + 10))).* from times t order by id;
insert into ranges select (jsonb_populate_record(r, jsonb_build_object('id', id + 10))).* from ranges r order by id;
insert into figures select (jsonb_populate_record(f, jsonb_build_object('id', id + 10))).* from figures f order by id;
insert into arrays select (jsonb_populate_record(a, jsonb_build_object('id', id + 10))).* from arrays a order by id;
insert into defaults (id, double, identifier, today, now_, instant) values (2, 0.5, null, null, null, '2020-01-01 00:00+00');

update numbers set whole = 7 where id = 3;
update numbers set id = 23 where id = 13;
delete from numbers where id = 2;
delete from defaults where id = 1;
delete from required;

update two_keys set note = 'new' where first = 2;
update two_keys set second = 'b' where first = 2;
delete from two_keys where note = 'y';
update no_key set b = 'y' where a = 2;
delete from no_key where a = 1;
update by_index set b = 'y';
update by_index set a = 2;
delete from by_index;
insert into loose_index values (2, 'z');
update loose_index set b = 'w' where a = 1;
update "Odd name" set "2 words" = 'y';
insert into parts values (2, 'y');

insert into large values (1, 'a', repeat('x', 2100), jsonb_build_object('a', repeat('x', 100)), repeat('x', 100)::bytea,
  hstore('a', repeat('x', 100)), array[repeat('x', 100)], array_fill(1, array[30]), array_fill(md5('a')::uuid, array[6]),
  array_fill(0.5, array[12]), repeat('7', 200)::numeric, array_fill('ok'::mood, array[30]));
insert into large_full values (1, 'a', repeat('x', 2100));

update large set note = 'b';
update large_full set note = 'b';

begin; insert into words values (1); savepoint inner_; insert into words values (2); rollback to inner_; insert into words values (3); commit;

begin; insert into words values (4); rollback;

select pg_logical_emit_message(true, 'audit', 'first'); insert into words values (5); select pg_logical_emit_message(true, 'audit.bytes', '\x00ff'::bytea);

select pg_logical_emit_message(false, 'audit', 'alone'), pg_logical_emit_message(false, 'noise', 'dropped by a filter');

truncate no_key, by_index;

insert into words values (-1);

-- Connectors read the catalogue as it is now, so the lane waits for them here.
alter table two_keys add column added numeric(4, 1) not null default 2.5; insert into two_keys values ('n', 'c', 3);

alter type mood add value 'new';

update texts set feeling = 'new' where id = 3;

create table words_later (id int primary key, note text); insert into words_later values (1, 'x');

insert into words values (-2);
