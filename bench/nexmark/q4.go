package nexmark

import (
	"time"

	"github.com/weirstream/weir/stream"
)

// Q4 averages what auctions of each category were sold for. An auction counts when it has
// expired, and its state is freed then.
//
//	SELECT category, avg(final) FROM
//	  (SELECT a.id, a.category, max(b.price) AS final FROM auction a JOIN bid b ON a.id = b.auction
//	   WHERE b.date_time BETWEEN a.date_time AND a.expires GROUP BY a.id, a.category)
//	GROUP BY category
func Q4(g *stream.Graph) error {
	events := Events(g)
	final := Sold(lots(events, func(a *Auction) int64 { return a.Category }), prices(events), time.Microsecond)
	byCategory := stream.KeyBy(final, func(s sold[int64, struct{}]) int64 { return s.Lot.Row })
	return Answer(g, stream.Actors(byCategory, "average", func() *average { return new(average) }))
}

type average struct{ Sum, Count int64 }

// Receive counts an auction and emits the average as it is now.
func (a *average) Receive(ctx stream.Context[Q4Row], s sold[int64, struct{}]) {
	a.Sum += s.Bid.Price
	a.Count++
	ctx.Emit(Q4Row{s.Lot.Row, a.Sum / a.Count})
}

// A Q4Row is the newest average of a category.
type Q4Row struct {
	Category int64 `json:"category" parquet:"category"`
	AvgFinal int64 `json:"avg_final" parquet:"avg_final"`
}
