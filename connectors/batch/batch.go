// Package batch declares a sink that gives the rows of each checkpoint to a function of the job: what
// Spark calls foreachBatch. The implementation is linked into the worker (package driver).
//
// Concurrency: declarations are values. Durability: none here.
package batch

import (
	"context"
	"errors"

	"github.com/weirstream/weir/connectors/internal/called"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// Kind is the name under which the implementation is linked.
const Kind = called.Kind

// ErrStop makes the job fail at once when the function of Call returns an error that wraps it.
var ErrStop = spi.ErrStop

// Call declares a sink that calls f with the rows of each checkpoint that has some, when it is complete:
// one call at a time, with ids that grow. After a failure f may be called again with the last id, and then
// with the same rows in the same order. So a function that stores the id with what it does, and passes
// over one that it has, takes each row exactly once.
//
//	stream.Write(orders, "ledger", batch.Call(func(ctx context.Context, id int64, rows []Order) error {
//		return ledger.AddOnce(ctx, id, rows)
//	}))
//
// A call that fails is made again until the job's commit time-out. Rows wait in the lake as JSON, below
// _outbox; those of a checkpoint must fit into memory. They may be of stream.Change.
func Call[T any](f func(ctx context.Context, id int64, rows []T) error) stream.Sink {
	s := stream.Sink{Kind: Kind, Format: "json", Takes: stream.TakesAny, Hooks: []stream.Hook{called.Hook("batch.Call", f)}}
	if f == nil {
		s.Err = errors.New("batch: Call has no function to call: pass one")
	}
	return s
}
