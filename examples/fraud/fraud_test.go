package fraud

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/stream/streamtest"
)

func text(s Spent) string {
	return fmt.Sprint(s.Card, " ", s.Minute.Format(time.TimeOnly), " ", s.Cents, " ", s.Payments)
}

// What Ann and Cat may do under the first limit is reported under the second, which comes while the job runs.
func TestKnownAnswers(t *testing.T) {
	limits, payments := sample.Read[Limit](t, "limits.jsonl"), sample.Read[Payment](t, "payments.jsonl")
	streamtest.Stress(t, 20, Build, nil, func(h *streamtest.Harness) {
		h.Push("limits", limits[0])
		streamtest.PushAll(h, "payments", payments[:5])
		h.Wait(5 * time.Second) // time goes on without the limits
		sample.Want(t, streamtest.Rows[Spent](h, "table"), text, "bob 12:00:00 11000 2")
		h.Push("limits", limits[1])
		streamtest.PushAll(h, "payments", payments[5:])
		h.Drain()
		sample.Want(t, streamtest.Rows[Spent](h, "table"), text, "bob 12:00:00 11000 2", "ann 12:02:00 6000 1", "cat 12:03:00 200 2")
	})
}
