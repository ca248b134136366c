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
