package driver

import (
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/stream/spi"
)

// decode appends the rows of some items of an answer.
func (r *reader) decode(b spi.Batch, a *answer, items [][]byte, bad *[]spi.Rejected) (n int, err error) {
	from, size := b.Len(), b.Elem().Size()
	base := b.Extend(len(items))
	for i, item := range items {
		p := unsafe.Add(base, uintptr(n)*size)
		fault := a.fault
		if fault == nil && r.incremental != nil {
			_, fault = r.incremental.identify(item)
		}
		if fault == nil {
			fault = r.shape.Decode(item, p, time.UnixMicro(a.tick).UTC(), a.url, a.first+int64(i), &r.arena)
		}
		if fault == nil {
			n++
			continue
		}
		reflect.NewAt(b.Elem(), p).Elem().SetZero()
		if err = r.reject(a, a.first+int64(i), item, fault, bad); err != nil {
			break
		}
	}
	b.Truncate(from + n)
	return n, err
}

// reject treats an item by the policy; its error fails the attempt.
func (r *reader) reject(a *answer, number int64, item []byte, why error, bad *[]spi.Rejected) error {
	if a.fault == nil {
		why = fmt.Errorf("item %d: cannot decode it%s: %w", number, option.As(r.env.Elem), why)
	}
	x := spi.Rejected{Source: a.url, Split: stamp(a.tick), Offset: number, Error: why.Error(), Value: item}
	if a.none {
		x.Key = item // tells it from an answer
	}
	if taken.Treated(r.env, r.bad, x, bad) {
		return nil
	}
	if a.none {
		return fmt.Errorf("%s: %w", who, why)
	}
	return fmt.Errorf("%s: %s: %w: %s", who, a.url, why, option.Cure("http", r.env.Elem))
}
