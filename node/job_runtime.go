package node

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/node/protocol"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file answers the job manager's questions about the code of a job when a user skips a record or replays dead
// letters. The job manager itself opens no packs and knows no connectors.

// jobRuntime implements jobmanager.Runtime.
type jobRuntime struct {
	*datasets.Resolver // for Source
	packs              *packs.Library
	versions           protocol.Gate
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

// Current returns an error if a task manager or the job's worker is too old to skip or replay records.
func (r jobRuntime) Current(ctx context.Context, j *fsm.Job, version int) error {
	if err := r.versions.RequireTaskManagers(version, "skip or replay records"); err != nil {
		return err
	}
	path, err := r.packs.PathOf(ctx, j)
	if err != nil || path == "" {
		return err
	}
	// Only a job with a process of its own can run another version of Weir than its task manager.
	command, err := r.packs.Command(path)
	if err != nil || command == nil {
		return err
	}
	a, err := pack.DescribeApart(ctx, command, j.Params)
	if err == nil && !a.Skips {
		err = fmt.Errorf("job %s was built with an older weir, whose worker cannot skip records: build the same code with this weir, and upgrade the job", j.ID)
	}
	return err
}
