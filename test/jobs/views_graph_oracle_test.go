package jobs

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/test/rig"
)

// The faults that a graphOracle finds.
var (
	errWrongRows = errors.New("its rows are not those of its query")
	errMixed     = errors.New("it mixes versions of a table")
)

// A graphPosition has all that the rows of a view depend on:
//
//	t0, v1     the version of a table, or of another job's view
//	events/0   the next offset of a partition
//	clock      the number of times that the clock has moved
//	v2 closed  the minute up to which the windows of a view have closed
type graphPosition map[string]int64

// A viewVersion is a committed version of a view.
type viewVersion struct {
	rows   []string
	record *view.Record // nil before the first result
	at     graphPosition
}

// A graphOracle computes the views of a graph in DuckDB, from the test's own record of the input. It uses neither
// Weir's planner nor any row that Weir has written.
type graphOracle struct {
	*viewGraph
	lake *lake
	duck *graphDatabase

	// known has the rows of each version of a table or a view, and the record at each offset of a partition.
	known map[string][][]string

	head     graphPosition // of the topic, the tables and the clock
	clocks   []time.Time
	ids      map[string]string // of the tables and views, by name
	versions map[*relation][]viewVersion
}

// A graphDatabase is a DuckDB without tables, which many graphs share.
type graphDatabase struct {
	*oracle
	answers sync.Map // by query
}

func newGraphDatabase(t *testing.T) *graphDatabase {
	duck := &graphDatabase{oracle: newOracle(t)}
	duck.exec("PRAGMA disable_optimizer") // it would cost more than the queries
	return duck
}

func newGraphOracle(t *testing.T, duck *graphDatabase, g *viewGraph) *graphOracle {
	return &graphOracle{
		viewGraph: g, lake: newLake(t), duck: duck, known: map[string][][]string{}, head: graphPosition{},
		clocks: []time.Time{graphOrigin}, ids: map[string]string{}, versions: map[*relation][]viewVersion{},
	}
}

// note records the next version of a table, or the next record of a partition.
func (o *graphOracle) note(name string, rows ...graphRow) {
	var lines []string
	for _, r := range rows {
		lines = append(lines, line([]any{int64(r.k), int64(r.n), r.time()}))
	}
	o.known[name] = append(o.known[name], lines)
}

// closedMinute is -1 before the origin, where the first window ends.
func closedMinute(watermark time.Time) int64 {
	if watermark.Before(graphOrigin) {
		return -1
	}
	return int64(watermark.Sub(graphOrigin) / time.Minute)
}

// compute returns the rows of a view at a position. It computes the views too that the position has no version of.
func (o *graphOracle) compute(v *relation, at graphPosition) []string {
	var inputs []string
	for _, in := range v.inputs {
		var rows []string
		switch version, isStored := at[in.name]; {
		case in == o.topic:
			for _, split := range []string{"events/0", "events/1"} {
				rows = append(rows, slices.Concat(o.known[split][:at[split]]...)...)
			}
		case isStored || in.inputs == nil:
			rows = o.known[in.name][version]
		default:
			rows = o.compute(in, at)
		}
		list := ""
		if rows != nil {
			list = "(" + strings.Join(rows, "), (") + ")"
		}
		inputs = append(inputs, fmt.Sprintf("(SELECT unnest('[%s]'::STRUCT(%s)[], recursive := true))", list, graphColumns))
	}
	closed := graphOrigin.Add(time.Duration(at[v.name+" closed"]) * time.Minute)
	query := v.batchQuery(inputs, o.clocks[at["clock"]], closed)
	if rows, ok := o.duck.answers.Load(query); ok {
		return rows.([]string)
	}
	rows, err := o.duck.answer(query)
	if err != nil {
		o.lake.t.Fatalf("%v\n%s", err, query)
	}
	o.duck.answers.Store(query, rows)
	return rows
}

// snapshots returns all versions of a view.
func (o *graphOracle) snapshots(v *relation) (all []*deltalake.Snapshot) {
	table := o.lake.open(v.name)
	for version := range table.Latest().Version() + 1 {
		snap, err := table.At(o.lake.t.Context(), version)
		rig.Check(o.lake.t, err)
		all = append(all, snap)
	}
	return all
}

// check returns the first fault in any version of any view.
func (o *graphOracle) check() error {
	for _, t := range o.tables {
		o.ids[t.name] = o.lake.open(t.name).Latest().Metadata().ID
	}
	for _, v := range o.views {
		for version, snap := range o.snapshots(v) {
			o.ids[v.name] = snap.Metadata().ID
			record, err := view.RecordOf(snap)
			rig.Check(o.lake.t, err)
			o.versions[v] = append(o.versions[v], viewVersion{o.lake.rows(snap), record, graphPosition{}})
			if err := o.checkVersion(v, int64(version)); err != nil {
				return fmt.Errorf("version %d of %s: %w", version, v.name, err)
			}
		}
	}
	return nil
}

// checkVersion computes a version at the position that it records, and keeps the result for the view's readers.
func (o *graphOracle) checkVersion(v *relation, version int64) error {
	c := o.versions[v][version]
	if c.record == nil {
		if c.rows != nil {
			return fmt.Errorf("%w: it has rows and no positions", errWrongRows)
		}
		o.note(v.name)
		return nil
	}
	if err := o.readPosition(v, c); err != nil {
		return err
	}
	want := o.compute(v, c.at)
	if !slices.Equal(c.rows, want) {
		return fmt.Errorf("%w at %v\n got %v\nwant %v", errWrongRows, c.at, c.rows, want)
	}
	o.known[v.name] = append(o.known[v.name], want)
	return o.checkCut(v, version)
}

// readPosition fills c.at.
func (o *graphOracle) readPosition(v *relation, c viewVersion) error {
	inputs, err := c.record.ReadInputs(o.lake.t.Context(), o.lake.store(v.name))
	rig.Check(o.lake.t, err)
	for _, in := range inputs {
		if in.Connector == "kafka" {
			c.at["events/0"], c.at["events/1"] = 0, 0
		} else if in.Connector != "delta" { // the constant row of an aggregate without groups
			continue
		}
		for _, split := range in.Splits {
			var next struct{ Next, Version int64 }
			rig.Check(o.lake.t, json.Unmarshal(split.Position, &next))
			if in.Connector == "kafka" {
				c.at[split.Name] = max(next.Next, 0)
				continue
			}
			name := in.Datasets[0]
			if other, twice := c.at[name]; twice && other != next.Version-1 {
				return fmt.Errorf("%w: it reads %s at %d and %d", errMixed, name, other, next.Version-1)
			}
			if next.Version < 1 || next.Version > int64(len(o.known[name])) {
				return fmt.Errorf("it records a version that %s never had", name)
			}
			c.at[name] = next.Version - 1
		}
	}
	if c.record.Clock != 0 {
		c.at["clock"] = int64(slices.IndexFunc(o.clocks, time.UnixMicro(c.record.Clock).Equal))
		if c.at["clock"] < 0 {
			return errors.New("it records a time that the clock never had")
		}
	}
	// The watermark of v is the lowest of all its inputs, so each view with windows must tell its own.
	for _, w := range v.upstream(func(r *relation) bool { return r.job != v.job }) {
		if w.job != v.job || !strings.Contains(w.batch, "$CLOSED") {
			continue
		}
		c.at[w.name+" closed"] = closedMinute(time.Time{})
		if r := o.versions[w][o.versionAt(w, c.record.Epoch)].record; r != nil && r.Watermark != nil {
			c.at[w.name+" closed"] = closedMinute(time.UnixMicro(*r.Watermark))
		}
	}
	return nil
}

// versionAt returns the version of a view after a checkpoint of its job.
func (o *graphOracle) versionAt(v *relation, epoch uint64) (version int64) {
	for i, c := range o.versions[v] {
		if c.record != nil && c.record.Epoch <= epoch {
			version = int64(i)
		}
	}
	return version
}

// cut returns one version of each table and view that a version was computed from: the newest that a path or the round
// names. The views of one job are taken at one checkpoint.
func (o *graphOracle) cut(last *relation, version int64) map[*relation]int64 {
	cut, epochs := map[*relation]int64{last: version}, map[int]uint64{}
	for before := map[*relation]int64{}; !maps.Equal(before, cut); {
		before = maps.Clone(cut)
		for v, at := range before {
			if v.inputs == nil || o.versions[v][at].record == nil {
				continue
			}
			c := o.versions[v][at]
			epochs[v.job] = max(epochs[v.job], c.record.Epoch)
			for _, in := range v.upstream(nil) {
				if read, ok := c.at[in.name]; ok {
					cut[in] = max(cut[in], read, o.roundVersion(o.versions[last][version], in.name))
				}
			}
		}
		for v := range before {
			cut[v] = max(cut[v], o.versionAt(v, epochs[v.job]))
		}
	}
	return cut
}

// roundVersion returns the one version of a table that c says it reflects, or -1.
func (o *graphOracle) roundVersion(c viewVersion, name string) int64 {
	if r, ok := c.record.Reflects[o.ids[name]]; ok && r.Min == r.Max {
		return r.Max
	}
	return -1
}

// checkCut checks that each view in the cut of a version has the rows of its query over that cut. By induction, the
// version then equals its query over one version of each first table.
func (o *graphOracle) checkCut(last *relation, version int64) error {
	cut := o.cut(last, version)
	for v, number := range cut {
		if v.inputs == nil {
			continue
		}
		c := o.versions[v][number]
		from, to := maps.Clone(c.at), o.nextChange(v, number)
		for _, in := range v.upstream(nil) {
			newest, isInCut := cut[in]
			if c.record == nil && isInCut && (in.inputs == nil || o.versions[in][newest].record != nil) {
				return fmt.Errorf("%w: it reflects %s, and %s before its first result", errMixed, in.name, v.name)
			}
			if read, ok := c.at[in.name]; ok && read < newest {
				from[in.name] = newest
				if o.roundVersion(o.versions[last][version], in.name) == newest {
					to[in.name] = newest
				}
			}
		}
		if v == last {
			to = from
		}
		if !maps.Equal(from, c.at) && !o.hasRowsBetween(v, c.rows, from, to) {
			return fmt.Errorf("%w: version %d of %s records %v, and does not hold at %v\n got %v\nwant %v",
				errMixed, number, v.name, c.at, from, c.rows, o.compute(v, from))
		}
	}
	return nil
}

// nextChange returns the position at which the rows of a version changed, or else the end of all input.
func (o *graphOracle) nextChange(v *relation, version int64) graphPosition {
	for _, c := range o.versions[v][version+1:] {
		if !slices.Equal(c.rows, o.versions[v][version].rows) {
			return maps.Clone(c.at)
		}
	}
	end := maps.Clone(o.head)
	for other, all := range o.versions {
		end[other.name] = int64(len(all) - 1)
	}
	return end
}

// hasRowsBetween reports whether a view has some rows at any position between two. A checkpoint that changes no row
// commits nothing, so nothing says how far the clock and the inputs outside of its round had moved.
func (o *graphOracle) hasRowsBetween(v *relation, rows []string, from, to graphPosition) bool {
	queued := map[string]bool{}
	for queue := []graphPosition{from}; len(queue) > 0; queue = queue[1:] {
		if slices.Equal(rows, o.compute(v, queue[0])) {
			return true
		}
		for key := range from {
			next := maps.Clone(queue[0])
			next[key]++
			if text := fmt.Sprint(next); next[key] <= to[key] && !queued[text] {
				queue, queued[text] = append(queue, next), true
			}
		}
	}
	return false
}
