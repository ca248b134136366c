// Package driver implements the batch connector: rows wait in the outbox until their checkpoint is
// complete, and the committer gives them to the job's function with the epoch as their id.
//
// Concurrency: as in package outbox. Durability: the rows of an epoch are deleted when the function has
// taken them; until then they are given again.
package driver

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/connectors/internal/called"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

const (
	who        = "batch sink"
	objectRows = 10_000 // of one object of the outbox
)

// Sink is the spi.SinkDriver of kind "batch". The zero value is ready to use.
type Sink struct {
	Stores objstore.Openers // can hold the outbox, besides local folders
}

// Check refuses unknown options and wrong types.
func (Sink) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := option.Read(who, options, c.Options, nil)
	return err
}

// OpenWriter opens the outbox.
func (s Sink) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	o, err := option.Read(who, options, env.Connector.Options, nil)
	if err != nil {
		return nil, err
	}
	return outbox.Open(ctx, s.Stores, who, string(env.Operator), env, o)
}

// OpenCommitter opens what calls the function.
func (s Sink) OpenCommitter(_ context.Context, env spi.Env) (spi.Committer, error) {
	call, err := called.Of(env.Hooks)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	return &committer{env, s.Stores, call}, nil
}

type committer struct {
	env    spi.Env
	stores objstore.Openers
	call   func(context.Context, called.Batch) error
}

// Commit calls the function with the rows of an epoch, unless it has taken them.
func (c *committer) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	waiting, err := outbox.EpochOf(ctx, c.stores, who, c.env, handles)
	if err != nil {
		return "", err
	}
	taken, err := waiting.Taken(ctx)
	rows := 0
	if err == nil && !taken {
		err = c.call(ctx, called.Batch{ID: int64(epoch), Fill: func(next func() spi.Pointer) error {
			return waiting.Each(ctx, func(body []byte) error {
				n, err := c.decode(body, next)
				rows += n
				return err
			})
		}})
	}
	if err == nil {
		err = waiting.Delete(ctx)
	}
	if err != nil {
		return "", fmt.Errorf("%s: batch %d: %w", who, epoch, err)
	}
	return fmt.Sprintf("%d rows", rows), nil
}

// decode decodes the rows of one object.
func (c *committer) decode(body []byte, next func() spi.Pointer) (int, error) {
	rows, err := outbox.Rows(body)
	var arena spi.Arena
	for _, row := range rows {
		if err := c.env.Value.Decode(row, next(), &arena); err != nil {
			return 0, fmt.Errorf("a row that waited is no %v: %w: %w", c.env.Elem, err, spi.ErrStop)
		}
	}
	return len(rows), err
}

// Check has nothing to compare: the function knows which ids it has.
func (*committer) Check(context.Context, dataflow.Epoch) error { return nil }

// Close implements spi.Committer.
func (*committer) Close() error { return nil }
