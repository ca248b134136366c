package follow

import (
	"context"
	"unsafe"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	console "github.com/weirstream/weir/connectors/console/driver"
	delta "github.com/weirstream/weir/connectors/delta/driver"
	gen "github.com/weirstream/weir/connectors/gen/driver"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/project/browse"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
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
	b := browse.NewChangeBatcher()
	o.Cluster.Connectors = connectors(b)
	var err error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err = Run(ctx, job, o)
	}()
	if sendErr := b.Drain(ended, send); sendErr != nil {
		cancel()
		<-ended
		return sendErr
	}
	return err
}

// connectors returns the only ones that such a job has. None of them writes.
func connectors(to *browse.ChangeBatcher) *spec.Registry {
	topics, tables, out := kafka.Spec(), delta.Spec(builtin.Openers()), console.Spec()
	declare := topics.Source.Declare
	topics.Source.Declare = func(in *spec.Input) {
		declare(in)
		in.Options["commit_offsets"] = "false" // the query may name the consumer group of a job
	}
	topics.Sink, tables.Sink, out.Sink.Driver = nil, nil, sink{to: to}
	return spec.NewRegistry(topics, tables, out, gen.Spec()) // gen yields the constant rows of a plan, such as VALUES
}

// A sink gives its rows to a batcher, and has nothing to commit.
type sink struct {
	console.Blackhole
	to *browse.ChangeBatcher
}

func (s sink) OpenWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	w, err := s.Blackhole.OpenWriter(ctx, env, restored)
	return writer{w, s.to, env.Wake}, err
}

type writer struct {
	spi.Writer
	to   *browse.ChangeBatcher
	wake func()
}

func (w writer) Write(b spi.Batch, from int) (int, error) {
	return w.to.Add(unsafe.Slice((*record.Row)(b.Base()), b.Len())[from:], w.wake)
}
