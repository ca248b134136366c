package queries

import (
	"context"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
)

// This file keeps a rebuild from losing windows where the sinks publish by themselves, as those of a job that starts
// from scratch do. They follow the rule of staged views, which is rebuilder.caughtUp: such a sink learns the watermark
// of the old rows, and if it stays behind that, it waits until the leader has seen that no job upstream is stopped.

// setOldWatermarks passes each replacing sink the watermark of the rows that it replaces, so that it does not replace
// them before it has the same windows.
func (r rebuild) setOldWatermarks(ctx context.Context, s *jobmanager.Submission) {
	from, err := r.q.LastCheckpoint(ctx, r.last.ID)
	if err != nil || from == nil {
		return
	}
	// A job that ends must publish by then. The last windows of a drained job were closed by its end, and not by input.
	mayWait := !s.UntilIdle && !r.mustRestart(s)
	for i, op := range s.Graph.Operators {
		publishes := s.Fresh && op.Kind == dataflow.KindSink && op.Connector != nil && op.Connector.Kind == view.Kind
		if isReplacing(&op) { // a view has its old watermark in its table
			reached := r.watermarksOf(from, datasets.TableOf(&op))
			publishes = reached != nil
			if publishes {
				driver.SetOldWatermark(op.Connector, slices.Min(reached))
			}
		}
		if publishes && mayWait && mayLackWindows(&s.Graph, op.Name) {
			setWindows(&s.Graph.Operators[i], driver.AwaitWindows)
		}
	}
}

// watermarksOf returns the watermark of the rows of a table for each subtask that has written it at a checkpoint.
func (r rebuild) watermarksOf(from *checkpoint.Manifest, table string) (reached []int64) {
	for _, was := range r.q.Datasets.WritersOf(&from.Plan.Graph, table) {
		// An unfinished rebuild may not have got as far as the rows that it was to replace.
		inherited, known := driver.OldWatermark(was.Connector)
		if !known {
			inherited = dataflow.MinTime
		}
		for _, part := range from.Parts {
			if st, ok := part.Operators[was.Name]; ok {
				reached = append(reached, max(st.Watermark, inherited))
			}
		}
	}
	return reached
}

// mayLackWindows reports whether another job can keep a sink from getting windows.
func mayLackWindows(g *dataflow.Graph, sink dataflow.OperatorID) bool {
	upstream := g.Upstream(sink)
	return followedTables(g, sink) != nil && slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool {
		return op.Keyed && op.Name != sink && upstream[op.Name]
	})
}

// windowsOf returns the value of driver.WindowsOption of an operator, which may be nil.
func windowsOf(op *dataflow.Operator) string {
	if op == nil || op.Connector == nil {
		return ""
	}
	return op.Connector.Options[driver.WindowsOption]
}

// setWindows sets that value, or removes it if it is "". Other graphs that share the connector are not affected.
func setWindows(op *dataflow.Operator, value string) {
	if windowsOf(op) == value {
		return
	}
	op.Connector = new(*op.Connector)
	op.Connector.Options = maps.Clone(op.Connector.Options)
	op.Connector.Options[driver.WindowsOption] = value
	if value == "" {
		delete(op.Connector.Options, driver.WindowsOption)
	}
}

// publishesItself reports whether an operator is a sink that replaces the rows of its table without an upgrade.
func publishesItself(op *dataflow.Operator) bool { return isReplacing(op) || windowsOf(op) != "" }

// finishReplacing upgrades a job whose sinks that publish by themselves have all caught up. If one still lacks windows,
// it is told to go ahead without them. Otherwise they become ordinary sinks, as in the continuation of any job.
func (s *rebuilder) finishReplacing(ctx context.Context) error {
	waits := slices.ContainsFunc(s.job.Graph.Operators, func(op dataflow.Operator) bool {
		return publishesItself(&op) && s.info.Sinks[op.Name] == progress.LacksWindows
	})
	return s.upgrade(ctx, func(sub *jobmanager.Submission) error {
		if !waits {
			return nil
		}
		err := s.q.KeepReplacing(ctx, sub, "")
		for i, op := range sub.Graph.Operators {
			if windowsOf(&op) != "" {
				setWindows(&sub.Graph.Operators[i], driver.WaiveWindows)
			}
		}
		return err
	})
}
