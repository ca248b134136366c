package sql

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/matview"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/plan"
)

// advance gives the view v a version with a record, after one with other rows unless those are "".
func (o *world) advance(s *Session, rows, build string, epoch uint64, inputs ...view.Input) {
	o.t.Helper()
	ctx := o.t.Context()
	table, err := deltalake.Open(ctx, deltalake.NewFolderStore(filepath.Join(s.lake.Root, "v")), matview.TableOptions)
	o.must(err)
	if rows != "" {
		r, err := s.db.Spool(ctx, duck.Query{Text: rows})
		o.must(err)
		_, err = table.Overwrite(ctx, r.All, deltalake.OverwriteOptions{})
		o.must(err)
	}
	record := view.Record{Format: view.Format, Version: table.Latest().Version() + 1, Build: build,
		Progress: view.Progress{Epoch: epoch}, Inputs: json.RawMessage(sqltext.JSON(inputs))}
	_, err = table.Commit(ctx, deltalake.Commit{Domains: []deltalake.DomainMetadata{{Domain: view.Domain,
		Configuration: sqltext.JSON(record)}}})
	o.must(err)
	clear(s.lake.Tables)
}

func TestVerifyChecksAContinuedViewFromItsChange(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	o := newWorld(t)
	s, client := begin(t, o.options()), o.client()
	o.produce(client, 0, `={"k": "old", "n": 64}`, `={"k": "old", "n": 32}`,
		`={"k": "a", "n": 1}`, `={"k": "a", "n": 2}`, `={"k": "b", "n": 4}`, `={"k": "b", "n": 8}`)
	expire := func(offset int64) {
		var first kadm.Offsets
		first.AddOffset("events", 0, offset, -1)
		_, err := kadm.NewClient(client).DeleteRecords(t.Context(), first)
		o.must(err)
	}
	expire(2)
	at := func(offset int) view.Input {
		return position("t", "events/0", fmt.Sprintf(`{"next": %d}`, offset), "events/1", `{"next": 0}`)
	}
	const (
		totals = "SELECT k, count(*) AS c, sum(n) AS n, max(n) AS m, count(DISTINCT n) AS d FROM t GROUP BY k"
		before = "('a', NULL, 100, 50, 7), ('z', NULL, 9, 9, 1)"
	)
	type history struct {
		query, before, after string
		exception            []string // its columns
		want                 Verdict
		says                 string
	}
	check := func(h history) {
		t.Helper()
		columns := map[bool]string{true: "k, c, n, m, d", false: "k, n"}[h.query == totals]
		rows := func(values string) string {
			return strings.ReplaceAll("FROM (VALUES "+values+") v("+columns+")", "NULL", "NULL::INT")
		}
		properties := view.Info{Owner: "job", Continued: true, AppendOnly: !strings.Contains(h.query, "sum("),
			Definition: `CREATE TABLE t (k STRING, n INT) WITH ('connector' = 'kafka', 'topic' = 'events',
				'properties.auto.offset.reset' = 'earliest'); CREATE MATERIALIZED VIEW v AS ` + h.query}.Properties()
		exception := coverage.Exception{Cause: coverage.Continued, Columns: h.exception}
		properties[coverage.Property] = coverage.Record{Exceptions: []coverage.Exception{exception}}.String()
		o.commitView(s, "v", properties, rows(h.before), view.Progress{Epoch: 1}, at(2))
		o.advance(s, "", "build", 2, at(2))
		o.advance(s, rows(h.after), "build", 3, at(5))

		r := &record{}
		v, err := s.Verify(t.Context(), "v", -1, r)
		if err != nil || v.Verdict != Unverifiable || !v.Unsupported || v.Rows != 0 || v.Further == nil {
			t.Fatalf("%+v: got %+v, %v", h, v, err)
		}
		if text := fmt.Sprint(*v.Further, r.lines); v.Further.Verdict != h.want || !strings.Contains(text, h.says) {
			t.Errorf("%+v: got %s", h, text)
		}
	}
	const linear = "SELECT k, 10 * n AS n FROM t WHERE n > 1"
	added := []string{"c"}
	for _, h := range []history{
		{linear, "('x', 7)", "('x', 7), ('a', 20), ('b', 40)", nil, Equal, "since version 1"},
		{linear, "('x', 7)", "('x', 7), ('a', 20), ('b', 41)", nil, Different, "unexpected|1|b|41"},
		{linear, "('x', 7)", "('a', 20), ('b', 40)", nil, Different, "missing|1|x|7"},
		{linear, "('x', 7)", "('x', 7), ('a', 20), ('a', 20), ('b', 40)", nil, Different, "unexpected|1|a|20"},
		{totals, before, "('a', 2, 103, 50, 0), ('b', 1, 4, 4, 1), ('z', NULL, 9, 9, 1)", added, Equal, "the column d"},
		{totals, before, "('a', 2, 104, 50, 9), ('b', 1, 4, 4, 1), ('z', NULL, 9, 9, 1)", added, Different, "|a|2|104"},
		{totals, before, "('a', 2, 103, 2, 9), ('b', 1, 4, 4, 1), ('z', NULL, 9, 9, 1)", added, Different, "|a|2|103|2"},
		{totals, before, "('a', 2, 103, 50, 9), ('z', NULL, 9, 9, 1)", added, Different, "missing|1|b"},
		{totals, before, "('a', 2, 3, 2, 2), ('b', 1, 4, 4, 1), ('z', NULL, 9, 9, 1)", added, Different, "|a|2|3"},
		{totals, before, "('a', 2, 3, 2, 2), ('b', 1, 4, 4, 1), ('z', NULL, 9, 9, 1)", nil, Unverifiable, "from scratch"},
		{totals, before, "('a', 2, 4, 2, 2), ('b', 1, 4, 4, 1), ('z', NULL, 9, 9, 1)", nil, Different, "|a|2|4"},
		{"SELECT count(*) AS k, sum(n) AS n FROM t", "(NULL, 96)", "(3, 103)", []string{"k"}, Equal, ""},
		{"SELECT count(*) AS k, sum(n) AS n FROM t", "(NULL, 96)", "(4, 103)", []string{"k"}, Different, "missing|1|3|103"},
		{"SELECT count(*) AS k, sum(n) AS n FROM (SELECT n FROM t UNION ALL SELECT 1)",
			"(1, 1)", "(4, 8)", nil, Unverifiable, "row by row"},
		{"SELECT k, sum(n) AS n FROM t GROUP BY k HAVING sum(n) > 3", "('x', 7)", "('x', 7)", nil, Unverifiable, "HAVING"},
	} {
		check(h)
	}
	expire(3)
	check(history{linear, "('x', 7)", "('x', 7), ('a', 20), ('b', 40)", nil, Unverifiable, "no longer has offset 2"})
}

func TestAPassEndsTheUnknownCoverageOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	options := o.options()
	options.Verify.Lineage = func(*plan.Node) []coverage.Input { return []coverage.Input{{Table: "a"}} }
	s := begin(t, options)
	ask(t, s, "CREATE TABLE a AS SELECT 1 AS k")
	input := position("a", "log", `{"version": 1}`)
	verify := func(version int64, want Verdict, state coverage.State) {
		t.Helper()
		v, err := s.Verify(t.Context(), "v", version, &record{})
		if err != nil || v.Verdict != want || cmp.Or(v.Coverage, new(coverage.Coverage)).State != state {
			t.Errorf("got %+v with %v (%v), want %s and %s", v, v.Coverage, err, want, state)
		}
	}
	described := func(want coverage.State) {
		t.Helper()
		r := &record{}
		o.must(s.Run(t.Context(), "DESCRIBE EXTENDED v", r))
		if text := strings.Join(r.lines, "\n"); !strings.Contains(text, "Coverage|"+string(want)) {
			t.Errorf("want %s:\n%s", want, text)
		}
	}
	const copies = "CREATE MATERIALIZED VIEW v AS SELECT k FROM a"
	o.commit(s, copies, "SELECT 1 AS k", false, 0, input)
	o.advance(s, "", "build", 2, input)
	verify(1, Equal, "") // an older version says nothing about the later ones
	described(coverage.Unknown)
	verify(-1, Equal, coverage.Exact)
	o.advance(s, "", "build", 3, input)
	described(coverage.Exact)

	o.advance(s, "", "another", 4, input)
	described(coverage.Unknown)
	verify(-1, Equal, coverage.Exact)
	o.advance(s, "SELECT 2 AS k", "another", 5, input)
	verify(-1, Different, coverage.Unknown)

	// The proof has the lineage, so the view inherits from its input.
	o.commit(s, copies, "SELECT 1 AS k", false, 0, input)
	verify(-1, Equal, coverage.Exact)
	store := deltalake.NewFolderStore(filepath.Join(s.lake.Root, "a"))
	table, err := deltalake.Open(t.Context(), store, matview.TableOptions)
	o.must(err)
	limited := coverage.Record{Exceptions: []coverage.Exception{{Cause: coverage.Continued}}}
	_, err = table.SetProperties(t.Context(), map[string]*string{coverage.Property + ".job/sink": new(limited.String())})
	o.must(err)
	described(coverage.Limited)

	// The verdict holds although the proof cannot be written.
	o.commit(s, copies, "SELECT 1 AS k", false, 0, input)
	o.must(os.MkdirAll(filepath.Join(s.lake.Root, "v", view.ProofPath, "in the way"), 0o755))
	verify(-1, Equal, coverage.Unknown)

	o.commit(s, "SET 'table.exec.state.ttl' = '1 h'; CREATE MATERIALIZED VIEW v AS SELECT DISTINCT k FROM a",
		"SELECT 1 AS k", false, 0, input)
	verify(-1, Unverifiable, coverage.Unknown)

	// Equal rows prove nothing if the watermark may have dropped any of them.
	o.check(s, situation{lines: []string{"a 1 1"}, columns: "k", wrong: "''", script: `CREATE MATERIALIZED VIEW v AS
		SELECT lead(k, 1, 'x') OVER (ORDER BY ts) AS k FROM t`}, []string{"'x'"}, Equal, "")
	described(coverage.Unknown)
}
