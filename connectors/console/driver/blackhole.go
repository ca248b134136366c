package driver

import (
	"context"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// BlackholeSpec describes the connector that discards rows.
func BlackholeSpec() spec.Spec {
	return spec.Spec{Name: "blackhole", Sink: &spec.Sink{
		Endpoint: spec.Endpoint{Doc: "nothing: it discards rows, to measure a job", ExactlyOnce: true, Guarantee: "nothing is written"},
		Driver:   Blackhole{}, InJob: true, Retractions: true,
	}}
}

// Blackhole is the spi.SinkDriver that discards rows.
type Blackhole struct{ Sink }

// Check implements spi.SinkDriver. The only options are those of spec.SwitchOption, which are for the job manager.
func (Blackhole) Check(dataflow.Connector, map[string]string) error { return nil }

// OpenWriter implements spi.SinkDriver.
func (Blackhole) OpenWriter(context.Context, spi.Env, map[int][]byte) (spi.Writer, error) {
	return discarder{}, nil
}

// A discarder is a writer that takes all rows and has nothing to commit.
type discarder struct{}

func (discarder) Start(context.Context) error              { return nil }
func (discarder) Write(b spi.Batch, from int) (int, error) { return b.Len() - from, nil }
func (discarder) Finished(dataflow.Epoch)                  {}
func (discarder) NeedsCheckpoint() bool                    { return false }
func (discarder) Close() error                             { return nil }

func (discarder) Prepare(_ dataflow.Epoch, _ bool, done func(spi.Prepared, error)) {
	done(spi.Prepared{}, nil)
}
