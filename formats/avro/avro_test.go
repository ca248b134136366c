package avro

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func textOf(t *testing.T, b *column.Batch) string {
	t.Helper()
	text, err := jsoncodec.ForRows().Append(nil, unsafe.Pointer(&record.Row{Batch: b}))
	check(t, err)
	return string(text)
}

func objectReader(columns *column.Schema) *jsoncodec.RowReader {
	x := jsoncodec.NewRowReader(columns, nil)
	x.ObjectsAsText = true
	return x
}

func readJSON(t *testing.T, text []byte, columns *column.Schema) string {
	t.Helper()
	b := column.NewBatch(columns)
	check(t, objectReader(columns).Read(text, b))
	return textOf(t, b)
}

// readRow also checks that an error leaves nothing behind, and that the value's dead letter gives the same row.
func readRow(t *testing.T, v Value, columns *column.Schema) (string, error) {
	t.Helper()
	b := column.NewBatch(columns)
	err := NewReader(columns, nil, objectReader(columns)).Read(v, b)
	for todo := slices.Clone(b.Columns); len(todo) > 0; todo = append(todo[1:], todo[0].Children...) {
		check(t, todo[0].Check(""))
		if err != nil && todo[0].Len > 0 {
			t.Errorf("a %s is left after the error %v", todo[0].Type, err)
		}
	}
	if err != nil {
		return "", err
	}
	got := textOf(t, b)
	if replayed := readJSON(t, v.Text(columns.Fields), columns); replayed != got {
		t.Errorf("the row is %s, and that of its dead letter is %s", got, replayed)
	}
	return got, nil
}

func withField(schema string) Definition {
	const enum = `{"type":"enum","name":"other.E","symbols":["A"]}`
	return Definition{`{"type":"record","name":"R","fields":[{"name":"x","type":` + schema + `}]}`, []string{enum}}
}

func expect(t *testing.T, what, got string, err error, want string) {
	t.Helper()
	if err != nil {
		got = err.Error()
	}
	if !strings.Contains(got, want) {
		t.Errorf("%s: got %.400s, want %s", what, got, want)
	}
}

// These are the types that fastavro does not write in test/jobs, and damaged values.
func TestOwnTypes(t *testing.T) {
	for _, tt := range [][3]string{
		{`{"type":"long","logicalType":"timestamp-nanos"}`, "\x01", `"1969-12-31T23:59:59.999999999Z"} struct<x:timestamp>`},
		{`{"type":"long","logicalType":"local-timestamp-nanos"}`, "\x02", `"1970-01-01T00:00:00.000000001"} struct<x:timestamp_ntz>`},
		{`{"type":"bytes","logicalType":"big-decimal"}`, "\x06\x02\xfb\x06", `"-0.005"} struct<x:string>`},
		{`{"type":"bytes","logicalType":"decimal","precision":50,"scale":1}`, "\x02\x0f", `"1.5"} struct<x:string>`},
		{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, "0123456789abcdef", `"30313233-3435-3637-3839-616263646566"`},
		{`{"type":"fixed","name":"D","size":12,"logicalType":"duration"}`, "\x01\x00\x00\x00\x02\x00\x00\x00\xff\xff\xff\xff", `{"months":1,"days":2,"milliseconds":4294967295}`},
		{`{"type":"string","logicalType":"date"}`, "\x02a", `"a"} struct<x:string>`},
		{`{"type":"array","items":"other.E"}`, "\x01\x02\x00\x02\x00\x00", `["A","A"]} struct<x:array<string>>`},
		{`["null","R"]`, "\x02\x00", `{"x":{"x":null}} struct<x:variant>`},
		{`{"type":"record","name":"V","connect.name":"io.debezium.data.VariableScaleDecimal",
			"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`, "\x06\x02\xff", `"-0.001"} struct<x:string>`},
		{`"R"`, "", "nested more than 100 deep"},
		{`{"type":"array","items":"null"}`, "\xfe\xff\xff\xff\x7f", "more than 64 MiB"},
		{`["null","int"]`, "\x04", "field x: the union has no alternative 2"},
		{`"string"`, "\x02\xff", "UTF-8"},
		{`"double"`, "\x00", "ends too early"},
		{`"int"`, "\x00\x00", "1 bytes follow"},
	} {
		s, err := Parse(withField(tt[0]), Definition{}, Debezium)
		check(t, err)
		var text []byte
		v, err := s.Open([]byte(tt[1]))
		if err == nil {
			text, err = v.AppendJSON(nil, nil)
		}
		expect(t, tt[0], fmt.Sprintf("%s %s", text, s.Types()[0].Column()), err, tt[2])
	}
}

func TestDeclaredColumns(t *testing.T) {
	str, long, double := column.Of(column.KindString), column.Of(column.KindLong), column.Of(column.KindDouble)
	either := column.StructOf(column.Col("string", str), column.Col("long", long))
	const card = `{"type":"record","name":"Card","fields":[{"name":"n","aliases":["old"],"type":"bytes"}]}`
	const price = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":1}`
	const micros = `{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`
	for _, tt := range []struct {
		schema, data string
		column       *column.Type
		want         string
	}{
		{`"int"`, "\x0e", double, `{"x":7}`},
		{`"float"`, "\xcd\xcc\xcc\x3d", double, `{"x":0.1}`},
		{`"long"`, "\x80\x80\x80\x80\x10", column.Of(column.KindInteger), `field x: "2147483648"`},
		{`"long"`, "\x0e", str, `{"x":"7"}`},
		{`"string"`, "\x142026-01-31", column.Of(column.KindDate), `{"x":"2026-01-31"}`},
		{`"bytes"`, "\x08Oslo", str, `{"x":"Oslo"}`},
		{`"bytes"`, "\x02\xff", str, "declare the field as binary"},
		{`"bytes"`, "\x06\xd7\x6d\xf8", long, "declare the field as binary"},
		{`"string"`, "\x08Oslo", column.Of(column.KindBinary), `{"x":"T3Nsbw=="}`},
		{`["null","string","long"]`, "\x02\x02a", str, `{"x":"a"}`},
		{`["null","string","long"]`, "\x04\x0e", str, "field x: the union has its branch long"},
		{`["null","string","int"]`, "\x04\x0e", either, `{"string":null,"long":7}`},
		{`["boolean","string"]`, "\x00\x01", either, "the union has its branch boolean"},
		{`["boolean","long"]`, "\x02\x0e", str, `{\"long\":7}`},
		{`["string","long"]`, "\x02\x0e", column.VariantType(), `{"x":{"long":7}}`},
		{`["null","string"]`, "\x02\x02a", either, `{"string":"a","long":null}`},
		{`["long",` + card + `]`, "\x02\x02a", column.StructOf(column.Col("old", str)), `{"x":{"old":"a"}}`},
		{`{"type":"array","items":` + card + `}`, "\x04\x02a\x02\xff\x00",
			column.ListOf(column.StructOf(column.Col("n", str))), "field x.n: its bytes"},
		{`{"type":"map","values":"int"}`, "\x04\x02a\x02\x02a\x02\x00", column.MapOf(str, long), "comes twice"},
		{price, "\x02\xfb", column.DecimalOf(5, 3), `-0.500`},
		{price, "\x02\x7f", column.DecimalOf(2, 1), `field x: "12.7"`},
		{micros, "\x02", column.Of(column.KindTimestamp), `1970-01-01T00:00:00.000001Z`},
		{micros, "\x02", long, `{"x":1}`},
	} {
		s, err := Parse(withField(tt.schema), Definition{}, Debezium)
		check(t, err)
		v, err := s.Open([]byte(tt.data))
		check(t, err)
		v.Type, err = new(Cache).Type(v.Type.Describe(""))
		check(t, err)
		got, err := readRow(t, v, column.NewSchema(column.Col("x", tt.column)))
		expect(t, tt.schema+" as "+tt.column.String(), got, err, tt.want)
	}
}

// A string column takes only text, so that it never mixes notations.
func TestAStringColumnTakesOnlyText(t *testing.T) {
	for _, tt := range []struct{ schema, data, value, fault string }{
		{`"bytes"`, "\x02a", "a", ""},
		{`["null","bytes"]`, "\x02\x04\xfb\xff", "", "declare the field as binary"},
		{`["string","long"]`, "\x00\x02a", "a", ""},
		{`["string","long"]`, "\x02\x0e", "", "or as variant"},
	} {
		s, err := Parse(withField(tt.schema), Definition{}, Standard)
		check(t, err)
		v, err := s.Open([]byte(tt.data))
		check(t, err)
		columns := column.NewSchema(column.Col("x", column.Of(column.KindString)))
		b := column.NewBatch(columns)
		err = NewReader(columns, nil, objectReader(columns)).Read(v, b)
		got := string(b.Columns[0].Data)
		if got != tt.value || (err != nil) != (tt.fault != "") || err != nil && !strings.Contains(err.Error(), tt.fault) {
			t.Errorf("%s is %q, %v, want %q, %q", tt.schema, got, err, tt.value, tt.fault)
		}
	}
}

// These are the rules that TestAgainstFastavro does not reach.
func TestReaderSchema(t *testing.T) {
	const added = `"null"},{"name":"y","type":`
	const millis = `{"type":"long","logicalType":"timestamp-millis"}`
	micros := strings.Replace(millis, "millis", "micros", 1)
	for _, tt := range []struct{ writer, data, reader, want string }{
		{`"long"`, "\x0e", `["double","long"]`, `{"long":7}`},
		{millis, "\x02", micros, "00:00:00.001Z"},
		{micros, "\x02", millis, "written as timestamp-micros"},
		{`["null","R"]`, "\x02\x00", `["R","null"]`, `{"x":{"x":null}}`},
		{`"other.E"`, "\x00", `{"type":"enum","name":"E","symbols":["B"]}`, "neither the symbol A nor a default"},
		{`"null"`, "", added + `"int"`, "field y: the writer's schema lacks it"},
		{`"null"`, "", added + `"long","default":9007199254740993`, `"y":9007199254740993`},
		{`"null"`, "", added + `{"type":"map","values":"bytes"},"default":{"k":"\u00ff"}`, `"y":{"k":"/w=="}`},
		{`"null"`, "", added + `"int","default":"a"`, "not a value of its type"},
		{`"null"`, "", added + `"R","default":{"x":null}`, "not a value of its type"},
	} {
		s, err := Parse(withField(tt.writer), withField(tt.reader), Standard)
		check(t, err)
		var text []byte
		v, err := s.Open([]byte(tt.data))
		if err == nil {
			text, err = v.AppendJSON(nil, nil)
		}
		expect(t, tt.writer+" as "+tt.reader, string(text), err, tt.want)
	}
}
