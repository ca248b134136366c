package sessions

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/stream/streamtest"
)

func text(s Session) string {
	return fmt.Sprint(s.User, " ", s.Start.Format(time.TimeOnly), "-", s.End.Format(time.TimeOnly), " ", s.Clicks)
}

// Ann has two sessions until her click of 12:35 comes, more than an hour late.
func TestKnownAnswers(t *testing.T) {
	clicks := sample.Read[Click](t, "clicks.jsonl")
	streamtest.Stress(t, 20, Build, nil, func(h *streamtest.Harness) {
		streamtest.PushAll(h, "clicks", clicks[:4])
		apart := []string{"ann 12:00:00-12:40:00 2", "ann 13:00:00-13:30:00 1"}
		sample.Want(t, streamtest.Rows[Session](h, "table"), text, apart...)
		h.Push("clicks", clicks[4])
		h.Drain()
		sample.Want(t, streamtest.Rows[Session](h, "table"), text, append(apart, "ann 12:00:00-13:30:00 4", "bob 13:45:00-14:15:00 1")...)
	})
}
