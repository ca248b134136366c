package jobmanager

import (
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// An abortCount counts the checkpoints of a job that failed. The coordinator remembers only its most recent ones.
type abortCount struct {
	n    int64
	last dataflow.Epoch // that was counted; one epoch is pending at a time, so they are aborted in order
}

// addNew counts the aborted checkpoints that it has not seen before.
func (c *abortCount) addNew(stats []checkpoint.Stat) {
	for _, s := range stats {
		if s.Status == "aborted" && s.Epoch > c.last {
			c.n, c.last = c.n+1, s.Epoch
		}
	}
}
