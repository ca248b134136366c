package jobs

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

func (l *lake) create(name, columns string, properties map[string]string) *deltalake.Table {
	l.t.Helper()
	t, err := syntax.ParseType("struct<"+columns+">", syntax.Spark)
	rig.Check(l.t, err)
	row, err := expr.TypeOf(t)
	rig.Check(l.t, err)
	table, err := deltalake.Create(l.t.Context(), l.store(name), deltalake.CreateOptions{Schema: column.NewSchema(row.Fields...), Properties: properties})
	rig.Check(l.t, err)
	return table
}

// overwrite replaces the rows of a Delta table, which has no change feed, and returns its version.
func (l *lake) overwrite(to *deltalake.Table, t table, rows []row) int64 {
	l.t.Helper()
	batch := column.NewBatch(to.Latest().Schema())
	reader := jsoncodec.NewRowReader(batch.Schema, nil)
	for _, r := range rows {
		rig.Check(l.t, reader.Read([]byte(t.json(r)), batch))
	}
	_, err := to.Overwrite(l.t.Context(), func(yield func(*deltalake.Batch, error) bool) { yield(batch, nil) }, deltalake.OverwriteOptions{})
	rig.Check(l.t, err)
	return to.Latest().Version()
}

// inputVersions returns the version of each table that a commit of a view reflects, or nil if it has no result yet.
func (l *lake) inputVersions(v *deltalake.Table, s *deltalake.Snapshot) map[string]int64 {
	l.t.Helper()
	record, err := view.RecordOf(s)
	if rig.Check(l.t, err); record == nil {
		return nil
	}
	inputs, err := record.ReadInputs(l.t.Context(), v.Store())
	rig.Check(l.t, err)
	versions := map[string]int64{}
	for _, in := range inputs {
		var next struct{ Version int64 }
		if in.Connector == "delta" {
			rig.Check(l.t, json.Unmarshal(in.Splits[0].Position, &next))
			versions[strings.Fields(in.Name)[0]] = next.Version - 1
		}
	}
	return versions
}

// Each seed is one job with 10 views over three Delta tables. Its process is killed at random moments, and each run has
// another parallelism. Every version of every view must be DuckDB's answer for the input versions that it names.
//
// Three of four jobs make their first load in bulk. Each later run has the bulk path on or off at random.
func TestRandomViewsWithKills(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	o := newOracle(t)
	stale := 0
	for seed := range seeds(t, 1) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { stale += checkWithKills(t, o, 1<<32+seed) })
	}
	// The changes of a few seeds affect no result, so this control is for all seeds together.
	if stale == 0 {
		t.Error("the comparison does not notice views that are out of date")
	}
}

// checkWithKills returns how often the comparison has found a view out of date before its job ran.
func checkWithKills(t *testing.T, o *oracle, seed uint64) (stale int) {
	l, r := newLake(t), rand.New(rand.NewPCG(seed, 3))
	steps := append([]step{{rows: make([][]row, len(tables))}}, history(seed, 3)...)
	o.load(steps)
	var inputs []*deltalake.Table
	stepOf := make([]map[int64]int, len(tables)) // by version
	for i, t := range tables {
		inputs, stepOf[i] = append(inputs, l.create(t.name, t.columns(), nil)), map[int64]int{}
	}
	queries, views := queriesOf(seed, 10)
	l.build(views)
	kills := 0
	for s := 1; s < len(steps); s++ {
		for i, t := range tables {
			stepOf[i][l.overwrite(inputs[i], t, steps[s].rows[i])] = s
		}
		o.use(s)
		for i, q := range queries {
			if s > 1 && o.compare(q, l.rows(l.open(viewName(i)).Latest())) != "" {
				stale++
			}
		}
		parallelism := 1 + r.IntN(3)
		bulk := func() string {
			if s == 1 && seed%4 != 3 || s > 1 && r.IntN(2) == 0 {
				return failpoint.BulkAlways
			}
			return failpoint.BulkNever
		}
		for range 2 {
			killAfter := time.Duration(1+r.IntN(600)) * time.Millisecond
			if !l.run(run{Parallelism: parallelism, KillAfter: killAfter, Bulk: bulk()}) {
				break
			}
			kills++
		}
		l.run(run{Parallelism: parallelism, Bulk: bulk()})
		for i, q := range queries {
			if difference := o.compare(q, l.rows(l.open(viewName(i)).Latest())); difference != "" {
				t.Errorf("%s after step %d: %s", viewName(i), s, difference)
			}
		}
	}
	commits := 0
	for i, q := range queries {
		v := l.open(viewName(i))
		for version := range v.Latest().Version() + 1 {
			s, err := v.At(t.Context(), version)
			rig.Check(l.t, err)
			versions := l.inputVersions(v, s)
			if versions == nil {
				continue
			}
			at := slices.Repeat([]int{0}, len(tables))
			for k, t := range tables {
				at[k] = stepOf[k][versions[t.name]]
			}
			o.use(at...)
			if commits++; o.compare(q, l.rows(s)) != "" {
				t.Errorf("%s at version %d, after the steps %v: %s", viewName(i), version, at, o.compare(q, l.rows(s)))
			}
		}
	}
	if t.Logf("%d views, %d commits, %d kills", len(queries), commits, kills); commits < len(queries) {
		t.Errorf("%d commits of %d views were checked", commits, len(queries))
	}
	return stale
}
