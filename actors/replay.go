package actors

import (
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/stream/spi"
)

// This file distributes the dead letters that a user has asked to replay. Every subtask sees all of Options.Letters,
// and the job selects for each operator those that belong to this subtask's index. The subtask processes them before
// any other row.

// deadLetterReplays returns this subtask's share of Options.Letters.
func (sub *subtaskActor) deadLetterReplays(ops []subtask.Op) (all []subtask.Replay) {
	opts := &sub.a.opts
	job, ok := opts.Job.(spi.Replayer)
	if !ok || len(opts.Letters) == 0 {
		return nil
	}
	for i := range ops {
		for _, r := range job.Replay(ops[i].Name, opts.Letters, sub.id.Index, ops[i].Parallelism, opts.Plan.KeyGroups) {
			all = append(all, subtask.Replay{Op: i, Replayed: r})
		}
	}
	return all
}
