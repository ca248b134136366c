package priced

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/stream/streamtest"
)

// All items come before any price. Ann's cake has none yet; Bob's tea is a second before the new one.
func TestKnownAnswers(t *testing.T) {
	streamtest.Stress(t, 20, Build, nil, func(h *streamtest.Harness) {
		sample.Push[Item](t, h, "items")
		sample.Push[Price](t, h, "prices")
		h.Drain()
		sample.Want(t, streamtest.Rows[Priced](h, "table"), func(p Priced) string {
			item := fmt.Sprint(p.User, " ", p.Product, " ", p.At.Format(time.TimeOnly))
			if p.Cents == nil {
				return item
			}
			return fmt.Sprint(item, " ", *p.Cents)
		}, "ann tea 12:01:00 300", "ann cake 12:02:00", "bob tea 12:09:59 300", "cat tea 12:10:00 350", "bob cake 12:11:00 450")
	})
}
