package sql

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A value of VALUES is stored as it would be alone, whatever the other rows hold.
func TestValuesDoNotShareAType(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	args := map[string]any{"whole": int64(3), "text": "4.25", "real": 0.5, "none": nil}
	for _, c := range []struct{ kind, insert, want string }{
		{"double", "into t values (7654321.12), ('inf'::float)", "7654321.12 inf"},
		{"bigint", "into t (v) values (9007199254740993), (2e0)", "2 9007199254740993"},
		{"string", "into t (values ('0042'), (1.50), (true), (-2))", "-2 0042 1.50 true"},
		{"string", "into t values (1.5), (-2.25), (null)", "-2.25 1.5"},
		{"string default 'x'", "into t values (default), (5), ('05')", "05 5 x"},
		{"string", "overwrite t values ([x for x in [1, 2]][2]), ('02') -- only DuckDB parses this", "02 2"},
		{"string", "into t with n as (select 1) values ((from n)), ('01')", "01 1"},
		{"string", "with schema evolution into t values (1), ('01')", "01 1"},
		{"decimal(6,2)", "into t values (:whole), (:text), (:real), (:none), (1)", "0.50 1.00 3.00 4.25"},
		{"string", "into t values (:whole), (:text), (:real)", "0.5 3 4.25"},
		{"array<string>", "into t values ([1]), (['01'])", "[01] [1]"},
		{"timestamp", "into t values (date '2026-05-01'), ('2026-05-02 07:00:00+02')",
			"2026-05-01 00:00:00+00 2026-05-02 05:00:00+00"},
	} {
		ask(t, s, "create or replace table t (v "+c.kind+")")
		if err := s.RunWith(t.Context(), "insert "+c.insert, args, &record{}); err != nil {
			t.Errorf("%s: %v", c.insert, err)
		}
		answers(t, s, "select string_agg(v::varchar, ' ' order by v) from t", c.want)
	}
}

func TestCopyIntoChangesNoValueSilently(t *testing.T) {
	t.Parallel()
	s, dir := begin(t, Options{Lake: t.TempDir()}), t.TempDir()
	for i, c := range []struct{ format, kind, value, outcome, want string }{
		{"csv", "date", "'07-08-09'", "refused", "year of two digits"},
		{"csv", "date", "'epoch'", "refused", "is no time"},
		{"csv", "timestamp", "'7/8/09 10:00:00'", "refused", "year of two digits"},
		{"csv", "int", "'2.5'", "refused", "whole number"},
		{"csv", "bigint", "'25e-1'", "refused", "whole number"},
		{"csv", "float", "'1e-60'", "refused", "range"},
		{"csv", "array<array<int>>", "'[[2.5]]'", "refused", "whole number"},
		{"csv format_options ('inferSchema' = 'true', 'header' = 'true')", "float", "'1e60'", "refused", "range"},
		{"parquet", "int", "2.5::double", "refused", "whole number"},
		{"parquet", "boolean", "7", "refused", "neither"},
		{"parquet", "map<string, date>", "map {'k': '07/08/09'}", "refused", "full year"},
		{"parquet", "struct<a int>", "{a: 1, b: 2}", "refused", "field b"},
		{"csv", "decimal(5,1)", "'2.25'", "warned", "2.3"},
		{"csv", "date", "'2026-07-08 00:30:00'", "warned", "2026-07-08"},
		{"csv", "timestamp_ntz", "'2026-07-08 01:00:00+02'", "warned", "2026-07-08 01:00:00"},
		{"csv", "date", "'2026/7/8 00:00:00'", "loaded", "2026-07-08"},
		{"csv", "int", "'12.00'", "loaded", "12"},
		{"csv", "int", "'1.2e1'", "loaded", "12"},
		{"csv", "double", "'-Infinity'", "loaded", "-inf"},
		{"csv format_options ('inferSchema' = 'true')", "string", "'0042'", "loaded", "0042"},
	} {
		file := sqltext.Literal(filepath.Join(dir, fmt.Sprint(i)))
		options := fmt.Sprint("format csv, header ", strings.Contains(c.format, "header"))
		if c.format == "parquet" {
			options = "format parquet"
		}
		ask(t, s, fmt.Sprintf("create table t%d (v %s); copy (select %s as v) to %s (%s)", i, c.kind, c.value, file, options))
		out, stored := &record{}, fmt.Sprint("select v::varchar from t", i)
		err := s.Run(t.Context(), fmt.Sprintf("copy into t%d from %s fileformat = %s", i, file, c.format), out)
		switch {
		case c.outcome == "refused" && strings.Contains(fmt.Sprint(err), c.want):
			answers(t, s, stored)
		case err != nil, c.outcome == "refused", strings.Contains(out.lines[0], "warning") != (c.outcome == "warned"):
			t.Errorf("%s as %s was not %s: %q, %v", c.value, c.kind, c.outcome, out.lines, err)
		default:
			t.Log(out.lines) // its count of rows tells a failed load from a failed read
			answers(t, s, stored, c.want)
		}
	}
}

// Each function that a table can store gives what it gives in a query.
func TestGeneratedColumnsAgreeWithSelect(t *testing.T) {
	t.Parallel()
	const all = `date_format(ts, 'yyyy-01-02 15'); date_format(ts, 'yyyy_MM_dd'); date_format(ts, 'HH:mm:ss.000');
		date_format(ts, 'EEE d MMM yy'); date_format(w, 'dd HH'); date_trunc('week', w); to_date(w); date(w); year(w);
		month(w); day(w); dayofmonth(ts); hour(w); minute(w); second(ts); cast(w as timestamp_ntz); w = date '2025-12-31';
		upper(s); lower(s); trim(s); length(s); length(b); length(x); length(concat(b, X'c3a9')); substr(s, -3, 2);
		length(substring(b, 2)); substring(b, -99, 2); startswith(f, '0.10'); concat(s, x, f); x || ''; f like '%1'; x; f;
		cast(x as string); f * f; -f; f + i; f / f; abs(f); abs(n); mod(f, f); mod(d, 3); nullif(i, 1.5); nullif(f, x);
		coalesce(i, d); nvl(f, f); ifnull(f, x); if(i > 0, d, 1); d * 1.5D; 0.1F + x; 7BD / 3; d / 3; cast(a as string);
		a[0]; cast(i as timestamp); cast(ts as double); cast(d as boolean); cast(y as boolean); cast(n as decimal(5,1));
		cast(f as decimal(20,12)); cast(i > 0 as decimal(3,1)); cast(x as int); n + 1`
	for name := range expr.Builtin() {
		if !strings.Contains(all, name+"(") {
			t.Errorf("the function %s is not compared", name)
		}
	}
	expressions := strings.Split(all, ";")
	var columns, stored, selected []string
	for i, e := range expressions {
		columns = append(columns, fmt.Sprintf("g%d string generated always as (%s)", i, e))
		stored, selected = append(stored, fmt.Sprint("g", i)), append(selected, "cast("+e+" as string)")
	}
	s := begin(t, Options{Lake: t.TempDir(), Dialect: "spark"})
	ask(t, s, `create table t (ts timestamp, w string, s string, b binary, x double, f float, i int, d decimal(6,2),
		n string, y string, a array<double>, `+strings.Join(columns, ", ")+`);
		insert into t (ts, w, s, b, x, f, i, d, n, y, a) values
		('2026-08-09 10:11:12.345', '2025-12-31T23:30:00-05:00', ' Straße ΟΔΟΣ', 'äöü', 2.5e7, 0.1, 5, 1.25, ' -12 ', 'yes',
			array(1e10, null)),
		('1969-12-31 23:59:59.5', '2026-3-4 5:06:07 Asia/Tokyo', 'İ', '', 1e-4, 33.3, -7, 0, '007', 'N', array(1e0)),
		(null, null, null, null, null, null, null, null, null, null, null)`)
	rows := func(items []string) []string {
		return strings.Split(strings.Join(ask(t, s, "select "+strings.Join(items, ", ")+" from t order by i"), "|"), "|")
	}
	got := rows(stored)
	for i, want := range rows(selected) {
		if got[i] != want {
			t.Errorf("%s is stored as %q, and SELECT gives %q", expressions[i%len(expressions)], got[i], want)
		}
	}
}

// Rules call all of Spark's functions, keep their columns from being renamed, and ignore the session's zone.
func TestRulesWithSparkFunctions(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir(), Dialect: "spark", TimeZone: "Asia/Tokyo"})
	ask(t, s, `create table t (s string, w int, since timestamp default '2026-01-01 20:00:00',
			words array<string> generated always as (transform(split(s, ' '), w -> initcap(w))),
			day date generated always as (cast(since as date)))
		partitioned by (s, day)
		tblproperties ('delta.columnMapping.mode' = 'name', 'delta.feature.allowColumnDefaults' = 'supported');
		alter table t add constraint letters check (s rlike '^(?!x)');
		insert into t (s) values ('a b'); insert into t (s, since) values ('c d', default);
		alter table t rename column w to n`)
	answers(t, s, "select words[1], string(day), hour(since) from t where since >= '2026-01-02' order by 1",
		"B|2026-01-01|5", "D|2026-01-01|5")
	for statement, want := range map[string]string{
		"insert into t (s) values ('x')":                        "letters",
		"insert into t (s, words) values ('a', array('a'))":     "words",
		"alter table t rename column s to u":                    "uses it",
		"alter table t add constraint c check (sha256(s) > '')": "only Spark's",
		"alter table t add constraint c check (since < now())":  "does not determine",
	} {
		if err := s.Run(t.Context(), statement, &record{}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", statement, err, want)
		}
	}
}

func TestGeneratedColumnReadsQuotedName(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, `create table t ("Shop" text, u text generated always as (upper("Shop"))); insert into t (shop) values ('x')`)
	answers(t, s, "select u from t", "X")
}

// A table with wrong generated values stays writable, Fsck names them, and an UPDATE repairs them.
func TestWrongGeneratedValuesAreFoundAndRepaired(t *testing.T) {
	t.Parallel()
	for _, layout := range []string{
		"partitioned by (m) tblproperties ('delta.enableChangeDataFeed' = 'true')",
		"tblproperties ('delta.enableDeletionVectors' = 'true')",
	} {
		o := Options{Lake: t.TempDir(), Dialect: "spark"}
		ask(t, begin(t, o), `create table t (id int, ts date, m string generated always as (date_format(ts, 'yyyy-MM-MM'))) `+
			layout+`; insert into t (id, ts) values (1, '2026-01-09'), (2, '2026-06-09'), (3, '2026-06-10');
			insert into t (id, ts) values (4, '2026-06-11')`)
		log, _ := filepath.Glob(filepath.Join(o.Lake, "t", "_delta_log", "0*"))
		for _, file := range log {
			text, err := os.ReadFile(file)
			text = bytes.ReplaceAll(text, []byte("MM-MM"), []byte("MM-01"))
			if err := errors.Join(err, os.WriteFile(file, text, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		s := begin(t, o)
		problems := func() string {
			table, err := s.lake.Existing(t.Context(), []string{"t"})
			if err != nil {
				t.Fatal(err)
			}
			found, err := table.Fsck(t.Context())
			return fmt.Sprint(found, err)
		}
		ask(t, s, "delete from t where id = 3; optimize t")
		if got := problems(); !strings.Contains(got, `column m is wrong in 2 rows: it is "2026-06-06"`) {
			t.Errorf("before the repair: %s", got)
		}
		for _, text := range []string{
			"update t set m = 'x'", "insert into t values (5, '2026-06-09', '2026-06-06')",
			"merge into t using (select 5 as id) n on false when not matched then insert (id, m) values (5, 'x')",
		} {
			if err := s.Run(t.Context(), text, &record{}); !errors.As(err, new(*deltalake.ConstraintError)) {
				t.Errorf("%s: %v", text, err)
			}
		}
		ask(t, s, "UPDATE t SET ts = ts WHERE m IS DISTINCT FROM date_format(ts, 'yyyy-MM-01')")
		answers(t, s, "select m from t order by id", "2026-01-01", "2026-06-01", "2026-06-01")
		if got := problems(); got != "[] <nil>" {
			t.Errorf("after the repair: %s", got)
		}
	}
}

func TestNamesThatBeginWithADigit(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	for _, dialect := range Dialects {
		s := begin(t, Options{Lake: lake, Dialect: dialect})
		if dialect != "flink" {
			ask(t, s, `create or replace table 1st.2026_q1 (90days int, 2e5x int generated always as (90days + 1));
				insert into 1st.2026_q1 (90days) values (4); update 1st.2026_q1 set 90days = 90days * 2;
				create or replace view v as select 90days from 1st.2026_q1`)
		}
		answers(t, s, "select 90days, 3rd.2e5x, 2e1 from 1st.2026_q1 3rd where 90days > 1and true", "8|9|20")
		answers(t, s, "select * from v", "8")
		answers(t, s, "select day(date '2026-01-01' + interval 2days)", "3")
	}
	expect(t, begin(t, Options{Lake: lake}), "select 5pct", "!write AS between the two", "select 5 AS pct", "5")
}

func TestCommitNeedsItsStagedFiles(t *testing.T) {
	t.Parallel()
	for pattern, write := range map[string]string{
		"*.parquet":              "insert into t select 3",
		"*.bin":                  "delete from t where a = 1",
		"_change_data/*.parquet": "delete from t where a = 2",
	} {
		s := begin(t, Options{Lake: t.TempDir()})
		ask(t, s, `create table other (a int); create table t (a int) tblproperties
			('delta.enableDeletionVectors' = 'true', 'delta.enableChangeDataFeed' = 'true'); insert into t values (1), (2)`)
		pattern = filepath.Join(s.opts.Lake, "t", pattern)
		before, _ := filepath.Glob(pattern)
		ask(t, s, "begin; insert into other values (1); "+write)
		files, _ := filepath.Glob(pattern)
		files = slices.DeleteFunc(files, func(f string) bool { return slices.Contains(before, f) })
		if len(files) != 1 || os.Remove(files[0]) != nil {
			t.Fatalf("%s has staged %q", write, files)
		}
		if err := s.Run(t.Context(), "commit", &record{}); !strings.Contains(fmt.Sprint(err), filepath.Base(files[0])) {
			t.Errorf("COMMIT without %s: %v", files[0], err)
		}
		answers(t, s, "select sum(a) from t; select count(*) from other", "3", "0")
	}
}

// S3 tells times in seconds, so an object can change without a new size or time.
func TestOverwrittenObjectIsReadAgain(t *testing.T) {
	t.Parallel()
	s, ctx := begin(t, Options{Lake: t.TempDir()}), t.Context()
	store := tablestore.Adapt(objstore.NewMem(nil), objstore.Backoff{})
	for _, text := range []string{"old", "new"} {
		put := store.Put(ctx, "a.txt", []byte(text))
		info, err := store.Stat(ctx, "a.txt")
		if err := errors.Join(put, err); err != nil {
			t.Fatal(err)
		}
		info.Modified = time.Unix(1, 0)
		src, _ := external.NewFileSource("text", "s3://b", nil)
		rows, err := s.external.ReadList(ctx, src,
			&external.FileList{Store: store, Root: "s3://b", Files: []deltalake.ObjectInfo{info}, Skipped: nil})
		got := &record{}
		if err == nil {
			err = s.answer(ctx, duck.Query{Text: "FROM " + rows.From}, got)
		}
		if !slices.Equal(got.lines, []string{text}) {
			t.Errorf("read %q, want %q: %v", got.lines, text, err)
		}
	}
}

func TestReplaceWarnsOfWhatItDrops(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	const kept = "(a int not null) tblproperties ('delta.enableChangeDataFeed' = 'true')"
	ask(t, s, "create table plain (a int)")
	for definition, want := range map[string]int{"as select 1 as a": 3, "deep clone plain": 3, kept: 1} {
		ask(t, s, "create or replace table t "+kept+"; alter table t add constraint small check (a < 9)")
		got := ask(t, s, "create or replace table t "+definition)[0]
		if strings.Count(got, "warning:") != want || !strings.Contains(got, "ADD CONSTRAINT small CHECK (a < 9)") {
			t.Errorf("%s: %s", definition, got)
		}
	}
}
