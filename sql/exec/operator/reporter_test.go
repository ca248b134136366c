package operator

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// The log tells of the first dropped records at once, then once a minute of all since, and of nothing when there is
// nothing.
func TestDroppedRecordsAreTold(t *testing.T) {
	var log bytes.Buffer
	was := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	defer slog.SetDefault(was)
	c := clock.NewFake(time.Unix(0, 0))
	told := &Reporter{pipeline: "f", clock: c}
	said := func(want ...string) {
		t.Helper()
		lines := strings.SplitAfter(log.String(), "\n")
		for i, w := range want {
			if i >= len(lines)-1 || !strings.Contains(lines[i], w) {
				t.Errorf("got %q, want %q", lines, want)
			}
		}
		if len(lines)-1 != len(want) {
			t.Errorf("got %d lines, want %d: %q", len(lines)-1, len(want), lines)
		}
		log.Reset()
	}
	told.Add(1, "source", "null")
	told.Add(1, "source", "no JSON")
	c.Advance(time.Second)
	said(`pipeline=f records=2 step=source reason="no JSON"`)
	told.Add(1, "source", "no JSON")
	told.Add(3, "where", "no number")
	said()
	c.Advance(time.Minute)
	said(`records=4 step=where reason="no number"`)
	c.Advance(time.Hour)
	said()
	told.Add(1, "source", "null")
	c.Advance(time.Second)
	said(`records=1 step=source reason=null`)
}
