package avro

import (
	"encoding/json"
	"testing"

	"github.com/linkedin/goavro/v2"

	"github.com/weirstream/weir/deltalake/column"
)

// Released versions showed the JSON of goavro's values.
func TestTaggedJSON(t *testing.T) {
	const union = `["null", "float", {"type":"int","logicalType":"date"}, {"type":"long","logicalType":"time-micros"},
		{"type":"bytes","logicalType":"decimal","precision":9,"scale":1}, {"type":"map","values":"bytes"},
		{"type":"array","items":{"type":"long","logicalType":"timestamp-millis"}},
		{"type":"record","name":"a.Node","fields":[{"name":"s","type":"string"},{"name":"next","type":["null","a.Node"]}]}]`
	judge, err := goavro.NewCodec(union)
	check(t, err)
	s, err := Parse(withField(union), Definition{}, Standard)
	check(t, err)
	schema := column.NewSchema(column.Col("x", TaggedJSON))
	for _, data := range []string{
		"\x02\xcd\xcc\xcc\x3d", "\x04\x03", "\x06\x0e", "\x08\x02\xfb", "\x0a\x02\x02k\x00\x00", "\x0c\x02\x0e\x00",
		"\x0e\x02a\x02\x02b\x00",
	} {
		native, _, err := judge.NativeFromBinary([]byte(data))
		check(t, err)
		want, err := json.Marshal(native)
		check(t, err)
		v, err := s.Open([]byte(data))
		check(t, err)
		b := column.NewBatch(schema)
		check(t, NewReader(schema, nil, nil).Read(v, b))
		if got := b.Columns[0].StringAt(0); got != string(want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
