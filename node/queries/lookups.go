package queries

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/tablecopy"
)

// ErasureID begins the id of each rebuild that is a step of an erasure.
const ErasureID = "erasure"

// lostVersion implements change.Observer.LostVersion for the checkpoint from, which may be nil. A table that cannot be
// examined counts as lost: the rebuild then has an exception, and still uses the versions that it finds.
func (q *Planner) lostVersion(ctx context.Context, from *checkpoint.Manifest, l change.LoggedLookup) string {
	shared := dataflow.SharedIn(cmp.Or(from, new(checkpoint.Manifest)).Parts, l.Log)
	if len(shared) == 0 {
		return "no checkpoint says which versions they have met"
	}
	log := tablecopy.NewLog(true)
	_, damaged := log.Restore(nil, slices.Concat(slices.Collect(maps.Values(shared))...))
	lake, _ := q.Datasets.Lake() // a table may also have a path of its own
	table, err := driver.OpenToRead(ctx, tablestore.NewOpener(q.Datasets.Connectors().LakeStores()), l.Table, lake)
	switch err = cmp.Or(damaged, err); {
	case err == nil && l.Unchanged:
		err = log.CheckUnchanged(ctx, table)
	case err == nil:
		err = log.Check(ctx, table, l.Columns())
	}
	if err != nil {
		return q.Secrets.HideError(err).Error()
	}
	return ""
}
