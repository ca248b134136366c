package source

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements plan.Provenance, which exposes where each row was read as two more columns. The first has the
// source, the split and the offset as text. The second has the time of the poll, for a source that polls.
//
// The operator is stateless: it copies what the row already carries in Row.From. Both columns are null for a row
// without that information.

// OriginText is the value of plan.OriginColumn: the source, its split and the offset there.
func OriginText(o *record.Origin) string {
	if o.Offset < 0 { // the row stems from several records
		return o.Source + " " + o.Split
	}
	return fmt.Sprintf("%s %s:%d", o.Source, o.Split, o.Offset)
}

// AddProvenance adds the operator that appends the columns that say where each row was read.
func (b *Builder) AddProvenance(n *plan.Node, rows Rows) Rows {
	b.AddTrialStep(func(r Row) ([]Row, error) {
		return operator.TrialRows(r, withProvenance(n.Schema, operator.RunOf(r), []Row{r}), nil)
	})
	return stream.ProcessMany(rows, n.Name, func(out stream.Emitter[Row], rows []Row) error {
		for from, run := range record.Runs(rows) {
			operator.EmitAll(out, rows, from, withProvenance(n.Schema, run, rows[from:from+len(run.At)]))
		}
		return nil
	})
}

// withProvenance returns the rows of a run with the columns of plan.Provenance.
func withProvenance(schema *column.Schema, run record.Run, rows []Row) *column.Batch {
	origin, tick := column.NewVector(column.Of(column.KindString)), column.NewVector(column.Of(column.KindTimestamp))
	split, at, polled := "", time.Time{}, false
	for _, r := range rows {
		if r.From == nil {
			origin.AppendNull()
			tick.AppendNull()
			continue
		}
		origin.AppendString(OriginText(r.From))
		// A polling source puts the time of the poll ("tick") into the name of the split.
		if r.From.Split != split {
			split = r.From.Split
			_, at, polled = scan.CutTick(split)
		}
		if polled {
			tick.AppendLong(at.UnixMicro())
		} else {
			tick.AppendNull()
		}
	}
	return &column.Batch{Schema: schema, Len: len(rows), Columns: append(slices.Clone(run.Pick(nil).Columns), origin, tick)}
}
