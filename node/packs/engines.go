package packs

import (
	"context"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file finds the jobs that an upgrade of the cluster has not reached. The pack of a Go job runs in the weir that
// it was built for, or contains that engine, so it gets no fix until it is built again.

const (
	enginePatience = time.Second     // of a caller; the download of a pack continues for the next one
	downloadWithin = 5 * time.Minute // for a pack that another job manager has taken
)

// OlderEngines returns those of some Go jobs whose packs run another engine than this program, or cannot be examined.
func (l *Library) OlderEngines(ctx context.Context, jobs []*fsm.Job) (all []api.OlderEngine) {
	ctx, cancel := context.WithTimeout(ctx, enginePatience)
	defer cancel()
	inUse := map[string]bool{}
	for _, j := range jobs {
		inUse[j.PackHash] = true
		own, err := l.ownEngine.Get(ctx, j.PackHash, func() (bool, error) { return l.runsOwnEngine(j.PackHash) })
		if !own {
			all = append(all, api.OlderEngine{Job: string(j.Pipeline), Unchecked: err != nil})
		}
	}
	l.ownEngine.Keep(inUse)
	return all
}

func (l *Library) runsOwnEngine(sum string) (bool, error) {
	ctx, cancel := context.WithTimeout(context.Background(), downloadWithin)
	defer cancel()
	path, err := l.Fetch(ctx, sum+pack.Suffix)
	if err != nil {
		return false, err
	}
	return l.Code.HasOwnEngine(path)
}
