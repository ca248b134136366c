package actors

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// overrides returns spi.Env.Overrides for a source or a sink.
func (o *Options) overrides(op *dataflow.Operator) []dataflow.Override {
	return slices.DeleteFunc(slices.Clone(o.Overrides), func(override dataflow.Override) bool {
		return slices.Contains(override.Except, op.Name) || op.Kind != dataflow.KindSink && override.Source != op.Name
	})
}

// skips returns the records that a source has yet to skip or correct after some restored positions.
func (o *Options) skips(env *spi.Env, restored []dataflow.SplitState) *spi.Skips {
	driver, ok := o.PlainSources[env.Connector.Kind].(spi.Skipper)
	pending := slices.DeleteFunc(slices.Clone(env.Overrides), func(override dataflow.Override) bool {
		i := slices.IndexFunc(restored, func(at dataflow.SplitState) bool { return at.Split == override.Split })
		if !ok || i < 0 {
			return false
		}
		passed, err := driver.Passed(restored[i], override.Offset)
		return passed && err == nil
	})
	return spi.SkipsOf(env.Operator, o.Skips).With(pending)
}
