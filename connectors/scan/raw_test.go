package scan

import (
	"testing"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// Binary values that are copied give the rows of a scan with changes, which decodes them.
func TestRawValuesAreCopied(t *testing.T) {
	t.Run("tombstones are empty", func(t *testing.T) { checkRawValues(t, false) })
	t.Run("tombstones are null", func(t *testing.T) { checkRawValues(t, true) })
}

func checkRawValues(t *testing.T, nulls bool) {
	schema := column.NewSchema(column.Col("other", column.VariantType()), column.Col("value", column.Of(column.KindBinary)))
	records := []spec.Record{{Value: []byte(`{"other": 1}`)}, {}, {Value: []byte{}}, {Value: []byte{0xff, 0}}}
	rows := map[bool]string{}
	for _, changes := range []bool{false, true} {
		s := &Scan{
			Input:  &spec.Input{Source: new(spec.Source), NullValues: nulls},
			Schema: schema, Optional: []bool{true, false}, Changes: changes,
			Format: &record.Format{Name: record.Raw, Fields: schema.Fields[1:]},
		}
		d, err := recordForm(s, false).convert(s, records)
		if err != nil || d.batch.Len != len(records) {
			t.Fatal(err, d.rejected)
		}
		for i := range int32(len(records)) {
			if got, want := d.batch.Columns[1].Null(int(i)), nulls && records[i].Value == nil; got != want {
				t.Errorf("record %d with changes %v: null is %v, want %v", i, changes, got, want)
			}
			rows[changes] += (record.Row{Batch: d.batch, At: i}).String()
		}
	}
	if rows[false] != rows[true] {
		t.Errorf("got %s, want %s", rows[false], rows[true])
	}
}
