package calc

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/changelog"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
)

// This file implements data quality constraints (plan.Expect), like the expectations of Delta Live Tables:
//
//	CONSTRAINT positive EXPECT (amount > 0) ON VIOLATION DROP ROW
//
// A row violates a constraint unless the condition is true. The violation is counted, and the row is then kept, dropped
// or rejected as a bad record, or it fails the job. A retraction is never counted as a violation.
//
// A changelog has intermediate rows that are retracted before any commit, such as the null-padded row of an outer join.
// These must not fail the job, so netConstraint judges only the rows that remain at the next checkpoint.

// ViolationsMetric counts the rows that do not meet the condition of a plan.Expect, for the operator of its node.
const ViolationsMetric = "expectation_violations_total"

// AddExpect adds the operator of a constraint. With onNetChanges, it judges the net changes of each checkpoint instead
// of each row as it arrives.
func (b *Builder) AddExpect(n *plan.Node, op plan.Expect, rows Rows, onNetChanges bool) (Rows, error) {
	t, err := operator.Compile(op.Condition, n.Schema)
	if err != nil {
		return rows, err
	}
	check := func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		met, err := t.Program.Rows(run.Pick(t.Reads))
		if err != nil {
			return err
		}
		if len(met) < len(run.At) && (op.OnViolation == plan.FailJob || op.OnViolation == plan.RejectRow) {
			// A failing run is retried in halves. Counting only at a single row counts each violation once.
			if len(run.At) == 1 && !rows[from].Gone() {
				out.Count(ViolationsMetric, 1)
			}
			if op.OnViolation == plan.FailJob {
				return operator.FatalError{Err: fmt.Errorf("the constraint %s expects %s, and says ON VIOLATION FAIL UPDATE",
					op.Name, op.Condition)}
			}
			return errors.New(op.Name)
		}
		for i, r := range rows[from : from+len(run.At)] {
			// met has the positions of the rows that satisfy the condition, in ascending order.
			meets := len(met) > 0 && int(met[0]) == i
			if meets {
				met = met[1:]
			} else if !r.Gone() {
				out.Count(ViolationsMetric, 1)
			}
			if meets || op.OnViolation == plan.KeepRow {
				out.For(from + i)
				out.Emit(r)
			}
		}
		return nil
	}
	if !onNetChanges {
		return b.ProcessRuns(rows, n.Name, check), nil
	}
	process := b.EachRun(check)
	open := func(dir string) operator.RowProcessor {
		return &netConstraint{changelog.NewNetRows(n, dir, process), t, op.OnViolation}
	}
	return b.Rejecting(stream.ProcessBuffered(rows, n.Name, open, b.RejectTags()...)), nil
}

// A netConstraint is a plan.Expect over rows that change. A row that meets the condition passes at once. Any other is
// a violation only if it has not been retracted by the next checkpoint.
type netConstraint struct {
	*changelog.NetRows
	condition *operator.Term
	action    plan.Violation
}

// Process implements stream.BufferedProcessor.
func (c *netConstraint) Process(out stream.Emitter[Row], rows []Row) error {
	out.Count(ViolationsMetric, 0) // the job manager recognizes a constraint by this counter
	for from, run := range record.Runs(rows) {
		if err := c.processRun(out, rows, from, run); err != nil {
			return err
		}
	}
	return nil
}

// processRun emits the rows that may pass and buffers the possible violations. If the condition cannot be evaluated, it
// halves the run to find the rows at fault.
func (c *netConstraint) processRun(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
	met, err := c.condition.Program.Rows(run.Pick(c.condition.Reads))
	switch half := len(run.At) / 2; {
	case err == nil:
	case udf.IsFailure(err): // a Python function cannot run at all, which is no row's fault
		return err
	case half == 0: // the error counts only if the row is not retracted before the checkpoint
		out.For(from)
		return c.Hold(out, rows[from], true)
	default:
		if err := c.processRun(out, rows, from, record.Run{Batch: run.Batch, At: run.At[:half]}); err != nil {
			return err
		}
		return c.processRun(out, rows, from+half, record.Run{Batch: run.Batch, At: run.At[half:]})
	}
	for i, r := range rows[from : from+len(run.At)] {
		out.For(from + i)
		meets := len(met) > 0 && int(met[0]) == i
		if meets {
			met = met[1:]
		} else if err := c.Hold(out, r, c.action == plan.FailJob || c.action == plan.RejectRow); err != nil {
			return err
		}
		if meets || c.action == plan.KeepRow {
			out.Emit(r)
		}
	}
	return nil
}

// Release implements stream.BufferedProcessor.
func (c *netConstraint) Release(out stream.Emitter[Row], room int) (bool, error) {
	violations, done, err := c.Drain(room)
	if err != nil {
		return false, err
	}
	// A row was buffered with its values only if it may be rejected or fail the job. Those rows are checked again,
	// which counts them. The others only need counting.
	failing := violations[:0]
	for _, v := range violations {
		if v.Row != "" {
			failing = append(failing, v)
		} else if !v.Gone {
			out.Count(ViolationsMetric, 1)
		}
	}
	return done, c.ProcessChanges(out, failing)
}
