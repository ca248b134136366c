package cluster

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
)

// This file keeps the Raft log readable during a rolling upgrade, like Kafka's metadata.version. The level is the
// newest protocol version that all job managers support. It is itself stored in the log, and the leader raises it once
// all job managers have reported the new version. Entries that need a newer version than the level must not be
// appended.
//
// Invariants:
//   - The level starts at 1, and no entry lowers it.
//   - A replica that does not support the level stops applying the log, so that it cannot misread a later entry.

// LevelMachine is the name under which a Level is added to Machines.
const LevelMachine = "level"

// A Level is the state machine that holds the cluster's protocol version. It implements Applier.
type Level struct {
	known   int          // the newest version that this replica supports
	current atomic.Int64 // 0 before the first entry, which means level 1
}

// NewLevel returns the Level of a replica that supports all versions up to known.
func NewLevel(known int) *Level { return &Level{known: known} }

// Now returns the current level. It may be called from any goroutine.
func (l *Level) Now() int { return max(1, int(l.current.Load())) }

// Known returns the newest version that this replica supports.
func (l *Level) Known() int { return l.known }

// A levelEntry is the format of both a log entry and the snapshot.
type levelEntry struct {
	Level int `json:"level"`
}

// RaiseLevel returns the log entry that raises the level.
func RaiseLevel(to int) []byte {
	return Entry(LevelMachine, fmt.Appendf(nil, `{"level":%d}`, to))
}

// Apply implements Applier. It returns an error, which stops this replica, for a level that it does not support.
func (l *Level) Apply(entry []byte) any {
	var e levelEntry
	if err := json.Unmarshal(entry, &e); err != nil || e.Level < 1 {
		return fmt.Errorf("cluster: the log's level is damaged: %q", entry)
	}
	if e.Level > l.known {
		return fmt.Errorf("cluster: the log may have entries of version %d by now, this weir knows those up to %d: start the newer weir here, as the other job managers have", e.Level, l.known)
	}
	l.current.Store(max(l.current.Load(), int64(e.Level)))
	return nil
}

// Snapshot implements Applier. It is empty before the first entry, so that versions without this machine can still read
// the log's snapshots.
func (l *Level) Snapshot() ([]byte, error) {
	if l.current.Load() == 0 {
		return nil, nil
	}
	return json.Marshal(levelEntry{l.Now()})
}

// Restore implements Applier.
func (l *Level) Restore(b []byte) error {
	l.current.Store(0)
	if len(b) == 0 {
		return nil
	}
	err, _ := l.Apply(b).(error)
	return err
}
