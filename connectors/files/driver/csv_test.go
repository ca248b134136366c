package driver

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// readDecoded reads a file from a position, one record at a time, and returns the records with the position after each.
func readDecoded[T any](t *testing.T, path string, d spec.Decoding, at []byte) (records []string, positions [][]byte) {
	env, woken := newStage(t).env(0, 1, "path", path), make(chan struct{}, 100)
	env.Elem, env.Connector.Format, env.Wake = reflect.TypeFor[T](), "raw", func() { woken <- struct{}{} }
	env.Value, env.Hooks = must(formats.Codec("raw", env.Elem)), []spi.Hook{must(d.Hook(env.Elem))}
	var restored []dataflow.SplitState
	if at != nil {
		restored = []dataflow.SplitState{{Split: path, Position: at}}
	}
	r := must(Source{}.Open(t.Context(), env, restored, nil))
	defer r.Close()
	for !r.Ended() {
		b := &batchtest.Batch[T]{}
		_, n, err := r.Poll(b, 1, nil)
		check(t, err)
		if n > 0 {
			records = append(records, fmt.Sprintf("%s", any(b.Values[0])))
			positions = append(positions, r.Snapshot()[0].Position)
		} else if !r.Ended() {
			<-woken
		}
	}
	return records, positions
}

// A SQL table resumes after any record, also from the position of a release that read its file as lines.
func TestTableInCSVResumes(t *testing.T) {
	fields := []column.Field{column.Col("n", column.Of(column.KindLong)), column.Col("s", column.Of(column.KindString))}
	d := spec.Decoding{Fields: fields, CSV: &record.Format{Name: record.CSV, Fields: fields, Delimiter: "||", Quote: "'"}}
	path := t.TempDir() + "/a"
	put(t, path, "\ufeff1||a|b\r\n2||'c\n''d'\r\n3||\\N\r\n")
	want := []string{`{"n": 1, "s": "a|b"}`, `{"n": 2, "s": "c\n'd"}`, `{"n": 3, "s": "\\N"}`}
	_, positions := readDecoded[record.Row](t, path, d, nil)
	released := []byte(`{"next":11,"size":30,"line":2,"text":true}`)
	for i, at := range [][]byte{nil, released, positions[1], positions[2]} {
		if got, _ := readDecoded[record.Row](t, path, d, at); !slices.Equal(got, want[i:]) {
			t.Errorf("from %s: got %q, want %q", at, got, want[i:])
		}
	}
}

func TestJSONFraming(t *testing.T) {
	path := t.TempDir() + "/a"
	for _, tt := range []struct{ name, text, at, want string }{
		{"an array", "[\n{\"a\":1},\n{\"a\":2}]\n", "", `{"a":1}|{"a":2}`},
		{"resumed", "[\n{\"a\":1},\n{\"a\":2}]\n", `{"next":8,"line":2,"text":true,"decoded":true}`, `{"a":2}`},
		{"begun as lines", "[\n{\"a\":1},\n{\"a\":2}]\n", `{"next":11,"line":3,"text":true}`, `{"a":2}`},
		{"begun as lines, within a value", "[{\n\"a\":1},{\n\"a\":2}]", `{"next":12,"line":3,"text":true}`, `{ "a":2}`},
		{"begun as lines, before a comma", "[\n{\"a\":1}\n,{\"a\":2}]", `{"next":10,"line":3,"text":true}`, `{"a":2}`},
		{"begun as lines of UTF-16", "\xff\xfe1\x00\n\x002\x00\n\x00", `{"next":5,"line":2,"text":true}`, `2`},
		{"a cut first line", "{\"a\":\n{\"a\":2}\n", "", `{"a":|{"a":2}`},
		{"an array among lines", "[{}]\n{\"a\":2}\n", "", `[{}]|{"a":2}`},
	} {
		put(t, path, tt.text)
		got, _ := readDecoded[[]byte](t, path, spec.Decoding{JSON: true, Objects: true}, append([]byte(nil), tt.at...))
		if strings.Join(got, "|") != tt.want {
			t.Errorf("%s: got %q, want %s", tt.name, got, tt.want)
		}
	}
}
