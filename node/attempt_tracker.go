package node

import (
	"maps"
	"sync"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/stream/spi"
)

// attemptTracker knows which attempts a node runs, and with which packs. It tells the recorder of job logs, and it is the
// taskmanager.Loader of this process, so that it sees whose code runs here.
type attemptTracker struct {
	loader *packs.Loader
	logs   *joblog.Recorder

	mu       sync.Mutex
	attempts map[control.To]string // their packs
	goCode   map[string]bool       // of each pack that was loaded here, whether it is a Go job
}

func newAttemptTracker(l *packs.Loader, logs *joblog.Recorder) *attemptTracker {
	return &attemptTracker{loader: l, logs: logs, attempts: map[control.To]string{}, goCode: map[string]bool{}}
}

func (h *attemptTracker) prepare(d control.Deploy) {
	h.logs.Describe(d.Job, joblog.Job{Folder: d.Log, Pipeline: d.Pipeline})
}

func (h *attemptTracker) deploy(d control.Deploy) {
	h.prepare(d)
	h.mu.Lock()
	defer h.mu.Unlock()
	if d.Beside == nil { // the attempts before it end
		h.logs.Describe(d.Job, joblog.Job{Attempt: d.Attempt})
		maps.DeleteFunc(h.attempts, func(to control.To, _ string) bool { return to.Job == d.Job && to.Attempt < d.Attempt })
	}
	h.logs.Running(d.Job, true)
	h.attempts[control.To{Job: d.Job, Attempt: d.Attempt}] = d.Pack
	h.logs.InProcess(d.Job, h.goCode[d.Pack])
}

// remove forgets an attempt. An older one may still run, if this one only had a head start on it.
func (h *attemptTracker) remove(to control.To) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.attempts, control.To{Job: to.Job, Attempt: to.Attempt})
	for other := range h.attempts {
		if other.Job == to.Job {
			return
		}
	}
	h.logs.Running(to.Job, false)
}

// packsInUse returns the checksums of the packs that are in use.
func (h *attemptTracker) packsInUse() map[string]bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	used := map[string]bool{}
	for _, path := range h.attempts {
		used[packs.ChecksumOf(path)] = true
	}
	return used
}

// Load implements taskmanager.Loader.
func (h *attemptTracker) Load(name string, params map[string]string) (spi.Job, error) {
	h.mu.Lock()
	isGo, known := h.goCode[name]
	h.mu.Unlock()
	if !known {
		isGo = !h.loader.IsText(name)
	}
	h.mu.Lock()
	h.goCode[name] = isGo
	for to, path := range h.attempts {
		if path == name {
			h.logs.InProcess(to.Job, isGo)
		}
	}
	h.mu.Unlock()
	return h.loader.Load(name, params)
}
