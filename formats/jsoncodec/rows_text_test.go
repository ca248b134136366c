package jsoncodec

import (
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// Bytes that are not UTF-8 are never replaced: JSON refuses them, and the row's text for dead letters escapes them.
func TestRowsThatAreNotUTF8(t *testing.T) {
	text := column.Of(column.KindString)
	b := column.NewBatch(column.NewSchema(column.Col("line", text), column.Col(record.Rest, text)))
	b.Columns[0].AppendString("na\xefve")
	b.Columns[1].AppendString(`"n":1`)
	b.Len++
	row := record.Row{Batch: b}
	if _, err := new(rowJSON).Append(nil, unsafe.Pointer(&row)); err == nil || !strings.Contains(err.Error(), "field line: the text is not UTF-8: byte 0xef") {
		t.Errorf("got %v", err)
	}
	if got := row.String(); got != `{"line": "na\xefve", "n":1}` {
		t.Error(got)
	}
	loose := column.NewSchema(column.Col("tags", column.VariantType()))
	if err := NewRowReader(loose, nil).Read([]byte("{\"tags\":[\"na\xefve\"]}"), column.NewBatch(loose)); err == nil || !strings.Contains(err.Error(), "field tags: the text is not UTF-8") {
		t.Errorf("got %v", err)
	}
}
