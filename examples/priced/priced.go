// Package priced gives each item in a cart the price that was valid at its time, whichever of the two
// comes first. A price holds from its own time on.
package priced

import (
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/stream"
)

// An Item was put into a cart. It may be a minute out of order, as prices may.
type Item struct {
	User    string
	Product string
	At      time.Time
}

// A Price holds until the next one of its product.
type Price struct {
	Product string
	Cents   int64
	From    time.Time
}

// A Priced is an item with its price, which is null before the product had one.
type Priced struct {
	Item
	Cents *int64
}

// Build is the job.
func Build(g *stream.Graph) error {
	items := stream.Read(g, "items", kafka.Topic("items", stream.JSON[Item]()),
		stream.EventTime(func(i Item) time.Time { return i.At }, time.Minute).Idle(time.Minute))
	prices := stream.Read(g, "prices", kafka.Topic("prices", stream.JSON[Price]()),
		stream.EventTime(func(p Price) time.Time { return p.From }, time.Minute).Idle(time.Minute))
	priced := stream.JoinAsOf(stream.KeyBy(items, func(i Item) string { return i.Product }), stream.KeyBy(prices, func(p Price) string { return p.Product }),
		"priced", func(i Item, p *Price) Priced {
			if p == nil {
				return Priced{Item: i}
			}
			return Priced{i, new(p.Cents)}
		})
	stream.Write(priced, "table", delta.Table("gold/priced"))
	return nil
}
