package minutes

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

func text(r Revenue) string {
	return fmt.Sprint(r.Category, " ", r.Minute.Format(time.TimeOnly), " ", r.Cents)
}

// While the second minute is open only update mode has it. In the end both say the same.
func TestKnownAnswers(t *testing.T) {
	streamtest.Stress(t, 20, Build, nil, func(h *streamtest.Harness) {
		sample.Push[Sale](t, h, "sales")
		sample.Want(t, streamtest.Rows[Revenue](h, "append"), text, "tea 12:00:00 400", "cake 12:00:00 450")
		h.Drain()
		sample.Want(t, streamtest.Rows[Revenue](h, "append"), text, "tea 12:00:00 400", "cake 12:00:00 450", "tea 12:01:00 250")
	})
	h := streamtest.New(t, Build, nil)
	sample.Push[Sale](t, h, "sales")
	sample.Want(t, streamtest.Changes[Revenue](h, "update"), func(c stream.Change[Revenue]) string { return fmt.Sprintf("%+d %s", c.Sign(), text(c.Row)) },
		"+1 tea 12:00:00 300", "+1 cake 12:00:00 450", "+1 tea 12:01:00 200",
		"-1 tea 12:00:00 300", "+1 tea 12:00:00 400", "-1 tea 12:01:00 200", "+1 tea 12:01:00 250")
}
