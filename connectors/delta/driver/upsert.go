package driver

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/jobmem"
)

// A sink that upserts prepares files like any other, but they never become the table's: the
// commit reads them and merges their rows into it, in one transaction that records the epoch.

// findKey finds the columns that Upsert names, and refuses those that cannot tell one row
// from another.
func (o *opened) findKey() error {
	var names []*string
	if o.cfg.version != "" {
		names = append(names, &o.cfg.version)
	}
	for i := range o.cfg.key {
		names = append(names, &o.cfg.key[i])
	}
	if o.cfg.deleted != "" {
		names = append(names, &o.cfg.deleted)
	}
	option := "Upsert"
	if o.cfg.changes() {
		option = "Key"
	}
	for _, name := range names {
		i := slices.IndexFunc(o.snap.Schema().Fields, func(f deltalake.Field) bool { return strings.EqualFold(f.Name, *name) })
		if i < 0 || columnFor(o.cols, *name) == nil {
			return fmt.Errorf("%s: table %q: %s names %q, which rows do not have", who, o.cfg.path, option, *name)
		}
		f := o.snap.Schema().Fields[i]
		*name = f.Name
		if name == &o.cfg.deleted {
			if f.Type.Kind != deltalake.KindBoolean {
				return fmt.Errorf("%s: table %q: Deleted names %q, which is a %v: take a bool, true for rows that delete", who, o.cfg.path, *name, f.Type)
			}
			continue
		}
		if !f.Type.Keyed() || name == &o.cfg.version && f.Type.Kind == deltalake.KindBoolean {
			return fmt.Errorf("%s: table %q: %s names %q, which is a %v: take whole numbers, texts, dates and times", who, o.cfg.path, option, *name, f.Type)
		}
	}
	return nil
}

// upsert merges the rows of prepared files into the table.
func (c *committer) upsert(ctx context.Context, tx deltalake.Commit, prepared []files) (*deltalake.CommitResult, error) {
	if _, err := c.vouch(ctx, tx, prepared); err != nil {
		return nil, err
	}
	snap, err := c.table.Refresh(ctx)
	if err != nil {
		return nil, err
	}
	if have, ok := snap.TxnVersion(tx.AppID); ok && have >= tx.AppVersion {
		return &deltalake.CommitResult{Version: snap.Version(), AlreadyCommitted: true, Snapshot: snap}, nil
	}
	c.merging = jobmem.FromContext(ctx).Pinned(mergedChanges)
	defer c.merging.Release()
	var rows *deltalake.Batch
	if c.cfg.changes() {
		rows, err = c.remaining(ctx, snap, prepared)
	} else {
		rows, err = c.newest(ctx, snap, prepared)
	}
	if err != nil {
		return nil, err
	}
	on := make([]string, len(c.cfg.key))
	for i, k := range c.cfg.key {
		equals := "="
		if rows != nil && c.cfg.changes() && slices.Contains(rows.Column(k).Valid, false) {
			equals = "<=>" // which is slower
		}
		on[i] = fmt.Sprintf("target.%[1]s %[2]s source.%[1]s", quoted(k), equals)
	}
	match, err := deltalake.ParseExpr(strings.Join(on, " AND "))
	if err != nil {
		return nil, err
	}
	clausesFor := c.clauses
	if c.cfg.changes() {
		clausesFor = changeClauses
	}
	clauses, err := clausesFor(rows)
	if err != nil {
		return nil, err
	}
	m, err := c.table.Merge(ctx, deltalake.Merge{
		Source: func(yield func(*deltalake.Batch, error) bool) { yield(rows, nil) }, On: match,
		Clauses: clauses,
		Options: deltalake.WriteOptions{File: deltalake.FileOptions{Compression: c.cfg.compression}, TargetBytes: c.cfg.fileSize,
			AppID: tx.AppID, AppVersion: tx.AppVersion, UserMetadata: tx.UserMetadata},
	})
	if err != nil {
		return nil, err
	}
	if m.Committed { // else a repeat reads them again
		var merged []string
		for _, f := range prepared {
			for _, a := range f.Adds {
				merged = append(merged, c.table.Objects(a)...)
			}
			if f.Deleted != "" {
				merged = append(merged, f.Deleted)
			}
		}
		if err := deltalake.DeleteAll(ctx, c.table.Store(), merged); err != nil {
			c.env.Log.Debug("delta sink: merged files are left to a vacuum", "table", c.cfg.path.String(), "error", err)
		}
	}
	return &deltalake.CommitResult{Version: m.Version, Snapshot: c.table.Latest()}, nil
}

func quoted(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// compare orders two rows by a column; null comes first.
func compare(v *column.Vector, i, j int32) int {
	a, b := int(i), int(j)
	switch {
	case v.Null(a) || v.Null(b):
		return cmp.Compare(btoi(!v.Null(a)), btoi(!v.Null(b)))
	case v.Longs != nil:
		return cmp.Compare(v.Longs[a], v.Longs[b])
	case v.Ints != nil:
		return cmp.Compare(v.Ints[a], v.Ints[b])
	}
	return bytes.Compare(v.Bytes(a), v.Bytes(b))
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
