package outbox

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// A Committer sends batches whose checkpoint is complete.
type Committer struct {
	// MarkTaken replaces the accepted rows of a partly refused batch with Taken, which send must skip. Such a batch stays
	// in the outbox, and sending it whole after later batches would overwrite newer rows.
	MarkTaken bool

	who  string
	box  *Box
	send func(ctx context.Context, key string, body []byte) error
	end  func() error
}

// Taken stands in a batch for a row that the system already has.
const Taken = "false"

// Send returns the committer of a sink. send sends a batch, a JSON array, whose key is the same however often it is
// sent; an error of class spi.ErrStop is one that another try does not change. end is called by Close.
func Send(ctx context.Context, stores objstore.Openers, who string, env spi.Env,
	send func(ctx context.Context, key string, body []byte) error, end func() error,
) (*Committer, error) {
	box, err := OpenBox(ctx, stores, env, "")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	return &Committer{who: who, box: box, send: send, end: end}, nil
}

// Check has nothing to compare: what was sent has its keys.
func (*Committer) Check(context.Context, dataflow.Epoch) error { return nil }

// Close ends connections.
func (c *Committer) Close() error { return c.end() }

// Commit sends the batches of an epoch, in order. One that is gone was sent before.
func (c *Committer) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	batches, err := parseBatches(handles)
	if err != nil {
		return "", fmt.Errorf("%s: %w", c.who, err)
	}
	rows := 0
	for _, h := range batches {
		body, err := c.box.Get(ctx, h.Object)
		if errors.Is(err, deltalake.ErrNotFound) {
			continue
		}
		if err == nil {
			err = c.send(ctx, strings.TrimSuffix(path.Base(h.Object), ".json"), body)
		}
		if some, ok := errors.AsType[*spi.RowsError](err); ok && c.MarkTaken {
			err = cmp.Or(c.markTaken(ctx, h.Object, body, some.Rows), err)
		}
		if err == nil {
			err = c.box.Remove(ctx, h.Object)
		}
		if err != nil {
			return "", fmt.Errorf("%s: epoch %d: %d rows in %s: %w", c.who, epoch, h.Rows, h.Object, err)
		}
		rows += h.Rows
	}
	return fmt.Sprintf("%d rows", rows), nil
}

// markTaken rewrites a batch so that only its refused rows are left, in their places.
func (c *Committer) markTaken(ctx context.Context, object string, body []byte, refused []int) error {
	rows, err := Rows(body)
	if err != nil {
		return err
	}
	left := slices.Repeat([][]byte{[]byte(Taken)}, len(rows))
	for _, i := range refused {
		left[i] = rows[i]
	}
	return c.box.Put(ctx, object, fmt.Appendf(nil, "[%s]", bytes.Join(left, []byte{','})))
}

// Rows returns the rows of a batch.
func Rows(body []byte) (rows []json.RawMessage, err error) {
	if body = bytes.TrimSpace(body); len(body) > 0 && body[0] != '[' { // a batch of one
		return []json.RawMessage{body}, nil
	}
	if err = json.Unmarshal(body, &rows); err != nil {
		err = fmt.Errorf("the batch is damaged: %w: %w", err, spi.ErrStop)
	}
	return rows, err
}

// Member returns a member of a row as text, "" without one.
func Member(row map[string]json.RawMessage, name string) string {
	value := row[name]
	var text string
	if json.Unmarshal(value, &text) == nil {
		return text
	}
	return string(value)
}

var column = regexp.MustCompile(`\{[^{}]+\}`)

// NamesColumn reports whether Fill depends on the row.
func NamesColumn(form string) bool { return column.MatchString(form) }

// Columns returns the columns that a text names, as in price:{sku}.
func Columns(form string) (names []string) {
	for _, name := range column.FindAllString(form, -1) {
		names = append(names, name[1:len(name)-1])
	}
	return names
}

// Fill puts the values of a row where a text names its columns, as in price:{sku}.
func Fill(form string, row json.RawMessage) (string, error) {
	if !NamesColumn(form) {
		return form, nil
	}
	var all map[string]json.RawMessage
	err := json.Unmarshal(row, &all)
	return column.ReplaceAllStringFunc(form, func(name string) string {
		name = name[1 : len(name)-1]
		if v, ok := all[name]; err == nil && (!ok || string(v) == "null") {
			err = fmt.Errorf("it has no %s, which %s names", name, form)
		}
		return Member(all, name)
	}), err
}

// Refused gathers the rows that a system never takes.
type Refused struct {
	env  spi.Env
	rows []int
	whys []error
}

// NewRefused returns one without any.
func NewRefused(env spi.Env) *Refused { return &Refused{env: env} }

// RefusedOf returns one with the rows whose reason is not nil.
func RefusedOf(env spi.Env, whys []error) *Refused {
	r := NewRefused(env)
	for row, why := range whys {
		if why != nil {
			r.Add(row, why)
		}
	}
	return r
}

// Add adds a row.
func (r *Refused) Add(row int, why error) {
	if len(r.rows) == 0 || r.rows[len(r.rows)-1] != row {
		r.rows, r.whys = append(r.rows, row), append(r.whys, why)
	}
}

// Err is what becomes of them by the policy of the sink: with nil they are dropped and counted, else they are a
// spi.RowsError. The others were taken.
func (r *Refused) Err() error {
	if len(r.rows) == 0 {
		return nil
	}
	if r.env.Connector.Options[spi.BadRecordsOption] == string(spi.BadDrop) {
		r.env.Drop(len(r.rows), r.whys[0])
		return nil
	}
	return &spi.RowsError{Rows: r.rows, Err: r.whys[0], Each: r.whys}
}
