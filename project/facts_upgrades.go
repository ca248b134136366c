package project

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/project/apply"
)

// UpgradeNote is among a job's notes in the list of jobs while a request changes its version. Commands of other
// versions compare it, so it must not be reworded.
const UpgradeNote = "an upgrade is in progress"

// pollEvery is the time between two looks at a job that a plan waits for.
const pollEvery = 100 * time.Millisecond

// readJobs lists the jobs once the upgrades of an unfinished apply have ended. Until then a job shows its old code, and
// the old files would seem to need no step.
func (o *observer) readJobs(ctx context.Context, record api.Project) (map[string]*api.Job, error) {
	const every = 5 * pollEvery
	for left := apply.Patience; ; left -= every {
		jobs, err := newestJobs(ctx, o.cluster)
		i := slices.IndexFunc(record.Resources, func(r api.Resource) bool {
			j := jobs[r.Name]
			return r.Kind == api.JobResource && j != nil && slices.Contains(j.Notes, UpgradeNote)
		})
		if err != nil || record.State != api.Applying || i < 0 {
			return jobs, err
		}
		if left <= 0 {
			return nil, fmt.Errorf("the cluster is still upgrading the job %s after %v, so nothing was planned: "+
				"see what it waits for with weir why %[1]s, and run the command again when the upgrade has ended",
				record.Resources[i].Name, apply.Patience)
		}
		if err := clock.Sleep(ctx, clock.Wall(), every); err != nil {
			return nil, err
		}
	}
}
