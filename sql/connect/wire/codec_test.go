package wire

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// The bytes are those of the specification of Protocol Buffers.
func TestEncoding(t *testing.T) {
	for _, tt := range []struct {
		name    string
		message any
		data    string
	}{
		{"a zero that is present", &Literal{Integer: new(int32)}, "\x30\x00"},
		{"a negative int32", &Limit{Limit: -1}, "\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"},
		{"a float", &Literal{Float: new(float32(1))}, "\x55\x00\x00\x80\x3f"},
		{"empty bytes", &Literal{Binary: []byte{}}, "\x12\x00"},
		{"an empty message", &DataType{Long: &Empty{}}, "\x3a\x00"},
		{"repeated strings", &ConfigKeys{Keys: []string{"a", ""}}, "\x0a\x01a\x0a\x00"},
		{"a map", &NamedTable{Options: map[string]string{"b": "", "a": "x"}}, "\x12\x06\x0a\x01a\x12\x01x\x12\x03\x0a\x01b"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := Marshal(tt.message); string(got) != tt.data {
				t.Errorf("Marshal = %q, want %q", got, tt.data)
			}
			got := reflect.New(reflect.TypeOf(tt.message).Elem()).Interface()
			if err := Unmarshal([]byte(tt.data), got); err != nil || !reflect.DeepEqual(got, tt.message) {
				t.Errorf("Unmarshal = %+v, %v, want %+v", got, err, tt.message)
			}
		})
	}
}

func TestPackedNumbers(t *testing.T) {
	var got ApproxQuantile
	err := Unmarshal([]byte("\x1a\x10\x00\x00\x00\x00\x00\x00\xe0\x3f\x00\x00\x00\x00\x00\x00\xf0\x3f"), &got)
	if want := []float64{0.5, 1}; err != nil || !slices.Equal(got.Probabilities, want) {
		t.Errorf("got %v, %v, want %v", got.Probabilities, err, want)
	}
}

// Nothing that a client sends is dropped silently.
func TestRefusals(t *testing.T) {
	deep := &Relation{}
	for range maxDepth / 2 {
		deep = &Relation{Limit: &Limit{Input: deep, Limit: 1}}
	}
	deep = &Relation{Limit: &Limit{Input: deep}}
	extended := func(name, value string) string {
		return string(Marshal(&Relation{Extension: &Extension{TypeURL: "types/" + name, Value: []byte(value)}}))
	}
	for _, tt := range []struct{ name, data, want string }{
		{"an unknown field", "\x42\x02\x18\x01", "field 3 of the message Limit"},
		{"an unknown constant", "\x2a\x02\x20\x09", "the JoinType 9"},
		{"an unknown extension", extended("graph.Rank", ""), "the extension graph.Rank"},
		{"an unknown field in an extension", extended("delta.connect.DeltaRelation", "\x78\x01"), "field 15"},
		{"a refused field", "\xe2\x12\x00", "MLlib: use scikit-learn"},
		{"a number for a message", "\x40\x01", "damaged"},
		{"a short message", "\x42\x05\x10", "damaged"},
		{"a deep plan", string(Marshal(deep)), "too deep"},
	} {
		if err := Unmarshal([]byte(tt.data), new(Relation)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %s", tt.name, err, tt.want)
		}
	}
	var known Limit
	if err := UnmarshalDeclared([]byte("\x18\x01\x10\x07"), &known); err != nil || known.Limit != 7 {
		t.Errorf("UnmarshalDeclared = %+v, %v, want the limit 7", known, err)
	}
}

// Whatever is decoded can be encoded, and that encoding is stable.
func FuzzUnmarshal(f *testing.F) {
	f.Add(Marshal(&Plan{Root: &Relation{SQL: &SQL{Query: "SELECT :a", PosArguments: []*Expression{{}}}}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		var first, second Plan
		if Unmarshal(data, &first) != nil {
			return
		}
		encoded := Marshal(&first)
		if err := Unmarshal(encoded, &second); err != nil || !bytes.Equal(Marshal(&second), encoded) {
			t.Errorf("%q becomes %q, %v", encoded, Marshal(&second), err)
		}
	})
}
