package expr

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

func TestExternalGetsOnlyTheRowsThatNeedIt(t *testing.T) {
	var calls [][]int64
	echo := &External{Name: "echo", Parameters: column.NewSchema(column.Col("n", long)), Compute: func(b *column.Batch) (*column.Vector, error) {
		calls = append(calls, b.Columns[0].Longs)
		return b.Columns[0], nil
	}}
	in := column.NewBatch(column.NewSchema(column.Col("a", column.Of(column.KindInteger))))
	for in.Len = 0; in.Len < 4; in.Len++ {
		in.Columns[0].AppendInt(int32(in.Len))
	}
	compile := func(text string) (*Program, error) {
		e, err := Functions{"echo": echo.Function(long, false)}.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return e.Compile(in.Schema, ANSI)
	}
	p, err := compile("CASE WHEN a > 1 THEN echo(a) ELSE echo(7) + 1 END")
	if err != nil || calls != nil {
		t.Fatalf("compiling: %v, with the calls %v", err, calls)
	}
	out, err := p.Column(in, long, "out")
	if err != nil || !slices.Equal(out.Longs, []int64{8, 8, 2, 3}) || !slices.EqualFunc(calls, [][]int64{{2, 3}, {7, 7}}, slices.Equal) {
		t.Errorf("got %v, %v, with the calls %v", out.Longs, err, calls)
	}
	for _, lossy := range []string{"echo(1.5)", "echo(a / 2)", "echo('1')"} {
		if _, err := compile(lossy); err == nil || !strings.Contains(err.Error(), "cast it") {
			t.Errorf("%s: %v", lossy, err)
		}
	}
}
