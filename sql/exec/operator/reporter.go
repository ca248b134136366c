package operator

import (
	"log/slog"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A Reporter says in the log how many records a job has dropped, and why the newest: of the first and those that come
// with it at once, and then once a minute while there are more. Any goroutine may call it.
type Reporter struct {
	pipeline string
	message  string
	clock    clock.Clock

	mu         sync.Mutex // guards the rest
	unreported int        // that nobody was told of
	step, why  string     // of the newest
	scheduled  bool       // tell is going to be called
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
