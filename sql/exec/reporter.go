package exec

import (
	"log/slog"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A reporter says in the log how many records a job has dropped, and why the newest: of the first and those that come
// with it at once, and then once a minute while there are more. Any goroutine may call it.
type reporter struct {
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

func (t *reporter) add(n int, step, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.n, t.step, t.why = t.n+n, step, why
	if !t.waits {
		t.waits = true
		t.clock.AfterFunc(reporterGathers, t.tell)
	}
}

func (t *reporter) tell() {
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

// newReporter returns a reporter that logs a message for a pipeline.
func newReporter(pipeline, message string) *reporter {
	return &reporter{pipeline: pipeline, message: message, clock: clock.Wall()}
}
