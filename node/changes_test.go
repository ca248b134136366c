package node

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
)

// A product's sales in a shop, and its rank among the shop's best.
type product struct {
	Shop          string
	Product, Sold int64
	Rank          int64
}

func moreSold(a, b stream.Change[product]) int {
	return cmp.Or(cmp.Compare(b.Row.Sold, a.Row.Sold), cmp.Compare(a.Row.Product, b.Row.Product))
}

func productOf(s sale) product { return product{Shop: s.Shop, Product: s.ID * s.ID % 97} }

// bestJob keeps a table of sums and one of the best of them, both of which change all the time.
func bestJob(g *stream.Graph) error {
	rows := stream.Read(g, "sales", gen.Sequence(sales, saleOf, gen.Splits(3), gen.Rate(15_000)))
	sold := stream.Aggregate(stream.KeyBy(rows, productOf), "sold", stream.AllTime(), func(n *int64, s sale) { *n += s.ID },
		func(p stream.Pane[product], n int64) product { p.Key.Sold = n; return p.Key })
	stream.Write(sold, "sold table", delta.Table("sold", delta.Key("shop", "product")))
	best := stream.TopChanges(stream.KeyBy(sold, func(c stream.Change[product]) string { return c.Row.Shop }), "best",
		stream.Best(3, moreSold).Replace(func(a, b stream.Change[product]) bool { return a.Row.Product == b.Row.Product }),
		func(p stream.Place[string], c stream.Change[product]) product {
			c.Row.Rank = int64(p.Rank)
			return c.Row
		})
	stream.Write(best, "best table", delta.Table("best", delta.Key("shop", "rank"))).Parallelism(2)
	return nil
}

// Tables of results that change are in the end what the whole input gives, over a restart of the
// cluster and at any parallelism.
func TestTablesOfChanges(t *testing.T) {
	testenv.QuickPart(t, "race", "random")
	sums, shops, want := map[product]int64{}, map[string][]stream.Change[product]{}, map[string]map[product]bool{"sold": {}, "best": {}}
	for i := range int64(sales) {
		sums[productOf(saleOf(i))] += i
	}
	for p, n := range sums {
		p.Sold = n
		want["sold"][p] = true
		shops[p.Shop] = append(shops[p.Shop], stream.Inserted(p))
	}
	for _, rows := range shops {
		slices.SortFunc(rows, moreSold)
		for i, c := range rows[:3] {
			c.Row.Rank = int64(i + 1)
			want["best"][c.Row] = true
		}
	}
	for _, parallelism := range []int{1, 4} {
		dir := overRestart(t, bestJob, parallelism)
		for name, want := range want {
			got := map[product]bool{}
			for row, err := range deltalake.Read[product](t.Context(), tableOf(t, dir, name).Latest(), deltalake.ScanOptions{}) {
				if err != nil {
					t.Fatal(err)
				}
				if got[row] {
					t.Errorf("parallelism %d: table %s has %+v twice", parallelism, name, row)
				}
				got[row] = true
			}
			if !maps.Equal(got, want) {
				t.Errorf("parallelism %d: table %s has %d rows, want %d: %v", parallelism, name, len(got), len(want), got)
			}
		}
	}
}
