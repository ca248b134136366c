// Package hive is the model of tables in Hive's layout: folders of Parquet, CSV or JSON files, with a list of
// partitions. The catalog stores the metadata of such a table as the Thrift struct of a Hive Metastore.
//
// SQL reads and writes these tables through this package. The optional package catalog/hms serves them over the
// metastore's protocol.
//
// Concurrency: a Table may be used from any goroutine; a Struct is a plain map. Durability: that of package catalog.
package hive

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/catalog"
)

// This file opens a table, and names, adds, changes and drops its partitions. Each change of the partition list is one
// call of catalog.ChangePartitions, so it applies to all of its partitions or to none.

// NullPartition is the partition value that stands for null.
const NullPartition = "__HIVE_DEFAULT_PARTITION__"

// A Table is a table as a client of the metastore has described it, with the operations on its partitions.
type Table struct {
	*catalog.Entry
	Keys []string // the partition columns

	names *catalog.Catalog
	hive  Struct
}

// OpenTable returns the table of an entry, or nil if that is a Delta table or a view.
func OpenTable(ctx context.Context, names *catalog.Catalog, e *catalog.Entry) (*Table, error) {
	if e.Hive == nil || e.View != nil {
		return nil, nil
	}
	hive, err := Decode(ctx, e.Hive)
	if err != nil || IsDelta(hive) {
		return nil, err
	}
	return &Table{e, PartitionKeys(hive), names, hive}, nil
}

// Unpartitioned returns a Table without partition columns, for an entry for which OpenTable returns nil.
func Unpartitioned(names *catalog.Catalog, e *catalog.Entry) *Table {
	return &Table{Entry: e, names: names}
}

// Metadata returns the table's Thrift struct. The caller must not change it.
func (t *Table) Metadata() Struct { return t.hive }

// PartitionKeys returns the names of the partition columns of a Table struct, in lower case.
func PartitionKeys(table Struct) (keys []string) {
	for _, key := range table.Structs(TablePartitionKeys) {
		keys = append(keys, strings.ToLower(key.Str(ColumnName)))
	}
	return keys
}

func (t *Table) String() string { return t.Database + "." + t.Name }

func escapePath(text string) string {
	var out []byte
	for _, b := range []byte(text) {
		if b < ' ' || strings.IndexByte("\"#%'*/:=?\\\x7f{[]^", b) >= 0 {
			out = fmt.Appendf(out, "%%%02X", b)
		} else {
			out = append(out, b)
		}
	}
	return string(out)
}

func unescapePath(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text // a percent sign that its writer did not escape
}

// PartitionName returns the name of a partition, which is also its usual folder: day=2026-01-31/shop=north.
func (t *Table) PartitionName(values []string) string {
	var parts []string
	for i := range min(len(values), len(t.Keys)) {
		parts = append(parts, escapePath(t.Keys[i])+"="+escapePath(values[i]))
	}
	return strings.Join(parts, "/")
}

// PartitionValues is the inverse of PartitionName.
func (t *Table) PartitionValues(name string) (values []string, err error) {
	parts := strings.Split(name, "/")
	for i, part := range parts {
		key, value, _ := strings.Cut(part, "=")
		if len(parts) != len(t.Keys) || value == "" || !strings.EqualFold(unescapePath(key), t.Keys[i]) {
			return nil, fmt.Errorf("%q is not a partition of %s, which is partitioned by (%s)", name, t, strings.Join(t.Keys, ", "))
		}
		values = append(values, unescapePath(value))
	}
	return values, nil
}

// Matching returns the test for partitions that have some values. A value that is "" or missing matches any.
func Matching(some []string) func(values []string) bool {
	return func(values []string) bool {
		return len(some) <= len(values) && slices.EqualFunc(some, values[:len(some)], func(want, v string) bool { return want == "" || want == v })
	}
}

// Partitions returns those whose values are wanted, ordered by their values. nil wants all.
func (t *Table) Partitions(ctx context.Context, wanted func(values []string) bool) ([]catalog.Partition, error) {
	return t.names.Partitions(ctx, t.Entry, wanted)
}

// CompletePartition checks a new partition, and gives it its usual folder if it has none.
func (t *Table) CompletePartition(p *catalog.Partition) error {
	if len(t.Keys) == 0 {
		return fmt.Errorf("%s has no partition columns in the metastore", t)
	}
	invalid := func(v string) bool { return v == "" || strings.Contains(v, "\x00") || !utf8.ValidString(v) }
	if len(p.Values) != len(t.Keys) || slices.ContainsFunc(p.Values, invalid) {
		return fmt.Errorf("a partition of %s needs a text for each of (%s), but this one has %q", t, strings.Join(t.Keys, ", "), p.Values)
	}
	p.Location = cmp.Or(p.Location, strings.TrimSuffix(t.Location, "/")+"/"+t.PartitionName(p.Values))
	if !strings.HasPrefix(p.Location, "/") && !strings.Contains(p.Location, ":/") || strings.Contains("/"+p.Location+"/", "/../") || p.Location[0] == '.' {
		return fmt.Errorf("the location %s of a partition is not an absolute path or a URL", p.Location)
	}
	return nil
}

func (t *Table) partitionError(values []string, kind error) error {
	return fmt.Errorf("the partition %s of %s: %w", t.PartitionName(values), t, kind)
}

// Add adds all of some partitions or none, and returns those that are new.
func (t *Table) Add(ctx context.Context, partitions []catalog.Partition, ifNotExists bool) (added []catalog.Partition, err error) {
	err = t.names.ChangePartitions(ctx, t.Entry, func(lookup catalog.PartitionLookup) (_, _ []catalog.Partition, err error) {
		added = nil
		seen := map[string]bool{}
		for _, p := range partitions {
			if err := t.CompletePartition(&p); err != nil {
				return nil, nil, err
			}
			name := t.PartitionName(p.Values)
			if _, found := lookup(p.Values); !found && !seen[name] {
				added, seen[name] = append(added, p), true
			} else if !ifNotExists {
				return nil, nil, t.partitionError(p.Values, catalog.ErrExists)
			}
		}
		for _, p := range added {
			err = cmp.Or(err, t.names.MakePartitionFolder(t.Entry, p))
		}
		return nil, added, err
	})
	return added, err
}

// Drop drops all of some partitions or none. With files, those of a managed table then go to the lake's trash.
func (t *Table) Drop(ctx context.Context, partitions []catalog.Partition, files bool) error {
	var dropped []catalog.Partition
	err := t.names.ChangePartitions(ctx, t.Entry, func(lookup catalog.PartitionLookup) (_, _ []catalog.Partition, err error) {
		dropped, err = t.existing(lookup, partitions)
		return dropped, nil, err
	})
	for _, p := range dropped {
		if files && err == nil {
			_, err = t.names.MovePartitionFolder(ctx, t.Entry, p, "")
		}
	}
	return err
}

// existing returns the stored partitions with the values of some others.
func (t *Table) existing(lookup catalog.PartitionLookup, partitions []catalog.Partition) (stored []catalog.Partition, err error) {
	for _, p := range partitions {
		old, found := lookup(p.Values)
		if !found {
			return nil, t.partitionError(p.Values, catalog.ErrNotFound)
		}
		stored = append(stored, old)
	}
	return stored, nil
}

// AlterPartitions replaces the stored partitions that have the same values. All of them must exist.
func (t *Table) AlterPartitions(ctx context.Context, partitions []catalog.Partition) error {
	return t.names.ChangePartitions(ctx, t.Entry, func(lookup catalog.PartitionLookup) (_, _ []catalog.Partition, err error) {
		_, err = t.existing(lookup, partitions)
		return nil, partitions, err
	})
}

// RenamePartition gives a partition other values. Its folder in a managed table moves first, as in Hive.
func (t *Table) RenamePartition(ctx context.Context, values []string, p catalog.Partition) error {
	moved := false
	return t.names.ChangePartitions(ctx, t.Entry, func(lookup catalog.PartitionLookup) (old, _ []catalog.Partition, err error) {
		if _, found := lookup(p.Values); found {
			return nil, nil, t.partitionError(p.Values, catalog.ErrExists)
		}
		if old, err = t.existing(lookup, []catalog.Partition{{Values: values}}); err != nil {
			return nil, nil, err
		}
		if !moved {
			moved, err = t.names.MovePartitionFolder(ctx, t.Entry, old[0], t.PartitionName(p.Values))
		}
		p.Location = old[0].Location
		if moved {
			p.Location = t.Location + "/" + t.PartitionName(p.Values)
		}
		return old, []catalog.Partition{p}, err
	})
}
