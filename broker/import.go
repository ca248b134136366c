package broker

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/broker/journal"
	"github.com/weirstream/weir/broker/partition"
	"github.com/weirstream/weir/broker/txn"
)

// Folders of releases up to December 2026 were written by another broker. Its segments
// are read as they are; the rest becomes the first entry of the journal. What a kill
// had left in them is settled by Kafka's rules:
//
//   - the newest transaction of a producer without a marker is open;
//   - records of an earlier one without a marker were given up when the broker came
//     back: they are taken out, for a later commit would make them count.

// An importer reads one such folder.
type importer struct {
	dir     string
	now     int64
	clean   bool // the broker was stopped in order, and said which transactions were open
	ids     map[string]*txn.State
	byPID   map[int64]*txn.State
	changes []journal.Change
}

// importFolder makes the journal of a folder that has none and was written by an
// earlier release.
func (b *Broker) importFolder() error {
	if b.dir == "" {
		return nil
	}
	var meta struct {
		ClusterID string `json:"cluster_id"`
	}
	err := readJSON(filepath.Join(b.dir, "meta.json"), &meta)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for range b.journal.All("cluster") {
		return removeImported(b.dir) // it was imported, and the process died here
	}
	b.log.Info("the data folder of an earlier release is taken over", "folder", b.dir)
	i := &importer{dir: b.dir, now: b.now(), ids: map[string]*txn.State{}, byPID: map[int64]*txn.State{}}
	for _, step := range []func() error{i.producers, i.open, i.topics, i.offsets} {
		if err := step(); err != nil {
			return fmt.Errorf("taking over %s: %w", b.dir, err)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(i.ids)) {
		i.changes = append(i.changes, journal.Set(txnKey+id, i.ids[id]))
	}
	i.changes = append(i.changes, journal.Set("cluster", meta.ClusterID))
	if err := errors.Join(b.journal.Write(i.changes...), b.journal.Sync()); err != nil {
		return err
	}
	return removeImported(b.dir)
}

func readJSON(path string, v any) error {
	raw, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(raw, v); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// removeImported removes the files that the journal replaces; meta.json, by which the
// folder is known, goes last.
func removeImported(dir string) error {
	for _, pattern := range []string{partitionsFolder + "/*/*.idx", partitionsFolder + "/*/snapshot.json", "*.log", "*.json"} {
		files, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			return err
		}
		for _, f := range files {
			if filepath.Base(f) == "meta.json" {
				continue
			}
			if err := os.Remove(f); err != nil {
				return err
			}
		}
	}
	return os.Remove(filepath.Join(dir, "meta.json"))
}

// entries reads a file of framed JSON: length, checksum, version, text. It ends where
// a kill cut it.
func entries[T any](path string, each func(T)) error {
	raw, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for err == nil && len(raw) >= 10 {
		n := int64(binary.LittleEndian.Uint32(raw))
		if n < 2 || n > int64(len(raw)-8) || crc32.Checksum(raw[8:][:n], crc32.MakeTable(crc32.Castagnoli)) != binary.LittleEndian.Uint32(raw[4:]) {
			return nil
		}
		var e T
		if err = json.Unmarshal(raw[10:8+n], &e); err == nil {
			each(e)
		}
		raw = raw[8+n:]
	}
	return err
}

// producers reads the transactional ids.
func (i *importer) producers() error {
	type entry struct {
		Type    string `json:"type"`
		PID     int64  `json:"pid"`
		Epoch   int16  `json:"epoch"`
		TxID    string `json:"txid"`
		Timeout int32  `json:"timeout"`
		Commit  *bool  `json:"commit"`
	}
	return entries(filepath.Join(i.dir, "pids.log"), func(e entry) {
		s := i.byPID[e.PID]
		if e.Type == "init" && e.TxID != "" {
			if s = i.ids[e.TxID]; s == nil {
				fresh := txn.New()
				s = &fresh
				i.ids[e.TxID] = s
			}
			i.byPID[e.PID] = s
			s.Timeout, s.Used = e.Timeout, i.now
		}
		if s == nil {
			return // of a producer without transactions: its batches say enough
		}
		s.Producer = txn.Producer{ID: e.PID, Epoch: e.Epoch}
		// An end raised the epoch, and may be asked for again with the one before.
		s.Last, s.Raised = txn.Producer{ID: e.PID, Epoch: e.Epoch - 1}, e.Epoch > 0
		if e.Commit != nil {
			s.Phase = txn.CompleteAbort
			if *e.Commit {
				s.Phase = txn.CompleteCommit
			}
		}
	})
}

// open reads which transactions were open when the broker was stopped in order, with
// the offsets in them.
func (i *importer) open() error {
	var session struct {
		Open []struct {
			PID    int64                      `json:"pid"`
			First  map[string]map[int32]int64 `json:"txPartFirstOffsets"`
			Groups []string                   `json:"txGroups"`
			Staged map[string]map[string]map[int32]struct {
				Offset   int64   `json:"o"`
				Epoch    int32   `json:"e"`
				Metadata *string `json:"m"`
			} `json:"txOffsets"`
		} `json:"inProgressTxns"`
	}
	err := readJSON(filepath.Join(i.dir, "session_state.json"), &session)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	i.clean = true
	for _, o := range session.Open {
		s := i.byPID[o.PID]
		if s == nil {
			continue
		}
		for topic, parts := range o.First {
			for p := range parts {
				s.Add(i.now, txn.Partition{Topic: topic, Partition: p})
			}
		}
		for _, g := range o.Groups {
			s.AddGroup(i.now, g)
		}
		for group, topics := range o.Staged {
			for topic, parts := range topics {
				for p, at := range parts {
					s.Stage(txn.Offset{Group: group, Partition: txn.Partition{Topic: topic, Partition: p}, Offset: at.Offset, LeaderEpoch: at.Epoch, Metadata: at.Metadata})
				}
			}
		}
	}
	return err
}

func (i *importer) topics() error {
	var list struct {
		Topics []struct {
			Name       string            `json:"name"`
			ID         string            `json:"id"`
			Partitions int               `json:"partitions"`
			Configs    map[string]string `json:"configs"`
		} `json:"topics"`
	}
	if err := readJSON(filepath.Join(i.dir, "topics.json"), &list); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, t := range list.Topics {
		id, err := base64.StdEncoding.DecodeString(t.ID)
		if err != nil || len(id) != len(topicID{}) {
			return fmt.Errorf("topic %q: its id %q is damaged", t.Name, t.ID)
		}
		folder := url.PathEscape(t.Name)
		i.changes = append(i.changes, journal.Set(topicKey+t.Name, topicEntry{hex.EncodeToString(id), folder, t.Partitions, t.Configs}))
		for p := range t.Partitions {
			if err := i.partition(txn.Partition{Topic: t.Name, Partition: int32(p)}, partitionFolder(folder, p)); err != nil {
				return err
			}
		}
	}
	return nil
}

// partition settles the transactions of one log.
func (i *importer) partition(p txn.Partition, folder string) error {
	dir := filepath.Join(i.dir, partitionsFolder, folder)
	var snapshot struct {
		Start int64 `json:"log_start_offset"`
	}
	if err := readJSON(filepath.Join(dir, "snapshot.json"), &snapshot); err == nil && snapshot.Start > 0 {
		i.changes = append(i.changes, journal.Set(startKey+folder, snapshot.Start))
	}
	type batch struct {
		offset int64
		epoch  int16
	}
	open, given := map[int64][]batch{}, map[int64]bool{}
	err := partition.Scan(dir, func(b partition.Batch) {
		pid, epoch := b.ProducerID(), b.ProducerEpoch()
		commit, marker := b.Commits()
		if !marker {
			if b.Transactional() {
				open[pid] = append(open[pid], batch{b.Offset(), epoch})
			}
			return
		}
		for _, o := range open[pid] {
			if commit && o.epoch < epoch {
				given[o.offset] = true
			}
		}
		delete(open, pid)
	})
	if errors.Is(err, os.ErrNotExist) {
		return nil // nothing was ever written
	}
	if err != nil {
		return err
	}
	for pid, batches := range open {
		s := i.byPID[pid]
		for _, o := range batches {
			if s == nil || o.epoch != s.Producer.Epoch || i.clean && !s.Has(p) {
				given[o.offset] = true
			} else {
				s.Add(i.now, p)
			}
		}
	}
	return partition.Blank(dir, given)
}

func (i *importer) offsets() error {
	type entry struct {
		Type     string  `json:"type"`
		Group    string  `json:"g"`
		Topic    string  `json:"t"`
		Part     int32   `json:"p"`
		Offset   int64   `json:"o"`
		Epoch    int32   `json:"e"`
		Metadata *string `json:"m"`
		Time     int64   `json:"lc"`
	}
	last := map[string]journal.Change{}
	err := entries(filepath.Join(i.dir, "groups.log"), func(e entry) {
		key := offsetKey(e.Group, txn.Partition{Topic: e.Topic, Partition: e.Part})
		switch e.Type {
		case "commit":
			last[key] = journal.Set(key, offset{e.Offset, e.Epoch, e.Metadata, max(e.Time, i.now)})
		case "delete":
			delete(last, key)
		}
	})
	for _, key := range slices.Sorted(maps.Keys(last)) {
		i.changes = append(i.changes, last[key])
	}
	return err
}
