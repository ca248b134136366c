package deltalake

import (
	"context"
	"crypto/sha256"
	"errors"

	"github.com/weirstream/weir/deltalake/column"
)

// changeFiles returns the change data of the squashed commit. Without any, readers derive the changes from the files
// that it adds and removes. That is always right, but reports a copied row as deleted and inserted.
func (st *Stage) changeFiles(ctx context.Context) ([]*ChangeFile, error) {
	var files []*ChangeFile
	writes := 0
	for _, step := range st.steps {
		if st.base == nil || !keepsFeed(step.after.meta) || step.after.laidOutFor(st.table.Latest().spec) != nil {
			return nil, nil
		}
		files = append(files, step.Changes...)
		if len(step.Adds)+len(step.Removes) > 0 {
			writes++
		}
	}
	if len(files) == 0 || writes == 1 {
		return files, nil
	}
	return (&netFeed{table: st.table, from: st.base.version + 1, rows: map[rowDigest]rowCounts{}}).write(ctx)
}

// A netFeed merges the changes of several versions. The changes within one version have no order, so a row that was
// added and removed again must not appear at all. Its memory grows with the number of removed rows.
type netFeed struct {
	table *Table
	from  int64
	rows  map[rowDigest]rowCounts
}

type rowDigest [16]byte

// rowCounts says how often a row was removed, and how many of its removals and additions cancel each other.
type rowCounts struct{ removed, skipRemoved, skipAdded int }

// scan calls visit for each change. It passes the changes for which that returns a kind to out, with this kind.
func (n *netFeed) scan(ctx context.Context, out *feedWriter, visit func(row rowDigest, kind string, removal bool) string) error {
	schema := n.table.Latest().Schema()
	layout, width := column.NewLayout(schema), len(schema.Fields)
	for b, err := range n.table.Changes(ctx, ChangeOptions{From: n.from}) {
		if err != nil {
			return err
		}
		var kept []int32
		kinds := NewVector(Of(KindString))
		for i, row := range layout.Pack(nil, &Batch{Schema: schema, Len: b.Len, Columns: b.Columns[:width]}) {
			sum, kind := sha256.Sum256([]byte(row)), b.Columns[width].StringAt(i)
			if as := visit(rowDigest(sum[:16]), kind, kind == "delete" || kind == "update_preimage"); as != "" {
				kept = append(kept, int32(i))
				kinds.AppendString(as)
			}
		}
		if len(kept) == 0 {
			continue
		}
		columns := make([]*Vector, width)
		for i := range columns {
			columns[i] = NewVector(b.Columns[i].Type)
			columns[i].Gather(b.Columns[i], kept)
		}
		if err := out.w.Write(&Batch{Schema: out.schema, Len: len(kept), Columns: append(columns, kinds)}); err != nil {
			return err
		}
	}
	return nil
}

// match finds the changes that cancel each other, and reports whether there are any.
func (n *netFeed) match(ctx context.Context) (found bool, err error) {
	err = n.scan(ctx, nil, func(row rowDigest, _ string, removal bool) string {
		if removal {
			n.rows[row] = rowCounts{removed: n.rows[row].removed + 1}
		}
		return ""
	})
	if err != nil {
		return false, err
	}
	err = n.scan(ctx, nil, func(row rowDigest, _ string, removal bool) string {
		if c := n.rows[row]; !removal && c.skipAdded < c.removed {
			n.rows[row], found = rowCounts{c.removed, c.skipRemoved + 1, c.skipAdded + 1}, true
		}
		return ""
	})
	return found, err
}

// write stores the net changes. If any cancel, an update may have lost one of its images, so updates become a delete
// and an insert.
func (n *netFeed) write(ctx context.Context) ([]*ChangeFile, error) {
	unpaired, err := n.match(ctx)
	if err != nil {
		return nil, err
	}
	out := newFeedWriter(ctx, n.table, n.table.Latest(), WriteOptions{})
	err = n.scan(ctx, out, func(row rowDigest, kind string, removal bool) string {
		c := n.rows[row]
		skip, plain := &c.skipAdded, "insert"
		if removal {
			skip, plain = &c.skipRemoved, "delete"
		}
		switch {
		case *skip > 0:
			*skip--
			n.rows[row] = c
			return ""
		case unpaired:
			return plain
		}
		return kind
	})
	if err != nil {
		return nil, errors.Join(err, out.abort())
	}
	return out.close()
}
