package actors

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file selects the overrides that apply to one connector. An override records that a user has skipped or corrected
// a bad source record. It holds whenever that record is read again, for example after a restore.
//
// Invariant: a source is spared an override only if its restored position is certainly past that record. If that is
// unknown, the override is kept.

// overrides returns spi.Env.Overrides. A source gets those of its own records. A sink gets all, except those whose
// original record it had already received.
func (o *Options) overrides(op *dataflow.Operator) []dataflow.Override {
	return slices.DeleteFunc(slices.Clone(o.Overrides), func(override dataflow.Override) bool {
		return slices.Contains(override.Except, op.Name) || op.Kind != dataflow.KindSink && override.Source != op.Name
	})
}

// skips returns the records that a source must still skip or correct when it starts from the restored positions.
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
