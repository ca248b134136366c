package kernel

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/bits"
	"reflect"
	"slices"
	"strings"
	"time"
	"unsafe"
)

// Keys have one encoding, used for hashing and as the key part of rows:
//
//	bool          1 byte, 0 or 1
//	intN, uintN   N/8 bytes big-endian (int and uint: 8)
//	string        the bytes; inside a struct or array a uvarint length, then the bytes
//	array         its elements
//	struct        its fields in order, those named _ left out
//
// The hash of a key is CRC32C over its encoding, then a mixer. Both are part of
// the format of checkpoints: changing them loses state.

// CheckKey refuses, naming the part that is to blame, types whose equality is not that of their encoding:
// pointers, interfaces, floats, channels and time.Time.
func CheckKey(t reflect.Type) error {
	_, err := newKeyType(t)
	return err
}

// keyShape says how keys of a type are kept in a table.
type keyShape uint8

const (
	shapeFlat    keyShape = iota // no strings: by value
	shapeString                  // a string: bytes in the arena
	shapeEncoded                 // holds strings: encoding in the arena
)

// A keyStep is a leaf of a key type.
type keyStep struct {
	off  uintptr
	size uint8 // of an integer or bool; 0: a string
	last bool  // the whole key is this string: no length
}

// A keyType encodes, hashes and compares the keys of one type, which are passed by address. It is immutable.
type keyType struct {
	typ   reflect.Type
	size  uintptr
	steps []keyStep
	shape keyShape
	word  bool // a key is one integer of eight bytes
}

func newKeyType(t reflect.Type) (*keyType, error) {
	steps, err := keySteps(nil, t, 0, t.String())
	if err != nil {
		return nil, err
	}
	c := &keyType{typ: t, size: t.Size(), steps: steps, shape: shapeFlat}
	c.word = len(steps) == 1 && steps[0] == keyStep{size: 8}
	if slices.ContainsFunc(steps, func(s keyStep) bool { return s.size == 0 }) {
		c.shape = shapeEncoded
	}
	if t.Kind() == reflect.String {
		c.shape = shapeString
		c.steps[0].last = true
	}
	return c, nil
}

// alloc returns room for n keys.
func (c *keyType) alloc(n int) array {
	return array{reflect.MakeSlice(reflect.SliceOf(c.typ), n, n).UnsafePointer(), c.size}
}

// new returns a zero key.
func (c *keyType) new() unsafe.Pointer { return reflect.New(c.typ).UnsafePointer() }

// value returns a copy of the key at p, for messages.
func (c *keyType) value(p unsafe.Pointer) any { return reflect.NewAt(c.typ, p).Elem().Interface() }

// hash sets hashes to those of as many keys. They are stable across processes and versions.
func (c *keyType) hash(hashes []uint32, keys array) {
	switch {
	case c.word:
		for i := range hashes {
			hashes[i] = hashWord(*(*uint64)(keys.at(i)))
		}
	case c.shape == shapeString:
		for i := range hashes {
			hashes[i] = hashString(*(*string)(keys.at(i)))
		}
	case len(c.steps) == 1 && c.steps[0] == keyStep{size: 4}:
		for i := range hashes {
			hashes[i] = hashWord4(*(*uint32)(keys.at(i)))
		}
	default:
		for i := range hashes {
			hashes[i] = hashKey(keys.at(i), c.steps)
		}
	}
}

func (c *keyType) equal(a, b unsafe.Pointer) bool {
	if c.word {
		return *(*uint64)(a) == *(*uint64)(b)
	}
	return c.equalSteps(a, b)
}

func (c *keyType) equalSteps(a, b unsafe.Pointer) bool {
	for _, s := range c.steps {
		p, q := unsafe.Add(a, s.off), unsafe.Add(b, s.off)
		var same bool
		switch s.size {
		case 8:
			same = *(*uint64)(p) == *(*uint64)(q)
		case 4:
			same = *(*uint32)(p) == *(*uint32)(q)
		case 2:
			same = *(*uint16)(p) == *(*uint16)(q)
		case 1:
			same = *(*byte)(p) == *(*byte)(q)
		default:
			same = *(*string)(p) == *(*string)(q)
		}
		if !same {
			return false
		}
	}
	return true
}

func (c *keyType) copy(to, from unsafe.Pointer) {
	for _, s := range c.steps {
		p, q := unsafe.Add(to, s.off), unsafe.Add(from, s.off)
		switch s.size {
		case 8:
			*(*uint64)(p) = *(*uint64)(q)
		case 4:
			*(*uint32)(p) = *(*uint32)(q)
		case 2:
			*(*uint16)(p) = *(*uint16)(q)
		case 1:
			*(*byte)(p) = *(*byte)(q)
		default:
			*(*string)(p) = *(*string)(q)
		}
	}
}

const maxKeySteps = 4096

// keySteps appends the leaves of t, which lies at off; path names it in errors.
func keySteps(steps []keyStep, t reflect.Type, off uintptr, path string) ([]keyStep, error) {
	refuse := func(why, cure string) ([]keyStep, error) {
		return nil, fmt.Errorf("stream: %s (%v) cannot be part of a key, %s: %s", path, t, why, cure)
	}
	if t == reflect.TypeFor[time.Time]() {
		return refuse("equal times can differ in their zone", "use t.UnixMicro()")
	}
	if len(steps) > maxKeySteps {
		return refuse("the key has too many parts", "use a string made of them")
	}
	switch t.Kind() {
	case reflect.Bool, reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return append(steps, keyStep{off: off, size: uint8(t.Size())}), nil
	case reflect.String:
		return append(steps, keyStep{off: off}), nil
	case reflect.Array:
		var err error
		for i := range t.Len() {
			steps, err = keySteps(steps, t.Elem(), off+uintptr(i)*t.Elem().Size(), path+"[i]")
			if err != nil {
				return nil, err
			}
		}
		return steps, nil
	case reflect.Struct:
		var err error
		for i := range t.NumField() {
			f := t.Field(i)
			if f.Name == "_" {
				continue
			}
			steps, err = keySteps(steps, f.Type, off+f.Offset, strings.TrimPrefix(path+"."+f.Name, "."))
			if err != nil {
				return nil, err
			}
		}
		return steps, nil
	case reflect.Float32, reflect.Float64, reflect.Complex64, reflect.Complex128:
		return refuse("floats have no exact equality", "use an integer, such as cents")
	case reflect.Pointer, reflect.UnsafePointer, reflect.Chan:
		return refuse("a pointer means nothing in another process", "use the value")
	case reflect.Interface:
		return refuse("an interface has no fixed type", "use a concrete type")
	}
	return refuse("its kind is not supported", "use integers, strings, bools, and arrays and structs of them")
}

// appendKey appends the encoding of the key at p.
func appendKey(dst []byte, p unsafe.Pointer, steps []keyStep) []byte {
	for i := range steps {
		s := &steps[i]
		q := unsafe.Add(p, s.off)
		switch s.size {
		case 0:
			v := *(*string)(q)
			if !s.last {
				dst = binary.AppendUvarint(dst, uint64(len(v)))
			}
			dst = append(dst, v...)
		case 1:
			dst = append(dst, *(*byte)(q))
		case 2:
			dst = binary.BigEndian.AppendUint16(dst, *(*uint16)(q))
		case 4:
			dst = binary.BigEndian.AppendUint32(dst, *(*uint32)(q))
		default:
			dst = binary.BigEndian.AppendUint64(dst, *(*uint64)(q))
		}
	}
	return dst
}

// isKey reports whether b, which encodes a struct or array of these steps, encodes the one at p.
func isKey(b []byte, p unsafe.Pointer, steps []keyStep) bool {
	for i := range steps {
		q, n := unsafe.Add(p, steps[i].off), int(steps[i].size)
		var same bool
		switch n {
		case 0:
			s := *(*string)(q)
			l, w := binary.Uvarint(b)
			n = w + int(l)
			same = string(b[w:n]) == s
		case 1:
			same = b[0] == *(*byte)(q)
		case 2:
			same = binary.BigEndian.Uint16(b) == *(*uint16)(q)
		case 4:
			same = binary.BigEndian.Uint32(b) == *(*uint32)(q)
		default:
			same = binary.BigEndian.Uint64(b) == *(*uint64)(q)
		}
		if !same {
			return false
		}
		b = b[n:]
	}
	return true
}

// decodeKey sets the key at p from b. Strings are copied.
func decodeKey(b []byte, p unsafe.Pointer, steps []keyStep) bool {
	for i := range steps {
		s := &steps[i]
		q := unsafe.Add(p, s.off)
		n := int(s.size)
		if n == 0 {
			n = len(b)
			if !s.last {
				l, w := binary.Uvarint(b)
				if w <= 0 || l > uint64(len(b)-w) {
					return false
				}
				b, n = b[w:], int(l)
			}
			*(*string)(q) = string(b[:n])
			b = b[n:]
			continue
		}
		if len(b) < n {
			return false
		}
		switch n {
		case 1:
			*(*byte)(q) = b[0]
		case 2:
			*(*uint16)(q) = binary.BigEndian.Uint16(b)
		case 4:
			*(*uint32)(q) = binary.BigEndian.Uint32(b)
		default:
			*(*uint64)(q) = binary.BigEndian.Uint64(b)
		}
		b = b[n:]
	}
	return len(b) == 0
}

// Tables of CRC32C eight bytes at a time: short keys are hashed here, without the
// set-up and the escaping buffer of hash/crc32.
var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	crcTables  = makeCRCTables()
)

func makeCRCTables() *[8][256]uint32 {
	var t [8][256]uint32
	t[0] = *castagnoli
	for i := range 256 {
		c := t[0][i]
		for j := 1; j < 8; j++ {
			c = t[0][c&0xff] ^ (c >> 8)
			t[j][i] = c
		}
	}
	return &t
}

// crcWord continues crc (inverted) over eight bytes given in little-endian order.
func crcWord(crc uint32, w uint64) uint32 {
	t := crcTables
	lo, hi := crc^uint32(w), uint32(w>>32)
	return t[7][lo&0xff] ^ t[6][lo>>8&0xff] ^ t[5][lo>>16&0xff] ^ t[4][lo>>24] ^
		t[3][hi&0xff] ^ t[2][hi>>8&0xff] ^ t[1][hi>>16&0xff] ^ t[0][hi>>24]
}

// mix spreads a CRC over all bits; it is a bijection (the finisher of
// MurmurHash3).
func mix(h uint32) uint32 {
	h ^= h >> 16
	h *= 0x85ebca6b
	h ^= h >> 13
	h *= 0xc2b2ae35
	h ^= h >> 16
	return h
}

func hashWord(v uint64) uint32 { return mix(^crcWord(^uint32(0), bits.ReverseBytes64(v))) }

func hashWord4(v uint32) uint32 { return mix(^crcFew(^uint32(0), uint64(bits.ReverseBytes32(v)), 4)) }

// longKey is where hash/crc32's instructions beat the tables.
const longKey = 64

func hashString(s string) uint32 {
	if len(s) >= longKey {
		return mix(crc32.Update(0, castagnoli, unsafe.Slice(unsafe.StringData(s), len(s))))
	}
	return hashBytes(unsafe.Slice(unsafe.StringData(s), len(s)))
}

// hashBytes is the hash of an encoded key. b does not escape.
func hashBytes(b []byte) uint32 { return mix(^crcBytes(^uint32(0), b)) }

// hashKey is hashBytes of what appendKey makes of the struct or array at p, which is not made.
func hashKey(p unsafe.Pointer, steps []keyStep) uint32 {
	c := ^uint32(0)
	var buf [binary.MaxVarintLen64]byte
	for i := range steps {
		switch q := unsafe.Add(p, steps[i].off); steps[i].size {
		case 8:
			c = crcWord(c, bits.ReverseBytes64(*(*uint64)(q)))
		case 0:
			s := *(*string)(q)
			for _, b := range binary.AppendUvarint(buf[:0], uint64(len(s))) {
				c = crcByte(c, b)
			}
			c = crcBytes(c, unsafe.Slice(unsafe.StringData(s), len(s)))
		case 1:
			c = crcByte(c, *(*byte)(q))
		default:
			c = crcBytes(c, appendKey(buf[:0], p, steps[i:i+1]))
		}
	}
	return mix(^c)
}

// crcBytes continues c (inverted) over b.
func crcBytes(c uint32, b []byte) uint32 {
	for len(b) >= 8 {
		c = crcWord(c, binary.LittleEndian.Uint64(b))
		b = b[8:]
	}
	var w uint64
	for i, x := range b {
		w |= uint64(x) << (8 * i & 63)
	}
	return crcFew(c, w, uint(len(b)))
}

// crcFew continues c over the n low bytes of w, at most 7, in one step: zeros before them leave
// a CRC of zero as it is.
func crcFew(c uint32, w uint64, n uint) uint32 {
	return crcWord(0, (w^uint64(c))<<(64-8*n)) ^ c>>(8*n)
}

func crcByte(c uint32, b byte) uint32 { return crcTables[0][byte(c)^b] ^ c>>8 }
