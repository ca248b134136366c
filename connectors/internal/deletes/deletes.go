// Package deletes has what the sinks share that delete the row of a key.
//
// Concurrency: it has no state. Durability: none.
package deletes

import (
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// Rows returns the rows of a batch if they are record.Rows, and otherwise nil.
func Rows(b spi.Batch) []record.Row {
	if !codec.IsRow(b.Elem()) {
		return nil
	}
	return unsafe.Slice((*record.Row)(b.Base()), b.Len())
}

// At reports whether row i of what Rows returned is a delete.
func At(rows []record.Row, i int) bool { return rows != nil && rows[i].Change == dataflow.Delete }

// CheckKey returns an error for a delete that has null in one of the columns of a sink's key.
func CheckKey(r record.Row, key []string) error {
	for _, name := range key {
		if i := r.Batch.Schema.Index(name); i < 0 || r.Value(i).Kind == column.NullScalar {
			return WithoutKey(name)
		}
	}
	return nil
}

// WithoutKey returns the error of a delete that lacks the key, or a column of it.
func WithoutKey(name string) error {
	return fmt.Errorf("a delete has no %s, so the sink cannot tell which row to delete: use the source's own key "+
		"(for a tombstone, a metadata column that holds Kafka's key), or give a PostgreSQL table REPLICA IDENTITY FULL. "+
		"A delete has no columns that come from a script, or from an array that it lacks. With changes: events the sink does not apply deletes", name)
}

// Text returns a delete as its dead letter holds it.
func Text(r record.Row) []byte { return jsoncodec.MarkDelete([]byte(r.String())) }
