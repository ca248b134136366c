package formats

import (
	"context"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/protocodec"
	"github.com/weirstream/weir/formats/protofile"
	"github.com/weirstream/weir/stream/spi"
)

type protoItem struct {
	SKU   string
	Count int32
}

type protoOrder struct {
	ID     int64 `protobuf:"varint,30,opt,name=id"`
	Paid   bool
	Small  int8
	Big    uint64
	Rate   float64
	Part   float32
	Note   *string
	Raw    []byte
	Sum    [4]byte
	Price  dataflow.Decimal
	At     time.Time
	Seen   *time.Time
	First  protoItem
	Gift   *protoItem
	Items  []protoItem
	More   []*protoItem
	Sizes  []int16
	Tags   []string
	Counts map[string]int64
	ByNo   map[int32]protoItem
}

func messageOf(t *testing.T, text, name string) protoreflect.MessageDescriptor {
	t.Helper()
	c := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{"a.proto": text})})}
	files, err := c.Compile(context.Background(), "a.proto")
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return files[0].Messages().ByName(protoreflect.Name(name))
}

func decodeProto[T any](t *testing.T, d interface {
	Decode([]byte, unsafe.Pointer, *spi.Arena) error
}, b []byte) (v T, err error) {
	t.Helper()
	return v, d.Decode(b, unsafe.Pointer(&v), new(spi.Arena))
}

// What is written comes back, also when Google's own library has read and written it between.
func TestProtobufIsRead(t *testing.T) {
	c, err := protocodec.New(reflect.TypeFor[protoOrder]())
	if err != nil {
		t.Fatal(err)
	}
	m := messageOf(t, c.Text(), "protoOrder")
	compiled, err := c.Resolve(m)
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 5))
		text := func() string { return strings.Repeat("ä", r.IntN(90)) }
		item := func() protoItem { return protoItem{text(), r.Int32() - r.Int32()} }
		now := time.Unix(r.Int64N(1e10)-1e9, r.Int64N(1e9)).UTC()
		row := protoOrder{ID: r.Int64() - r.Int64(), Paid: r.IntN(2) == 0, Small: int8(r.IntN(256) - 128), Big: r.Uint64(), Rate: r.NormFloat64(), Part: r.Float32(),
			Sum: [4]byte{1, 2, 3, byte(r.IntN(256))}, Price: dataflow.DecimalFromInt(r.Int64N(1e6) - 5e5), At: now, First: item()}
		if r.IntN(2) == 0 {
			s, i := text(), item()
			row.Note, row.Seen, row.Gift, row.Raw = &s, &now, &i, []byte{0, byte(r.IntN(256))}
			row.Counts, row.ByNo = map[string]int64{"": 0, text(): r.Int64()}, map[int32]protoItem{-1: item(), 0: {}}
		}
		for range r.IntN(4) {
			i := item()
			row.Items, row.More, row.Sizes, row.Tags = append(row.Items, i), append(row.More, &i), append(row.Sizes, int16(r.IntN(1<<16)-1<<15)), append(row.Tags, text())
		}
		b, err := c.Append(nil, unsafe.Pointer(&row))
		if err != nil {
			t.Fatal(err)
		}
		other := dynamicpb.NewMessage(m)
		if err := proto.Unmarshal(b, other); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		again, err := proto.Marshal(other)
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range [][]byte{b, again} {
			if got, err := decodeProto[protoOrder](t, compiled, b); err != nil || !reflect.DeepEqual(got, row) {
				t.Fatalf("seed %d, by the compiled definition: got %+v (%v)\nwant %+v", seed, got, err, row)
			}
			if got, err := decodeProto[protoOrder](t, c, b); err != nil || !reflect.DeepEqual(got, row) {
				t.Fatalf("seed %d: got %+v (%v)\nwant %+v", seed, got, err, row)
			}
		}
		if _, err := decodeProto[protoOrder](t, c, b[:len(b)-1]); err == nil {
			t.Errorf("seed %d: half a message was read", seed)
		}
	}
}

// A message of another definition is read by the names of its fields.
func TestProtobufResolve(t *testing.T) {
	const text = `syntax = "proto3";
import "shop/kinds.proto";
message Other {}
message Outer { message Order {
  string note = 1; sint64 id = 20; shop.Kind state = 3; fixed32 big = 4; int64 at = 5; repeated string tags = 6; float rate = 7; bytes unknown = 8;
} }`
	imports := map[string]string{"shop/kinds.proto": `syntax = "proto3"; package shop; enum Kind { NONE = 0; OPEN = 1; }`}
	type order struct {
		ID    int32
		Note  *string
		State string
		Big   uint8
		At    time.Time `weir:"at,millis"`
		Tags  []string
		Rate  float64
		New   int
	}
	c, err := protocodec.New(reflect.TypeFor[order]())
	if err != nil {
		t.Fatal(err)
	}
	message, err := protofile.Message(text, imports, []int{1, 0})
	if err != nil {
		t.Fatal(err)
	}
	d, err := c.Resolve(message)
	if err != nil {
		t.Fatal(err)
	}
	encode := func(json string) []byte {
		m := dynamicpb.NewMessage(message)
		if err := protojson.Unmarshal([]byte(json), m); err != nil {
			t.Fatal(err)
		}
		b, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	note := "n"
	want := order{ID: -7, Note: &note, State: "OPEN", Big: 200, At: time.UnixMilli(5).UTC(), Tags: []string{"a", ""}, Rate: 0.5}
	got, err := decodeProto[order](t, d, encode(`{"id":"-7","note":"n","state":"OPEN","big":200,"at":"5","tags":["a",""],"rate":0.5,"unknown":"AAA="}`))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v (%v), want %+v", got, err, want)
	}
	if _, err := decodeProto[order](t, d, encode(`{"big":300}`)); err == nil || !strings.Contains(err.Error(), "order.Big: 300 does not fit uint8") {
		t.Errorf("a number that is too large: %v", err)
	}
	type wrong struct{ Note int }
	w, err := protocodec.New(reflect.TypeFor[wrong]())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Resolve(message); err == nil || !strings.Contains(err.Error(), `wrong.Note: it is int and cannot be read from the field "note" of type string`) {
		t.Errorf("a text for a number: %v", err)
	}
}

// What Protobuf cannot hold is refused, with the field.
func TestProtobufRefuses(t *testing.T) {
	for want, typ := range map[string]reflect.Type{
		"is no message of Protobuf": reflect.TypeFor[[]int](),
		"put a struct in between":   reflect.TypeFor[struct{ A [][]int }](),
		"no map with keys of":       reflect.TypeFor[struct{ A map[dataflow.Decimal]int }](),
		"it has number 1 in Protobuf, as A": reflect.TypeFor[struct {
			A, B int `protobuf:"1"`
		}](),
		"reserves the field number 19000": reflect.TypeFor[struct {
			A int `protobuf:"19000"`
		}](),
		`tag protobuf:"x" has no number of a field: giv`: reflect.TypeFor[struct {
			A int `protobuf:"x"`
		}](),
	} {
		if _, err := protocodec.New(typ); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", typ, err, want)
		}
	}
}
