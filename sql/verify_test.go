package sql

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/matview"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A situation is a view as a job might have left it.
type situation struct {
	name      string
	script    string   // after the table t
	lines     []string // of t: its key, its number and the second of its time
	read      int      // how many of them; 0 for all
	watermark int64    // in seconds; 0 if the input has ended
	columns   string
	rows      []string // that the job has computed; faults are planted in the first
	wrong     string   // in place of the first
	allowed   string
}

const window = "CREATE MATERIALIZED VIEW v AS SELECT window_end, k, sum(n) AS n FROM TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '10' SECOND) GROUP BY window_start, window_end, k"

var situations = []situation{
	{name: "a part of the input", script: "CREATE MATERIALIZED VIEW v AS SELECT k, sum(n) AS n FROM t GROUP BY k", lines: []string{"a 1 1", "a 2 2", "b 4 3", "a 8 4"}, read: 3,
		columns: "k, n", rows: []string{"'a', 3", "'b', 4"}, wrong: "'a', 11"},
	{name: "bad records", script: "SET 'errors' = 'drop'; CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS c, sum(6 DIV n) AS n FROM t GROUP BY k",
		lines: []string{"a 2 1", `a "x" 2`, "a 0 3", "b 0 3", "c 6 4"}, columns: "k, c, n", rows: []string{"'a', 1, 3", "'c', 1, 1"}, wrong: "'a', 2, 3",
		allowed: "1 bad records in t; rows for which an expression fails"},
	{name: "open windows", script: window, lines: []string{"a 1 1", "b 2 9", "a 4 10", "a 8 19"}, watermark: 19,
		columns: "window_end, k, n", rows: []string{"to_timestamp(10), 'a', 1", "to_timestamp(10), 'b', 2"}, wrong: "to_timestamp(20), 'a', 12", allowed: "still open"},
	{name: "late rows", script: window, lines: []string{"a 1 1", "a 2 12", "a 4 2", "a 8 3"},
		columns: "window_end, k, n", rows: []string{"to_timestamp(10), 'a', 5", "to_timestamp(20), 'a', 2"}, wrong: "to_timestamp(10), 'a', 12", allowed: "2 rows that may have been late"},
	{name: "local days", script: "SET TIME ZONE 'Europe/Oslo';" + strings.Replace(window, "'10' SECOND", "'1' DAY", 1) +
		" HAVING min(ts) < TIMESTAMP '1970-01-01 00:30:00'", lines: []string{"a 1 1", "b 2 9"}, columns: "window_end, k, n",
		rows: []string{"to_timestamp(82800), 'a', 1", "to_timestamp(82800), 'b', 2"}, wrong: "to_timestamp(86400), 'a', 1"},
	{name: "rounding", script: "CREATE MATERIALIZED VIEW v AS SELECT k, sum(n / 10) AS n FROM t GROUP BY k", lines: []string{"a 1 1", "a 2 2", "b 1 1", "b 2 1", "b -3 1"},
		columns: "k, n", rows: []string{"'a', 3e-1", "'b', 0e0"}, wrong: "'a', 3.00001e-1", allowed: "rounding"},
	{name: "ties", script: "CREATE MATERIALIZED VIEW v AS SELECT k, n, r FROM (SELECT *, row_number() OVER (ORDER BY n DESC) AS r FROM t) WHERE r <= 3",
		lines: []string{"a 9 1", "b 5 1", "c 5 1", "d 5 1", "e 5 1", "f 1 1"}, columns: "k, n, r", rows: []string{"'e', 5, 2", "'b', 5, 3", "'a', 9, 1"}, wrong: "'f', 5, 2", allowed: "ties"},
	{name: "ties of a limit", script: "CREATE MATERIALIZED VIEW v AS SELECT k FROM t ORDER BY n LIMIT 2",
		lines: []string{"a 1 1", "b 2 1", "c 2 1", "d 2 1", "e 3 1"}, columns: "k", rows: []string{"'c'", "'a'"}, wrong: "'e'", allowed: "ties"},
	{name: "a dimension", script: `CREATE STREAMING TABLE v (CONSTRAINT small EXPECT (n < 9) ON VIOLATION DROP ROW);
			AUTO CDC INTO v FROM STREAM t KEYS (k) APPLY AS DELETE WHEN n = 0 SEQUENCE BY second(ts) COLUMNS k, n
			STORED AS SCD TYPE 2`,
		lines: []string{"a 0 7", "a 1 1", "a 9 2", "a 2 4"}, columns: "k, n, __START_AT, __END_AT",
		rows: []string{"'a', 1, 1, 4", "'a', 2, 4, 7"}, wrong: "'a', 1, 1, 2"},
	{name: "rows that wait", script: `CREATE MATERIALIZED VIEW v AS SELECT k FROM t WHERE n = 0 AND NOT EXISTS
			(SELECT 1 FROM t p WHERE p.n = 1 AND p.k = t.k AND p.ts BETWEEN t.ts AND t.ts + INTERVAL '10' SECOND)`,
		lines: []string{"a 0 1", "b 0 2", "b 1 3", "c 0 25", "d 0 30"}, watermark: 30, columns: "k", rows: []string{"'a'"}, wrong: "'b'", allowed: "wait for the watermark"},
}

// commit makes a version of the view v.
func (o *world) commit(s *Session, definition, rows string, appendOnly bool, watermark int64, inputs ...view.Input) {
	o.t.Helper()
	info := view.Info{Owner: "job", Definition: definition, AppendOnly: appendOnly}
	o.commitView(s, "v", info.Properties(), rows, view.Progress{Watermark: &watermark}, inputs...)
}

// commitView makes a view whose version 1 has a record.
func (o *world) commitView(
	s *Session, name string, properties map[string]string, rows string, progress view.Progress, inputs ...view.Input,
) {
	o.t.Helper()
	ctx, store := o.t.Context(), deltalake.NewFolderStore(filepath.Join(s.lake.Root, name))
	o.must(os.RemoveAll(store.Root()))
	r, err := s.db.Spool(ctx, duck.Query{Text: rows})
	o.must(err)
	properties["delta.feature.domainMetadata"] = "supported"
	table, err := deltalake.CreateFrom(ctx, store, deltalake.CreateOptions{Schema: r.Schema, Properties: properties,
		Table: matview.TableOptions}, r.All, deltalake.WriteOptions{})
	o.must(err)
	record := view.Record{Format: view.Format, Version: 1, Build: "build", Progress: progress,
		Inputs: json.RawMessage(sqltext.JSON(inputs))}
	_, err = table.Commit(ctx, deltalake.Commit{Domains: []deltalake.DomainMetadata{{Domain: view.Domain,
		Configuration: sqltext.JSON(record)}}})
	o.must(err)
	clear(s.lake.Tables)
}

func position(table string, splits ...string) view.Input {
	in := view.Input{Name: table}
	for pair := range slices.Chunk(splits, 2) {
		in.Splits = append(in.Splits, view.Split{Name: pair[0], Position: json.RawMessage(pair[1])})
	}
	return in
}

func (o *world) verify(s *Session, want Verdict, says string) {
	o.t.Helper()
	r := &record{}
	v, err := s.Verify(o.t.Context(), "v", -1, r)
	if text := v.Reason + strings.Join(v.Allowed, "; ") + strings.Join(r.lines, "\n"); err != nil || v.Verdict != want || !strings.Contains(text, says) {
		o.t.Errorf("got %s: %s (%v), want %s: %s", v.Verdict, text, err, want, says)
	}
}

func (o *world) check(s *Session, tt situation, rows []string, want Verdict, says string) {
	o.t.Helper()
	var lines []string
	for _, line := range tt.lines {
		f := strings.Fields(line)
		lines = append(lines, fmt.Sprintf(`{"k": %q, "n": %s, "ts": "1970-01-01 00:00:%02s"}`, f[0], f[1], f[2]))
	}
	path, read, watermark := o.file("t.json", lines...), len(lines), int64(math.MaxInt64)
	if tt.read > 0 {
		read = tt.read
	}
	if tt.watermark > 0 {
		watermark = tt.watermark * 1e6
	}
	values := fmt.Sprintf("FROM (VALUES (%s)) v(%s) OFFSET 1", strings.Join(append([]string{tt.wrong}, rows...), "), ("), tt.columns)
	table := "CREATE TABLE t (k STRING, n INT, ts TIMESTAMP_LTZ, WATERMARK FOR ts AS ts) WITH ('connector' = 'files', 'path' = '" + path + "');"
	o.commit(s, "SET 'sql.dialect' = 'spark';"+table+tt.script, values, tt.watermark > 0, watermark, position("t", path, fmt.Sprintf(`{"next": 1, "line": %d}`, read+1)))
	o.verify(s, want, says)
}

func TestVerifyAllowsForWhatAJobMayDo(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	for i := range testenv.Seeds(len(situations)) {
		tt := situations[i]
		t.Run(tt.name, func(t *testing.T) {
			o := &world{t: t, dir: o.dir}
			o.check(s, tt, tt.rows, Equal, tt.allowed)
			o.check(s, tt, append([]string{tt.wrong}, tt.rows[1:]...), Different, "unexpected|1")
			o.check(s, tt, tt.rows[1:], Different, "missing|1")
			o.check(s, tt, append(tt.rows[:1:1], tt.rows...), Different, "unexpected|1")
		})
	}
}

func TestVerifySaysWhyItCannot(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	for script, why := range map[string]string{
		"CREATE MATERIALIZED VIEW v AS SELECT uuid() AS k FROM t":                                                                     "uuid() is not deterministic",
		"CREATE MATERIALIZED VIEW v AS SELECT first(k) AS k FROM t GROUP BY n":                                                        "first is not deterministic",
		"SET 'table.exec.state.ttl' = '1 h'; CREATE MATERIALIZED VIEW v AS SELECT DISTINCT k FROM t":                                  "time to live",
		"CREATE MATERIALIZED VIEW v SCHEDULE EVERY 1 HOUR AS SELECT k FROM t":                                                         "refreshed in full",
		"CREATE MATERIALIZED VIEW v AS SELECT max(k) AS k FROM (SELECT k FROM t ORDER BY n LIMIT 1)":                                  "does not tell apart",
		"CREATE MATERIALIZED VIEW v AS SELECT k FROM t MATCH_RECOGNIZE (ORDER BY ts MEASURES a.k AS k PATTERN (a) DEFINE a AS n > 0)": "MATCH_RECOGNIZE",
	} {
		o.check(s, situation{script: script, lines: []string{"a 1 1", "b 1 1"}, columns: "k", wrong: "''"}, []string{"'x'"}, Unverifiable, why)
		v, err := s.Verify(t.Context(), "v", -1, &record{})
		if rowsDiffer := why == "does not tell apart"; err != nil || v.Unsupported == rowsDiffer {
			t.Errorf("%s: Unsupported is %t (%v)", why, v.Unsupported, err)
		}
	}
}

func TestVerifyReadsUpToThePositions(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s, client := begin(t, o.options()), o.client()
	o.produce(client, 0, `a={"n": 1}`, `b={"n": 2}`, `a={"n": 4}`, "b", `a={"n": 8}`)
	o.produce(client, 1, `c={"n": 16}`)
	ask(t, s, "CREATE TABLE names AS FROM (VALUES ('a', 'Ann'), ('b', 'Bob'), ('c', 'Cy')) v(k, name); UPDATE names SET name = 'Al' WHERE k = 'a'; DELETE FROM names")
	const definition = `CREATE TABLE u (k STRING, n INT, PRIMARY KEY (k) NOT ENFORCED) WITH ('connector' = 'upsert-kafka', 'topic' = 'events', 'key.format' = 'raw', 'value.fields-include' = 'EXCEPT_KEY');
		CREATE MATERIALIZED VIEW named (name, n, CONSTRAINT small EXPECT (n < 10) ON VIOLATION DROP ROW) AS SELECT name, n FROM u JOIN names USING (k);
		CREATE MATERIALIZED VIEW v AS SELECT * FROM named`
	for _, tt := range []struct {
		offset, version int
		want            Verdict
		says            string
	}{{4, 2, Equal, ""}, {3, 2, Different, "missing|1|Bob|2"}, {4, 1, Different, "missing|1|Ann|4"}, {9, 2, Unverifiable, "events/0 now ends at 5"}, {4, 9, Unverifiable, "names"}} {
		o.commit(s, definition, "SELECT 'Al' AS name, 4 AS n", false, 0,
			position("u", "events/0", fmt.Sprintf(`{"next": %d}`, tt.offset), "events/1", `{"next": 1}`), position("names", "log", fmt.Sprintf(`{"version": %d}`, tt.version)))
		o.verify(s, tt.want, tt.says)
	}
}

func TestVerifyAfterAnInputGainsColumns(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	ask(t, s, `CREATE TABLE a AS SELECT 1 AS k, 2 AS n; CREATE TABLE b AS SELECT 1 AS k;
		ALTER TABLE a ADD COLUMN x INT; ALTER TABLE a ADD COLUMN y INT; ALTER TABLE b ADD COLUMN n INT`)
	for _, query := range []string{"SELECT * FROM a", "SELECT k, n FROM a JOIN b USING (k)"} {
		for rows, want := range map[string]Verdict{"SELECT 1 AS k, 2 AS n": Equal, "SELECT 1 AS k, 3 AS n": Different} {
			o.commit(s, "CREATE MATERIALIZED VIEW v AS "+query, rows, false, 0,
				position("a", "log", `{"version": 3}`), position("b", "log", `{"version": 1}`))
			o.verify(s, want, "")
		}
	}
}
