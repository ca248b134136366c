package driver

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/kafka/archive"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// This file decides which records of a partition its archive adds to the topic. A reader and the checks of its history
// ask the same functions, so that a rebuild gets what its plan has promised.

// archives are those of the topics of one reader. They are nil if it cannot use any.
type archives struct {
	stores tablestore.Opener
	lake   string
	tables sync.Map // *archive.Table by topic
}

// archivesOf returns nil without a lake, and for a reader of uncommitted records, which no archive has.
func (s Source) archivesOf(env spi.Env, cfg *sourceConfig) *archives {
	lake := env.Settings["lake.root"]
	if s.Archives == nil || lake == "" || !cfg.committed {
		return nil
	}
	return &archives{stores: s.Archives, lake: lake}
}

// latest returns the newest version of a topic's archive.
func (a *archives) latest(ctx context.Context, topic string) (*archive.Version, error) {
	table, ok := a.tables.Load(topic)
	if !ok {
		located, err := archive.Locate(ctx, a.stores, a.lake, topic, clock.Wall())
		if err != nil {
			return nil, err
		}
		table, _ = a.tables.LoadOrStore(topic, located)
	}
	return table.(*archive.Table).Latest(ctx)
}

func (s *split) inArchive() archive.Partition {
	return archive.Partition{TopicID: s.made, Number: s.partition}
}

// archived is what an archive has of a partition. It is zero if there is none.
type archived struct {
	archive.Span
	version *archive.Version
	changed error // why the archive is not used
}

// archiveWithin bounds the opening of an archive, which may take longer than a request to a broker.
const archiveWithin = time.Minute

func (a *asker) archived(s *split) (found archived, err error) {
	if a.r.archives == nil {
		return found, nil
	}
	if a.versions[s.topic] == nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(a.ctx), archiveWithin)
		defer cancel()
		if a.r.ctx != nil {
			defer context.AfterFunc(a.r.ctx, cancel)()
		}
		version, err := a.r.archives.latest(ctx, s.topic)
		if err != nil {
			return found, fmt.Errorf("kafka source: %w", err)
		}
		if a.versions == nil {
			a.versions = map[string]*archive.Version{}
		}
		a.versions[s.topic] = version
	}
	found.version = a.versions[s.topic]
	found.Span, found.changed = found.version.Span(s.inArchive())
	return found, nil
}

// earliest returns the first offset from which the archive and the topic together have all records.
func (a *asker) earliest(s *split) (int64, error) {
	start, err := a.logStart(s)
	if err != nil || start == 0 {
		return start, err
	}
	// The archive is loaded after the topic was asked, so one that keeps up with retention is never taken to be behind.
	found, err := a.archived(s)
	if found.Next >= start {
		start = min(start, found.First)
	}
	return start, err
}

// after returns the offset of the first record at or after t, or the end if there is none.
func (a *asker) after(s *split, t time.Time) (int64, error) {
	offset, err := a.afterInTopic(s, t)
	if err != nil || a.r.archives == nil {
		return offset, err
	}
	earliest, err := a.earliest(s)
	if err != nil {
		return 0, err
	}
	needed, err := a.needsArchive(s, earliest)
	if err != nil || !needed {
		return offset, err
	}
	found, _ := a.archived(s) // needsArchive has loaded it
	t = t.Add(time.Millisecond - 1).Truncate(time.Millisecond)
	older, err := found.version.Search(a.ctx, s.inArchive(), found.Span, t)
	if older < found.Next {
		offset = older
	}
	return offset, err
}

// largestTail is by how many offsets the archive of a compacted topic may be behind, which are all fetched to prove
// that compaction has removed none.
const largestTail = 1 << 20

// needsArchive reports whether a reader at an offset reads on in the archive, up to its end. It does if the archive has
// the offset, and retention or compaction may have taken records from the topic.
//
// An archive that compaction has overtaken is passed over. It may have a key whose tombstone is no longer in the topic.
func (a *asker) needsArchive(s *split, offset int64) (bool, error) {
	if a.r.archives == nil {
		return false, nil
	}
	start, err := a.logStart(s)
	if err != nil || offset >= start && !a.isCompacted(s.topic) {
		return false, err
	}
	found, err := a.archived(s)
	if err != nil || !found.Has(offset) {
		return false, err
	}
	if offset < start {
		return true, nil
	}
	return a.keepsUp(s, found.Next)
}

// keepsUp reports whether the topic still has every offset from the end of an archive on.
func (a *asker) keepsUp(s *split, next int64) (bool, error) {
	end, err := a.latest(s)
	if err != nil || end-next > largestTail {
		return false, err
	}
	return a.r.hasEveryOffset(a.ctx, s, next, end)
}

// hasEveryOffset reports whether the topic has a record, an aborted record or a marker at each offset before end.
func (r *reader) hasEveryOffset(ctx context.Context, s *split, next, end int64) (bool, error) {
	for next < end {
		at := place{s.topic, s.made, s.partition, next}
		got, _, err := fetchOnce(ctx, r.idleClient(), at, kgo.ReadUncommitted(), 1<<20)
		if err != nil || len(got.Records) == 0 {
			return false, err
		}
		for _, rec := range got.Records {
			if rec.Offset != next && next < end {
				return false, nil
			}
			next++
		}
	}
	return true, nil
}

func (a *asker) isCompacted(topic string) bool {
	if a.compacted == nil {
		a.compacted = map[string]bool{}
		described, _ := a.r.admin.DescribeTopicConfigs(a.ctx, a.topics...) // a reader need not have the right to ask
		for _, t := range described {
			for _, c := range t.Configs {
				if c.Key == "cleanup.policy" && strings.Contains(c.MaybeValue(), "compact") {
					a.compacted[t.Name] = true
				}
			}
		}
	}
	return a.compacted[topic]
}

// lostToCompaction describes what a new reader of a partition lacks because of compaction, or returns "". read is the
// position of the earlier reader, and byKey says that only the newest record of each key matters.
func (a *asker) lostToCompaction(s *split, read position, byKey bool) (string, error) {
	if !a.isCompacted(s.topic) {
		return "", nil
	}
	lost := fmt.Sprintf("the records that compaction has removed from the topic %q", s.topic)
	start, err := a.r.startOf(a, s, a.r.cfg.start)
	if err != nil {
		return "", err
	}
	needed, err := a.needsArchive(s, start)
	if err != nil || !needed && byKey {
		return "", err
	}
	if !needed {
		return lost, nil
	}
	found, _ := a.archived(s) // needsArchive has loaded it
	current, err := a.keepsUp(s, found.Next)
	if err != nil || current && (byKey || found.Dense <= max(start, valueOr(read.First, 0))) {
		return "", err
	}
	return lost + " before they were archived", nil
}

func valueOr(p *int64, other int64) int64 {
	if p == nil {
		return other
	}
	return *p
}

// describeArchive completes a sentence about deleted records of a partition. It returns "" if there is no archive.
func (a *asker) describeArchive(s *split) string {
	start, _ := a.logStart(s) // the sentence is about an earlier answer
	switch found, _ := a.archived(s); {
	case found.changed != nil:
		return fmt.Sprintf(" (%v)", found.changed)
	case found.Next == 0:
		return ""
	case found.Next < start:
		return fmt.Sprintf(" (its archive is behind, and ends at offset %d)", found.Next)
	default:
		return fmt.Sprintf(" (its archive has what the topic had since %s, from offset %d on)",
			found.Since.UTC().Format("2006-01-02 15:04 MST"), found.First)
	}
}
