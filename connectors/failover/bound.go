package failover

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
)

// A Delta sink refuses a table that is not the one it has written, which it knows from its writer's state. The writers
// of a failover chain run in the committer, which has no state in checkpoints. So that part of their state is kept next
// to the buffered rows (docs/internals/format/outbox.md).

// A boundTable is the part of a Delta writer's state that identifies its table.
type boundTable struct {
	Table json.RawMessage `json:"table,omitempty"`
}

// Check gives each Delta sink the table that it has written, unless the job starts from scratch. There is no epoch to
// compare, because the lake records which ones are through.
func (c *chooser) Check(ctx context.Context, restored dataflow.Epoch) error {
	for k, x := range c.sides {
		if !c.spec(k).BindsTable {
			continue
		}
		x.tableObject = c.box.Folder + ordinal(k) + ".table"
		var err error
		if restored == 0 {
			err = c.box.Delete(ctx, x.tableObject)
		} else {
			x.table, err = c.box.Get(ctx, x.tableObject)
		}
		if errors.Is(err, deltalake.ErrNotFound) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", x.tableObject, err)
		}
		x.state = x.table
	}
	return nil
}

// rememberTable stores which table a Delta sink has written.
func (c *chooser) rememberTable(ctx context.Context, x *side) error {
	if x.tableObject == "" || x.state == nil {
		return nil
	}
	var bound boundTable
	if err := json.Unmarshal(x.state, &bound); err != nil {
		return fmt.Errorf("%s: %w", x.tableObject, err)
	}
	text, err := json.Marshal(bound)
	if err != nil || bound.Table == nil || bytes.Equal(text, x.table) {
		return err
	}
	if err := c.box.Put(ctx, x.tableObject, text); err != nil {
		return err
	}
	x.table = text
	return nil
}
