package codec

import (
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/linkedin/goavro/v2"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

type sold struct {
	ID     string
	Price  dataflow.Decimal `weir:"price,decimal(10,2)"`
	Rates  []dataflow.Decimal
	Total  *dataflow.Decimal `weir:"total,decimal(30,1)"`
	At     time.Time
	Until  *time.Time
	Count  uint64
	Labels map[string]int32
	Tags   []string
	Raw    []byte
	Next   *sold
}

func decimal(t *testing.T, s string) dataflow.Decimal {
	t.Helper()
	d, err := dataflow.ParseDecimal(s)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// What Public writes is what another library reads with the same schema, and both read
// what that writes.
func TestPublic(t *testing.T) {
	c, err := Public(reflect.TypeFor[sold]())
	if err != nil {
		t.Fatal(err)
	}
	other, err := goavro.NewCodec(c.Schema())
	if err != nil {
		t.Fatalf("another library refuses the schema: %v\n%s", err, c.Schema())
	}
	total, until := decimal(t, "-12345678901234567890.5"), time.Date(1969, 7, 20, 20, 17, 40, 123456000, time.UTC)
	in := sold{ID: "a", Price: decimal(t, "19.9"), Rates: []dataflow.Decimal{decimal(t, "0.19"), decimal(t, "-3")}, Total: &total,
		At: time.Date(2026, 2, 3, 4, 5, 6, 7000, time.UTC), Until: &until, Count: 1 << 62, Labels: map[string]int32{"x": -1}, Tags: []string{}, Raw: []byte{0, 255},
		Next: &sold{ID: "b", At: time.Unix(0, 0).UTC()}}
	b, err := c.Append(nil, unsafe.Pointer(&in))
	if err != nil {
		t.Fatal(err)
	}
	native, rest, err := other.NativeFromBinary(b)
	if err != nil || len(rest) > 0 {
		t.Fatalf("another library cannot read it: %v, %d bytes are left", err, len(rest))
	}
	row := native.(map[string]any)
	if p := row["price"].(*big.Rat); p.Cmp(big.NewRat(199, 10)) != 0 {
		t.Errorf("price is %v", p)
	}
	if at := row["at"].(time.Time); !at.Equal(in.At) {
		t.Errorf("at is %v", at)
	}
	if n := row["count"]; n != int64(1<<62) {
		t.Errorf("count is %v", n)
	}
	if l := row["labels"].(map[string]any)["map"].(map[string]any); l["x"] != int32(-1) {
		t.Errorf("labels are %v", l)
	}
	again, err := other.BinaryFromNative(nil, native)
	if err != nil {
		t.Fatal(err)
	}
	var out sold
	if err := c.Decode(again, unsafe.Pointer(&out), new(spi.Arena)); err != nil {
		t.Fatal(err)
	}
	if out.ID != in.ID || !out.Price.Equal(in.Price) || !out.Rates[0].Equal(in.Rates[0]) || !out.Total.Equal(total) || !out.At.Equal(in.At) ||
		!out.Until.Equal(until) || out.Count != in.Count || !reflect.DeepEqual(out.Labels, in.Labels) || string(out.Raw) != string(in.Raw) || out.Next.ID != "b" {
		t.Errorf("it comes back as %+v, want %+v", out, in)
	}
}

// A value that the schema has no room for is refused by the name of its field.
func TestPublicRefuses(t *testing.T) {
	c, err := Public(reflect.TypeFor[sold]())
	if err != nil {
		t.Fatal(err)
	}
	for want, row := range map[string]sold{
		"sold.Price: 1.999 does not fit decimal(10,2)":        {Price: decimal(t, "1.999")},
		"sold.Price: 1234567890.1 does not fit":               {Price: decimal(t, "1234567890.1")},
		"sold.Count: 9223372036854775808 does not fit Avro's": {Count: 1 << 63},
	} {
		if _, err := c.Append(nil, unsafe.Pointer(&row)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// Schemas that others wrote are read by their names and logical types.
func TestForeignSchema(t *testing.T) {
	const schema = `{"type":"record","name":"Order","namespace":"shop","fields":[
		{"name":"unknown","type":{"type":"array","items":["null","double"]}},
		{"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]}},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},
		{"name":"note","type":["null","string"],"default":null},
		{"name":"price","type":{"type":"fixed","name":"Price","size":5,"logicalType":"decimal","precision":10,"scale":2}},
		{"name":"labels","type":{"type":"map","values":"int"}}]}`
	type order struct {
		State  string
		At     time.Time
		Note   *string
		Price  dataflow.Decimal
		Labels map[string]int64
		Added  int
	}
	other, err := goavro.NewCodec(schema)
	if err != nil {
		t.Fatal(err)
	}
	at := time.Date(2026, 1, 2, 3, 4, 5, 6e6, time.UTC)
	b, err := other.BinaryFromNative(nil, map[string]any{
		"unknown": []any{nil, map[string]any{"double": 1.5}}, "state": "PAID", "at": at, "note": map[string]any{"string": "hi"}, "price": big.NewRat(-199, 100), "labels": map[string]any{"x": 7},
	})
	if err != nil {
		t.Fatal(err)
	}
	c, err := Public(reflect.TypeFor[order]())
	if err != nil {
		t.Fatal(err)
	}
	d, err := c.Resolve(schema)
	if err != nil {
		t.Fatal(err)
	}
	var got order
	if err := d.Decode(b, unsafe.Pointer(&got), new(spi.Arena)); err != nil {
		t.Fatal(err)
	}
	if got.State != "PAID" || !got.At.Equal(at) || *got.Note != "hi" || got.Price.String() != "-1.99" || got.Labels["x"] != 7 {
		t.Errorf("got %+v", got)
	}
}
