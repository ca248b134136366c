package calc

import (
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the package's Builder and the operators that map one row to at most one row: filters (WHERE),
// projections (SELECT), sampling, and the check for undeclared fields.
//
// Expressions are compiled once, and are evaluated column by column over a run, which is a sequence of rows from one
// batch. If a run fails, package operator halves it to find the rows at fault and applies the error policy to them. So
// a function here may see a row more than once and must have no side effects.
//
// The column plan.Rest holds the fields of a record that its source does not declare.

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// A Builder adds the stateless operators of one plan.
type Builder struct {
	*operator.Builder
	Outputs map[*plan.Node]map[string]Rows // the outputs of each Route and Spread, by name

	totalColumns map[*plan.Node]totalColumns
	batchTimes   *batchTimes // nil unless the job runs in micro-batches
}

// NewBuilder returns a builder for the plan of b. With microBatches the clock has one value between two checkpoints.
func NewBuilder(b *operator.Builder, microBatches bool) *Builder {
	own := &Builder{Builder: b, Outputs: map[*plan.Node]map[string]Rows{}, totalColumns: totalColumnsOf(b.Plan)}
	if microBatches {
		own.batchTimes = &batchTimes{byEpoch: map[uint64]int64{}}
	}
	return own
}

// AddFilter adds the operator of a plan.Filter.
func (b *Builder) AddFilter(n *plan.Node, op plan.Filter, rows Rows) (Rows, error) {
	if b.readsBatchTime(n) {
		return b.addAtBatchTime(n, rows)
	}
	selectRows, err := b.CompileFilter(n, op)
	if err != nil {
		return rows, err
	}
	changes, err := operator.NewChangeRouter(n, 1, false, op.Condition)
	return b.Filter(rows, n.Name, changes, selectRows), err
}

// CompileFilter returns the function that finds the positions in a run of the rows that a filter keeps.
func (b *Builder) CompileFilter(n *plan.Node, op plan.Filter) (func(record.Run) ([]int32, error), error) {
	t, err := operator.Compile(op.Condition, n.Schema)
	totals := b.totalColumns[n.Inputs[0]]
	return func(run record.Run) ([]int32, error) {
		kept, err := t.Program.Rows(run.Pick(t.Reads))
		if totals.failedOnEmptyAggregate(t, run, err) {
			return nil, nil
		}
		return kept, err
	}, err
}

// AddProject adds the operator of a plan.Project.
func (b *Builder) AddProject(n *plan.Node, op plan.Project, rows Rows) (Rows, error) {
	if b.readsBatchTime(n) {
		return b.addAtBatchTime(n, rows)
	}
	terms, err := operator.CompileAll(plan.Exprs(op), n.Inputs[0].Schema)
	if err != nil {
		return rows, err
	}
	computes := func(t *operator.Term) bool { return t.ColumnIndex < 0 || len(t.Path) > 0 }
	if op.Hide == nil && !slices.ContainsFunc(terms, computes) {
		return b.pickColumns(n, terms, rows), nil
	}
	return b.ComputeChanges(n, rows, b.CompileProject(n, op, terms)), nil
}

// A ProjectFunc computes an output row for each row of a run. deleted means that the run is a single delete of an
// upsert stream. A delete may lack all but its key and must not fail, so columns that cannot be computed become null.
type ProjectFunc = func(run record.Run, deleted bool) (*column.Batch, error)

// CompileProject returns the function of a projection, given a term for each of its columns.
func (b *Builder) CompileProject(n *plan.Node, op plan.Project, terms []*operator.Term) ProjectFunc {
	totals := b.totalColumns[n.Inputs[0]]
	need, rest := operator.ColumnsRead(n.Inputs[0].Schema, terms...), n.Schema.Index(plan.Rest)
	return func(run record.Run, deleted bool) (*column.Batch, error) {
		in := run.Pick(need)
		out := &column.Batch{Schema: n.Schema, Len: in.Len, Columns: make([]*column.Vector, len(terms))}
		for i, t := range terms {
			var err error
			out.Columns[i], err = t.Eval(in, n.Schema.Fields[i])
			if err != nil && !deleted && !totals.failedOnEmptyAggregate(t, run, err) {
				return nil, err
			} else if err != nil {
				out.Columns[i] = column.NewVector(n.Schema.Fields[i].Type)
				out.Columns[i].AppendNull()
			}
		}
		if rest < 0 || op.Hide == nil {
			return out, nil
		}
		var err error
		out.Columns[rest], err = hideFields(out.Columns[rest], op.Hide)
		return out, err
	}
}

// pickColumns adds a projection that only selects and renames columns. Its output shares the input's vectors, so no
// values are copied.
func (b *Builder) pickColumns(n *plan.Node, terms []*operator.Term, rows Rows) Rows {
	pick := func(in *column.Batch) *column.Batch {
		out := &column.Batch{Schema: n.Schema, Len: in.Len, Columns: make([]*column.Vector, len(terms))}
		for i, t := range terms {
			out.Columns[i] = in.Columns[t.ColumnIndex]
		}
		return out
	}
	b.AddTrialStep(func(r Row) ([]Row, error) { return []Row{operator.Derive(r, pick(r.Batch), int(r.At))}, nil })
	return b.ProcessRuns(rows, n.Name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		picked, made := pick(run.Batch), out.Extend(from, len(run.At))
		copy(made, rows[from:])
		for i := range made {
			made[i].Batch = picked
		}
		return nil
	})
}

// hideFields returns the column plan.Rest without some fields.
func hideFields(rest *column.Vector, names []string) (*column.Vector, error) {
	out := column.NewVector(rest.Type)
	keep := func(name string) bool { return !column.ContainsFold(names, name) }
	var kept []byte
	for i := range rest.Len {
		members, err := jsoncodec.Members(rest, i)
		if err != nil {
			return nil, err
		}
		if kept, err = jsoncodec.KeepMembers(kept[:0], members, keep); err != nil {
			return nil, err
		}
		if err := jsoncodec.AppendMembers(out, kept); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// AddSample adds the operator that keeps a share of the rows, by a hash of their values.
func (b *Builder) AddSample(n *plan.Node, op plan.Sample, rows Rows) (Rows, error) {
	changes, err := operator.NewChangeRouter(n, 1, false)
	return b.Filter(rows, n.Name, changes, func(run record.Run) (kept []int32, err error) {
		for i, at := range run.At {
			if isSampled(operator.RowText(Row{Batch: run.Batch, At: at}), op.Share) {
				kept = append(kept, int32(i))
			}
		}
		return kept, nil
	}), err
}

// isSampled reports whether a row belongs to a sample of the given share. It depends only on the row's text, so equal
// rows get the same answer, and a retraction follows the row that it retracts.
func isSampled(text string, share float64) bool {
	h := fnv.New64a()
	h.Write([]byte(text)) //nolint:errcheck // writing to a hash cannot fail
	x := h.Sum64()
	// The high bits of FNV hardly vary for short texts, so mix them (Fibonacci hashing). The top 53 bits then give a
	// float64 in [0, 1).
	x ^= x >> 32
	x *= 0x9e3779b97f4a7c15
	return float64(x>>11)/math.Exp2(53) < share
}

// AddOnlyDeclared adds the operator that rejects the rows with fields that their source does not declare.
func (b *Builder) AddOnlyDeclared(n *plan.Node, op plan.OnlyDeclared, rows Rows) Rows {
	rest := n.Inputs[0].Schema.Index(plan.Rest)
	return b.ComputeChanges(n, rows, func(run record.Run, deleted bool) (*column.Batch, error) {
		in := run.Pick(nil)
		for i := 0; i < in.Len && !deleted; i++ {
			members, err := jsoncodec.Members(in.Columns[rest], i)
			if err == nil && len(members) > 0 {
				err = checkUndeclared(members, op.Ignore)
			}
			if err != nil {
				return nil, err
			}
		}
		return in.Project(n.Schema), nil
	})
}

// checkUndeclared returns an error if a JSON object has a member that is not listed in ignore.
func checkUndeclared(members []byte, ignore []string) error {
	var names []string
	_, err := jsoncodec.KeepMembers(nil, members, func(name string) bool {
		if !slices.Contains(ignore, name) {
			names = append(names, name)
		}
		return false
	})
	if err != nil || names == nil {
		return err
	}
	return fmt.Errorf("the record has fields that the source does not declare (%.200s), and a table needs a type for each column: declare them under fields, or remove them with drop", strings.Join(names, ", "))
}
