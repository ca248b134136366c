package scan

import (
	"testing"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

func TestTombstonesHaveTheFieldsOfTheirKeys(t *testing.T) {
	schema := column.NewSchema(column.Field{Name: "id", Type: column.Of(column.KindLong)}, column.Field{Name: "name", Type: column.Of(column.KindString)})
	s := &Scan{Input: &spec.Input{Source: new(spec.Source)}, Schema: schema, Changes: true}
	for key, want := range map[string]string{`{"id": 7}`: `{"id": 7, "name": null}`, "7": `{"id": null, "name": null}`, "{broken": `{"id": null, "name": null}`} {
		d, err := recordForm(s, false).convert(s, []spec.Record{{Key: []byte(key), Change: dataflow.Delete}})
		if err != nil || d.rejected != nil {
			t.Fatalf("key %s: %v %v", key, err, d.rejected)
		}
		if got := (record.Row{Batch: d.batch}).String(); got != want {
			t.Errorf("key %s: got %s, want %s", key, got, want)
		}
	}
}
