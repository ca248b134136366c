package exec

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// ViolationsMetric counts the rows that do not meet the condition of a plan.Expect, for the operator of its node.
const ViolationsMetric = "expectation_violations_total"

// A fatal error fails the job, whatever the error policy is.
type fatal struct{ error }

func (b *builder) expect(n *plan.Node, op plan.Expect, rows Rows) (Rows, error) {
	t, err := compile(op.Condition, n.Schema)
	if err != nil {
		return rows, err
	}
	return b.byRuns(rows, n.Name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		met, err := t.program.Rows(run.Pick(t.need))
		if err != nil {
			return err
		}
		if len(met) < len(run.At) && (op.OnViolation == plan.FailJob || op.OnViolation == plan.RejectRow) {
			if len(run.At) == 1 && !rows[from].Gone() {
				out.Count(ViolationsMetric, 1)
			}
			if op.OnViolation == plan.FailJob {
				return fatal{fmt.Errorf("the constraint %s expects %s, and says ON VIOLATION FAIL UPDATE", op.Name, op.Condition)}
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
	}), nil
}
