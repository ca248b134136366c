// Package archive keeps the raw records of a Kafka topic in a Delta table.
//
// Beside the rows, the table has a Span for each partition: the offsets of which it has every record. Rows and spans
// change in one commit, so the table alone says where writing goes on, and no checkpoint takes part.
//
// Concurrency: a Table and its Versions are safe for concurrent use, and a Writer or a Cursor belongs to one goroutine.
// Any number of processes may write an archive: of two that write the same offsets, one commits.
//
// Durability: that of a Delta commit. docs/internals/format/archive.md specifies the table.
package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/google/uuid"

	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
)

// Kind is the source that writes archives.
const Kind = "kafka_archive"

// Path returns the folder of a topic's archive, below the lake.
func Path(topic string) string { return "_archive/" + topic }

// The partition columns of the table.
const (
	topicIDColumn   = "topic_id"
	partitionColumn = "partition"
	dayColumn       = "archived_on"
)

// The columns of a data file, in their order.
const (
	offsetColumn = iota
	timeColumn
	keyColumn
	valueColumn
	headersColumn
)

func tableSchema() *column.Schema {
	binary := column.Of(column.KindBinary)
	return column.NewSchema(
		column.Col("offset", column.Of(column.KindLong)),
		column.Col("timestamp", column.Of(column.KindTimestamp)),
		column.Col("key", binary),
		column.Col("value", binary),
		// Brokers do not check that the name of a header is text.
		column.Col("headers", column.ListOf(column.StructOf(column.Col("key", binary), column.Col("value", binary)))),
		column.Col(topicIDColumn, column.Of(column.KindString)),
		column.Col(partitionColumn, column.Of(column.KindInteger)),
		column.Col(dayColumn, column.Of(column.KindDate)),
	)
}

// A Partition is one of a topic. The id tells the topic from earlier ones of its name, and from those of other brokers.
type Partition struct {
	TopicID uuid.UUID
	Number  int32
}

func (p Partition) domain() string { return fmt.Sprintf("weir.archive.%s.%d", p.TopicID, p.Number) }

// A Span says which committed records of a partition the archive has: all from First up to Next that the topic had when
// they were archived. The zero Span has none.
type Span struct {
	First  int64     `json:"first"`
	Next   int64     `json:"next"`
	Leader int32     `json:"leader"` // the leader epoch of the offset before Next, or -1
	Since  time.Time `json:"since"`  // when First was archived
	// Backlog is where the partition ended when the span began. The writer must begin a new span if compaction has
	// removed a later record before it was archived: that may have been a tombstone for a record that the span has.
	Backlog int64 `json:"backlog"`
	// Dense is the offset from which on compaction had removed no record.
	Dense int64 `json:"dense"`
	// Rows counts all rows of the partition in the table, also those before First.
	Rows int64 `json:"rows"`
}

// Has reports whether an offset is within the span.
func (s Span) Has(offset int64) bool { return s.First <= offset && offset < s.Next }

// A Table is the archive of a topic, which need not exist.
type Table struct {
	topic string
	store deltalake.Store
	clock clock.Clock

	mu      sync.Mutex
	table   *deltalake.Table // nil until it is found
	version *Version         // the last that was loaded
}

// Locate returns the archive of a topic in a lake. It makes no request.
func Locate(ctx context.Context, stores tablestore.Opener, lake, topic string, c clock.Clock) (*Table, error) {
	location, err := delta.Locate(Path(topic), lake)
	if err != nil {
		return nil, err
	}
	store, err := stores.Open(ctx, location)
	return &Table{topic: topic, store: store, clock: c}, err
}

func (t *Table) options() deltalake.TableOptions {
	return deltalake.TableOptions{Engine: "weir", NoAutoCompact: true, Now: t.clock.Now}
}

// Latest returns the newest version. That of an archive which does not exist has no spans.
func (t *Table) Latest(ctx context.Context) (*Version, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var snapshot *deltalake.Snapshot
	var err error
	if t.table != nil {
		snapshot, err = t.table.Refresh(ctx)
	} else if t.table, err = deltalake.Open(ctx, t.store, t.options()); err == nil {
		snapshot = t.table.Latest()
	} else if errors.Is(err, deltalake.ErrNotFound) {
		err = nil
	}
	if err != nil {
		return nil, fmt.Errorf("the archive of the topic %q cannot be read: %w", t.topic, err)
	}
	if t.version == nil || t.version.snapshot != snapshot {
		t.version = &Version{table: t, snapshot: snapshot}
	}
	return t.version, nil
}

// A Version is an archive as of one commit.
type Version struct {
	table    *Table
	snapshot *deltalake.Snapshot // nil if there is no archive

	index sync.Once
	files map[Partition][]file
}

// A file is a data file with its statistics. Without any it has no rows, so that the count of its partition is wrong.
type file struct {
	*deltalake.AddFile
	rows, first, last int64
}

func (f file) partitionValue(name string) string {
	return *cmp.Or(f.PartitionValues[name], new(""))
}

// byPartition returns the files of each partition, ordered by their first offsets.
func (v *Version) byPartition() map[Partition][]file {
	v.index.Do(func() {
		v.files = map[Partition][]file{}
		for add := range v.snapshot.AllFiles() {
			var stats struct {
				NumRecords           int64
				MinValues, MaxValues struct{ Offset *int64 }
			}
			f := file{AddFile: add}
			err := json.Unmarshal([]byte(add.Stats), &stats)
			if err == nil && stats.MinValues.Offset != nil && stats.MaxValues.Offset != nil && add.DeletionVector == nil {
				f.rows, f.first, f.last = stats.NumRecords, *stats.MinValues.Offset, *stats.MaxValues.Offset
			}
			id, _ := uuid.Parse(f.partitionValue(topicIDColumn)) // no topic has the zero id
			number, _ := strconv.ParseInt(f.partitionValue(partitionColumn), 10, 32)
			p := Partition{id, int32(number)}
			v.files[p] = append(v.files[p], f)
		}
		for _, files := range v.files {
			slices.SortFunc(files, func(a, b file) int { return cmp.Compare(a.first, b.first) })
		}
	})
	return v.files
}

// recorded returns the span of a partition as its writer has stored it.
func (v *Version) recorded(p Partition) (s Span, err error) {
	if v.snapshot == nil {
		return s, nil
	}
	text, ok := v.snapshot.Domain(p.domain())
	if ok && json.Unmarshal([]byte(text), &s) != nil {
		return Span{}, &ChangedError{v.table.topic, fmt.Sprintf("the offsets of partition %d are damaged", p.Number)}
	}
	return s, nil
}

// Span returns what the archive has of a partition. The error is a *ChangedError.
func (v *Version) Span(p Partition) (Span, error) {
	s, err := v.recorded(p)
	if err != nil || s.Next == 0 {
		return s, err
	}
	rows := int64(0)
	for _, f := range v.byPartition()[p] {
		rows += f.rows
	}
	if rows != s.Rows {
		what := fmt.Sprintf("partition %d has %d rows in place of %d", p.Number, rows, s.Rows)
		return Span{}, &ChangedError{v.table.topic, what}
	}
	return s, nil
}

// A ChangedError says that another program has changed an archive, which then proves nothing.
type ChangedError struct{ topic, what string }

func (e *ChangedError) Error() string {
	return fmt.Sprintf("the archive of the topic %q is not used, because another program has changed it and %s: "+
		"undo that change, or delete the folder %s of the lake", e.topic, e.what, Path(e.topic))
}
