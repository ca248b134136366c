package kernel

import (
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/stream/spi"
)

// A Conversion is a stream.Conversion without its type. The zero value converts nothing.
type Conversion struct {
	Layout int
	IsOld  func(state unsafe.Pointer) bool
	Key    func(r *Run, state unsafe.Pointer) error
}

var _ spi.Converter = (*blocks)(nil)

// Layout implements spi.Converter.
func (x *blocks) Layout() int { return x.of.Conversion.Layout }

// Convert implements spi.Converter.
func (x *blocks) Convert() (done bool, err error) {
	if err := x.loadNext(&x.unconverted); err != nil || len(x.ids) == 0 {
		return err == nil, err
	}
	keys, c := x.over(x.ids), &x.of.Conversion
	for i := range keys.Len() {
		// A runner that has moved here may have dropped a key that the store still has.
		if state := keys.Read(i); state == nil || !c.IsOld(state) {
			continue
		}
		if err := c.Key(&x.Run, keys.Change(i)); err != nil {
			return false, fmt.Errorf("converting the stored state of %s: %w", x.Doing(), err)
		}
	}
	x.settle(0)
	return false, x.err
}

// onLoad returns a codec that passes each value that it has decoded to convert, which may be nil.
func onLoad(c spi.Codec, convert func(unsafe.Pointer)) spi.Codec {
	if convert == nil {
		return c
	}
	return convertingCodec{c, convert}
}

type convertingCodec struct {
	spi.Codec
	convert func(unsafe.Pointer)
}

// Decode implements spi.Codec.
func (c convertingCodec) Decode(src []byte, p unsafe.Pointer, a *spi.Arena) error {
	err := c.Codec.Decode(src, p, a)
	if err == nil {
		c.convert(p)
	}
	return err
}
