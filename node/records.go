package node

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/taskmanager/pack"
)

// jobRuntime implements jobmanager.Runtime.
type jobRuntime struct{ c *Cluster }

func (r jobRuntime) Source(kind string) spi.SourceDriver {
	return r.c.opts.connectors().SourceDrivers()[kind]
}

func (r jobRuntime) Settings(own map[string]string) (map[string]string, error) {
	return r.c.settings.Revealed(own)
}

// packOf returns the path of a job's pack on this machine, or "" if the job is linked into this program.
func (r jobRuntime) packOf(ctx context.Context, j *fsm.Job) (string, error) {
	if j.PackHash == "" {
		return "", nil
	}
	return r.c.loader.fetch(ctx, r.c.store, j.Pack) // another job manager may have taken the submission
}

func (r jobRuntime) Flow(ctx context.Context, j *fsm.Job) ([]byte, error) {
	path, err := r.packOf(ctx, j)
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

func (r jobRuntime) Current(ctx context.Context, j *fsm.Job, version int) error {
	_, members := r.c.Members()
	for _, m := range members {
		if m.Speaks.Most < version {
			return fmt.Errorf("task manager %s runs an older weir, which cannot skip or replay records: upgrade it first", m.Name)
		}
	}
	path, err := r.packOf(ctx, j)
	if err != nil || path == "" {
		return err
	}
	command, err := r.c.loader.command(path)
	if err != nil || command == nil {
		return err
	}
	a, err := pack.DescribeApart(ctx, command, j.Params)
	if err == nil && !a.Skips {
		err = fmt.Errorf("job %s was built with an older weir, whose worker cannot skip records: build the same code with this weir, and upgrade the job", j.ID)
	}
	return err
}
