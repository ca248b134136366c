package sql

import (
	"strings"
	"testing"
)

// SHOW CREATE TABLE answers with statements that make the same table again.
func TestShowCreateTable(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table a.t (id bigint not null comment 'it''s one', `odd name` string, s struct<x: int, l: array<smallint>>, m map<string, decimal(10,2)>, day date, "+
		"twice bigint generated always as (id * 2)) partitioned by (day) comment 'a table' tblproperties ('delta.appendOnly' = 'false', 'team' = 'it''s us'); alter table a.t add constraint real check (id > 0)")
	made := strings.Join(ask(t, s, "show create table a.t"), " ")
	for _, part := range []string{"id bigint NOT NULL COMMENT 'it''s one'", "`odd name` string", "s struct<x: int, l: array<smallint>>", "PARTITIONED BY (day)", "'team' = 'it''s us'", "CHECK (id > 0)"} {
		if !strings.Contains(made, part) {
			t.Errorf("%s is not in\n%s", part, made)
		}
	}
	ask(t, s, strings.ReplaceAll(made, "TABLE a.t", "TABLE b.t"))
	if again := strings.Join(ask(t, s, "show create table b.t"), " "); again != strings.ReplaceAll(made, "TABLE a.t", "TABLE b.t") {
		t.Errorf("made from\n%s\nis\n%s", made, again)
	}
	if got := strings.Join(ask(t, s, "show tblproperties a.t ('team')"), " "); got != "team|it's us" {
		t.Errorf("%s", got)
	}
	ask(t, s, "create view a.v as select id from a.t")
	for text, want := range map[string]string{
		"describe extended a.t":       "id|bigint|it's one",
		"describe table extended a.t": "Partition Columns|day|",
		"desc formatted a.v":          "View Text|select id from a.t|",
	} {
		if got := strings.Join(ask(t, s, text), " "); !strings.Contains(got, want) {
			t.Errorf("%s: %s", text, got)
		}
	}
}

// Statements that change rows know the time, Spark's functions, and their table by its names.
func TestConditions(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table a.t as select 1 as id, 2.345::double as x, timestamptz '2020-01-01' as at, date '2020-01-01' as day")
	for _, text := range []string{
		"update a.t set at = now(), day = current_date, x = round(x, 2)", "update a.t o set o.x = o.x + 1 where o.id = 1 and o.at <= current_timestamp", "update a.t as o set x = floor(o.x) where o.day <= current_date()",
		"update a.t set x = a.t.x + t.x where t.id = 1 and a.t.id = 1",
		"merge into a.t using (select 1 as id, 5 as x) s on a.t.id = s.id when matched and t.day <= today() then update set t.x = s.x + a.t.x, at = now()",
	} {
		if got := strings.Join(ask(t, s, text), " "); !strings.Contains(got, "1 rows updated") {
			t.Errorf("%s: %s", text, got)
		}
	}
	// Midnight may have passed since the update.
	const recent = "select x, at > now() - interval 1 hour, day in (current_date, current_date - 1) from a.t"
	if got := strings.Join(ask(t, s, recent), " "); got != "11|true|true" {
		t.Errorf("the row is %s", got)
	}
	if got := strings.Join(ask(t, s, "delete from a.t o where o.at < now() and round(o.x) = 11"), " "); !strings.Contains(got, "1 rows deleted") {
		t.Error(got)
	}
}
