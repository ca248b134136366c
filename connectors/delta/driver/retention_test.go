package driver

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

const oneDay = 24 * time.Hour

// An agingTable is a stage on a metered store in memory, under the clock of a synctest bubble.
type agingTable struct {
	*stage
	meter *meter.Meter
	back  atomic.Int64 // by how much new objects are backdated
	epoch dataflow.Epoch
}

func withAgingTable(t *testing.T, test func(*testing.T, *agingTable)) {
	synctest.Test(t, func(t *testing.T) {
		s := &agingTable{stage: newStage(t), meter: meter.New(0)}
		var store deltalake.Store = deltalake.NewMemoryStore(func() time.Time {
			return time.Now().Add(-time.Duration(s.back.Load()))
		})
		s.store, s.clock = meter.Table(s.meter, store), nil
		test(t, s)
	})
}

// row prepares the row with the number of the next epoch, and returns the function that commits it.
func (s *agingTable) row(w spi.Writer, c spi.Committer) (commit func()) {
	s.epoch++
	epoch := s.epoch
	write(s.stage, w, item{ID: int64(epoch), Day: "d"})
	h, _ := s.prepare(w, 0, epoch)
	return func() { s.commit(c, epoch, h) }
}

// compactThree commits two rows after the first one, which makes a sink with compact_min_files 2 merge the three.
func (s *agingTable) compactThree(w spi.Writer, c spi.Committer) {
	for range 2 {
		s.wait(2 * compactEvery)
		s.row(w, c)()
	}
	synctest.Wait()
}

// idle lets time pass, and completes the checkpoints that a committer asks for.
func (s *agingTable) idle(c spi.Committer, d time.Duration) {
	for m := c.(spi.Maintainer); d > 0; d -= time.Hour {
		s.wait(time.Hour)
		if synctest.Wait(); m.NeedsCheckpoint() {
			m.Completed(s.epoch)
		}
		synctest.Wait()
	}
}

func (s *agingTable) wait(d time.Duration) { <-clock.After(clock.Wall(), d) }

func (s *agingTable) put(path, text string) {
	if err := s.store.Put(s.t.Context(), path, []byte(text)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *agingTable) stored(prefix string) (paths []string) {
	for info, err := range s.store.List(s.t.Context(), prefix, "") {
		paths = append(paths, must(info, err).Path)
	}
	return paths
}

func TestLogCleaningDoesNotDelayCommits(t *testing.T) {
	withAgingTable(t, func(t *testing.T, s *agingTable) {
		const latency = 30 * time.Millisecond
		entries := testenv.Size(5000, 26_000)
		s.back.Store(int64(40 * oneDay))
		table := s.lake(nil)
		s.add(table, items(0, 1))
		if err := table.WriteCheckpoint(t.Context(), table.Latest()); err != nil {
			t.Fatal(err)
		}
		checkpoint := must(s.store.Get(t.Context(), fmt.Sprintf("%s%020d.checkpoint.parquet", deltaLog, 1)))
		for v := 2; v <= entries; v++ {
			if s.put(fmt.Sprintf("%s%020d.json", deltaLog, v), `{"commitInfo":{}}`); v%100 == 0 {
				s.put(fmt.Sprintf("%s%020d.checkpoint.parquet", deltaLog, v), string(checkpoint))
			}
		}
		s.put(deltaLog+"_last_checkpoint", fmt.Sprintf(`{"version":%d}`, entries))
		s.back.Store(0)
		e := env[item](s.stage, 0, 1, "auto_compact", "false")
		w, c := s.writer(e, nil), s.committer(e)
		s.row(w, c)()
		s.meter.SetLatency(latency)
		for range 12 + entries/1000 {
			commit, began := s.row(w, c), time.Now()
			if commit(); time.Since(began) > 4*latency {
				t.Errorf("commit %d took %d round trips, want 4", s.epoch, time.Since(began)/latency)
			}
			s.wait(time.Second)
		}
		if n := len(s.stored(deltaLog)); n > 3*int(s.epoch) {
			t.Errorf("the log still has %d files", n)
		}
	})
}

// The table's retention is far shorter than the time for which each of these files is needed.
func TestVacuumSparesWhatIsStillNeeded(t *testing.T) {
	withAgingTable(t, func(t *testing.T, s *agingTable) {
		table := s.lake(map[string]string{"delta.deletedFileRetentionDuration": "interval 1 hour"})
		s.put("day=d/orphan.parquet", "")
		e := env[item](s.stage, 0, 1, "compact_min_files", "2")
		w, c := s.writer(e, nil), s.committer(e)
		s.row(w, c)()
		first := must(table.Refresh(t.Context()))
		s.put(maintenance.ReadersDir+"stopped.in/0", `{"version":2}`)
		staging := StagingStore{s.store, rebuildsDir + "other/0/"}
		rebuild := must(openStagingLog(t.Context(), staging, first.Protocol(), first.Metadata()))
		rows := must(deltalake.BatchOf(first.Schema(), items(0, 1)))
		must(rebuild.Append(t.Context(), one(rows), deltalake.WriteOptions{AppID: "other", AppVersion: 1}))
		s.compactThree(w, c)
		prepared := s.row(w, c)
		missing := func(snap *deltalake.Snapshot) string { return must(firstMissing(t.Context(), s.store, snap.Files())) }

		if s.idle(c, 7*oneDay); missing(first) != "" {
			t.Error("the stopped reader has lost its file")
		}
		if s.idle(c, 3*oneDay); missing(first) == "" {
			t.Error("the reader that never came back still holds its file")
		}
		prepared()
		s.row(w, c)()
		synctest.Wait()
		s.idle(c, 40*oneDay)
		last := must(table.Refresh(t.Context()))
		if gone := missing(last) + missing(rebuild.Latest()); gone != "" {
			t.Errorf("%s is gone", gone)
		}
		if files := s.stored("day=d/"); len(files) != last.NumFiles() {
			t.Errorf("the table has %d files, and its folder %v", last.NumFiles(), files)
		}
		s.meter.Take()
		s.idle(c, 40*oneDay)
		if r := s.meter.Take(); len(r) > 0 {
			t.Errorf("the clean table made requests:\n%v", r)
		}
	})
}

func TestASinkDeletesOnlyIfItCompactsAndOwnsItsPipeline(t *testing.T) {
	for _, compacts := range []bool{true, false} {
		withAgingTable(t, func(t *testing.T, s *agingTable) {
			s.put("orphan.parquet", "")
			s.wait(8 * oneDay)
			e := env[item](s.stage, 0, 1, "compact_min_files", "2", "auto_compact", fmt.Sprint(compacts))
			w, c := s.writer(e, nil), s.committer(e)
			s.row(w, c)()
			s.compactThree(w, c)
			write(s.stage, w, items(9, 10)...)
			s.epoch++
			late, _ := s.prepare(w, 0, s.epoch)
			s.wait(2 * oneDay)
			must(c.Commit(t.Context(), s.epoch, late)) // as after many retries
			if s.wait(time.Second); s.meter.Take().Count(meter.Delete) > 0 {
				t.Error("files were deleted without a checkpoint")
			}
			s.idle(c, time.Hour)
			if r := s.meter.Take().Of(meter.Delete); len(r) != 4*btoi(compacts) {
				t.Errorf("auto_compact %v deleted\n%v", compacts, r)
			}
		})
	}
}

// A merge writes its change files before it commits, and may take longer than the table's retention.
func TestVacuumSparesTheChangeFilesOfARunningMerge(t *testing.T) {
	withAgingTable(t, func(t *testing.T, s *agingTable) {
		s.lake(map[string]string{"delta.deletedFileRetentionDuration": "interval 1 second"})
		s.put("_change_data/old.parquet", "")
		s.wait(2 * oneDay)
		s.put("_change_data/new.parquet", "")
		e := env[item](s.stage, 0, 1)
		w, c := s.writer(e, nil), s.committer(e)
		s.row(w, c)()
		s.idle(c, time.Hour)
		if left := s.stored("_change_data/"); !slices.Equal(left, []string{"_change_data/new.parquet"}) {
			t.Errorf("the vacuum has left %v", left)
		}
	})
}

func TestWaitingRowsAskForTheirCheckpoint(t *testing.T) {
	s := newStage(t)
	w := s.writer(env[item](s, 0, 1, "commit_interval", "1h"), nil)
	write(s, w, items(0, 1)...)
	var asked []bool
	for epoch := range dataflow.Epoch(4) {
		s.prepare(w, 0, epoch+1)
		s.now += (40 * time.Minute).Microseconds()
		asked = append(asked, w.(spi.Idler).NeedsCheckpoint())
	}
	// The rows wait, are due, are committed, and then the checkpoint has the table's version.
	if !slices.Equal(asked, []bool{false, true, true, false}) {
		t.Errorf("it asked for checkpoints: %v", asked)
	}
}

func TestReaderNotes(t *testing.T) {
	withAgingTable(t, func(t *testing.T, s *agingTable) {
		const none = 99
		table := s.lake(nil)
		s.add(table, items(0, 3))
		holds := func(when string, want int64) {
			t.Helper()
			synctest.Wait()
			if got := must(maintenance.FirstUnread(t.Context(), s.store, none, time.Now())); got != want {
				t.Fatalf("%s, the first unread version is %d, want %d", when, got, want)
			}
		}
		source := func(index, parallelism int) spi.Env {
			e := env[item](s.stage, index, parallelism, "look_interval", "6h")
			e.Attempt = 1
			return e
		}
		open := func(e spi.Env, from []dataflow.SplitState) spi.Reader {
			r := openReader[item](s.stage, e, from)
			t.Cleanup(func() { r.Close() })
			return r
		}
		checkpoint := func(readers ...spi.Reader) (all []dataflow.SplitState) {
			for _, r := range readers {
				for range 20 {
					synctest.Wait()
					if _, _, err := r.Poll(batchOf[item](), 100, nil); err != nil {
						t.Fatal(err)
					}
				}
				all = append(all, r.Snapshot()...)
				r.Completed(1, r.Snapshot())
			}
			return all
		}

		query, preview := source(0, 1), source(0, 1)
		query.Pipeline, preview.Attempt = QueryPrefix+"123", 0
		checkpoint(open(query, nil), open(preview, nil))
		holds("with a query and a preview", none)

		s.put(notesFolder(preview)+"5", `{"version":0}`) // from before a rescale
		a, b := open(source(0, 2), nil), open(source(1, 2), nil)
		old := checkpoint(a, b)
		holds("after the first snapshot", 2)
		s.add(table, items(3, 6))
		s.wait(oneDay)
		checkpoint(a, b)
		s.meter.Take()
		s.wait(60*oneDay - time.Hour)
		if n := s.meter.Take().Count(meter.Put); n > 4*60 {
			t.Errorf("%d notes in 60 idle days", n)
		}
		a.Close()
		b.Close()
		s.wait(7 * oneDay)
		holds("7 days after the stop of an idle reader", 3)
		s.wait(oneDay)
		holds("after 8 days", none)

		open(source(0, 1), old).Close()
		holds("after a recovery from an older checkpoint", 2)
		other := notesFolder(preview) + "b/0" // of a source whose name has a slash
		s.put(other, `{"version":1}`)
		if err := (Source{Store: s.sink().Store}).Release(t.Context(), source(0, 1)); err != nil {
			t.Fatal(err)
		}
		if left := s.stored(maintenance.ReadersDir); !slices.Equal(left, []string{other}) {
			t.Errorf("a cancelled job has left %s", strings.Join(left, ", "))
		}
	})
}
