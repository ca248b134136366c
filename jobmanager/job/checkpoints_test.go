package job_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/job"
)

// Sinks commit an epoch only when the journal has it as complete, and writers hear that it is finished only when the
// journal has that.
func TestEpochWaitsForTheJournal(t *testing.T) {
	w := newRunningWorld(t)
	w.pauses = job.BeforeCommit
	w.step(job.Take{ID: 1, Kind: checkpoint.Savepoint})
	w.transcript().has("a: trigger", "b: trigger", "log: savepoint 1 is complete", "journal: commit").
		lacks("a: commit", "reply 1")

	w.answerJournal(nil, job.BeforeFinish)
	w.transcript().has("a: commit 1", "log: 1 is finished", "journal: finish").has("reply 1: savepoint 1")
	if len(w.finished) > 0 {
		t.Fatalf("writers were told of the epochs %v before the journal had them", w.finished)
	}

	w.answerJournal(nil, "")
	if want := []dataflow.Epoch{1, 1}; !slices.Equal(w.finished, want) {
		t.Errorf("the two nodes were told of the epochs %v, want %v", w.finished, want)
	}
}

// While the journal cannot be written, output waits and the attempt keeps running. The write is repeated.
func TestCommitOutlastsAJournalOutage(t *testing.T) {
	w := newRunningWorld(t)
	w.pauses = job.BeforeCommit
	w.step(job.Take{ID: 1, Kind: checkpoint.Savepoint})
	w.answerJournal(errors.New("store is down"), "")
	w.wait(1)
	w.transcript().lacks("a: commit", "cancel")
	if got := w.d.Unrecorded(); !strings.Contains(got, "store is down") {
		t.Errorf("the status is %q, want the store's error", got)
	}

	w.wait(2)
	w.transcript().has("journal: commit", "a: commit 1", "log: 1 is finished")
	if got := w.d.Unrecorded(); got != "" {
		t.Errorf("the status is still %q", got)
	}
}

// A declined epoch is aborted on all nodes and commits nothing. Its number is not used again.
func TestDeclinedEpochIsAborted(t *testing.T) {
	w := newRunningWorld(t)
	w.lost = map[string]bool{"acked": true}
	w.step(job.Take{ID: 1, Kind: checkpoint.Savepoint})
	w.receive(control.Declined{To: w.from("a"), Epoch: 1, Subtask: dataflow.SubtaskID{Chain: "in"}, Reason: "full"})
	w.transcript().has("a: abort", "b: abort").has("reply 1: ", "declined: full").lacks("is complete", "a: commit")

	w.lost = nil
	w.step(job.Take{ID: 2, Kind: checkpoint.Savepoint})
	w.transcript().has("log: savepoint 2 is complete", "a: commit 2")
}
