package jobmanager

import (
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// This file counts a job's aborted checkpoints, like Flink's numberOfFailedCheckpoints. The coordinator remembers only
// its most recent checkpoints, so the total is accumulated here. Each aborted checkpoint is counted once.

// An abortCount is the number of aborted checkpoints that have been seen.
type abortCount struct {
	n    int64
	last dataflow.Epoch // the newest that was counted; one epoch is pending at a time, so they are aborted in order
}

// addNew counts the aborted checkpoints in stats that it has not seen before.
func (c *abortCount) addNew(stats []checkpoint.Stat) {
	for _, s := range stats {
		if s.Status == "aborted" && s.Epoch > c.last {
			c.n, c.last = c.n+1, s.Epoch
		}
	}
}
