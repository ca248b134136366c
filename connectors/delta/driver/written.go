package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/stream/spi"
)

// originCommits is how many of a table's newest commits Origins reads.
const originCommits = 10_000

// keepsRows has the operations that leave the rows of a table as a rebuild would write them. An erasure is among them,
// because sources leave out erased people.
var keepsRows = map[string]bool{
	"CREATE TABLE": true, "SET TBLPROPERTIES": true, "ADD CONSTRAINT": true, "ADD COLUMNS": true, "CLUSTER BY": true,
	"CHANGE COLUMN": true,
	"OPTIMIZE":      true, "REORG": true, "VACUUM START": true, "VACUUM END": true, "ERASE": true, "SEAL HISTORY": true,
}

// Written implements spec.TableWriter.
func (s Sink) Written(ctx context.Context, env spi.Env) (newest, changed dataflow.Epoch, err error) {
	cfg, store, err := locateTable(ctx, s.Store, env)
	if err != nil {
		return 0, 0, err
	}
	head, err := deltalake.ReadHead(ctx, store, deltalake.TableOptions{})
	if err != nil {
		return 0, 0, explain(cfg, err)
	}
	newest = dataflow.Epoch(head.Txns[appID(env)])
	return newest, newest, nil
}

// Origins implements spec.TableWriter. It follows the table's history back to its creation.
func (s Sink) Origins(ctx context.Context, env spi.Env, state dataflow.Epoch) (o spec.Origins, err error) {
	cfg, store, err := locateTable(ctx, s.Store, env)
	if err != nil {
		return o, err
	}
	history, err := deltalake.ReadHistory(ctx, store, originCommits)
	if err != nil {
		return o, explain(cfg, err)
	}
	var before *int64 // the version before the oldest commit so far that the state lacks
	reached := false  // the newest commit that the state has
	for _, h := range history {
		var note commitNote // a rebuild's commit has none
		own := h.App == appID(env)
		noted := own && json.Unmarshal([]byte(h.Info.UserMetadata), &note) == nil
		switch {
		case own && reached:
		case noted && dataflow.Epoch(note.Epoch) <= state:
			o.Version, reached = before, true
		case own && o.Foreign == "":
			before = new(h.Version - 1)
		case own:
			before = nil
		case !keepsRows[h.Info.Operation] && o.Foreign == "":
			o.Foreign = fmt.Sprintf("version %d of %s (%s) is not the job's", h.Version, cfg.path, h.Info.Operation)
		}
		if reached && o.Foreign != "" || h.Version == 0 {
			return o, nil
		}
	}
	o.Foreign = cmp.Or(o.Foreign, fmt.Sprintf("the older history of %s cannot be searched for other writers", cfg.path))
	return o, nil
}
