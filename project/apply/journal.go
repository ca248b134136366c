package apply

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
)

// A Journal is how far an apply has got. It is stored: see docs/internals/format/project.md.
type Journal struct {
	Revision int64 `json:"revision"` // of the apply's first record
	Slots    int   `json:"slots"`    // of the cluster when the apply began
	// Sent has the steps whose requests may have arrived, each with the id that its job had just before.
	Sent  map[int]dataflow.JobID `json:"sent,omitempty"`
	Ended []Ended                `json:"ended,omitempty"`
}

// Ended is the end of a step. Its error may quote rows, so it is not stored.
type Ended struct {
	Step   int  `json:"step"`
	Failed bool `json:"failed,omitempty"`
}

// Results returns the outcomes of the steps as far as the journal has them.
func (j Journal) Results() (all []api.StepResult) {
	for i, e := range j.Ended {
		all = append(all, api.StepResult{Step: e.Step})
		if e.Failed {
			all[i].Error = "it failed, and the cluster no longer has the cause: run the command again"
		}
	}
	return all
}

// keptNotes is how many notes a watcher can get. It asks many times a second.
const keptNotes = 100

// A journal has the Journal of a running apply, and what else its watchers get.
type journal struct {
	save   func(context.Context, Journal) error
	saveMu sync.Mutex // held during save, and taken before mu
	saved  int        // the version that is durable; guarded by saveMu

	mu      sync.Mutex // guards all below
	now     Journal
	version int
	results []api.StepResult // those that are durable
	notes   []api.ApplyNote
	waits   []*wait // oldest first
}

type wait struct {
	began time.Duration
	what  func(time.Duration) string
}

func newJournal(from Journal, save func(context.Context, Journal) error) *journal {
	if from.Sent == nil {
		from.Sent = map[int]dataflow.JobID{}
	}
	return &journal{now: from, save: save, results: from.Results()}
}

func (j *journal) change(f func(*Journal)) (version int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	f(&j.now)
	j.version++
	return j.version
}

// snapshot returns a copy, and the version that it has at least.
func (j *journal) snapshot() (now Journal, version int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	now = j.now
	now.Sent, now.Ended = maps.Clone(now.Sent), slices.Clone(now.Ended)
	return now, j.version
}

// flush makes a version durable. Steps that wait at the same time share one write.
func (j *journal) flush(ctx context.Context, version int) error {
	j.saveMu.Lock()
	defer j.saveMu.Unlock()
	if j.save == nil || j.saved >= version {
		return nil
	}
	now, version := j.snapshot()
	err := j.save(ctx, now)
	if err == nil {
		j.saved = version
	}
	return err
}

func (j *journal) publish(step int, failure string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.results = append(j.results, api.StepResult{Step: step, Error: failure})
}

func (j *journal) say(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	note := api.ApplyNote{At: clock.Wall().Now().UTC(), Text: fmt.Sprintf(format, args...), Ended: len(j.results)}
	j.notes = append(j.notes[max(0, len(j.notes)-keptNotes+1):], note)
}

// during implements drive.Driver.During.
func (j *journal) during(what func(time.Duration) string, work func() error) error {
	w := &wait{clock.Wall().Monotonic(), what}
	j.mu.Lock()
	j.waits = append(j.waits, w)
	j.mu.Unlock()
	err := work()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.waits = slices.DeleteFunc(j.waits, func(other *wait) bool { return other == w })
	return err
}

func (j *journal) progress() api.ApplyProgress {
	const quiet = time.Second // a shorter wait is not shown
	j.mu.Lock()
	defer j.mu.Unlock()
	p := api.ApplyProgress{State: api.Applying, Ended: slices.Clone(j.results), Notes: slices.Clone(j.notes)}
	if len(j.waits) > 0 {
		took := clock.Wall().Monotonic() - j.waits[0].began
		if took > quiet {
			p.Doing = fmt.Sprintf("%4.0fs  %s", took.Seconds(), j.waits[0].what(took))
		}
	}
	return p
}
