package sql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A bucket is a folder that passes for an object store, and counts the bytes that it sends of data files.
type bucket struct {
	deltalake.Store
	sent atomic.Int64
	down atomic.Bool
}

var errBucketDown = errors.New("the bucket is down")

func (b *bucket) GetRange(ctx context.Context, path string, off, n int64) ([]byte, error) {
	if strings.HasPrefix(path, "_delta_log") {
		return b.Store.GetRange(ctx, path, off, n)
	}
	if b.down.Load() {
		return nil, errBucketDown
	}
	b.sent.Add(n)
	return b.Store.GetRange(ctx, path, off, n)
}

// inBucket makes a session read one of its tables through a bucket.
func inBucket(t *testing.T, s *Session, name string) *bucket {
	at := filepath.Join(s.lake.Root, name)
	b := &bucket{Store: deltalake.NewFolderStore(at)}
	table, err := deltalake.Open(t.Context(), b, deltalake.TableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	s.lake.Tables[catalog.Canonical(at)] = table
	return b
}

func answers(t *testing.T, s *Session, query string, want ...string) {
	t.Helper()
	if got := ask(t, s, query); !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", query, got, want)
	}
}

func TestOnlyNeededBytesAreFetched(t *testing.T) {
	t.Parallel()
	cache, err := NewCache(t.TempDir(), 256<<10)
	if err != nil {
		t.Fatal(err)
	}
	defer cache.Close()
	o := Options{Lake: t.TempDir(), Cache: cache}
	first, second := begin(t, o), begin(t, o)
	ask(t, first, "CREATE TABLE t PARTITIONED BY (p) AS SELECT i % 7 AS a, md5(i::text) AS wide, i % 5 AS b, i % 2 AS p FROM range(70000) r(i)")
	needed, _ := strconv.ParseInt(ask(t, first, fmt.Sprintf(`SELECT (SELECT sum(total_compressed_size) FROM parquet_metadata(%s) WHERE path_in_schema <> 'wide')
		+ (SELECT sum(footer_size + 8) FROM parquet_file_metadata(%[1]s))`, sqltext.Literal(o.Lake+"/t/*/*.parquet")))[0], 10, 64)
	for i, s := range []*Session{first, second} {
		b := inBucket(t, s, "t")
		answers(t, s, "SELECT sum(a), sum(b) FROM t", "210000|140000")
		if got, want := b.sent.Load(), []int64{needed, 0}[i]; got != want {
			t.Errorf("session %d fetched %d bytes, want %d", i, got, want)
		}
	}
	first = begin(t, o)
	b := inBucket(t, first, "t")
	b.down.Store(true)
	const larger = "SELECT count(DISTINCT wide) FROM t" // than the cache
	if err := first.Run(t.Context(), larger, &record{}); !errors.Is(err, errBucketDown) {
		t.Errorf("a failed fetch gave %v", err)
	}
	b.down.Store(false)
	answers(t, first, larger, "70000")
}

func TestColumnMappingAppliesWhileScanning(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"name", "id"} {
		s := begin(t, Options{Lake: t.TempDir()})
		ask(t, s, `CREATE TABLE t PARTITIONED BY (p) TBLPROPERTIES ('delta.columnMapping.mode' = '`+mode+`', 'delta.enableDeletionVectors' = 'true') AS
			SELECT i, 'old' AS gone, if(i = 1, NULL, {'x': i, 'y': 0, 'l': [{'z': i}, NULL]}) AS s, map {'k': {'v': i}} AS m, i // 2 AS p FROM range(4) r(i);
			DELETE FROM t WHERE i = 3; ALTER TABLE t DROP COLUMNS (gone, s.y); ALTER TABLE t ADD COLUMN gone string; ALTER TABLE t ADD COLUMN s.y int;
			ALTER TABLE t RENAME COLUMN s.x TO w; ALTER TABLE t RENAME COLUMN p TO q`)
		for range 2 {
			answers(t, s, "SELECT i, gone, s::text, m::text, q FROM t ORDER BY i",
				"0|<nil>|{'w': 0, 'l': [{'z': 0}, NULL], 'y': NULL}|{k={'v': 0}}|0",
				"1|<nil>|<nil>|{k={'v': 1}}|0",
				"2|<nil>|{'w': 2, 'l': [{'z': 2}, NULL], 'y': NULL}|{k={'v': 2}}|1")
			inBucket(t, s, "t")
		}
		if exports, _ := filepath.Glob(filepath.Join(s.db.Temp, "*.parquet")); len(exports) > 0 {
			t.Errorf("a table mapped by %s was exported", mode)
		}
	}
}

func TestPartitionValuesSurviveTheirPaths(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: filepath.Join(t.TempDir(), "i=7")})
	for n, values := range []string{`'NULL', 'a/b=c%41', '*', 'ü [x]\', '__HIVE', NULL`, `'\x00\x5C'::blob`, `1.50::decimal(5,2), -3`,
		`TIMESTAMPTZ '2026-01-31 12:00:00.5Z'`, `TIMESTAMP '2026-01-31 12:00:00'`, `DATE '0001-01-01'`, `true, NULL`, `1e-30::double, 'inf'`} {
		rows, name := "(SELECT 1 AS i, unnest(["+values+"]) AS p)", fmt.Sprint("t", n)
		ask(t, s, "SET TimeZone = 'Asia/Tokyo'; CREATE TABLE "+name+" PARTITIONED BY (p) AS FROM "+rows)
		for _, read := range []string{name, "(SELECT count(*), p FROM " + name + " GROUP BY p)"} {
			if n := differing(t, s, read, rows); n != "0" {
				t.Errorf("%s of %s: %s rows differ", read, values, n)
			}
		}
	}
}

func TestDeletedRowsCauseNoError(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, `CREATE TABLE t TBLPROPERTIES ('delta.enableDeletionVectors' = 'true') AS SELECT if(i = 5, 'bad', i::text) AS n FROM range(1000) r(i);
		DELETE FROM t WHERE n = 'bad'`)
	answers(t, s, "SELECT sum(n::int) FROM t WHERE n::int < 7", "16")
}

func TestCountsComeFromTheLog(t *testing.T) {
	t.Parallel()
	o := Options{Lake: t.TempDir()}
	s := begin(t, o)
	ask(t, s, `CREATE TABLE d.t PARTITIONED BY (p) TBLPROPERTIES ('delta.enableDeletionVectors' = 'true') AS SELECT i, nullif(i % 3, 2) AS p FROM range(300) r(i);
		DELETE FROM d.t WHERE i IN (0, 3); USE d; CREATE TEMP VIEW counted AS SELECT count(*) FROM t; INSERT INTO t VALUES (NULL, 1)`)
	for query, want := range map[string]string{
		"FROM counted": "299", "FROM t SELECT count(*)": "299", "SELECT (count(*)) FROM t": "299", "SELECT count(i) FROM t": "298",
		"SELECT count(*) FROM t WHERE i < 5": "3", "SELECT count(*), sum(p) FROM t": "299|101", "SELECT count(*) FILTER (p = 0) FROM t": "98",
		"SELECT count(*) FROM t GROUP BY p HAVING count(*) > 100": "101", "SELECT count(DISTINCT 1) FROM t": "1", "SELECT count(*) FROM t USING SAMPLE 5": "5",
	} {
		answers(t, s, query, want)
	}
	files, _ := filepath.Glob(o.Lake + "/d/t/*/*.parquet")
	for _, name := range files {
		os.Remove(name)
	}
	r := &record{}
	if err := s.Run(t.Context(), "SELECT /* ü */ COUNT( * ), count(1), count(*) n FROM t", r); err != nil || fmt.Sprint(r.cols, r.lines) != "[{count_star() BIGINT} {count(1) BIGINT} {n BIGINT}] [299|299|299]" {
		t.Errorf("got %v, %v", r, err)
	}
	answers(t, s, "SELECT count(*) FROM d.t x WHERE x.p = 9", "0")
	answers(t, s, "SELECT p, count(*) AS n FROM t WHERE p <> 1 OR p IS NULL GROUP BY ALL ORDER BY n", "0|98", "<nil>|100")
	o.Dialect = "spark"
	answers(t, begin(t, o), "SELECT count(*) FROM d.t WHERE p = 1", "101")
	if err := s.Run(t.Context(), "SELECT sum(i) FROM t", r); err == nil || !strings.Contains(err.Error(), ".parquet") {
		t.Errorf("a query that needs the files gave %v", err)
	}
}

// If one of DuckDB's readers does not see lazy files, a scan downloads each file once, and warns once.
func TestWholeFilesAreDownloadedWithoutLazyFiles(t *testing.T) {
	t.Parallel()
	ctx, dir, w := t.Context(), t.TempDir(), &world{t: t}
	ask(t, begin(t, Options{Lake: t.TempDir()}), "COPY (FROM range(1000) r(n)) TO '"+dir+"/a.parquet'")
	b := &bucket{Store: deltalake.NewFolderStore(dir)}
	info, err := b.Stat(ctx, "a.parquet")
	w.must(err)
	table := &duckscan.Table{
		Fields: []deltalake.Field{deltalake.Col("n", deltalake.Of(deltalake.KindLong))},
		Files:  []duckscan.File{duckscan.ListedFile(b, info, nil)},
	}
	db, err := sql.Open("duckdb", "")
	w.must(err)
	conn, err := db.Conn(ctx)
	w.must(err)
	// During the check, a macro that reads nothing hides the reader.
	_, err = conn.ExecContext(ctx, "CREATE MACRO read_parquet(path) AS TABLE SELECT 0")
	w.must(err)
	var warnings []string
	scanner, err := duckscan.New(ctx, conn, duckscan.Options{
		Dir: t.TempDir(), Warn: func(text string) { warnings = append(warnings, text) },
	})
	w.must(err)
	_, err = conn.ExecContext(ctx, "DROP MACRO TABLE read_parquet")
	w.must(err)

	b.down.Store(true)
	if _, err := scanner.Query(ctx, table); !errors.Is(err, errBucketDown) {
		t.Errorf("a failed download gave %v", err)
	}
	b.down.Store(false)
	b.sent.Store(0)
	for range 2 {
		text, err := scanner.Query(ctx, table)
		w.must(err)
		var sum int64
		w.must(conn.QueryRowContext(ctx, "SELECT sum(n)::BIGINT FROM ("+text+")").Scan(&sum))
		if sum != 499500 || b.sent.Load() != info.Size {
			t.Errorf("got %d from %d bytes, want 499500 from %d", sum, b.sent.Load(), info.Size)
		}
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], "downloaded whole") {
		t.Errorf("got the warnings %q", warnings)
	}
	w.must(errors.Join(conn.Close(), db.Close(), scanner.Close()))
}
