package cluster

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// A first start may end between any two of its writes, and the next one must take the
// folder for what it is: one in which nothing was decided yet.

// A logStore is the file that Raft keeps its entries, term and votes in.
type logStore interface {
	raft.LogStore
	raft.StableStore
	io.Closer
}

// openLogStore opens or creates the file.
func openLogStore(path string) (logStore, error) {
	err := truncateTornFile(path)
	if err == nil {
		var store *raftboltdb.BoltStore
		store, err = raftboltdb.New(raftboltdb.Options{Path: path, MsgpackUseNewTimeFormat: true, BoltOptions: &bbolt.Options{Timeout: fileLockTimeout}})
		if err == nil {
			return store, nil
		}
	}
	return nil, fmt.Errorf("cluster: raft log %s (is another weir using it?): %w", path, err)
}

// boltInitialSize is the length of the first write to a bolt file, four pages of no less than
// 4 KiB. What is no longer holds nothing: the first transaction makes the file longer.
const boltInitialSize = 4 * 4096

// truncateTornFile empties a file whose first write did not arrive whole, as when the disk was
// full: bolt would read behind its end.
func truncateTornFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		return nil // somebody is at it; opening tells
	}
	st, err := f.Stat()
	if err != nil || st.Size() > boltInitialSize {
		return err
	}
	return f.Truncate(0)
}

// termKey is where Raft keeps its term.
var termKey = []byte("CurrentTerm")

// bootstrap makes boot the first configuration of a log that has none. That takes two
// writes, term 1 and the entry. Raft takes a log with the first alone for one that was
// begun, and would wait for ever to hear who its voters are.
func bootstrap(conf *raft.Config, store logStore, snaps raft.SnapshotStore, transport raft.Transport, boot raft.Configuration) error {
	hasState, err := raft.HasExistingState(store, store, snaps)
	if err != nil {
		return err
	}
	if hasState {
		last, err := store.LastIndex()
		if err != nil || last > 0 {
			return err
		}
		if snapshots, err := snaps.List(); err != nil || len(snapshots) > 0 {
			return err
		}
		if term, err := store.GetUint64(termKey); err != nil || term != 1 {
			return err
		}
		if err := store.SetUint64(termKey, 0); err != nil {
			return err
		}
	}
	return raft.BootstrapCluster(conf, store, store, snaps, transport, boot)
}
