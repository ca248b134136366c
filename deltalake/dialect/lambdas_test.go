package dialect

import (
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A stored lambda reads the right row and the right variable, also across chunks and under a condition.
func TestStoredLambdas(t *testing.T) {
	batch := column.NewBatch(column.NewSchema(column.Col("x", bigint)))
	for ; batch.Len < 2500; batch.Len++ {
		batch.Columns[0].AppendLong(int64(batch.Len))
	}
	x, err := parse(Spark, "if(x % 3 = 0, -1, aggregate(sequence(0, x % 4), 0L, (t, y) -> t + x * transform(array(y), x -> x + y)[0]) + nvl(try_mod(1, x % 5), 7))")
	must(t, err)
	e, err := Spark.Expr(x, batch.Schema)
	must(t, err)
	e, err = Kernels().FromTree(e.Tree())
	must(t, err)
	p, err := compile(e, batch.Schema)
	must(t, err)
	got, err := p.Column(batch, bigint, "v")
	must(t, err)
	for x := range int64(batch.Len) {
		want := x*(x%4)*(x%4+1) + [...]int64{7, 0, 1, 1, 1}[x%5]
		if x%3 == 0 {
			want = -1
		}
		if got.Longs[x] != want {
			t.Fatalf("row %d is %d, want %d", x, got.Longs[x], want)
		}
	}
}

// A job may declare a function with the name of one that is not reserved.
func TestDeclaredFunctionsComeFirst(t *testing.T) {
	for _, name := range []string{"mask", "median"} {
		own := (&expr.External{Name: name, ID: name, Parameters: column.NewSchema(column.Col("s", text))}).Function(text, false)
		s := Scope{Functions: expr.Functions{name: own}}
		x, err := parse(Spark, name+"('a')")
		must(t, err)
		e, err := s.Expr(x, new(column.Schema))
		must(t, err)
		if IsBuiltin(name) || s.IsAggregate(syntax.NewName(name)) || e.Externals() == nil {
			t.Errorf("%s is not the declared function", name)
		}
	}
}
