package deploy

import (
	"fmt"
	"io"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/project/freshness"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
)

// warnOfGoals names the freshness goals that the SQL job in a pack misses with an interval, which is 0 if they set it.
// Whatever is wrong with the pack is left to the cluster to report.
func warnOfGoals(w io.Writer, pack string, interval time.Duration) {
	d, _ := jobfile.OpenPack(builtin.Connectors(), pack)
	job, _ := d.(*sqljob.Job)
	if job == nil || job.Freshness == nil {
		return
	}
	if interval < 0 {
		fmt.Fprintf(w, "warning: %s checkpoints only on demand, so its freshness goals have no effect\n", job.Name)
		return
	}
	outputs, _ := lineage.OfJob(job, nil)
	_, misses := freshness.Solve([]freshness.Job{{Name: job.Name, Outputs: outputs, Interval: interval}})
	for _, m := range misses {
		fmt.Fprintln(w, "warning:", m.Text)
	}
}
