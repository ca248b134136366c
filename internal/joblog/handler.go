package joblog

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// Logger returns a logger that writes to log and also records what concerns a job.
//
// A record concerns the job in its attribute "job", or else the running job of its attribute "pipeline". One with
// neither may come from the code of any Go job in this process, and is recorded for each of them.
func (r *Recorder) Logger(log *slog.Logger) *slog.Logger {
	return slog.New(&handler{recorder: r, next: log.Handler()})
}

// A subject says whose log a line belongs in.
type subject struct {
	job      dataflow.JobID
	pipeline dataflow.Pipeline
}

type handler struct {
	recorder *Recorder
	next     slog.Handler

	subject
	attempt dataflow.Attempt
	attrs   []byte // formatted
	group   string // the prefix of keys
}

func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || h.next.Enabled(ctx, level)
}

func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	with := *h
	with.attrs = slices.Clip(h.attrs)
	var output printed
	r.Attrs(func(a slog.Attr) bool {
		if a.Value.Kind() == slog.KindLogValuer {
			if p, ok := a.Value.Any().(printed); ok {
				output = p
				return true
			}
		}
		with.add(a)
		return true
	})
	e := entry{at: r.Time, level: r.Level, attempt: with.attempt, source: output.source, text: output.text}
	if e.source == "" {
		e.text = "msg=" + quote(r.Message) + string(with.attrs)
		e.routine = r.Message == dataflow.CheckpointComplete
	}
	h.recorder.add(with.subject, e)
	if !h.next.Enabled(ctx, r.Level) {
		return nil
	}
	if e.source != "" {
		admitted, skipped := h.recorder.echo.admit(h.recorder.clock.Monotonic(), e.cost())
		if !admitted {
			return nil
		}
		if skipped > 0 {
			r = r.Clone()
			r.AddAttrs(slog.Int("lines_skipped", skipped))
		}
	}
	return h.next.Handle(ctx, r)
}

func (h *handler) add(a slog.Attr) {
	switch h.group + a.Key {
	case "job":
		h.job = dataflow.JobID(a.Value.String())
	case "pipeline":
		h.pipeline = dataflow.Pipeline(a.Value.String())
	case "attempt":
		if n, err := strconv.ParseUint(a.Value.String(), 10, 64); err == nil {
			h.attempt = dataflow.Attempt(n)
			return // every line has it
		}
	}
	h.attrs = appendAttr(h.attrs, h.group, a)
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *h
	with.next, with.attrs = h.next.WithAttrs(attrs), slices.Clip(h.attrs)
	for _, a := range attrs {
		with.add(a)
	}
	return &with
}

func (h *handler) WithGroup(name string) slog.Handler {
	with := *h
	with.next, with.group = h.next.WithGroup(name), h.group+name+"."
	return &with
}

// The output of programs also goes to the log of the process, which may be a file that nothing rotates, or a slow
// pipe. At most echoBytes go there in each echoPeriod.
const (
	echoBytes  = 256 << 10
	echoPeriod = 10 * time.Second
)

// An echoLimit decides which output goes to the log of the process.
type echoLimit struct {
	mu      sync.Mutex
	until   time.Duration // the end of the period, monotonic
	bytes   int           // admitted in it
	skipped int           // lines since the last one that was admitted
}

func (l *echoLimit) admit(now time.Duration, bytes int) (admitted bool, skipped int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now >= l.until {
		l.until, l.bytes = now+echoPeriod, 0
	}
	if l.bytes >= echoBytes {
		l.skipped++
		return false, 0
	}
	skipped = l.skipped
	l.bytes, l.skipped = l.bytes+bytes, 0
	return true, skipped
}
