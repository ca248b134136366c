package dialect

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

func drawAt(t *testing.T, source string, rows ...int64) (values []string) {
	t.Helper()
	in := &table{batch: column.NewBatch(column.NewSchema(column.Col("n", bigint)))}
	for _, row := range rows {
		in.batch.Columns[0].AppendLong(row)
		in.batch.Len++
	}
	x, err := parse(Spark, source)
	must(t, err)
	e, err := Spark.Expr(WithRowNumber(x.(*syntax.Call), &syntax.Column{Name: syntax.NewName("n")}), in.batch.Schema)
	must(t, err)
	v := in.column(t, e)
	for i := range rows {
		values = append(values, string(appendDisplay(nil, cell{v, i})))
	}
	return values
}

// The first rows have Spark's values, and no value depends on which rows were computed before it.
func TestSeededValues(t *testing.T) {
	for _, tt := range []struct{ source, first, second string }{
		{"rand(42)", "0.619189370225", "0.509601884244"},
		{"randn(42)", "2.384479054241", "0.192093404129"},
		{"uniform(5, 105, 3)", "30", "71"},
		{"randstr(16, 3)", "nurJIpH4cmmMnsCG", "fl9YtT5m01trZtIt"},
		{"uuid(123)", "4c99192d-23d6-4d88-b814-a634398120f0", "af506873-3c53-41e3-8354-a24856b8de8a"},
		{"shuffle(array(1, 20, 3, 5), 123)", "[5, 1, 20, 3]", "["},
	} {
		rows := []int64{1, 2, 2, 7, seededRows, seededRows + 1, seededRows + 2, 1 << 40}
		forward := drawAt(t, tt.source, rows...)
		if !strings.HasPrefix(forward[0], tt.first) || !strings.HasPrefix(forward[1], tt.second) {
			t.Errorf("%s starts with %q, want %s and %s", tt.source, forward[:2], tt.first, tt.second)
		}
		slices.Reverse(rows)
		backward := drawAt(t, tt.source, rows...)
		slices.Reverse(backward)
		if !slices.Equal(forward, backward) || slices.Equal(forward[:2], forward[5:7]) {
			t.Errorf("%s is %q, and backward %q; want equal values that do not repeat by run", tt.source, forward, backward)
		}
	}
}

func TestInvalidSeedsAreRefused(t *testing.T) {
	for _, source := range []string{"rand('x')", "uuid(1 div 0)", "uniform(1, 9, '4')", "uniform(null, 9, 4Y)"} {
		x, err := parse(Spark, source)
		must(t, err)
		row := &syntax.Literal{Kind: syntax.Number, Value: "1"}
		_, err = Spark.Expr(WithRowNumber(x.(*syntax.Call), row), column.NewSchema())
		if err == nil || !strings.Contains(err.Error(), "the seed of") {
			t.Errorf("%s: got %v, want an error about the seed", source, err)
		}
	}
}
