package record

import (
	"encoding/binary"
	"encoding/json"
	"reflect"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
)

func TestEnvelopesTravel(t *testing.T) {
	b := column.NewBatch(column.NewSchema(column.Col("n", column.Of(column.KindLong))))
	b.Len = 4
	b.Columns[0].AppendNulls(b.Len)
	rows := All(b)
	rows[1].Envelope = &Envelope{Key: []byte{}}
	rows[2].Envelope = &Envelope{Headers: []Header{{"a", nil}, {"a", []byte{}}, {"", []byte("\xff\",")}}}
	rows[3].Envelope, rows[3].Change, rows[3].Excluded = &Envelope{Key: []byte{0, 1}}, dataflow.Delete, true
	text, err := AppendRows(nil, rows)
	if err != nil {
		t.Fatal(err)
	}
	got, err := ReadRows(text, len(rows))
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range got {
		if !reflect.DeepEqual(r.Envelope, rows[i].Envelope) || r.Change != rows[i].Change || r.Excluded != rows[i].Excluded {
			t.Errorf("row %d is %#v with %#v", i, r, r.Envelope)
		}
	}
	if text, err = AppendRows(nil, rows[:3]); err != nil {
		t.Fatal(err)
	}
	n, used := binary.Uvarint(text)
	var schema column.Schema // as older versions read it
	if err := json.Unmarshal(text[used:][:n], &schema); err != nil || len(schema.Fields) != 1 {
		t.Errorf("the schema is %v: %v", schema, err)
	}
}
