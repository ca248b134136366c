package operator

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the building blocks of stateless operators, such as filters and projections. They are vectorized: they
// process a run (record.Run), which is a sequence of input rows that belong to the same batch of columns.
//
// The error policy applies to single rows, but a vectorized function fails for a whole run. So a run that fails is
// bisected, and each half is tried again, until the failing rows are alone. Those are rejected, and all other rows are
// emitted once and in order. This relies on a RunFunc emitting nothing when it fails, because it may see a row again.

// A RunFunc processes a run of rows, the first of which is rows[from]. It must emit nothing if it returns an error.
type RunFunc func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error

// A RowsFunc processes the input rows of one call of an operator.
type RowsFunc = func(out stream.Emitter[Row], rows []Row) error

// ProcessRuns adds an operator that calls f for each run of its input, and rejects the rows for which f fails.
func (b *Builder) ProcessRuns(rows Rows, name string, f RunFunc, uses ...stream.Use) Rows {
	return b.Rejecting(stream.ProcessMany(rows, name, b.EachRun(f), append(b.RejectTags(), uses...)...))
}

// EachRun returns the function that ProcessRuns runs, for use in another kind of operator.
func (b *Builder) EachRun(f RunFunc) RowsFunc { return b.EachRunOf(b.Step, f) }

// EachRunOf is EachRun with an explicit step. It is for callers at run time, when Builder.Step is no longer valid.
func (b *Builder) EachRunOf(step string, f RunFunc) RowsFunc {
	var process RunFunc
	process = func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		err := f(out, rows, from, run)
		// Running out of memory is not the fault of a row.
		if err == nil || errors.Is(err, ErrNoMemory) {
			return err
		}
		half := len(run.At) / 2
		if half == 0 {
			out.For(from)
			return b.Reject(out, step, RowText(rows[from]), rows[from].From, err)
		}
		if err := process(out, rows, from, record.Run{Batch: run.Batch, At: run.At[:half]}); err != nil {
			return err
		}
		return process(out, rows, from+half, record.Run{Batch: run.Batch, At: run.At[half:]})
	}
	return func(out stream.Emitter[Row], rows []Row) error {
		for from, run := range record.Runs(rows) {
			if err := process(out, rows, from, run); err != nil {
				return err
			}
		}
		return nil
	}
}

// Filter adds an operator that keeps some rows. which returns their positions within a run, in ascending order. changes
// is nil unless the input is an upsert stream.
func (b *Builder) Filter(
	rows Rows, name string, changes *ChangeRouter, which func(run record.Run) ([]int32, error),
) Rows {
	b.AddTrialStep(func(r Row) ([]Row, error) {
		kept, err := which(RunOf(r))
		return []Row{r}[:len(kept)], err
	})
	return b.ProcessRuns(rows, name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		kept, err := which(run)
		own := rows[from : from+len(run.At)]
		if changes.needed(own) {
			chosen := make([]RoutedRow, len(kept))
			for k, i := range kept {
				chosen[k].Index = int(i)
			}
			if chosen, err = changes.Complete(own, chosen, err); err != nil {
				return err
			}
			for _, r := range chosen {
				out.For(from + r.Index)
				out.Emit(r.Of(own))
			}
			return nil
		}
		if err != nil {
			return err
		}
		// Emit each range of consecutive rows at once.
		for len(kept) > 0 {
			first, n := from+int(kept[0]), countConsecutive(kept)
			if n >= minRowsToExtend {
				copy(out.Extend(first, n), rows[first:])
			} else {
				for i := first; i < first+n; i++ {
					out.For(i)
					out.Emit(rows[i])
				}
			}
			kept = kept[n:]
		}
		return nil
	})
}

// minRowsToExtend is the number of rows from which one Extend costs less than an Emit for each.
const minRowsToExtend = 4

// countConsecutive returns the length of the range of consecutive positions at the start of at.
func countConsecutive(at []int32) int {
	n := 1
	for n < len(at) && at[n] == at[0]+int32(n) {
		n++
	}
	return n
}

// Compute adds an operator that maps each row to one row. made returns a batch with a row for each row of the run.
func (b *Builder) Compute(rows Rows, name string, made func(run record.Run) (*column.Batch, error)) Rows {
	return b.ComputeChanges(&plan.Node{Name: name}, rows, func(run record.Run, _ bool) (*column.Batch, error) {
		return made(run)
	})
}

// ComputeChanges is Compute for a node whose input may be an upsert stream. There, deleted is true for a run that is a
// single delete. Such a row may have nothing but its key, and made must not fail for it.
func (b *Builder) ComputeChanges(
	n *plan.Node, rows Rows, made func(run record.Run, deleted bool) (*column.Batch, error),
) Rows {
	b.AddTrialStep(func(r Row) ([]Row, error) {
		batch, err := made(RunOf(r), false)
		return TrialRows(r, batch, err)
	})
	return b.ProcessRuns(rows, n.Name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		batch, err := made(run, n.Mode == plan.Upsert && isLoneDelete(rows[from:from+len(run.At)]))
		if err == nil {
			EmitAll(out, rows, from, batch)
		}
		return err
	})
}

// EmitAll emits the rows of a batch. Row i is derived from rows[from+i], and keeps its metadata.
func EmitAll(out stream.Emitter[Row], rows []Row, from int, batch *column.Batch) {
	made := out.Extend(from, batch.Len)
	copy(made, rows[from:])
	for i := range made {
		made[i].Batch, made[i].At = batch, int32(i)
	}
}

// Derive returns row i of a batch with the metadata of r: its change kind, origin and envelope.
func Derive(r Row, batch *column.Batch, i int) Row {
	r.Batch, r.At = batch, int32(i)
	return r
}

// RunOf returns a row as a run.
func RunOf(r Row) record.Run { return record.Run{Batch: r.Batch, At: []int32{r.At}} }

// A RowProcessor is an operator that may buffer rows until the next checkpoint.
type RowProcessor = stream.BufferedProcessor[Row, Row]

// Union merges one or more streams.
func Union(all []Rows) Rows { return stream.Union(all[0], all[1:]...) }

// PassThrough adds an operator that emits its rows unchanged. It is a placeholder where the stored graphs of older
// releases have an operator whose work another one does now.
func PassThrough(rows Rows, name string, uses ...stream.Use) Rows {
	return stream.ProcessMany(rows, name, func(out stream.Emitter[Row], rows []Row) error {
		copy(out.Extend(0, len(rows)), rows)
		return nil
	}, uses...)
}

// DropAll returns an empty stream that ends when another does.
func DropAll(rows Rows, name string) Rows {
	return stream.ProcessMany(rows, name, func(stream.Emitter[Row], []Row) error { return nil })
}

// WithColumn returns a batch with one more column.
func WithColumn(schema *column.Schema, in *column.Batch, v *column.Vector) *column.Batch {
	return &column.Batch{Schema: schema, Len: in.Len, Columns: append(slices.Clone(in.Columns), v)}
}
