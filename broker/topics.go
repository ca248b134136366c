package broker

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/broker/journal"
	"github.com/weirstream/weir/broker/partition"
)

type topicID [16]byte

// A topic does not change: what alters it puts another one in its place.
type topic struct {
	name   string
	id     topicID
	folder string // of its partitions, without their numbers
	logs   []*partition.Log
	settings
	limits limits // from settings
}

// topicEntry is what the journal says of a topic.
type topicEntry struct {
	ID         string            `json:"id"`
	Folder     string            `json:"folder"`
	Partitions int               `json:"partitions"`
	Configs    map[string]string `json:"configs,omitempty"`
}

// Keys of the journal.
const (
	topicKey = "topic/"
	startKey = "start/" // folder of a partition to the first offset after DeleteRecords
)

func (t *topic) entry() journal.Change {
	return journal.Set(topicKey+t.name, topicEntry{hex.EncodeToString(t.id[:]), t.folder, len(t.logs), t.set})
}

func partitionFolder(folder string, p int) string { return folder + "-" + strconv.Itoa(p) }

// openLog opens a log of the topic whose folder is given.
func (b *Broker) openLog(folder string, p int, start int64) (*partition.Log, error) {
	dir := ""
	if b.dir != "" {
		dir = filepath.Join(b.dir, partitionsFolder, partitionFolder(folder, p))
	}
	return partition.Open(dir, start, b.now())
}

const partitionsFolder = "partitions"

// loadTopics opens what the journal names, and removes folders of topics whose
// deletion was interrupted.
func (b *Broker) loadTopics() error {
	starts, known := map[string]int64{}, map[string]bool{}
	for folder, v := range b.journal.All(startKey) {
		var start int64
		if err := unmarshal(v, &start); err != nil {
			return err
		}
		starts[folder] = start
	}
	for name, v := range b.journal.All(topicKey) {
		var e topicEntry
		if err := unmarshal(v, &e); err != nil {
			return fmt.Errorf("topic %q: %w", name, err)
		}
		t := &topic{name: name, folder: e.Folder, settings: settings{e.Configs}}
		if _, err := hex.Decode(t.id[:], []byte(e.ID)); err != nil {
			return fmt.Errorf("topic %q: %w", name, err)
		}
		for p := range e.Partitions {
			folder := partitionFolder(e.Folder, p)
			known[folder] = true
			l, err := b.openLog(e.Folder, p, starts[folder])
			if err != nil {
				return err
			}
			t.logs = append(t.logs, l)
		}
		t.limits = t.settings.limits()
		b.topics[name], b.byID[t.id] = t, t
	}
	if b.dir == "" {
		return nil
	}
	entries, err := os.ReadDir(filepath.Join(b.dir, partitionsFolder))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if !known[e.Name()] {
			b.log.Info("the rest of a deleted topic is removed", "folder", e.Name())
			if err := os.RemoveAll(filepath.Join(b.dir, partitionsFolder, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// topic returns nil if there is none of this name.
func (b *Broker) topic(name string) *topic {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.topics[name]
}

// topicOf finds a topic by its name or else by its id, as requests give them.
func (b *Broker) topicOf(name *string, id topicID) (*topic, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if id != (topicID{}) {
		if t := b.byID[id]; t != nil {
			return t, nil
		}
		return nil, kerr.UnknownTopicID
	}
	if name == nil || !validName(*name) {
		return nil, kerr.InvalidTopicException
	}
	if t := b.topics[*name]; t != nil {
		return t, nil
	}
	return nil, kerr.UnknownTopicOrPartition
}

// log finds a partition of a topic that may be nil.
func (t *topic) log(p int32) (*partition.Log, error) {
	if t == nil || p < 0 || int(p) >= len(t.logs) {
		return nil, kerr.UnknownTopicOrPartition
	}
	return t.logs[p], nil
}

func (b *Broker) allTopics() []*topic {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.SortedFunc(maps.Values(b.topics), func(x, y *topic) int { return strings.Compare(x.name, y.name) })
}

// validName tells Kafka's rule.
func validName(name string) bool {
	if name == "" || name == "." || name == ".." || len(name) > 249 {
		return false
	}
	return !strings.ContainsFunc(name, func(r rune) bool {
		return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '.' || r == '_' || r == '-')
	})
}

// maxPartitions bounds what one request may ask for: every partition is a file.
const maxPartitions = 1000

// createTopic makes a topic.
func (b *Broker) createTopic(name string, partitions int32, configs map[string]string) (*topic, error) {
	if !validName(name) {
		return nil, kerr.InvalidTopicException
	}
	if partitions < 1 || partitions > maxPartitions {
		return nil, kerr.InvalidPartitions
	}
	t := &topic{name: name, settings: settings{configs}}
	if _, err := rand.Read(t.id[:]); err != nil {
		return nil, err
	}
	t.folder = name + "." + hex.EncodeToString(t.id[:4])
	return t, b.grow(t, int(partitions), nil)
}

// createOnFirstUse makes a topic that several clients may ask for at once.
func (b *Broker) createOnFirstUse(name string) (*topic, error) {
	if _, err := b.createTopic(name, b.autoCreate, nil); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return nil, err
	}
	if err := b.journal.Sync(); err != nil {
		return nil, err
	}
	return b.topicOf(&name, topicID{})
}

// grow gives a topic its new partitions and stores it in the place of old.
func (b *Broker) grow(t *topic, partitions int, old *topic) (err error) {
	from := len(t.logs)
	for p := from; p < partitions && err == nil; p++ {
		var l *partition.Log
		if l, err = b.openLog(t.folder, p, 0); err == nil {
			t.logs = append(t.logs, l)
		}
	}
	if err == nil {
		err = b.put(t, old)
	}
	if err != nil {
		for _, l := range t.logs[from:] {
			err = errors.Join(err, l.Remove())
		}
	}
	return err
}

// put stores a topic in the place of old, nil for a new one. It fails if another
// request was faster.
func (b *Broker) put(t, old *topic) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.topics[t.name] != old {
		return kerr.TopicAlreadyExists
	}
	if err := b.journal.Write(t.entry()); err != nil {
		return err
	}
	t.limits = t.settings.limits()
	b.topics[t.name], b.byID[t.id] = t, t
	b.warnIgnored(t)
	return nil
}

// deleteTopic removes a topic and what groups have read of it.
func (b *Broker) deleteTopic(t *topic) error {
	b.mu.Lock()
	if b.topics[t.name] != t {
		b.mu.Unlock()
		return kerr.UnknownTopicOrPartition
	}
	changes := []journal.Change{journal.Delete(topicKey + t.name)}
	for p := range t.logs {
		changes = append(changes, journal.Delete(startKey+partitionFolder(t.folder, p)))
	}
	err := b.journal.Write(changes...)
	if err == nil {
		delete(b.topics, t.name)
		delete(b.byID, t.id)
	}
	b.mu.Unlock()
	if err != nil {
		return err
	}
	for _, g := range b.allGroups() {
		err = errors.Join(err, g.forgetTopic(t.name))
	}
	for _, l := range t.logs {
		err = errors.Join(err, l.Remove())
	}
	return errors.Join(err, b.journal.Sync())
}

// deleteBefore removes the records of a partition before offset.
func (b *Broker) deleteBefore(t *topic, p int32, offset int64) (int64, error) {
	l, err := t.log(p)
	if err != nil {
		return -1, err
	}
	start, err := l.DeleteBefore(offset)
	if err != nil {
		return -1, err
	}
	return start, b.journal.Write(journal.Set(startKey+partitionFolder(t.folder, int(p)), start))
}
