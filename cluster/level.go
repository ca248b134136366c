package cluster

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
)

// LevelMachine is the name of a Level among the machines of a log.
const LevelMachine = "level"

// A Level is the state machine that has the newest version of which every replica of the log
// knows all entries: nobody appends newer ones. It only grows, and implements Applier.
type Level struct {
	known   int // by this replica
	current atomic.Int64
}

// NewLevel returns the Level of a replica that knows a version and those before.
func NewLevel(known int) *Level { return &Level{known: known} }

// Now returns the level. It may be called from any goroutine.
func (l *Level) Now() int { return max(1, int(l.current.Load())) }

// Known returns the newest version that this replica knows.
func (l *Level) Known() int { return l.known }

type levelEntry struct {
	Level int `json:"level"`
}

// RaiseLevel returns the entry of the Log that raises the level.
func RaiseLevel(to int) []byte {
	return Entry(LevelMachine, fmt.Appendf(nil, `{"level":%d}`, to))
}

// Apply implements Applier: a level that is not known here stops this replica.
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

// Snapshot implements Applier. There is none before the first entry.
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
