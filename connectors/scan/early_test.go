package scan

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// Records that are decoded for their times give the times and the rows that two separate passes give, however the
// next operator cuts them into batches.
func TestEarlyDecodingChangesNothing(t *testing.T) {
	id, at := column.Col("id", column.Of(column.KindLong)), column.Col("at", column.Of(column.KindTimestamp))
	ids := []string{`1`, `23`, `"4"`, `null`, `"x"`}
	ats := []string{`"2026-03-01 12:00:00"`, `"2026-03-02T01:02:03.5+01:00"`, `null`, `"soon"`}
	random, early, cached := rand.New(rand.NewPCG(1, 2)), 0, 0
	for round := range 400 {
		s := &Scan{Input: &spec.Input{Source: new(spec.Source)}, Schema: column.NewSchema([]column.Field{id, at}[:1+round%2]...), Time: &EventTime{Field: "at"}}
		plain := *s
		plain.Time = nil
		records := make([]spec.Record, 1+random.IntN(4))
		for i := range records {
			bad := random.IntN(8) / 7
			records[i].Value = fmt.Appendf(nil, `{"id":%s,"at":%s}`, ids[random.IntN(4+bad)], ats[random.IntN(3+bad)])
		}
		f, times := recordForm(s, false), make([]int64, len(records))
		if f.times(records, times) {
			early++
			for i, r := range records {
				if want := f.time("at")(r).UnixMicro(); times[i] != want {
					t.Fatalf("%s has the time %d, want %d", r.Value, times[i], want)
				}
			}
		}
		switch round % 5 {
		case 0:
			records = records[:1]
		case 1:
			records = append(slices.Clone(records), spec.Record{Value: []byte(`{"id":9,"at":null}`)})
		case 2:
			records[len(records)-1].Value = bytes.Replace(records[len(records)-1].Value, []byte(`"id":1`), []byte(`"id":7`), 1)
		}
		got, calls := decodeAll(t, s, f, records)
		if want, _ := decodeAll(t, &plain, recordForm(&plain, false), records); !slices.Equal(got, want) {
			t.Fatalf("round %d: got %q, want %q", round, got, want)
		}
		cached += calls - 1
	}
	if early == 0 || cached == 0 {
		t.Errorf("%d batches had their times read early, and %d were found again", early, cached)
	}
}

func decodeAll(t *testing.T, s *Scan, f form[spec.Record], records []spec.Record) (results []string, calls int) {
	results = make([]string, len(records))
	for first := 0; first < len(records); calls++ {
		d, err := f.convert(s, records[first:])
		if err != nil {
			t.Fatal(err)
		}
		for row, i := range d.accepted() {
			results[first+i] = record.Row{Batch: d.batch, At: int32(row)}.String()
		}
		for _, r := range d.rejected {
			results[first+r.record] = r.why.Error()
		}
		first += d.batch.Len + len(d.rejected)
	}
	return results, calls
}

func TestMetadataHidesOnlyItsOwnName(t *testing.T) {
	m := spec.MetadataColumn{Column: "_o", Metadata: spec.OffsetMetadata("offset", "")}
	s := &Scan{Input: &spec.Input{Source: new(spec.Source), Metadata: []spec.MetadataColumn{m}}}
	s.Schema = column.NewSchema(column.Col("_o", m.Type), column.Col(record.Rest, column.Of(column.KindString)))
	for _, value := range []string{`{"o":1}`, `{"o":1,"_O":2}`} {
		got, _ := decodeAll(t, s, recordForm(s, false), []spec.Record{{Value: []byte(value), Offset: 7}})
		if want := `{"_o": 7, "o":1}`; got[0] != want {
			t.Errorf("%s: got %s, want %s", value, got[0], want)
		}
	}
}
