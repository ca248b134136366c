package scan

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/erasure/erasuretest"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

func erasedUser(t *testing.T, value string) erasure.Matcher {
	ctx := erasuretest.Erase(t, deltalake.NewMemoryStore(nil), "in", "user", value, erasure.Cut{Time: time.Unix(1, 0)})
	ledger, err := erasure.FromContext(ctx).Load(ctx)
	if err != nil {
		t.Fatal(err)
	}
	people, _ := ledger.Filter("in").At(erasure.Position{})
	return people
}

func TestErasedIntegersInAnySpelling(t *testing.T) {
	people := erasedUser(t, "42")
	for _, kind := range []column.Kind{column.KindLong, column.KindString} {
		s := &Scan{Input: &spec.Input{Fields: []column.Field{column.Col("user", column.Of(kind))}}}
		people.IsInteger = s.isInteger
		for value, is42 := range map[string]bool{
			`"042"`: true, `42.0`: true, `4.2e1`: true, `" +42"`: true, `"052"`: false, `420`: false, `-42`: false,
		} {
			if got, _ := people.JSON([]byte(`{"user":` + value + `}`)); got != (is42 && kind == column.KindLong) {
				t.Errorf("%s as a %v: erased is %t", value, kind, got)
			}
		}
	}
}

func TestErasedUpsertStillReplacesTheRowOfItsKey(t *testing.T) {
	text := column.Of(column.KindString)
	fields := []column.Field{column.Col("id", text), column.Col("user", text)}
	s := &Scan{Input: &spec.Input{Source: new(spec.Source)}, Schema: column.NewSchema(fields...), Changes: true}
	s.Format = &record.Format{Name: record.JSON, Fields: fields[1:]}
	s.KeyFormat = &record.Format{Name: record.Raw, Fields: fields[:1]}
	for key, want := range map[string]bool{"car-1": false, "ann-1": true} {
		r := spec.Record{Key: []byte(key), Value: []byte(`{"user":"ann"}`)}
		dropped := eraseHook(s, recordForm(s, false)).Erase(spi.Pointer(&r), erasedUser(t, "ann"))
		if dropped != want || r.Value != nil || r.Change != dataflow.Delete {
			t.Errorf("%s: dropped is %t, and the record is %+v", key, dropped, r)
		}
	}
}

func TestErasedRecordsAreFoundByAPrunedColumn(t *testing.T) {
	people := erasedUser(t, "ann")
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
