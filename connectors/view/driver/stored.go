package driver

import (
	"context"

	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/stream/spi"
)

// StoredResult returns what the newest version of a view records, or nil if it has no record. exists is false if the
// table is gone, or is not a view of the pipeline.
func (s Sink) StoredResult(ctx context.Context, env spi.Env) (result *progress.Report, exists bool, err error) {
	t, err := s.open(ctx, env)
	if err != nil {
		return nil, false, err
	}
	l, err := t.openLog(ctx, t.store)
	if err != nil || l == nil || t.mayReplace(l) != nil {
		return nil, false, t.explain(err)
	}
	if l.record.Build == "" || l.record.Version != l.snap.Version() {
		return nil, true, nil
	}
	inputs, err := l.record.ReadInputs(ctx, t.store)
	if err != nil {
		return nil, true, t.explain(err)
	}
	result = &progress.Report{
		Record: l.record.Progress, Table: l.snap.Metadata().ID, Version: l.snap.Version(),
		Inputs: map[string]progress.Input{},
	}
	for _, in := range inputs {
		var splits []dataflow.SplitState
		for _, s := range in.Splits {
			splits = append(splits, dataflow.SplitState{Split: s.Name, Position: s.Position})
		}
		if version, ok := delta.InputOf(splits); ok {
			result.Inputs[in.Name] = version
		}
	}
	return result, true, nil
}
