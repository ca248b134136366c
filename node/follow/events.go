package follow

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"
	"unsafe"

	"github.com/weirstream/weir/api"
	console "github.com/weirstream/weir/connectors/console/driver"
	delta "github.com/weirstream/weir/connectors/delta/driver"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/project/browse"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
)

const (
	batchChanges  = 1000    // of an event
	batchBytes    = 1 << 20 // after which an event takes no further change
	batchInterval = 100 * time.Millisecond
)

// Events runs a job that Compile has returned, and sends its columns and then its changes. The job waits while send
// does. An event without fields is a heartbeat. Events returns nil when all inputs have ended.
func Events(ctx context.Context, job *sqljob.Job, o Options, send func(api.QueryEvent) error) error {
	var first api.QueryEvent
	for _, f := range job.Compiled.Inserts[0].Node.Schema.Fields {
		first.Columns = append(first.Columns, api.Column{Name: f.Name, Type: f.Type.String()})
	}
	if err := send(first); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b := &batcher{full: make(chan struct{}, 1)}
	o.Cluster.Connectors = connectors(b)
	var err error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err = Run(ctx, job, o)
	}()
	if sendErr := b.drain(ended, send); sendErr != nil {
		cancel()
		<-ended
		return sendErr
	}
	return err
}

// connectors returns the only ones that such a job has. None of them writes.
func connectors(to *batcher) *spec.Registry {
	topics, tables, out := kafka.Spec(), delta.Spec(), console.Spec()
	declare := topics.Source.Declare
	topics.Source.Declare = func(in *spec.Input) {
		declare(in)
		in.Options["commit_offsets"] = "false" // the query may name the consumer group of a job
	}
	topics.Sink, tables.Sink, out.Sink.Driver = nil, nil, sink{to: to}
	return spec.NewRegistry(topics, tables, out)
}

// A batcher holds the changes of the next event.
type batcher struct {
	full chan struct{}

	mu      sync.Mutex
	changes []api.RowChange
	bytes   int
	wake    func() // lets the sink go on, if it waits
}

// drain sends the changes until the job has ended and none is left.
func (b *batcher) drain(ended <-chan struct{}, send func(api.QueryEvent) error) error {
	wall := clock.Wall()
	timer := wall.NewTimer(batchInterval)
	defer timer.Stop()
	for sent, last := wall.Monotonic(), false; !last; timer.Reset(batchInterval) {
		select {
		case <-b.full:
		case <-timer.C():
		case <-ended:
			last = true
		}
		changes := b.take()
		if changes == nil && wall.Monotonic()-sent < api.HeartbeatInterval {
			continue
		}
		if err := send(api.QueryEvent{Changes: changes}); err != nil {
			return err
		}
		sent = wall.Monotonic()
	}
	return nil
}

func (b *batcher) take() []api.RowChange {
	b.mu.Lock()
	changes, wake := b.changes, b.wake
	b.changes, b.bytes, b.wake = nil, 0, nil
	b.mu.Unlock()
	if wake != nil {
		wake()
	}
	return changes
}

// add takes as many rows as there is room for. wake is called when there is room for the others.
func (b *batcher) add(rows []record.Row, wake func()) (taken int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, r := range rows {
		if len(b.changes) >= batchChanges || b.bytes >= batchBytes {
			b.wake = wake
			select {
			case b.full <- struct{}{}:
			default:
			}
			return i, nil
		}
		change, size := api.RowChange{Retract: r.Gone(), Row: make([]json.RawMessage, len(r.Batch.Columns))}, 0
		for c, v := range r.Batch.Columns {
			if change.Row[c], err = json.Marshal(browse.JSONValue(v.Value(int(r.At)))); err != nil {
				return i, fmt.Errorf("column %s: %w", r.Batch.Schema.Fields[c].Name, err)
			}
			size += len(change.Row[c])
		}
		if size > browse.MaxPageBytes {
			return i, fmt.Errorf("one row is larger than the limit of %d MiB: select fewer columns or shorter values", browse.MaxPageBytes>>20)
		}
		b.changes, b.bytes = append(b.changes, change), b.bytes+size
	}
	return len(rows), nil
}

// A sink gives its rows to a batcher, and has nothing to commit.
type sink struct {
	console.Blackhole
	to *batcher
}

func (s sink) OpenWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	w, err := s.Blackhole.OpenWriter(ctx, env, restored)
	return writer{w, s.to, env.Wake}, err
}

type writer struct {
	spi.Writer
	to   *batcher
	wake func()
}

func (w writer) Write(b spi.Batch, from int) (int, error) {
	return w.to.add(unsafe.Slice((*record.Row)(b.Base()), b.Len())[from:], w.wake)
}
