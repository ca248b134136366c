// Package gold keeps a row for each shop with what silver has of it.
package gold

import (
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/examples/medallion"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/agg"
)

type sums struct {
	Orders agg.Count
	Amount agg.DecimalSum
}

// Build is the job.
func Build(g *stream.Graph) error {
	orders := stream.Read(g, "silver", delta.Read[medallion.Order]("silver/orders"))
	totals := stream.Aggregate(stream.KeyBy(orders, func(o medallion.Order) string { return o.Shop }), "totals", stream.AllTime(),
		func(s *sums, o medallion.Order) { s.Orders.Add(); s.Amount.Add(o.Amount) },
		func(p stream.Pane[string], s sums) medallion.Total {
			return medallion.Total{Shop: p.Key, Orders: s.Orders.Value(), Amount: s.Amount.Value()}
		})
	stream.Write(totals, "gold", delta.Table("gold/shops", delta.Key("shop")))
	return nil
}
