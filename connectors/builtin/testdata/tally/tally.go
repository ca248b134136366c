// Package tally is a whole connector in one folder, for tests and as an example. Its source counts, and its sink passes
// each row to a function.
package tally

import (
	"context"
	"fmt"
	"strconv"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Spec describes the connector. got is called with each row that the sink takes.
func Spec(got func(line string)) spec.Spec {
	return spec.Spec{
		Name: "tally",
		Source: &spec.Source{
			Endpoint: spec.Endpoint{Doc: "the numbers from 1 on", Options: sourceOptions, ExactlyOnce: true, Guarantee: "checkpoints hold the last number"},
			Driver:   source{}, Bounded: true, Replayable: true,
		},
		Sink: &spec.Sink{
			Endpoint: spec.Endpoint{Doc: "to a function", Options: sinkOptions, Guarantee: "rows are passed again after a failure"},
			Driver:   sink{got},
		},
	}
}

var (
	sourceOptions = []spec.Option{
		{Name: "up_to", Type: spec.Integer, Min: 1, Required: true, Doc: "The last number."},
		{Name: "field", Default: "n", Doc: "The field that holds the number."},
	}
	sinkOptions = []spec.Option{{Name: "prefix", Doc: "The text before each row."}}
)

type source struct{}

func (source) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := option.Read("tally source", sourceOptions, c.Options, nil)
	return err
}

func (source) Open(_ context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (spi.Reader, error) {
	o, err := option.Read("tally source", sourceOptions, env.Connector.Options, nil)
	r := &reader{env: env, field: o.Text("field")}
	if err != nil || env.Index > 0 {
		return r, err
	}
	r.splits, r.last = []string{"numbers"}, o.Whole("up_to")
	if len(restored) > 0 {
		r.at, err = strconv.ParseInt(string(restored[0].Position), 10, 64)
	}
	return r, err
}

type reader struct {
	env      spi.Env
	field    string
	splits   []string
	at, last int64
	arena    spi.Arena
}

func (r *reader) Poll(b spi.Batch, most int, _ *[]spi.Rejected) (split, n int, err error) {
	for ; err == nil && n < most && r.at < r.last; n++ {
		r.at++
		err = r.env.Value.Decode(fmt.Appendf(nil, "{%q:%d}", r.field, r.at), b.Extend(1), &r.arena)
	}
	return 0, n, err
}

func (r *reader) Snapshot() (at []dataflow.SplitState) {
	for _, s := range r.splits {
		at = append(at, dataflow.SplitState{Split: s, Position: strconv.AppendInt(nil, r.at, 10)})
	}
	return at
}

func (r *reader) Splits() ([]string, int)                         { return r.splits, 1 }
func (r *reader) Ended() bool                                     { return r.at == r.last }
func (r *reader) Completed(dataflow.Epoch, []dataflow.SplitState) {}
func (r *reader) Lag() int64                                      { return r.last - r.at }
func (r *reader) Close() error                                    { return nil }

type sink struct{ got func(string) }

func (sink) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := option.Read("tally sink", sinkOptions, c.Options, nil)
	return err
}

func (s sink) OpenWriter(_ context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	o, err := option.Read("tally sink", sinkOptions, env.Connector.Options, nil)
	return &writer{env.Value, o.Text("prefix"), s.got}, err
}

func (sink) OpenCommitter(context.Context, spi.Env) (spi.Committer, error) { return committer{}, nil }

type writer struct {
	codec  spi.Codec
	prefix string
	got    func(string)
}

func (w *writer) Write(b spi.Batch, from int) (int, error) {
	for i := from; i < b.Len(); i++ {
		line, err := w.codec.Append([]byte(w.prefix), unsafe.Add(b.Base(), uintptr(i)*b.Elem().Size()))
		if err != nil {
			return i - from, err
		}
		w.got(string(line))
	}
	return b.Len() - from, nil
}

func (*writer) Prepare(_ dataflow.Epoch, _ bool, done func(spi.Prepared, error)) {
	done(spi.Prepared{}, nil)
}
func (*writer) Start(context.Context) error { return nil }
func (*writer) Finished(dataflow.Epoch)     {}
func (*writer) Close() error                { return nil }

// The committer has nothing to do, because rows are visible as soon as they are written.
type committer struct{}

func (committer) Commit(context.Context, dataflow.Epoch, []dataflow.CommitHandle) (string, error) {
	return "", nil
}
func (committer) Check(context.Context, dataflow.Epoch) error { return nil }
func (committer) Close() error                                { return nil }
