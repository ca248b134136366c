package dialect

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A table is the input of expressions.
type table struct {
	Columns string
	Rows    [][]any
	batch   *column.Batch
}

func loadTable(t testing.TB) *table {
	data, err := os.ReadFile("testdata/rows.json")
	must(t, err)
	in := new(table)
	must(t, json.Unmarshal(data, in))
	defs, err := syntax.ParseColumns(in.Columns, syntax.Flink)
	must(t, err)
	schema := new(column.Schema)
	for _, d := range defs {
		typ, err := Flink.Type(d.Type)
		must(t, err)
		schema.Fields = append(schema.Fields, column.Col(d.Name.Name, typ))
	}
	in.batch = column.NewBatch(schema)
	in.batch.Len = len(in.Rows)
	for _, row := range in.Rows {
		for k, x := range row {
			v, err := column.VariantOf(x)
			must(t, err)
			s, err := v.Scalar()
			if err != nil || !in.batch.Columns[k].AppendScalar(s) {
				t.Fatalf("%v is no %s", x, schema.Fields[k].Type)
			}
		}
	}
	return in
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// failed is the value of a row for which an expression has an error.
const failed = "!"

func parse(d Dialect, text string) (syntax.Expr, error) {
	if refused := d.CheckStrings(text); refused != nil {
		return nil, refused[0]
	}
	lexicon := syntax.Spark
	if d == Flink {
		lexicon = syntax.Flink
	}
	return syntax.ParseExpr(text, lexicon)
}

// compute returns the type and the values of an expression, or why it is refused.
func (in *table) compute(t testing.TB, d Dialect, text string) (*column.Type, []any, error) {
	x, err := parse(d, text)
	if err != nil {
		return nil, nil, err
	}
	batch := in.batch
	var e *expr.Expr
	if call, ok := x.(*syntax.Call); ok && d.IsAggregate(call.Name) {
		e, batch, err = in.aggregate(t, d, call)
	} else {
		e, err = d.Expr(x, batch.Schema)
	}
	if err != nil {
		return nil, nil, err
	}
	e, err = Kernels().FromTree(e.Tree()) // as a stored plan does
	must(t, err)
	p, err := compile(e, batch.Schema)
	if err != nil {
		t.Fatalf("%s is bound to %s: %v", text, e.Format(), err)
	}
	values := make([]any, batch.Len)
	all, err := p.Column(batch, p.Type(), "")
	for i := range values {
		if err == nil {
			values[i] = plain(all, i)
			continue
		}
		row := column.NewBatch(batch.Schema)
		for k, v := range batch.Columns {
			row.Columns[k].AppendFrom(v, i)
		}
		row.Len, values[i] = 1, failed
		if one, err := p.Column(row, p.Type(), ""); err == nil {
			values[i] = plain(one, 0)
		}
	}
	return p.Type(), values, nil
}

// aggregate returns the results of a function's calls as one row, and the expression of its value.
func (in *table) aggregate(t testing.TB, d Dialect, x *syntax.Call) (*expr.Expr, *column.Batch, error) {
	a, err := Scope{Dialect: d}.Aggregate(x, in.batch.Schema)
	if err != nil {
		return nil, nil, err
	}
	out := &column.Batch{Schema: new(column.Schema), Len: 1}
	var results []*expr.Expr
	for k, c := range a.Calls {
		values, kept := in.column(t, c.Argument), in.column(t, c.Filter)
		f, err := expr.NewAggregate(expr.AggregateCall{Function: c.Function, Argument: values.Type, Distinct: c.Distinct})
		if err != nil {
			return nil, nil, err
		}
		if c.Wide {
			f.Type = column.DecimalOf(column.MaxPrecision, f.Type.Scale)
		}
		var slot expr.Slot
		var tail expr.Tail
		for i := range values.Len {
			if !kept.Null(i) && kept.Bools[i] {
				must(t, f.Add(&slot, &tail, values, i))
			}
		}
		result := column.NewVector(f.Type)
		must(t, f.Result(result, &slot, &tail))
		name := fmt.Sprint("call", k)
		out.Schema.Fields, out.Columns = append(out.Schema.Fields, column.Col(name, f.Type)), append(out.Columns, result)
		results = append(results, &expr.Expr{Op: "col", Name: []string{name}})
	}
	if a.Result == nil {
		return results[0], out, nil
	}
	return a.Result(results), out, nil
}

// column computes an expression; nil is TRUE.
func (in *table) column(t testing.TB, e *expr.Expr) *column.Vector {
	if e == nil {
		e = literal(column.BoolOf(true)).e
	}
	p, err := compile(e, in.batch.Schema)
	must(t, err)
	v, err := p.Column(in.batch, p.Type(), "")
	must(t, err)
	return v
}

// plain returns a value as nil, a bool, a string, a slice or a map.
func plain(v *column.Vector, i int) any {
	if v.Null(i) {
		return nil
	}
	parts := []any{}
	switch x := column.ScalarAt(v, i); v.Type.Kind {
	case column.KindBoolean:
		return v.Bools[i]
	case column.KindBinary:
		return hex.EncodeToString(v.Bytes(i))
	case column.KindFloat:
		return column.FormatFloat(x.Real, 32)
	case column.KindTimestamp, column.KindTimestampNTZ:
		return time.UnixMicro(x.Int).UTC().Format("2006-01-02 15:04:05.000000")
	case column.KindMap:
		entries := map[string]any{}
		for k := int(v.Offsets[i]); k < int(v.Offsets[i+1]); k++ {
			entries[fmt.Sprint(plain(v.Children[0], k))] = plain(v.Children[1], k)
		}
		return entries
	case column.KindList:
		for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
			parts = append(parts, plain(v.Children[0], int(k)))
		}
	case column.KindStruct:
		for _, field := range v.Children {
			parts = append(parts, plain(field, i))
		}
	default:
		return x.Text()
	}
	return parts
}
