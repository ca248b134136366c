package nexmark

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/stream"
)

// Q6 averages, whenever an auction has expired, what its seller got for the last ten of them
// that were sold.
//
//	SELECT seller, id AS auction, avg(final) OVER (PARTITION BY seller ORDER BY expires, id ROWS 9 PRECEDING) FROM
//	  (SELECT a.id, a.seller, a.expires, max(b.price) AS final FROM auction a JOIN bid b ON a.id = b.auction
//	   WHERE b.date_time BETWEEN a.date_time AND a.expires GROUP BY a.id, a.seller, a.expires)
func Q6(g *stream.Graph) error {
	events := Events(g)
	final := Sold(lots(events, func(a *Auction) int64 { return a.Seller }), prices(events), time.Microsecond)
	bySeller := stream.KeyBy(final, func(s sold[int64, struct{}]) int64 { return s.Lot.Row })
	return Answer(g, stream.Actors(bySeller, "last ten", func() *lastTen { return new(lastTen) }))
}

// lastTen is what a seller got. Sales come in any order, so they wait until none that is
// earlier can come.
type lastTen struct {
	Waiting []final
	Prices  []int64 // at most ten, the newest last
}

type final struct{ Expires, Auction, Price int64 }

// Receive lets a sale wait for its turn.
func (l *lastTen) Receive(ctx stream.Context[Q6Row], s sold[int64, struct{}]) {
	l.Waiting = append(l.Waiting, final{s.Lot.Expires, s.Lot.ID, s.Bid.Price})
	if len(l.Waiting) == 1 || s.Lot.Expires < l.Waiting[0].Expires {
		ctx.SetTimer("turn", time.UnixMicro(s.Lot.Expires+2)) // its own time is a microsecond after it expired
	}
	slices.SortFunc(l.Waiting, func(a, b final) int {
		return cmp.Or(cmp.Compare(a.Expires, b.Expires), cmp.Compare(a.Auction, b.Auction))
	})
}

// OnTimer emits an average for each sale whose turn has come.
func (l *lastTen) OnTimer(ctx stream.Context[Q6Row], _ string, at time.Time) {
	for len(l.Waiting) > 0 && (l.Waiting[0].Expires+2 <= at.UnixMicro() || ctx.Ended()) {
		f := l.Waiting[0]
		l.Waiting = l.Waiting[1:]
		if len(l.Prices) == 10 {
			l.Prices = l.Prices[1:]
		}
		l.Prices = append(l.Prices, f.Price)
		sum := int64(0)
		for _, p := range l.Prices {
			sum += p
		}
		ctx.Emit(Q6Row{stream.KeyOf[int64](ctx), f.Auction, sum / int64(len(l.Prices))})
	}
	if len(l.Waiting) > 0 {
		ctx.SetTimer("turn", time.UnixMicro(l.Waiting[0].Expires+2))
	}
}

// A Q6Row is what a seller got for an auction and up to nine before, on average.
type Q6Row struct {
	Seller   int64 `json:"seller" parquet:"seller"`
	Auction  int64 `json:"auction" parquet:"auction"`
	AvgFinal int64 `json:"avg_final" parquet:"avg_final"`
}
