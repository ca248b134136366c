package sql

import (
	"strings"
	"testing"
)

// Statements that people know from Spark, Hive and PostgreSQL do here what they do there.
func TestKnownElsewhere(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	for _, tt := range []struct{ text, want string }{
		{"create table silver.orders (id bigint not null, day date, name varchar(3), note varchar, price double precision, n numeric(4,1)) partitioned by (day)", "silver.orders is at version 0"},
		{"insert into silver.orders values (1, '2026-01-02', 'abc', 'long enough', 1.5, 2), (2, null, 'üöä', 'x', 2, 3), (3, '2026-01-01', null, null, 3, 4)", "silver.orders is at version 1, 3 rows inserted"},
		{"describe silver.orders", "id|BIGINT|NO|<nil>|<nil>|<nil> day|DATE|YES|<nil>|<nil>|<nil> name|VARCHAR|YES|<nil>|<nil>|<nil> note|VARCHAR|YES|<nil>|<nil>|<nil> price|DOUBLE|YES|<nil>|<nil>|<nil> n|DECIMAL(4,1)|YES|<nil>|<nil>|<nil>"},
		{"describe select * from silver.orders limit 1", ""},
		{"show columns in silver.orders", "id day name note price n"},
		{"show columns from orders in silver", "id day name note price n"},
		{"select day, files from (select 1 as day, 1 as files)", "1|1"},
		{"create table silver.like_that like silver.orders", "silver.like_that is at version 0"},
		{"create table if not exists silver.like_that like silver.orders", "silver.like_that is a table already"},
		{"select count(*) from silver.like_that", "0"},
		{"refresh table silver.orders", "silver.orders is at version 1, and its log has the statistics: there was nothing to do"},
		{"analyze table silver.orders compute statistics for all columns", "silver.orders is at version 1, and its log has the statistics: there was nothing to do"},
		{"select array(1, 2)[1], len(array(3)), array(select 5)", "1|1|[5]"},
		{"select explode(array(1, 2))", "1 2"},
		{"select id, item from (select 1 as id, [4, 5] as items) t lateral view explode(items) e as item where item > 4", "1|5"},
		{"select t.id, e.item from (select 1 as id, [] as items union all select 2, [6]) t lateral view outer explode(t.items) e as item order by id", "1|<nil> 2|6"},
		{"create view silver.items as select id, item from (select 1 as id, [4, 5] as items) t lateral view explode(items) e as item; select item from silver.items; drop view silver.items", "silver.items is a view 4 5 silver.items is dropped"},
		{"describe history silver.orders limit 1", ""},
	} {
		if got := strings.Join(ask(t, s, tt.text), " "); tt.want != "" && got != tt.want {
			t.Errorf("%s\ngave %s\nwant %s", tt.text, got, tt.want)
		}
	}
	if got := ask(t, s, "show partitions silver.orders"); len(got) != 3 || !strings.HasPrefix(got[0], "<nil>|1|") || !strings.HasPrefix(got[1], "2026-01-01|1|") {
		t.Errorf("partitions %q", got)
	}
	if got := ask(t, s, "describe history silver.orders limit 1"); len(got) != 1 || !strings.HasSuffix(got[0], "|weir-sql") {
		t.Errorf("history %q", got)
	}
	if got := strings.Join(ask(t, s, "describe database silver"), " "); !strings.Contains(got, "Namespace Name|silver") || !strings.Contains(got, "Tables|2") || !strings.Contains(got, "open to all") {
		t.Errorf("database %s", got)
	}
	if got := strings.Join(ask(t, s, "show create table silver.like_that"), " "); !strings.Contains(got, "name varchar(3)") || !strings.Contains(got, "id bigint NOT NULL") || !strings.Contains(got, "PARTITIONED BY (day)") {
		t.Errorf("a table like another: %s", got)
	}
	for _, tt := range []struct{ text, want string }{
		{"insert into silver.orders values (4, null, 'abcd', null, 1, 1)", "type varchar(3) of column name"},
		{"create table a.twice as select 1 a, 2 A", "column A is named twice by the query"},
		{"create view a.twice as select 1 a, 2 a", "column a is named twice by the query"},
		{"show partitions silver.none", "there is no table silver.none"},
		{"create table a.none (id int); show partitions a.none", "has no partitions"},
		{"select 1 from (select [1] as x) lateral view json_tuple(x) e as y", "LATERAL VIEW there is explode"},
		{"cache table silver.orders", "CREATE TEMP TABLE"},
		{"describe database sliver", "did you mean silver?"},
	} {
		if err := s.Run(t.Context(), tt.text, &record{}); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s says %v, want %s", tt.text, err, tt.want)
		}
	}
}
