package node

import (
	"maps"
	"sync"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/stream/spi"
)

// This file tracks which job attempts a node runs, and with which packs (the files with the code of jobs). The recorder
// of job logs needs that to attribute log lines to jobs, and the cleanup of packs must not delete one that is in use.
// An attempt is tracked from its deployment until it stops or a newer attempt replaces it.

// An attemptTracker knows the attempts on one node. It is also the taskmanager.Loader of this process, so that it sees
// whose code runs in this process and not in a worker.
type attemptTracker struct {
	loader *packs.Loader
	logs   *joblog.Recorder

	mu       sync.Mutex
	attempts map[control.To]string // the pack of each attempt
	goCode   map[string]bool       // for each pack that was loaded in this process, whether it is a Go job
}

func newAttemptTracker(l *packs.Loader, logs *joblog.Recorder) *attemptTracker {
	return &attemptTracker{loader: l, logs: logs, attempts: map[control.To]string{}, goCode: map[string]bool{}}
}

// prepare tells the recorder where the log of a job belongs.
func (t *attemptTracker) prepare(d control.Deploy) {
	t.logs.Describe(d.Job, joblog.Job{Folder: d.Log, Pipeline: d.Pipeline})
}

// deploy starts to track an attempt.
func (t *attemptTracker) deploy(d control.Deploy) {
	t.prepare(d)
	t.mu.Lock()
	defer t.mu.Unlock()
	// A standby attempt (Beside) runs next to its predecessor during a handover. Any other replaces the older ones.
	if d.Beside == nil {
		t.logs.Describe(d.Job, joblog.Job{Attempt: d.Attempt})
		maps.DeleteFunc(t.attempts, func(to control.To, _ string) bool {
			return to.Job == d.Job && to.Attempt < d.Attempt
		})
	}
	t.logs.Running(d.Job, true)
	t.attempts[control.To{Job: d.Job, Attempt: d.Attempt}] = d.Pack
	t.logs.InProcess(d.Job, t.goCode[d.Pack])
}

// remove forgets an attempt that has stopped. The job may still run here, for example if that was a standby attempt.
func (t *attemptTracker) remove(to control.To) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.attempts, control.To{Job: to.Job, Attempt: to.Attempt})
	for other := range t.attempts {
		if other.Job == to.Job {
			return
		}
	}
	t.logs.Running(to.Job, false)
}

// packsInUse returns the checksums of the packs of all tracked attempts.
func (t *attemptTracker) packsInUse() map[string]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	used := map[string]bool{}
	for _, path := range t.attempts {
		used[packs.ChecksumOf(path)] = true
	}
	return used
}

// Load implements taskmanager.Loader.
func (t *attemptTracker) Load(name string, params map[string]string) (spi.Job, error) {
	t.mu.Lock()
	isGo, known := t.goCode[name]
	t.mu.Unlock()
	// IsText may download the pack, so the lock is not held.
	if !known {
		isGo = !t.loader.IsText(name)
	}
	t.mu.Lock()
	t.goCode[name] = isGo
	for to, path := range t.attempts {
		if path == name {
			t.logs.InProcess(to.Job, isGo)
		}
	}
	t.mu.Unlock()
	return t.loader.Load(name, params)
}
