package cluster

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// Recover makes the replica in dir the only voter of its cluster: for when so many others
// are lost for good that none can be elected any more. What they alone had is gone with
// them. app is a machine that is not used afterwards. No process may have the log open.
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
	address, transport := raft.NewInmemTransport("") // the next start tells the real one
	alone := raft.Configuration{Servers: []raft.Server{{ID: conf.LocalID, Address: address}}}
	if err := raft.RecoverCluster(conf, fsmAdapter{app}, store, store, snaps, transport, alone); err != nil {
		return fmt.Errorf("cluster: recover: %w", err)
	}
	if m, ok := app.(interface{ Err() error }); ok {
		return errors.Join(m.Err())
	}
	return nil
}
