package sequence

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/stream/streamtest"
)

// Bob's transfer is on the boundary, Cat's before her password; Dan's only arrives before his.
func TestKnownAnswers(t *testing.T) {
	streamtest.Stress(t, 20, Build, nil, func(h *streamtest.Harness) {
		sample.Push[Event](t, h, "accounts")
		h.Drain()
		sample.Want(t, streamtest.Rows[Alert](h, "table"), func(a Alert) string {
			return fmt.Sprint(a.Account, " ", a.Password.Format(time.TimeOnly), " ", a.Transfer.Format(time.TimeOnly))
		}, "ann 12:00:00 12:02:59", "dan 12:01:30 12:02:00")
	})
}
