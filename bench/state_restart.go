package bench

import (
	"context"
	"errors"
	"math"
	"os"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
)

// RestartResult is what a row costs whose actor reads all map entries of its key, and how
// long that is more once the job was stopped and started again.
type RestartResult struct {
	Keys       int64   `json:"keys"`
	RowMicros  float64 `json:"cpu_us_per_row"`
	Reached    bool    `json:"old_speed_reached"`    // else it was waited for so long:
	Seconds    float64 `json:"seconds_to_old_speed"` // from the start of the job
	CPUSeconds float64 `json:"cpu_seconds_to_old_speed"`
}

const (
	mapEntries   = 8  // of each key
	restartParts = 20 // of ColdOptions.For, over one of which the new speed is taken
	restartLimit = 12 // times ColdOptions.For are waited for the old speed
)

// mapped reads all entries of its key and writes one.
type mapped struct {
	N       int64
	entries *stream.MapState[int64, int64] `state:"-"`
	rows    *atomic.Int64                  `state:"-"`
}

func (m *mapped) Receive(ctx stream.Context[touch], _ touch) {
	sum := int64(0)
	for _, v := range m.entries.All(ctx) {
		sum += v
	}
	m.entries.Put(ctx, m.N%mapEntries, sum%1000+1)
	m.N++
	m.rows.Add(1)
}

// Restart runs a job whose state fits into the budget, stops it and starts it again.
func Restart(ctx context.Context, o ColdOptions, budget int64) (r RestartResult, err error) {
	dir, err := os.MkdirTemp("", "weir-bench-*")
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	rows, wall := new(atomic.Int64), clock.Wall()
	build := func(g *stream.Graph) error {
		entries := stream.NewMap[int64, int64]("entries")
		in := stream.Read(g, "rows", gen.Sequence(math.MaxInt64/8, func(i int64) touch {
			if i < o.Keys*mapEntries {
				return touch{Key: i % o.Keys}
			}
			return touch{Key: uniform(i, o.Keys)}
		}, gen.Splits(2)))
		byKey := stream.KeyBy(in, func(t touch) int64 { return t.Key })
		stream.Discard(stream.Actors(byKey, "mapped", func() *mapped { return &mapped{entries: entries, rows: rows} }, entries), "nothing")
		return nil
	}
	c, err := node.Start(ctx, node.Options{Dir: dir, StateBudget: budget, Slots: max(6, o.Parallelism), Jobs: map[string]node.Build{"restart": build}})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	r.Keys = o.Keys
	var from int64
	var cpu time.Duration
	// micros returns what a row cost since the last call that had an answer; 0: not yet known.
	micros := func(over time.Duration) (us float64) {
		n, now := rows.Load(), cpuTime()
		if now-cpu < over {
			return 0
		}
		us = float64((now - cpu).Nanoseconds()) / 1000 / float64(max(1, n-from))
		from, cpu = n, now
		return us
	}
	if err := runUntil(ctx, c, "restart", o.Parallelism, func() bool {
		if from == 0 {
			if rows.Load() > o.Keys*(mapEntries+1) { // every key has all its entries
				micros(0)
			}
			return false
		}
		r.RowMicros = micros(o.For)
		return r.RowMicros > 0
	}); err != nil {
		return r, err
	}
	micros(0)
	began, start := wall.Monotonic(), cpu
	err = runUntil(ctx, c, "restart", o.Parallelism, func() bool {
		us := micros(o.For / restartParts)
		r.Reached = us > 0 && us < 1.25*r.RowMicros
		r.Seconds, r.CPUSeconds = (wall.Monotonic() - began).Seconds(), (cpu - start).Seconds()
		return r.Reached || cpu-start > restartLimit*o.For
	})
	return r, err
}
