package abandoned

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/stream/streamtest"
)

func text(c Cart) string {
	return fmt.Sprint(c.User, " ", c.Items, " ", c.LastAdd.Format(time.TimeOnly))
}

// Bob checks out a microsecond before the boundary and Cat on it. Dan's checkout overtakes his add.
// Eve's second add, on the boundary, is another cart. Ann's is told when time has passed it, after a kill.
func TestKnownAnswers(t *testing.T) {
	streamtest.Stress(t, 20, Build, nil, func(h *streamtest.Harness) {
		sample.Push[Event](t, h, "carts")
		sample.Want(t, streamtest.Rows[Cart](h, "table"), text, "cat 1 12:00:00", "eve 1 12:01:00")
		h.Checkpoint()
		h.Restart()
		h.Watermark("carts", time.Date(2026, 3, 1, 12, 7, 0, 0, time.UTC))
		sample.Want(t, streamtest.Rows[Cart](h, "table"), text, "cat 1 12:00:00", "eve 1 12:01:00", "ann 3 12:02:00")
		h.Drain()
		sample.Want(t, streamtest.Rows[Cart](h, "table"), text, "cat 1 12:00:00", "eve 1 12:01:00", "ann 3 12:02:00")
	})
}

// The only shopper of the night is reported although no later event comes, and not before the time is over.
// Bob's checkout is still in time when it arrives a minute after it happened.
func TestQuietShop(t *testing.T) {
	night := time.Date(2026, 3, 2, 3, 0, 0, 0, time.UTC)
	streamtest.Stress(t, 5, Build, nil, func(h *streamtest.Harness) {
		h.Push("carts", Event{"ann", "add", night}, Event{"bob", "add", night})
		h.Wait(5*time.Minute + 50*time.Second)
		h.Push("carts", Event{"bob", "checkout", night.Add(4*time.Minute + 50*time.Second)})
		h.Wait(39 * time.Second)
		sample.Want(t, streamtest.Rows[Cart](h, "table"), text)
		h.Wait(2 * time.Second)
		sample.Want(t, streamtest.Rows[Cart](h, "table"), text, "ann 1 03:00:00")
	}, streamtest.StartAt(night))
}
