package view_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

const (
	interval = 10 * time.Second
	latency  = 30 * time.Millisecond
	day      = 24 * time.Hour
)

// A load changes random rows of a view on a metered store. It bypasses the operators, whose harness keeps all output.
type load struct {
	*job
	meter *meter.Meter
	rng   *rand.Rand
	rows  []fact
	ids   []view.RowID
}

// load starts a view with a number of rows, which have up to 300 values of p.
func (l *lake) load(d view.Declaration, rows int) *load {
	d.Definition = strings.Repeat("CREATE MATERIALIZED VIEW gold.totals AS SELECT k, count(*) FROM events GROUP BY k;", 6)
	d.Sources = map[string]view.Source{"in": {Connector: "kafka", Datasets: []string{"events"}}}
	m := meter.New(0)
	l.store = meter.Table(m, l.store)
	u := &load{l.run(d), m, rand.New(rand.NewPCG(1, 2)), make([]fact, rows), make([]view.RowID, rows)}
	u.change(rows)
	return u
}

// change commits new values for n rows. A view that appends keeps the old ones too.
func (u *load) change(n int) {
	u.t.Helper()
	keys, facts := u.rng.Perm(len(u.ids))[:n], make([]fact, n)
	for i, k := range keys {
		facts[i] = fact{K: int64(k + 1), P: int64(k%300 + 1), V: fmt.Sprint(u.rng.IntN(1e6))}
		if !u.retracts && u.rows[k].K != 0 {
			u.rows = append(u.rows, u.rows[k])
		}
		u.rows[k] = facts[i]
	}
	var edits []view.Edit
	segment := u.rng.Int64()
	for i, row := range column.NewLayout(factSchema).Pack(nil, batchOf(facts...)) {
		id := &u.ids[keys[i]]
		if id.Segment != 0 {
			edits = append(edits, view.Edit{ID: *id, Op: view.Delete})
		}
		*id = view.RowID{Segment: segment, Slot: int32(i)}
		edits = append(edits, view.Edit{ID: *id, Op: view.Put, Row: row})
	}
	if u.retracts {
		u.write(batch[view.Edit]{rows: edits})
	} else {
		u.write(batch[record.Row]{rows: record.All(batchOf(facts...))})
	}
	u.at(int(u.epoch))
	u.checkpoint()
}

func (j *job) checkpoint() {
	j.t.Helper()
	j.complete, j.carried = j.prepare(), nil
	check(j.t, j.commit())
}

// idle lets time pass without rows, and returns how many checkpoints the committer has asked for.
func (j *job) idle(d time.Duration) (checkpoints int) {
	for step := min(d/2, time.Hour); d > 0; d -= step {
		if j.wait(step); j.committer.(spi.Idler).NeedsCheckpoint() {
			j.checkpoint()
			checkpoints++
		}
	}
	return checkpoints
}

// withOptions is a view whose committer reads the log when it opens, to look for credentials.
var withOptions = view.Declaration{Definition: "CREATE TABLE events (k INT) WITH ('connector' = 'kafka')"}

// Requests take most of the CPU time with which a job of many views starts.
func TestCostOfAStart(t *testing.T) {
	l, m := newLake(t), meter.New(0)
	l.store = meter.Table(m, l.store)
	u := &load{l.run(withOptions), m, rand.New(rand.NewPCG(1, 2)), make([]fact, 1), make([]view.RowID, 1)}
	u.change(1)
	if n := len(m.Take()); n > 23 {
		t.Errorf("%d requests until the view has rows, want at most 23", n)
	}
}

func TestDropBeforeTheFirstCommit(t *testing.T) {
	l := newLake(t)
	j := l.run(withOptions)
	check(t, l.store.Delete(t.Context(), "_delta_log/00000000000000000000.json"))
	j.at(0)
	j.checkpoint()
	_, err := deltalake.Open(t.Context(), l.store, deltalake.TableOptions{})
	check(t, err)
}

// The costs of a checkpoint include compaction, Delta checkpoints and sweeps, which begin after the first hour.
func TestCostOfACheckpoint(t *testing.T) {
	testenv.QuickPart(t, "sql")
	for _, tt := range []struct {
		name            string
		d               view.Declaration
		rows, changed   int
		puts, gets, log float64
	}{
		{"10 of 100 rows", byKey, 100, 10, 3.2, 2.2, 4000},
		{"all of 10 rows", byKey, 10, 10, 2.2, 2.2, 4000},
		{"10 appended rows", view.Declaration{}, 10, 10, 2.5, 2.5, 4000},
		{"10 of 5,000 rows", byKey, 5000, 10, 3.5, 2.5, 7000},
	} {
		t.Run(tt.name, func(t *testing.T) {
			const commits = 180
			u := newLake(t).load(tt.d, tt.rows)
			for i := range 360 + commits {
				if i == 360 {
					check(t, u.store.Put(t.Context(), "_weir_readers/gold.in/0", []byte(`{"version":360}`)))
					u.meter.Take()
				}
				u.wait(interval)
				u.change(tt.changed)
			}
			r := u.meter.Take()
			puts := float64(r.Count(meter.Put, meter.List)) / commits
			gets := float64(r.Count(meter.Get, meter.Head)) / commits
			log := float64(r.Matching("_delta_log/").Bytes(meter.Put)) / commits
			t.Logf("%.2f PUTs and LISTs, %.2f GETs, %.0f bytes of log", puts, gets, log)
			if puts > tt.puts || gets > tt.gets || log > tt.log || r.Count(meter.Delete) < commits/2 {
				t.Errorf("want at most %v, %v and %v, with sweeps; %d deletes", tt.puts, tt.gets, tt.log, r.Count(meter.Delete))
			}
			u.has(u.rows...)
		})
	}
}

// A checkpoint's round trips are one for each 32 files, three for the commit, and one to rewrite a small view.
// Checkpoints follow each other without a pause here, so one may also wait for the commit of a compaction.
func TestRoundTripsOfACheckpoint(t *testing.T) {
	testenv.QuickPart(t, "sql")
	partitioned := []string{"p"}
	for _, tt := range []struct {
		name                 string
		d                    view.Declaration
		rows, changed, trips int
	}{
		{"small", byKey, 100, 10, 1 + 3 + 1},
		{"300 partitions", view.Declaration{PartitionBy: partitioned}, 300, 300, 10 + 3 + 3},
		{"300 retracting partitions", view.Declaration{PartitionBy: partitioned, Retracts: true}, 9000, 900, 10 + 3 + 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLake(t)
				l.clock = clock.Wall()
				u := l.load(tt.d, tt.rows)
				u.meter.SetLatency(latency)
				for i := range 12 {
					began := time.Now()
					u.change(tt.changed)
					if trips := int(time.Since(began) / latency); trips > tt.trips {
						t.Errorf("checkpoint %d took %d round trips, want at most %d", i, trips, tt.trips)
					}
				}
				u.wait(interval)
				if u.has(u.rows...); u.newest().NumFiles() > 7*300 {
					t.Errorf("%d files are left", u.newest().NumFiles())
				}
			})
		})
	}
}

// Half of the compactions are planned before a checkpoint and committed after it.
func TestRowsDeletedDuringACompactionStayDeleted(t *testing.T) {
	for name, properties := range map[string]map[string]string{
		"vectors": feed, "small view": nil,
		"rewrites": {"delta.enableChangeDataFeed": "true", "delta.enableDeletionVectors": "false"},
	} {
		t.Run(name, func(t *testing.T) {
			u := newLake(t).load(view.Declaration{Retracts: true, Properties: properties}, 12)
			u.lagging = true
			for range 60 {
				u.change(1 + u.rng.IntN(2))
				u.has(u.rows...)
			}
			overtaken := 0
			at, err := u.table().At(t.Context(), 0)
			for check(t, err); ; {
				x, err := at.Next(t.Context())
				if check(t, err); x == nil {
					break
				}
				if a := x.Added[0]; !a.DataChange && a.DeletionVector != nil {
					overtaken++
				}
				at = x.To
			}
			if (overtaken > 0) != (name == "vectors") {
				t.Errorf("%d merged files came with a deletion vector", overtaken)
			}
		})
	}
}

func TestAnIdleViewIsCleanedOnlyByItsOwner(t *testing.T) {
	u := newLake(t).load(byKey, 10)
	for range 70 {
		u.wait(time.Minute)
		u.change(3)
	}
	u.wait(time.Minute)
	u.meter.Take()
	u.wait(40 * day) // no checkpoint completes, as after a takeover
	if r := u.meter.Take().Of(meter.Put, meter.Delete); len(r) > 0 {
		t.Errorf("without proof of ownership:\n%v", r)
	}
	if n := u.idle(day); n != 1 || len(u.objects()) != 1 {
		t.Errorf("after %d checkpoints the folder has %v", n, u.objects())
	}
	u.meter.Take()
	if n, r := u.idle(90*day), u.meter.Take(); n > 0 || len(r) > 0 {
		t.Errorf("the clean view took %d checkpoints, and made the requests\n%v", n, r)
	}
	u.change(3)
	u.has(u.rows...)
}

// Another cluster may have taken the pipeline over while the commit was retried.
func TestALateCommitProvesNoOwnership(t *testing.T) {
	l, m := newLake(t), meter.New(0)
	l.store = meter.Table(m, l.store)
	j := l.run(byKey)
	j.step(a)
	j.step(a.gone())
	j.push(b)
	j.completeCheckpoint()
	j.committer.(spi.Maintainer).Completed(j.epoch)
	j.wait(day)
	m.Take()
	check(t, j.commitLate())
	j.wait(time.Second)
	if r := m.Take().Of(meter.Delete); len(r) > 0 {
		t.Errorf("without proof of ownership:\n%v", r)
	}
	if n := j.idle(time.Minute); n != 1 || m.Take().Count(meter.Delete) != 1 {
		t.Errorf("after %d checkpoints the folder has %v", n, j.objects())
	}
}

// After a restart, the sweep reads the log for longer than a proof of ownership lasts.
func TestASlowSweepOfAnIdleViewEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLake(t)
		l.clock = clock.Wall()
		u := l.load(byKey, 1)
		for range 20 {
			u.change(1)
		}
		u.stop()
		u.wait(2 * time.Hour)
		u.meter.SetLatency(5 * time.Second)
		check(t, u.start())
		if n := u.idle(day); n > 1 || len(u.objects()) != 1 {
			t.Errorf("after %d checkpoints the folder has %d objects", n, len(u.objects()))
		}
	})
}

func TestPositionsOfAnIdleViewAreCommitted(t *testing.T) {
	j := newLake(t).run(byKey)
	j.step(a)
	j.at(7)
	j.step()
	n := j.idle(10 * time.Minute)
	if _, in := j.record(); n != 1 || len(in[0].Splits) != 1 {
		t.Errorf("after %d checkpoints the view has the inputs %v", n, in)
	}
}

// The retentions are shorter than the reader's stop, and the view's job restarts each day.
func TestAStoppedReaderKeepsFilesAndLogForAWeek(t *testing.T) {
	d := byKey
	d.Properties = map[string]string{"delta.logRetentionDuration": "interval 1 day", "delta.checkpointInterval": "2"}
	u := newLake(t).load(d, 10)
	first := linesOf(u.rows)
	check(t, u.store.Put(t.Context(), "_weir_readers/gold.in/0", []byte(`{"version":2}`)))
	pass := func(days int) {
		for i := range 4 * days {
			if u.wait(day / 4); i%4 == 0 {
				check(t, u.start())
			}
			u.change(3)
		}
	}
	pass(7)
	s, err := u.table().At(t.Context(), 1)
	if check(t, err); !slices.Equal(tableLines(t, s), first) {
		t.Error("version 1 has other rows")
	}
	pass(2)
	if err := s.CheckRetained(t.Context(), s.AllFiles()); !errors.As(err, new(*deltalake.ExpiredError)) {
		t.Errorf("the files of version 1: %v", err)
	}
	if _, err := u.table().At(t.Context(), 1); err == nil || !strings.Contains(err.Error(), "delta.logRetentionDuration") {
		t.Errorf("the log of version 1: %v", err)
	}
}

func TestAnIdleRebuildKeepsItsFiles(t *testing.T) {
	for _, abandoned := range []bool{false, true} {
		old := newLake(t).load(byKey, 10)
		j := old.run(view.Declaration{Fingerprint: "new"})
		j.source.CaughtUp = false
		if j.step(a, b); abandoned {
			j.stop()
		}
		for range 12 {
			old.wait(day)
			old.change(3)
		}
		if old.idle(day); abandoned {
			if len(old.objects()) != 1 {
				t.Errorf("an abandoned rebuild has left %v", old.objects())
			}
			continue
		}
		j.source.CaughtUp = true
		j.step()
		j.has(a, b)
	}
}

func TestPreparedFilesOutliveAStuckCommit(t *testing.T) {
	j := newLake(t).run(view.Declaration{})
	j.step(a)
	j.push(b)
	j.completeCheckpoint()
	first := j.complete
	j.push(c)
	j.completeCheckpoint()
	second := j.complete
	j.complete = first
	j.wait(10 * day)
	for range 3 { // each time with a new proof of ownership
		check(t, j.commit())
		j.wait(day)
	}
	j.complete = second
	check(t, j.commit())
	j.has(a, b, c)
}

// hoarding is a store that deletes nothing.
type hoarding struct{ deltalake.Store }

func (hoarding) Delete(context.Context, string) error { return nil }

// growth changes a view of constant size for three times the 30 days of its log retention. It returns the figures
// whose average over the last 25 days is a tenth above that over the 25 days before.
func growth(l *lake, rows int) (grown []string) {
	names := []string{"objects", "bytes", "objects in _weir_view", "heap bytes", "requests", "written bytes"}
	var sums [2][6]int64
	u, ctx := l.load(byKey, rows), l.t.Context()
	for today := range 90 {
		for _, orphan := range []string{"part-%d.parquet", "_weir_view/ids/%d"} { // as of a killed attempt
			check(l.t, l.store.Put(ctx, fmt.Sprintf(orphan, today), make([]byte, 1000)))
		}
		u.meter.Take()
		for range 12 {
			u.idle(2 * time.Hour)
			u.change(rows / 10)
		}
		if today < 40 {
			continue
		}
		sum, r := &sums[(today-40)/25], u.meter.Take()
		for info, err := range l.store.List(ctx, "", "") {
			check(l.t, err)
			sum[0], sum[1], sum[2] = sum[0]+1, sum[1]+info.Size, sum[2]+int64(strings.Count(info.Path, "_weir_view/"))
		}
		var memory runtime.MemStats
		runtime.GC()
		runtime.GC() // the second one empties the pools
		runtime.ReadMemStats(&memory)
		sum[3], sum[4], sum[5] = sum[3]+int64(memory.HeapAlloc), sum[4]+int64(len(r)), sum[5]+r.Bytes(meter.Put)
	}
	u.has(u.rows...)
	for i, name := range names {
		l.t.Logf("%s: %d, then %d", name, sums[0][i]/25, sums[1][i]/25)
		if sums[1][i] > sums[0][i]*11/10 {
			grown = append(grown, name)
		}
	}
	return grown
}

func TestAViewOfConstantSizeLevelsOff(t *testing.T) {
	testenv.QuickPart(t, "sql")
	for _, rows := range []int{100, 3000} {
		t.Run(fmt.Sprint(rows), func(t *testing.T) {
			if grown := growth(newLake(t), rows); grown != nil {
				t.Errorf("still growing: %q", grown)
			}
		})
	}
	t.Run("negative control", func(t *testing.T) {
		l := newLake(t)
		l.store = hoarding{l.store}
		if grown := growth(l, 100); len(grown) < 4 {
			t.Errorf("without deletes, only these grow: %q", grown)
		}
	})
}
