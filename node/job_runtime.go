package node

import (
	"context"

	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file answers the job manager's questions about the code of a job when a user skips a record or replays dead
// letters. The job manager itself opens no packs and knows no connectors.

// jobRuntime implements jobmanager.Runtime.
type jobRuntime struct {
	*datasets.Resolver // for Source
	packs              *packs.Library
}

// Settings returns the connection settings of a job that has some of its own, with the values of secrets.
func (r jobRuntime) Settings(own map[string]string) (map[string]string, error) {
	return r.Revealed(own)
}

// Flow returns the text of the flow or SQL job in the pack of a job, or nil for a Go job.
func (r jobRuntime) Flow(ctx context.Context, j *fsm.Job) ([]byte, error) {
	path, err := r.packs.PathOf(ctx, j)
	if err != nil || path == "" {
		return nil, err
	}
	m, err := pack.Peek(path)
	if err != nil || !m.IsText() {
		return nil, err
	}
	_, text, err := pack.ReadText(path, m)
	return text, err
}
