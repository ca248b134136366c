package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
)

// ColdResult is what a row costs whose key is most likely not in memory, if it changes the
// key's state and if it only looks at it, and what Pebble alone takes, with the same
// memory, to get and set such a row, and to get it.
type ColdResult struct {
	Part         int     `json:"budget_part"` // the budget is one in so many of the state
	Budget       int64   `json:"budget_bytes"`
	RowMicros    float64 `json:"cpu_us_per_row"`    // read, changed, written and compacted; generated and uploaded, too
	LookMicros   float64 `json:"cpu_us_per_lookup"` // a row that only reads its key's state
	GetMicros    float64 `json:"cpu_us_per_pebble_get"`
	LookPerGet   float64 `json:"lookup_per_get"`
	UpdateMicros float64 `json:"cpu_us_per_pebble_update"` // read, written and compacted
	RowPerUpdate float64 `json:"row_per_update"`
	RowsPerSec   float64 `json:"rows_per_second"`
}

// ColdOptions configures Cold. All fields are required.
type ColdOptions struct {
	Keys        int64
	Parallelism int
	For         time.Duration // CPU time of each measurement
}

// coldBatch is how many sorted gets Pebble is asked for at a time, and about what a
// subtask looks up at a time.
const coldBatch = 1024

// coldParts are the parts of the state that there is memory for.
var coldParts = []int{2, 10, 100}

// Cold touches uniformly drawn keys with a half, a tenth and a hundredth of the memory
// that all of them would take, and has a plain Pebble read, and read and write, the same.
func Cold(ctx context.Context, o ColdOptions) (out []ColdResult, err error) {
	dir, err := os.MkdirTemp("", "weir-bench-*")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	plain := func(part int) string { return filepath.Join(dir, fmt.Sprint("pebble-", part)) }
	if err := fillPebble(filepath.Join(dir, "pebble"), o.Keys, plain); err != nil {
		return nil, err
	}
	for _, part := range coldParts {
		r := ColdResult{Part: part, Budget: max(o.Keys*stateRowBytes/int64(part), 1<<20)}
		if r.RowMicros, r.RowsPerSec, err = coldRows(ctx, filepath.Join(dir, fmt.Sprint(part)), o, r.Budget, false); err != nil {
			return nil, err
		}
		if r.LookMicros, _, err = coldRows(ctx, filepath.Join(dir, fmt.Sprint("look-", part)), o, r.Budget, true); err != nil {
			return nil, err
		}
		if r.GetMicros, err = coldPebble(plain(part), o, r.Budget, false); err != nil {
			return nil, err
		}
		if r.UpdateMicros, err = coldPebble(plain(part), o, r.Budget, true); err != nil {
			return nil, err
		}
		r.LookPerGet, r.RowPerUpdate = r.LookMicros/r.GetMicros, r.RowMicros/r.UpdateMicros
		out = append(out, r)
	}
	return out, nil
}

// uniform draws the key of row i.
func uniform(i, keys int64) int64 {
	x := uint64(i)*0x9e3779b97f4a7c15 + 0x1234567
	x = (x ^ x>>31) * 0xbf58476d1ce4e5b9
	return int64((x ^ x>>29) % uint64(keys))
}

// coldRows loads every key, then measures rows of uniformly drawn keys, which only look
// at their key's state or change it.
func coldRows(ctx context.Context, dir string, o ColdOptions, budget int64, looks bool) (micros, perSec float64, err error) {
	j := &stateJob{wall: clock.Wall(), counts: true}
	build := func(g *stream.Graph) error {
		in := stream.Read(g, "rows", gen.Sequence(math.MaxInt64/8, func(i int64) touch {
			if i < o.Keys {
				return touch{Key: i}
			}
			return touch{uniform(i, o.Keys), looks}
		}, gen.Splits(2)))
		byKey := stream.KeyBy(in, func(t touch) int64 { return t.Key })
		stream.Discard(stream.Actors(byKey, "entries", j.entry), "nothing")
		return nil
	}
	c, err := node.Start(ctx, node.Options{Dir: dir, StateBudget: budget, Slots: max(6, o.Parallelism), Jobs: map[string]node.Build{"cold": build}})
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	var from int64 // rows when the measurement began; 0: not yet
	var cpu, began time.Duration
	err = runUntil(ctx, c, "cold", o.Parallelism, func() bool {
		n, now := j.rows.Load(), cpuTime()
		switch {
		case n < o.Keys+o.Keys/4: // all keys are there, and what the load left in memory is not
		case from == 0:
			from, cpu, began = n, now, j.wall.Monotonic()
		case now-cpu >= o.For:
			micros = float64((now - cpu).Nanoseconds()) / 1000 / float64(n-from)
			perSec = float64(n-from) / (j.wall.Monotonic() - began).Seconds()
			return true
		}
		return false
	})
	return micros, perSec, err
}

// runUntil runs a job until enough, which is asked all the time, and stops it with a
// checkpoint.
func runUntil(ctx context.Context, c *node.Cluster, pack string, parallelism int, enough func() bool) error {
	id, err := c.Run(ctx, node.RunRequest{Pack: pack, Name: pack, Parallelism: parallelism,
		Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: time.Second}, MaxRestarts: -1}})
	if err != nil {
		return err
	}
	done, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	err = c.Wait(done, 20*time.Millisecond, func([]jobmanager.Info) {
		if context.Cause(done) == nil && enough() {
			stop(errMeasured)
		}
	})
	if !errors.Is(context.Cause(done), errMeasured) {
		return errors.Join(err, fmt.Errorf("bench: job %s ended before it was measured", id))
	}
	_, err = c.Jobs.Stop(ctx, id, false)
	return err
}

var errMeasured = errors.New("measured")

func pebbleKey(b []byte, k int64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b[:0], uint64(k)*0x9e3779b97f4a7c15), uint64(k))
}

// pebbleOptions are what one would give a Pebble that is read by key.
func pebbleOptions(blocks *pebble.Cache, memTable int64) *pebble.Options {
	o := &pebble.Options{DisableWAL: true, Cache: blocks, MemTableSize: uint64(memTable), Logger: quiet{}}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	return o
}

// fillPebble writes rows of the size of the job's, in one sorted run, and makes a copy
// for each part.
func fillPebble(dir string, keys int64, plain func(part int) string) (err error) {
	db, err := pebble.Open(dir, pebbleOptions(nil, 4<<20))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	row := make([]byte, stateRowBytes-16)
	for k := range keys {
		for i := 0; i+8 <= len(row); i += 8 {
			binary.LittleEndian.PutUint64(row[i:], uint64(uniform(k+int64(i)<<32, math.MaxInt64)))
		}
		if err := db.Set(pebbleKey(nil, k), row, pebble.NoSync); err != nil {
			return err
		}
	}
	if err := db.Flush(); err != nil {
		return err
	}
	if err := db.Compact(context.Background(), []byte{0}, slices.Repeat([]byte{0xff}, 17), false); err != nil {
		return err
	}
	for _, part := range coldParts {
		if err := db.Checkpoint(plain(part)); err != nil {
			return err
		}
	}
	return nil
}

// coldPebble measures sorted batches of gets and, if it writes, of sets of the same rows,
// with the flushes and compactions that come of them.
func coldPebble(dir string, o ColdOptions, memory int64, writes bool) (micros float64, err error) {
	memory = max(memory, int64(o.Parallelism+1)<<20) // a worker takes no less, whatever its budget
	blocks := pebble.NewCache(memory)
	defer blocks.Unref()
	// Pebble takes the memory of its memtables off the cache.
	db, err := pebble.Open(dir, pebbleOptions(blocks, memory/4))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	keys := make([][]byte, coldBatch)
	n := int64(0)
	run := func(more func() bool) error {
		for more() {
			for i := range keys {
				keys[i] = pebbleKey(keys[i], uniform(n+int64(i), o.Keys))
			}
			slices.SortFunc(keys, slices.Compare)
			if err := coldBatchOf(db, keys, writes); err != nil {
				return err
			}
			n += coldBatch
		}
		return nil
	}
	if writes { // until it has compactions to do, as the job has by then
		if err := run(func() bool { return n < o.Keys/4 }); err != nil {
			return 0, err
		}
	}
	from, start := n, cpuTime()
	if err := run(func() bool { return cpuTime()-start < o.For }); err != nil {
		return 0, err
	}
	return float64((cpuTime() - start).Nanoseconds()) / 1000 / float64(n-from), nil
}

// coldBatchOf gets the rows of keys and, if it writes, sets them.
func coldBatchOf(db *pebble.DB, keys [][]byte, writes bool) error {
	b := db.NewBatch()
	defer b.Close()
	for _, k := range keys {
		row, c, err := db.Get(k)
		if err != nil {
			return err
		}
		if writes {
			err = b.Set(k, row, nil)
		}
		if err := errors.Join(err, c.Close()); err != nil {
			return err
		}
	}
	if !writes {
		return nil
	}
	return b.Commit(pebble.NoSync)
}

// quiet is a Pebble log that says nothing but what ends the process.
type quiet struct{}

func (quiet) Infof(string, ...any)           {}
func (quiet) Errorf(string, ...any)          {}
func (quiet) Fatalf(format string, a ...any) { panic(fmt.Sprintf(format, a...)) }
