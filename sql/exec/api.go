package exec

import (
	"github.com/weirstream/weir/sql/exec/aggregate"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/calc"
	"github.com/weirstream/weir/sql/exec/endpoint"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/sink"
	"github.com/weirstream/weir/sql/exec/source"
)

// This file re-exports what other packages use of the subpackages of exec, so that callers need only one import. Each
// name is documented in full where it is declared.

type (
	DeadLetter  = operator.DeadLetter  // a rejected record, as the dead-letter queue holds it
	Endpoints   = endpoint.Endpoints   // what a plan reads and writes
	NamedOutput = endpoint.NamedOutput // a sink with the name of its node
	Entries     = source.Entries       // the places where dead letters re-enter a running job
	StoredTrees = btree.StoredTrees    // the trees of one key in a checkpoint
)

// The names of operators and metrics, and parts of the texts in dead letters and origins.
const (
	Rejected         = operator.Rejected
	QueueSink        = operator.QueueSink
	PollSuffix       = operator.PollSuffix
	LinesSuffix      = operator.LinesSuffix
	ViolationsMetric = calc.ViolationsMetric
	RowsMark         = aggregate.RowsMark
)

// The schema of dead letters, and functions that inspect plans and format rows.
var (
	DeadLetterSchema = operator.DeadLetterSchema
	RowText          = operator.RowText
	Windowed         = operator.Windowed
	EndpointsOf      = endpoint.EndpointsOf
	OriginText       = source.OriginText
	CanFailOver      = sink.CanFailOver
	DeclareCarry     = sink.DeclareCarry
	SameAccumulators = aggregate.SameAccumulators
	HasTwoStages     = aggregate.HasTwoStages
)
