"""What people do in Trino with a lake in a day, each statement with its rows, or why not."""

import sys
import time

import trino

STATEMENTS = """
show tables;
describe orders;
select count(*), sum(n) from views.counts;
select * from orders;
insert into orders values (3, 'c', 4.5);
update orders set price = 9 where id = 3;
select * from orders order by id;
create schema gold;
create table gold.days (day date, n bigint) with (partitioned_by = array['day']);
insert into gold.days values (date '2026-01-01', 3);
select * from gold.days;
create table gold.copied as select * from orders;
create view gold.large as select id from orders where id > 2;
select * from gold.large;
show tables from gold;
drop view gold.large;
drop table gold.copied;
select * from nothing;
show tables from gold;
create table hive.gold.visits (id bigint, shop varchar) with (format = 'PARQUET', partitioned_by = array['shop']);
insert into hive.gold.visits values (1, 'a/b'), (2, 'west'), (3, null);
insert into hive.gold.visits values (4, 'a/b');
delete from hive.gold.visits where shop = 'west';
select * from hive.gold."visits$partitions" order by 1;
select * from hive.gold.visits where shop = 'a/b' order by id;
create table hive.gold.lines with (format = 'CSV', partitioned_by = array['n']) as select varchar 'a, "b"' as line, 7 as n;
"""


def answers(cursor: trino.dbapi.Cursor) -> bool:
    try:
        return bool(cursor.execute("select * from orders").fetchall())
    except trino.exceptions.TrinoQueryError:
        return False


def main(port: int) -> None:
    cursor = trino.dbapi.connect(host="127.0.0.1", port=port, user="anna", catalog="weir", schema="silver").cursor()
    while not answers(cursor):  # it has a node a moment after its start
        time.sleep(0.2)
    for text in STATEMENTS.strip().splitlines():
        print(text)
        try:
            for row in cursor.execute(text.rstrip(";")).fetchall():
                print(" ", " ".join(map(str, row)).rstrip())
        except trino.exceptions.TrinoQueryError as e:
            print("  refused:", e.message)


main(int(sys.argv[1]))
