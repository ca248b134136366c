package batchtest

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
)

// Changes returns a row for each JSON object, which may lack fields. A "-" before it makes it a delete, and a "~" an update.
func Changes(t *testing.T, schema *column.Schema, objects ...string) []record.Row {
	t.Helper()
	b, reader := column.NewBatch(schema), jsoncodec.NewRowReader(schema, slices.Repeat([]bool{true}, len(schema.Fields)))
	var rows []record.Row
	for i, text := range objects {
		if err := reader.Read([]byte(strings.TrimLeft(text, "-~")), b); err != nil {
			t.Fatal(err)
		}
		kind := map[byte]dataflow.ChangeKind{'-': dataflow.Delete, '~': dataflow.UpdateAfter}[text[0]]
		rows = append(rows, record.Row{Batch: b, At: int32(i), Change: kind})
	}
	return rows
}
