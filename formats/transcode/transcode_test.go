package transcode

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

func describe(text, types []byte, err error) string {
	var s column.Schema
	if err == nil && types != nil {
		err = json.Unmarshal(types, &s)
	}
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%s %s", text, s.Struct())
}

func expect(t *testing.T, d Decoder, err error, value, want string) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	text, event, err := d.AppendJSON(nil, []byte(value))
	if err != nil {
		event = new(Event)
	}
	if got := describe(text, event.Types, err); !strings.Contains(got, want) {
		t.Errorf("%.40q: got %.400s, want %s", value, got, want)
	}
}

// These are the types that fastavro does not write in test/jobs, and damaged values.
func TestAvro(t *testing.T) {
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
		{`"R"`, "", "nested more than 100 deep"},
		{`{"type":"array","items":"null"}`, "\xfe\xff\xff\xff\x7f", "more than 64 MiB"},
		{`["null","int"]`, "\x04", "field x: the union has no alternative 2"},
		{`"string"`, "\x02\xff", "UTF-8"},
		{`"double"`, "\x00", "ends too early"},
		{`"int"`, "\x00\x00", "1 bytes follow"},
	} {
		d, err := Avro(`{"type":"record","name":"R","fields":[{"name":"x","type":`+tt[0]+`}]}`, []Reference{{"e", `{"type":"enum","name":"other.E","symbols":["A"]}`}}, false)
		expect(t, d, err, tt[1], tt[2])
	}
}

func TestProtobuf(t *testing.T) {
	for _, tt := range [][3]string{
		{`oneof o { int32 a = 1; string b = 2; } optional bool c = 3; bool d = 4;`, "\x08\x00", `{"a":0,"b":null,"c":null,"d":false}`},
		{`confluent.type.Decimal a = 1 [(confluent.field_meta) = {doc: "price"}];`, "\x0a\x05\x0a\x01\x0f\x18\x01", `{"a":"1.5"} struct<a:string>`},
		{`map<int32, E> a = 1;`, "\x0a\x04\x08\x01\x10\x07", `{"a":{"1":"7"}} struct<a:map<integer,string>>`},
		{`google.protobuf.Value a = 1; M m = 2;`, "\x0a\x02\x20\x01", `{"a":true,"m":null} struct<a:variant,m:variant>`},
		{`int32 a = 1;`, "\x10\x01", "Outer.M has no field 2"},
		{`string a = 1;`, "\x0a\x05", "it is not a Outer.M"},
	} {
		d, err := Protobuf(`syntax = "proto3"; import "e.proto"; import "confluent/meta.proto"; import "confluent/type/decimal.proto";
			import "google/protobuf/struct.proto"; message First {} message Outer { message M {`+tt[0]+`} }`,
			[]Reference{{"e.proto", `syntax = "proto3"; enum E { A = 0; }`}}, []int{1, 0})
		expect(t, d, err, tt[1], tt[2])
	}
}

func TestJSONSchema(t *testing.T) {
	d, err := JSONSchema(`{"oneOf":[{"$ref":"a.json"},{"$ref":"#/$defs/b"}],"$defs":{"b":{"properties":{"b":{"type":["string","integer"]},"c":{"$ref":"#"},"d":{}}}}}`,
		[]Reference{{"a.json", `{"properties":{"a":{"$ref":"#/$defs/b"}},"$defs":{"b":{"type":"number"}}}`}})
	expect(t, d, err, "{}", "struct<a:double,b:variant,c:variant>")
}

func TestDebezium(t *testing.T) {
	var d Debezium
	for event, want := range map[string]string{
		`{"schema":{"fields":[{"field":"after","fields":[{"field":"d","type":"array","items":{"type":"int32","name":"io.debezium.time.Date"}},
			{"field":"p","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2","connect.decimal.precision":"5"}}]}]},
			"payload":{"op":"c","after":{"d":[1,null],"p":"A+c="}}}`: `{"d":["1970-01-02",null],"p":9.99,"_change_type":"insert"} struct<d:array<date>,p:decimal(5,2)>`,
		`{"op":"d","before":{"id":1}}`: `{"id":1,"_change_type":"delete"}`,
		`{"op":"t"}`:                   `{"_change_type":"truncate"}`,
		`{"op":"d","before":null}`:     `no row in "before"`,
		`{"op":"m"}`:                   `"op" is "m"`,
		`{"id":1}`:                     "leave envelope out",
		`{"op":"u","after":{"a":"__debezium_unavailable_value"}}`: "field a: the event has a placeholder",
	} {
		c, err := d.Read([]byte(event))
		if got := describe(c.Row, c.Types, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", event, got, want)
		}
	}
}

// The JSON values are those that Debezium 3.7 makes of the PostgreSQL numeric[] {1.5,-0.001}.
func TestVariableScaleDecimal(t *testing.T) {
	const event = `{"schema":{"fields":[{"field":"after","fields":[{"field":"n","type":"array","items":{"type":"struct","name":"%s"}}]}]},
		"payload":{"op":"c","after":{"n":[%s]}}}`
	for values, want := range map[string]string{
		`{"scale":1,"value":"Dw=="},{"scale":3,"value":"/w=="},null`: `["1.5","-0.001",null],"_change_type":"insert"} struct<n:array<string>>`,
		`{"scale":1}`: "is not a decimal",
	} {
		c, err := new(Debezium).Read(fmt.Appendf(nil, event, variableDecimal, values))
		if got := describe(c.Row, c.Types, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", values, got, want)
		}
	}
	d, err := Avro(`{"type":"record","name":"R","fields":[{"name":"n","type":{"type":"record","name":"V","connect.name":"`+variableDecimal+`",
		"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}}]}`, nil, true)
	expect(t, d, err, "\x06\x02\xff", `{"n":"-0.001"} struct<n:string>`)
}
