package subtask_test

import (
	"testing"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// The first of two inputs becomes final while the second is idle, and then the second gets an item.
func TestFinalWatermark(t *testing.T) {
	const all = dataflow.MaxTime
	final := mark(spi.FinalWatermark)
	for _, tt := range []struct {
		name          string
		edge, source  int // of the second input
		then          channel.Item
		before, after int64
	}{
		{"another subtask of the source", 0, 1, mark(20), all, all},
		{"another subtask behind a shuffle", 0, 0, final, 10, all},
		{"another source that resumes", 1, 1, channel.Item{Kind: channel.Awake, Source: 1}, 10, 20},
		{"another source that becomes final", 1, 1, final, 10, all},
		{"another source that ends", 1, 1, channel.Item{Kind: channel.End}, 10, all},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := newBench(t, 2, &fake.Each{F: pass}, func(c *subtask.Config) {
				c.Ins[1].Channel.Edge, c.Ins[1].Ear = tt.edge, ear(2, tt.source)
			})
			give := func(in int, it channel.Item) int64 {
				b.give(in, it)
				b.rest()
				return b.m.Stats().Ops[0].Watermark
			}
			give(0, mark(10))
			give(1, mark(20))
			give(1, idle(tt.source, 10))
			give(0, idle(0, 10))
			if before, after := give(0, final), give(1, tt.then); before != tt.before || after != tt.after {
				t.Errorf("the watermark is %d and then %d, want %d and %d", before, after, tt.before, tt.after)
			}
		})
	}
}
