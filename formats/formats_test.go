package formats

import (
	"reflect"
	"sync"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/internal/codectest"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/stream/spi"
)

type csvPair struct {
	A int
	B string
}

func TestForFormat(t *testing.T) {
	for _, tt := range []struct {
		format string
		t      reflect.Type
		value  any
		want   string
	}{
		{"json", reflect.TypeFor[map[string]int](), &map[string]int{"a": 1}, `{"a":1}`},
		{"avro", reflect.TypeFor[string](), new(string), "\x00"},
		{"csv", reflect.TypeFor[csvPair](), &csvPair{1, "x,y"}, `1,"x,y"`},
		{"raw", reflect.TypeFor[codectest.NamedString](), func() *codectest.NamedString { s := codectest.NamedString("as is"); return &s }(), "as is"},
		{"raw", reflect.TypeFor[[]byte](), &[]byte{0, 255}, "\x00\xff"},
	} {
		c, err := Codec(tt.format, tt.t)
		if err != nil {
			t.Fatal(err)
		}
		b, err := c.Append(nil, reflect.ValueOf(tt.value).UnsafePointer())
		if err != nil || string(b) != tt.want {
			t.Errorf("%s: %q, %v, want %q", tt.format, b, err, tt.want)
		}
		back := reflect.New(tt.t)
		if err := c.Decode(b, back.UnsafePointer(), nil); err != nil || !reflect.DeepEqual(back.Interface(), tt.value) {
			t.Errorf("%s: came back as %v, %v", tt.format, back.Elem(), err)
		}
	}
	for _, tt := range []struct {
		format string
		t      reflect.Type
		want   string
	}{
		{"jsn", reflect.TypeFor[string](), `codec: unknown format "jsn": the formats are avro, csv, json, protobuf and raw`},
		{"raw", reflect.TypeFor[int](), "codec: the format raw is for rows of type string or []byte, not int: use json or avro"},
		{"avro", reflect.TypeFor[func()](), "codec: func(): func type func() cannot be encoded: use a type made of numbers, strings, times, structs, slices and maps"},
	} {
		if c, err := Codec(tt.format, tt.t); err == nil || c != nil || err.Error() != tt.want {
			t.Errorf("ForFormat(%s, %s): %v\nwant %s", tt.format, tt.t, err, tt.want)
		}
	}
}

// Text says what its bytes are not.
func TestRawText(t *testing.T) {
	c, err := NewRaw(reflect.TypeFor[string]())
	if err != nil {
		t.Fatal(err)
	}
	const want = "the text is not UTF-8: byte 0xf6 would be ö in Windows-1252"
	if err := c.Decode([]byte("K\xf6ln"), unsafe.Pointer(new(string)), nil); err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
}

// The types of the seam itself are rows too.
func TestSeamTypes(t *testing.T) {
	if _, err := jsoncodec.New(reflect.TypeFor[spi.Rejected]()); err != nil {
		t.Error(err)
	}
	if _, err := rowtype.Columns(reflect.TypeFor[spi.Rejected]()); err != nil {
		t.Error(err)
	}
}

// Codecs are used by many goroutines at once; the race detector judges.
func TestConcurrent(t *testing.T) {
	type row struct{ B []string }
	c, _, err := codec.NewStateCodec(reflect.TypeFor[row](), []string{
		`{"type":"record","name":"row","fields":[{"name":"a","type":{"type":"array","items":{"type":"map","values":["null","long"]}}},{"name":"b","type":{"type":"array","items":"string"}}]}`})
	if err != nil {
		t.Fatal(err)
	}
	j, err := jsoncodec.New(reflect.TypeFor[row]())
	if err != nil {
		t.Fatal(err)
	}
	src := []byte{0, 2, 2, 2, 'k', 2, 6, 0, 0, 2, 2, 'x', 0}
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 200 {
				var v, w row
				if err := c.Decode(src, unsafe.Pointer(&v), nil); err != nil || len(v.B) != 1 || v.B[0] != "x" {
					t.Errorf("%v, %v", v, err)
					return
				}
				b, err := j.Append(nil, unsafe.Pointer(&v))
				if err == nil {
					err = j.Decode(b, unsafe.Pointer(&w), nil)
				}
				if err != nil || !reflect.DeepEqual(v, w) {
					t.Errorf("%v, %v", w, err)
					return
				}
			}
		})
	}
	wg.Wait()
}
