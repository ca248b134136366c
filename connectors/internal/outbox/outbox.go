// Package outbox stages the rows of a sink in the lake until their checkpoint is complete. A Box is a sink's folder, and
// a Stager uploads the objects of a subtask to it. Sinks differ only in how they encode rows. Writer is the encoding
// of those that send batches of JSON rows, and Committer and Epoch read such batches back. The failover sink and the
// Delta mirror have encodings of their own. The layouts are in docs/internals/format/outbox.md.
//
// Concurrency: a writer belongs to its subtask's turn, a committer to one goroutine. Durability: the lake's. An object is
// deleted when its rows are delivered; until then it is sent again, with the same key.
package outbox

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/deletes"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

const waitingBatches = 32 // at most, before they are in the store

// A Writer is the spi.Writer of one subtask: it puts batches into the outbox.
type Writer struct {
	// Check, if set, returns why the system can never take a row, which it gets as JSON. Such a row is a bad record and
	// never enters a checkpoint.
	Check func(row []byte) error
	// Key are the columns by which a delete names its row. Without them, a delete is written like any other row.
	Key []string

	*Stager
	to   string
	most int // rows of a batch
	body []byte
	rows int

	held *jobmem.Reservation // of body
}

// Open opens the outbox of a sink whose name begins its faults. o has the options of option.Outbox.
// to is where rows go, for people.
func Open(ctx context.Context, stores objstore.Openers, who, to string, env spi.Env, o option.Set) (*Writer, error) {
	box, err := OpenBox(ctx, stores, env, "")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	stager := NewStager(box, env, Staging{
		Who: who, Extension: ".json", Pending: waitingBatches, Quota: o.Size("quota"), Memory: jobmem.FromContext(ctx),
	})
	held := jobmem.FromContext(ctx).Pinned(jobmem.Use{What: "one batch of rows", Cure: "Lower the sink's option batch"})
	return &Writer{Stager: stager, to: to, most: int(o.Whole("batch")), held: held}, nil
}

// Start removes what former attempts left: everything that a manifest names was sent before.
func (s *Writer) Start(ctx context.Context) error { return s.Clean(ctx, nil) }

// Write encodes rows into batches.
func (s *Writer) Write(b spi.Batch, from int) (consumed int, err error) {
	base, size := b.Base(), b.Elem().Size()
	var rows []record.Row
	if len(s.Key) > 0 {
		rows = deletes.Rows(b)
	}
	for i := from; i < b.Len(); i++ {
		if s.rows == s.most {
			if !s.Ready() {
				break
			}
			s.flush()
		}
		body, err := s.env.Value.Append(append(s.body, map[bool]byte{true: '[', false: ','}[s.rows == 0]), unsafe.Add(base, uintptr(i)*size))
		if err != nil {
			if err = s.env.Refuse(b, i, spi.Refusal{Sink: s.to, Err: err}); err != nil {
				return consumed, fmt.Errorf("%s: a row cannot be JSON: %w", s.cfg.Who, err)
			}
		} else if why := s.check(body[len(s.body)+1:], rows, i); why != nil {
			if err = s.env.Refuse(b, i, spi.Refusal{Sink: s.to, Value: bytes.Clone(body[len(s.body)+1:]), Err: why}); err != nil {
				return consumed, fmt.Errorf("%s: a row cannot be written to %s: %w", s.cfg.Who, s.to, err)
			}
		} else {
			if deletes.At(rows, i) {
				body = append(slices.Insert(body, len(s.body)+1, []byte(deletePrefix)...), ']')
			}
			s.body = body
			s.rows++
		}
		consumed++
	}
	return consumed, cmp.Or(s.Err(), s.held.Resize(int64(cap(s.body))))
}

// check returns why the system can never take row i, which has this text.
func (s *Writer) check(text []byte, rows []record.Row, i int) error {
	if deletes.At(rows, i) {
		if err := deletes.CheckKey(rows[i], s.Key); err != nil {
			return err
		}
	}
	if s.Check == nil {
		return nil
	}
	return s.Check(text)
}

// deletePrefix begins a delete in a batch. It is an array, so that no field of a row can be mistaken for it.
const deletePrefix = `["delete",`

// CutDelete returns the JSON object of a row in a batch, and reports whether the row is a delete.
func CutDelete(row []byte) (object []byte, deleted bool) {
	if object, deleted = bytes.CutPrefix(row, []byte(deletePrefix)); deleted {
		object = object[:len(object)-1]
	}
	return object, deleted
}

// flush stages the current batch, if it has rows.
func (s *Writer) flush() {
	if s.rows == 0 {
		return
	}
	body := append(s.body, ']')
	if s.most == 1 && !bytes.HasPrefix(body[1:], []byte(deletePrefix)) {
		body = body[1 : len(body)-1]
	}
	s.Add(s.rows, int64(len(body)), func() ([]byte, error) { return body, nil })
	s.body, s.rows = nil, 0
	s.held.Release()
}

// Prepare answers when all batches are in the store.
func (s *Writer) Prepare(e dataflow.Epoch, _ bool, done func(spi.Prepared, error)) {
	s.flush()
	s.Seal(e, func(handles []Handle, err error) { done(Prepared(handles), err) })
}

// NeedsCheckpoint implements spi.Idler. A commit succeeds only when it has sent all its batches.
func (*Writer) NeedsCheckpoint() bool { return false }

// Close implements spi.Writer.
func (s *Writer) Close() error {
	s.held.Release()
	return s.Stager.Close()
}
