package recovery

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/schedule/book"
)

// State is the part of the Raft state that a backup of the cluster has as snapshots.
type State struct {
	tokens    *token.Book
	schedules *book.Book
}

// NewState returns the state that consists of two machines of the Raft log.
func NewState(tokens *token.Book, schedules *book.Book) State { return State{tokens, schedules} }

func (s State) snapshots() (map[string]json.RawMessage, error) {
	tokens, tokensErr := s.tokens.Snapshot()
	schedules, schedulesErr := s.schedules.Snapshot()
	all := map[string]json.RawMessage{token.Machine: tokens, book.Machine: schedules}
	maps.DeleteFunc(all, func(_ string, snapshot json.RawMessage) bool { return len(snapshot) == 0 })
	return all, errors.Join(tokensErr, schedulesErr)
}

// readBackup decodes the snapshots of a backup.
func readBackup(snapshots map[string]json.RawMessage) (State, error) {
	s := State{new(token.Book), book.New()}
	for _, name := range slices.Sorted(maps.Keys(snapshots)) {
		if name != token.Machine && name != book.Machine {
			return s, fmt.Errorf("the backup has %q, which this weir does not know: use a newer weir", name)
		}
	}
	return s, errors.Join(s.tokens.Restore(snapshots[token.Machine]), s.schedules.Restore(snapshots[book.Machine]))
}

// dags returns copies of the DAGs by name.
func (s State) dags() map[string]book.DAG {
	all := map[string]book.DAG{}
	s.schedules.Look(func(state *book.State) {
		for name, d := range state.DAGs {
			all[name] = *d
		}
	})
	return all
}

// mayTake returns why s must not get the schedules of another cluster in place of its own, or nil.
func (s State) mayTake(other State) error {
	ours, theirs := s.dags(), other.dags()
	if len(theirs) == 0 { // nothing is replaced
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(ours)) {
		switch _, replaced := theirs[name]; {
		case !replaced:
			return fmt.Errorf("recovering replaces all DAGs, and would lose this cluster's DAG %s with its runs: recover into a cluster without DAGs", name)
		case !ours[name].Paused:
			return fmt.Errorf("both clusters have the DAG %s: to replace this cluster's DAG and its runs with those of the other, pause it here first", name)
		}
	}
	return nil
}

// Machine is the name under which State applies entries of the log. It has no state of its own.
const Machine = "restore"

// A restoreEntry copies a backup to the log.
type restoreEntry struct {
	Snapshots  map[string]json.RawMessage `json:"snapshots"`
	Merge      bool                       `json:"merge,omitempty"`       // the backup is another cluster's
	KeepTokens bool                       `json:"keep_tokens,omitempty"` // those of the backup are added to them
}

// A restoreRefusal is why a restoreEntry changed nothing.
type restoreRefusal string

// Apply implements cluster.Applier.
func (s State) Apply(raw []byte) any {
	var e restoreEntry
	if err := json.Unmarshal(raw, &e); err != nil {
		return fmt.Errorf("the entry that restores a backup is damaged: %w", err)
	}
	other, err := readBackup(e.Snapshots)
	if err != nil {
		return err
	}
	if e.Merge {
		if err := s.mayTake(other); err != nil {
			return restoreRefusal(err.Error())
		}
	}
	if e.KeepTokens {
		s.tokens.Merge(other.tokens)
	} else if err := s.tokens.Restore(e.Snapshots[token.Machine]); err != nil {
		return err
	}
	if e.Merge && len(other.dags()) == 0 {
		return nil
	}
	defer s.schedules.ForgetNodes()
	return s.schedules.Restore(e.Snapshots[book.Machine])
}

// Snapshot implements cluster.Applier.
func (State) Snapshot() ([]byte, error) { return nil, nil }

// Restore implements cluster.Applier.
func (State) Restore([]byte) error { return nil }
