package job_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file has the helpers of the state machines' tests. Unlike the scripts, those tests run with the journal, and can
// hold its writes back to see what waits for them.

// newWorld returns a world with the nodes a and b, and a job of parallelism 2 that has had no tick yet. The job takes
// checkpoints only on request within the time of a test.
func newWorld(t *testing.T) *world {
	w := &world{
		t: t, now: time.Unix(1000, 0), machine: fsm.New(), output: true, journal: true,
		objects: map[dataflow.Epoch]*checkpoint.Manifest{}, placed: map[string][]dataflow.SubtaskID{},
	}
	w.nodesAre([]string{"a", "b"}, 2)
	j := fsm.Job{Pipeline: "p", Graph: graph(), Plan: w.planOf(2)}
	j.Options.Checkpoint.Interval = time.Hour
	w.apply(fsm.Command{Submit: &fsm.Submit{Job: j}})
	w.lead(0)
	return w
}

// newRunningWorld is newWorld with attempt 1 running. Subtasks 0 are on a, and subtasks 1 on b.
func newRunningWorld(t *testing.T) *world {
	w := newWorld(t)
	w.step(job.Tick{})
	w.transcript().has("a: start", "b: start")
	return w
}

// from returns the header of a message from a node of the current attempt.
func (w *world) from(node string) control.To {
	return control.To{Job: w.job().ID, Attempt: w.d.Attempt(), Node: node}
}

func (w *world) receive(m control.Message) { w.step(job.Message{Message: m}) }

// answerJournal answers the one paused write with err, and from now on pauses the writes for another purpose, or none.
func (w *world) answerJournal(err error, pauseNext job.Purpose) {
	w.t.Helper()
	if len(w.paused) != 1 {
		w.t.Fatalf("the paused writes are %v, want one", w.paused)
	}
	id := w.paused[0].ID
	w.paused, w.pauses = nil, pauseNext
	w.step(job.Done{ID: id, Err: err})
}

// A transcript is what a world has printed during one part of a test.
type transcript struct {
	t    *testing.T
	text string
}

// transcript returns what was printed since the last call.
func (w *world) transcript() transcript {
	text := w.out.String()
	w.out.Reset()
	return transcript{w.t, text}
}

// has checks that the phrases occur, in this order.
func (tr transcript) has(phrases ...string) transcript {
	tr.t.Helper()
	rest := tr.text
	for _, phrase := range phrases {
		_, after, ok := strings.Cut(rest, phrase)
		if !ok {
			tr.t.Fatalf("%q is missing or out of order, want %q in:\n%s", phrase, phrases, tr.text)
		}
		rest = after
	}
	return tr
}

// lacks checks that none of the phrases occurs.
func (tr transcript) lacks(phrases ...string) {
	tr.t.Helper()
	for _, phrase := range phrases {
		if strings.Contains(tr.text, phrase) {
			tr.t.Fatalf("%q is unexpected in:\n%s", phrase, tr.text)
		}
	}
}
