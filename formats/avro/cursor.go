package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/weirstream/weir/formats/internal/logical"
)

var (
	errShort = errors.New("the value ends too early, or was written with another schema")
	errDeep  = fmt.Errorf("the value is nested more than %d deep", logical.MaxDepth)
)

// maxParts bounds the items and fields of a value, which may take no bytes in Avro and take at least two in JSON.
const maxParts = logical.MaxOutput / 2

// A cursor reads Avro's binary encoding. After the first error, it yields zeros.
type cursor struct {
	src []byte
	at  int
	out []byte // of a conversion to JSON or to another schema

	keepsBlocks bool // see eachItem

	depth int
	parts int64 // so far
	err   error
	path  string // of the field that has the error, with a dot before each name
}

func (in *cursor) fail(err error) {
	if in.err == nil && err != nil {
		in.err, in.at = err, len(in.src)
	}
}

// failedIn reports whether there is an error, and notes that it is within a field.
func (in *cursor) failedIn(name string) bool {
	if in.err != nil {
		in.path = "." + name + in.path
	}
	return in.err != nil
}

func (in *cursor) result() error {
	if in.path != "" {
		return fmt.Errorf("field %.200s: %w", in.path[1:], in.err)
	}
	return in.err
}

func (in *cursor) long() int64 {
	if in.at < len(in.src) && in.src[in.at] < 0x80 {
		b := int64(in.src[in.at])
		in.at++
		return b>>1 ^ -(b & 1)
	}
	x, n := binary.Varint(in.src[in.at:])
	if n <= 0 {
		in.fail(errShort)
		return 0
	}
	in.at += n
	return x
}

// index reads the position within a union or an enum of n alternatives.
func (in *cursor) index(n int, of string) int {
	i := in.long()
	if i < 0 || i >= int64(n) {
		in.fail(fmt.Errorf("the %s has no alternative %d", of, i))
		return 0
	}
	return int(i)
}

func (in *cursor) branch(union *Type) int { return in.index(len(union.children), "union") }

func (in *cursor) symbol(enum *Type) string {
	if i := in.index(len(enum.parsed.Symbols), "enum"); in.err == nil {
		return enum.parsed.Symbols[i]
	}
	return ""
}

func (in *cursor) take(n int64) []byte {
	if n < 0 || n > int64(len(in.src)-in.at) {
		in.fail(errShort)
		return nil
	}
	in.at += int(n)
	return in.src[in.at-int(n) : in.at]
}

// word returns n bytes, even after an error.
func (in *cursor) word(n int64) []byte {
	if b := in.take(n); b != nil {
		return b
	}
	return make([]byte, n)
}

func (in *cursor) sized() []byte { return in.take(in.long()) }
func (in *cursor) float() float32 {
	return math.Float32frombits(binary.LittleEndian.Uint32(in.word(4)))
}
func (in *cursor) double() float64 {
	return math.Float64frombits(binary.LittleEndian.Uint64(in.word(8)))
}

// bytes reads a string, bytes or a fixed.
func (in *cursor) bytes(t *Type) []byte {
	if t.kind == kindFixed {
		return in.take(int64(t.parsed.Size))
	}
	return in.sized()
}

func (in *cursor) boolean() bool {
	b := in.word(1)[0]
	if b > 1 {
		in.fail(fmt.Errorf("a boolean is %d", b))
	}
	return b == 1
}

// more reports whether an array or a map has another item. left counts those of the current block, and starts at 0.
func (in *cursor) more(left *int64) bool {
	if *left == 0 {
		*left = in.long()
		if *left < 0 {
			*left = -*left
			in.long() // the bytes of the block
		}
		in.count(*left)
	}
	*left--
	return *left >= 0 && in.err == nil
}

func (in *cursor) count(parts int64) {
	if parts < 0 || parts > maxParts-in.parts {
		in.fail(logical.ErrLarge)
	}
	in.parts += parts
}

// enter begins a record, an array or a map, and leave ends it.
func (in *cursor) enter(t *Type) {
	in.count(int64(len(t.names)))
	in.depth++
	if in.depth > logical.MaxDepth {
		in.fail(errDeep)
	}
}

func (in *cursor) leave() { in.depth-- }

// skip checks the structure of a value and moves past it.
func (in *cursor) skip(t *Type) {
	switch t.kind {
	case kindNull:
	case kindBoolean:
		in.boolean()
	case kindInt, kindLong:
		in.long()
	case kindFloat:
		in.take(4)
	case kindDouble:
		in.take(8)
	case kindBytes, kindString, kindFixed:
		in.bytes(t)
	case kindEnum:
		in.symbol(t)
	case kindUnion:
		in.skip(t.children[in.branch(t)])
	case kindArray, kindMap:
		in.enter(t)
		for left := int64(0); in.more(&left); {
			if t.kind == kindMap {
				in.sized()
			}
			in.skip(t.children[0])
		}
		in.leave()
	case kindRecord:
		in.enter(t)
		for i := 0; i < len(t.children) && in.err == nil; i++ {
			in.skip(t.children[i])
			in.failedIn(t.names[i])
		}
		in.leave()
	}
}
