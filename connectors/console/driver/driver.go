// Package driver prints the rows of flows, which have no Go type. Go jobs use the sinks of package console.
//
// Concurrency: each subtask prints whole batches. Durability: none; rows are printed again after a failure.
package driver

import (
	"context"
	"os"
	"unsafe"

	"github.com/weirstream/weir/connectors/console"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// Spec describes the console connector.
func Spec() spec.Spec {
	return spec.Spec{Name: console.Kind, Sink: &spec.Sink{
		Endpoint: spec.Endpoint{
			Doc:       "the standard output of the process that runs the flow, to look at rows",
			Guarantee: "rows are printed as they arrive, and are printed again after a failure",
			Options:   options,
		},
		Driver: Sink{}, InJob: true, Retractions: true,
	}}
}

var options = []spec.Option{
	{Name: "format", Type: spec.Choice, Choices: []string{"json", "changes"}, Default: "json",
		Doc: "`changes` prints `+I[a, b]` for an insert, `-D` for a delete, and `-U` and `+U` for an update."},
	{Name: "prefix", Doc: "A text that each line starts with, followed by `> `."},
	{Name: "standard_error", Type: spec.Boolean, Default: "false", Doc: "Prints to the standard error instead."},
}

// Sink is the spi.SinkDriver that prints rows as JSON when they arrive.
type Sink struct{}

// Check implements spi.SinkDriver.
func (Sink) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := option.Read("console sink", options, c.Options, nil)
	return err
}

// OpenWriter implements spi.SinkDriver.
func (Sink) OpenWriter(_ context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	o, err := option.Read("console sink", options, env.Connector.Options, nil)
	if err != nil {
		return nil, err
	}
	p := &printer{codec: env.Value, changes: o.Text("format") == "changes", toError: o.Switch("standard_error")}
	if o.Has("prefix") {
		p.prefix = o.Text("prefix") + "> "
	}
	return p, nil
}

// OpenCommitter implements spi.SinkDriver.
func (Sink) OpenCommitter(context.Context, spi.Env) (spi.Committer, error) { return printed{}, nil }

type printer struct {
	discarder
	codec            spi.Codec
	prefix           string
	changes, toError bool
}

func (p *printer) Write(b spi.Batch, from int) (n int, err error) {
	var text []byte
	for i := from; i < b.Len(); i++ {
		row := unsafe.Add(b.Base(), uintptr(i)*b.Elem().Size())
		text = append(text, p.prefix...)
		if p.changes {
			text = append(appendChange(text, *(*record.Row)(row)), '\n')
			continue
		}
		line, err := p.codec.Append(text, row)
		if err != nil { // JSON cannot hold the row, but people can still read it
			line = append(text, (*record.Row)(row).String()...)
		}
		text = append(line, '\n')
	}
	to := os.Stdout
	if p.toError {
		to = os.Stderr
	}
	_, err = to.Write(text)
	return b.Len() - from, err
}

type printed struct{}

func (printed) Commit(context.Context, dataflow.Epoch, []dataflow.CommitHandle) (string, error) {
	return "", nil
}
func (printed) Check(context.Context, dataflow.Epoch) error { return nil }
func (printed) Close() error                                { return nil }
