package failover

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// A restored checkpoint may hold batches that the sink staged directly, without a chooser: the flow had no dead-letter
// output then, or an earlier version ran it. Typically the server rejects one of their rows, which is why the output was
// added. The chooser adopts such batches as a part that the sink has prepared.

// isDirect tells whether the objects of an epoch are batches of the sink's own outbox.
func isDirect(n *note) bool { return len(n.Objects) > 0 && strings.HasSuffix(n.Objects[0], ".json") }

// staged reports whether handles come from the chain's writers, and not from its first sink before it had a failover.
func (c *chooser) staged(handles []dataflow.CommitHandle) bool {
	for _, ch := range handles {
		var h outbox.Handle
		strict := json.NewDecoder(bytes.NewReader(ch.Data))
		strict.DisallowUnknownFields()
		if strict.Decode(&h) != nil || h.Object != "" && !strings.HasSuffix(h.Object, ".rows") {
			return false
		}
	}
	return true
}

// adopt notes an epoch of direct batches, with the decision that the first sink has them. It copies their rows, because
// the sink deletes a batch when it has sent it. The batches keep their keys. It returns nil if all were sent before.
func (c *chooser) adopt(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (*note, error) {
	if c.failovers > 0 || c.turned == nil && !c.alone {
		return nil, fmt.Errorf("rows of checkpoint %d were staged for %s before it had a failover: remove the failover until it has them: %w", epoch, c.sinks[0].Name, spi.ErrStop)
	}
	n := &note{Epoch: epoch}
	own := part{Kind: c.sinks[0].Kind}
	rows := column.NewBatch(column.NewSchema(column.Col(record.Rest, column.Of(column.KindString))))
	for _, h := range handles {
		batch, err := outbox.ParseHandle(h.Data)
		if err != nil {
			return nil, err
		}
		body, err := c.box.Get(ctx, batch.Object)
		if errors.Is(err, deltalake.ErrNotFound) {
			continue // it was sent
		}
		if err != nil {
			return nil, err
		}
		if err := appendMembers(rows, body); err != nil {
			return nil, fmt.Errorf("%w: %s: %w: %w", errStaged, batch.Object, err, spi.ErrStop)
		}
		n.Direct, own.Handles = append(n.Direct, batch.Object), append(own.Handles, h.Data)
	}
	if rows.Len == 0 {
		return nil, nil
	}
	text, err := (&rowBatch{rows: record.All(rows), head: spi.Head{Times: make([]int64, rows.Len)}}).encode()
	if err != nil {
		return nil, err
	}
	n.Objects, n.Bytes = []string{fmt.Sprintf("%sdirect-%d.rows", c.box.Folder, epoch)}, int64(len(text))
	if err := c.box.Put(ctx, n.Objects[0], text); err != nil {
		return nil, err
	}
	if err := c.keep(ctx, n, []part{own}); err != nil {
		return nil, err
	}
	_, err = c.note(ctx, n)
	return n, err
}

// appendMembers appends the members of each JSON object of a batch as a row.
func appendMembers(rows *column.Batch, body []byte) error {
	objects := []json.RawMessage{body}
	if bytes.HasPrefix(body, []byte("[")) {
		objects = nil
		if err := json.Unmarshal(body, &objects); err != nil {
			return err
		}
	}
	for _, object := range objects {
		if object, ok := bytes.CutPrefix(object, []byte("{")); ok {
			rows.Columns[0].AppendBytes(bytes.TrimSuffix(object, []byte("}")))
		} else {
			rows.Columns[0].AppendBytes(slices.Concat([]byte(`"value":`), object))
		}
		rows.Len++
	}
	return nil
}
