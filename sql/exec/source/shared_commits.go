package source

import (
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file adds the operators by which all subtasks share the large commits of a Delta table. As with Flink's
// ContinuousFileMonitoringFunction, one subtask follows the log and names files, and all subtasks read them:
//
//	source -> deal -+------------- most other rows --------------+-> fields
//	                +-> (rebalance) -> files: tasks become rows -+
//
// Barriers follow the tasks, so a checkpoint still has whole versions. connectors/delta/driver/shared_commits.go says
// what the source passes on.

// These side outputs have what any subtask may process. They are two, because the rows of a channel between processes
// must have the same columns.
var dealtRows, dealtTasks = stream.NewTag[Row]("rows"), stream.NewTag[Row]("tasks")

// CanShareCommits reports whether a node is a scan that need not see the rows of its table's commits. One with a
// watermark must.
func CanShareCommits(n *plan.Node) bool {
	op, _ := n.Op.(plan.Scan)
	return op.Follow != 0 && op.Time == nil && op.Version == nil
}

// shareCommits gives those operators to the reader of a balanced scan. An upgrade may have given the scan a reader that
// needs the order of its rows. The source then deals nothing, and the operators stay idle.
func (b *Builder) shareCommits(s source, in *spec.Input, reader *scan.Scan) {
	name, open := s.node.BalancingOperators()[0], tablestore.NewOpener(b.Endpoints.Connectors.LakeStores())
	// A micro-batch reports the rows that its source has emitted, and only a connector gets the secrets in its options.
	reader.Unordered = CanShareCommits(s.node) && b.Unordered[s.node] && !b.MicroBatches &&
		!secret.Refers(in.Options["path"])
	reader.Share = func(records Rows) Rows {
		own := stream.ProcessMany(records, s.node.Name+" deal", func(out stream.Emitter[Row], rows []Row) error {
			keep := func(from, n int) { copy(out.Extend(from, n), rows[from:]) }
			return driver.Deal(rows, keep, func(i int, r Row, isTask bool) {
				out.For(i)
				if isTask {
					dealtTasks.Emit(out, r)
				} else {
					dealtRows.Emit(out, r)
				}
			})
		}, dealtRows, dealtTasks)
		dealt := stream.Rebalance(stream.Union(stream.Side(own, dealtRows), stream.Side(own, dealtTasks)))
		newReader := func() stream.Expander[Row] { return driver.NewTaskReader(open, in.Options) }
		return stream.Union(own, stream.Expand(dealt, name, newReader))
	}
}
