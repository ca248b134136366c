package sql

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/internal/localpath"
)

func TestFileTablePartitions(t *testing.T) {
	duck, spark := bothDialects(t)
	play(t, spark, `
		create table raw.t (a int, n int not null, b string, note string default 'none') using parquet partitioned by (a, b)
		insert into raw.t values (1, 'x', 1, 'p'), (2, 'x', 2, 'p'), (3, 'x', 1, 'q'), (4, 'x', 1, 'p')
		insert into raw.t partition (a = '02', b) (b, n) values ('q', 5)
		select * from raw.t where n = 5 => 5|none|2|q
		insert overwrite raw.t values (6, 'x', 1, 'p'), (null, 'x', 9, 'z') !! null
		insert overwrite raw.t select 1 div (n - 5), note, a, b from raw.t !! zero
		select sum(n) from parquet.´DIR/lake/raw/t´ => 15
		insert overwrite raw.t partition (a = 1, b) select n * 10, note, 'r' from raw.t where a = 1
		show partitions raw.t => a=1/b=r a=2/b=p a=2/b=q
		set spark.sql.sources.partitionOverwriteMode = dynamic
		insert overwrite raw.t values (7, 'x', 2, 'p')
		select n from raw.t order by n => 5 7 10 30 40
		insert overwrite raw.t partition (a = 2, b = 'q') select 1, 'x' where false
		alter table raw.t rename to raw.u
		truncate table raw.u partition (a = 1)
		truncate table raw.u partition (a = 3) !! no such partition
		select n from raw.u => 7
		reset
		create table h stored as parquet partitioned by (p) as select 1 as p, 1 as n
		insert overwrite h values (2, 2)
		select * from h order by n => 1|1 2|2
		show databases => default raw`)
	play(t, duck, `
		insert into raw.u by name select 3 as a, 8 as n
		insert overwrite raw.u partition (a, b) values (9, 'x', 2, 'p'), (10, 'y', 2, 'p')
		from raw.u order by n => 8|none|3|<nil> 9|x|2|p 10|y|2|p
		insert overwrite raw.u select i, 'x', i % 2, 'p' from range(20000) r(i)
		select count(*), count(distinct filename) from read_parquet('DIR/lake/raw/u/*/*/*') => 20000|2
		show partitions raw.u => a=0/b=p a=1/b=p
		truncate table raw.u
		select count(*) from raw.u => 0
		drop table raw.u => raw.u is dropped; its files are in the folder _trash of the lake
		convert to delta h
		select sum(n) from h => 3`)
}

func TestFileTablesKeepValues(t *testing.T) {
	_, s := bothDialects(t)
	play(t, s, `set time zone 'Europe/Berlin'`)
	ask(t, s, `create table source as select * from values
		(1, 'a,"b"\\\nc', 0.00000001, double('NaN'), timestamp'2026-07-01 12:00:00.123', date'2026-01-31', 1Y,
			timestamp_ntz'2026-01-01 01:02:03', array(named_struct('x', 1), null), map(1, 'v'), x'00ff'),
		(2, 'a/b=c: 100%é', -1.5, 1e20, timestamp'2026-01-01 00:00:00', null, 2Y, null, array(null), map(2, null), x'41'),
		(3, null, null, null, null, null, null, null, null, null, null) v(n, s, m, f, at, d, y, ntz, l, kv, bin)`)
	const flat, nested = "n, s, m, f, at, d, y, ntz", ", l, kv, bin"
	for i, c := range []struct{ clauses, columns string }{
		{"parquet options (compression 'zstd') partitioned by (s, m, at, d)", flat + nested},
		{"json options (compression 'gzip') partitioned by (n)", flat + nested},
		{"csv options (header true, sep ';', nullValue 'NA')", flat},
		{"csv partitioned by (s, at)", flat},
		{"csv", "s"},
	} {
		ask(t, s, fmt.Sprintf("create table t%d using %s as select %s from source", i, c.clauses, c.columns))
		query := "select to_json(struct(" + c.columns + ")) from %s order by 1"
		answers(t, s, fmt.Sprintf(query, fmt.Sprint("t", i)), ask(t, s, fmt.Sprintf(query, "source"))...)
	}
	if name := "/t3/s=a%2Fb%3Dc%3A 100%25é/at=2026-01-01 00%3A00%3A00"; !localpath.IsFolder(s.lake.Root + name) {
		t.Errorf("there is no folder %s", name)
	}
}

func TestInsertOverwriteDirectory(t *testing.T) {
	duck, s := bothDialects(t)
	landFiles(t, s, "out/p=1/old.csv", "1\n", "out/.keep", "x")
	play(t, s, `set time zone 'Asia/Tokyo'`)
	const rows = ` select string(null) a, '' b, 'x"y' c, 1.50 d, timestamp'2026-01-31 09:00:00' e`
	for _, c := range [][2]string{
		{"csv options (header true)", "a,b,c,d,e\n" + `,"","x\"y",1.50,2026-01-31T09:00:00.000+09:00`},
		{`csv options (sep '|', escape '"', timestampFormat 'HH')`, `|""|"x""y"|1.50|09`},
		{"json", `{"b":"","c":"x\"y","d":1.50,"e":"2026-01-31T09:00:00.000+09:00"}`},
	} {
		play(t, s, "insert overwrite local directory 'DIR/out' using "+c[0]+rows)
		answers(t, duck, "select content from read_text('"+filepath.Dir(s.lake.Root)+"/out/**/*.[cj]s*')", c[1]+"\n")
	}
	play(t, duck, `
		with o as (from json.´DIR/out´) insert overwrite directory using parquet options (path 'DIR/out') select c from o
		from 'DIR/out/*.parquet' => x"y
		insert overwrite directory 'DIR/out' using parquet select 1 as n where false
		select count(n) from parquet.´DIR/out´ => 0
		select content from read_text('DIR/out/.keep') => x`)
}

// No statement has opened the catalog before.
func TestFirstStatementWritesFilesIntoTheLake(t *testing.T) {
	lake := t.TempDir()
	ask(t, begin(t, Options{Lake: lake}), "insert overwrite directory '"+lake+"/exports/x' using csv select 1 as a")
	if files, _ := filepath.Glob(lake + "/exports/x/*.csv"); len(files) != 1 {
		t.Errorf("it wrote %v", files)
	}
}

func TestFileWritesThatAreRefused(t *testing.T) {
	s, _ := bothDialects(t)
	landFiles(t, s, "notes/a.csv", "1\n", "notes/plan.txt", "2\n", "full/a.csv", "1\n")
	play(t, s, `
		create table db.d partitioned by (p) as select 1 as n, 1 as p
		insert overwrite directory 'DIR' using csv select 1 !! holds the lake
		insert overwrite directory 'DIR/lake' using csv select 1 !! own files
		insert overwrite directory 'DIR/lake/_catalog' using json select 1 !! own files
		insert overwrite directory 'DIR/lake/db' using parquet select 1 !! the log of a table
		insert overwrite directory 'DIR/lake/db/d' using parquet select 1 !! is a Delta table
		insert overwrite directory 'DIR/lake/db/d/p=1' using parquet select 1 !! is a Delta table
		insert overwrite directory 'DIR/notes' using csv select 1 !! plan.txt
		insert overwrite directory '' using csv select 1 !! name a folder
		insert overwrite directory 'DIR/full' using orc select 1 !! use PARQUET
		insert overwrite directory 'DIR/full' using csv options (heder true) select 1 !! header
		insert overwrite directory 'DIR/full' using csv options (header 'yes') select 1 !! true or false
		insert overwrite directory 'DIR/full' using csv options (compression 'lz4') select 1 !! gzip
		insert overwrite directory 'DIR/full' using csv select [1] as l !! CSV cannot hold
		create table t using csv location 'DIR/full' as select 1 as n !! has data files
		create table t (n int) using parquet options (color 'red') !! color
		create table t using csv partitioned by (p) as select 1 as n, repeat('x', 300) as p !! too long
		create table db (n int) using csv !! is a database
		create table t (n int) using csv location 'DIR/notes'
		insert overwrite t values (1) !! plan.txt
		truncate table t !! external
		truncate table db.d partition (p = 2) !! use DELETE
		update t set n = 1 !! not a Delta table
		merge into t using db.d on true when matched then delete !! not a Delta table
		insert into t replace where n = 1 values (1) !! not a Delta table
		begin; insert into t values (1) !! after COMMIT
		rollback; begin; insert overwrite directory 'DIR/full' using csv select 2 !! after COMMIT
		rollback; begin; drop table t !! after COMMIT
		rollback
		select sum(n) from t; select n from db.d; from csv.´DIR/full´ => 3 1 1`)
}

func TestFileWritesOnAServer(t *testing.T) {
	owner, _ := bothDialects(t)
	play(t, owner, "create table open.outside (n int) using parquet location 'DIR/outside'")
	play(t, as(t, owner.lake.Root, "root"), `
		create table closed.t using json as select 1 as n
		create table top using csv as select 1 as n
		grant select on database closed to anna
		grant select on database default to bob`)
	play(t, as(t, owner.lake.Root, "anna"), `
		insert into closed.t values (2) !! closed
		truncate table closed.t !! closed
		insert overwrite directory 'DIR/lake/closed/t' using json select 2 as n !! closed
		create table open.alias (n int) using json location 'DIR/lake/closed/t'
		insert overwrite open.alias values (2) !! closed
		from csv.´DIR/lake/top´ !! default
		insert overwrite directory 'DIR/lake/top' using csv select 2 !! default
		insert into open.outside values (2) !! outside the lake
		insert overwrite directory 'DIR/outside' using csv select 2 !! outside the lake
		insert overwrite local directory 'DIR/lake/open/out' using csv select 2 !! LOCAL
		insert overwrite directory 'DIR/lake/open/out' using csv select n from closed.t
		from csv.´DIR/lake/open/out´ => 1`)
}

func TestFileWritesRunOnce(t *testing.T) {
	t.Parallel()
	o := Options{Lake: t.TempDir(), Once: "run"}
	const script = "create table t using csv as select 1 as n; insert into t values (2)\nfrom t order by n => 1 2"
	for range 2 {
		play(t, begin(t, o), script)
	}
	store := deltalake.NewFolderStore(o.Lake)
	for marker := range store.List(t.Context(), "t/_weir_once/", "") { // as after a crash just before the end
		if err := store.Delete(t.Context(), marker.Path); err != nil {
			t.Fatal(err)
		}
	}
	play(t, begin(t, o), script)
}

// fakeBucket serves the S3 bucket b, and returns the options of its URLs.
func fakeBucket(t *testing.T, denies func(*http.Request) bool) string {
	store := deltalake.NewFolderStore(t.TempDir())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, key, q := r.Context(), strings.TrimPrefix(r.URL.Path, "/b/"), r.URL.Query()
		info, missing := store.Stat(ctx, key)
		data, err := io.ReadAll(r.Body)
		switch {
		case denies(r):
			w.WriteHeader(http.StatusForbidden)
		case q.Has("list-type"):
			fmt.Fprint(w, "<ListBucketResult><EncodingType>url</EncodingType>")
			for file := range store.List(ctx, q.Get("prefix"), q.Get("start-after")) {
				fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", url.QueryEscape(file.Path), file.Size)
			}
			fmt.Fprint(w, "</ListBucketResult>")
		case r.Method == http.MethodPut && missing == nil && r.Header.Get("If-None-Match") != "":
			w.WriteHeader(http.StatusPreconditionFailed)
		case r.Method == http.MethodPut:
			err = store.Put(ctx, key, data)
		case r.Method == http.MethodDelete:
			err = store.Delete(ctx, key)
		case missing != nil:
			http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
		default:
			data, err = store.Get(ctx, key)
			http.ServeContent(w, r, key, info.Modified, bytes.NewReader(data))
		}
		if err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return "?access_key=a&secret_key=b&region=test&endpoint=" + server.URL
}

func TestFileWritesToABucket(t *testing.T) {
	t.Parallel()
	var locked atomic.Bool
	options := fakeBucket(t, func(r *http.Request) bool {
		return r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/p=z/") ||
			r.Method == http.MethodDelete && strings.Contains(r.URL.Path, "/p=b/") && locked.Load()
	})
	s := begin(t, Options{Lake: "s3://b/lake" + options})
	play(t, s, `
		create table raw.t using parquet partitioned by (p) as select 1 as n, 'a:1' as p
		insert overwrite raw.t values (2, 'a:1'), (3, 'z') !! 403
		from raw.t => 1|a:1
		insert overwrite raw.t select n + 1, 'b' from raw.t`)
	locked.Store(true)
	play(t, s, "insert overwrite raw.t values (9, 'c') !! its rows stay")
	locked.Store(false)
	play(t, s, `
		insert overwrite directory 's3://b/out`+options+`' using json select * from raw.t
		from json.´s3://b/out´ => 2|b
		insert overwrite directory 's3://b' using json select 1 !! holds the lake
		create table d as select 1 as n
		insert overwrite directory 's3://b/lake/d/x' using json select 1 !! is a Delta table
		drop table raw.t
		create table raw.t (n int) using json
		select count(*) from raw.t => 0`)
}

// What weir sql writes as CSV, each of its readers gets back.
func TestOwnCSVReadsBack(t *testing.T) {
	_, s := bothDialects(t)
	play(t, s, `insert overwrite directory 'DIR/out' using csv options (header 'true') select 'C:\\a,b' as path
		select length(path) from read_files('DIR/out') => 6
		select length(_c0) from csv.´DIR/out´ where _c0 <> 'path' => 6`)
}
