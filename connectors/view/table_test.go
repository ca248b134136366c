package view_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	stored "github.com/weirstream/weir/deltalake/view"
)

var a, b, c = fact{K: 1, V: "a"}, fact{K: 2, V: "b"}, fact{K: 3, V: "c"}

func (l *lake) info() stored.Info {
	s := l.newest()
	info, _ := stored.Describe(s.Protocol(), s.Metadata())
	return info
}

func (l *lake) record() (*stored.Record, []stored.Input) {
	l.t.Helper()
	r, err := stored.RecordOf(l.newest())
	check(l.t, err)
	inputs, err := r.ReadInputs(l.t.Context(), l.store)
	check(l.t, err)
	return r, inputs
}

func TestAViewThatAppendsNeedsNoReaderFeature(t *testing.T) {
	l := newLake(t)
	j := l.run(view.Declaration{Definition: "SELECT 1", Fingerprint: "f", Comment: "sales"})
	l.has() // it exists before the first checkpoint
	j.step(a, a)
	l.has(a, a)
	s := l.newest()
	if got := fmt.Sprint(l.info(), s.Protocol().MinReaderVersion, s.Metadata().Description); got != "{job SELECT 1 f true []  false} 1sales" {
		t.Error(got)
	}
	j.redeclare(func(d *view.Declaration) { d.Definition = "select 1" })
	check(t, j.start())
	if j.step(); l.info().Definition != "select 1" {
		t.Errorf("the definition is still %q", l.info().Definition)
	}
}

func TestCommitsRecordInputPositions(t *testing.T) {
	l := newLake(t)
	j := l.run(view.Declaration{Sources: map[string]view.Source{"in": {Connector: "kafka", Datasets: []string{"topic"}}}})
	says := func(version int64, position string) {
		t.Helper()
		if r, in := l.record(); r.Version != version || string(in[0].Splits[0].Position) != position || in[0].Connector != "kafka" {
			t.Fatalf("version %d says %s, want version %d and %s", r.Version, r.Inputs, version, position)
		}
	}
	j.at(5)
	j.step(a)
	says(1, `{"next":5}`)
	j.at(6)
	j.source.Watermark = 77
	j.step()
	says(1, `{"next":5}`) // positions alone wait
	l.wait(time.Minute)
	j.step()
	says(2, `{"next":6}`)
	if r, _ := l.record(); *r.Watermark != 77 {
		t.Errorf("the watermark is %d", *r.Watermark)
	}
	l.wait(time.Minute)
	j.step()
	says(2, `{"next":6}`)

	for i := range 5000 {
		j.source.Splits = append(j.source.Splits, dataflow.SplitState{Split: fmt.Sprint("z", i), Position: []byte{0xff}})
	}
	j.source.Ended = true
	j.step()
	says(3, `{"next":6}`)
	text, _ := l.newest().Domain(stored.Domain)
	if _, in := l.record(); len(text) > 500 || len(in[0].Splits) != 5001 || !in[0].Ended {
		t.Errorf("%d splits, and %d bytes in the log", len(in[0].Splits), len(text))
	}
}

func TestOtherWritersAreRefused(t *testing.T) {
	l := newLake(t)
	l.run(byKey).step(a, b)
	ctx, table := t.Context(), l.table()
	second := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"append":     second(table.Append(ctx, deltalake.Batches(batchOf(c)), deltalake.WriteOptions{})),
		"overwrite":  second(table.Overwrite(ctx, deltalake.Batches(batchOf(c)), deltalake.OverwriteOptions{})),
		"delete":     second(table.Delete(ctx, nil)),
		"optimize":   second(table.Optimize(ctx, deltalake.OptimizeOptions{})),
		"restore":    second(table.Restore(ctx, 0)),
		"vacuum":     second(table.Vacuum(ctx, deltalake.VacuumOptions{})),
		"properties": second(table.SetProperties(ctx, map[string]*string{deltalake.ViewOwnerProperty: nil})),
		"commit":     second(table.Commit(ctx, deltalake.Commit{})),
	} {
		if e, ok := errors.AsType[*deltalake.ViewError](err); !ok || e.Owner != "job" {
			t.Errorf("%s: %v", name, err)
		}
	}
	refused(t, l.job("other", byKey).start(), `the job "job" maintains it`)
	l.has(a, b)

	l = newLake(t)
	_, err := deltalake.Create(ctx, l.store, deltalake.CreateOptions{Schema: factSchema})
	check(t, err)
	refused(t, l.job("job", byKey).start(), "is not a materialized view")
}

func TestAForeignCommitStopsTheJobUntilItIsRebuilt(t *testing.T) {
	l := newLake(t)
	j := l.run(byKey)
	j.step(a)
	foreign, err := deltalake.Open(t.Context(), l.store, deltalake.TableOptions{MaintainsView: true})
	check(t, err)
	_, err = foreign.Append(t.Context(), deltalake.Batches(batchOf(c)), deltalake.WriteOptions{})
	check(t, err)
	refused(t, j.try(b), "another writer has committed version 2")
	refused(t, j.start(), "another writer has committed version 2")
	l.run(byKey).step(a, b)
	l.has(a, b)
}

func TestStateThatDoesNotMatchTheTableIsRefused(t *testing.T) {
	l := newLake(t)
	j := l.run(byKey)
	j.step(a)
	old := j.complete
	j.at(9)
	l.wait(time.Hour)
	j.step() // only positions
	j.complete = old
	check(t, j.start())
	j.step(b)
	newest := j.complete
	j.complete = old
	refused(t, j.start(), "which the job's state lacks")
	l.has(a, b)

	j.complete = newest
	j.redeclare(func(d *view.Declaration) { d.Fingerprint = "other" })
	refused(t, j.start(), "another query")
	j.redeclare(func(d *view.Declaration) { d.Fingerprint = "" })

	j.name, j.complete.handles, l.epoch = "renamed", nil, 0 // a savepoint under another name, whose epochs start anew
	check(t, j.start())
	j.step(a.gone())
	if l.has(b); l.info().Owner != "renamed" {
		t.Errorf("the owner is %q", l.info().Owner)
	}

	for info, err := range l.store.List(t.Context(), "", "") {
		check(t, errors.Join(err, l.store.Delete(t.Context(), info.Path)))
	}
	refused(t, j.try(c), "dropped")
	refused(t, j.start(), "DROP TABLE")
}

func TestARebuildReplacesTheViewInOneCommit(t *testing.T) {
	l := newLake(t)
	old := l.run(view.Declaration{Fingerprint: "old"})
	old.step(a)
	id := l.newest().Metadata().ID
	renamed := column.NewSchema(slices.Clone(factSchema.Fields)...)
	renamed.Fields[2].Name = "w"
	j := l.run(view.Declaration{Schema: renamed, Retracts: true, PartitionBy: []string{"p"}, Fingerprint: "new"})
	j.source.CaughtUp = false
	j.step(b, c)
	old.step(a)
	check(t, j.start())
	j.step(b.gone())
	l.has(a, a)
	before := l.newest().Version()

	j.source.CaughtUp = true
	j.step()
	s := l.newest()
	if got := tableLines(t, s); s.Version() != before+1 || s.Metadata().ID != id || fmt.Sprint(got, l.info().Fingerprint) != `[{"k": 3, "p": null, "w": "c"}]new` {
		t.Fatalf("version %d after %d has %v and %v", s.Version(), before, got, l.info())
	}
	refused(t, old.try(a), "a rebuild has replaced")
	refused(t, old.start(), "a rebuild has replaced")
	check(t, j.start())
	j.step(c.gone())
	if l.has(); slices.ContainsFunc(l.objects(), func(p string) bool { return strings.Contains(p, "staging") }) {
		t.Errorf("the staging log is left: %v", l.objects())
	}
}

func TestAStagedBuildWaitsForItsJob(t *testing.T) {
	l := newLake(t)
	j := l.run(view.Declaration{Retracts: true, Staged: true})
	j.step(a, b)
	j.source.Ended = true
	j.step(a.gone())
	if _, err := deltalake.Open(t.Context(), l.store, deltalake.TableOptions{}); !errors.Is(err, deltalake.ErrNotFound) {
		t.Fatalf("a staged build made the table: %v", err)
	}
	j.redeclare(func(d *view.Declaration) { d.Staged = false })
	j.source.CaughtUp, j.complete.handles = false, nil
	check(t, j.start())
	j.step()
	l.has(b)
}

func TestAFirstSnapshotIsShownWhole(t *testing.T) {
	l := newLake(t)
	j := l.run(byKey)
	j.source.Partial, j.source.CaughtUp = true, false
	j.step(a)
	l.has()
	j.source.Partial = false
	j.step(b)
	l.has(a, b)
}

// Each of 120 commits updates 40 of 4,000 rows, two hours after the one before.
func TestFilesAndVectorsStayBounded(t *testing.T) {
	l := newLake(t)
	j := l.run(byKey)
	rows := make([]fact, 4000)
	for i := range rows {
		rows[i] = fact{K: int64(i + 1)}
	}
	j.step(rows...)
	check(t, l.store.Put(t.Context(), "part-orphan.parquet", nil))
	check(t, l.store.Put(t.Context(), "notes.txt", nil))
	for commit := range 120 {
		var changes []fact
		for i := range 40 {
			r := &rows[(commit*40+i)*37%len(rows)]
			changes = append(changes, r.gone())
			r.P++
			changes = append(changes, *r)
		}
		l.wait(2 * time.Hour)
		j.step(changes...)
	}
	l.has(rows...)
	var held int64
	for _, f := range l.newest().Files() {
		n, _ := f.NumRecords()
		held += n
	}
	if objects := l.objects(); l.newest().NumFiles() > 24 || held > 7000 || len(objects) > 60 || slices.Contains(objects, "part-orphan.parquet") || !slices.Contains(objects, "notes.txt") {
		t.Errorf("%d files hold %d rows, and the folder has %d objects: %v", l.newest().NumFiles(), held, len(objects), objects)
	}
}

func TestFilesStayForAJobThatHasYetToReadThem(t *testing.T) {
	l := newLake(t)
	j := l.run(byKey)
	j.step(a)
	check(t, l.store.Put(t.Context(), "_weir_readers/silver.in/0", []byte(`{"version":2}`)))
	j.step(a.gone(), b)
	readFirst := func() (err error) {
		l.wait(3 * time.Hour)
		j.step()
		s, err := l.table().At(t.Context(), 1)
		check(t, err)
		return s.ReadFiles(t.Context(), s.Files(), deltalake.ScanOptions{}, func(*deltalake.Batch) error { return nil })
	}
	check(t, readFirst())
	check(t, l.store.Put(t.Context(), "_weir_readers/silver.in/0", []byte(`{"version":3}`)))
	if err := readFirst(); !errors.Is(err, deltalake.ErrNotFound) {
		t.Errorf("the file of version 1 is still there: %v", err)
	}
	l.has(b)
}
