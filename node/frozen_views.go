package node

import (
	"context"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/streaming"
)

// frozenViews returns the views of a pipeline's running job whose time filters are frozen.
func (c *Cluster) frozenViews(ctx context.Context, p dataflow.Pipeline) []string {
	live := c.Jobs.Live(p)
	if live == nil || !sqljob.MayHaveFrozenViews(&live.Graph) {
		return nil
	}
	job, _ := sqlJobs{c}.open(ctx, live.PackHash) // a status must also be shown while the store is down
	if job == nil {
		return nil
	}
	return job.FrozenViews()
}

// FrozenViewNotes returns a note for each view of a pipeline's running job whose time filter is frozen.
func (c *Cluster) FrozenViewNotes(ctx context.Context, p dataflow.Pipeline) (notes []string) {
	for _, view := range c.frozenViews(ctx, p) {
		notes = append(notes, streaming.FrozenFilterNote(view))
	}
	return notes
}

// noteFrozenViews adds a note to each dataset of a status that is such a view.
func (c *Cluster) noteFrozenViews(ctx context.Context, p *api.Project, datasets []api.DatasetStatus) {
	notes := map[api.Dataset]string{}
	for _, r := range p.Resources {
		if r.Kind == api.JobResource {
			for _, view := range c.frozenViews(ctx, dataflow.Pipeline(r.Name)) {
				notes[lineage.Table(view)] = streaming.FrozenFilterNote(view)
			}
		}
	}
	for i := range datasets {
		datasets[i].Note = notes[datasets[i].Dataset]
	}
}
