package journal_test

import (
	"encoding/json"
	"testing"

	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/journal"
)

// noMachines is a cluster without tokens and DAGs.
type noMachines struct{ journal.Machines }

func (noMachines) Snapshots() (map[string]json.RawMessage, error) { return nil, nil }

// A cluster with nothing to back up seldom lists its backups, but backs up an ended job at once.
func TestEmptyBackupsAreListedSeldom(t *testing.T) {
	w, requests := newWorld(t), meter.New(0)
	l := w.electOn(requests.Store(w.store), fsm.New())
	l.run("p")
	backups := l.Backups(noMachines{})
	requests.Take()
	for range 20 {
		w.must(backups.Tend(t.Context()))
	}
	if got := requests.Take(); len(got) != 3 {
		t.Errorf("want 3 requests, got %v", got)
	}
	l.do(fsm.Command{Phase: &fsm.SetPhase{Job: l.log.Newest("p").ID, Phase: fsm.Failed}})
	w.must(backups.Tend(t.Context()))
	if got := w.keys("journal/clusters/"); len(got) != 1 {
		t.Errorf("want one backup, got %q", got)
	}
}
