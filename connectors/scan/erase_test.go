package scan

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/erasure/erasuretest"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

func TestErasedRecordsAreFoundByAPrunedColumn(t *testing.T) {
	ctx := erasuretest.Erase(t, deltalake.NewMemoryStore(nil), "in", "user", "ann", erasure.Cut{Time: time.Unix(1, 0)})
	ledger, err := erasure.FromContext(ctx).Load(ctx)
	if err != nil {
		t.Fatal(err)
	}
	people, _ := ledger.Filter("in").At(erasure.Position{})
	fields := []column.Field{column.Col("n", column.Of(column.KindLong)), column.Col("user", column.Of(column.KindString))}
	const ann, bob, dropped = `{"user":"ann"}`, `{"user":"bob"}`, "dropped"
	event := func(op, before, after string) string {
		return `{"after":` + after + `,"before":` + before + `,"op":"` + op + `"}`
	}
	for _, tt := range []struct{ format, key, value, want string }{
		{record.JSON, "", ann, dropped},
		{record.JSON, "", `{"user":"ann`, dropped},
		{record.JSON, "", `{"user":"bob","n":"ann"}`, ""},
		{record.JSON, "", `{"n":1,"note":"ann"}`, ""},
		{record.JSON, "ann", `{"n":1}`, dropped},
		{record.JSON, "bob", `{"n":1}`, ""},
		{record.CSV, "", "1,ann", dropped},
		{record.CSV, "", "1,anna", ""},
		{record.Debezium, "", event("d", ann, "null"), dropped},
		{record.Debezium, "", `{"payload":` + event("u", ann, ann) + `}`, dropped},
		{record.Debezium, "", event("u", bob, bob), ""},
		{record.Debezium, "", event("u", ann, bob), event("c", "null", bob)},
		{record.Debezium, "", event("u", bob, ann), event("d", bob, "null")},
	} {
		s := &Scan{Input: &spec.Input{Source: new(spec.Source)}, Schema: column.NewSchema(fields[0])}
		s.Format = &record.Format{Name: tt.format, Fields: fields, Delimiter: ",", Quote: `"`}
		if tt.key != "" {
			s.Format.Fields, s.KeyFormat = fields[:1], &record.Format{Name: record.Raw, Fields: fields[1:]}
		}
		r, got := spec.Record{Key: []byte(tt.key), Value: []byte(tt.value)}, ""
		if eraseHook(s, recordForm(s, false)).Erase(spi.Pointer(&r), people) {
			got = dropped
		} else if string(r.Value) != tt.value {
			got = string(r.Value)
		}
		if got != tt.want {
			t.Errorf("%s %s=%s: got %q, want %q", tt.format, tt.key, tt.value, got, tt.want)
		}
	}
}
