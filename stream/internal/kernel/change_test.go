package kernel

import (
	"iter"
	"math/rand/v2"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// changeOf is the kind of change that the tests give to row v.
func changeOf(v int) dataflow.ChangeKind { return dataflow.ChangeKind(v % 4) }

func changing(r *rand.Rand, n int) *Rows[int] {
	in := NewRows[int](n)
	for range n {
		v := r.IntN(100)
		in.Add(v, int64(v))
		in.Meta.SetChange(len(in.Values)-1, changeOf(v))
	}
	return in
}

// What a row does to the row of its key stays with it, through every operator that
// keeps nothing and through every router, however small the room is.
func TestChangesStayWithTheirRows(t *testing.T) {
	r := rand.New(rand.NewPCG(21, 1))
	rows := 0
	check := func(what string, b spi.Batch) {
		t.Helper()
		for i, v := range b.(*Rows[int]).Values {
			rows++
			if got := b.Head().Change(i); got != changeOf(v) {
				t.Fatalf("%s: row %d is told as %s, want %s", what, v, got, changeOf(v))
			}
		}
	}
	twice := func(v int) iter.Seq[int] { return func(yield func(int) bool) { _ = yield(v) && yield(v+4) } }
	side := new(int)
	operators := map[string]func() spi.Runner{
		"map":     func() spi.Runner { return mapOf(func(v int) int { return v + 8 }) },
		"filter":  func() spi.Runner { return filterOf(func(v int) bool { return v%3 != 0 }) },
		"flatmap": func() spi.Runner { return NewFlatMap(twice) },
		"process": func() spi.Runner {
			sides := new(Sides)
			sides.Add(side, NewPort(1, RowsOf[int]()))
			return NewProcess(RowsOf[int](), RowsOf[int](), func(e *Emission, row unsafe.Pointer) {
				v := *(*int)(row)
				e.Main.Rows().(*Rows[int]).Add(v, e.Sides.At)
				EmitSide(e.Sides, side, "side", v+12)
			}, sides)
		},
	}
	for name, operator := range operators {
		op, h := operator(), &memHost{sent: func(_ int, b spi.Batch) { check(name, b) }}
		if err := op.Open(h, nil); err != nil {
			t.Fatal(err)
		}
		for range 50 {
			in := changing(r, r.IntN(60))
			for from := 0; from < in.Len(); {
				h.room = 2 + r.IntN(20)
				n, err := op.Step(0, in, from)
				if err != nil {
					t.Fatal(err)
				}
				from += n
			}
		}
	}
	owner := []int32{0, 1, 2, 1}
	routers := map[string]spi.Router{
		"hash":      NewHashRouter(keyFuncOf(func(v int) int { return v })),
		"rebalance": NewRebalance(RowsOf[int]()), "broadcast": NewBroadcast(RowsOf[int]()),
	}
	for name, router := range routers {
		for range 100 {
			in := changing(r, r.IntN(60))
			for from := 0; from < in.Len(); {
				out, room := make([]spi.Batch, 3), make([]int, 3)
				for i := range out {
					out[i], room[i] = changing(r, r.IntN(3)), 1+r.IntN(30)
				}
				from += router.Route(in, from, owner, room, out)
				for _, o := range out {
					check(name, o)
				}
			}
		}
	}
	if rows < 10_000 {
		t.Errorf("only %d rows were compared", rows)
	}
}
