package avro

import (
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/linkedin/goavro/v2"
)

// Another library writes each value with the one schema, and reads the result with the other.
func TestFitter(t *testing.T) {
	const (
		enum   = `{"type":"enum","name":"E","symbols":["A","B"],"default":"A"}`
		micros = `{"type":"long","logicalType":"timestamp-micros"}`
		millis = `{"type":"long","logicalType":"timestamp-millis"}`
		fine   = `{"type":"bytes","logicalType":"decimal","precision":20,"scale":4}`
		cents  = `{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}`
		fixed  = `{"type":"fixed","name":"F","size":5,"logicalType":"decimal","precision":4,"scale":2}`
		ints   = `{"type":"array","items":"int"}`
		own    = `{"type":"record","name":"Row","fields":[{"name":"user_id","type":"int"}]}`
		theirs = `{"type":"record","name":"Order","fields":[{"name":"n","type":"int"%s},{"name":"%s","type":"long"}]}`
	)
	row := map[string]any{"user_id": 1}
	for _, tt := range []struct {
		from, to string
		value    any
		want     string // the start of the value, or of the error
	}{
		{`["null","long"]`, `"int"`, goavro.Union("long", 7), "7"},
		{`["null","long"]`, `"int"`, nil, "value: it is null"},
		{`["null","long"]`, `["double","long","null"]`, goavro.Union("long", 7), "map[long:7]"},
		{`["null","long"]`, `["long","null"]`, nil, "<nil>"},
		{`"long"`, `"int"`, 1 << 31, "value: 2147483648 does not fit"},
		{`"double"`, `["null","int"]`, 1.0, "schema: its type is double"},
		{`"string"`, enum, "B", "B"},
		{`"string"`, enum, "C", "value: the schema's enum E has no symbol"},
		{micros, millis, time.UnixMicro(-1), "1969-12-31 23:59:59.999 "},
		{micros, `"long"`, time.UnixMicro(1), "schema: its type is timestamp-micros"},
		{fine, cents, big.NewRat(-5, 4), "-5/4"},
		{fine, fixed, big.NewRat(-5, 4), "-5/4"},
		{fine, cents, big.NewRat(1, 8), "value: it has more digits"},
		{fine, cents, big.NewRat(100, 1), "value: it has more digits"},
		{`{"type":"array","items":"long"}`, ints, []any{1, 2}, "[1 2]"},
		{`["null",` + ints + `]`, ints, nil, "[]"},
		{own, fmt.Sprintf(theirs, `,"default":3`, "userId"), row, "map[n:3 userId:1]"},
		{own, fmt.Sprintf(theirs, "", "userId"), row, "schema: the schema's field n has no default"},
		{own, fmt.Sprintf(theirs, "", "other"), row, "schema: the schema's record Order has no field user_id"},
	} {
		if got := fitted(t, tt.from, tt.to, tt.value); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%v from %s to %s: got %s, want %s", tt.value, tt.from, tt.to, got, tt.want)
		}
	}
}

func fitted(t *testing.T, from, to string, value any) string {
	check := func(err error) {
		if err != nil {
			t.Fatal(from, to, err)
		}
	}
	f, err := NewFitter(from, Definition{Text: to}, true)
	if err != nil {
		return "schema: " + err.Error()
	}
	writer, err := goavro.NewCodec(from)
	check(err)
	reader, err := goavro.NewCodec(to)
	check(err)
	data, err := writer.BinaryFromNative(nil, value)
	check(err)
	data, err = f.Fit(data)
	if err != nil {
		return "value: " + err.Error()
	}
	got, rest, err := reader.NativeFromBinary(data)
	check(err)
	if len(rest) > 0 {
		t.Errorf("%x follows the value", rest)
	}
	return fmt.Sprint(got)
}
