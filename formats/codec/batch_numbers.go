package codec

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"unsafe"
)

// A column of numbers travels as
//
//	| width (1) | least (zigzag varint) | rows × width bytes, little-endian: the number less the least |
//
// Whatever a field is, its bits count as a signed number of its size. Sums wrap, and wrap back.

// number is what the bits of a field are taken for.
type number interface {
	int8 | int16 | int32 | int64 | int
}

// A strided column lies in memory: row i at base + i×stride.
type strided struct {
	base   unsafe.Pointer
	stride uintptr
	rows   int
}

func stridedOf(n []int64) strided { return strided{unsafe.Pointer(unsafe.SliceData(n)), 8, len(n)} }

func (s strided) at(i int) unsafe.Pointer { return unsafe.Add(s.base, uintptr(i)*s.stride) }

// field returns the column that lies off bytes into the rows of s.
func (s strided) field(off uintptr) strided {
	s.base = unsafe.Add(s.base, off)
	return s
}

// appendNumbers appends a column, narrowest bytes wide at least.
func appendNumbers[T number](dst []byte, s strided, narrowest int) []byte {
	least, most := bounds[T](s)
	width := max(narrowest, (bits.Len64(uint64(most-least))+7)/8)
	dst = binary.AppendVarint(append(dst, byte(width)), least)
	if width == 0 {
		return dst
	}
	at := len(dst)
	dst = slices.Grow(dst, s.rows*width+8) // every number is written as 8 bytes, over which the next ones go
	pack[T](unsafe.Pointer(&dst[:at+1][at]), width, least, s)
	return dst[:at+s.rows*width]
}

// The loops are functions of their own, so that all they need stays in registers.

//go:noinline
func bounds[T number](s strided) (least, most int64) {
	least, most = math.MaxInt64, math.MinInt64
	for i := range s.rows {
		v := int64(*(*T)(s.at(i)))
		least, most = min(least, v), max(most, v)
	}
	return least, most
}

//go:noinline
func pack[T number](to unsafe.Pointer, width int, least int64, s strided) {
	for i := range s.rows {
		binary.LittleEndian.PutUint64((*[8]byte)(unsafe.Add(to, i*width))[:], uint64(int64(*(*T)(s.at(i)))-least))
	}
}

// numbers is a column as it came.
type numbers struct {
	data  []byte // begins with the column, which is there in full
	width int
	mask  uint64
	least int64
}

// readNumbers takes a column of so many rows from src, and returns what follows it.
func readNumbers(src []byte, rows int) (c numbers, rest []byte, ok bool) {
	if len(src) == 0 || src[0] > 8 {
		return c, nil, false
	}
	width := int(src[0])
	least, n := binary.Varint(src[1:])
	if n <= 0 || width > 0 && rows > (len(src)-1-n)/width {
		return c, nil, false
	}
	c = numbers{data: src[1+n:], width: width, mask: 1<<(8*width) - 1, least: least}
	return c, c.data[rows*width:], true
}

// at returns the number of row i.
func (c *numbers) at(i int) int64 {
	b := c.data[i*c.width:]
	if c.width == 1 { // as lengths are
		return c.least + int64(b[0])
	}
	return c.wide(b)
}

func (c *numbers) wide(b []byte) int64 {
	if len(b) < 8 {
		var last [8]byte
		copy(last[:], b)
		b = last[:]
	}
	return c.least + int64(binary.LittleEndian.Uint64(b)&c.mask)
}

// setNumbers sets the rows of s, which are as many as those of c.
func setNumbers[T number](c numbers, s strided) {
	whole := 0 // rows at which 8 bytes can be read
	if len(c.data) >= 8 {
		whole = min(s.rows, (len(c.data)-8)/max(1, c.width)+1)
		unpack[T](unsafe.Pointer(&c.data[0]), c.width, c.mask, c.least, strided{s.base, s.stride, whole})
	}
	for i := whole; i < s.rows; i++ {
		*(*T)(s.at(i)) = T(c.at(i))
	}
}

//go:noinline
func unpack[T number](from unsafe.Pointer, width int, mask uint64, least int64, s strided) {
	for i := range s.rows {
		*(*T)(s.at(i)) = T(least + int64(binary.LittleEndian.Uint64((*[8]byte)(unsafe.Add(from, i*width))[:])&mask))
	}
}
