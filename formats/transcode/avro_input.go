package transcode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/formats/codec"
)

var errShort = errors.New("the value ends too early, or was written with another schema")

// An avroInput is an Avro value while it is converted. After the first error, it yields zeros.
type avroInput struct {
	src, out []byte
	depth    int
	err      error
	path     string // of the field that has the error, with a dot before each name
}

func (in *avroInput) fail(err error) {
	if in.err == nil && err != nil {
		in.err, in.src = err, nil
	}
}

func (in *avroInput) set(out []byte, err error) {
	in.out = out
	in.fail(err)
}

// ok reports whether reading can continue.
func (in *avroInput) ok() bool {
	if len(in.out) > maxOutput {
		in.fail(errLarge)
	}
	return in.err == nil
}

func (in *avroInput) open(bracket byte) {
	in.out, in.depth = append(in.out, bracket), in.depth+1
	if in.depth > maxDepth {
		in.fail(errDeep)
	}
}

func (in *avroInput) close(bracket byte) { in.out, in.depth = append(in.out, bracket), in.depth-1 }

func (in *avroInput) long() int64 {
	x, n := binary.Varint(in.src)
	if n <= 0 {
		in.fail(errShort)
		return 0
	}
	in.src = in.src[n:]
	return x
}

// index reads the position within a union or an enum of n alternatives.
func (in *avroInput) index(n int, of string) int {
	i := in.long()
	if i < 0 || i >= int64(n) {
		in.fail(fmt.Errorf("the %s has no alternative %d", of, i))
		return 0
	}
	return int(i)
}

func (in *avroInput) take(n int64) []byte {
	if n < 0 || n > int64(len(in.src)) {
		in.fail(errShort)
		return nil
	}
	b := in.src[:n]
	in.src = in.src[n:]
	return b
}

// word returns n bytes, even after an error.
func (in *avroInput) word(n int64) []byte {
	if b := in.take(n); b != nil {
		return b
	}
	return make([]byte, n)
}

// bytes reads a value of the kind bytes or fixed.
func (in *avroInput) bytes(t *codec.AvroType) []byte {
	if t.Kind == "fixed" {
		return in.take(int64(t.Size))
	}
	return in.take(in.long())
}

func (in *avroInput) text()    { in.set(appendText(in.out, string(in.take(in.long())))) }
func (in *avroInput) integer() { in.out = strconv.AppendInt(in.out, in.long(), 10) }

func (in *avroInput) boolean() {
	b := in.word(1)[0]
	if b > 1 {
		in.fail(fmt.Errorf("a boolean is %d", b))
	}
	in.out = strconv.AppendBool(in.out, b == 1)
}

// blocks reads an array or a map.
func (in *avroInput) blocks(open, end byte, item avroRead) {
	in.open(open)
	for n := in.long(); n != 0; n = in.long() {
		if n < 0 {
			n = -n
			in.long() // the bytes of the block
		}
		if n < 0 || n > maxOutput {
			in.fail(errLarge)
		}
		for ; n > 0 && in.ok(); n-- {
			in.out = appendComma(in.out)
			item(in)
		}
	}
	in.close(end)
}
