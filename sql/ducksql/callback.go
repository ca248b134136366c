package ducksql

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/udf"
)

// A Callback is a function that DuckDB calls for what it would compute differently.
//
// The query calls the function with the name Function, of which there is one for each result type. The first argument
// is the callback's position in Query.Callbacks, and the others are Arguments.
type Callback struct {
	Arguments *column.Schema
	Result    *column.Type
	Volatile  bool // DuckDB must not share a result among rows with equal arguments
	// Compute returns a result for each row. It is safe for concurrent use.
	Compute func(arguments *column.Batch) (*column.Vector, error)
}

// Function returns the name under which DuckDB must know the callback.
func (c *Callback) Function() string {
	if c.Volatile {
		return "weir: volatile " + TypeName(c.Result)
	}
	return "weir: " + TypeName(c.Result)
}

// call returns the call of a callback. Callbacks of equal meaning are one, so equal expressions have equal texts.
func (p *printer) call(meaning string, result *column.Type, args []value, compute func(*column.Batch) (*column.Vector, error)) value {
	return p.invoke(meaning, &Callback{Arguments: schemaOf(args), Result: result, Compute: compute}, args)
}

func (p *printer) invoke(meaning string, c *Callback, args []value) value {
	key := fmt.Sprintf("%s of %s as %s", meaning, c.Arguments.Struct(), c.Result)
	at, ok := p.known[key]
	if !ok {
		at, p.known[key] = len(p.callbacks), len(p.callbacks)
		p.callbacks = append(p.callbacks, c)
	}
	all := append([]value{{text: fmt.Sprint(at)}}, args...)
	v := derived(quote(c.Function())+"("+joinValues(all, ", ")+")", c.Result, args...)
	v.traits |= fails
	return v
}

func argumentName(i int) string { return fmt.Sprint("argument", i+1) }

func schemaOf(args []value) *column.Schema {
	s := new(column.Schema)
	for i, a := range args {
		s.Fields = append(s.Fields, column.Col(argumentName(i), a.typ))
	}
	return s
}

// An evaluation is an expression that the evaluator computes from the values of its columns.
type evaluation struct {
	meaning string
	args    []value
	program func() (*expr.Program, error)
}

func (in *inputs) evaluation(e *expr.Expr) evaluation {
	var args []value
	names := map[string]string{}
	var rename func(e *expr.Expr) *expr.Expr
	rename = func(e *expr.Expr) *expr.Expr {
		c := *e
		if e.Op == "col" {
			if names[e.Name[0]] == "" {
				names[e.Name[0]], args = argumentName(len(args)), append(args, in.values[e.Path[0]])
			}
			c.Name = append([]string{names[e.Name[0]]}, e.Name[1:]...)
		}
		c.Args = make([]*expr.Expr, len(e.Args))
		for i, a := range e.Args {
			c.Args[i] = rename(a)
		}
		return &c
	}
	renamed := rename(e)
	return evaluation{fmt.Sprint(renamed.Format(), renamed.Tree()), args, sync.OnceValues(func() (*expr.Program, error) { return renamed.Compile(schemaOf(args), expr.ANSI) })}
}

func (x evaluation) column(b *column.Batch, t *column.Type) (*column.Vector, error) {
	program, err := x.program()
	if err != nil {
		return nil, err
	}
	return program.Column(b, t, "result")
}

// evaluated returns a bound expression as a callback.
func (in *inputs) evaluated(e *expr.Expr) value {
	x, t := in.evaluation(e), e.Type()
	c := &Callback{Arguments: schemaOf(x.args), Result: t, Volatile: in.callsPySpark(e)}
	c.Compute = func(b *column.Batch) (*column.Vector, error) { return x.column(b, t) }
	return in.invoke(x.meaning, c, x.args)
}

// callsPySpark reports whether an expression calls a UDF of PySpark. Those count as deterministic by default, but Spark
// calls them for each row, and scripts rely on that in udf(lambda: str(uuid4())).
func (p *printer) callsPySpark(e *expr.Expr) bool {
	return len(p.Scope.Functions) > 0 && slices.ContainsFunc(e.Externals(), func(id string) bool {
		f := p.Scope.Functions[id]
		return f != nil && f.External().Parameters == nil
	})
}

// tolerant returns a bound expression that is null where it would fail, and the condition that it does not fail.
func (in *inputs) tolerant(e *expr.Expr) (v, succeeds value) {
	x, t := in.evaluation(e), e.Type()
	var halve func(b *column.Batch, values, good *column.Vector) error
	halve = func(b *column.Batch, values, good *column.Vector) error {
		computed, err := x.column(b, t)
		switch {
		case err == nil:
			values.Gather(computed, column.AllRows(b.Len))
			for range b.Len {
				good.AppendBool(true)
			}
		case udf.IsFailure(err):
			return err
		case b.Len == 1:
			values.AppendNull()
			good.AppendBool(false)
		default:
			if err := halve(b.Slice(0, b.Len/2), values, good); err != nil {
				return err
			}
			return halve(b.Slice(b.Len/2, b.Len), values, good)
		}
		return nil
	}
	both := func(which int) func(*column.Batch) (*column.Vector, error) {
		return func(b *column.Batch) (*column.Vector, error) {
			results := [2]*column.Vector{column.NewVector(t), column.NewVector(boolean)}
			return results[which], halve(b, results[0], results[1])
		}
	}
	v, succeeds = in.call("try "+x.meaning, t, x.args, both(0)), in.call("succeeds "+x.meaning, boolean, x.args, both(1))
	v.traits &^= fails | overflows
	return v, succeeds
}

// average divides a sum of decimals by a count, and rounds once. DuckDB would divide them as doubles.
func (p *printer) average(sum, count value, t *column.Type) value {
	return p.call("average", t, []value{sum, count}, func(b *column.Batch) (*column.Vector, error) {
		sums, counts, out := b.Columns[0], b.Columns[1], column.NewVector(t)
		for i := range b.Len {
			if sums.Null(i) {
				out.AppendNull()
				continue
			}
			mean, ok := sums.Decimals[i].Div(column.DecimalFromInt64(counts.Longs[i]), t.Scale-sum.typ.Scale)
			if !ok || !mean.Fits(t.Precision) {
				return nil, fmt.Errorf("%w: an average does not fit a %s: cast the values to double", expr.ErrOverflow, t)
			}
			out.AppendDecimal(mean)
		}
		return out, nil
	})
}

// folded computes an aggregate function that DuckDB lacks from the list of a group's values.
func (p *printer) folded(f *expr.Aggregate, list value) value {
	return p.call("fold "+f.Function+fmt.Sprint(f.Distinct), f.Type, []value{list}, func(b *column.Batch) (*column.Vector, error) {
		lists, out := b.Columns[0], column.NewVector(f.Type)
		for i := range b.Len {
			var slot expr.Slot
			var tail expr.Tail
			for k := lists.Offsets[i]; k < lists.Offsets[i+1]; k++ {
				if err := f.Add(&slot, &tail, lists.Children[0], int(k)); err != nil {
					return nil, err
				}
			}
			if err := f.Result(out, &slot, &tail); err != nil {
				return nil, err
			}
		}
		return out, nil
	})
}

// readable returns the text of a variant or an interval.
func (p *printer) readable(v value) value {
	return p.call("text", varchar, []value{v}, func(b *column.Batch) (*column.Vector, error) {
		in, out := b.Columns[0], column.NewVector(varchar)
		for i := range b.Len {
			switch {
			case in.Null(i):
				out.AppendNull()
			case in.Type.IsInterval():
				out.AppendString(column.ScalarAt(in, i).Text())
			default:
				whole, _, err := in.VariantAt(i)
				if err != nil {
					return nil, err
				}
				out.AppendString(strings.ToValidUTF8(whole.String(), "\ufffd"))
			}
		}
		return out, nil
	})
}
