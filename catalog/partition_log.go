package catalog

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/deltalake"
)

const (
	partitionLogs   = entries + ".partitions/"
	snapshotEvery   = 50        // changes
	maxPartitions   = 1_000_000 // of a table, and of all tables that a Catalog keeps in memory
	partitionsTries = 100
)

// A partitionChange is one file of a table's partition log. docs/internals/format/catalog.md describes it.
type partitionChange struct {
	Snapshot bool              `json:"snapshot,omitempty"`
	Drop     [][]string        `json:"drop,omitempty"`
	Put      []loggedPartition `json:"put,omitempty"`
	Formats  []json.RawMessage `json:"formats,omitempty"`
}

type loggedPartition struct {
	Partition
	FormatNumber int `json:"format,omitempty"` // counts Formats from 1
}

func newPartitionChange(drop, put []Partition) (c partitionChange) {
	for _, p := range drop {
		c.Drop = append(c.Drop, p.Values)
	}
	numbers := map[string]int{"": 0}
	for _, p := range put {
		if _, ok := numbers[string(p.Format)]; !ok {
			c.Formats = append(c.Formats, p.Format)
			numbers[string(p.Format)] = len(c.Formats)
		}
		c.Put = append(c.Put, loggedPartition{p, numbers[string(p.Format)]})
	}
	return c
}

func partitionKey(values []string) string { return strings.Join(values, "\x00") }

// A partitionState is what a log says as of a version.
type partitionState struct {
	version int64
	byKey   map[string]Partition
}

func (s *partitionState) apply(c partitionChange) {
	if c.Snapshot {
		clear(s.byKey)
	}
	for _, values := range c.Drop {
		delete(s.byKey, partitionKey(values))
	}
	for _, p := range c.Put {
		if p.FormatNumber > 0 {
			p.Format = c.Formats[p.FormatNumber-1]
		}
		s.byKey[partitionKey(p.Values)] = p.Partition
	}
}

// A partitionCache saves reading a whole log for each call. Its lock is held while a log is read or written.
type partitionCache struct {
	sync.Mutex
	byLog map[string]*partitionState
}

// partitionLogID names the log of a table, and outlasts renames. Alter stores it.
func (e *Entry) partitionLogID() string {
	return cmp.Or(e.PartitionLog, fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%s/%s/%d", strings.ToLower(e.Database), e.Name, e.Created.UnixNano()))))
}

func (e *Entry) partitionFile(version int64) string {
	return fmt.Sprintf("%s%s/%020d.json", partitionLogs, e.partitionLogID(), version)
}

func (c *Catalog) partitionFiles(ctx context.Context, e *Entry) (paths []string, err error) {
	for info, err := range c.store.List(ctx, partitionLogs+e.partitionLogID()+"/", "") {
		if err != nil {
			return nil, err
		}
		if logVersion(info.Path) > 0 {
			paths = append(paths, info.Path)
		}
	}
	return paths, nil
}

// readPartitions returns the newest state of a log. The caller holds the lock of c.partitions.
func (c *Catalog) readPartitions(ctx context.Context, e *Entry) (*partitionState, error) {
	paths, err := c.partitionFiles(ctx, e)
	if err != nil {
		return nil, err
	}
	var newest int64
	if len(paths) > 0 {
		newest = logVersion(paths[len(paths)-1])
	}
	state := c.partitions.byLog[e.partitionLogID()]
	if state == nil || state.version > newest {
		state = c.partitions.start(e.partitionLogID())
	}
	var changes []partitionChange
	for v := newest; v > state.version && (len(changes) == 0 || !changes[len(changes)-1].Snapshot); v-- {
		text, err := c.store.Get(ctx, e.partitionFile(v))
		if err != nil {
			return nil, fmt.Errorf("catalog: the partitions of %s.%s: %w", e.Database, e.Name, err)
		}
		var change partitionChange
		if json.Unmarshal(text, &change) != nil || slices.ContainsFunc(change.Put, func(p loggedPartition) bool { return p.FormatNumber > len(change.Formats) }) {
			return nil, fmt.Errorf("catalog: %s is damaged: restore it, or remove its folder and run MSCK REPAIR TABLE", e.partitionFile(v))
		}
		changes = append(changes, change)
	}
	for _, change := range slices.Backward(changes) {
		state.apply(change)
	}
	state.version = newest
	return state, nil
}

// start returns an empty state for a log, and forgets the others if they have grown too large.
func (p *partitionCache) start(id string) *partitionState {
	total := 0
	for _, state := range p.byLog {
		total += 1 + len(state.byKey)
	}
	if total == 0 || total > maxPartitions {
		p.byLog = map[string]*partitionState{}
	}
	p.byLog[id] = &partitionState{byKey: map[string]Partition{}}
	return p.byLog[id]
}

// appendPartitions writes the next file of a log. It returns deltalake.ErrExists if another writer was faster.
func (c *Catalog) appendPartitions(ctx context.Context, e *Entry, state *partitionState, change partitionChange) error {
	version := state.version + 1
	if version%snapshotEvery == 0 {
		next := partitionState{byKey: maps.Clone(state.byKey)}
		next.apply(change)
		change = newPartitionChange(nil, slices.Collect(maps.Values(next.byKey)))
		change.Snapshot = true
	}
	text, err := json.Marshal(change)
	if err == nil {
		err = c.store.PutIfAbsent(ctx, e.partitionFile(version), text)
	}
	if err != nil {
		return err
	}
	paths, err := c.partitionFiles(ctx, e)
	if err != nil || len(paths) == 0 {
		return err
	}
	oldest := logVersion(paths[len(paths)-1]) - 2*snapshotEvery
	if version <= oldest { // the number may have been free only because its file was deleted
		return deltalake.ErrExists
	}
	_ = each(ctx, slices.DeleteFunc(paths, func(p string) bool { return logVersion(p) > oldest }), c.store.Delete) // or the next change does
	return nil
}

func (c *Catalog) deletePartitionLog(ctx context.Context, e *Entry) error {
	paths, err := c.partitionFiles(ctx, e)
	return errors.Join(err, each(ctx, paths, c.store.Delete))
}
