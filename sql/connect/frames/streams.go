package frames

import (
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// StreamPrefix begins the names of the views that stand for the sources of streams.
const StreamPrefix = "weir: stream "

// These begin the aliases of the row numbers by which a stream is deduplicated.
const (
	FirstRow                = "first row"
	FirstRowWithinWatermark = "first within watermark"
)

// StreamName returns the name of the source of a stream that a node reads, or "".
func StreamName(n syntax.Node) string {
	if t, ok := n.(*syntax.TableName); ok && len(t.Name) == 1 && strings.HasPrefix(t.Name[0].Name, StreamPrefix) {
		return t.Name[0].Name
	}
	return ""
}

// ReadsStream reports whether a tree names the source of a stream.
func ReadsStream(tree syntax.Node) (found bool) {
	syntax.Walk(tree, func(n syntax.Node) bool {
		found = found || StreamName(n) != ""
		return !found
	})
	return found
}

// withWatermark has no effect on a batch.
func (d *dataset) withWatermark(m *wire.WithWatermark) {
	found := d.scope().lookup(m.EventTime, nil)
	if !d.streaming {
		return
	}
	if found.Type.Kind != column.KindTimestamp {
		mistake("EVENT_TIME_IS_NOT_ON_TIMESTAMP_TYPE",
			"the event time %s must be a column of type timestamp: select or cast it first", m.EventTime)
	}
	amount := strings.TrimPrefix(strings.ToLower(strings.TrimSpace(m.DelayThreshold)), "interval ")
	delay := &syntax.Interval{Value: &syntax.Literal{Kind: syntax.String, Value: amount}}
	if _, err := d.probe(selecting(delay)); err != nil {
		mistake("CANNOT_PARSE_INTERVAL", "%q is no interval: write one such as \"10 minutes\"", m.DelayThreshold)
	}
	d.wrap()
	d.block.From[0] = &syntax.Watermarked{Table: d.block.From[0], X: d.place(found.ref()), Delay: delay}
	d.wrap()
}

// deduplicateStream keeps the first row of each key to arrive.
func (d *dataset) deduplicateStream(keys []named, withinWatermark bool) {
	d.wrap()
	for _, c := range d.columns {
		// Otherwise, as in Spark, late rows are dropped only if something reads the event time afterwards.
		if withinWatermark && c.Type.Kind == column.KindTimestamp {
			d.place(c.ref())
		}
	}
	name := FirstRow
	if withinWatermark {
		name = FirstRowWithinWatermark
	}
	number := d.compute(as(over(call("row_number"), refs(keys), []*syntax.Order{{X: call("proctime")}}), name))
	d.where(infix(number.ref(), "=", integer(1)))
}
