package failover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
)

// A note is an epoch whose rows are not visible yet. Its object appears before the epoch counts as committed, and
// goes last.
type note struct {
	Epoch   dataflow.Epoch `json:"epoch"`
	Objects []string       `json:"objects"`          // with its rows
	Bytes   int64          `json:"bytes"`            // of these
	Direct  []string       `json:"direct,omitempty"` // batches that it was adopted from (direct.go)
	parts   []part         // nil: it is not decided who gets them
}

// A part is what a sink has prepared of an epoch.
type part struct {
	Sink    int      `json:"sink"`           // from 0, the best
	Kind    string   `json:"kind,omitempty"` // of the sink; "": an earlier version wrote it
	Handles [][]byte `json:"handles"`
	Without []int    `json:"without,omitempty"` // numbers of rows that it did not get, for its writer refused them
	Only    []int    `json:"only,omitempty"`    // of those that it got, if others refused just some
	Via     []int    `json:"via,omitempty"`     // the sinks that had prepared the rows before; see side.committer
	fresh   bool     // this process decided it, and the sink's system was sent nothing yet
}

// of returns the rows that the sink has, and their numbers among all of the epoch.
func (p *part) of(all *rowBatch) share {
	rows := share{rows: all, at: make([]int, all.Len())}
	for i := range rows.at {
		rows.at[i] = i
	}
	if p.Only != nil {
		return rows.some(p.Only)
	}
	return rows.but(p.Without)
}

// A share has rows of an epoch.
type share struct {
	rows *rowBatch // nil: all, and nobody has read them yet
	at   []int     // their numbers in the epoch; nil: all
	whys []error   // why others do not take them, for each or for all
}

// some returns the rows in these places, and but the others; the places grow.
func (s share) some(at []int) share {
	out := share{rows: s.rows.some(at), at: at}
	if s.at != nil {
		out.at = make([]int, len(at))
		for i, k := range at {
			out.at[i] = s.at[k]
		}
	}
	return out
}

func (s share) but(at []int) share { return s.some(s.rows.others(at)) }

const (
	noteEnd    = ".note"
	decidedEnd = ".decided"
)

func (n *note) path(place, end string) string { return fmt.Sprintf("%s%020d%s", place, n.Epoch, end) }

// noted returns the epochs that wait, oldest first.
func noted(ctx context.Context, box *outbox.Box) (all []*note, err error) {
	for o, err := range box.List(ctx, box.Folder, "") {
		if err != nil {
			return nil, err
		}
		if !strings.HasSuffix(o.Path, noteEnd) {
			continue
		}
		n := new(note)
		text, err := box.Get(ctx, o.Path)
		if errors.Is(err, deltalake.ErrNotFound) {
			continue // it is through
		}
		if err == nil {
			err = json.Unmarshal(text, n)
		}
		if err == nil {
			text, err = box.Get(ctx, n.path(box.Folder, decidedEnd))
		}
		if err == nil {
			err = json.Unmarshal(text, &n.parts)
		}
		if err != nil && !errors.Is(err, deltalake.ErrNotFound) {
			return nil, fmt.Errorf("%s: %w", o.Path, err)
		}
		all = append(all, n)
	}
	return all, nil
}

// noteOf reads what checkpoints have of an epoch. last tells that no row follows.
func noteOf(epoch dataflow.Epoch, handles []dataflow.CommitHandle) (n *note, last bool, err error) {
	n = &note{Epoch: epoch}
	for _, h := range handles {
		s, err := outbox.ParseHandle(h.Data)
		if err != nil {
			return nil, false, err
		}
		if last = last || s.Last; s.Object != "" {
			n.Objects, n.Bytes = append(n.Objects, s.Object), n.Bytes+s.Bytes
		}
	}
	return n, last, nil
}

// note writes down that an epoch is complete; false if it went through before.
func (c *chooser) note(ctx context.Context, n *note) (bool, error) {
	has, err := c.box.Has(ctx, n.Objects[len(n.Objects)-1]) // it goes last
	if !has {
		return false, err
	}
	text, err := json.Marshal(n)
	if err == nil {
		err = c.box.Put(ctx, n.path(c.box.Folder, noteEnd), text)
	}
	if err == nil {
		has, err = c.box.Has(ctx, n.Objects[len(n.Objects)-1])
	}
	if err == nil && !has { // another process has delivered it meanwhile
		return false, c.box.Delete(ctx, n.path(c.box.Folder, noteEnd))
	}
	return err == nil, err
}

// keep writes down what is still to be made visible of an epoch.
func (c *chooser) keep(ctx context.Context, n *note, parts []part) error {
	text, err := json.Marshal(parts)
	if err == nil {
		err = c.box.Put(ctx, n.path(c.box.Folder, decidedEnd), text)
	}
	if err == nil {
		n.parts = parts
	}
	return err
}

// through forgets an epoch whose rows are all visible.
func (c *chooser) through(ctx context.Context, n *note) error {
	marks := []string{n.path(c.box.Folder, noteEnd), n.path(c.box.Folder, decidedEnd)}
	if err := c.box.Remove(ctx, slices.Concat(n.Direct, n.Objects, marks)...); err != nil {
		return err
	}
	c.queue = slices.DeleteFunc(c.queue, func(q *note) bool { return q == n })
	return nil
}

// sweep deletes abandoned batches from the sinks' own outboxes. A batch is written after the note of its epoch. So if
// no note exists after the listing, nobody needs the listed batches, not even a process that has replaced this one.
func (c *chooser) sweep(ctx context.Context) error {
	for _, x := range c.sides {
		if !x.unswept || !c.maySweep || len(c.queue) > 0 {
			continue
		}
		box, err := outbox.OpenBox(ctx, c.connectors.LakeStores(), x.env, "")
		if err != nil {
			return err
		}
		var abandoned []string
		for o, err := range box.List(ctx, box.Folder, "") {
			if err != nil {
				return err
			}
			if strings.Contains(strings.TrimPrefix(o.Path, box.Folder), ".json") { // or a note about a batch
				abandoned = append(abandoned, o.Path)
			}
		}
		if waiting, err := noted(ctx, c.box); len(waiting) > 0 || err != nil {
			return err
		}
		for _, object := range abandoned {
			if err := box.Delete(ctx, object); err != nil {
				return err
			}
		}
		x.unswept = false
	}
	return nil
}

// batches reads the rows of an epoch, an object at a time.
func (c *chooser) batches(ctx context.Context, n *note) iter.Seq2[*rowBatch, error] {
	return func(yield func(*rowBatch, error) bool) {
		for _, object := range n.Objects {
			rows := new(rowBatch)
			text, err := c.box.Get(ctx, object)
			if err == nil {
				err = rows.add(text)
			}
			if err != nil {
				err = fmt.Errorf("%s: %w", object, err)
			}
			if !yield(rows, err) || err != nil {
				return
			}
		}
	}
}

// rows reads all rows of an epoch.
func (c *chooser) rows(ctx context.Context, n *note) (*rowBatch, error) {
	all := new(rowBatch)
	for b, err := range c.batches(ctx, n) {
		if err != nil {
			return nil, err
		}
		all.rows, all.head.Times = append(all.rows, b.rows...), append(all.head.Times, b.head.Times...)
	}
	return all, nil
}
