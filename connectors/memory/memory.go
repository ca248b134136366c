// Package memory keeps what a job writes in a variable of the program that runs it (package local), for
// tests and for trying things out.
//
//	var sales memory.Table[Sale]
//	stream.Write(rows, "sales", sales.Sink())
//	// run the job, and then or meanwhile
//	got := sales.Rows()
//
// Concurrency: a Table may be read while the job runs. Durability: none; rows arrive exactly once as
// long as the process lives, also when the job is restarted within it.
package memory

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/weirstream/weir/connectors/internal/called"
	"github.com/weirstream/weir/stream"
)

// A Table has the rows of one sink of one job. The zero value is empty. T may be a stream.Change.
type Table[T any] struct {
	// mu guards the rest.
	mu   sync.Mutex
	last int64 // id of the newest batch
	rows []T
}

// Sink declares the sink that adds rows when their checkpoint is complete. They pass through JSON, as
// those of batch.Call do.
func (t *Table[T]) Sink() stream.Sink {
	return stream.Sink{Kind: called.Kind, Format: "json", Takes: stream.TakesAny, Hooks: []stream.Hook{called.Hook("memory.Table", t.take)}}
}

func (t *Table[T]) take(_ context.Context, id int64, rows []T) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if id > t.last {
		t.last, t.rows = id, append(t.rows, rows...)
	}
	return nil
}

// Rows returns the rows so far.
func (t *Table[T]) Rows() []T {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.rows)
}

// Result returns the rows that remain of the changes so far: the complete result as of the last
// checkpoint. It compares each change with each row, so it is for small ones.
func Result[T any](t *Table[stream.Change[T]]) []T {
	var there, owed []T
	for _, c := range t.Rows() {
		from, to := &owed, &there
		if c.Gone() {
			from, to = to, from
		}
		if i := slices.IndexFunc(*from, func(row T) bool { return reflect.DeepEqual(row, c.Row) }); i >= 0 {
			*from = slices.Delete(*from, i, i+1)
		} else {
			*to = append(*to, c.Row)
		}
	}
	return there
}
