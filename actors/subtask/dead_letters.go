package subtask

import (
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/stream/spi"
)

// This file passes rows to a sink's writer, and emits dead letters: the records that a source could not decode or a
// sink has rejected. Dead letters leave through output port 1 of that source or sink, like a side output in Flink.
//
// Invariants:
//   - A sink's dead letters are emitted right after the Write that rejected them, so they belong to the same
//     checkpoint as the other rows of that Write.
//   - A sink takes no rows while port 1 has no room, so dead letters cannot pile up.
//   - Secrets are removed from the error text and the source name of a dead letter. The record itself is unchanged.

// Letters collects the rows that a sink's writer rejects during one Write.
type Letters struct {
	rows  []spi.Rejected
	times []int64
}

// Add records a rejected row with its event time. It implements spi.Env.DeadLetter.
func (l *Letters) Add(r spi.Rejected, at int64) {
	l.rows, l.times = append(l.rows, r), append(l.times, at)
}

// writeToSink offers rows [from, Len) of b to the sink, and returns how many it took.
func (o *op) writeToSink(b spi.Batch, from int) (n int, err error) {
	if o.m.standby {
		return o.bufferInStandby(b, from), nil
	}
	if o.host.Room(1) == 0 || o.awaitsProof() {
		o.isFull = false // the statistics must not blame the sink for this wait
		return 0, nil
	}
	n, err = o.cfg.Writer.Write(b, from)
	o.isFull = from+n < b.Len()
	if err == nil {
		o.written.AddRows(b, from, min(from+max(n, 0), b.Len()), o.host.Count)
	}
	l := o.cfg.Letters
	if l != nil && len(l.rows) > 0 {
		if err == nil { // after an error the attempt fails, and the rows are written again
			o.emitDeadLetters(l.rows, func(i int) int64 { return l.times[i] })
		}
		*l = Letters{}
	}
	return n, err
}

// redacted returns a dead letter without secrets in the texts that its connector has supplied.
func redacted(r spi.Rejected) spi.Rejected {
	r.Error = secret.Redact(r.Error)
	// A URL may contain credentials. If it refers to a secret, the connector has already concealed that.
	if strings.Contains(r.Source, "://") && !secret.Refers(r.Source) {
		r.Source = secret.Redact(r.Source)
	}
	return r
}

// emitDeadLetters sends dead letters to port 1, if that is connected. at returns the event time of letter i.
func (o *op) emitDeadLetters(letters []spi.Rejected, at func(i int) int64) {
	if o.cfg.Bad == nil || len(letters) == 0 {
		return
	}
	b := o.cfg.Bad(len(letters))
	if b.Elem() != reflect.TypeFor[spi.Rejected]() {
		o.m.fail(o.i, fmt.Errorf("its port 1 takes %s, dead letters are %s", b.Elem(), reflect.TypeFor[spi.Rejected]()))
		return
	}
	// A batch exposes its rows only as memory. The check above makes the cast safe.
	p := b.Extend(len(letters))
	for i := range letters {
		*(*spi.Rejected)(unsafe.Add(p, uintptr(i)*unsafe.Sizeof(spi.Rejected{}))) = redacted(letters[i])
		b.Head().Times[i] = at(i)
	}
	o.host.Send(1, b)
}
