package sql

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/internal/result"
)

// play runs statements, one in each line. After " => " a line has the answer, and after " !! " a part of the error.
// ´ stands for a backtick, and DIR for the folder above the lake.
func play(t *testing.T, s *Session, script string) {
	t.Helper()
	script = strings.NewReplacer("´", "`", "DIR", filepath.Dir(s.lake.Root)).Replace(strings.TrimSpace(script))
	for line := range strings.SplitSeq(script, "\n") {
		text, want, answers := strings.Cut(strings.TrimSpace(line), " => ")
		text, refusal, fails := strings.Cut(text, " !! ")
		r := &record{}
		err := s.Run(t.Context(), text, r)
		if got := strings.Join(r.lines, " "); fails != (err != nil) || fails && !strings.Contains(err.Error(), refusal) || answers && got != want {
			t.Errorf("%s\ngot %s, %v", strings.TrimSpace(line), got, err)
		}
	}
}

// bothDialects returns a session of each dialect on one lake.
func bothDialects(t *testing.T) (duck, spark *Session) {
	t.Parallel()
	lake := filepath.Join(t.TempDir(), "lake")
	return begin(t, Options{Lake: lake, Threads: 1}), begin(t, Options{Lake: lake, Threads: 1, Dialect: "spark"})
}

func inEachDialect(t *testing.T, test func(*testing.T, *Session)) {
	t.Parallel()
	for _, name := range []string{"duckdb", "spark"} {
		t.Run(name, func(t *testing.T) {
			test(t, begin(t, Options{Lake: filepath.Join(t.TempDir(), "lake"), Threads: 1, Dialect: name}))
		})
	}
}

// landFiles writes files below DIR. It takes each name and then its text.
func landFiles(t *testing.T, s *Session, pairs ...string) {
	t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if err := deltalake.NewFolderStore(filepath.Dir(s.lake.Root)).Put(t.Context(), pair[0], []byte(pair[1])); err != nil {
			t.Fatal(err)
		}
	}
}

const deltaFeatures = `
	create table t (id int, p string, secret string) partitioned by (p) tblproperties (delta.enableDeletionVectors = true, delta.enableChangeDataFeed = True, delta.columnMapping.mode = 'name')
	insert into t values (1, 'a b', 'x'), (2, 'a b', 'y'), (3, null, 'z')
	delete from t where id = 1
	create table shallow shallow clone t
	create table deep deep clone t tblproperties (owner = 'ann')
	create table old clone t version as of 1
	create table again (other date)
	create or replace table again clone deep
	update shallow set id = 20 where id = 2
	reorg table t where p = 'other' apply (purge) => t stays at version 2: there was nothing to do
	reorg table t apply (purge) => t is at version 3
	reorg table t apply (purge) => t stays at version 3: there was nothing to do
	alter table t drop column secret
	reorg table t apply (purge) => t is at version 5
	reorg table t apply (purge) => t stays at version 5: there was nothing to do
	create table d (id int, note string, n int default 7) tblproperties ('delta.feature.allowColumnDefaults' = 'supported')
	alter table d alter column note set default 'it''s'
	insert into d values (1, default, default), (2, 'x', null)
	update d set n = default where id = 2
	alter table d alter column n drop default
	merge into d using (select 3 as id) s on d.id = s.id when not matched then insert (id) values (s.id)
	create table moved partitioned by (id) as select * from d
	create or replace table moved partitioned by (n) tblproperties (delta.columnMapping.mode = 'name') as select * from moved`

func TestDeltaStatements(t *testing.T) {
	inEachDialect(t, func(t *testing.T, s *Session) {
		play(t, s, deltaFeatures+`
			select * from moved order by id => 1|it's|7 2|x|7 3|it's|<nil>
			alter table d alter column n set default 'many' !! the default of column n
			select * from shallow order by id => 3|<nil>|z 20|a b|y
			select id, _change_type, _commit_version from table_changes('t', 1, 3) c where c.id = 1 order by 3 => 1|insert|1 1|delete|2
			select count(*) from table_changes_by_path('DIR/lake/t', '2000-01-01', 1) => 3
			select * from table_changes('d', 0) !! keeps no change feed
			select * from table_changes('t', 9) !! before its first, 9
			create temp view changes as select id from table_changes('t', 5)
			insert into t values (4, 'b')
			select * from changes => 4
			reorg table t where id = 1 apply (purge) !! only name partition columns
			create or replace table t clone t !! clone of itself
			create table deep clone t !! exists
			create or replace table t tblproperties (delta.enableChangeDataFeed = true) as select * from t
			select * from table_changes('t', 7) !! cannot tell the rows that it removed
			replace table absent (id int) !! there is no table
			drop table t
			create or replace table again clone deep
			select * from again order by id => 2|a b|y 3|<nil>|z
			select count(*) from old => 3
			comment on table deep is 'a copy'
			show tables like 'de*|OLD' => deep old`)
		if got := ask(t, s, "describe detail deep")[0]; !regexp.MustCompile(`^delta\|.*\|deep\|a copy\|file:/.*\|\[p\]\|\[\]\|2\|.*ann.*\|3\|7\|.*deletionVectors`).MatchString(got) {
			t.Errorf("DESCRIBE DETAIL gives %s", got)
		}
	})
}

func TestSparkReadsDeltaStatements(t *testing.T) {
	testenv.Part(t, "spark")
	_, s := bothDialects(t)
	landFiles(t, s, "in/a.json", `{"id": 4}`)
	const load = "\ncopy into d from 'DIR/in' fileformat = json"
	play(t, s, deltaFeatures+load)
	at := func(table string) string { return "delta.`" + filepath.Join(s.lake.Root, table) + "`" }
	tables, statements := []string{"t", "shallow", "deep", "old", "again", "d", "moved"}, []string{"INSERT INTO " + at("d") + " (id) VALUES (9)"}
	for _, table := range tables {
		statements = append(statements, "SELECT * FROM "+at(table))
	}
	answers := recordSpark(t, "query", statements...)
	play(t, s, load+"\nselect id, note from d where id > 3 order by id => 4|it's 9|it's")
	for i, table := range tables {
		if got, want := answers[i+1].Rows, stateOfTable(t, s, table).Rows; len(got) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s: Spark reads %v, and Weir %v", table, got, want)
		}
	}
}

func TestCopyInto(t *testing.T) {
	inEachDialect(t, func(t *testing.T, s *Session) {
		const load = "\ncopy into t from 'DIR/in' fileformat = csv format_options ('header' = 'true', 'inferSchema' = 'true')"
		landFiles(t, s, "in/a.csv", "id,name\n1,ann\n", "in/b[1].csv", "name,id\nbob,2\n", "in/_SUCCESS", "x")
		play(t, s, "create table t (id int, name string)"+load+" => t is at version 1, 2 rows inserted from 2 files"+load+" => t stays at version 1: there are no new files")
		landFiles(t, s, "in/c.csv", "id,name\n3,cy\n", "in/d.csv", "id,name\nfour,di\n")
		play(t, s, load+" !! four")
		landFiles(t, s, "in/d.csv", "id,name,age\n4,di,30\n", "bare/x.csv", "5;ed\n")
		play(t, s, load+" !! no column age"+load+" pattern = '{c,x}.*' => t is at version 2, 1 rows inserted from 1 files"+
			load+" copy_options ('mergeSchema' = 'true')"+load+" files = ('a.csv') copy_options ('force' = 'true')"+load+` files = ('z.csv') !! no data file z.csv
			copy into t from (select _c0 as id, upper(_c1) as name from 'DIR/bare/x.csv') fileformat = csv format_options ('delimiter' = ';')
			copy into t (id, name) from 'DIR/in/../bare' fileformat = csv => t stays at version 5: there are no new files
			copy into t from 'DIR/in' fileformat = csv format_options ('dateFormat' = 'd') !! dateFormat is not supported
			copy into t from 'DIR/typo' fileformat = csv !! check the path
			select id, name, age + 1 from t order by id => 1|ann|<nil> 1|ann|<nil> 2|bob|<nil> 3|cy|<nil> 4|di|31 5|ED|<nil>`)
	})
}

// A file is loaded once although another COPY INTO commits while this one reads.
func TestCopyIntoBesideAnother(t *testing.T) {
	s, other := bothDialects(t)
	landFiles(t, s, "in/a.json", `{"id": 1}`, "in/b.json", `{"id": 2}`)
	load := sync.OnceFunc(func() { play(t, other, "copy into t from 'DIR/in/a.json' fileformat = json") })
	if err := duckdb.RegisterScalarUDF(s.db.Conn, "meanwhile", meanwhile{load}); err != nil {
		t.Fatal(err)
	}
	play(t, s, `create table t (id int)
		copy into t from (select if(meanwhile(), id, 0) as id from 'DIR/in') fileformat = json => t is at version 2, 1 rows inserted from 1 files
		select id from t order by id => 1 2`)
}

func TestFileSources(t *testing.T) {
	duck, spark := bothDialects(t)
	landFiles(t, duck, "j/a.json", "{\"z\": \"2026-01-31\", \"a\": {\"y\": 1, \"x\": [1.5]}}\n{\"n\": null}\n", "c/a.csv", "a;b\n007;\"x;y\"\n", "lines.txt", "a,\"b\n\nc\n")
	play(t, duck, `copy (select 1 as id, 5 as part) to 'DIR/p' (format parquet, partition_by (part))
		select id, part + 1 from parquet.´DIR/p´ => 1|6`)
	play(t, spark, `describe select * from json.´DIR/j´ => a|struct<x: array<double>, y: bigint>|<nil> n|string|<nil> z|string|<nil>
		select length(value) from text.´DIR/lines.txt´ => 4 0 1
		create temporary view c (n int, s string) using csv options (path 'DIR/c/*.csv', header true, sep ';')
		select * from c => 7|x;y
		create table copied clone parquet.´DIR/p´
		convert to delta parquet.´DIR/p´ !! was not declared
		convert to delta parquet.´DIR/p´ partitioned by (part int)
		select * from delta.´DIR/p´ union all select * from copied => 1|5 1|5
		select * from parquet.´DIR/p´ !! is a Delta table
		generate symlink_format_manifest for table delta.´DIR/p´
		select * from text.´DIR/p/_symlink_format_manifest´ => file:DIR/p/part=5/data_0.parquet|5
		create table p (id string) location 'DIR/p' !! already
		create table p (id int) partitioned by (part int) location 'DIR/p'
		create or replace table p location 'DIR/p' as select 2 as id
		select * from delta.´DIR/p´ => 2
		create table copied location 'DIR/p' !! exists
		create table copied location 'DIR/lake/copied' => copied is at version 0 of DIR/lake/copied
		create table copied location 'DIR/lake/copied' !! exists`)
}

// Views and functions keep the meaning of the dialect that they were created in.
func TestStoredTextsKeepTheirDialect(t *testing.T) {
	duck, spark := bothDialects(t)
	play(t, spark, `create table a.t as select 'a-b-c' as s, 1.7 as n
		use a
		create view v (s, n) as select regexp_replace(s, "-", '\''), cast(n as int) from t
		create function strip(s string, what string default '-') return regexp_replace(s, what, '')
		create function above(least int) returns table return select initcap(s) as s from t where n > least
		create temporary view mine as select * from t
		create temporary function own() return 1
		create view w as select * from mine !! temporary view
		create view w as select own() !! own
		create or replace view v as select * from v !! reads itself
		create or replace function strip(s string) return strip(s) !! reads itself
		create function upper(s string) return s !! built-in
		use default
		select a.strip(s), a.strip(a.strip(s), 'b') from mine => abc|ac
		select transform(array('x-y'), s -> a.strip(s)) from mine !! explode the array
		select a.strip() !! 2 parameters
		select a.above(1) !! belongs into FROM`)
	play(t, duck, `select * from a.v, a.above(1) => a'b'c|1|A-b-c
		create function rounded(x double) returns int return x
		create function rows_of(most int default 2) returns table (n string) return select * from range(most)
		create view both_ways as select regexp_replace(t.s, '-', '') as d, a.strip(t.s) as f, v.s from a.t, a.v
		create temp view kept as select a.strip(s) from a.t
		select * from a.v, kept => a'b'c|1|abc
		with rounded(x) as (select 1.7) select rounded(x) from rounded => 2
		create macro mine(x) as x; drop function mine`)
	play(t, spark, `select initcap(d), f, s, rounded(1.7) from both_ways => Ab-c|abc|a'b'c|2
		select * from rows_of() => 0 1
		update a.t set s = a.strip(s) where n < rounded(n) and exists (select * from a.v)
		select s from a.v => abc
		show user functions in a => own a.above a.strip
		drop function rounded
		select rounded(1) !! rounded
		drop database a cascade
		select a.strip('x') !! strip`)
}

func TestSparkSession(t *testing.T) {
	duck, spark := bothDialects(t)
	play(t, spark, `set spark.sql.shuffle.partitions = 8; set time zone 'UTC'; use catalog spark_catalog
		set spark.sql.caseSensitive = true !! can only be false
		set spark.sql.unheard.of = 1 !! not supported
		set spark.databricks.delta.properties.defaults.enableChangeDataFeed = true
		create table t partitioned by (day) as select 1 as id, parse_json('{"a": 1}') as v, date '2026-01-31' as day
		show tblproperties t => delta.enableChangeDataFeed|true
		declare day date default '2026-02-01'; declare m = map('k', array(named_struct('f', 0.1D)))
		select m['k'][0].f => 0.1
		insert into t partition (day = day) values (2 as id, parse_json('[2]') v)
		with u as (select 1 as id) update t set v = parse_json(cast(cast(v:a as int) + 2 as string)) where id in (select id from u) and day < current_date()
		select v from spark_catalog.default.t order by id => 3 [2]
		select count(*) from t version as of (1 - 1) => 1
		select count(*) from t timestamp as of cast(current_timestamp() as string) => 2
		begin; delete from t; rollback
		cache table c as select * from t; uncache table c; analyze table t compute statistics
		delete from c !! temporary view
		update t set id = 1 from c !! joins no other tables
		create table n as select null as x !! cast it
		create table boxes as select 1 as a, named_struct('x', 1, 'y', 2) as b
		alter table boxes replace columns (b struct<y: int, new: int, x: int>, a int comment 'last')
		select b.*, a from boxes => 2|<nil>|1|1
		create table m tblproperties (delta.columnMapping.mode = 'name') as select 1 as id
		replace table m as select * from m
		show tblproperties m => delta.enableChangeDataFeed|true
		select * from m, m version as of 0 as old => 1|1
		select * from table_changes('m', 1) !! removed column mapping`)
	args := map[string]any{"id": int64(7), "none": nil, "at": time.Date(2026, 3, 1, 23, 0, 0, 0, time.UTC)}
	if err := spark.RunWith(t.Context(), "insert into t values (:id div 2, :none, :at)",
		args, &result.Shape{}); err != nil {
		t.Error(err)
	}
	play(t, duck, `set spark.sql.sources.partitionOverwriteMode = dynamic; set spark.databricks.delta.commitInfo.userMetadata = second-try
		insert overwrite t (id, day) values (9, '2026-02-01')
		select id, day::string from t order by id => 1|2026-01-31 3|2026-03-01 9|2026-02-01
		select count(*) from text.´DIR/lake/t/_delta_log/*.json´ where value like '%"userMetadata":"second-try"%' => 1
		reset spark.sql.sources.partitionOverwriteMode; insert overwrite t (id) values (0)
		select id from t => 0`)
}

// A change in Spark's dialect opens only the files that its condition may match.
func TestSparkChangesSkipFiles(t *testing.T) {
	_, s := bothDialects(t)
	play(t, s, "create table t partitioned by (day) as select * from values (1, date '2000-01-01'), (50, date '2999-01-01') as v(id, day)")
	if err := os.RemoveAll(filepath.Join(s.lake.Root, "t", "day=2000-01-01")); err != nil {
		t.Fatal(err)
	}
	play(t, s, `update t set id = 51 where day > date_sub(current_date(), 7) => t is at version 1, 1 rows updated
		update t set id = 52 where day in ('2999-01-01', '2999-01-02')
		update t set id = 53 where id between 50L and 60L
		update t set id = 53 where day >= current_timestamp() - interval 1 day
		merge into t using (select 53L as id) s on t.id = s.id when matched then delete
		update t set id = 0 where id % 2 = 1 !! not found
		delete from t where day = '2000-01-01'`)
}

func TestRightsOfDeltaStatements(t *testing.T) {
	duck, _ := bothDialects(t)
	lake := duck.lake.Root
	landFiles(t, duck, "outside/a.csv", "1\n", "lake/open/in/a.csv", "2\n")
	play(t, duck, `create table closed.t tblproperties (delta.enableChangeDataFeed = true) as select 1 as id; create table open.t (id int)
		create function closed.one() return 1
		create function open.peek() return select max(id) from closed.t
		create function open.local_file() return select max(_c0) from csv.´DIR/outside´`)
	for allow, want := range map[string]string{lake: "--allow", filepath.Dir(lake): "1 <nil>"} {
		if got, err := once(t, Options{Lake: lake}, "select open.local_file()", allow); !strings.Contains(fmt.Sprint(got, " ", err), want) {
			t.Errorf("a stored function reads a local file: got %s, %v, want %s", got, err, want)
		}
	}
	ask(t, as(t, lake, "root"), "grant select on database closed to bob")
	for _, name := range []string{"duckdb", "spark"} {
		anna := as(t, lake, "anna")
		if _, err := anna.SetDialect(name); err != nil {
			t.Fatal(err)
		}
		play(t, anna, `select * from table_changes('closed.t', 0) !! anna
			select * from table_changes_by_path('DIR/lake/closed/t', 0) !! anna
			select * from parquet.´DIR/lake/open/../closed/t/*.parquet´ !! anna
			select closed.one() !! anna
			select open.peek() !! anna
			select open.local_file() !! outside
			describe detail closed.t !! anna
			describe function closed.one !! anna
			drop function closed.one !! anna
			create function closed.two() return 2 !! anna
			create table open.c clone closed.t !! anna
			create table closed.c clone open.t !! anna
			create table open.c clone open.t location 'DIR/outside' !! keeps to the lake
			convert to delta parquet.´DIR/outside´ !! outside
			reorg table closed.t apply (purge) !! anna
			copy into closed.t from 'DIR/lake/open/in' fileformat = csv !! anna
			copy into open.t from 'DIR/outside' fileformat = csv !! outside
			copy into open.t from 'DIR/lake/open/in' fileformat = csv
			select * from open.t => 2`)
	}
}

func TestLoadsKeepTheirValues(t *testing.T) {
	inEachDialect(t, func(t *testing.T, s *Session) {
		landFiles(t, s, "in/p=007/a.json", `{"o": {"z": 1, "a": "x"}, "d": 1.123456789012345678, "m": {"k": "v"}, "it's": "5"}`, "bad/a.json", `{"it's": 1.9}`, "c/a.csv", `"C:\tmp"`)
		play(t, s, `create table t (o string, d decimal(38,18), m map<string,string>, ´it's´ int, p string)
			copy into t from 'DIR/in' fileformat = json
			select o, cast(d as string), m['k'], ´it's´, p from t => {"z":1,"a":"x"}|1.123456789012345678|v|5|007
			select o.z, p from json.´DIR/in´ => 1|7
			copy into t from 'DIR/bad' fileformat = json !! 1.9
			select * from csv.´DIR/c´ => C:\tmp`)
	})
}

func TestSparkCornerCases(t *testing.T) {
	t.Parallel()
	play(t, begin(t, Options{Lake: t.TempDir(), Dialect: "spark", Params: map[string]string{"n": "2"}}), `create table t (o struct<lon: int, lat: int>)
		insert into t by name select named_struct('lat', 47, 'lon', 7) o !! in another order
		select count(*) from (select o.lon, count(*) from t group by rollup(o.lon)) => 0
		select a.b.c, count(*) from (select named_struct('b', named_struct('c', 7)) a) x group by x.a.b order by a.b.c => 7|1
		select * from range(5) limit :n => 0 1
		create table days (v int) partitioned by (d string)
		insert into days partition (d = 007) values (1)
		insert into days partition (d = '007') values (2)
		select d from days order by v => 7 007
		create table constants as select 1 a, array(1) b, struct(1 c) s
		insert into constants values (null, array(null), struct(null))
		select count(*) from (select window(timestamp(id), '2 seconds') from range(4) group by window) => 2
		set spark.weir.columnNames = spark
		select to_json(struct(*)) from (select count(*) from days) => {"count(1)":2}`)
}

func TestVersionAfterPath(t *testing.T) {
	t.Parallel()
	for _, dialect := range []string{"duckdb", "spark"} {
		lake := t.TempDir()
		paths := strings.NewReplacer("[", "delta.`"+lake+"/", "]", "`")
		play(t, begin(t, Options{Lake: lake, Dialect: dialect}), paths.Replace(`create table t as select 5 as n
			insert into t values (6)
			select n from [t@v0] => 5
			select count(*) from [t@v1] where n > 5 => 1
			select n from [t@v9] !! version
			select n from [t@19990101000000000] !! 1999
			delete from [t@v0] !! no table
			insert overwrite t select n + 2 from [t@v0] where n > 0
			select n from t => 7
			create table [t@v1] as select 8 as n
			select n from [t@v1] => 8`))
	}
}
