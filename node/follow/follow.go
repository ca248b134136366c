// Package follow runs a streaming query for somebody who watches its result: weir sql --follow, and POST /sql/follow.
// The query is a job in a cluster of its own, within this process.
//
// Concurrency: calls share nothing. Durability: none; the state of a query is deleted when it ends.
package follow

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/taskmanager/pack"
)

// Check refuses a job unless it has one query and writes nothing, or has only EXPLAIN statements.
func Check(job *sqljob.Job) error {
	switch c := job.Compiled; {
	case len(c.Views) > 0 || slices.ContainsFunc(c.Inserts, func(i *streaming.Insert) bool { return i.Table != "" }):
		return errors.New("following a query writes nothing: run materialized views and INSERT statements as a job, with weir run or weir dev")
	case len(c.Inserts) > 1 || len(c.Inserts)+len(c.Explained) == 0:
		return fmt.Errorf("one query must follow the definitions, and there are %d", len(c.Inserts))
	}
	return nil
}

// Options configure Run.
type Options struct {
	// Cluster has the lake, the settings, the secrets and the connectors. Its Dir is where a temporary folder is made, and
	// may be empty.
	Cluster  node.Options
	MaxState int64 // bytes of a checkpoint; 0 for no limit
}

// Run runs a query until its inputs or ctx end. Its changes go to the sink console.
func Run(ctx context.Context, job *sqljob.Job, o Options) (err error) {
	dir, err := os.MkdirTemp(o.Cluster.Dir, delta.QueryPrefix+"*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	// The name is new each time, because a source may keep its position under it, such as in a consumer group.
	req := node.RunRequest{Pack: filepath.Join(dir, "query"+pack.Suffix), Name: filepath.Base(dir), Parallelism: 1}
	req.Options.MaxRestarts = -1 // a restart would show rows again
	if err := jobfile.Pack(job, req.Pack, ""); err != nil {
		return err
	}
	o.Cluster.Dir, o.Cluster.CheckpointInterval = dir, time.Second
	o.Cluster.KeepDropped = math.MaxInt64 // the lake's own cluster decides when its trash is emptied
	c, err := node.Start(ctx, o.Cluster)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	if _, err := c.Run(ctx, req); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	checkState := func(jobs []jobmanager.Info) {
		if o.MaxState > 0 && slices.ContainsFunc(jobs[0].Epochs, func(e fsm.EpochRecord) bool { return e.Bytes > o.MaxState }) {
			stop(fmt.Errorf("the state of the query has more than %d MiB, which is the limit here: filter its rows, or make it a materialized view", o.MaxState>>20))
		}
	}
	if c.Wait(ctx, 100*time.Millisecond, checkState) != nil {
		return context.Cause(ctx)
	}
	if j := c.Jobs.Jobs()[0]; j.Phase != fsm.Finished {
		return fmt.Errorf("the query failed: %s", j.Reason)
	}
	return nil
}
