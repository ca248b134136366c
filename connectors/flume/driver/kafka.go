package driver

import (
	"context"

	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// kafkaSource reads a topic whose values are encoded events.
type kafkaSource struct{ kafka.Source }

func (s kafkaSource) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, runner spi.SourceRunner) (spi.Reader, error) {
	env.Value = eventDecoder{env.Value, env.Elem}
	return s.Source.Open(ctx, env, restored, runner)
}
