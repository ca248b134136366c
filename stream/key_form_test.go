package stream_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/agg"
	"github.com/weirstream/weir/stream/streamtest"
)

type band struct {
	Name   string
	Limits [2]stream.Decimal
}

var feeRules = stream.NewRules("rules", func(r rated) stream.Decimal { return r.Rate })

type feeFinder struct{}

func (*feeFinder) Receive(ctx stream.Context[string], r rated) {
	rule, _ := feeRules.Get(ctx, r.Rate)
	ctx.Emit(fmt.Sprint(rule.Fee, " of ", feeRules.Len(ctx)))
}

// Equal decimals are one key wherever they stand in it, in every subtask and after every restore.
func TestEqualDecimalsAreOneKey(t *testing.T) {
	const long = "-1234567890123456789012345678.9"
	for seed := range uint64(4) {
		h := streamtest.New(t, func(g *stream.Graph) error {
			rows := rowsOf[rated](g, "rates")
			byBand := stream.KeyBy(rows, func(r rated) band { return band{"b", [2]stream.Decimal{r.Fee, r.Rate}} })
			type fees = agg.Distinct[stream.Decimal]
			stream.Discard(stream.Windowed(byBand, "bands", stream.Tumbling(time.Hour), func(d *fees, r rated) { d.Add(r.Rate) }, (*fees).Merge,
				func(p stream.Pane[band], d fees) string { return fmt.Sprint(p.Key.Limits, d.Value()) }, stream.CombineFirst()), "1")
			stream.Discard(stream.WithBroadcast(together(rowsOf[rated](g, "asks")), rows, feeRules, "fees", func() *feeFinder { return new(feeFinder) }), "2")
			return nil
		}, nil, streamtest.Hard(seed))
		h.Push("rates", rate("100", "0"), rate("100.00", "0.000"), rate("10", "0"))
		h.Push("rates", rate(long, "2.50"), rate(long+"000", "2.5"))
		h.Push("asks", rate(long+"0", "0"))
		h.Drain()
		sameRows(t, seed, streamtest.Rows[string](h, "bands"), []string{"[0 100] 1", "[0 10] 1", "[2.5 " + long + "] 1"})
		sameRows(t, seed, streamtest.Rows[string](h, "fees"), []string{"2.5 of 3"})
	}
}
