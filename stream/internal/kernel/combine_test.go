package kernel

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// However batches are cut and sent, parts have each row once, at the owner of its key and with others of
// its key and slice only. A receiver gets no more than it has room for, and few parts where keys repeat.
func TestCombiner(t *testing.T) {
	type what struct {
		to    int
		key   string
		slice int64
	}
	const groups, slide = 16, 100
	hash, err := hasherOf[string]()
	if err != nil {
		t.Fatal(err)
	}
	for seed := range testenv.Seeds(300) {
		rng := rand.New(rand.NewPCG(seed, 3))
		receivers, keys := 1+rng.IntN(4), []int{3, 20000}[seed%2]
		owner := make([]int32, groups)
		for g := range owner {
			owner[g] = int32(dataflow.OwnerOf(g, groups, receivers))
		}
		r := NewCombiner(typedWindows[string, sale, []int64, string]{
			Key: func(e sale) string { return e.Key }, Size: 3 * slide, Slide: slide,
			Add: func(all *[]int64, e sale) { *all = append(*all, e.N) },
		}.spec())
		got, want, parts := map[what]int64{}, map[what]int64{}, 0
		out, room := make([]spi.Batch, receivers), make([]int, receivers)
		send := func(i int) {
			b := out[i].(*Rows[Part[sale, []int64]])
			for k, p := range b.Values {
				ns := []int64{p.Row.N}
				if p.Sum != nil {
					if ns = p.Sum.Acc; p.Sum.Rows != int64(len(ns)) {
						t.Fatalf("seed %d: a part of %d rows counts %d", seed, len(ns), p.Sum.Rows)
					}
				}
				if h := hash(p.Row.Key); b.Meta.Hashes[k] != h {
					t.Fatalf("seed %d: the hash of %s is %x, want %x", seed, p.Row.Key, b.Meta.Hashes[k], h)
				}
				for _, n := range ns {
					got[what{i, p.Row.Key, floorTo(b.Meta.Times[k], slide)}] += n
				}
				parts++
			}
			b.Reset()
		}
		for i := range out {
			out[i] = r.NewBatch(0)
		}
		n := int64(0)
		for range 60 {
			in := NewRows[sale](0)
			for range rng.IntN(60) {
				e, at := sale{fmt.Sprint(rng.IntN(keys)), 1 << (n % 50)}, rng.Int64N(3*slide)-slide
				in.Add(e, at)
				want[what{int(owner[dataflow.GroupOf(hash(e.Key), groups)]), e.Key, floorTo(at, slide)}] += e.N
				n++
			}
			for from := 0; from < in.Len(); {
				for i := range room {
					room[i] = rng.IntN(6)
				}
				before := lengths(out)
				from += r.Route(in, from, owner, room, out)
				for i, b := range out {
					if b.Len()-before[i] > room[i] {
						t.Fatalf("seed %d: receiver %d got more than its room", seed, i)
					}
					if rng.IntN(8) == 0 {
						send(i)
					}
				}
			}
		}
		for i := range out {
			send(i)
		}
		if !maps.Equal(got, want) {
			t.Fatalf("seed %d: parts have other rows than came:\n got %v\nwant %v", seed, got, want)
		}
		if keys == 3 && parts > int(n)/2 {
			t.Errorf("seed %d: %d rows of 3 keys are %d parts", seed, n, parts)
		}
	}
}

// What a row costs from the sender to its window, as it is and added up first: of keys that hardly
// repeat in a batch, and of few.
func BenchmarkCombineFirst(b *testing.B) {
	for _, keys := range []int64{1 << 17, 1000, 16} {
		spec := typedWindows[int64, int64, int64, int64]{
			Key: func(n int64) int64 { return n * 7919 % keys }, Size: 1 << 20, Slide: 1 << 20,
			Add: func(a *int64, _ int64) { *a++ }, Merge: func(a *int64, n int64) { *a += n },
			Result: func(_, _, _ int64, _ bool, a *int64) int64 { return *a },
		}
		for how, make := range map[string]func() (spi.Router, spi.Runner, error){
			"plain": func() (spi.Router, spi.Runner, error) {
				x, err := panesOf(spec, new(Sides))
				return NewHashRouter(keyFuncOf(spec.Key)), x, err
			},
			"first": func() (spi.Router, spi.Runner, error) {
				return NewCombiner(spec.spec()), NewCombined(spec.spec(), new(Sides)), nil
			},
		} {
			b.Run(fmt.Sprintf("%d/%s", keys, how), func(b *testing.B) {
				r, x, err := make()
				h := &memHost{states: windowStates(reflect.TypeFor[int64]()), owned: dataflow.KeyGroups{To: 128}, total: 128, wm: dataflow.MinTime, room: 1 << 60}
				if err == nil {
					err = x.Open(h, nil)
				}
				if err != nil {
					b.Fatal(err)
				}
				in, at := NewRows[int64](1024), int64(0)
				owner, room, out := [128]int32{}, []int{1024}, []spi.Batch{r.NewBatch(1024)}
				for b.Loop() {
					in.Reset()
					for range 1024 {
						in.Add(at, at)
						at++
					}
					r.Route(in, 0, owner[:], room, out)
					if _, err := x.Step(0, out[0], 0); err != nil {
						b.Fatal(err)
					}
					out[0].Reset()
					if at%(1<<20) == 0 {
						if _, err := x.Advance(at, 1<<40); err != nil {
							b.Fatal(err)
						}
						h.wm = at
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(at), "ns/row")
			})
		}
	}
}
