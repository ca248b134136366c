package erasures

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
)

// This file deals with the jobs that replay dead letters. Each has its letters in its pack, and writes them to the
// outputs of the job that had rejected them. Once it has ended, nothing needs its pack or its checkpoints.

func isReplayOf(replay, job dataflow.Pipeline) bool {
	return api.IsReplay(replay) && strings.HasPrefix(string(replay), api.ReplayName(string(job), ""))
}

// awaitReplays waits until no replay of a job runs, because it could write the people after their rows are deleted.
func (e JobEraser) awaitReplays(ctx context.Context, job dataflow.Pipeline) error {
	return pollUntil(ctx, func(waited time.Duration) (bool, error) {
		all := e.Jobs.Jobs()
		i := slices.IndexFunc(all, func(j jobmanager.Info) bool { return isReplayOf(j.Pipeline, job) && !j.Phase.Terminal() })
		if i >= 0 && waited > jobStartTimeout {
			return false, blockedBy("%s still replays its dead letters: wait for it, or run weir cancel %[1]s", all[i].Pipeline)
		}
		return i < 0, nil
	})
}

// purgeReplays deletes the packs and the checkpoints of a job's ended replays, also of those that only a journal
// remembers. It returns the copies that it cannot delete.
func (e JobEraser) purgeReplays(ctx context.Context, job dataflow.Pipeline) (left []api.Unreached, _ error) {
	histories, err := e.Jobs.Histories(ctx)
	if err != nil {
		return nil, err
	}
	packs := map[string]dataflow.Pipeline{}
	for _, h := range histories {
		if h.Job != nil {
			packs[h.Job.PackHash] = h.Job.Pipeline
		}
	}
	for _, j := range e.Jobs.Jobs() {
		packs[j.Pack] = j.Pipeline
	}
	for sum, replay := range packs {
		if !isReplayOf(replay, job) || e.Jobs.Live(replay) != nil {
			continue
		}
		if _, _, err := e.Jobs.Rewriter(replay).DeleteBefore(ctx, math.MaxInt64); err != nil {
			return nil, err
		}
		if err := e.Packs.Delete(ctx, sum); err != nil {
			return nil, err
		}
		if e.Distributed {
			left = []api.Unreached{{Kind: "cache", Name: "packs of the replays of " + string(job),
				Reason: "other nodes may keep their copies, which have the replayed records",
				Cure:   "delete the folder packs in the data folders of those nodes while they are stopped"}}
		}
	}
	return left, nil
}
