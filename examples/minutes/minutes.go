// Package minutes sums revenue per category and minute in two ways. In append mode a minute's row is
// written once, when the minute is over. In update mode it is there with the first sale, and changes.
package minutes

import (
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/stream"
)

// A Sale may be ten seconds out of order.
type Sale struct {
	Category string
	Cents    int64
	At       time.Time
}

// A Revenue is what a category sold in a minute.
type Revenue struct {
	Category string
	Minute   time.Time
	Cents    int64
}

func add(cents *int64, s Sale)                           { *cents += s.Cents }
func merge(cents *int64, more int64)                     { *cents += more }
func revenue(p stream.Pane[string], cents int64) Revenue { return Revenue{p.Key, p.Start, cents} }

// Build is the job.
func Build(g *stream.Graph) error {
	sales := stream.Read(g, "sales", kafka.Topic("sales", stream.JSON[Sale]()),
		stream.EventTime(func(s Sale) time.Time { return s.At }, 10*time.Second).Idle(time.Minute))
	byCategory, minute := stream.KeyBy(sales, func(s Sale) string { return s.Category }), stream.Tumbling(time.Minute)
	stream.Write(stream.Windowed(byCategory, "final", minute, add, merge, revenue), "append", delta.Table("gold/minutes"))
	stream.Write(stream.Aggregate(byCategory, "so far", minute, add, revenue), "update", delta.Table("gold/minutes_so_far", delta.Key("category", "minute")))
	return nil
}
