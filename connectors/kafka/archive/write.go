package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// fileOptions keep row groups below the size of a reader's window. With small pages, the writer soon gives up on a
// dictionary of the values, and compresses them while they are in the CPU's cache.
var fileOptions = deltalake.FileOptions{RowGroupBytes: 4 << 20, PageBytes: 64 << 10}

// ErrOvertaken says that another writer has archived the same offsets. The caller goes on with a new Writer.
var ErrOvertaken = errors.New("another job has archived the same records")

// A Writer appends records to an archive. After an error, only Close may be called.
type Writer struct {
	archive *Table
	table   *deltalake.Table
	opened  *Version
	batch   *column.Batch
	parts   map[Partition]*Part
	day     string // of the open files

	commits           int
	expired, vacuumed time.Time // when that was last done
}

// A Part is what a Writer has of one partition. Its owner keeps the Span up to date, except for Rows.
type Part struct {
	Span
	stored Span
	file   *deltalake.FileWriter // with the rows since then; nil if there are none
}

// Uncommitted returns how many offsets wait for a commit.
func (p *Part) Uncommitted() int64 { return p.Next - max(p.stored.Next, p.First) }

// NewWriter creates the archive if it does not exist, and notes for how long a job wants its records kept. A retention
// of 0 means forever.
func (t *Table) NewWriter(ctx context.Context, job string, retention time.Duration) (*Writer, error) {
	property, value := retentionPrefix+job, retention.String()
	if retention == 0 {
		value = forever
	}
	table, err := deltalake.Create(ctx, t.store, deltalake.CreateOptions{
		Schema: tableSchema(), PartitionColumns: []string{topicIDColumn, partitionColumn, dayColumn},
		Description: "The records of the Kafka topic " + t.topic, IfNotExists: true, Table: t.options(),
		Properties: map[string]string{
			"delta.feature.domainMetadata": "supported", "delta.dataSkippingStatsColumns": "offset,timestamp",
			property: value,
		},
	})
	if err == nil && table.Latest().Metadata().Configuration[property] != value {
		_, err = table.SetProperties(ctx, map[string]*string{property: &value})
	}
	if err != nil {
		return nil, fmt.Errorf("the archive of the topic %q cannot be written: %w", t.topic, err)
	}
	w := &Writer{archive: t, table: table, parts: map[Partition]*Part{}}
	w.opened = &Version{table: t, snapshot: table.Latest()}
	w.batch = deltalake.NewBatch(w.opened.snapshot.FileSpec().DataSchema())
	return w, nil
}

// Part returns the writer's state of a partition, which begins with the span that the table has.
func (w *Writer) Part(p Partition) (*Part, error) {
	if w.parts[p] == nil {
		span, err := w.opened.recorded(p)
		if err != nil {
			return nil, err
		}
		w.parts[p] = &Part{Span: span, stored: span}
	}
	return w.parts[p], nil
}

// Append writes records of a partition whose Part was asked for, without the transaction markers among them.
func (w *Writer) Append(ctx context.Context, p Partition, records []*kgo.Record) (err error) {
	b, part := w.batch, w.parts[p]
	b.Reset()
	for _, r := range records {
		if !r.Attrs.IsControl() {
			appendRecord(b, r)
		}
	}
	if part.file == nil {
		if w.day == "" {
			w.day = w.archive.clock.Now().UTC().Format(time.DateOnly)
		}
		values := map[string]*string{
			topicIDColumn: new(p.TopicID.String()), partitionColumn: new(strconv.Itoa(int(p.Number))), dayColumn: new(w.day),
		}
		part.file, err = deltalake.NewFileWriter(ctx, w.archive.store, w.opened.snapshot.FileSpec(), values, fileOptions)
		if err != nil {
			return err
		}
	}
	return part.file.Write(b)
}

func appendRecord(b *column.Batch, r *kgo.Record) {
	c := b.Columns
	c[offsetColumn].AppendLong(r.Offset)
	c[timeColumn].AppendLong(r.Timestamp.UnixMicro())
	appendBytes(c[keyColumn], r.Key)
	appendBytes(c[valueColumn], r.Value)
	pair := c[headersColumn].Children[0]
	for _, h := range r.Headers {
		pair.Children[0].AppendString(h.Key)
		appendBytes(pair.Children[1], h.Value)
		pair.AppendElements()
	}
	c[headersColumn].AppendElements()
	b.Len++
}

func appendBytes(to *column.Vector, value []byte) {
	if value == nil {
		to.AppendNull()
	} else {
		to.AppendBytes(value)
	}
}

// Commit adds the appended records and their spans to the table, and returns how many records those are.
func (w *Writer) Commit(ctx context.Context) (records int64, err error) {
	type change struct {
		*Part
		partition Partition
		add       *deltalake.AddFile // nil if there were only markers
		rows      int64
	}
	var changes []*change
	var closing errgroup.Group
	closing.SetLimit(16)
	for p, part := range w.parts {
		file := part.file
		if file == nil {
			continue
		}
		c := &change{Part: part, partition: p, rows: file.Rows()}
		changes, records, part.file = append(changes, c), records+c.rows, nil
		closing.Go(func() (err error) {
			c.add, err = file.Close()
			return err
		})
	}
	w.day = ""
	if err := closing.Wait(); err != nil || changes == nil {
		return 0, err
	}
	err = w.commit(ctx, func(v *Version, tx *deltalake.Commit) error {
		tx.Operation, tx.Spec = "STREAMING UPDATE", w.opened.snapshot.FileSpec()
		for _, c := range changes {
			now, err := v.recorded(c.partition)
			if err != nil {
				return err
			}
			if now.Next != c.stored.Next {
				return ErrOvertaken
			}
			if now.First > c.First { // retention has moved it
				c.First, c.Since = now.First, now.Since
			}
			c.Rows = now.Rows + c.rows
			setSpan(tx, c.partition, c.Span)
			if c.add != nil {
				tx.Adds = append(tx.Adds, c.add)
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	for _, c := range changes {
		c.stored = c.Span
	}
	w.commits++
	return records, nil
}

func setSpan(tx *deltalake.Commit, p Partition, s Span) {
	text, _ := json.Marshal(s) // of plain fields
	tx.Domains = append(tx.Domains, deltalake.DomainMetadata{Domain: p.domain(), Configuration: string(text)})
}

// commit makes the transaction that prepare derives from the newest version, unless it changes no span. Delta refuses
// it if another writer has changed one of those spans since, and it is then derived again.
func (w *Writer) commit(ctx context.Context, prepare func(*Version, *deltalake.Commit) error) error {
	for {
		snapshot, err := w.table.Refresh(ctx)
		if err != nil {
			return err
		}
		tx := deltalake.Commit{Base: snapshot}
		if err := prepare(&Version{table: w.archive, snapshot: snapshot}, &tx); err != nil || tx.Domains == nil {
			return err
		}
		_, err = w.table.Commit(ctx, tx)
		conflict, ok := errors.AsType[*deltalake.ConflictError](err)
		if !ok || conflict.Version <= snapshot.Version() {
			return err
		}
	}
}

// Close drops the records that were not committed.
func (w *Writer) Close() {
	for _, part := range w.parts {
		if part.file != nil {
			_ = part.file.Abort() // a vacuum deletes what is left
		}
	}
}
