package operator

import (
	"log/slog"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// This file logs dropped records without flooding the log. The first message comes 100 ms after the first record, so
// that it covers a whole burst. While more records are dropped, one message a minute follows. Each message has the
// number of records since the previous one, and the step and reason of the newest.

// A Reporter logs one kind of dropped records for a job. It is safe for concurrent use.
type Reporter struct {
	pipeline string
	message  string
	clock    clock.Clock

	mu         sync.Mutex // guards the fields below
	unreported int        // records since the last message
	step, why  string     // of the newest record
	scheduled  bool       // a timer will call flush
}

const droppedMessage = "records were refused and dropped, as errors: drop says"

const (
	firstReportDelay = 100 * time.Millisecond
	reportInterval   = time.Minute
)

// Add counts n records of a step, and schedules a log message unless one is scheduled.
func (t *Reporter) Add(n int, step, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unreported, t.step, t.why = t.unreported+n, step, why
	if !t.scheduled {
		t.scheduled = true
		t.clock.AfterFunc(firstReportDelay, t.flush)
	}
}

// flush logs the unreported records and schedules the next call. If there are none, it lets the timer lapse.
func (t *Reporter) flush() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.scheduled = t.unreported > 0
	if !t.scheduled {
		return
	}
	slog.Warn(t.message, "pipeline", t.pipeline, "records", t.unreported, "step", t.step, "reason", t.why)
	t.unreported = 0
	t.clock.AfterFunc(reportInterval, t.flush)
}

// NewReporter returns a reporter that logs a message for a pipeline.
func NewReporter(pipeline, message string) *Reporter {
	return &Reporter{pipeline: pipeline, message: message, clock: clock.Wall()}
}
