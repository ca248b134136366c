package taken

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/stream/spi"
)

// position is the place in a log.
type position struct {
	Next int64 `json:"next"` // number of the next record
	Over bool  `json:"over,omitempty"`
}

// Over reports whether a checkpoint has a source whose last record was read.
func Over(restored []dataflow.SplitState) bool {
	for _, st := range restored {
		var p position
		if json.Unmarshal(st.Position, &p) == nil && p.Over {
			return true
		}
	}
	return false
}

// A Reader is the spi.Reader of the records in the log of this node.
type Reader struct {
	Feed
	log     *inbox.Log // nil: another subtask reads
	release func() error
	others  []dataflow.SplitState // logs of other nodes
	cursor  *inbox.Cursor
	at      position // of the record to hand out

	untrimmed bool // the last Completed could not shorten the log
}

// Read returns the reader of a log, which calls release when it closes. Without a log it has ended.
func Read(env spi.Env, form Form, log *inbox.Log, restored []dataflow.SplitState, release func() error) (*Reader, error) {
	r := &Reader{log: log, release: release}
	err := r.Begin(env, form)
	if log == nil {
		return r, err
	}
	if err == nil {
		err = r.restore(restored)
	}
	if err != nil {
		return nil, errors.Join(err, release())
	}
	r.Go(r.run)
	return r, nil
}

// restore finds the place in the log, and keeps those in the logs of other nodes.
func (r *Reader) restore(restored []dataflow.SplitState) (err error) {
	next, end := r.log.Range()
	for _, st := range restored {
		if st.Split != r.log.ID {
			r.others = append(r.others, st)
			r.Note("what %s had taken on the node %s, and nobody read yet, waits there until the job listens on that node again", r.Form.URL, st.Split[:max(0, strings.LastIndexByte(st.Split, '/'))])
			continue
		}
		if err := json.Unmarshal(st.Position, &r.at); err != nil || r.at.Next > end {
			return fmt.Errorf("%s source: the checkpoint is at record %d of the log of %s, which ends at %d: restore the log's folder from a copy: %w", r.Form.Package, r.at.Next, r.Form.URL, end, spi.ErrStop)
		}
		if r.at.Next < next {
			r.Note("the records %d to %d that %s had taken were read for good by a later checkpoint and are not there any more", r.at.Next, next-1, r.Form.URL)
		}
	}
	r.at.Next = max(next, r.at.Next)
	r.cursor, err = r.log.From(r.at.Next)
	return err
}

// run reads the log ahead of Poll.
func (r *Reader) run() {
	for {
		e, err := r.cursor.Next(r.Ctx)
		if err != nil {
			r.Fail(err)
			return
		}
		if !r.Offer(Record{e, r.log.ID}) {
			return
		}
	}
}

// Splits returns the logs; only that of this node has a reader.
func (r *Reader) Splits() (ids []string, version int) {
	if r.log == nil {
		return nil, 1
	}
	ids = []string{r.log.ID}
	for _, st := range r.others {
		ids = append(ids, st.Split)
	}
	return ids, 1
}

// Poll decodes records of the log.
func (r *Reader) Poll(b spi.Batch, most int, bad *[]spi.Rejected) (split, n int, err error) {
	n, err = r.Feed.Poll(b, most, bad, func(p Record, over bool) { r.at = position{p.Number + 1, over} })
	return 0, n, err
}

// Place implements spi.Placer.
func (r *Reader) Place(int) string { return fmt.Sprintf("record %d of %s", r.at.Next-1, r.Form.URL) }

// Supply implements spi.Supplier.
func (r *Reader) Supply(to []spi.Supply) []spi.Supply {
	if r.log == nil {
		return to
	}
	supply := spi.Dry
	switch {
	case r.at.Over:
		supply = spi.Over
	case r.Lag() > 0:
		supply = spi.Waiting
	}
	to = append(to, supply)
	for range r.others {
		to = append(to, spi.Over)
	}
	return to
}

// Ended reports whether another subtask reads, or nothing more can come.
func (r *Reader) Ended() bool { return r.log == nil || r.at.Over }

// Snapshot returns the place in the log, and those in others.
func (r *Reader) Snapshot() []dataflow.SplitState {
	if r.log == nil {
		return nil
	}
	text, err := json.Marshal(r.at)
	if err != nil {
		panic(err) // a number
	}
	return append([]dataflow.SplitState{{Split: r.log.ID, Position: text}}, r.others...)
}

// Completed lets the log drop what a checkpoint has.
func (r *Reader) Completed(_ dataflow.Epoch, at []dataflow.SplitState) {
	for _, st := range at {
		var p position
		if r.log == nil || st.Split != r.log.ID || json.Unmarshal(st.Position, &p) != nil {
			continue
		}
		err := r.log.Done(p.Next)
		r.untrimmed = err != nil
		if err != nil {
			r.Env.Log.Warn(r.Form.Package+" source: the log was not shortened", "error", err)
		}
	}
}

// NeedsCheckpoint implements spi.Idler.
func (r *Reader) NeedsCheckpoint() bool { return r.untrimmed }

// Lag returns the records of the log that were not handed out.
func (r *Reader) Lag() int64 {
	if r.log == nil {
		return 0
	}
	_, end := r.log.Range()
	return end - r.at.Next
}

// Close gives the log back.
func (r *Reader) Close() error {
	if r.log == nil {
		r.End()
		return nil
	}
	r.cancel()
	r.log.Wake()
	r.End()
	return errors.Join(r.cursor.Close(), r.release())
}
