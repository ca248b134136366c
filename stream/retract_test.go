package stream_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// A listing is the newest state of a product in a shop. A price of 0 takes it off the list.
type listing struct{ ID, Shop, Price, Seq, Stamp int }

// A quoted is a listing under another type, through which no key can be derived.
type quoted listing

func newestSink[T any](id func(T) int) stream.Sink {
	return stream.Sink{Kind: "mine", Takes: stream.TakesNewest, Hooks: []stream.Hook{stream.BytesHook("key", func(row T) string { return fmt.Sprint(id(row)) })}}
}

// topicOf returns what a compacted topic holds in the end.
func topicOf[T any](h *streamtest.Harness, sink string, id func(T) int) map[int]T {
	rows := map[int]T{}
	for _, c := range streamtest.Changes[T](h, sink) {
		rows[id(c.Row)] = c.Row
		if c.Gone() {
			delete(rows, id(c.Row))
		}
	}
	return rows
}

func listings(g *stream.Graph, name string) stream.Stream[stream.Change[listing]] {
	newest := stream.Last(stream.KeyBy(rowsOf[listing](g, name), func(l listing) int { return l.ID }), name+" newest", func(a, b listing) int { return a.Seq - b.Seq })
	return stream.Filter(newest, name+" listed", func(c stream.Change[listing]) bool { return c.Row.Price != 0 })
}

// Every consumer of retractions ends with what a plain table has, although a function before it stamps
// each row and changes its result in upgrades. No state remains when all rows are deleted.
func TestRetractionsMatchByKey(t *testing.T) {
	for seed := range testenv.Seeds(testenv.Size(12, 48)) {
		r := rand.New(rand.NewPCG(seed, 45))
		factor, clock := 1, 0
		price := func(c stream.Change[listing]) stream.Change[listing] {
			clock++
			c.Row.Price, c.Row.Stamp = c.Row.Price*factor, clock
			return c
		}
		quote := func(c stream.Change[listing]) stream.Change[quoted] {
			return stream.Change[quoted]{Kind: c.Kind, Row: quoted(price(c).Row)}
		}
		id, kind := func(l listing) int { return l.ID }, stream.JoinKind(seed/2%6)
		pair := func(l *listing, shop *quoted) string { return fmt.Sprint(l, shop) }
		h := streamtest.New(t, func(g *stream.Graph) error {
			var rows stream.Stream[stream.Change[listing]]
			if seed%2 == 0 { // the key of Last is followed through the function
				rows = stream.Map(listings(g, "products"), "priced", price)
			} else { // it is lost, and declared again
				rows = stream.Map(stream.Map(listings(g, "products"), "quoted", quote), "priced", func(c stream.Change[quoted]) stream.Change[listing] {
					return stream.Change[listing]{Kind: c.Kind, Row: listing(c.Row)}
				})
				rows = stream.RetractByKey(stream.KeyBy(rows, func(c stream.Change[listing]) int { return c.Row.ID }), "by id")
			}
			stream.Write(rows, "topic", newestSink(id))
			byShop := stream.KeyBy(rows, func(c stream.Change[listing]) int { return c.Row.Shop })
			stream.Discard(stream.Aggregate(byShop, "totals", stream.AllTime(), func(sum *int, c stream.Change[listing]) { *sum += int(c.Sign()) * c.Row.Price },
				func(p stream.Pane[int], sum int) total { return total{Shop: p.Key, Cents: sum} }), "1")
			shops := stream.Map(listings(g, "shops"), "shops quoted", quote) // only the join key identifies these
			stream.Write(shops, "shop topic", newestSink(func(q quoted) int { return q.ID }))
			stream.Discard(stream.JoinAll(byShop, stream.KeyBy(shops, func(c stream.Change[quoted]) int { return c.Row.ID }), "joined", kind, pair), "2")
			return nil
		}, nil, streamtest.Hard(seed))

		tables, seq := map[string]map[int]listing{"products": {}, "shops": {}}, 0
		put := func(source string, rows ...listing) {
			for i := range rows {
				seq++
				rows[i].Seq = seq
				l := rows[i]
				l.Price *= factor
				tables[source][l.ID] = l
				maps.DeleteFunc(tables[source], func(_ int, l listing) bool { return l.Price == 0 })
			}
			streamtest.PushAll(h, source, rows)
		}
		check := func() {
			t.Helper()
			products, shops := topicOf(h, "topic", id), topicOf(h, "shop topic", func(q quoted) int { return q.ID })
			unstamped := func(got, want listing) bool { got.Stamp = 0; return got == want }
			if !maps.EqualFunc(products, tables["products"], unstamped) || !maps.EqualFunc(shops, tables["shops"], func(q quoted, l listing) bool { return unstamped(listing(q), l) }) {
				t.Fatalf("seed %d: the topics have %v and %v, want %v", seed, products, shops, tables)
			}
			sums, totals, joined, used := map[int]int{}, map[total]int{}, map[string]int{}, map[int]bool{}
			for _, l := range products {
				sums[l.Shop] += l.Price
				shop, found := shops[l.Shop]
				used[l.Shop] = true
				switch {
				case found && kind <= stream.FullJoin:
					joined[pair(&l, &shop)]++
				case found && kind == stream.SemiJoin, !found && slices.Contains([]stream.JoinKind{stream.LeftJoin, stream.FullJoin, stream.AntiJoin}, kind):
					joined[pair(&l, nil)]++
				}
			}
			for _, shop := range shops {
				if !used[shop.ID] && (kind == stream.RightJoin || kind == stream.FullJoin) {
					joined[pair(nil, &shop)]++
				}
			}
			for shop, sum := range sums {
				totals[total{Shop: shop, Cents: sum}]++
			}
			if got := remains(t, streamtest.Rows[stream.Change[total]](h, "totals")); !maps.Equal(got, totals) {
				t.Fatalf("seed %d: the totals are %v, want %v", seed, got, totals)
			}
			if got := remains(t, streamtest.Rows[stream.Change[string]](h, "joined")); !maps.Equal(got, joined) {
				t.Fatalf("seed %d: the %v join has %v, want %v", seed, kind, got, joined)
			}
		}
		for range 40 {
			var some []listing
			source, ids := "products", 10
			if r.IntN(4) == 0 {
				source, ids = "shops", 3
			}
			for range r.IntN(6) {
				some = append(some, listing{ID: r.IntN(ids), Shop: r.IntN(3), Price: r.IntN(4)})
			}
			put(source, some...)
			if r.IntN(8) == 0 { // an upgrade
				check()
				h.Rescale(1 + r.IntN(3))
				factor++
			}
		}
		check()
		for n := range 10 {
			put("products", listing{ID: n})
			put("shops", listing{ID: n})
		}
		check()
		for _, op := range []string{"topic changes", "shop topic changes", "totals", "joined"} {
			if n, missed := h.State(op), h.Counter(op, "unmatched_retractions_total"); n != 0 || missed != 0 {
				t.Errorf("seed %d: %q keeps %d rows of state and missed %d retractions", seed, op, n, missed)
			}
		}
	}
}

// Where changes overtake each other, a match by key is taken back when the retracted row arrives.
func TestOvertakingRetractions(t *testing.T) {
	for seed := range testenv.Seeds(40) {
		r := rand.New(rand.NewPCG(seed, 46))
		id := func(w ware) int { return w.ID }
		h := streamtest.New(t, func(g *stream.Graph) error {
			stream.Write(readChanges(g, "wares", ware.time), "topic", newestSink(id))
			return nil
		}, nil, streamtest.Hard(seed))
		changes, left := wares(r, 80)
		r.Shuffle(len(changes), func(i, j int) { changes[i], changes[j] = changes[j], changes[i] })
		for some := range slices.Chunk(changes, 1+r.IntN(9)) {
			streamtest.PushAll(h, "wares", some)
		}
		if got := slices.Collect(maps.Values(topicOf(h, "topic", id))); !maps.Equal(count(got), count(left)) || h.State("topic changes") != 2*len(left) {
			t.Fatalf("seed %d: got %v and %d rows of state, want %v", seed, got, h.State("topic changes"), left)
		}
	}
}

// A service that answers differently for a row and for its retraction leaves no row in the topic.
func TestRetractionsBehindCalls(t *testing.T) {
	for seed := range testenv.Seeds(12) {
		id, answers := func(l listing) int { return l.ID }, 0
		h := streamtest.New(t, func(g *stream.Graph) error {
			stream.Write(stream.Call(listings(g, "products"), "asked", func(_ context.Context, c stream.Change[listing]) (stream.Change[listing], error) {
				answers++
				c.Row.Stamp = answers
				return c, nil
			}), "topic", newestSink(id))
			return nil
		}, nil, streamtest.Shuffle(seed))
		for seq, price := range []int{5, 6, 7, 0} {
			h.Push("products", listing{ID: 1, Price: price, Seq: seq}, listing{ID: 2, Price: price + 1, Seq: seq})
		}
		if got := topicOf(h, "topic", id); len(got) != 1 || got[2].Price != 1 {
			t.Fatalf("seed %d: the topic has %v, want only product 2 at price 1", seed, got)
		}
	}
}

// A static table that is read otherwise after an upgrade replaces its rows.
func TestStaticTableMatchesByKey(t *testing.T) {
	noon := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	h := streamtest.New(t, func(g *stream.Graph) error {
		table := stream.KeyBy(delta.Static[listing](g, "table", "dim/listings"), func(c stream.Change[listing]) int { return c.Row.ID })
		stream.Discard(stream.JoinTable(scattered(g, "orders"), table, "joined", func(_ order, l *listing) int { return l.Price }), "out")
		return nil
	}, nil)
	type row = delta.StaticRow[listing]
	h.Push("table", row{Row: listing{Price: 1}}, row{From: noon, Row: listing{Price: 2}}, row{From: noon, Gone: true, Row: listing{Price: 1, Stamp: 9}})
	h.Push("orders", order{At: noon.Add(-time.Minute)}, order{At: noon})
	h.Drain()
	if got := streamtest.Rows[int](h, "joined"); !slices.Equal(got, []int{1, 2}) {
		t.Errorf("the orders have the prices %v, want 1 and 2", got)
	}
}

// Each operator counts a retraction that finds no row, and a result without a key stays a multiset.
func TestUnmatchedRetractionsAreCounted(t *testing.T) {
	h := streamtest.New(t, func(g *stream.Graph) error {
		rows := readChanges(g, "wares", ware.time)
		byShop := stream.KeyBy(rows, func(c stream.Change[ware]) int { return c.Row.Shop })
		none := stream.KeyBy(readChanges(g, "none", ware.time), func(c stream.Change[ware]) int { return c.Row.Shop })
		stream.Write(rows, "topic", newestSink(func(w ware) int { return w.ID }))
		stream.Discard(stream.JoinAll(byShop, none, "joined", stream.LeftJoin, priced), "1")
		stream.Discard(stream.Aggregate(byShop, "totals", stream.AllTime(), func(*int, stream.Change[ware]) {}, func(stream.Pane[int], int) int { return 0 }), "2")
		best := stream.Best(2, dearest).Replace(func(a, b stream.Change[ware]) bool { return a.Row.ID == b.Row.ID })
		stream.Discard(stream.TopChanges(byShop, "best", best, func(_ stream.Place[int], c stream.Change[ware]) int { return c.Row.ID }), "3")
		stream.Discard(stream.TopChanges(byShop, "best priced", best.Gone(func(c stream.Change[ware]) bool { return c.Row.Price < 0 }), func(_ stream.Place[int], c stream.Change[ware]) int { return c.Row.ID }), "4")
		stream.Discard(stream.RetractByKey(stream.KeyBy(rows, func(c stream.Change[ware]) int { return c.Row.ID }), "by id"), "5")
		return nil
	}, nil)
	h.Push("wares", gone(ware{ID: 1}))
	for _, op := range []string{"topic changes", "joined", "totals", "best", "by id"} {
		if n := h.Counter(op, "unmatched_retractions_total"); n != 1 {
			t.Errorf("%q has counted %d, want 1", op, n)
		}
	}
	if got := streamtest.Rows[stream.Change[int]](h, "best priced"); len(got) != 0 {
		t.Errorf("a ranking with Gone has ranked a retraction: %v", got)
	}
	h.Push("wares", come(ware{ID: 2, Shop: 7}), gone(ware{ID: 3, Shop: 7}))
	if got := streamtest.Rows[stream.Change[string]](h, "joined"); got[len(got)-1] != gone(priced(&ware{ID: 3, Shop: 7}, nil)) {
		t.Errorf("a row without a key was retracted in place of another: %v", got)
	}
}
