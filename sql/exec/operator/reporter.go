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

	mu        sync.Mutex // guards the rest
	n         int        // that nobody was told of
	step, why string     // of the newest
	waits     bool       // tell is going to be called
}

const droppedMessage = "records were refused and dropped, as errors: drop says"

const (
	reporterGathers = 100 * time.Millisecond
	reporterRests   = time.Minute
)

// Add counts n records of a step, and schedules a log message unless one is scheduled.
func (t *Reporter) Add(n int, step, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.n, t.step, t.why = t.n+n, step, why
	if !t.waits {
		t.waits = true
		t.clock.AfterFunc(reporterGathers, t.tell)
	}
}

func (t *Reporter) tell() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waits = t.n > 0
	if !t.waits {
		return
	}
	slog.Warn(t.message, "pipeline", t.pipeline, "records", t.n, "step", t.step, "reason", t.why)
	t.n = 0
	t.clock.AfterFunc(reporterRests, t.tell)
}

// NewReporter returns a reporter that logs a message for a pipeline.
func NewReporter(pipeline, message string) *Reporter {
	return &Reporter{pipeline: pipeline, message: message, clock: clock.Wall()}
}
