// Package driver prints the rows of flows, which have no Go type. Go jobs use the sinks of package console.
//
// Concurrency: each subtask prints whole batches. Durability: none; rows are printed again after a failure.
package driver

import (
	"context"
	"os"
	"unsafe"

	"github.com/weirstream/weir/connectors/console"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/stream/spi"
)

// Spec describes the console connector.
func Spec() spec.Spec {
	return spec.Spec{Name: console.Kind, Sink: &spec.Sink{
		Endpoint: spec.Endpoint{
			Doc:       "the standard output of the process that runs the flow, to look at rows",
			Guarantee: "rows are printed as they arrive, and are printed again after a failure",
		},
		Driver: Sink{}, InJob: true,
	}}
}

// Sink is the spi.SinkDriver that prints rows as JSON when they arrive.
type Sink struct{}

// Check implements spi.SinkDriver.
func (Sink) Check(dataflow.Connector, map[string]string) error { return nil }

// OpenWriter implements spi.SinkDriver.
func (Sink) OpenWriter(_ context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	return &printer{codec: env.Value}, nil
}

// OpenCommitter implements spi.SinkDriver.
func (Sink) OpenCommitter(context.Context, spi.Env) (spi.Committer, error) { return printed{}, nil }

type printer struct{ codec spi.Codec }

func (*printer) Start(context.Context) error { return nil }

func (p *printer) Write(b spi.Batch, from int) (n int, err error) {
	var text []byte
	for i := from; i < b.Len(); i++ {
		row := unsafe.Add(b.Base(), uintptr(i)*b.Elem().Size())
		line, err := p.codec.Append(text, row)
		if err != nil { // JSON cannot hold the row, but people can still read it
			line = append(text, (*record.Row)(row).String()...)
		}
		text = append(line, '\n')
	}
	_, err = os.Stdout.Write(text)
	return b.Len() - from, err
}

func (*printer) Prepare(_ dataflow.Epoch, _ bool, done func(spi.Prepared, error)) {
	done(spi.Prepared{}, nil)
}
func (*printer) Finished(dataflow.Epoch) {}
func (*printer) Close() error            { return nil }

type printed struct{}

func (printed) Commit(context.Context, dataflow.Epoch, []dataflow.CommitHandle) (string, error) {
	return "", nil
}
func (printed) Check(context.Context, dataflow.Epoch) error { return nil }
func (printed) Close() error                                { return nil }
