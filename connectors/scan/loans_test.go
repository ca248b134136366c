package scan

import (
	"bytes"
	"slices"
	"testing"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

func recordsIn(buffer []byte) (records []spec.Record) {
	for line := range bytes.Lines(buffer) {
		records = append(records, spec.Record{Value: line[:len(line)-1]})
	}
	return records
}

func TestBufferIsReusedAfterAllItsRecords(t *testing.T) {
	var l loans
	var reused string
	a, b := []byte("1\n22\n3\n"), []byte("4\n5\n")
	l.lend(a, func() { reused += "a" })
	l.lend(b, func() { reused += "b" })
	inA, inB, copies := recordsIn(a), recordsIn(b), recordsIn(bytes.Clone(a))
	for i, step := range []struct {
		records []spec.Record
		want    string
	}{
		{copies, ""},
		{[]spec.Record{inA[0], inA[2], inB[0]}, ""},
		{[]spec.Record{copies[1], inB[1]}, "b"},
		{inA[1:2], "ba"},
	} {
		l.release(step.records)
		if reused != step.want {
			t.Fatalf("step %d: %q are reused, want %q", i, reused, step.want)
		}
	}
	for range 2 * maxLoans {
		l.lend(a, nil)
	}
	if len(l.open) != maxLoans {
		t.Errorf("%d buffers that never come back are kept, want %d", len(l.open), maxLoans)
	}
}

// Neither earlier rows nor the cache of early decoding depend on a buffer that was reused.
func TestReusedBufferChangesNoRow(t *testing.T) {
	schema := column.NewSchema(column.Col("name", column.Of(column.KindString)),
		column.Col("at", column.Of(column.KindTimestamp)), column.Col(record.Rest, column.Of(column.KindString)))
	s := &Scan{Input: &spec.Input{Source: new(spec.Source)}, Schema: schema, Time: &EventTime{Field: "at"}}
	text := bytes.Repeat([]byte(`{"name":"old","at":"2026-03-01 12:00:00","old":1}`+"\n"), 20)
	f, buffer := recordForm(s, false), bytes.Clone(text)
	records := recordsIn(buffer)
	f.lend(buffer, func() { copy(buffer, bytes.ReplaceAll(text, []byte("old"), []byte("new"))) })
	// The cache gets the second half, but is not asked for it, because the first half is not there.
	f.times(records[10:], make([]int64, 10))
	d, err := f.convert(s, records)
	if err != nil || d.batch.Len != len(records) {
		t.Fatalf("%d rows, error %v", d.batch.Len, err)
	}
	f.release(records)
	got, _ := decodeAll(t, s, f, records[10:])
	want, _ := decodeAll(t, s, recordForm(s, false), records[10:])
	if !slices.Equal(got, want) || !bytes.Contains(buffer, []byte("new")) {
		t.Errorf("the reused buffer gives %q, want %q", got, want)
	}
	for _, row := range record.All(d.batch) {
		if bytes.Contains([]byte(row.String()), []byte("new")) {
			t.Errorf("an earlier row has changed to %s", row)
		}
	}
}
