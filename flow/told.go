package flow

import (
	"cmp"
	"log/slog"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A teller says in the log how many records a flow has dropped, and why the newest: of the first and those that come
// with it at once, and then once a minute while there are more. Any goroutine may call it.
type teller struct {
	flow    string
	message string // "": of records that errors: drop drops
	clock   clock.Clock

	mu        sync.Mutex // guards the rest
	n         int        // that nobody was told of
	step, why string     // of the newest
	waits     bool       // tell is going to be called
}

const (
	tellerGathers = 100 * time.Millisecond
	tellerRests   = time.Minute
)

func (t *teller) add(n int, step, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.n, t.step, t.why = t.n+n, step, why; !t.waits {
		t.waits = true
		t.clock.AfterFunc(tellerGathers, t.tell)
	}
}

func (t *teller) tell() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waits = t.n > 0; !t.waits {
		return
	}
	slog.Warn(cmp.Or(t.message, "records were refused and dropped, as errors: drop says"), "pipeline", t.flow, "records", t.n, "step", t.step, "reason", t.why)
	t.n = 0
	t.clock.AfterFunc(tellerRests, t.tell)
}
