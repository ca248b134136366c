package cluster

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// This file is the disaster recovery for a Raft log that has lost a majority of its voters for good, so that no leader
// can be elected. It rewrites the configuration of one surviving replica, offline, so that this replica is the only
// voter.
//
// That deliberately bypasses consensus. The survivor keeps its identity and all entries that it has, but entries that
// only the lost voters had are gone. The lost voters must not come back with their old data.

// Recover makes the replica in dir the only voter of its cluster. No process may have the log open. The log is replayed
// into app, which must be a new state machine and must not be used afterwards.
func Recover(dir string, app Applier) error {
	store, err := openLogStore(filepath.Join(dir, "log.db"))
	if err != nil {
		return err
	}
	defer store.Close()
	self, err := loadOrCreateIdentity(LogOptions{Dir: dir}, store)
	if err != nil {
		return err
	}
	conf, logger := raft.DefaultConfig(), newRaftLogger(nil)
	conf.LocalID, conf.Logger = raft.ServerID(self.Node), logger
	snaps, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, logger)
	if err != nil {
		return fmt.Errorf("cluster: raft snapshots: %w", err)
	}
	address, transport := raft.NewInmemTransport("") // a placeholder: the next start records the real address
	alone := raft.Configuration{Servers: []raft.Server{{ID: conf.LocalID, Address: address}}}
	if err := raft.RecoverCluster(conf, fsmAdapter{app}, store, store, snaps, transport, alone); err != nil {
		return fmt.Errorf("cluster: recover: %w", err)
	}
	// The library ignores the results of replayed entries, so ask whether the state machine has stopped at one.
	if m, ok := app.(interface{ Err() error }); ok {
		return errors.Join(m.Err())
	}
	return nil
}
