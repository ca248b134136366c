package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// A partition is read in windows of offsets, each of which is sorted in memory. So the order of the rows in the files
// does not matter, and any compaction may merge them.
const (
	windowBytes    = 8 << 20 // that a window should have
	firstWindow    = 256     // offsets
	largestWindow  = 1 << 17
	recordOverhead = 200 // bytes of a kgo.Record
)

// A Cursor reads one partition in the order of its offsets.
type Cursor struct {
	Partition Partition
	Version   *Version
	Next      int64 // the first offset that was not read

	window int64
}

// Read returns some records before the offset end, or none where the offsets have none, and moves Next on. The offsets
// must be within the span of the partition.
func (c *Cursor) Read(ctx context.Context, end int64) ([]*kgo.Record, error) {
	c.window = cmp.Or(c.window, firstWindow)
	end = min(end, c.Next+c.window)
	records, bytes, err := c.read(ctx, end)
	if errors.Is(err, deltalake.ErrNotFound) { // files of the version were compacted or have expired
		if err = c.refresh(ctx); err == nil {
			records, bytes, err = c.read(ctx, end)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("the archive of the topic %q cannot be read: %w", c.Version.table.topic, err)
	}
	c.window = max(1, min(4*c.window, largestWindow, (end-c.Next)*windowBytes/max(bytes, 1)))
	c.Next = end
	return records, nil
}

func (c *Cursor) refresh(ctx context.Context) error {
	latest, err := c.Version.table.Latest(ctx)
	if err != nil {
		return err
	}
	span, err := latest.Span(c.Partition)
	if err == nil && !span.Has(c.Next) {
		err = fmt.Errorf("offset %d of partition %d has expired", c.Next, c.Partition.Number)
	}
	c.Version = latest
	return err
}

func (c *Cursor) read(ctx context.Context, end int64) (records []*kgo.Record, bytes int64, err error) {
	var files []*deltalake.AddFile
	for _, f := range c.Version.byPartition()[c.Partition] {
		if f.first < end && f.last >= c.Next {
			files = append(files, f.AddFile)
		}
	}
	where := fmt.Sprintf("`offset` >= %d AND `offset` < %d", c.Next, end)
	err = c.Version.scan(ctx, files, headersColumn+1, where, func(b *column.Batch) error {
		batch := make([]kgo.Record, b.Len)
		for i := range batch {
			r := &batch[i]
			r.Topic, r.Partition, r.LeaderEpoch = c.Version.table.topic, c.Partition.Number, -1
			fill(r, b.Columns, i)
			records = append(records, r)
		}
		bytes += b.Bytes() + int64(b.Len)*recordOverhead
		return nil
	})
	slices.SortFunc(records, func(a, b *kgo.Record) int { return cmp.Compare(a.Offset, b.Offset) })
	return records, bytes, err
}

// scan reads the first columns of the rows of some files that fulfil a condition.
func (v *Version) scan(
	ctx context.Context, files []*deltalake.AddFile, columns int, where string, each func(*column.Batch) error,
) (err error) {
	var o deltalake.ScanOptions
	for _, f := range tableSchema().Fields[:columns] {
		o.Columns = append(o.Columns, f.Name)
	}
	if o.Filter, err = deltalake.ParseExpr(where); err != nil {
		return err
	}
	return v.snapshot.ReadFiles(ctx, files, o, each)
}

func fill(r *kgo.Record, columns []*column.Vector, row int) {
	r.Offset, r.Timestamp = columns[offsetColumn].Longs[row], time.UnixMicro(columns[timeColumn].Longs[row])
	r.Key, r.Value = bytesAt(columns[keyColumn], row), bytesAt(columns[valueColumn], row)
	headers := columns[headersColumn]
	for i := int(headers.Offsets[row]); i < int(headers.Offsets[row+1]); i++ {
		pair := headers.Children[0].Children
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: pair[0].StringAt(i), Value: bytesAt(pair[1], i)})
	}
}

// bytesAt returns nil only for null.
func bytesAt(v *column.Vector, row int) []byte {
	switch {
	case v.Null(row):
		return nil
	case v.Data == nil:
		return []byte{}
	}
	return slices.Clip(v.Bytes(row))
}

// Search returns the first offset of a span whose record has at least a time, or span.Next if there is none.
func (v *Version) Search(ctx context.Context, p Partition, span Span, at time.Time) (int64, error) {
	found := span.Next
	const where = "`offset` >= %d AND `timestamp` >= TIMESTAMP '%s'"
	condition := fmt.Sprintf(where, span.First, at.UTC().Format("2006-01-02T15:04:05.999999Z"))
	filter, err := deltalake.ParseExpr(condition)
	if err != nil {
		return 0, err
	}
	candidates, err := v.snapshot.FilesFor(filter)
	late := map[string]bool{}
	for _, f := range candidates {
		late[f.Path] = true
	}
	for _, f := range v.byPartition()[p] {
		if err == nil && late[f.Path] && f.first < found {
			err = v.scan(ctx, []*deltalake.AddFile{f.AddFile}, offsetColumn+1, condition, func(b *column.Batch) error {
				found = min(found, slices.Min(b.Columns[offsetColumn].Longs[:b.Len]))
				return nil
			})
		}
	}
	return found, err
}
