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

// This file opens the bolt file that stores the Raft log, and writes the first configuration of a new cluster.
//
// The invariant is that a process may crash between any two writes of its first start, and the next start still
// succeeds. The libraries do not ensure that: bolt cannot open a file whose first write was torn, and Raft never elects
// a leader after half a bootstrap. Both states are recognized here and reset. That loses nothing, because neither has a
// log entry.

// A logStore is the file in which Raft keeps its entries, its term and its vote.
type logStore interface {
	raft.LogStore
	raft.StableStore
	io.Closer
}

// openLogStore opens or creates the file. It fails if another process keeps it locked for longer than fileLockTimeout.
func openLogStore(path string) (logStore, error) {
	err := truncateTornFile(path)
	if err == nil {
		var store *raftboltdb.BoltStore
		store, err = raftboltdb.New(raftboltdb.Options{Path: path, MsgpackUseNewTimeFormat: true,
			BoltOptions: &bbolt.Options{Timeout: fileLockTimeout}})
		if err == nil {
			return store, nil
		}
	}
	return nil, fmt.Errorf("cluster: raft log %s (is another weir using it?): %w", path, err)
}

// boltInitialSize is the smallest size of bolt's first write to a new file: four pages of at least 4 KiB. A file that
// is no longer than this holds no data, because the first transaction extends it.
const boltInitialSize = 4 * 4096

// truncateTornFile empties a bolt file that has not got beyond its first write, so that bolt initializes it again. That
// write may be incomplete, for example on a full disk, and bolt would then read past the end of the file.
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
		return nil // another process has the file open: opening it with bolt waits for that, or reports it
	}
	st, err := f.Stat()
	if err != nil || st.Size() > boltInitialSize {
		return err
	}
	return f.Truncate(0)
}

// termKey is the key under which hashicorp/raft stores its current term.
var termKey = []byte("CurrentTerm")

// bootstrap makes boot the first configuration of a log that has none, and leaves any other log alone.
func bootstrap(conf *raft.Config, store logStore, snaps raft.SnapshotStore, transport raft.Transport, boot raft.Configuration) error {
	hasState, err := raft.HasExistingState(store, store, snaps)
	if err != nil {
		return err
	}
	// Bootstrapping takes two writes: term 1, and then the configuration entry. With only the first, Raft would refuse
	// to bootstrap again, and wait forever to learn who the voters are. So term 1 without an entry or a snapshot is
	// undone.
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
