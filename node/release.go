package node

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

// releaseWithin bounds how long a cancel or a sweep waits for the job's inputs.
const releaseWithin = 10 * time.Second

// A releaser is a source driver whose input keeps data for a job until it is told that the job is gone.
type releaser interface {
	Release(ctx context.Context, env spi.Env) error
}

// releaseInputs tells the inputs of the sources in a job's graph that these cannot resume.
func (c *Cluster) releaseInputs(ctx context.Context, j *fsm.Job) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseWithin)
	defer cancel()
	drivers := c.opts.connectors().SourceDrivers()
	s := &jobmanager.Submission{Pipeline: j.Pipeline, Graph: j.Graph}
	s.Settings = j.Settings
	var sources sync.WaitGroup
	for _, op := range j.Graph.Operators {
		if op.Kind != dataflow.KindSource || op.Connector == nil {
			continue
		}
		driver, ok := drivers[op.Connector.Kind].(releaser)
		if !ok {
			continue
		}
		sources.Go(func() {
			env, err := c.connectorEnv(s, op.Name)
			if err == nil {
				err = driver.Release(ctx, env)
			}
			if err != nil {
				c.opts.Log.Warn("an input may keep its old files for a source that is gone, for up to 7 days",
					"job", j.ID, "source", op.Name, "err", err)
			}
		})
	}
	sources.Wait()
}
