// Package called carries the function of a batch sink from the job, which declares it, to the driver
// in the worker. It travels as a hook, which is given a whole Batch where others are given a row.
//
// Concurrency: a Batch belongs to one call. Durability: none.
package called

import (
	"context"
	"errors"
	"reflect"

	"github.com/weirstream/weir/stream/spi"
)

// Kind is the name under which the driver is linked.
const Kind = "batch"

// A Batch is the rows of one checkpoint.
type Batch struct {
	ID int64
	// Fill decodes each row to the zero one that next returns.
	Fill func(next func() spi.Pointer) error
}

type call struct {
	Batch
	ctx context.Context
	err error
}

// Hook returns f as a hook. Build calls it by name when the sink has rows of another type.
func Hook[T any](name string, f func(ctx context.Context, id int64, rows []T) error) spi.Hook {
	return spi.Hook{Name: name, Elem: reflect.TypeFor[T](), Bytes: func(_ []byte, p spi.Pointer) []byte {
		c := (*call)(p)
		var rows []T
		c.err = c.Fill(func() spi.Pointer {
			rows = append(rows, *new(T))
			return spi.Pointer(&rows[len(rows)-1])
		})
		if c.err == nil {
			c.err = f(c.ctx, c.ID, rows)
		}
		return nil
	}}
}

// Of returns the function that Hook has made the only hook of a sink.
func Of(hooks []spi.Hook) (func(context.Context, Batch) error, error) {
	if len(hooks) != 1 || hooks[0].Bytes == nil {
		return nil, errors.New("it has no function to call: declare it with batch.Call")
	}
	return func(ctx context.Context, b Batch) error {
		c := call{Batch: b, ctx: ctx}
		hooks[0].Bytes(nil, spi.Pointer(&c))
		return c.err
	}, nil
}
