package exec

import (
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

func TestKeysAreShownAsSQL(t *testing.T) {
	const seven = "\x01\x80\x00\x00\x00\x00\x00\x00\x07"
	id, name := column.Col("id", longType), column.Col("name", column.Of(column.KindString))
	check := func(key any, want string, fields ...column.Field) {
		t.Helper()
		if got := keyText(fields, key); got != want {
			t.Errorf("%q is shown as %s, want %s", key, got, want)
		}
	}
	check("", "()")
	check(longKey{Value: -7}, "-7", id)
	check(seven+"\x01it's\x00\x00", "(7, 'it''s')", id, name)
	check("\x00\x01\n\x00\x00", "(NULL, X'0a')", id, name)
	check(unmatchable, "NULL", id, name)
	check(seven, "DATE '1970-01-08'", column.Col("day", column.Of(column.KindDate)))
	check("\x01\x01\x01"+seven+"\x00", "ARRAY[ROW(7)]", column.Col("all", column.ListOf(column.StructOf(id))))
}

// weir why gets the name of a hot key from the router.
func TestRoutersShowKeysAsSQL(t *testing.T) {
	p := &testPlan{t: t}
	in := p.input("a", false)
	p.add("totals", plan.Aggregate{Keys: []string{"ak", "av"}}, in)
	job := p.start().Job()
	g := job.Graph()
	router, err := job.NewRouter(g.In("totals")[0])
	must(err)
	b := router.NewBatch(1)
	*(*partial)(b.Extend(1)) = partial{Key: binaryKeyOf([]int{0, 1})(fact{K: 7, V: -1}.row(in.Schema))}
	if got := router.(spi.Keyer).Key(b, 0); got != "(7, NULL)" {
		t.Errorf("the key is %s", got)
	}
}
