package subtask

import (
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/stream/spi"
)

// Letters are rows that a sink's writer refused within the last Write. They leave by
// port 1 before the next one, and so within the epoch of the rows beside them.
type Letters struct {
	rows  []spi.Rejected
	times []int64
}

// Add is what spi.Env.DeadLetter calls.
func (l *Letters) Add(r spi.Rejected, at int64) {
	l.rows, l.times = append(l.rows, r), append(l.times, at)
}

// writeToSink gives rows to the sink. While dead letters wait for room, it takes none.
func (o *op) writeToSink(b spi.Batch, from int) (n int, err error) {
	if o.m.standby {
		return o.bufferInStandby(b, from), nil
	}
	if o.host.Room(1) == 0 || o.awaitsProof() {
		o.isFull = false
		return 0, nil
	}
	n, err = o.cfg.Writer.Write(b, from)
	o.isFull = from+n < b.Len()
	l := o.cfg.Letters
	if l != nil && len(l.rows) > 0 {
		if err == nil {
			o.emitDeadLetters(l.rows, func(i int) int64 { return l.times[i] })
		}
		*l = Letters{}
	}
	return n, err
}

// redacted returns a dead letter without secrets in what its connector says. The record itself is data, and stays.
func redacted(r spi.Rejected) spi.Rejected {
	r.Error = secret.Redact(r.Error)
	if strings.Contains(r.Source, "://") && !secret.Refers(r.Source) { // else the connector has concealed it
		r.Source = secret.Redact(r.Source)
	}
	return r
}

// emitDeadLetters sends dead letters to port 1.
func (o *op) emitDeadLetters(letters []spi.Rejected, at func(i int) int64) {
	if o.cfg.Bad == nil || len(letters) == 0 {
		return
	}
	b := o.cfg.Bad(len(letters))
	if b.Elem() != reflect.TypeFor[spi.Rejected]() {
		o.m.fail(o.i, fmt.Errorf("its port 1 takes %s, dead letters are %s", b.Elem(), reflect.TypeFor[spi.Rejected]()))
		return
	}
	p := b.Extend(len(letters))
	for i := range letters {
		*(*spi.Rejected)(unsafe.Add(p, uintptr(i)*unsafe.Sizeof(spi.Rejected{}))) = redacted(letters[i])
		b.Head().Times[i] = at(i)
	}
	o.host.Send(1, b)
}
