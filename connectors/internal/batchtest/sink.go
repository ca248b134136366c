package batchtest

import (
	"encoding/json"
	"errors"
	"log/slog"
	"reflect"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// An Outlet writes to a sink for a test, as a job does. Its rows are those of a JSON codec.
type Outlet[T any] struct {
	T         *testing.T
	Writer    spi.Writer
	Committer spi.Committer

	epoch dataflow.Epoch
	wake  chan struct{}
}

// Open opens both halves of a sink whose rows wait in a folder.
func Open[T any](t *testing.T, driver spi.SinkDriver, to stream.Sink, lake string) *Outlet[T] {
	t.Helper()
	text, err := formats.Codec("json", reflect.TypeFor[T]())
	if err = errors.Join(err, to.Err); err != nil {
		t.Fatal(err)
	}
	o := &Outlet[T]{T: t, wake: make(chan struct{}, 1)}
	env := spi.Env{
		Pipeline: "p", Operator: "out", Parallelism: 1, Connector: dataflow.Connector{Kind: to.Kind, Format: to.Format, Options: to.Options}, Elem: reflect.TypeFor[T](), Value: text, Hooks: to.Hooks,
		Settings: map[string]string{"lake.root": lake}, Log: slog.New(slog.DiscardHandler), Count: func(string, int64) {},
		Wake: func() {
			select {
			case o.wake <- struct{}{}:
			default:
			}
		},
	}
	if o.Writer, err = driver.OpenWriter(t.Context(), env, nil); err == nil {
		err = o.Writer.Start(t.Context())
	}
	c, cerr := driver.OpenCommitter(t.Context(), env)
	if err = errors.Join(err, cerr); err != nil {
		t.Fatal(err)
	}
	o.Committer = c
	wantIdler(t, o.Writer)
	t.Cleanup(func() {
		if err := errors.Join(o.Writer.Close(), c.Close()); err != nil {
			t.Error(err)
		}
	})
	return o
}

// wantIdler fails the test if a reader or writer that has just been opened would keep its job from skipping checkpoints.
func wantIdler(t *testing.T, opened any) {
	t.Helper()
	if idler, ok := opened.(spi.Idler); !ok || idler.NeedsCheckpoint() {
		t.Errorf("%T needs checkpoints while it is idle", opened)
	}
}

// Prepare writes rows and makes them durable: a checkpoint has them.
func (o *Outlet[T]) Prepare(rows ...T) (handles []dataflow.CommitHandle) {
	o.T.Helper()
	var b Batch[T]
	for _, r := range rows {
		*(*T)(b.Extend(1)) = r
	}
	for from := 0; from < len(rows); {
		n, err := o.Writer.Write(&b, from)
		if err != nil {
			o.T.Fatal(err)
		}
		if from += n; n == 0 {
			<-o.wake
		}
	}
	said := make(chan spi.Prepared, 1)
	o.epoch++
	o.Writer.Prepare(o.epoch, false, func(p spi.Prepared, err error) {
		if err != nil {
			o.T.Error(err)
		}
		said <- p
	})
	for _, h := range (<-said).Handles {
		handles = append(handles, dataflow.CommitHandle{Epoch: o.epoch, Data: h})
	}
	return handles
}

// Commit commits until no try is left that could help.
func (o *Outlet[T]) Commit(handles []dataflow.CommitHandle) error {
	return Commit(o.T, o.Committer, o.epoch, handles)
}

// Commit commits an epoch until no try is left that could help.
func Commit(t *testing.T, c spi.Committer, epoch dataflow.Epoch, handles []dataflow.CommitHandle) error {
	for {
		_, err := c.Commit(t.Context(), epoch, handles)
		if err == nil || errors.Is(err, spi.ErrStop) {
			return err
		}
		if err := clock.Sleep(t.Context(), clock.Wall(), 10*time.Millisecond); err != nil {
			return err
		}
	}
}

// JSON is a value as text, for comparisons.
func JSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return string(text)
}
