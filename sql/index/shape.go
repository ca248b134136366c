package index

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// storeFormat changes with the bytes of a store. One of another format is built again.
const storeFormat = 2

// A shape says how the rows of a table are stored. It is immutable.
type shape struct {
	table  catalog.Folder // as the lake spells it
	schema *column.Schema
	layout *column.Layout
	key    []int // in schema
	// id changes when the same data file may give other entries. It ignores comments and the counters of identity
	// columns.
	id string
}

func shapeOf(table catalog.Folder, snap *deltalake.Snapshot, columns []string) (*shape, error) {
	schema, meta := snap.Schema(), snap.Metadata()
	key, err := KeyColumns(schema, columns)
	if err != nil {
		return nil, err
	}
	id := fmt.Appendln(nil, storeFormat, table, meta.ID, meta.PartitionColumns, key, schema.Struct())
	if seal := snap.Sealed(); seal > 0 { // only a new store has no erased keys in its older files and its manifest
		id = fmt.Appendln(id, "sealed", seal)
	}
	return &shape{table, schema, column.NewLayout(schema), key, string(appendMapping(id, schema.Struct()))}, nil
}

// appendMapping appends what the text of a type leaves out. t may be nil.
func appendMapping(b []byte, t *column.Type) []byte {
	if t == nil {
		return b
	}
	for _, f := range t.Fields {
		b = fmt.Appendf(b, "%t %s %s,", f.Nullable, f.Metadata[column.MapIDKey], f.Metadata[column.MapNameKey])
		b = appendMapping(b, f.Type)
	}
	return appendMapping(appendMapping(b, t.Key), t.Elem)
}

// prefixOrder returns where each of the first columns of a key is among names, or nil if these are other columns.
func prefixOrder(key, names []string) (order []int) {
	if len(names) > len(key) {
		return nil
	}
	for _, wanted := range key[:len(names)] {
		i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, wanted) })
		if i < 0 {
			return nil
		}
		order = append(order, i)
	}
	return order
}

// appendKey appends the key of a row. It may have nulls, because a lookup by a prefix finds such rows.
func (s *shape) appendKey(key []byte, b *column.Batch, row int) []byte {
	key = append(key, rowTag)
	for _, c := range s.key {
		key = b.Columns[c].AppendSortKey(key, row, column.Order{})
	}
	return key
}
