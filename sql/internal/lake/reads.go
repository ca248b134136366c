package lake

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/coverage"
)

// reads are the parts of tables that the running statement has read, apart from older versions that it asked for.
type reads map[*deltalake.Table]*deltalake.ReadSet

// NoteRead records that the statement has read the rows that satisfy a filter; nil stands for all.
func (l *Lake) NoteRead(t *deltalake.Table, snap *deltalake.Snapshot, filter *deltalake.Expr) {
	if before := l.reads[t]; before != nil {
		before.Filter = deltalake.Or(before.Filter, filter)
		return
	}
	l.reads[t] = &deltalake.ReadSet{Snapshot: snap, Filter: filter}
}

// WriteOptions returns the options of a write to t. It commits against what the statement has read of t.
func (l *Lake) WriteOptions(t *deltalake.Table) deltalake.WriteOptions {
	return deltalake.WriteOptions{TimeZone: time.UTC, Read: l.reads[t]}
}

// TableOptions are those with which statements create tables.
var TableOptions = deltalake.TableOptions{Engine: "weir-sql"}

// Replace gives a table other columns, partitions, properties and rows in one commit.
func (l *Lake) Replace(
	ctx context.Context, t *deltalake.Table, o deltalake.CreateOptions, source iter.Seq2[*deltalake.Batch, error],
) error {
	def := &deltalake.Definition{Properties: o.Properties, Description: o.Description, ClusterBy: o.ClusterBy, PartitionColumns: append([]string{}, o.PartitionColumns...)}
	_, err := t.Overwrite(ctx, source,
		deltalake.OverwriteOptions{Schema: o.Schema, Definition: def, WriteOptions: l.WriteOptions(t)})
	return err
}

// ownProperties are kept by the table itself: nobody sets them.
var ownProperties = []string{"delta.columnMapping.maxColumnId", "delta.rowTracking.materializedRowIdColumnName", "delta.rowTracking.materializedRowCommitVersionColumnName",
	"delta.inCommitTimestampEnablementVersion", "delta.inCommitTimestampEnablementTimestamp"}

// Properties returns the table's, without its own.
func Properties(snap *deltalake.Snapshot) (pairs [][2]string) {
	all := snap.Metadata().Configuration
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if !slices.Contains(ownProperties, key) && !coverage.IsProperty(key) {
			pairs = append(pairs, [2]string{key, all[key]})
		}
	}
	return pairs
}
