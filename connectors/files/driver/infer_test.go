package driver

import (
	"fmt"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

func TestInfer(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"json/day=2026-03-01/a.json": `{"n": 1, "s": {"a": [true]}}` + "\nbroken\n",
		"json/day=2026-03-02/b.json": "[\n" + `{"n": 1.5, "more": "x"}` + "\n]\n",
		"json/_SUCCESS":              "",
		"csv/a.csv":                  ",zip,Order Date\n0,007,2026-03-01\n",
		"bare/a":                     "1,x\n2,y\n",
	} {
		check(t, os.MkdirAll(path.Dir(dir+"/"+name), 0o777))
		put(t, dir+"/"+name, text)
	}
	writeIDs(t, dir+"/a.parquet", 1)
	writeAvroIDs(t, dir+"/a.avro", 1, 1)
	for _, c := range []struct{ path, format, header, want string }{
		{"json/**", "", "true", "json struct<more:string,n:double,s:struct<a:array<boolean>>,day:date>"},
		{"json/day=2026-03-02/**", "", "true", "json struct<more:string,n:double>"},
		{"json/day=*2/**", "", "true", "json struct<more:string,n:double,day:date>"},
		{"a.av*/**", "", "true", "avro struct<id:long>"},
		{"csv/**", "", "true", "csv struct<_c0:long,zip:string,Order Date:date>"},
		{"bare/**", "csv", "false", "csv struct<_c0:long,_c1:string>"},
		{"*.parquet", "", "true", "parquet struct<id:long>"},
		{"a.avro", "", "true", "avro struct<id:long>"},
		{"a.*", "", "true", "do not show one format"},
		{"csv/**", "json", "true", "no record in the format json"},
		{"missing/**", "csv", "true", "no file matches"},
	} {
		for _, scheme := range []string{"", "file://"} {
			options := map[string]string{
				"path": scheme + dir + "/" + c.path, "header": c.header, "separator": "", "encoding": "",
			}
			found, err := Source{Stores: testStores(nil).Stores}.Infer(t.Context(), c.format, options)
			got := fmt.Sprintln(found.Format, column.StructOf(slices.Concat(found.Columns, found.Partitions)...), err)
			if !strings.Contains(got, c.want) {
				t.Errorf("%s%s: got %s, want %s", scheme, c.path, got, c.want)
			}
		}
	}
}

var modified = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// readRescuing reads a text with the fields n, s and rest, of which the last is the rescued column.
func readRescuing[T any](t *testing.T, text string, s *column.Type, values spec.Values) []T {
	file, stage, b := t.TempDir()+"/a", newStage(t), new(batchtest.Batch[T])
	put(t, file, text)
	check(t, os.Chtimes(file, modified, modified))
	fields := []column.Field{
		column.Col("n", column.Of(column.KindLong)), column.Col("s", s), column.Col("rest", column.Of(column.KindString)),
	}
	values["path"], values[rescuedOption], values["metadata.at"] = []string{file}, []string{"rest"}, []string{modifiedName}
	in, env := must(Spec(nil).Source.Open(values, fields)), stage.env(0, 1)
	env.Elem, env.Connector.Options, env.Connector.Format = b.Elem(), in.Options, in.Format
	env.Value = must(formats.Codec("raw", reflect.TypeFor[[]byte]()))
	env.Hooks = []spi.Hook{must(spec.Decoding{Fields: fields, JSON: in.Encoding == spec.JSONObjects}.Hook(env.Elem))}
	for r := stage.open(env, nil); !r.Ended(); {
		_, n, err := r.Poll(b, 2, nil)
		if check(t, err); n == 0 && !r.Ended() {
			stage.await()
		}
	}
	return b.Values
}

func wantStamp(t *testing.T, headers []spec.Header, size int) {
	t.Helper()
	v := column.NewVector(column.Of(column.KindLong))
	for _, name := range []string{sizeName, modifiedName} {
		stampMetadata(name, column.KindLong, "").Append(v, &spec.Record{Headers: headers})
	}
	if want := []int64{int64(size), modified.UnixMicro()}; !slices.Equal(v.Longs, want) {
		t.Errorf("the size and the time are %v, want %v", v.Longs, want)
	}
}

func TestRescuedJSON(t *testing.T) {
	cases := [][2]string{
		{`{"n":1,"s":{"a":2}}`, `{"n":1,"s":{"a":2}}`},
		{`{"n":1,"s":{"a":2,"b":3}}`, `{"n":1,"s":{"a":2,"b":3},"rest":"{\"s\":{\"a\":2,\"b\":3}}"}`},
		{`{"n":"one","s":{"a":[2]}}`, `{"s":{"a":[2]},"rest":"{\"n\":\"one\"}"}`},
		{`{"n":1,"new":[1]}`, `{"n":1,"new":[1],"rest":"{\"new\":[1]}"}`},
		{`{"n":1,"new":[1]}`, `{"n":1,"new":[1],"rest":"{\"new\":[1]}"}`},
		{`{"N":1,"new":null}`, `{"N":1,"new":null}`},
		{`{"n":`, `{"n":`},
	}
	text := ""
	for _, c := range cases {
		text += c[0] + "\n"
	}
	nested := column.StructOf(column.Col("a", column.Of(column.KindString)))
	records := readRescuing[spec.Record](t, text, nested, spec.Values{})
	for i, c := range cases {
		if wantStamp(t, records[i].Headers, len(text)); string(records[i].Value) != c[1] {
			t.Errorf("got %s, want %s", records[i].Value, c[1])
		}
	}
}

func TestQuotesNullsAndSkippedLines(t *testing.T) {
	const text = "n,s\n0,a preamble\nn,s\nnone,'a,\\'b\n'\n2,none\n"
	values := spec.Values{
		"format": {"csv"}, "header": {"true"}, "quote": {"'"}, "escape": {`\`}, "null_value": {"none"}, "skip_lines": {"2"},
	}
	got := ""
	for _, row := range readRescuing[record.Row](t, text, column.Of(column.KindString), values) {
		got += row.String()
	}
	if want := `{"n": null, "s": "a,'b\n", "rest": null}{"n": 2, "s": null, "rest": null}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRescuedCSV(t *testing.T) {
	for _, c := range []struct{ header, text, unknown string }{
		{"true", "S,n,new\na,1,\nb,\"t,wo\",\nc,3,x\n", "new"},
		{"false", "1,a\n\"t,wo\",b\n3,c,x\n", "_c2"},
	} {
		var got []string
		values := spec.Values{"format": {"csv"}, "header": {c.header}}
		for _, row := range readRescuing[record.Row](t, c.text, column.Of(column.KindString), values) {
			wantStamp(t, *row.From.Headers, len(c.text))
			got = append(got, row.String())
		}
		want := []string{
			`{"n": 1, "s": "a", "rest": null}`, `{"n": null, "s": "b", "rest": "{\"n\":\"t,wo\"}"}`,
			`{"n": 3, "s": "c", "rest": "{\"` + c.unknown + `\":\"x\"}"}`,
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
