package aggregate

import (
	"testing"

	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

// weir why gets the name of a hot key from the router.
func TestRoutersShowKeysAsSQL(t *testing.T) {
	p := newPlan(t)
	in := p.Input("a", false)
	p.Node("totals", plan.Aggregate{Keys: []string{"ak", "av"}}, in)
	job := p.Start().Job()
	g := job.Graph()
	router, err := job.NewRouter(g.In("totals")[0])
	operator.Must(err)
	b := router.NewBatch(1)
	*(*partial)(b.Extend(1)) = partial{Key: rowkey.BinaryOf([]int{0, 1})(fact{K: 7, V: -1}.Row(in.Schema))}
	if got := router.(spi.Keyer).Key(b, 0); got != "(7, NULL)" {
		t.Errorf("the key is %s", got)
	}
}
