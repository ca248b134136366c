package streaming

import (
	"cmp"
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// rangeView returns the query of range([start,] end [, step [, partitions]]). It makes the numbers in chunks, so that
// no array holds them all.
func (b *builder) rangeView(x *syntax.Call) *syntax.Query {
	args := mapped(x.Args, func(arg syntax.Expr) int64 {
		n, err := plan.Constant(b.rowValue(arg, new(column.Schema)))
		if err != nil || n.Kind != column.IntScalar {
			b.fail(arg, expr.WrongArguments, "the arguments of range are constant integers")
		}
		return n.Int
	})
	if len(args) == 1 {
		args = []int64{0, args[0]}
	}
	if len(args) == 2 {
		args = append(args, 1)
	}
	if len(args) < 3 || len(args) > 4 || args[2] == 0 {
		b.fail(x, expr.WrongArguments, "write range([start,] end [, step]), with a step other than 0")
	}
	start, end, step := args[0], args[1], args[2]
	distance, stride := uint64(end-start), uint64(step)
	if step < 0 {
		distance, stride = -distance, -stride
	}
	sql := "SELECT 0L AS id WHERE false"
	if cmp.Compare(end, start) == cmp.Compare(step, 0) {
		sql = fmt.Sprintf(`SELECT %dL + (chunk + i) * %dL AS id FROM explode(sequence(0L, %dL, 1024L)) AS chunks(chunk)
			LATERAL VIEW explode(sequence(0L, 1023L)) offsets AS i WHERE chunk + i <= %[3]dL`, start, step, (distance-1)/stride)
	}
	q, err := syntax.ParseQuery(sql, syntax.Spark)
	b.check(x, err)
	return q
}
