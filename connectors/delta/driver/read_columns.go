package driver

import (
	"fmt"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream/spi"
)

// A flow or an SQL job finds columns by name, and converts them to the types that it was compiled with. If a column is
// renamed or widened under it, it would read nulls or cut values. So the position of the log records the columns that
// the job reads, and the reader stops at a change that the job cannot follow.
//
// The comparison is with the table's earlier type, and not with the job's alone, because a job may declare a narrower
// type on purpose. A column that the position lacks, or that an upgraded job reads as another type, is adopted.

// A readColumn is a column that the table had, and that the job reads.
type readColumn struct {
	Type *column.Type `json:"type"`         // in the table
	As   *column.Type `json:"as,omitempty"` // in the job, if that is another one
}

func (c readColumn) readAs() *column.Type {
	if c.As != nil {
		return c.As
	}
	return c.Type
}

// readColumns has them by the job's names. A value never changes, so a checkpoint can share it.
type readColumns map[string]readColumn

// follow returns the columns as they are in a version, or an error if the job that wants them cannot read them.
func (known readColumns) follow(wanted []column.Field, s *deltalake.Snapshot) (readColumns, error) {
	const cure = "make the job match the table, and run weir upgrade"
	next := readColumns{}
	for _, f := range wanted {
		was, seen := known[f.Name]
		seen = seen && was.readAs().Equal(f.Type)
		i := s.Schema().Index(f.Name)
		if i < 0 && seen {
			return nil, fmt.Errorf("version %d has no column %q, which the job reads: it was renamed or dropped: %s: %w",
				s.Version(), f.Name, cure, spi.ErrStop)
		} else if i < 0 {
			continue
		}
		now := readColumn{Type: s.Schema().Fields[i].Type}
		if seen && !stillHolds(f.Type, was.Type, now.Type) {
			return nil, fmt.Errorf("the column %q has changed from %s to %s, and the job reads it as %s: %s: %w",
				f.Name, was.Type, now.Type, f.Type, cure, spi.ErrStop)
		}
		if !now.Type.Equal(f.Type) {
			now.As = f.Type
		}
		next[f.Name] = now
	}
	return next, nil
}

// stillHolds reports whether a job that reads a column as one type loses nothing when the column changes its type.
func stillHolds(as, was, now *column.Type) bool {
	switch {
	case now.Equal(was), as.IsVariant(), as.Kind == column.KindString:
		return true
	case as.Primitive() || as.Kind != was.Kind || as.Kind != now.Kind:
		return column.Widens(now, as)
	case as.Kind != column.KindStruct:
		return stillHolds(as.Elem, was.Elem, now.Elem) && (as.Key == nil || stillHolds(as.Key, was.Key, now.Key))
	}
	for _, f := range as.Fields { // a struct may gain fields, and lose those that are not read
		i, k := column.FieldIndex(was.Fields, f.Name), column.FieldIndex(now.Fields, f.Name)
		if i >= 0 && (k < 0 || !stillHolds(f.Type, was.Fields[i].Type, now.Fields[k].Type)) {
			return false
		}
	}
	return true
}

// openColumns compares the restored columns with the newest version. A reader that is behind reads appends in the
// columns of that version too.
func (r *reader) openColumns(restored readColumns) (err error) {
	if r.log == nil || r.env.Connector.Options[spec.VersionOption] != "" { // no later version is read
		return nil
	}
	if r.wanted, err = spec.WantedColumnsOf(r.env); err == nil {
		r.known, err = restored.follow(r.wanted, r.table.Latest())
	}
	return err
}

// checkColumns is called before rows are read in the columns of a version. An upgraded job was compiled for the version
// with which it was opened, and passes through the earlier ones unchecked.
func (r *reader) checkColumns(s *deltalake.Snapshot) error {
	if r.wanted == nil || s.Version() <= r.openedAt || s.Schema() == r.checked {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	next, err := r.known.follow(r.wanted, s)
	if err == nil {
		r.known, r.checked = next, s.Schema()
	}
	return err
}
