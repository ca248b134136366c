package deploy

import (
	"fmt"
	"io"
	"time"

	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/project/freshness"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
)

// Warn prints the warnings of a job that is submitted with the default checkpoint interval.
func Warn(w io.Writer, d jobfile.Definition) {
	source.Compiler{Stderr: w}.Warn(d)
	warnOfGoals(w, d, 0)
}

// warnOfGoals names the freshness goals that a job, which may be nil, misses with an interval. That is 0 if they set it.
func warnOfGoals(w io.Writer, d jobfile.Definition, interval time.Duration) {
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
