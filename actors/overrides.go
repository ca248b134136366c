package actors

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// overrides returns spi.Env.Overrides for a source or a sink. A source that cannot be read again has none, because
// its splits may get other records under the same names, as files do that are deleted after reading.
func (o *Options) overrides(op *dataflow.Operator) (all []dataflow.Override) {
	g := &o.Plan.Graph
	for _, override := range o.Overrides {
		if slices.Contains(override.Except, op.Name) {
			continue
		}
		for _, name := range g.Overridden(override) {
			connector := g.Operator(name).Connector
			again, ok := o.Sources[connector.Kind].(spi.Rereadable)
			if (op.Kind == dataflow.KindSink || name == op.Name) && ok && again.Rereadable(*connector) {
				own := dataflow.Override{Skip: override.Skip, Record: override.Record, Patch: override.Patch}
				own.Source = name
				all = append(all, own)
			}
		}
	}
	return all
}

// skips returns the records that a source has yet to skip or correct after some restored positions.
func (o *Options) skips(env *spi.Env, restored []dataflow.SplitState) *spi.Skips {
	driver, ok := o.Sources[env.Connector.Kind].(spi.Skipper)
	ahead := slices.DeleteFunc(slices.Clone(env.Overrides), func(override dataflow.Override) bool {
		i := slices.IndexFunc(restored, func(at dataflow.SplitState) bool { return at.Split == override.Split })
		if !ok || i < 0 {
			return false
		}
		passed, err := driver.Passed(restored[i], override.Offset)
		return passed && err == nil
	})
	return spi.SkipsOf(env.Operator, o.Skips).With(ahead)
}
