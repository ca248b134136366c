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
func (p *Plan) readJobs(ctx context.Context) (err error) {
	for left := apply.Patience; ; left -= 5 * pollEvery {
		p.jobs, err = newestJobs(ctx, p.cluster)
		if err != nil || p.before.State != api.Applying {
			return err
		}
		i := slices.IndexFunc(p.before.Resources, func(r api.Resource) bool {
			j := p.jobs[r.Name]
			return r.Kind == api.JobResource && j != nil && slices.Contains(j.Notes, UpgradeNote)
		})
		if i < 0 {
			return nil
		}
		if left <= 0 {
			return fmt.Errorf("the cluster is still upgrading the job %s after %v, so nothing was planned: "+
				"see what it waits for with weir why %[1]s, and run the command again when the upgrade has ended",
				p.before.Resources[i].Name, apply.Patience)
		}
		if err := clock.Sleep(ctx, clock.Wall(), 5*pollEvery); err != nil {
			return err
		}
	}
}
