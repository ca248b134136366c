package lower

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/rel"
)

func (b *builder) filter(n *rel.Node, op rel.Filter, rows Rows) (Rows, error) {
	t, err := compile(op.Condition, n.Schema)
	if err != nil {
		return rows, err
	}
	return b.keep(rows, n.Name, func(run record.Run) ([]int32, error) { return t.program.Rows(run.Pick(t.need)) }), nil
}

func (b *builder) project(n *rel.Node, op rel.Project, rows Rows) (Rows, error) {
	in := n.Inputs[0].Schema
	terms := make([]*term, len(op.Columns))
	for i, c := range op.Columns {
		var err error
		if terms[i], err = compile(c.Value, in); err != nil {
			return rows, err
		}
	}
	need := needs(in, terms...)
	return b.compute(rows, n.Name, func(run record.Run) (*column.Batch, error) {
		in := run.Pick(need)
		out := &column.Batch{Schema: n.Schema, Len: in.Len, Columns: make([]*column.Vector, len(terms))}
		for i, t := range terms {
			var err error
			if out.Columns[i], err = t.column(in, n.Schema.Fields[i]); err != nil {
				return nil, err
			}
		}
		return out, nil
	}), nil
}
