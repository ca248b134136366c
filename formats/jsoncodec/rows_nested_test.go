package jsoncodec

import (
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// Arrays and objects become typed columns and are written back. A record that is refused leaves nothing behind.
func TestRowsReadNestedJSON(t *testing.T) {
	long, text := column.Of(column.KindLong), column.Of(column.KindString)
	item := column.StructOf(column.Field{Name: "sku", Type: text}, column.Col("price", column.DecimalOf(5, 2)), column.Col("tags", column.ListOf(text)))
	items, counts := column.ListOf(item), column.MapOf(long, long)
	good := map[*column.Type]string{items: `[{"sku":"z","price":null,"tags":["t"]}]`, counts: `{"9":9}`}
	for _, tt := range []struct {
		typ      *column.Type
		in, want string
	}{
		{items, `[]`, `[]`},
		{items, `[{"SKU":"a","price":1.5,"other":{}}, null]`, `[{"sku":"a","price":1.50,"tags":null},null]`},
		{items, `[{"sku":"a","sku":"b","tags":[1,null]}]`, `[{"sku":"b","price":null,"tags":["1",null]}]`},
		{items, `[{"sku":"a"},{"sku":"b","tags":["x"],"price":1.555}]`, `field v[1].price: "1.555" is no decimal(5,2)`},
		{items, `[{"price":1}]`, `field v[0]: it has no field "sku"`},
		{items, `[{"sku":"a","tags":["x",{}]}]`, `field v[0].tags[1]: want a string`},
		{items, `{"sku":"a"}`, `field v: want an array`},
		{items, `[7]`, `field v[0]: want an object`},
		{items, `[{"sku":"a"`, `field v[0]: want a comma or the end of the object`},
		{counts, `{"1":2, "3":null}`, `{"1":2,"3":null}`},
		{counts, `{"1":2,"1":3}`, `field v: the key "1" comes twice`},
		{counts, `{"1":2,"x":3}`, `field v: "x" is no long`},
		{counts, `{"1":2,"2":"x"}`, `field v["2"]: "x" is no long`},
	} {
		schema := column.NewSchema(column.Col("v", tt.typ))
		b, r := column.NewBatch(schema), NewRowReader(schema, nil)
		written := func() string {
			row := record.Row{Batch: b, At: int32(b.Len - 1)}
			line, err := new(rowJSON).Append(nil, unsafe.Pointer(&row))
			if err != nil {
				t.Fatal(err)
			}
			return strings.TrimSuffix(strings.TrimPrefix(string(line), `{"v":`), "}")
		}
		record := `{"v":` + tt.in
		if !strings.HasSuffix(tt.in, `"`) {
			record += "}"
		}
		if err := r.Read([]byte(record), b); err != nil && !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %s", tt.in, err, tt.want)
		} else if err == nil && written() != tt.want {
			t.Errorf("%s: got %s, want %s", tt.in, written(), tt.want)
		}
		if err := r.Read([]byte(`{"v":`+good[tt.typ]+`}`), b); err != nil || written() != good[tt.typ] || b.Columns[0].Check("v") != nil {
			t.Errorf("after %s the next record is %s, %v", tt.in, written(), err)
		}
	}
}

func TestKeepMembers(t *testing.T) {
	const members = `"a":1,"b" : {"a":[2]},"\u0063":"x,y"`
	for want, dropped := range map[string][]string{members: nil, `"b" : {"a":[2]}`: {"a", "c"}, ``: {"a", "b", "c"}} {
		got, err := KeepMembers([]byte("kept"), []byte(members), func(name string) bool { return !slices.Contains(dropped, name) })
		if err != nil || string(got) != "kept"+want {
			t.Errorf("without %v: %s, %v", dropped, got, err)
		}
	}
}
