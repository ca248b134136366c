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

// ViolationsMetric counts the rows that do not meet the condition of a plan.Expect, for the operator of its node.
const ViolationsMetric = "expectation_violations_total"

// AddExpect adds the operator of a constraint. With nets, it judges the net changes of each checkpoint.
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
	out.Count(ViolationsMetric, 0) // by this counter, the job manager knows a constraint
	for from, run := range record.Runs(rows) {
		if err := c.processRun(out, rows, from, run); err != nil {
			return err
		}
	}
	return nil
}

func (c *netConstraint) processRun(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
	met, err := c.condition.Program.Rows(run.Pick(c.condition.Reads))
	switch half := len(run.At) / 2; {
	case err == nil:
	case udf.IsFailure(err):
		return err
	case half == 0: // the error counts only if the row stays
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
