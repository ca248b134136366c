package exec

import (
	"errors"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A runFunc processes a run of rows, the first of which is rows[from]. It emits nothing if it returns an error.
type runFunc func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error

// A rowsFunc processes the rows that an operator has at hand.
type rowsFunc = func(out stream.Emitter[Row], rows []Row) error

// byRuns adds an operator that calls f for each run of its input. Where f fails, the rows at fault are rejected.
func (b *opBuilder) byRuns(rows Rows, name string, f runFunc, uses ...stream.Use) Rows {
	return b.rejecting(stream.ProcessMany(rows, name, b.eachRun(f), append(b.uses(), uses...)...))
}

// eachRun returns the function of that operator.
func (b *opBuilder) eachRun(f runFunc) rowsFunc { return b.eachRunOf(b.step, f) }

// eachRunOf is eachRun for a caller that comes after the graph was built.
func (b *opBuilder) eachRunOf(step string, f runFunc) rowsFunc {
	var process runFunc
	process = func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		err := f(out, rows, from, run)
		if err == nil || errors.Is(err, errNoMemory) {
			return err
		}
		half := len(run.At) / 2
		if half == 0 {
			out.For(from)
			return b.reject(out, step, text(rows[from]), rows[from].From, err)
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

// keep adds an operator that emits the rows whose positions in a run are returned by which. changes may be nil.
func (b *opBuilder) keep(rows Rows, name string, changes *chooser, which func(run record.Run) ([]int32, error)) Rows {
	b.addTrialStep(func(r Row) ([]Row, error) {
		kept, err := which(alone(r))
		return []Row{r}[:len(kept)], err
	})
	return b.byRuns(rows, name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		kept, err := which(run)
		own := rows[from : from+len(run.At)]
		if changes.needed(own) {
			chosen := make([]routed, len(kept))
			for k, i := range kept {
				chosen[k].row = int(i)
			}
			if chosen, err = changes.complete(own, chosen, err); err != nil {
				return err
			}
			for _, r := range chosen {
				out.For(from + r.row)
				out.Emit(r.of(own))
			}
			return nil
		}
		if err != nil {
			return err
		}
		for len(kept) > 0 {
			first, n := from+int(kept[0]), consecutive(kept)
			if n >= worthExtending {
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

// worthExtending is the number of rows from which one Extend costs less than an Emit for each.
const worthExtending = 4

// consecutive returns how many positions follow the first without a gap, counting that one.
func consecutive(at []int32) int {
	n := 1
	for n < len(at) && at[n] == at[0]+int32(n) {
		n++
	}
	return n
}

// compute adds an operator that makes one row of each row.
func (b *opBuilder) compute(rows Rows, name string, made func(run record.Run) (*column.Batch, error)) Rows {
	return b.computeChanges(&plan.Node{Name: name}, rows, func(run record.Run, _ bool) (*column.Batch, error) { return made(run) })
}

// computeChanges is compute for a node that may have the mode plan.Upsert. There, deleted is true for a run of one row
// that is gone, which must not fail.
func (b *opBuilder) computeChanges(n *plan.Node, rows Rows, made func(run record.Run, deleted bool) (*column.Batch, error)) Rows {
	b.addTrialStep(func(r Row) ([]Row, error) {
		batch, err := made(alone(r), false)
		return rowsOf(r, batch, err)
	})
	return b.byRuns(rows, n.Name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		batch, err := made(run, n.Mode == plan.Upsert && loneDelete(rows[from:from+len(run.At)]))
		if err == nil {
			emitAll(out, rows, from, batch)
		}
		return err
	})
}

// emitAll emits a batch that has one row for each of those from rows[from] on.
func emitAll(out stream.Emitter[Row], rows []Row, from int, batch *column.Batch) {
	made := out.Extend(from, batch.Len)
	copy(made, rows[from:])
	for i := range made {
		made[i].Batch, made[i].At = batch, int32(i)
	}
}

// derived returns row i of a batch as one that was made of r, whose change kind, origin and envelope it keeps.
func derived(r Row, batch *column.Batch, i int) Row {
	r.Batch, r.At = batch, int32(i)
	return r
}

// alone returns a row as a run.
func alone(r Row) record.Run { return record.Run{Batch: r.Batch, At: []int32{r.At}} }
