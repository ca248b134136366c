package driver

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/stream/spi"
)

// stepOf polls until the reader waits for a checkpoint, has ended or fails, and returns how many rows came.
func stepOf[T any](s *stage, r spi.Reader) (rows int, err error) {
	for b := batchOf[T](); err == nil && !r.Ended() && !r.(*reader).step.full; b.Reset() {
		if _, _, err = r.Poll(b, 2, nil); err == nil && b.Len() == 0 && !r.Ended() && !r.(*reader).step.full {
			<-s.wake
		}
		rows += b.Len()
	}
	return rows, err
}

// Between two checkpoints no more files and bytes are read than the limits say, and one file at least.
func TestStepsAreLimited(t *testing.T) {
	s := newStage(t)
	s.store = deltalake.NewMemoryStore(nil)
	table := s.lake(map[string]string{"delta.enableChangeDataFeed": "true"})
	s.add(table, items(0, 9)) // three files of three rows
	s.add(table, items(9, 18))
	s.add(table, []item{{18, "d0"}, {19, "d0"}, {20, "d0"}})
	size := table.Latest().Files()[0].Size
	for options, want := range map[string][]int{
		"":                                 {21},
		"max_files 3":                      {9, 9, 3},
		"max_files 2 start_version 1":      {6, 6, 6, 3},
		"max_bytes 1":                      {3, 3, 3, 3, 3, 3, 3},
		fmt.Sprint("max_bytes ", size*9/2): {12, 9},
		"changes feed max_files 5":         {15, 6},
		"changes feed max_files 4 start_version 1": {9, 12},
	} {
		e, read := env[item](s, 0, 1, strings.Fields(options+" once true")...), stepOf[item]
		open := openReader[item]
		if strings.Contains(options, "feed") {
			e, read, open = env[change](s, 0, 1, strings.Fields(options+" once true")...), stepOf[change], openReader[change]
		}
		r := open(s, e, nil)
		var got []int
		for !r.Ended() {
			got = append(got, must(read(s, r)))
			r.Snapshot()
		}
		if err := r.Close(); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: steps have %v rows, want %v: %v", options, got, want, err)
		}
	}
}

// A job goes on after OPTIMIZE and VACUUM of what it has read. One that has yet to read what is gone
// says so.
func TestReadSurvivesVacuum(t *testing.T) {
	ctx, s := t.Context(), newStage(t)
	table := s.lake(nil)
	e := env[item](s, 0, 1, "once", "true")
	readOn := func(from []dataflow.SplitState) (rows int, to []dataflow.SplitState, err error) {
		r := openReader[item](s, e, from)
		defer r.Close()
		if rows, err = stepOf[item](s, r); err == nil {
			for _, st := range r.Snapshot() { // as of a job without an end
				before, _, _ := strings.Cut(string(st.Position), `,"until"`)
				to = append(to, dataflow.SplitState{Split: st.Split, Position: []byte(before + "}")})
			}
		}
		return rows, to, err
	}
	s.add(table, items(0, 9))
	_, behind, _ := readOn(nil)
	s.add(table, items(9, 18))
	_, ahead, _ := readOn(behind)
	must(table.Optimize(ctx, deltalake.OptimizeOptions{}))
	s.add(table, items(18, 20))
	if gone := must(table.Vacuum(ctx, deltalake.VacuumOptions{None: true, Force: true, Lite: true})).Files; len(gone) != 6 {
		t.Fatalf("%d files were deleted, want 6", len(gone))
	}
	if rows, _, err := readOn(ahead); rows != 2 || err != nil {
		t.Errorf("%d rows came behind what was merged and deleted, want 2: %v", rows, err)
	}
	_, _, err := readOn(behind)
	expect(t, err, "a file that the job has yet to read is gone, as after a VACUUM")

	if err := table.WriteCheckpoint(ctx, table.Latest()); err != nil {
		t.Fatal(err)
	}
	for version := range 3 {
		if err := table.Store().Delete(ctx, fmt.Sprintf("_delta_log/%020d.json", version)); err != nil {
			t.Fatal(err)
		}
	}
	if rows, _, err := readOn(ahead); rows != 2 || err != nil {
		t.Errorf("%d rows came behind the log that was cleaned up, want 2: %v", rows, err)
	}
	_, _, err = readOn(behind)
	expect(t, err, "the job was away for longer than the table keeps its log")
}

// The first snapshot of a limited micro-batch stream comes in the order of writing, also across restores.
func TestFirstSnapshotOldestFirst(t *testing.T) {
	s := newStage(t)
	table := s.lake(nil)
	for n := range 12 {
		// The order is by the files' times, as in Spark. On the wall clock, two of them could share a millisecond.
		file := deltalake.FileOptions{Now: func() time.Time { return time.Unix(1_800_000_000+int64(n), 0) }}
		rows := must(deltalake.BatchOf(table.Latest().Schema(), items(n, n+1)))
		must(table.Append(t.Context(), one(rows), deltalake.WriteOptions{File: file}))
	}
	e := env[item](s, 0, 1, "max_files", "1", "once", "true")
	e.Hooks = append(e.Hooks, spi.Hook{Name: spi.MicroBatchHook})
	var state []dataflow.SplitState
	for n := range 12 {
		r, b := openReader[item](s, e, state), batchOf[item]()
		for b.Len() == 0 {
			if _, _, err := r.Poll(b, 2, nil); err != nil {
				t.Fatal(err)
			} else if b.Len() == 0 {
				<-s.wake
			}
		}
		if !slices.Equal(b.values, items(n, n+1)) {
			t.Fatalf("step %d has %v", n, b.values)
		}
		state = r.Snapshot()
		r.Close()
	}
}
