package statetable

import (
	"testing"

	"github.com/weirstream/weir/dataflow"
)

func TestSQLKeys(t *testing.T) {
	type columns = []dataflow.KeyType
	const seven, refused = "\x01\x80\x00\x00\x00\x00\x00\x00\x07", ""
	of := func(kind string, parts ...dataflow.KeyType) columns {
		return columns{{Name: "c", Kind: kind, Fields: parts}}
	}
	two := columns{{Name: "id", Kind: "integer"}, {Name: "name", Kind: "string"}}
	for _, c := range []struct {
		columns       columns
		stored, shown string
		texts         []string
	}{
		{nil, "", "{}", []string{"", "()", "{}"}},
		{of("long"), seven, `{"c":7}`, []string{"7", "[7]", `{"c":7}`}},
		{of("long"), "", refused, []string{"", "a", "7.5", "3 + 4", "(7, 8)"}},
		{of("string"), "\x017\x00\x00", `{"c":"7"}`, []string{"7", "'7'", "X'37'", `{"c":"7"}`}},
		{of("string"), "\x00", `{"c":null}`, []string{"NULL", `{"c":null}`}},
		{of("date"), seven, `{"c":"1970-01-08"}`, []string{"1970-01-08", "DATE '1970-01-08'"}},
		{of("timestamp"), seven, `{"c":"1970-01-01T00:00:00.000007Z"}`, []string{"TIMESTAMP '1970-01-01 00:00:00.000007'"}},
		{of("decimal(5,1)"), "\x01\x80", `{"c":0.0}`, []string{"0", "0.000"}},
		{of("decimal(5,1)"), "", refused, []string{"7.55"}},
		{of("array", of("struct", two[0])...), "\x01\x01\x01" + seven + "\x00", `{"c":[{"id":7}]}`, []string{"ARRAY[ROW(7)]"}},
		{two, seven + "\x01it's\x00\x00", `{"id":7,"name":"it's"}`, []string{"(7, 'it''s')", `[7, "it's"]`}},
		{two, "", refused, []string{"7", "(7, anna)", `{"id":7}`}},
	} {
		layout := &dataflow.StateLayout{SQLKey: &dataflow.KeyType{Kind: dataflow.KeyStruct, Fields: c.columns}}
		o := &operator{def: &dataflow.Operator{Layout: layout}, key: goKey{t: simple(kindString)}}
		must(t, o.showSQLKeys())
		for _, text := range c.texts {
			var b []byte
			key, err := parseKey(o.key, text)
			if err == nil {
				b, err = o.key.encode(key)
			}
			if (err != nil) != (c.shown == refused) || err == nil && (string(b) != c.stored || o.keyText(b) != c.shown) {
				t.Errorf("%q is stored as %q and shown as %s, %v; want %q and %s", text, b, o.keyText(b), err, c.stored, c.shown)
			}
		}
	}
}
